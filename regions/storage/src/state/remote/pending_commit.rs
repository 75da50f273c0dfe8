//! A pending commit gathers its edits, and keeps the lists in step with the items.

use std::collections::BTreeMap;

use tombolo_datatypes::ItemState;
use tombolo_protocol::encode_row;

use super::KeySection;
use crate::StorageError;
use crate::database::WriteSet;
use crate::keys::indexes::{IndexEdit, Indexes};
use crate::state::builds::Builds;
use crate::state::edits::{Edits, KeyTable};

pub(super) struct PendingCommit<'a> {
    /// The new value of each key. A removed key has none.
    pub(super) entries: BTreeMap<Vec<u8>, Option<Vec<u8>>>,
    pub(super) edits: Edits<'a>,
}

impl<'a> PendingCommit<'a> {
    pub(super) fn new(indexes: &'a Indexes) -> Self {
        Self { entries: BTreeMap::new(), edits: Edits::new(indexes) }
    }

    pub(super) fn set(&mut self, section: KeySection, key: &[u8], value: Option<Vec<u8>>) {
        self.entries.insert(section.key(key), value);
    }

    /// Writes or removes an item. `before` may be left out if no list names it.
    pub(super) fn replace(
        &mut self,
        key: &[u8],
        before: Option<&ItemState>,
        after: Option<&ItemState>,
    ) -> Result<(), StorageError> {
        self.set(KeySection::Items, key, after.map(encode_row).transpose()?);
        self.edits.add_row(key, [before, after]);
        let mut update_list = |list, belongs: fn(&ItemState) -> bool| {
            let is_listed = after.is_some_and(belongs);
            if is_listed != before.is_some_and(belongs) {
                self.set(list, key, is_listed.then(Vec::new));
            }
        };
        update_list(KeySection::Contested, ItemState::is_contested);
        update_list(KeySection::Tentative, |state| state.undo_log().is_some());
        Ok(())
    }

    /// Stores the builds. A dropped index is garbage until it is added again: views skip its stale entries.
    pub(super) fn set_builds(
        &mut self,
        before: &Builds,
        after: &Builds,
    ) -> Result<(), StorageError> {
        for (id, build) in after.changes(before)? {
            self.set(
                KeySection::Garbage,
                &KeySection::Indexes.key(&id.0),
                build.is_none().then(Vec::new),
            );
            self.set(KeySection::Builds, &id.0, build);
        }
        Ok(())
    }

    pub(super) fn finish(mut self) -> WriteSet {
        for (list, entry, edit) in self.edits.take() {
            let value = (edit == IndexEdit::Insert).then(Vec::new);
            match list {
                KeyTable::Deadlines => self.set(KeySection::Deadlines, &entry, value),
                KeyTable::Index(id) => {
                    self.set(KeySection::Indexes, &[&id.0[..], &entry].concat(), value);
                }
            }
        }
        let mut writes = WriteSet::default();
        for (key, value) in self.entries {
            match value {
                Some(value) => writes.written.push((key, value)),
                None => writes.removed.push(key),
            }
        }
        writes
    }
}
