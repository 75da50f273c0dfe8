//! The heartbeat timer runs the schedule of one outbound connection.

use core::mem::replace;
use core::time::Duration;
use std::sync::Arc;

use tokio::time::{Interval, interval};
use tombolo_causality::{RegionId, ReplicaId, VersionVector};
use tombolo_replication::heartbeat::HeartbeatSchedule;

use super::OutboundConnection;
use crate::host::clock::{monotonic_ms, ms};
use crate::host::watch;
use crate::peers::links::{CadenceState, Links};

pub(super) struct HeartbeatTimer {
    schedule: HeartbeatSchedule,
    links: Arc<Links>,
    ticks: Interval,
    woken: watch::Receiver<CadenceState>,
    /// Counts the region's commits. Each is activity, but wakes only an idle link.
    published: watch::Receiver<u64>,
    seen_commits: u64,
    /// The shortest silence that opens a breaker, or hides this process from the check for a duplicate.
    silence_ms_max: u64,
    /// The interval, while the link is idle.
    idle_ms: Option<u64>,
}

impl HeartbeatTimer {
    pub(super) fn new(outbound: &OutboundConnection) -> Self {
        let links = Arc::clone(&outbound.links);
        let rank = links.all().partition_point(|link| link.peer < links.own());
        Self {
            schedule: HeartbeatSchedule::new(monotonic_ms(), ms(outbound.heartbeat), rank),
            woken: links.cadence.subscribe(),
            published: outbound.published.clone(),
            seen_commits: 0,
            links,
            ticks: interval(outbound.heartbeat),
            silence_ms_max: ms(outbound.silence_max.min(outbound.identity_check / 2)),
            idle_ms: None,
        }
    }

    /// Waits until a heartbeat is due. Cancel safe.
    pub(super) async fn tick(&mut self) {
        tokio::select! {
            biased;
            _ = self.ticks.tick() => {}
            Ok(()) = self.woken.changed(), if self.idle_ms.is_some() => {}
            Ok(()) = self.published.changed(), if self.idle_ms.is_some() => {}
        }
        self.woken.mark_seen();
        let commits = *self.published.borrow_and_update();
        if replace(&mut self.seen_commits, commits) != commits {
            self.schedule.record_activity(monotonic_ms());
        }
        let cadence = &self.links.cadence;
        let silence_ms_max = self.silence_ms_max.min(cadence.silence_ms_max());
        let idle_ms = self.schedule.idle_interval_ms(monotonic_ms(), silence_ms_max);
        self.idle_ms = idle_ms.filter(|_| cadence.try_idle());
        let period = self.idle_ms.map_or(self.ticks.period(), Duration::from_millis);
        self.ticks.reset_at(cadence.next_tick(period));
    }

    /// Returns to the full rate.
    pub(super) fn record_activity(&mut self) {
        self.schedule.record_activity(monotonic_ms());
        if self.idle_ms.take().is_some() {
            self.ticks.reset_immediately();
        }
    }

    /// Returns the other peers' vectors that the next heartbeat passes on to `to`.
    pub(super) fn vectors_to_relay(&mut self, to: RegionId) -> Vec<(ReplicaId, VersionVector)> {
        let mut others = self.links.all();
        others.retain(|link| link.peer != to);
        self.schedule.take_turn(&mut others, self.idle_ms);
        others.iter().filter_map(|link| link.progress().known.report_to_relay()).collect()
    }
}
