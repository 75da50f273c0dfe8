//! An item's conflict log has one record for each live write that loses, or was losing when it was settled.
//!
//! The log is a pure function of the item's state and the table's resolver, so equal vectors give equal logs.
//! A record disappears when a write replaces the losing write.

mod revisions;

use core::fmt;
use core::str::FromStr;

use tombolo_datatypes::{Element, ItemState, JsonText, Outcome, SettleAction, Settlement, WriteId};
use tombolo_resolvers::{ConflictReason, ResolverKind, VisibleItem, VisibleValue, WriteView};

use self::revisions::is_whole_item;
use crate::{ItemKey, Key, TableId};

/// The identifier of a conflict, equal in every region.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ConflictId(pub [u8; 16]);

/// One write in a conflict record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordedWrite {
    /// The value, or `None` for a removal.
    pub value: Option<JsonText>,
    /// The dot and stamp.
    pub written: WriteId,
}

/// A losing write and the write that currently wins over it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConflictRecord {
    /// A hash of the table, key, path and losing dot.
    pub id: ConflictId,
    /// The location in the item: a JSON pointer (RFC 6901). It is empty for the item itself, and names a
    /// set's element by its JSON text.
    pub path: String,
    /// The cell that the path names: an element of a set, a field of a document, or a revision.
    pub element: Option<Element>,
    /// The losing write.
    pub lost: RecordedWrite,
    /// The winning write.
    pub kept: RecordedWrite,
    /// The resolver that picked the winner.
    pub resolver: ResolverKind,
    /// The reason for its choice.
    pub reason: ConflictReason,
    /// The status: open, restored or dismissed.
    pub outcome: Outcome,
}

/// The error for a malformed conflict id.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("a conflict id must be 32 hexadecimal digits")]
pub struct ConflictIdError;

/// Returns an item's open and settled conflicts, ordered by the losing write's (stamp, dot), then by id.
pub fn conflicts(
    table: &TableId,
    key: &Key,
    state: &ItemState,
    resolver: ResolverKind,
) -> Vec<ConflictRecord> {
    if !state.is_contested() {
        return Vec::new();
    }
    let lost = resolver.resolver().all_conflicts(state);
    // The records share its text, which may have megabytes.
    let mut whole_key = None;
    let records = lost.into_iter().map(|lost| {
        let kept = if lost.kept.value.is_some_and(VisibleValue::is_whole_key) {
            RecordedWrite::clone(whole_key.get_or_insert_with(|| lost.kept.into()))
        } else {
            lost.kept.into()
        };
        let writes = (lost.lost.into(), kept);
        let why = (lost.reason, lost.outcome);
        ConflictRecord::new((table, key), lost.element.cloned(), writes, resolver, why)
    });
    let mut records: Vec<_> = records.collect();
    records.sort_by_key(ConflictRecord::sort_key);
    records
}

/// Returns the record that `settlement` settled. If `after` no longer has it, the record comes from `before`,
/// with the new outcome.
pub(crate) fn settled(
    item: &ItemKey,
    (before, after): (&ItemState, &ItemState),
    resolver: ResolverKind,
    settlement: &Settlement,
) -> Option<Box<ConflictRecord>> {
    let find = |state| {
        let mut records = conflicts(&item.table, &item.key, state, resolver).into_iter();
        records.find(|record| {
            record.lost.written.dot == settlement.dot && record.element == settlement.element
        })
    };
    let record = find(after).or_else(|| {
        let mut record = find(before)?;
        record.outcome = match settlement.action {
            SettleAction::Restore => Outcome::Restored,
            SettleAction::Dismiss => Outcome::Dismissed,
            SettleAction::Undo => Outcome::Open,
        };
        if is_whole_item(record.element.as_ref(), resolver)
            && let VisibleItem::Value(value, written) = resolver.resolver().visible(after)
        {
            record.kept = RecordedWrite::new(written, value);
        }
        Some(record)
    });
    record.map(Box::new)
}

/// Returns the JSON pointer of a cell, which is empty if it holds a value of the whole item.
pub(crate) fn path(element: Option<&Element>, resolver: ResolverKind) -> String {
    match element {
        Some(cell) if !is_whole_item(element, resolver) => cell.pointer(),
        _ => String::new(),
    }
}

impl ConflictRecord {
    /// Creates the record of a `lost` write and the `kept` winner, for an item or a set element.
    pub fn new(
        (table, key): (&TableId, &Key),
        element: Option<Element>,
        (lost, kept): (RecordedWrite, RecordedWrite),
        resolver: ResolverKind,
        (reason, outcome): (ConflictReason, Outcome),
    ) -> Self {
        let path = path(element.as_ref(), resolver);
        let cell = element.as_ref().map(Element::unique_name).unwrap_or_default();
        let id = ConflictId::of(table, key, &cell, lost.written);
        Self { id, path, element, lost, kept, resolver, reason, outcome }
    }

    /// Returns the record's sort key within its item.
    pub fn sort_key(&self) -> (WriteId, ConflictId) {
        (self.lost.written, self.id)
    }
}

impl ConflictId {
    fn of(table: &TableId, key: &Key, path: &str, lost: WriteId) -> Self {
        let mut hasher = blake3::Hasher::new();
        for part in [&*table.to_string(), key.as_str(), path, &*lost.dot.to_string()] {
            // The length prefix makes the encoding unambiguous.
            hasher.update(&(part.len() as u64).to_be_bytes());
            hasher.update(part.as_bytes());
        }
        let mut id = [0; 16];
        id.copy_from_slice(&hasher.finalize().as_bytes()[..16]);
        Self(id)
    }
}

impl fmt::Display for ConflictId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|byte| write!(f, "{byte:02x}"))
    }
}

impl fmt::Debug for ConflictId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl FromStr for ConflictId {
    type Err = ConflictIdError;

    fn from_str(text: &str) -> Result<Self, ConflictIdError> {
        let are_digits = text.bytes().all(|b| matches!(b, b'0'..=b'9' | b'a'..=b'f'));
        if text.len() != 32 || !are_digits {
            return Err(ConflictIdError);
        }
        let number = u128::from_str_radix(text, 16).map_err(|_| ConflictIdError)?;
        Ok(Self(number.to_be_bytes()))
    }
}

impl RecordedWrite {
    /// A write of `value`.
    pub fn new(written: WriteId, value: VisibleValue<'_>) -> Self {
        Self { value: Some(value.to_json()), written }
    }
}

impl From<WriteView<'_>> for RecordedWrite {
    fn from(WriteView { written, value }: WriteView<'_>) -> Self {
        value.map_or(Self { value: None, written }, |value| Self::new(written, value))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_is_escaped_as_in_a_json_pointer() {
        let element = |text: &str| Element::new(&JsonText::parse(text.as_bytes()).unwrap());
        assert_eq!(path(None, ResolverKind::AddWins), "");
        assert_eq!(path(element("1.0").as_ref(), ResolverKind::AddWins), "/1.0");
        assert_eq!(path(element(r#""a/b~c""#).as_ref(), ResolverKind::AddWins), r#"/"a~1b~0c""#);
    }

    #[test]
    fn only_canonical_ids_parse() {
        let id = ConflictId(*b"0123456789\xff\0\x01\xabzz");
        assert_eq!(id.to_string().parse(), Ok(id));
        for text in ["", "0", &"0".repeat(31), &"0".repeat(33), &"G".repeat(32), &"A".repeat(32)] {
            assert_eq!(text.parse::<ConflictId>(), Err(ConflictIdError), "{text}");
        }
    }
}
