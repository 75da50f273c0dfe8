//! Escapes text from a region for display on a terminal.
//!
//! Keys and values are untrusted. Raw control characters could move the cursor, clear the screen or send
//! terminal commands.

/// The longest value in a table, in characters.
const CHARS_MAX: usize = 60;

/// Escapes the control characters in `text`.
pub(crate) fn plain(text: &str) -> String {
    let mut shown = String::with_capacity(text.len());
    for c in text.chars() {
        if c.is_control() || is_invisible(c) {
            shown.extend(c.escape_unicode());
        } else {
            shown.push(c);
        }
    }
    shown
}

/// Escapes `text` and truncates it to fit a cell.
pub(crate) fn brief(text: &str) -> String {
    match text.char_indices().nth(CHARS_MAX) {
        Some((end, _)) => plain(&text[..end]) + "…",
        None => plain(text),
    }
}

/// Returns true for characters that change the direction of text.
fn is_invisible(c: char) -> bool {
    matches!(c, '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_cannot_control_the_terminal() {
        assert_eq!(plain("a\u{1b}[2J\n\u{9b}é\u{202e}"), "a\\u{1b}[2J\\u{a}\\u{9b}é\\u{202e}");
    }

    #[test]
    fn a_long_value_is_cut_between_characters() {
        assert_eq!(brief(&"é".repeat(60)), "é".repeat(60));
        assert_eq!(brief(&"é".repeat(61)), "é".repeat(60) + "…");
    }
}
