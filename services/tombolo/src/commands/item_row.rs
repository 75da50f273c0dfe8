//! Formats an item as a table row.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::value::RawValue;

use crate::output::{Grid, brief, plain};

/// The name of a column that only items with a deadline bring.
pub(super) const EXPIRES_AT: &str = "EXPIRES AT";
/// The names of the columns that only bounded counters bring.
pub(super) const FLOOR: &str = "FLOOR";
const SHARES: &str = "SHARES";
/// The name of a column that only Redis keys bring.
pub(super) const TYPE: &str = "TYPE";

/// The displayed fields of an item.
#[derive(Debug, Deserialize)]
pub(super) struct ListedItem<'a> {
    pub(super) key: String,
    r#type: Option<String>,
    encoding: Option<String>,
    #[serde(borrow)]
    value: Option<&'a RawValue>,
    #[serde(borrow)]
    siblings: Option<&'a RawValue>,
    written_at: Option<String>,
    written_in: Option<String>,
    expires_at: Option<String>,
    floor: Option<i64>,
    #[serde(default)]
    shares: BTreeMap<String, i64>,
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
pub(super) fn items() -> Grid<8> {
    grid(["KEY", "WRITTEN AT", "WRITTEN IN", EXPIRES_AT, FLOOR, SHARES, TYPE, "VALUE"])
}

/// Returns an empty table that shows deadlines, floors, shares and types only if an item has them.
pub(super) fn grid<const N: usize>(names: [&'static str; N]) -> Grid<N> {
    Grid::new(names).optional(EXPIRES_AT).optional(FLOOR).optional(SHARES).optional(TYPE)
}

impl ListedItem<'_> {
    pub(super) fn row(self, length: ValueLength) -> [String; 8] {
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
        let shares = self.shares.iter().map(|(region, share)| format!("{region}={share}"));
        [
            plain(&self.key),
            or_empty(self.written_at),
            or_empty(self.written_in),
            or_empty(self.expires_at),
            or_empty(self.floor.map(|floor| floor.to_string())),
            plain(&shares.collect::<Vec<_>>().join(",")),
            plain(&self.r#type.into_iter().chain(self.encoding).collect::<Vec<_>>().join(",")),
            value,
        ]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn row(json: &str) -> [String; 8] {
        serde_json::from_str::<ListedItem<'_>>(json).unwrap().row(ValueLength::Whole)
    }

    #[test]
    fn a_value_is_shown_as_it_was_sent() {
        let item = r#"{"key":"a\nb","value":1.50,"version":"AQ","written_in":"us-east"}"#;
        assert_eq!(row(item), ["a\\u{a}b", "", "us-east", "", "", "", "", "1.50"]);
        assert_eq!(row(r#"{"key":"a","value":null}"#), ["a", "", "", "", "", "", "", "null"]);
        assert_eq!(row(r#"{"key":"a","siblings":[{"value":1}]}"#)[7], r#"[{"value":1}]"#);
    }
}
