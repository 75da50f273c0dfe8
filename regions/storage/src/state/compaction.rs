//! A start compacts the state file if most of its rows are gone.
//!
//! redb reuses free pages at once, but moves pages and truncates the file only while nothing reads it. It cannot
//! tell the free space without reading every page, so the file records the most rows that it has held.

use redb::{ReadableDatabase, ReadableTable, ReadableTableMetadata, WriteTransaction};

use super::{ITEMS, META, StateDatabase, catch_damage, open_if_present};
use crate::StorageError;

/// The key of the most rows since the last compaction, as 8 bytes, the least significant first.
const ROWS_PEAK: &str = "rows_peak";
/// A file that never had this many rows is not worth compacting.
const PEAK_ROWS_MIN: u64 = 10_000;
/// The most rows that a start moves. It serves no request meanwhile.
const COMPACTED_ROWS_MAX: u64 = 1_000_000;

fn peak(meta: &impl ReadableTable<&'static str, &'static [u8]>) -> Result<u64, StorageError> {
    let bytes = meta.get(ROWS_PEAK)?;
    Ok(bytes.and_then(|it| it.value().try_into().ok()).map_or(0, u64::from_le_bytes))
}

/// Raises the recorded peak to the present number of rows.
pub(super) fn record_peak(transaction: &WriteTransaction) -> Result<(), StorageError> {
    let (rows, mut meta) = (transaction.open_table(ITEMS)?.len()?, transaction.open_table(META)?);
    if rows >= PEAK_ROWS_MIN && rows > peak(&meta)? {
        meta.insert(ROWS_PEAK, &rows.to_le_bytes()[..])?;
    }
    Ok(())
}

impl StateDatabase {
    /// Returns the free space to the file system if three quarters of the rows are gone. A crash meanwhile loses
    /// nothing, and the next start compacts again.
    pub(crate) fn compact_if_sparse(&mut self) -> Result<(), StorageError> {
        let compacted = catch_damage(|| {
            let Some(rows) = self.sparse_rows()? else { return Ok(()) };
            tracing::info!(rows, "compacting the state file");
            self.database.compact()?;
            let mut transaction = self.database.begin_write()?;
            transaction.open_table(META)?.remove(ROWS_PEAK)?;
            transaction.set_quick_repair(true);
            Ok(transaction.commit()?)
        });
        compacted.inspect_err(|error| self.abandon_if_damaged(error))
    }

    /// Returns the number of rows, if it calls for a compaction.
    fn sparse_rows(&self) -> Result<Option<u64>, StorageError> {
        let transaction = self.database.begin_read()?;
        let tables = (open_if_present(&transaction, ITEMS)?, open_if_present(&transaction, META)?);
        let (Some(items), Some(meta)) = tables else { return Ok(None) };
        let (rows, peak) = (items.len()?, peak(&meta)?);
        Ok((rows < peak / 4 && rows <= COMPACTED_ROWS_MAX).then_some(rows))
    }
}
