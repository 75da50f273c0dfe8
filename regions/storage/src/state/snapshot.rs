//! A snapshot reads the state database as of one commit.

use core::ops::Bound;
use std::sync::Arc;

use redb::{ReadOnlyTable, ReadTransaction};
use tombolo_datatypes::ItemState;
use tombolo_protocol::RowReplicas;
use tombolo_replication::idempotency::LedgerRecord;
use tombolo_replication::state_transfer::RecordPosition;

use super::builds::Builds;
use super::compaction::{self, ReplacedFile};
use super::rows::{SMALL_ROW_BYTES, decode, read_replicas};
use super::runs::RowTables;
use super::tentative::TentativeTables;
use super::{
    CONTESTED, ITEMS, META, StateDatabase, catch_damage, deadlines, guard_scan, open_if_present,
    requests,
};
use crate::StorageError;
use crate::byte_range::ByteRange;
use crate::merge::Row;

pub(crate) type ScanEntry = Row<Arc<ItemState>>;

/// The result of a lookup that decodes only a small row.
pub(crate) enum SmallRow {
    Found(Arc<ItemState>),
    Absent,
    TooLarge,
}

pub(crate) struct StateSnapshot {
    /// The tables, or `None` before the first layer.
    pub(super) tables: Option<Tables>,
    pub(super) builds: Builds,
    /// The transaction, from which a search opens its index.
    pub(super) transaction: ReadTransaction,
    /// The earliest deadline of any row.
    pub(crate) earliest_deadline: Option<u64>,
    /// True if the file has outgrown the cache. No other file gets runs, or is compacted.
    pub(crate) exceeds_cache: bool,
    /// The number of rows outside runs.
    pub(super) main_rows: u64,
    /// The number of rows, if so few are left that the file should be compacted.
    pub(crate) sparse_rows: Option<u64>,
    /// It is dropped last, because it may close the file.
    pub(super) _replaced: ReplacedFile,
}

pub(super) struct Tables {
    items: RowTables<ReadOnlyTable<&'static [u8], &'static [u8]>>,
    replicas: Arc<RowReplicas>,
    contested: ReadOnlyTable<&'static [u8], ()>,
    requests: Option<requests::RequestTable>,
    pub(super) tentative: TentativeTables,
}

impl core::fmt::Debug for StateSnapshot {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.debug_tuple("Snapshot").field(&self.tables.is_some()).finish()
    }
}

impl StateSnapshot {
    pub(super) fn new(
        state: &StateDatabase,
        transaction: ReadTransaction,
    ) -> Result<Self, StorageError> {
        let (mut tables, mut main_rows, mut rows, mut peak) = (None, 0, 0, 0);
        if open_if_present(&transaction, ITEMS)?.is_some() {
            let items = RowTables::open(state, |table| transaction.open_table(table))?;
            let meta = transaction.open_table(META)?;
            main_rows = items.main_rows()?;
            (rows, peak) = (main_rows + items.run_rows()?, compaction::peak(&meta)?);
            tables = Some(Tables {
                items,
                replicas: Arc::new(read_replicas(&meta)?),
                contested: transaction.open_table(CONTESTED)?,
                requests: requests::open(&transaction)?,
                tentative: TentativeTables::open(&transaction)?,
            });
        }
        Ok(Self {
            tables,
            builds: Builds::read(&transaction)?,
            earliest_deadline: deadlines::earliest(&transaction, 0)?,
            exceeds_cache: peak > 0,
            main_rows,
            sparse_rows: (rows < peak / 4).then_some(rows),
            transaction,
            _replaced: ReplacedFile::default(),
        })
    }

    pub(crate) fn get(&self, key: &[u8]) -> Result<Option<Arc<ItemState>>, StorageError> {
        let Some(Tables { items, replicas, .. }) = &self.tables else { return Ok(None) };
        catch_damage(|| {
            let Some(row) = items.get(key)? else { return Ok(None) };
            decode(replicas, row.value()).map(Some)
        })
    }

    pub(crate) fn get_small(&self, key: &[u8]) -> Result<SmallRow, StorageError> {
        let Some(Tables { items, replicas, .. }) = &self.tables else {
            return Ok(SmallRow::Absent);
        };
        catch_damage(|| match items.get(key)? {
            None => Ok(SmallRow::Absent),
            Some(row) if row.value().len() > SMALL_ROW_BYTES => Ok(SmallRow::TooLarge),
            Some(row) => decode(replicas, row.value()).map(SmallRow::Found),
        })
    }

    pub(crate) fn run_count(&self) -> usize {
        self.tables.as_ref().map_or(0, |tables| tables.items.run_count())
    }

    /// Iterates over the items within `range`.
    pub(crate) fn scan(
        &self,
        range: &ByteRange,
    ) -> Result<impl Iterator<Item = ScanEntry> + use<'_>, StorageError> {
        self.rows(range, decode)
    }

    /// Iterates over the keys within `range`, each with the size of its row. It decodes nothing.
    pub(super) fn row_sizes(
        &self,
        range: &ByteRange,
    ) -> Result<impl Iterator<Item = Row<usize>> + use<'_>, StorageError> {
        self.rows(range, |_, row| Ok(row.len()))
    }

    fn rows<T>(
        &self,
        range: &ByteRange,
        read: fn(&RowReplicas, &[u8]) -> Result<T, StorageError>,
    ) -> Result<impl Iterator<Item = Row<T>> + use<'_, T>, StorageError> {
        let Some(Tables { items, replicas, .. }) = &self.tables else {
            return Ok(guard_scan(None));
        };
        let replicas = Arc::clone(replicas);
        let rows = catch_damage(|| items.range(range))?;
        Ok(guard_scan(Some(rows.map(move |entry| {
            let (key, row) = entry?;
            Ok((key, read(&replicas, row.value())?))
        }))))
    }

    /// Returns the number of entries in the tables whose names start with `prefix`.
    #[cfg(test)]
    pub(crate) fn count_entries(&self, prefix: &str) -> u64 {
        use redb::{ReadableTableMetadata, TableHandle};
        let tables = self.transaction.list_tables().unwrap();
        let named = tables.filter(|table| table.name().starts_with(prefix));
        named.map(|table| self.transaction.open_untyped_table(table).unwrap().len().unwrap()).sum()
    }

    /// Iterates over the idempotency records after `after`, oldest first.
    pub(crate) fn requests(
        &self,
        after: Option<RecordPosition>,
    ) -> Result<impl Iterator<Item = Result<LedgerRecord, StorageError>> + use<'_>, StorageError>
    {
        let records = self.tables.as_ref().and_then(|tables| tables.requests.as_ref());
        let found =
            catch_damage(|| records.map(|records| requests::scan(records, after)).transpose())?;
        Ok(guard_scan(found))
    }

    /// Iterates in order over the keys of contested items, starting at `from`.
    pub(crate) fn contested(
        &self,
        from: Bound<&[u8]>,
    ) -> Result<impl Iterator<Item = Result<Box<[u8]>, StorageError>> + use<'_>, StorageError> {
        let Some(Tables { contested, .. }) = &self.tables else { return Ok(guard_scan(None)) };
        let range = catch_damage(|| Ok(contested.range::<&[u8]>((from, Bound::Unbounded))?))?;
        Ok(guard_scan(Some(range.map(|entry| Ok(entry?.0.value().into())))))
    }
}
