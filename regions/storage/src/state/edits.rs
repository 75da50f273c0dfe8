//! Edits of the indexes and of the lists of deadlines and sizes wait here, so that they are written in key order.
//!
//! Rows are written in the order of their own keys. Applied at once, their edits would dirty the same pages
//! again in every transaction.

use redb::{TableDefinition, WriteTransaction};
use tombolo_datatypes::ItemState;
use tombolo_protocol::row_has_deadline;
use tombolo_replication::index::IndexId;

use super::deadlines::{DEADLINES, deadline_entry};
use super::pages::{SIZES, size_entry};
use crate::StorageError;
use crate::collections::{RowSource, head_of};
use crate::keys::indexes::{IndexEdit, Indexes};

/// The memory of an edit beside its entry.
const EDIT_BYTES: usize = 64;

/// A table of the state file that has only keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum KeyTable {
    Deadlines,
    Sizes,
    Index(IndexId),
}

impl KeyTable {
    /// Passes the table's definition to `open`.
    pub(super) fn with<T>(
        self,
        open: impl FnOnce(TableDefinition<'_, &'static [u8], ()>) -> T,
    ) -> T {
        match self {
            Self::Deadlines => open(DEADLINES),
            Self::Sizes => open(SIZES),
            Self::Index(id) => open(TableDefinition::new(&format!("index-{id}"))),
        }
    }
}

/// An edit of one entry of a list.
pub(super) type ListEdit = (KeyTable, Box<[u8]>, IndexEdit);

/// The edits that written rows have caused.
#[derive(Debug)]
pub(super) struct Edits<'a> {
    pub(super) indexes: &'a Indexes,
    waiting: Vec<ListEdit>,
    bytes: usize,
}

impl<'a> Edits<'a> {
    pub(super) fn new(indexes: &'a Indexes) -> Self {
        Self { indexes, waiting: Vec::new(), bytes: 0 }
    }

    /// Returns the memory of the waiting edits.
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Returns true if the table of the stored `key` has an index.
    pub(super) fn is_indexed(&self, key: &[u8]) -> bool {
        !self.indexes.of_table(key).is_empty()
    }

    /// Adds the edits for a write of `after` in place of the row `before`, which is empty if there is none. It loads
    /// a paged item only for an index, so the item's pages must be unchanged.
    pub(super) fn add_row(
        &mut self,
        source: &impl RowSource,
        key: &[u8],
        before: &[u8],
        after: Option<&ItemState>,
    ) -> Result<(), StorageError> {
        let head = head_of(before)?.map(|head| head.item);
        let needs_state = !before.is_empty()
            && (self.is_indexed(key) || head.is_none() && row_has_deadline(before));
        let state = needs_state.then(|| source.load_row(key, before)).transpose()?;
        let indexes = self.indexes;
        indexes.compare(key, [state.as_deref(), after], |id, edit, entry| {
            self.add(KeyTable::Index(id), entry.into(), edit);
        });
        let before = if let Some(head) = head {
            self.add_size(key, head.memory_bytes, IndexEdit::Remove);
            head.collectable_at
        } else {
            state.and_then(|state| state.collectable_at())
        };
        let after = after.and_then(ItemState::collectable_at);
        for (deadline, edit) in [(before, IndexEdit::Remove), (after, IndexEdit::Insert)] {
            if let Some(deadline) = deadline.filter(|_| before != after) {
                self.add(KeyTable::Deadlines, deadline_entry(deadline, key), edit);
            }
        }
        Ok(())
    }

    /// Edits the list of paged items.
    pub(super) fn add_size(&mut self, key: &[u8], bytes: usize, edit: IndexEdit) {
        self.add(KeyTable::Sizes, size_entry(bytes as u64, key), edit);
    }

    pub(super) fn add(&mut self, list: KeyTable, entry: Box<[u8]>, edit: IndexEdit) {
        self.bytes += EDIT_BYTES + entry.len();
        self.waiting.push((list, entry, edit));
    }

    /// Takes the edits in key order. Those of one entry keep their order.
    pub(super) fn take(&mut self) -> Vec<ListEdit> {
        self.bytes = 0;
        self.waiting.sort_by(|one, other| (one.0, &one.1).cmp(&(other.0, &other.1)));
        core::mem::take(&mut self.waiting)
    }
}

/// Writes sorted `edits`.
pub(super) fn apply(
    transaction: &WriteTransaction,
    edits: &[ListEdit],
) -> Result<(), StorageError> {
    for of_list in edits.chunk_by(|one, other| one.0 == other.0) {
        let mut list = of_list[0].0.with(|definition| transaction.open_table(definition))?;
        for (_, entry, edit) in of_list {
            match edit {
                IndexEdit::Insert => list.insert(&**entry, ())?,
                IndexEdit::Remove => list.remove(&**entry)?,
            };
        }
    }
    Ok(())
}
