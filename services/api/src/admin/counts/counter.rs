//! A counter counts one quantity in all tables, on demand and with a bounded duty cycle.
//!
//! Each slice reads the newest view, so a long count pins no snapshot.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use tokio::sync::{Notify, watch};
use tokio::time::sleep;
use tombolo_region::Region;
use tombolo_region::host::{DutyCycle, blocking};
use tombolo_replication::{TableDefinition, TableId};
use tombolo_storage::View;

use super::slice::{CountSlice, CountedSlice, RowCount};
use crate::problem::Problem;

/// Even within a pass, requests keep half of the core.
const SLICE_DUTY_CYCLE: DutyCycle = DutyCycle::one_in(2);

/// A background count and its latest result.
#[derive(Debug)]
pub(super) struct TableCounter {
    count_slice: CountSlice,
    duty_cycle: DutyCycle,
    demand: Notify,
    latest: watch::Sender<Option<Arc<CountingPass>>>,
}

/// The result of one pass over all tables.
#[derive(Debug)]
pub(super) struct CountingPass {
    /// The time at which the pass began, in ms since 1970.
    pub(super) at_ms: u64,
    /// The view at that time. Unlike the vector, it also changes with a repair.
    view: Weak<View>,
    /// The time at which the first counted item expires.
    valid_until_ms: u64,
    tables: BTreeMap<TableId, RowCount>,
}

impl CountingPass {
    /// The count of `table`, unless it is newer than the pass or could not be read.
    pub(super) fn for_table(&self, table: &TableId) -> Option<RowCount> {
        self.tables.get(table).copied()
    }

    fn is_current(&self, view: &Arc<View>, expiry_ms: u64) -> bool {
        self.view.as_ptr() == Arc::as_ptr(view) && expiry_ms < self.valid_until_ms
    }
}

impl TableCounter {
    pub(super) fn new(count_slice: CountSlice, duty_cycle: DutyCycle) -> Self {
        Self { count_slice, duty_cycle, demand: Notify::new(), latest: watch::Sender::new(None) }
    }

    pub(super) fn latest(&self) -> Option<Arc<CountingPass>> {
        self.latest.borrow().clone()
    }

    /// Asks for a count of `view` and waits for it. It may never come if the view is replaced.
    pub(super) async fn refresh(&self, view: &Arc<View>, expiry_ms: u64) {
        self.demand.notify_one();
        let is_fresh = |count: &Option<Arc<CountingPass>>| {
            count.as_ref().is_some_and(|count| count.is_current(view, expiry_ms))
        };
        // The sender lives as long as the counter.
        self.latest.subscribe().wait_for(is_fresh).await.ok();
    }

    /// Makes one pass for each demand that finds the count stale.
    pub(super) async fn run(&self, region: &Region) {
        loop {
            self.demand.notified().await;
            if self.latest().is_some_and(|count| {
                count.is_current(&region.data().view(), region.data().expiry_ms())
            }) {
                continue;
            }
            let began = Instant::now();
            let mut busy = Duration::ZERO;
            let count = self.count_tables(region, &mut busy).await;
            self.latest.send_replace(Some(Arc::new(count)));
            sleep(self.duty_cycle.period(busy).saturating_sub(began.elapsed())).await;
        }
    }

    async fn count_tables(&self, region: &Region, busy: &mut Duration) -> CountingPass {
        let (view, catalog) = {
            let view = region.data().view();
            (Arc::downgrade(&view), Arc::clone(view.catalog()))
        };
        let mut count = CountingPass {
            at_ms: region.data().now_ms(),
            view,
            valid_until_ms: u64::MAX,
            tables: BTreeMap::new(),
        };
        for table in catalog.iter() {
            match self.count_table(region, table, busy).await {
                Ok((total, valid_until_ms)) => {
                    count.valid_until_ms = count.valid_until_ms.min(valid_until_ms);
                    count.tables.insert(table.id, total);
                }
                Err(error) => {
                    tracing::warn!(%error, table = table.name.as_str(), "cannot count a table's items");
                }
            }
        }
        count
    }

    /// Returns the count, and the time at which an item's expiry ends it.
    async fn count_table(
        &self,
        region: &Region,
        table: &Arc<TableDefinition>,
        busy: &mut Duration,
    ) -> Result<(RowCount, u64), Problem> {
        let mut total = RowCount::default();
        let mut earliest_ms = u64::MAX;
        let mut after = None;
        loop {
            let count_slice = self.count_slice;
            let view = region.data().view();
            let table = Arc::clone(table);
            let expiry_ms = region.data().expiry_ms();
            let counted = blocking(move || {
                let began = Instant::now();
                (count_slice(&view, &table, after, expiry_ms), began.elapsed())
            });
            let (slice, took) = counted.await.map_err(|_| Problem::Stopping)?;
            *busy += took;
            let CountedSlice { count, resume_after, valid_until_ms } = slice?;
            earliest_ms = earliest_ms.min(valid_until_ms);
            total += count;
            if resume_after.is_none() {
                return Ok((total, earliest_ms));
            }
            after = resume_after;
            sleep(SLICE_DUTY_CYCLE.pause_after(took)).await;
        }
    }
}
