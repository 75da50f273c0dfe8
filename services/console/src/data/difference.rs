//! The difference between two values, field by field. Fields are compared and shown decoded.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::value::RawValue;
use tombolo_causality::CollectFew as _;

use super::json::{Json, decoded, excerpt};
use super::key;

/// Deeper fields are compared as a whole, because each level reads its text again.
pub(super) const LEVELS: usize = 8;
/// The equal characters that stay in front of a difference in a long value.
const CONTEXT_CHARS: usize = 40;

/// The fields in which two values differ.
#[derive(Debug, Default)]
pub struct ValueDifference {
    /// The first fields that differ.
    pub fields: Vec<FieldDifference>,
    /// The number of further fields that differ.
    pub more: u64,
}

/// Excerpts of both sides of a field. A side that lacks the field has none.
#[derive(Debug)]
pub struct FieldDifference {
    /// A JSON pointer (RFC 6901); empty for the whole value.
    pub path: String,
    /// The field in the first value.
    pub left: Option<String>,
    /// The field in the second value.
    pub right: Option<String>,
}

impl ValueDifference {
    /// Lists up to `rows` differing fields, and counts the rest.
    pub(super) fn between(left: Option<&Json>, right: Option<&Json>, rows: usize) -> Self {
        let mut difference = Self::default();
        difference.add(&mut Vec::new(), left.map(Json::as_str), right.map(Json::as_str), rows);
        difference
    }

    fn add(
        &mut self,
        path: &mut Vec<String>,
        left: Option<&str>,
        right: Option<&str>,
        rows: usize,
    ) {
        if left == right {
            return;
        }
        let both = left.zip(right).filter(|_| path.len() < LEVELS);
        if let Some(members) = both.and_then(|(left, right)| members(left, right)) {
            for (name, left, right) in members {
                path.push(name);
                self.add(path, left, right, rows);
                path.pop();
            }
        } else if !left.zip(right).is_some_and(|(left, right)| decoded::equal(left, right)) {
            if self.fields.len() < rows {
                self.fields.push(FieldDifference::new(path, left, right));
            } else {
                self.more += 1;
            }
        }
    }
}

impl FieldDifference {
    pub(super) fn new(path: &[String], left: Option<&str>, right: Option<&str>) -> Self {
        let [left, right] = [left, right].map(|side| side.map(decoded::unescaped));
        let both = left.as_ref().zip(right.as_ref());
        let start = both.map_or(0, |(left, right)| excerpt_start(left, right));
        let ellipsis = if start > 0 { "…" } else { "" };
        let cut = |text: String| format!("{ellipsis}{}", excerpt(&text[start..]));
        let step = |name: &String| format!("/{}", name.replace('~', "~0").replace('/', "~1"));
        let path = key::shown(&excerpt(&path.iter().map(step).collect::<String>()));
        Self { path, left: left.map(cut), right: right.map(cut) }
    }
}

type ComparedMember<'a> = (String, Option<&'a str>, Option<&'a str>);

/// Pairs the members of two objects by name, or those of two arrays by index.
fn members<'a>(left: &'a str, right: &'a str) -> Option<Vec<ComparedMember<'a>>> {
    let text = |member: Option<&&'a RawValue>| member.map(|raw| raw.get());
    match (left.as_bytes().first()?, right.as_bytes().first()?) {
        (b'{', b'{') => {
            let read = |side| serde_json::from_str::<BTreeMap<String, &RawValue>>(side).ok();
            let (left, right) = (read(left)?, read(right)?);
            let names: BTreeSet<&String> = left.keys().chain(right.keys()).collect_few();
            let pair = |name: &String| (name.clone(), text(left.get(name)), text(right.get(name)));
            Some(names.into_iter().map(pair).collect())
        }
        (b'[', b'[') => {
            let read = |side| serde_json::from_str::<Vec<&RawValue>>(side).ok();
            let (left, right) = (read(left)?, read(right)?);
            let pair = |at: usize| (at.to_string(), text(left.get(at)), text(right.get(at)));
            Some((0..left.len().max(right.len())).map(pair).collect())
        }
        _ => None,
    }
}

/// The byte from which excerpts of both texts show their first difference.
fn excerpt_start(left: &str, right: &str) -> usize {
    let equal = left.chars().zip(right.chars()).take_while(|(left, right)| left == right).count();
    let skipped = if equal > 2 * CONTEXT_CHARS { equal - CONTEXT_CHARS } else { 0 };
    left.chars().take(skipped).map(char::len_utf8).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rows(left: &str, right: &str) -> (Vec<String>, u64) {
        let [left, right] = [left, right].map(|text| Json::parse(text).ok());
        let ValueDifference { fields, more } =
            ValueDifference::between(left.as_ref(), right.as_ref(), 3);
        let row = |it: FieldDifference| {
            [it.path, it.left.unwrap_or_default(), it.right.unwrap_or_default()].join("|")
        };
        (fields.into_iter().map(row).collect(), more)
    }

    #[test]
    fn only_changed_added_and_removed_fields_are_listed() {
        let (fields, _) =
            rows(r#"{"a":{"b":1,"c":2},"d/~":null,"e":[1]}"#, r#"{"e":[1,2],"a":{"b":1,"c":3}}"#);
        assert_eq!(fields, ["/a/c|2|3", "/d~1~0|null|", "/e/1||2"]);
    }

    #[test]
    fn digits_matter_but_order_and_spacing_do_not() {
        assert_eq!(rows(r#"{"a":1,"b":2}"#, r#"{ "b": 2, "a": 1 }"#), (vec![], 0));
        assert_eq!(rows("0.1", "0.10000000000000000001").0, ["|0.1|0.10000000000000000001"]);
    }

    #[test]
    fn fields_are_compared_and_shown_decoded() {
        let (fields, _) =
            rows(r#"{"é":"José","b":"Zoe"}"#, r#"{"b":"Zo\u00eb","\u00e9":"Jos\u00e9"}"#);
        assert_eq!(fields, [r#"/b|"Zoe"|"Zoë""#]);
    }

    #[test]
    fn another_type_or_a_deletion_differs_as_a_whole() {
        assert_eq!(rows("{}", "[]").0, ["|{}|[]"]);
        assert_eq!(rows("[1]", "").0, ["|[1]|"]);
    }

    #[test]
    fn fields_beyond_the_rows_are_counted() {
        assert_eq!(rows("[1,2,3,4,5]", "[]").1, 2);
    }

    #[test]
    fn a_late_difference_in_a_long_text_stays_visible() {
        let (long, kept) = ("é".repeat(500), "é".repeat(CONTEXT_CHARS));
        let (fields, _) = rows(&format!("\"{long}a\""), &format!("\"{long}b\""));
        assert_eq!(fields, [format!("|…{kept}a\"|…{kept}b\"")]);
    }
}
