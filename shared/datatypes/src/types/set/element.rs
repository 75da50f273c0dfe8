//! A set element is a JSON scalar, identified by its canonical text.

use std::collections::BTreeSet;

use crate::{JsonText, Path};

/// A scalar as the path of its cell. A string has minimal escapes, and a number keeps its spelling.
///
/// 1 and 1.0 are unequal here, but [the same](Self::is_same) element to a client. Elements sort as JSON
/// values, so all spellings of a number are adjacent.
pub type Element = Path;

impl Element {
    /// Converts a scalar. Returns `None` for an array or an object.
    pub fn new(value: &JsonText) -> Option<Self> {
        value.canonical_scalar().map(Self)
    }

    /// True if both are the same scalar, ignoring the spelling of numbers.
    pub fn is_same(&self, other: &Self) -> bool {
        self == other || self.0.is_number() && other.0.is_number() && self.0.is_equivalent(&other.0)
    }

    /// Finds the same scalar in `elements`, in any spelling.
    pub fn find_same<'a>(&self, elements: &'a BTreeSet<Self>) -> Option<&'a Self> {
        let before = elements.range(..=self).next_back();
        let after = elements.range(self..).next();
        before.into_iter().chain(after).find(|element| element.is_same(self))
    }

    /// Sorts and deduplicates `elements`, keeping the spelling of each number that sorts first.
    pub fn distinct(elements: impl IntoIterator<Item = Self>) -> BTreeSet<Self> {
        let mut elements: Vec<_> = elements.into_iter().collect();
        elements.sort_unstable();
        elements.dedup_by(|later, earlier| later.is_same(earlier));
        elements.into_iter().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn element(text: &str) -> Option<String> {
        let element = Element::new(&JsonText::parse(text.as_bytes()).unwrap())?;
        Some(element.text().as_str().to_owned())
    }

    #[test]
    fn a_string_is_one_element_however_it_is_escaped() {
        for text in [r#""a/b\"é\n""#, r#""\u0061\/b\u0022\u00e9\u000a""#] {
            assert_eq!(element(text).unwrap(), r#""a/b\"é\n""#);
        }
        assert_eq!(element(r#""\u0001\ud83d\ude00\\""#).unwrap(), r#""\u0001😀\\""#);
    }

    #[test]
    fn other_scalars_keep_their_text() {
        for text in ["null", "true", "1.0", "1", "-0", "1E400"] {
            assert_eq!(element(text).unwrap(), text);
        }
        assert_eq!((element("[]"), element("{}")), (None, None));
    }

    fn elements(texts: &[&str]) -> Vec<Element> {
        texts.iter().map(|text| Element::from_checked(text)).collect()
    }

    #[test]
    fn a_number_is_one_element_in_any_spelling() {
        for same in [
            &["1000000", "1e6", "1E+6", "1000000.0"][..],
            &["0.1", "0.10", "1e-1"],
            &["0", "-0", "0.0", "0e9"],
            &["1e999999999", "10e999999998"],
        ] {
            let same = elements(same);
            assert!(same.iter().all(|one| same.iter().all(|other| one.is_same(other))), "{same:?}");
            assert_eq!(Element::distinct(same).len(), 1);
        }
        let unlike =
            elements(&["1", "\"1\"", "true", "null", "-1", "9007199254740993", "9007199254740992"]);
        assert_eq!(Element::distinct(unlike.clone()).len(), unlike.len());
    }

    #[test]
    fn the_same_element_is_found_among_others() {
        let among = Element::distinct(elements(&["null", "1.5", "2.0", "3", "\"2\""]));
        let found = |text| Element::from_checked(text).find_same(&among).cloned();
        assert_eq!(found("2"), Some(Element::from_checked("2.0")));
        assert_eq!(found("2e0"), Some(Element::from_checked("2.0")));
        assert_eq!(found("30e-1"), Some(Element::from_checked("3")));
        assert_eq!((found("4"), found("0"), found("\"a\"")), (None, None, None));
    }
}
