//! The gathering decides when one connection's shipper learns of this region's new changes.
//!
//! They leave at once if nothing is unacknowledged, or if a request waits for the peer. Otherwise they gather until
//! the link's next [tick](gathering_ms), and further commits wake nobody.

use core::time::Duration;
use std::sync::Arc;

use tokio::time::{Instant, sleep_until};
use tombolo_causality::VersionVector;
use tombolo_replication::shipper::gathering_ms;

use super::OutboundConnection;
use crate::host::watch;
use crate::peers::connection::ConnectionError;
use crate::peers::links::Link;

pub(super) struct Gathering<'a> {
    outbound: &'a OutboundConnection,
    written: watch::Receiver<()>,
    /// The signal to ship at once. It is read only while changes gather, so a signal just before them still counts.
    hurried: watch::Receiver<()>,
    period: Duration,
    /// The time at which the gathered changes leave, if there are any.
    due: Option<Instant>,
    /// The last own change that the shipper knows of.
    released: u64,
}

impl<'a> Gathering<'a> {
    pub(super) fn new(outbound: &'a OutboundConnection) -> Self {
        let mut gathering = Self {
            outbound,
            written: outbound.commits.changes_of(outbound.own.region),
            hurried: outbound.link.watch_hurried(),
            period: Duration::ZERO,
            due: None,
            released: 0,
        };
        gathering.follow_round_trips();
        gathering
    }

    /// Adapts the gathering time to the latest round trips.
    pub(super) fn follow_round_trips(&mut self) {
        let OutboundConnection { link, links, .. } = self.outbound;
        let rtt_us = |link: &Arc<Link>| link.health().rtt_us;
        let own_us = rtt_us(link).unwrap_or(0);
        let period_ms = gathering_ms(own_us, links.all().iter().filter_map(rtt_us));
        self.period = Duration::from_millis(period_ms);
    }

    pub(super) fn has_changes(&self) -> bool {
        self.due.is_some()
    }

    /// Waits until changes must leave, and returns the end of the log for the shipper. Cancel safe.
    pub(super) async fn next(
        &mut self,
        is_all_acknowledged: bool,
    ) -> Result<VersionVector, ConnectionError> {
        let due = if let Some(due) = self.due {
            due
        } else {
            self.written.changed().await.map_err(|_| ConnectionError::Stopped)?;
            *self.due.insert(self.next_tick())
        };
        if !is_all_acknowledged {
            tokio::select! {
                biased;
                Ok(()) = self.hurried.changed() => return Ok(self.release_all()),
                () = sleep_until(due) => {}
            }
        }
        Ok(self.release_in_step())
    }

    /// Returns the end of the log, and leaves nothing gathered.
    pub(super) fn release_all(&mut self) -> VersionVector {
        self.written.mark_seen();
        let tail = (**self.outbound.views.load().vector()).clone();
        self.due = None;
        self.released = tail.get(&self.outbound.own);
        tail
    }

    /// Ends where a batch for another peer has just ended, if any has, so that both share their next batch. Later
    /// changes go on gathering.
    fn release_in_step(&mut self) -> VersionVector {
        let before = self.released;
        let tail = self.release_all();
        let shared_end = self.outbound.packer.fresh_end();
        let Some(end) = shared_end.filter(|end| before < *end && *end < self.released) else {
            return tail;
        };
        self.due = Some(self.next_tick());
        self.released = end;
        let own = self.outbound.own;
        tail.iter()
            .map(|(replica, seq)| (replica, if replica == own { end } else { seq }))
            .collect()
    }

    fn next_tick(&self) -> Instant {
        self.outbound.links.cadence.next_tick(self.period)
    }
}
