//! A region counts the keys of each Redis table once after its start. From then on, a table's size costs no read.

use std::sync::Arc;

use tombolo_actors::host::reads::in_background;
use tombolo_datatypes::redis::KeySize;
use tombolo_replication::eviction::KeyTotals;
use tombolo_replication::{Key, TableDefinition, TableId};
use tombolo_storage::{KeyRange, StorageError, View};

use super::RedisCache;

/// A page ends at this many rows, or at this size.
const PAGE_ROWS: usize = 4_096;
const PAGE_BYTES: u64 = 16 << 20;

/// The size of a Redis table in this region.
#[derive(Clone, Debug)]
pub struct RedisTableSize {
    /// The table.
    pub table: Arc<TableDefinition>,
    /// Its keys that have not expired.
    pub totals: KeyTotals,
    /// False if the totals lack keys that are not counted yet.
    pub is_complete: bool,
}

impl RedisCache {
    /// Returns the size of each Redis table. A node without the lease knows none.
    pub fn sizes(&self) -> Vec<RedisTableSize> {
        let usage = &self.usage;
        let now_ms = self.actors.data().expiry_ms();
        let mut sizes = Vec::new();
        for table in usage.lock().by_id.values_mut() {
            let was_counted = table.is_counted();
            table.advance(now_ms, self.actors.metrics());
            let is_complete = table.is_counted();
            if was_counted && !is_complete {
                usage.changed.send_replace(());
            }
            let totals = table.tally.totals();
            sizes.push(RedisTableSize {
                table: Arc::clone(&table.definition),
                totals,
                is_complete,
            });
        }
        sizes
    }

    /// Counts the next page of a table's keys.
    pub(super) async fn count_keys(&self, id: TableId) -> Result<(), StorageError> {
        let usage = &self.usage;
        let begun = usage
            .lock()
            .by_id
            .get_mut(&id)
            .map(|table| (table.begin_page(), self.actors.data().view()));
        let Some((Some(rest), view)) = begun else { return Ok(()) };
        let (sizes, last) = in_background(move || Self::measure_page(&view, id, &rest)).await?;
        if let Some(table) = usage.lock().by_id.get_mut(&id) {
            table.end_page(sizes, last);
        }
        usage.changed.send_replace(());
        Ok(())
    }

    /// Measures the first keys of `range`. It also returns the last of them, if more may follow. It blocks.
    pub(crate) fn measure_page(
        view: &View,
        table: TableId,
        range: &KeyRange,
    ) -> Result<(Vec<KeySize>, Option<Key>), StorageError> {
        let mut sizes = Vec::new();
        let mut bytes = 0;
        for row in view.key_sizes(table, range)? {
            let (key, size) = row?;
            sizes.push(size);
            bytes += size.bytes;
            if sizes.len() == PAGE_ROWS || bytes >= PAGE_BYTES {
                return Ok((sizes, Some(key)));
            }
        }
        Ok((sizes, None))
    }
}
