//! Fits text from a region into a cell of a table.

use tombolo_server::logging::plain;

/// The longest value in a table, in characters.
const CHARS_MAX: usize = 60;

/// Escapes `text` and truncates it to fit a cell.
pub(crate) fn brief(text: &str) -> String {
    match text.char_indices().nth(CHARS_MAX) {
        Some((end, _)) => plain(&text[..end]) + "…",
        None => plain(text),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_value_is_cut_between_characters() {
        assert_eq!(brief(&"é".repeat(60)), "é".repeat(60));
        assert_eq!(brief(&"é".repeat(61)), "é".repeat(60) + "…");
    }
}
