//! This module writes item rows and maintains the contested index, the tombstone index and the shared replica
//! table.

use core::ops::Bound;
use std::sync::Arc;

use redb::{ReadableTable, Table, WriteTransaction};
use tombolo_datatypes::ItemState;
use tombolo_protocol::{RowReplicas, row_is_contested};

use super::tombstones::TOMBSTONES;
use super::{CONTESTED, ITEMS, META};
use crate::StorageError;
use crate::item_bytes::after_prefix;

const REPLICAS: &str = "replicas";

pub(super) struct ItemTables<'a> {
    items: Table<'a, &'static [u8], &'static [u8]>,
    contested: Table<'a, &'static [u8], ()>,
    /// The keys of items that may hold tombstones.
    pub(super) tombstones: Table<'a, &'static [u8], ()>,
    meta: Table<'a, &'static str, &'static [u8]>,
    replicas: RowReplicas,
    changed_bytes: usize,
}

/// Changing a row dirties at least one page.
const PAGE_BYTES: usize = 4096;

impl<'a> ItemTables<'a> {
    pub(super) fn open(transaction: &'a WriteTransaction) -> Result<Self, StorageError> {
        let meta = transaction.open_table(META)?;
        let replicas = read_replicas(&meta)?;
        Ok(Self {
            items: transaction.open_table(ITEMS)?,
            contested: transaction.open_table(CONTESTED)?,
            tombstones: transaction.open_table(TOMBSTONES)?,
            meta,
            replicas,
            changed_bytes: 0,
        })
    }

    /// Returns an upper estimate of the item bytes dirtied so far.
    pub(super) fn changed_bytes(&self) -> usize {
        self.changed_bytes
    }

    pub(super) fn get(&self, key: &[u8]) -> Result<Option<Arc<ItemState>>, StorageError> {
        let row = self.items.get(key)?;
        row.map(|row| decode(&self.replicas, row.value())).transpose()
    }

    pub(super) fn put(&mut self, key: &[u8], state: &ItemState) -> Result<(), StorageError> {
        let known = self.replicas.count();
        let row = self.replicas.encode_row(state)?;
        if self.replicas.count() > known {
            self.meta.insert(REPLICAS, &*self.replicas.encode()?)?;
        }
        self.changed_bytes += PAGE_BYTES + row.len();
        let before = self.items.insert(key, &*row)?;
        // Update the index only if the contested flag changes, which is rare.
        match (before.is_some_and(|row| row_is_contested(row.value())), state.is_contested()) {
            (false, true) => drop(self.contested.insert(key, ())?),
            (true, false) => drop(self.contested.remove(key)?),
            _ => {}
        }
        Ok(())
    }

    pub(super) fn remove(&mut self, key: &[u8]) -> Result<(), StorageError> {
        self.changed_bytes += PAGE_BYTES;
        let before = self.items.remove(key)?;
        if before.is_some_and(|row| row_is_contested(row.value())) {
            self.contested.remove(key)?;
        }
        Ok(())
    }

    pub(super) fn remove_all(&mut self, prefix: [u8; 8]) -> Result<(), StorageError> {
        let start = Bound::Included(&prefix[..]);
        let end = after_prefix(prefix);
        let end = end.as_ref().map_or(Bound::Unbounded, |end| Bound::Excluded(&end[..]));
        self.items.retain_in::<&[u8], _>((start, end), |_, _| false)?;
        self.contested.retain_in::<&[u8], _>((start, end), |_, ()| false)?;
        self.tombstones.retain_in::<&[u8], _>((start, end), |_, ()| false)?;
        Ok(())
    }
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
