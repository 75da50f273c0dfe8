//! This module writes the rows and pages of items, and maintains their indexes and the shared replica table.

use core::ops::Bound;
use std::sync::Arc;

use redb::{AccessGuard, ReadableTable, ReadableTableMetadata, Table, WriteTransaction};
use tombolo_datatypes::ItemState;
use tombolo_protocol::{RowReplicas, row_is_contested, row_is_head, row_is_tentative};

use super::edits::Edits;
use super::pages::{FileRows, PAGES};
use super::runs::{RowTables, RunWriter};
use super::sweeping::{SweptItem, SweptRow};
use super::tentative::TENTATIVE;
use super::tombstones::TOMBSTONES;
use super::{CONTESTED, META, StateDatabase};
use crate::StorageError;
use crate::collections::{PageKeys, PageWriter};
use crate::keys::indexes::IndexEdit;
use crate::keys::item_bytes::after_prefix;

const REPLICAS: &str = "replicas";

type BytesTable<'a> = Table<'a, &'static [u8], &'static [u8]>;

pub(super) struct ItemTables<'a, 'b> {
    items: RowTables<BytesTable<'a>>,
    contested: Table<'a, &'static [u8], ()>,
    tentative: Table<'a, &'static [u8], ()>,
    /// The keys of items that may hold tombstones.
    pub(super) tombstones: Table<'a, &'static [u8], ()>,
    meta: Table<'a, &'static str, &'static [u8]>,
    source: FileRows<BytesTable<'a>>,
    /// The paged item that was put last. It must be finished before the next one, and before a durable commit.
    pub(super) unfinished: Option<PageWriter>,
    edits: &'a mut Edits<'b>,
    changed_bytes: usize,
}

/// Changing a row dirties at least one page.
pub(super) const PAGE_BYTES: usize = 4096;
/// A larger row shares its page with too few others to gain from a run. It is not prefetched either.
pub(super) const SMALL_ROW_BYTES: usize = PAGE_BYTES / 4;

impl<'a, 'b> ItemTables<'a, 'b> {
    /// Opens the tables. The caller must write the `edits` that its rows add.
    pub(super) fn open(
        state: &StateDatabase,
        transaction: &'a WriteTransaction,
        edits: &'a mut Edits<'b>,
    ) -> Result<Self, StorageError> {
        let meta = transaction.open_table(META)?;
        let source = FileRows {
            cache: Arc::clone(&state.collections),
            snapshot_number: None,
            replicas: read_replicas(&meta)?,
            pages: Some(transaction.open_table(PAGES)?),
        };
        Ok(Self {
            items: RowTables::open(state, |table| transaction.open_table(table))?,
            contested: transaction.open_table(CONTESTED)?,
            tentative: transaction.open_table(TENTATIVE)?,
            tombstones: transaction.open_table(TOMBSTONES)?,
            meta,
            source,
            unfinished: None,
            edits,
            changed_bytes: 0,
        })
    }

    /// Returns true if the dirtied pages or the waiting edits may have reached `bytes`.
    pub(super) fn has_changed(&self, bytes: usize) -> bool {
        self.changed_bytes.max(self.edits.bytes()) >= bytes
    }

    /// Closes the tables. Returns the item that the next transaction must go on with.
    pub(super) fn close(self) -> Option<PageWriter> {
        self.unfinished
    }

