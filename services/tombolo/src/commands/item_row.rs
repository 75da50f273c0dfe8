//! Formats an item as a table row.

use serde::Deserialize;
use serde_json::value::RawValue;

use crate::output::{Grid, brief, plain};

/// The name of a column that only items with a deadline bring.
pub(super) const EXPIRES_AT: &str = "EXPIRES AT";

/// The displayed fields of an item.
#[derive(Debug, Deserialize)]
pub(super) struct ListedItem<'a> {
    pub(super) key: String,
    #[serde(borrow)]
    value: Option<&'a RawValue>,
    #[serde(borrow)]
    siblings: Option<&'a RawValue>,
    written_at: Option<String>,
    written_in: Option<String>,
    expires_at: Option<String>,
    #[serde(default)]
    deleted: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ValueLength {
    Whole,
    /// An excerpt that fits a list.
    Brief,
}

/// Returns an empty table of items.
pub(super) fn items() -> Grid<5> {
    Grid::new(["KEY", "WRITTEN AT", "WRITTEN IN", EXPIRES_AT, "VALUE"]).optional(EXPIRES_AT)
}

impl ListedItem<'_> {
    pub(super) fn row(self, length: ValueLength) -> [String; 5] {
        let value = match (self.value, self.siblings) {
            (Some(value), _) => value.get(),
            (None, Some(siblings)) => siblings.get(),
            (None, None) if self.deleted => "-",
            // The parser reads both an absent value and null as `None`.
            (None, None) => "null",
        };
        let value = match length {
            ValueLength::Whole => plain(value),
            ValueLength::Brief => brief(value),
        };
        let or_empty = |text: Option<String>| plain(&text.unwrap_or_default());
        [
            plain(&self.key),
            or_empty(self.written_at),
            or_empty(self.written_in),
            or_empty(self.expires_at),
            value,
        ]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn row(json: &str) -> [String; 5] {
        serde_json::from_str::<ListedItem<'_>>(json).unwrap().row(ValueLength::Whole)
    }

    #[test]
    fn a_value_is_shown_as_it_was_sent() {
        let item = r#"{"key":"a\nb","value":1.50,"version":"AQ","written_in":"us-east"}"#;
        assert_eq!(row(item), ["a\\u{a}b", "", "us-east", "", "1.50"]);
        assert_eq!(row(r#"{"key":"a","value":null}"#), ["a", "", "", "", "null"]);
        assert_eq!(row(r#"{"key":"a","siblings":[{"value":1}]}"#)[4], r#"[{"value":1}]"#);
    }
}
