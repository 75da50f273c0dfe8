//! The expiry task marks when changes were applied, and expires old conflicts.
//!
//! It takes the time from several clocks. A region with peers expires nothing until one of them reports its
//! clock.

use core::time::Duration;
use std::collections::BTreeSet;
use std::sync::Arc;

use actix::Addr;
use arc_swap::ArcSwap;
use tokio::time::{Instant, timeout_at};
use tombolo_causality::{CollectFew as _, VersionVector};
use tombolo_replication::clock_skew::Clocks;
use tombolo_replication::leader::ExpiredConflicts;
use tombolo_replication::{Catalog, Timeline};
use tombolo_storage::disk::Disk;
use tombolo_storage::{View, applied_at, with_causes};

use crate::host::clock::ms;
use crate::host::watch;
use crate::leader::{Expire, LeaderActor};
use crate::peers::links::Links;

/// The number of marks within the shortest retention period.
const MARKS_PER_PERIOD: u32 = 16;

/// The longest time between two marks.
const INTERVAL_MAX: Duration = Duration::from_mins(10);

/// The shortest time between two marks.
const INTERVAL_MIN: Duration = Duration::from_millis(50);

pub(crate) struct ExpiryTask {
    pub(crate) links: Arc<Links>,
    pub(crate) views: Arc<ArcSwap<View>>,
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) leader: Addr<LeaderActor>,
    /// The retention in the tables that have none of their own.
    pub(crate) conflict_retention: Duration,
    pub(crate) catalogs: watch::Receiver<Arc<Catalog>>,
    /// Starts a round of the pruner.
    pub(crate) expired_conflicts: watch::Sender<Arc<ExpiredConflicts>>,
}

/// The delay before the first round. A machine may correct its clock soon after it starts, and the peers have
/// yet to report theirs.
const INITIAL_DELAY: Duration = Duration::from_secs(5);

impl ExpiryTask {
    /// Runs until its thread ends, and may block that thread.
    pub(crate) async fn run(self) {
        let mut timeline = applied_at::read(&*self.disk).unwrap_or_else(|error| {
            let error = with_causes(&error);
            tracing::warn!(error, "cannot read the expiry times; conflicts will expire late");
            Timeline::default()
        });
        let started = Instant::now();
        let mut catalogs = self.catalogs.clone();
        let mut every = self.interval(&catalogs.borrow());
        let mut due = started + every.min(INITIAL_DELAY);
        loop {
            // A table that gets a shorter retention does not wait for the next mark.
            let is_shorter = |catalog: &Arc<Catalog>| self.interval(catalog) < every;
            let shortened = async { catalogs.wait_for(is_shorter).await.map(drop) };
            if matches!(timeout_at(due, shortened).await, Ok(Err(_))) {
                return;
            }
            every = self.interval(&catalogs.borrow());
            due = Instant::now() + every;
            let clocks = self.links.clocks().reached();
            if clocks.reached_ms().is_some() {
                self.mark(&mut timeline, &clocks);
            }
            let expired = self.expired(&timeline, &clocks);
            self.expired_conflicts.send_replace(Arc::new(expired.clone()));
            if self.leader.send(Expire(expired)).await.is_err() {
                return;
            }
        }
    }

    /// Returns the time between two marks.
    fn interval(&self, catalog: &Catalog) -> Duration {
        let of_tables = retentions_s(catalog).map(Duration::from_secs);
        let shortest = of_tables.fold(self.conflict_retention, Ord::min);
        (shortest / MARKS_PER_PERIOD).clamp(INTERVAL_MIN, INTERVAL_MAX)
    }

    fn mark(&self, timeline: &mut Timeline, now: &Clocks) {
        // Keep only the vector: holding the view would keep old state from being freed.
        let applied = Arc::clone(self.views.load().vector());
        let longest_s = retentions_s(&self.catalogs.borrow()).max().unwrap_or(0);
        let age_max = self.conflict_retention.max(Duration::from_secs(longest_s));
        if timeline.mark(now, &applied, ms(age_max))
            && let Err(error) = applied_at::write(&*self.disk, timeline)
        {
            let error = with_causes(&error);
            tracing::warn!(error, "cannot save the expiry times; conflicts may expire late");
        }
    }

    fn expired(&self, timeline: &Timeline, now: &Clocks) -> ExpiredConflicts {
        let applied_before = |kept: Duration| -> VersionVector {
            timeline.applied_before(now, ms(kept)).cloned().unwrap_or_default()
        };
        let of_tables: BTreeSet<_> = retentions_s(&self.catalogs.borrow()).collect_few();
        let of_tables = of_tables
            .into_iter()
            .map(|seconds| (seconds, applied_before(Duration::from_secs(seconds))));
        ExpiredConflicts::new(applied_before(self.conflict_retention), of_tables.collect_few())
    }
}

/// Returns the retentions of conflicts that tables have set.
fn retentions_s(catalog: &Catalog) -> impl Iterator<Item = u64> {
    catalog.iter().filter_map(|table| table.shape.schema.conflict_retention_s)
}
