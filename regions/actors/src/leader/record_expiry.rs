//! The expiry task marks when changes were applied, and expires old conflicts.
//!
//! It takes the time from several clocks. A region with peers expires nothing until one of them reports its
//! clock.

use core::time::Duration;
use std::sync::Arc;

use actix::Addr;
use arc_swap::ArcSwap;
use tokio::time::{Instant, MissedTickBehavior, interval_at};
use tombolo_replication::Timeline;
use tombolo_replication::clock_skew::Clocks;
use tombolo_replication::leader::ExpiredChanges;
use tombolo_storage::disk::Disk;
use tombolo_storage::{View, applied_at, with_causes};

use crate::host::clock::ms;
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
    pub(crate) conflict_retention: Duration,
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
        let every = self.conflict_retention / MARKS_PER_PERIOD;
        let every = every.clamp(INTERVAL_MIN, INTERVAL_MAX);
        let mut due = interval_at(started + every.min(INITIAL_DELAY), every);
        due.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            due.tick().await;
            let clocks = self.links.clocks();
            if clocks.reached_ms().is_some() {
                self.mark(&mut timeline, &clocks);
            }
            let expired = self.expired(&timeline, &clocks);
            if self.leader.send(Expire(expired)).await.is_err() {
                return;
            }
        }
    }

    fn mark(&self, timeline: &mut Timeline, now: &Clocks) {
        // Keep only the vector: holding the view would keep old state from being freed.
        let applied = Arc::clone(self.views.load().vector());
        if timeline.mark(now, &applied, ms(self.conflict_retention))
            && let Err(error) = applied_at::write(&*self.disk, timeline)
        {
            let error = with_causes(&error);
            tracing::warn!(error, "cannot save the expiry times; conflicts may expire late");
        }
    }

    fn expired(&self, timeline: &Timeline, now: &Clocks) -> ExpiredChanges {
        let conflicts = timeline.applied_before(now, ms(self.conflict_retention));
        ExpiredChanges { conflicts: conflicts.cloned().unwrap_or_default() }
    }
}
