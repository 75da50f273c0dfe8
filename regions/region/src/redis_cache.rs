//! A writer can be faster than the evictor. So a write to a cache waits while its region owes too many evictions.
//!
//! It waits outside the leader, because evicting within a write would make all tables wait for the victims' rows. The
//! wait is bounded, and refuses nothing: a cache that is too large for a while does less harm than an error. Only a
//! cache that has nothing left to evict refuses writes, and it does so in the leader.

mod evictor;
mod usage;

use std::collections::BTreeMap;
use std::sync::Arc;

use tombolo_actors::Actors;
use tombolo_actors::host::reads::in_background;
use tombolo_datatypes::Operation;
use tombolo_datatypes::redis::KeySize;
use tombolo_replication::eviction::KeyTotals;
use tombolo_replication::leader::ItemCommand;
use tombolo_replication::{Key, TableDefinition, TableId};
use tombolo_storage::{KeyRange, StorageError, View};

pub(crate) use self::usage::RedisUsage;
use self::usage::TableUsage;

/// A page ends at this many rows, or at this size.
const PAGE_ROWS: usize = 4_096;
const PAGE_BYTES: u64 = 16 << 20;

/// The sizes of a region's Redis tables, and the bounds of those that are caches.
#[derive(Debug)]
pub struct RedisCache {
    pub(crate) actors: Arc<Actors>,
    pub(crate) usage: Arc<RedisUsage>,
}

/// The bytes that writes under way have reserved in a cache.
#[derive(Debug)]
pub struct CacheReservation {
    usage: Arc<RedisUsage>,
    table: TableId,
    bytes: u64,
}

impl CacheReservation {
    /// Ends the writes. If they were large, it waits until the region has evicted for them.
    pub async fn settle(self) {
        let usage = Arc::clone(&self.usage);
        let table = self.table;
        drop(self);
        usage.await_room(table, |table| table.has_room(0)).await;
    }
}

impl Drop for CacheReservation {
    fn drop(&mut self) {
        let mut tables = self.usage.lock();
        let Some(table) = tables.by_id.get_mut(&self.table) else { return };
        let may_have_waiters = !table.has_room(table.admitted_bytes);
        table.admitted_bytes = table.admitted_bytes.saturating_sub(self.bytes);
        drop(tables);
        if may_have_waiters {
            self.usage.changed.send_replace(());
        }
    }
}

/// Estimates what a write through REST adds to a cache.
fn added_bytes(command: &ItemCommand) -> u64 {
    let Operation::Put(json) = &command.operation else { return 0 };
    KeySize::bytes_with(command.item.key.as_str().len() + json.as_str().len())
}

impl RedisCache {
    /// True if any table has `bytes_max`.
    #[inline]
    pub(crate) fn has_caches(&self) -> bool {
        self.usage.has_bounds()
    }

    /// Returns the size of the writes that may go to the leader together, if `table` is a cache that this region writes.
    pub(crate) fn step_bytes(&self, table: &TableId) -> Option<u64> {
        let tables = self.usage.lock();
        let table = tables.by_id.get(table)?;
        let fill =
            table.fill().filter(|_| table.definition.is_writable_by(self.actors.replica()))?;
        Some(fill.slack() / 2)
    }

    /// Waits until the cache `table` takes writes of about `bytes`.
    pub(crate) async fn reserve(&self, table: TableId, bytes: u64) -> CacheReservation {
        let usage = &self.usage;
        let mut reservation = CacheReservation { usage: Arc::clone(usage), table, bytes: 0 };
        let enter = |table: &mut TableUsage| {
            let enters = table.has_room(table.admitted_bytes);
            if enters {
                table.admitted_bytes += bytes;
                reservation.bytes = bytes;
            }
            enters
        };
        if usage.await_room(table, enter).await {
            self.actors.metrics().redis_eviction_waits.inc();
        }
        reservation
    }

    /// Counts the first `commands` that may go to the leader together.
    pub(crate) fn step<'a>(&self, commands: impl Iterator<Item = &'a ItemCommand>) -> usize {
        let mut bytes = 0;
        let fitting = commands.take_while(|command| {
            self.step_bytes(&command.item.table).is_none_or(|step_bytes| {
                bytes += added_bytes(command);
                bytes <= step_bytes
            })
        });
        fitting.count()
    }

    /// Waits until each cache that `commands` write takes them.
    pub(crate) async fn reserve_all<'a>(
        &self,
        commands: impl Iterator<Item = &'a ItemCommand>,
    ) -> Vec<CacheReservation> {
        let mut added = BTreeMap::<_, u64>::new();
        for command in commands {
            *added.entry(command.item.table).or_default() += added_bytes(command);
        }
        added.retain(|table, bytes| *bytes > 0 && self.step_bytes(table).is_some());
        let mut reservations = Vec::new();
        for (table, bytes) in added {
            reservations.push(self.reserve(table, bytes).await);
        }
        reservations
    }

    /// Records a read through REST, which keeps a key in its cache.
    pub(crate) fn touch(&self, table: &TableDefinition, key: &Key) {
        if table.shape.data_type.is_redis() {
            self.usage.reads.record(table.name.as_str(), key, self.actors.data().clock_ms());
        }
    }

    /// Records a read by a Redis command, for which deadlines have passed up to `expiry_ms`.
    ///
    /// That time can stand still in the future after a wrong clock. So a region with a cache reads its clock again.
    pub(crate) fn touch_at(&self, table: &str, key: &Key, expiry_ms: u64) {
        let now_ms = if self.has_caches() { self.actors.data().clock_ms() } else { expiry_ms };
        self.usage.reads.record(table, key, now_ms);
    }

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
    async fn count_keys(&self, id: TableId) -> Result<(), StorageError> {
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

/// The size of a Redis table in this region.
///
/// A region counts the keys of each Redis table once after its start. From then on, a table's size costs no read.
#[derive(Clone, Debug)]
pub struct RedisTableSize {
    /// The table.
    pub table: Arc<TableDefinition>,
    /// Its keys that have not expired.
    pub totals: KeyTotals,
    /// False if the totals lack keys that are not counted yet.
    pub is_complete: bool,
}
