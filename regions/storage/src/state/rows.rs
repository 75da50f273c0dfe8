//! This module writes item rows and maintains their indexes and the shared replica table.

use core::ops::Bound;
use std::sync::Arc;

use redb::{AccessGuard, ReadableTable, Table, WriteTransaction};
use tombolo_datatypes::ItemState;
use tombolo_protocol::{RowReplicas, row_has_deadline, row_is_contested, row_is_tentative};

use super::edits::Edits;
use super::runs::{RowTables, RunWriter};
use super::tentative::TENTATIVE;
use super::tombstones::TOMBSTONES;
use super::{CONTESTED, META, StateDatabase};
use crate::StorageError;
use crate::keys::item_bytes::after_prefix;

const REPLICAS: &str = "replicas";

pub(super) struct ItemTables<'a, 'b> {
    items: RowTables<Table<'a, &'static [u8], &'static [u8]>>,
    contested: Table<'a, &'static [u8], ()>,
    tentative: Table<'a, &'static [u8], ()>,
    /// The keys of items that may hold tombstones.
    pub(super) tombstones: Table<'a, &'static [u8], ()>,
    meta: Table<'a, &'static str, &'static [u8]>,
    replicas: RowReplicas,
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
        let replicas = read_replicas(&meta)?;
        Ok(Self {
            items: RowTables::open(state, |table| transaction.open_table(table))?,
            contested: transaction.open_table(CONTESTED)?,
            tentative: transaction.open_table(TENTATIVE)?,
            tombstones: transaction.open_table(TOMBSTONES)?,
            meta,
            replicas,
            edits,
            changed_bytes: 0,
        })
    }

    /// Returns true if the dirtied pages or the waiting edits may have reached `bytes`.
    pub(super) fn has_changed(&self, bytes: usize) -> bool {
        self.changed_bytes.max(self.edits.bytes()) >= bytes
    }

    pub(super) fn get(&self, key: &[u8]) -> Result<Option<Arc<ItemState>>, StorageError> {
        let row = self.items.get(key)?;
        row.map(|row| decode(&self.replicas, row.value())).transpose()
    }

    /// Writes a row to the main table.
    pub(super) fn put(&mut self, key: &[u8], state: &ItemState) -> Result<(), StorageError> {
        let row = self.encode(state)?;
        self.replace(key, Some((state, &row)))
    }

    /// Writes a row to `run` if it is small. Reads the row before only if a list may name it, for which `may_expire`
    /// tells whether any stored row has a deadline.
    pub(super) fn put_in_run(
        &mut self,
        run: &mut RunWriter<'_>,
        (key, state): (&[u8], &ItemState),
        may_expire: bool,
    ) -> Result<(), StorageError> {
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
        add_edits(self.edits, &self.replicas, key, (before, Some(state)))?;
        update_indexes([&mut self.contested, &mut self.tentative], key, (before, &row))?;
        run.push(key, &row);
        Ok(())
    }

    pub(super) fn remove(&mut self, key: &[u8]) -> Result<(), StorageError> {
        self.replace(key, None)
    }

    fn encode(&mut self, state: &ItemState) -> Result<Vec<u8>, StorageError> {
        let known = self.replicas.count();
        let row = self.replicas.encode_row(state)?;
        if self.replicas.count() > known {
            self.meta.insert(REPLICAS, &*self.replicas.encode()?)?;
        }
        Ok(row)
    }

    fn replace(
        &mut self,
        key: &[u8],
        after: Option<(&ItemState, &[u8])>,
    ) -> Result<(), StorageError> {
        let (state, row) = after.unzip();
        let before = self.items.replace(key, row)?;
        let before = before.as_ref().map_or(&[][..], AccessGuard::value);
        let row = row.unwrap_or_default();
        self.changed_bytes += PAGE_BYTES + row.len();
        add_edits(self.edits, &self.replicas, key, (before, state))?;
        update_indexes([&mut self.contested, &mut self.tentative], key, (before, row))
    }

    pub(super) fn remove_all(&mut self, prefix: [u8; 8]) -> Result<(), StorageError> {
        let start = Bound::Included(&prefix[..]);
        let end = after_prefix(prefix);
        let end = end.as_ref().map_or(Bound::Unbounded, |end| Bound::Excluded(&end[..]));
        self.items.remove_range((start, end))?;
        self.contested.retain_in::<&[u8], _>((start, end), |_, ()| false)?;
        self.tentative.retain_in::<&[u8], _>((start, end), |_, ()| false)?;
        self.tombstones.retain_in::<&[u8], _>((start, end), |_, ()| false)?;
        Ok(())
    }
}

/// Adds the edits of a write. Decodes the row `before` only if an index or the deadlines may list it.
fn add_edits(
    edits: &mut Edits<'_>,
    replicas: &RowReplicas,
    key: &[u8],
    (before, after): (&[u8], Option<&ItemState>),
) -> Result<(), StorageError> {
    let is_listed = !before.is_empty() && (edits.is_indexed(key) || row_has_deadline(before));
    let before = is_listed.then(|| decode(replicas, before)).transpose()?;
    edits.add_row(key, [before.as_deref(), after]);
    Ok(())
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

pub(super) fn decode(replicas: &RowReplicas, row: &[u8]) -> Result<Arc<ItemState>, StorageError> {
    let state = replicas.decode_row(row).map(Arc::new);
    state.map_err(|source| StorageError::Decode { what: "item", source })
}
