//! These tables index the rows that have tentative writes, and keep the writes that were voided.
//!
//! A void write stays for as long as its table remembers the cut.

use core::ops::{Bound, Range};

use redb::{ReadOnlyTable, ReadTransaction, TableDefinition, Value, WriteTransaction};
use tombolo_protocol::{decode_void_write, encode_void_write};
use tombolo_replication::tentative::VoidWrite;
use tombolo_replication::{Catalog, Key, TableId};

use super::{StateSnapshot, catch_damage, guard_scan, open_if_present};
use crate::StorageError;
use crate::keys::item_bytes::{key_of, table_bytes};

/// The keys of the rows that have an undo log.
pub(super) const TENTATIVE: TableDefinition<'static, &[u8], ()> = TableDefinition::new("tentative");
/// The key is [`void_key`].
pub(super) const VOID: TableDefinition<'static, &[u8], &[u8]> = TableDefinition::new("void");

/// The two tables. A file of an earlier release has neither.
pub(super) struct TentativeTables {
    keys: Option<ReadOnlyTable<&'static [u8], ()>>,
    void: Option<ReadOnlyTable<&'static [u8], &'static [u8]>>,
}

impl TentativeTables {
    pub(super) fn open(transaction: &ReadTransaction) -> Result<Self, StorageError> {
        Ok(Self {
            keys: open_if_present(transaction, TENTATIVE)?,
            void: open_if_present(transaction, VOID)?,
        })
    }
}

/// Returns the table's prefix, the big-endian epoch and sequence, and the item's key.
pub(super) fn void_key(VoidWrite { item, write }: &VoidWrite) -> Vec<u8> {
    let epoch = epoch_bytes(&item.table, write.written.stamp.epoch().reign);
    [&epoch[..], &write.written.dot.seq.to_be_bytes(), item.key.as_str().as_bytes()].concat()
}

fn epoch_bytes(table: &TableId, epoch: u32) -> Vec<u8> {
    [&table_bytes(table)[..], &epoch.to_be_bytes()].concat()
}

/// Adds the `void` writes whose cuts `after` has. Removes those whose cuts it has lost since `before`.
pub(super) fn write_void(
    transaction: &WriteTransaction,
    void: &[VoidWrite],
    (before, after): (&Catalog, &Catalog),
) -> Result<(), StorageError> {
    let mut stored = transaction.open_table(VOID)?;
    for void in void.iter().filter(|void| is_kept(void, after)) {
        stored.insert(&*void_key(void), &*encode_void_write(void)?)?;
    }
    for keys in forgotten_keys(before, after) {
        stored.retain_in::<&[u8], _>(&keys.start[..]..&keys.end[..], |_, _| false)?;
    }
    Ok(())
}

/// Returns the last epoch of `table` whose cut `catalog` has forgotten.
fn forgotten(catalog: &Catalog, table: &TableId) -> u32 {
    catalog.by_id(table).map_or(u32::MAX, |table| table.reign.forgotten)
}

pub(super) fn is_kept(void: &VoidWrite, catalog: &Catalog) -> bool {
    void.write.written.stamp.epoch().reign > forgotten(catalog, &void.item.table)
}

/// Iterates over the keys of the void writes whose cuts `after` has lost since `before`.
pub(super) fn forgotten_keys(
    before: &Catalog,
    after: &Catalog,
) -> impl Iterator<Item = Range<Vec<u8>>> {
    before.iter().filter_map(|table| {
        let last = forgotten(after, &table.id);
        (table.reign.forgotten < last)
            .then(|| epoch_bytes(&table.id, 0)..epoch_bytes(&table.id, last.saturating_add(1)))
    })
}

pub(super) fn decode(bytes: &[u8]) -> Result<VoidWrite, StorageError> {
    let what = "write that a failover discarded";
    decode_void_write(bytes).map_err(|source| StorageError::Decode { what, source })
}

impl StateSnapshot {
    /// Returns the keys of the items of `table` that have tentative writes.
    pub(super) fn read_tentative_keys(&self, table: &TableId) -> Result<Vec<Key>, StorageError> {
        let keys = self.tables.as_ref().and_then(|tables| tables.tentative.keys.as_ref());
        scan(keys, table, |key, ()| key_of(key))?.collect()
    }

    /// Iterates over the void writes of `table`, in the order of [`void_key`].
    pub(super) fn read_void_writes(
        &self,
        table: &TableId,
    ) -> Result<impl Iterator<Item = Result<VoidWrite, StorageError>>, StorageError> {
        let void = self.tables.as_ref().and_then(|tables| tables.tentative.void.as_ref());
        scan(void, table, |_, bytes| decode(bytes))
    }
}

/// Decodes the entries of `stored` that belong to `table`.
fn scan<V: Value + 'static, T>(
    stored: Option<&ReadOnlyTable<&'static [u8], V>>,
    table: &TableId,
    decode: impl Fn(&[u8], V::SelfType<'_>) -> Result<T, StorageError>,
) -> Result<impl Iterator<Item = Result<T, StorageError>>, StorageError> {
    let prefix = table_bytes(table);
    let from = (Bound::Included(&prefix[..]), Bound::Unbounded);
    let range = catch_damage(|| Ok(stored.map(|it| it.range::<&[u8]>(from)).transpose()?))?;
    Ok(guard_scan(range.map(|range| {
        range.map_while(move |entry| match entry {
            Ok((key, _)) if !key.value().starts_with(&prefix) => None,
            Ok((key, value)) => Some(decode(key.value(), value.value())),
            Err(error) => Some(Err(error.into())),
        })
    })))
}
