//! Formats an item as a table row.

use serde_json::value::RawValue;
use tombolo_bodies::items::ItemBody;

use crate::output::{Grid, brief, plain};

/// The name of a column that only items with a deadline bring.
pub(super) const EXPIRES_AT: &str = "EXPIRES AT";
/// The names of the columns that only bounded counters bring.
pub(super) const FLOOR: &str = "FLOOR";
const SHARES: &str = "SHARES";
/// The name of a column that only Redis keys bring.
pub(super) const TYPE: &str = "TYPE";

/// An item whose value and siblings keep their text.
pub(super) type ListedItem<'a> = ItemBody<&'a RawValue, Option<&'a RawValue>>;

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

pub(super) fn row(item: ListedItem<'_>, length: ValueLength) -> [String; 8] {
    let value = match (item.value, item.siblings) {
        (Some(value), _) => value.get(),
        (None, Some(siblings)) => siblings.get(),
        (None, None) if item.deleted => "-",
        (None, None) => "null",
    };
    let value = match length {
        ValueLength::Whole => plain(value),
        ValueLength::Brief => brief(value),
    };
    let or_empty = |text: Option<String>| plain(&text.unwrap_or_default());
    let shares = item.shares.iter().map(|(region, share)| format!("{region}={share}"));
    [
        plain(&item.key),
        plain(&item.written_at),
        plain(&item.written_in),
        or_empty(item.expires_at),
        or_empty(item.floor.map(|floor| floor.to_string())),
        plain(&shares.collect::<Vec<_>>().join(",")),
        plain(&item.r#type.into_iter().chain(item.encoding).collect::<Vec<_>>().join(",")),
        value,
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shown(json: &str) -> [String; 8] {
        row(serde_json::from_str(json).unwrap(), ValueLength::Whole)
    }

    #[test]
    fn a_value_is_shown_as_it_was_sent() {
        let item = r#"{"key":"a\nb","value":1.50,"version":"AQ","written_in":"us-east"}"#;
        assert_eq!(shown(item), ["a\\u{a}b", "", "us-east", "", "", "", "", "1.50"]);
        assert_eq!(shown(r#"{"key":"a","value":null}"#), ["a", "", "", "", "", "", "", "null"]);
        assert_eq!(shown(r#"{"key":"a","siblings":[{"value":1}]}"#)[7], r#"[{"value":1}]"#);
    }
}
