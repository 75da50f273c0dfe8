//! `INFO` and eviction need the size of each Redis table at any time. The leader updates it with each view.
//!
//! It does so under the lock that readers take, so the sizes always belong to the published view.
//! The scans of `/v1/counts` and of quotas would come too late for eviction, and `/couch`'s tallies know no bytes.

mod recent_reads;
mod table;

use core::time::Duration;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::{Mutex, MutexGuard};
use tokio::time::{Instant, timeout_at};
use tombolo_actors::host::{Task, watch};
use tombolo_actors::{CommitContext, CommitListener, LimitedTable};
use tombolo_replication::clock_skew::is_in_future;
use tombolo_replication::intake::DeliveredChange;
use tombolo_replication::{Catalog, TableId};
use tombolo_storage::{CommitGroup, ResizedKey, View};

pub(crate) use self::recent_reads::RecentReads;
pub(crate) use self::table::TableUsage;

/// The longest time that a write waits for evictions, before it is made and again before it is answered.
const EVICTION_WAIT_MAX: Duration = Duration::from_secs(2);

/// The use of a region's Redis tables.
#[derive(Debug)]
pub(crate) struct RedisUsage {
    tables: Mutex<UsageByTable>,
    /// False while no table has a bound, so that writers take no lock.
    has_bounds: AtomicBool,
    /// Wakes the evictor and those who wait for it.
    pub(crate) changed: watch::Sender<()>,
    pub(crate) reads: RecentReads,
}

#[derive(Debug, Default)]
pub(crate) struct UsageByTable {
    catalog: Arc<Catalog>,
    pub(crate) by_id: BTreeMap<TableId, TableUsage>,
}

impl Default for RedisUsage {
    fn default() -> Self {
        Self {
            tables: Mutex::default(),
            has_bounds: AtomicBool::new(false),
            changed: watch::Sender::new(()),
            reads: RecentReads::default(),
        }
    }
}

impl RedisUsage {
    pub(crate) fn lock(&self) -> MutexGuard<'_, UsageByTable> {
        self.tables.lock()
    }

    /// Waits until `enter` succeeds, or the time is up. Returns true if it had to wait.
    pub(crate) async fn await_room(
        &self,
        table: TableId,
        mut enter: impl FnMut(&mut TableUsage) -> bool,
    ) -> bool {
        let deadline = Instant::now() + EVICTION_WAIT_MAX;
        let mut changed = self.changed.subscribe();
        let mut has_waited = false;
        while Instant::now() < deadline && !self.lock().by_id.get_mut(&table).is_none_or(&mut enter)
        {
            has_waited = true;
            timeout_at(deadline, changed.changed()).await.ok();
        }
        has_waited
    }

    pub(crate) fn has_bounds(&self) -> bool {
        self.has_bounds.load(Ordering::Relaxed)
    }

    /// Adopts the tables of `catalog`. A new one is empty.
    fn follow(&self, tables: &mut UsageByTable, catalog: &Arc<Catalog>, context: &CommitContext) {
        tables.catalog = Arc::clone(catalog);
        tables.by_id.retain(|id, _| catalog.by_id(id).is_some());
        let members = context.members().members().len();
        for definition in catalog.iter().filter(|table| table.shape.data_type.is_redis()) {
            let new = || TableUsage::new(Arc::clone(definition), context.name());
            tables.by_id.entry(definition.id).or_insert_with(new).redefine(definition, members);
        }
        let has_bounds = tables.by_id.values().any(|table| table.fill().is_some());
        self.has_bounds.store(has_bounds, Ordering::Relaxed);
    }

    /// Counts a write as a read if its key is dated in the future, because such a key ranks by its reads alone.
    fn record_misdated(&self, table: &str, keys: &[ResizedKey], clock_ms: u64) {
        for key in keys {
            if key.written_ms.is_some_and(|written_ms| is_in_future(written_ms, clock_ms)) {
                self.reads.record(table, &key.item.key, clock_ms);
            }
        }
    }
}

impl CommitListener for RedisUsage {
    /// Lists the tables of a starting region, whose keys must be counted.
    fn begin(&self, catalog: &Arc<Catalog>, context: &CommitContext) {
        let mut tables = self.lock();
        self.follow(&mut tables, catalog, context);
        tables.by_id.values_mut().for_each(TableUsage::count_again);
    }

    fn publishing(&self, group: &CommitGroup, context: &CommitContext, publish: &mut dyn FnMut()) {
        let catalog = group.catalog();
        let resized = &group.resized;
        let clock_ms = if resized.is_empty() { 0 } else { context.now_ms() };
        let now_ms = catalog.expiry_ms(clock_ms);
        let mut tables = self.lock();
        publish();
        let mut wakes = !Arc::ptr_eq(&tables.catalog, catalog);
        if wakes {
            self.follow(&mut tables, catalog, context);
        }
        let is_one_change = |one: &ResizedKey, next: &ResizedKey| {
            one.cause == next.cause && one.item.table == next.item.table
        };
        for keys in resized.chunk_by(is_one_change) {
            if let Some(table) = tables.by_id.get_mut(&keys[0].item.table) {
                wakes |= table.needs_work();
                table.advance(now_ms, context.metrics());
                table.record(keys, context.metrics());
                self.record_misdated(table.definition.name.as_str(), keys, clock_ms);
                wakes |= table.needs_work();
            }
        }
        drop(tables);
        if wakes {
            self.changed.send_replace(());
        }
    }

    fn is_full(&self, table: &TableId) -> bool {
        self.lock().by_id.get(table).is_some_and(TableUsage::is_full)
    }

    /// A peer's writes to an overflowing cache wait for the evictor, as a client's do.
    fn limited_table(&self, changes: &[DeliveredChange]) -> Option<LimitedTable> {
        if !self.has_bounds() {
            return None;
        }
        let mut items =
            changes.iter().filter_map(|delivered| delivered.sealed.change.deltas().first());
        items.find_map(|item| {
            let fill = self.lock().by_id.get(&item.table)?.fill()?;
            (fill.regions > 1).then(|| LimitedTable { id: item.table, staged_bytes: fill.slack() })
        })
    }

    fn backpressure(self: Arc<Self>, table: TableId, view: &View) -> Option<Task> {
        if self.lock().by_id.get_mut(&table)?.has_room_for_peers() {
            return None;
        }
        // The evictor can make no room without this index.
        view.write_order(view.catalog().by_id(&table)?)?;
        Some(Box::pin(async move {
            self.await_room(table, TableUsage::has_room_for_peers).await;
        }))
    }
}
