//! These functions split a validated text into its parts, without building a tree.

use std::borrow::Cow;

use super::escapes::unescaped;
use super::lookup::split_value;

/// Returns the unescaped names and the values of an object, or `None` if `text` is not an object.
pub(crate) fn members(text: &str) -> Option<impl Iterator<Item = (Cow<'_, str>, &str)>> {
    let [b'{', ..] = text.as_bytes() else { return None };
    let mut parts = parts(&text[1..]);
    Some(core::iter::from_fn(move || Some((string(parts.next()?)?, parts.next()?))))
}

/// Returns the characters of a string, or `None` for other values.
pub(crate) fn string(text: &str) -> Option<Cow<'_, str>> {
    let [b'"', .., b'"'] = text.as_bytes() else { return None };
    Some(unescaped(&text[1..text.len() - 1]))
}

/// Splits the inside of an array or object at its commas and colons, up to the closing bracket.
pub(crate) fn parts(mut rest: &str) -> impl Iterator<Item = &str> {
    core::iter::from_fn(move || {
        let (part, after) = split_value(rest);
        rest = if matches!(after.as_bytes(), [b',' | b':', ..]) { &after[1..] } else { "" };
        Some(part).filter(|part| !part.is_empty())
    })
}

/// Joins names and texts into an object.
pub(crate) fn object(
    members: impl IntoIterator<Item = (impl AsRef<str>, impl AsRef<str>)>,
) -> String {
    let members = members
        .into_iter()
        .map(|(name, value)| format!("{}:{}", super::escaped(name.as_ref()), value.as_ref()));
    format!("{{{}}}", members.collect::<Vec<_>>().join(","))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_object_splits_at_its_own_commas() {
        let text = r#"{"":1,"a\",:":{"b":[1,"]"]},"\u0063":"\\"}"#;
        let split: Vec<_> = members(text).unwrap().collect();
        let expected = [("", "1"), ("a\",:", r#"{"b":[1,"]"]}"#), ("c", r#""\\""#)];
        assert_eq!(split, expected.map(|(name, value)| (name.into(), value)));
        assert_eq!(members("{}").unwrap().count(), 0);
        assert!(members("[]").is_none());
    }
}
