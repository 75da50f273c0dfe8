//! Edits of the indexes and of the list of deadlines wait here, so that they are written in key order.
//!
//! Rows are written in the order of their own keys. Applied at once, their edits would dirty the same pages
//! again in every transaction.

use redb::{TableDefinition, WriteTransaction};
use tombolo_datatypes::ItemState;
use tombolo_replication::index::IndexId;

use super::deadlines::{DEADLINES, deadline_entry};
use crate::StorageError;
use crate::keys::indexes::{IndexEdit, Indexes};

/// The memory of an edit beside its entry.
const EDIT_BYTES: usize = 64;

/// A table of the state file that has only keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum KeyTable {
    Deadlines,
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

    /// Adds the edits for a row's states before and after a write.
    pub(super) fn add_row(&mut self, key: &[u8], states: [Option<&ItemState>; 2]) {
        let indexes = self.indexes;
        indexes.compare(key, states, |id, edit, entry| {
            self.add(KeyTable::Index(id), entry.into(), edit);
        });
        let [before, after] = states.map(|state| state?.collectable_at());
        for (deadline, edit) in [(before, IndexEdit::Remove), (after, IndexEdit::Insert)] {
            if let Some(deadline) = deadline.filter(|_| before != after) {
                self.add(KeyTable::Deadlines, deadline_entry(deadline, key), edit);
            }
        }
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
