//! Converts between the cells of a table and JSON values.
//!
//! A cell that is a JSON number stays that number with all its digits. `true` and `false` in any case
//! are booleans. Everything else is text, including `007`, `1,5` and `=A1`. A column whose name ends
//! in `:json` holds JSON instead, for values that no plain cell can express.

use tombolo_datatypes::JsonText;

use crate::formula::has_formula;
use crate::members::quoted;

/// Ends the name of a column that holds JSON.
pub(crate) const JSON_SUFFIX: &str = ":json";

/// The value of a plain cell.
pub(crate) fn read(cell: &str) -> JsonText {
    let trimmed = cell.trim();
    let is_number = trimmed.starts_with(|c: char| c == '-' || c.is_ascii_digit());
    if is_number && let Ok(number) = JsonText::parse(trimmed.as_bytes()) {
        return number;
    }
    for (word, value) in [("true", true), ("false", false)] {
        if trimmed.eq_ignore_ascii_case(word) {
            return value.into();
        }
    }
    quoted(cell)
}

/// The plain cell that [`read`] turns back into `value`. `None` if there is none, or if a spreadsheet
/// would take it for a formula.
pub(crate) fn written(value: &JsonText) -> Option<String> {
    let text = value.as_str();
    if !text.starts_with('"') {
        return (value.is_scalar() && text != "null").then(|| text.to_owned());
    }
    let cell: String = serde_json::from_str(text).ok()?;
    let is_text = !has_formula(&cell) && !cell.contains('\0') && read(&cell) == quoted(&cell);
    is_text.then_some(cell)
}

/// Returns true if the cell is a number, even with a decimal comma, or a boolean.
pub(crate) fn is_typed(cell: &str) -> bool {
    !read(&cell.replacen(',', ".", 1)).as_str().starts_with('"')
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn numbers_and_booleans_are_those_of_json_and_the_rest_is_text() {
        for (cell, value) in [
            ("41", "41"),
            ("1.50", "1.50"),
            (" -3 ", "-3"),
            ("12345678901234567890123", "12345678901234567890123"),
            ("true", "true"),
            ("FALSE", "false"),
            ("007", r#""007""#),
            ("1,5", r#""1,5""#),
            ("+49 30", r#""+49 30""#),
            ("", r#""""#),
            ("null", r#""null""#),
            ("{}", r#""{}""#),
            ("=1+1", r#""=1+1""#),
            (" a\n\"b\"", r#"" a\n\"b\"""#),
        ] {
            assert_eq!(read(cell).as_str(), value, "{cell}");
        }
    }

    #[test]
    fn a_value_that_a_plain_cell_would_change_has_none() {
        for (value, cell) in [
            ("41", Some("41")),
            ("true", Some("true")),
            (r#""\u0061b""#, Some("ab")),
            (r#""41""#, None),
            (r#""True""#, None),
            (r#""=1+1""#, None),
            (r#""\u0000""#, None),
            ("null", None),
            ("[1]", None),
        ] {
            let value = JsonText::parse(value.as_bytes()).unwrap();
            assert_eq!(written(&value).as_deref(), cell, "{value:?}");
        }
    }

    proptest! {
        #[test]
        fn a_plain_cell_is_read_back_as_what_was_written(text in r#"[ 0-9a-e.,+\-="\\tru\n]{0,8}"#) {
            let value = quoted(&text);
            if let Some(cell) = written(&value) {
                prop_assert_eq!(read(&cell), value);
            }
        }
    }
}
