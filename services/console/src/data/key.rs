//! Keys on pages and in fields.
//!
//! Browsers drop or rewrite control characters in fields. So a key with invisible characters is
//! shown and typed as a JSON string, and otherwise travels percent-encoded in URLs.

use crate::url::with_query;

/// The key as a page shows it. [`typed`] reads it back.
pub(crate) fn shown(key: &str) -> String {
    if key.trim() == key && !key.starts_with('"') && !key.chars().any(is_invisible) {
        return key.to_owned();
    }
    let escape = |letter: char| {
        if is_invisible(letter) { format!("\\u{:04x}", u32::from(letter)) } else { letter.into() }
    };
    serde_json::Value::from(key).to_string().chars().map(escape).collect()
}

/// The key that the text of a field means.
pub(super) fn typed(text: &str) -> String {
    serde_json::from_str(text).unwrap_or_else(|_| text.to_owned())
}

/// The link to an item's page.
pub(crate) fn link(table: &str, key: &str) -> String {
    with_query("items/item", &[("table", table), ("key", key)])
}

/// Control characters, zero-width spaces, line separators and marks of writing direction.
fn is_invisible(letter: char) -> bool {
    letter.is_control()
        || matches!(letter, '\u{200b}' | '\u{200e}' | '\u{200f}' | '\u{feff}')
        || matches!(letter, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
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
