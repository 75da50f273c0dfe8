//! Keys on pages and in fields.
//!
//! Browsers drop or rewrite control characters in fields. So a key with invisible characters is
//! shown and typed as a JSON string, and otherwise travels percent-encoded in URLs.

pub(crate) use crate::format::key as shown;
use crate::url::with_query;

/// The key that the text of a field means.
pub(super) fn typed(text: &str) -> String {
    serde_json::from_str(text).unwrap_or_else(|_| text.to_owned())
}

/// The link to an item's page.
pub(crate) fn link(table: &str, key: &str) -> String {
    with_query("items/item", &[("table", table), ("key", key)])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_key_can_be_typed_as_it_is_shown() {
        for (key, text) in [
            ("a/b <i>&%2F+\\n", "a/b <i>&%2F+\\n"),
            ("17", "17"),
            ("a\r\n\0", r#""a\r\n\u0000""#),
            (" ", r#"" ""#),
            (r#""a""#, r#""\"a\"""#),
            ("a\u{202e}b", r#""a\u202eb""#),
        ] {
            assert_eq!(shown(key), text);
            assert_eq!(typed(text), key);
        }
    }
}
