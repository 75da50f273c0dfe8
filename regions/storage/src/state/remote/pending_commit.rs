//! A pending commit gathers its edits, and keeps the lists in step with the items.

use core::ops::Range;
use std::collections::BTreeMap;
use std::sync::Arc;

use tombolo_datatypes::ItemState;
use tombolo_protocol::{encode_row, row_is_contested, row_is_head, row_is_tentative};

use super::{KeySection, RemoteSnapshot};
use crate::StorageError;
use crate::collections::{PageKeys, PageWriter, RowSource as _};
use crate::database::WriteSet;
use crate::keys::indexes::{IndexEdit, Indexes};
use crate::state::builds::Builds;
use crate::state::edits::{Edits, KeyTable};

pub(super) struct PendingCommit<'a> {
    /// The new value of each key. A removed key has none.
    pub(super) entries: BTreeMap<Vec<u8>, Option<Vec<u8>>>,
    /// The ranges of keys that are removed first.
    pub(super) cleared: Vec<Range<Vec<u8>>>,
    pub(super) edits: Edits<'a>,
    /// The items whose pages and heads are not among the entries yet.
    pub(super) paged: Vec<PagedWrite>,
}

pub(super) struct PagedWrite {
    pub(super) writer: PageWriter,
    pub(super) had_pages: bool,
}

impl<'a> PendingCommit<'a> {
    pub(super) fn new(indexes: &'a Indexes) -> Self {
        Self {
            entries: BTreeMap::new(),
            cleared: Vec::new(),
            edits: Edits::new(indexes),
            paged: Vec::new(),
        }
    }

    /// Begins another commit under the same catalog.
    pub(super) fn sibling(&self) -> Self {
        Self::new(self.edits.indexes)
    }

    pub(super) fn set(&mut self, section: KeySection, key: &[u8], value: Option<Vec<u8>>) {
        self.entries.insert(section.key(key), value);
    }

    /// Writes or removes an item. `before` is its row in `snapshot`, and may be empty if no list names it.
    pub(super) fn replace(
        &mut self,
        snapshot: &RemoteSnapshot,
        key: &[u8],
        before: &[u8],
        after: Option<&Arc<ItemState>>,
    ) -> Result<(), StorageError> {
        self.edits.add_row(snapshot, key, before, after.map(Arc::as_ref))?;
        let mut update_list = |list, was_listed: bool, belongs: fn(&ItemState) -> bool| {
            let is_listed = after.is_some_and(|state| belongs(state));
            if is_listed != was_listed {
                self.set(list, key, is_listed.then(Vec::new));
            }
        };
        update_list(KeySection::Contested, row_is_contested(before), ItemState::is_contested);
        update_list(KeySection::Tentative, row_is_tentative(before), |state| {
            state.undo_log().is_some()
        });
        let cache = snapshot.cache();
        let had_pages = row_is_head(before);
        if let Some(state) = after.filter(|state| cache.needs_pages(state)) {
            self.edits.add_size(key, state.loaded_bytes(), IndexEdit::Insert);
            let writer = PageWriter::new(cache, key, before, state);
            self.paged.push(PagedWrite { writer, had_pages });
            return Ok(());
        }
        if had_pages {
            self.remove_pages(key);
        }
        let row = after.map(|state| encode_row(state)).transpose()?;
        cache.store_row(key, after.zip(row.as_deref()));
        self.set(KeySection::Items, key, row);
        Ok(())
    }

    /// Removes the stored pages of an item.
    pub(super) fn remove_pages(&mut self, key: &[u8]) {
        let pages = PageKeys::of(key).all();
        let (start, end) = pages.ends();
        self.cleared.push(KeySection::Pages.key(start)..KeySection::Pages.key(end));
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
                KeyTable::Sizes => self.set(KeySection::Sizes, &entry, value),
                KeyTable::Index(id) => {
                    self.set(KeySection::Indexes, &[&id.0[..], &entry].concat(), value);
                }
            }
        }
        let mut writes = WriteSet { cleared: self.cleared, ..WriteSet::default() };
        for (key, value) in self.entries {
            match value {
                Some(value) => writes.written.push((key, value)),
                None => writes.removed.push(key),
            }
        }
        writes
    }
}