    /// Lets `decide` visit the row of `key`, if there is one, and writes its result.
    pub(super) fn sweep(
        &mut self,
        key: &[u8],
        decide: impl FnOnce(&FileRows<BytesTable<'a>>, &[u8]) -> Result<SweptRow, StorageError>,
    ) -> Result<SweptRow, StorageError> {
        let swept = self.items.get(key)?.map(|row| decide(&self.source, row.value()));
        let swept = swept.transpose()?.unwrap_or_default();
        match &swept.item {
            SweptItem::Unchanged => {}
            SweptItem::Changed(state) => self.put(key, state)?,
            SweptItem::Removed => self.remove(key)?,
        }
        self.write_pages(usize::MAX)?;
        Ok(swept)
    }

    /// Writes an item to the main table. A paged one is left to [`Self::write_pages`].
    pub(super) fn put(&mut self, key: &[u8], state: &Arc<ItemState>) -> Result<(), StorageError> {
        if !self.source.cache.needs_pages(state) {
            let row = self.encode(state)?;
            return self.replace(key, Some((state, &row)));
        }
        let before = self.items.get(key)?;
        let before = before.as_ref().map_or(&[][..], AccessGuard::value);
        self.edits.add_row(&self.source, key, before, Some(state))?;
        self.edits.add_size(key, state.loaded_bytes(), IndexEdit::Insert);
        let writer = PageWriter::new(&self.source.cache, key, before, state);
        if writer.writes_all_pages() {
            self.source.remove_pages(PageKeys::of(key).all().bounds())?;
        }
        self.unfinished = Some(writer);
        Ok(())
    }

    /// Writes the pages and the head of the unfinished item. Returns false if it has to stop before the end, because
    /// the transaction has changed `bytes_max`.
    pub(super) fn write_pages(&mut self, bytes_max: usize) -> Result<bool, StorageError> {
        let Some(mut writer) = self.unfinished.take() else { return Ok(true) };
        while let Some((key, page)) = writer.next_edit()? {
            match &page {
                Some(page) => self.source.table()?.insert(&*key, &**page)?,
                None => self.source.table()?.remove(&*key)?,
            };
            self.changed_bytes += page.map_or(0, |page| page.len()).max(PAGE_BYTES);
            if self.changed_bytes >= bytes_max {
                self.unfinished = Some(writer);
                return Ok(false);
            }
        }
        let key = writer.key().to_vec();
        let head = writer.finish()?;
        let before = self.items.replace(&key, Some(&head))?;
        let before = before.as_ref().map_or(&[][..], AccessGuard::value);
        self.changed_bytes += PAGE_BYTES;
        update_indexes([&mut self.contested, &mut self.tentative], &key, (before, &head))?;
        Ok(true)
    }

    /// Writes a row to `run` if it is small. Reads the row before only if a list may name it, for which `may_expire`
    /// tells whether any stored row has a deadline.
    pub(super) fn put_in_run(
        &mut self,
        run: &mut RunWriter<'_>,
        (key, state): (&[u8], &Arc<ItemState>),
        may_expire: bool,
    ) -> Result<(), StorageError> {
        if self.source.cache.needs_pages(state) || self.source.has_pages(key)? {
            return self.put(key, state);
        }
        let row = self.encode(state)?;
        if row.len() > SMALL_ROW_BYTES {
            return self.replace(key, Some((state, &row)));
        }
        let is_flagged = self.contested.get(key)?.is_some() || self.tentative.get(key)?.is_some();
        if is_flagged
            || state.may_have_tombstones()
            || row_is_contested(&row)
            || row_is_tentative(&row)
        {
            self.changed_bytes += PAGE_BYTES;
        }
        let is_listed = is_flagged || may_expire || self.edits.is_indexed(key);
        let before = if is_listed { self.items.get(key)? } else { None };
        let before = before.as_ref().map_or(&[][..], AccessGuard::value);
        self.edits.add_row(&self.source, key, before, Some(state))?;
        self.source.cache.store_row(key, Some((state, &row)));
        update_indexes([&mut self.contested, &mut self.tentative], key, (before, &row))?;
        run.push(key, &row);
        Ok(())
    }

    pub(super) fn remove(&mut self, key: &[u8]) -> Result<(), StorageError> {
        self.replace(key, None)
    }

    fn encode(&mut self, state: &ItemState) -> Result<Vec<u8>, StorageError> {
        let known = self.source.replicas.count();
        let row = self.source.replicas.encode_row(state)?;
        if self.source.replicas.count() > known {
            self.meta.insert(REPLICAS, &*self.source.replicas.encode()?)?;
        }
        Ok(row)
    }

    fn replace(
        &mut self,
        key: &[u8],
        after: Option<(&Arc<ItemState>, &[u8])>,
    ) -> Result<(), StorageError> {
        let (state, row) = after.unzip();
        let before = self.items.replace(key, row)?;
        let before = before.as_ref().map_or(&[][..], AccessGuard::value);
        let row = row.unwrap_or_default();
        self.changed_bytes += PAGE_BYTES + row.len();
        self.edits.add_row(&self.source, key, before, state.map(Arc::as_ref))?;
        if row_is_head(before) {
            self.source.remove_pages(PageKeys::of(key).all().bounds())?;
        }
        self.source.cache.store_row(key, after);
        update_indexes([&mut self.contested, &mut self.tentative], key, (before, row))
    }

    pub(super) fn remove_all(&mut self, prefix: [u8; 8]) -> Result<(), StorageError> {
        let start = Bound::Included(&prefix[..]);
        let end = after_prefix(prefix);
        let end = end.as_ref().map_or(Bound::Unbounded, |end| Bound::Excluded(&end[..]));
        self.items.remove_range((start, end))?;
        self.source.remove_pages((start, end))?;
        self.source.cache.remove_table(&prefix);
        self.contested.retain_in::<&[u8], _>((start, end), |_, ()| false)?;
        self.tentative.retain_in::<&[u8], _>((start, end), |_, ()| false)?;
        self.tombstones.retain_in::<&[u8], _>((start, end), |_, ()| false)?;
        Ok(())
    }
}

impl<'a> FileRows<BytesTable<'a>> {
    fn table(&mut self) -> Result<&mut BytesTable<'a>, StorageError> {
        self.pages.as_mut().ok_or(StorageError::StateDamaged)
    }

    /// Returns true if the item is paged. It spares a run's writer the search of the main table.
    fn has_pages(&mut self, key: &[u8]) -> Result<bool, StorageError> {
        let pages = self.table()?;
        Ok(!pages.is_empty()? && pages.get(&*PageKeys::of(key).key(0))?.is_some())
    }

    fn remove_pages(&mut self, keys: (Bound<&[u8]>, Bound<&[u8]>)) -> Result<(), StorageError> {
        Ok(self.table()?.retain_in::<&[u8], _>(keys, |_, _| false)?)
    }
}

/// Updates the indexes of contested and of tentative rows. An absent row is empty.
fn update_indexes(
    indexes: [&mut Table<'_, &'static [u8], ()>; 2],
    key: &[u8],
    (before, after): (&[u8], &[u8]),
) -> Result<(), StorageError> {
    for (index, is_listed) in indexes.into_iter().zip([row_is_contested, row_is_tentative]) {
        // An index is written only if the row enters or leaves it, which is rare.
        match (is_listed(before), is_listed(after)) {
            (false, true) => drop(index.insert(key, ())?),
            (true, false) => drop(index.remove(key)?),
            _ => {}
        }
    }
    Ok(())
}

/// Reads the table of replicas that rows refer to.
pub(super) fn read_replicas(
    meta: &impl ReadableTable<&'static str, &'static [u8]>,
) -> Result<RowReplicas, StorageError> {
    let Some(bytes) = meta.get(REPLICAS)? else { return Ok(RowReplicas::default()) };
    let replicas = RowReplicas::decode(bytes.value());
    replicas.map_err(|source| StorageError::Decode { what: "replicas", source })
}
