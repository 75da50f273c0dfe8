//! After a start, a table's keys are counted a page at a time while clients write, and no view is held for long.
//!
//! A write before the count's position changes the tally. A later page finds any other write, unless the page's view
//! is older. So the writes during a page are kept until it ends.

use std::sync::Arc;

use tombolo_actors::host::clock::monotonic_ms;
use tombolo_actors::metrics::RegionMetrics;
use tombolo_causality::RegionId;
use tombolo_datatypes::redis::KeySize;
use tombolo_replication::eviction::{CacheFill, EvictionDuty, KeyTally};
use tombolo_replication::{Key, TableDefinition};
use tombolo_storage::{KeyRange, ResizeCause, ResizedKey};

/// If the clock goes back this far, the keys are counted again: expired ones may have returned.
const CLOCK_STEP_MS: u64 = 5_000;

/// A page is given up after this many writes during it.
const WRITES_PER_PAGE: usize = 1 << 16;

/// The use of one Redis table.
#[derive(Debug)]
pub(crate) struct TableUsage {
    pub(crate) definition: Arc<TableDefinition>,
    pub(crate) tally: KeyTally,
    pub(crate) duty: EvictionDuty,
    /// The estimated size of the writes that are under way.
    pub(crate) admitted_bytes: u64,
    /// The time of the earliest write since the evictor's last round.
    pub(crate) earliest_write_ms: Option<u64>,
    writing_regions: usize,
    count: Option<RunningCount>,
}

#[derive(Debug, Default)]
struct RunningCount {
    /// The last key that is counted.
    after: Option<Key>,
    /// The writes to later keys since the view of the current page.
    missed: Option<Vec<ResizedKey>>,
}

impl TableUsage {
    pub(super) fn new(definition: Arc<TableDefinition>, own: RegionId) -> Self {
        Self {
            definition,
            tally: KeyTally::default(),
            duty: EvictionDuty::new(own),
            admitted_bytes: 0,
            earliest_write_ms: None,
            writing_regions: 1,
            count: None,
        }
    }

    pub(super) fn redefine(&mut self, definition: &Arc<TableDefinition>, members: usize) {
        if self.definition.shape.schema != definition.shape.schema {
            self.duty.postpone();
        }
        self.definition = Arc::clone(definition);
        self.writing_regions = if definition.shape.strategy.home().is_some() { 1 } else { members };
    }

    pub(crate) fn is_counted(&self) -> bool {
        self.count.is_none()
    }

    /// True if the keys that it may not evict exceed its bound. Keys that are not counted yet can only add to them.
    pub(super) fn is_full(&self) -> bool {
        let schema = &self.definition.shape.schema;
        self.tally.totals().eviction_target(schema) > schema.bytes_max
    }

    /// Returns `None` if the table has no bound.
    pub(crate) fn fill(&self) -> Option<CacheFill> {
        Some(CacheFill {
            bytes_max: self.tally.totals().eviction_target(&self.definition.shape.schema)?,
            bytes: self.is_counted().then(|| self.tally.totals().bytes),
            regions: self.writing_regions,
        })
    }

    /// True if another write may begin, while writes of `admitted_bytes` are under way.
    pub(crate) fn has_room(&mut self, admitted_bytes: u64) -> bool {
        self.fill().is_none_or(|fill| self.duty.has_room(fill, admitted_bytes, monotonic_ms()))
    }

    /// False while the table is beyond the slack of all regions, and this region owes evictions for that.
    pub(crate) fn has_room_for_peers(&mut self) -> bool {
        let overflows = |fill: CacheFill| fill.excess() > fill.slack() * fill.regions as u64;
        !self.is_counted() || !self.fill().is_some_and(overflows) || self.has_room(0)
    }

    /// True if the table must be counted, or exceeds its bound.
    pub(crate) fn needs_work(&self) -> bool {
        !self.is_counted() || self.fill().is_some_and(|fill| fill.excess() > 0)
    }

    /// Drops the keys that have expired at `now_ms`.
    pub(crate) fn advance(&mut self, now_ms: u64, metrics: &RegionMetrics) {
        if now_ms + CLOCK_STEP_MS < self.tally.now_ms() {
            self.count_again();
        }
        if let expired @ 1.. = self.tally.advance(now_ms) {
            metrics.redis_expired.inc_by(expired);
        }
    }

    /// Records the keys of one change.
    pub(super) fn record(&mut self, keys: &[ResizedKey], metrics: &RegionMetrics) {
        let mut before = 0;
        let mut after = 0;
        for key in keys {
            before += key.before.bytes_at(self.tally.now_ms());
            after += key.after.bytes_at(self.tally.now_ms());
            self.earliest_write_ms = self.earliest_write_ms.into_iter().chain(key.written_ms).min();
            // A short TTL can end before its write is durable, or has arrived.
            let is_expired = key.after.exists && key.after.bytes_at(self.tally.now_ms()) == 0;
            if is_expired && key.before.deadline != key.after.deadline {
                metrics.redis_expired.inc();
            }
            self.resize(key);
        }
        match keys[0].cause {
            ResizeCause::Write(dot) => {
                let growth = after.saturating_sub(before);
                self.duty.record_write(dot.replica.region, growth, self.fill(), monotonic_ms());
            }
            ResizeCause::Eviction(dot) => {
                let freed = before.saturating_sub(after);
                self.duty.record_eviction(dot.replica.region, freed, monotonic_ms());
                let gone = keys.iter().filter(|key| key.before.exists && !key.after.exists);
                metrics.redis_evicted.inc_by(gone.count() as u64);
            }
            ResizeCause::Other => {}
        }
        if !self.needs_work() {
            self.duty.postpone();
        }
    }

    fn resize(&mut self, key: &ResizedKey) {
        match &mut self.count {
            _ if key.before == key.after => {}
            Some(count) if count.after.as_ref() < Some(&key.item.key) => {
                count.missed.take_if(|missed| missed.len() >= WRITES_PER_PAGE);
                if let Some(missed) = &mut count.missed {
                    missed.push(key.clone());
                }
            }
            _ => {
                self.tally.remove(key.before);
                self.tally.add(key.after);
            }
        }
    }

    pub(super) fn count_again(&mut self) {
        self.tally = KeyTally::default();
        self.count = Some(RunningCount::default());
    }

    /// Returns the keys that are left to count. The caller takes its view before it releases the lock.
    pub(crate) fn begin_page(&mut self) -> Option<KeyRange> {
        let count = self.count.as_mut()?;
        count.missed = Some(Vec::new());
        Some(KeyRange::all().after(count.after.clone()))
    }

    /// Adds a page that ends at `last`, or else with the table.
    pub(crate) fn end_page(&mut self, sizes: Vec<KeySize>, last: Option<Key>) {
        let Some(missed) = self.count.as_mut().and_then(|count| count.missed.take()) else {
            return;
        };
        self.count = last.map(|last| RunningCount { after: Some(last), missed: None });
        for size in sizes {
            self.tally.add(size);
        }
        for key in &missed {
            self.resize(key);
        }
    }
}
