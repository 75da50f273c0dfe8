//! The shipper decides which changes to send next on one connection to a peer.
//!
//! It sends local changes in pipelined batches, from the peer's last durable acknowledgement and within a
//! window of bytes. Each incarnation has its own stream and window, because the peer may hold one stream back
//! until another arrives. Other origins are relayed only on request, so changes never echo. The caller reads
//! the journal.

mod gathering;

use std::collections::{BTreeMap, VecDeque};

use tombolo_causality::{Dot, RegionId, ReplicaId, VersionVector};

pub use self::gathering::gathering_ms;

/// The flow control limits for one peer.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// The unacknowledged bytes at which a stream pauses.
    pub window_bytes_max: usize,
}

/// An event for the shipper.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Input {
    /// The peer has durably stored `vector`. It reports this on connecting and after any progress.
    Acknowledged {
        /// The peer's durable changes.
        vector: VersionVector,
    },
    /// The local log is now durable up to `vector`.
    Appended {
        /// This region's durable changes.
        vector: VersionVector,
    },
    /// The peer requests missing changes.
    Requested {
        /// The stream.
        origin: ReplicaId,
        /// The last sequence that the peer has.
        after: u64,
        /// The last sequence that it needs.
        up_to: u64,
    },
    /// The answer to [`Output::Load`].
    Loaded {
        /// The stream read.
        origin: ReplicaId,
        /// The end and size of the batch.
        extent: BatchExtent,
    },
    /// The answer to [`Output::Load`] if the journal does not hold the changes.
    Released {
        /// The stream.
        origin: ReplicaId,
        /// The sequence after which changes were requested.
        after: u64,
    },
}

/// The end and size of one batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BatchExtent {
    /// The last sequence in the batch.
    pub last: u64,
    /// The size that counts against the window.
    pub bytes: usize,
}

/// An action that the shipper requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Output {
    /// Storage: read one batch from this range and send it to the peer. Answer with [`Input::Loaded`] before
    /// any other input.
    Load {
        /// The stream.
        origin: ReplicaId,
        /// The peer has, or has been sent, everything up to here.
        after: u64,
        /// The last sequence wanted.
        up_to: u64,
    },
    /// Supervision: the peer needs changes that the journal no longer holds.
    NeedsSnapshot {
        /// The stream.
        origin: ReplicaId,
        /// The last sequence that it has.
        after: u64,
    },
    /// Network: report that the requested changes are not available from the journal.
    NotHeld {
        /// The stream.
        origin: ReplicaId,
        /// The sequence after which changes were requested.
        after: u64,
    },
}

/// The send window of one local stream on this connection.
#[derive(Debug, Default)]
struct Window {
    sent: u64,
    in_flight: VecDeque<BatchExtent>,
    in_flight_bytes: usize,
}

impl Window {
    fn send(&mut self, extent: BatchExtent) {
        self.sent = self.sent.max(extent.last);
        self.in_flight.push_back(extent);
        self.in_flight_bytes += extent.bytes;
    }

    fn acknowledge(&mut self, seq: u64) {
        while let Some(extent) = self.in_flight.pop_front_if(|extent| extent.last <= seq) {
            self.in_flight_bytes -= extent.bytes;
        }
        assert!(
            !self.in_flight.is_empty() || self.in_flight_bytes == 0,
            "a window without batches counts no bytes"
        );
    }
}

/// The sending state machine of one connection.
#[derive(Debug)]
pub struct Shipper {
    region: RegionId,
    limits: Limits,
    /// The change that added the peer. A peer without it needs a state transfer first.
    peer_added_by: Option<Dot>,
    /// This region's durable changes.
    tail: VersionVector,
    acknowledged: VersionVector,
    windows: BTreeMap<ReplicaId, Window>,
    needs_snapshot: bool,
}

impl Shipper {
    /// Creates a shipper for a new connection from `region`, whose log ends at `tail`.
    pub fn new(region: RegionId, tail: VersionVector, limits: Limits) -> Self {
        Self {
            region,
            limits,
            peer_added_by: None,
            tail,
            acknowledged: VersionVector::new(),
            windows: BTreeMap::new(),
            needs_snapshot: false,
        }
    }

    /// Sets the change that added the peer, if any. The log is reported as truncated until the peer has that
    /// change.
    #[must_use]
    pub fn with_peer_added_by(self, since: Option<Dot>) -> Self {
        Self { peer_added_by: since, ..self }
    }

    /// Handles one event. The first must be the peer's acknowledgement.
    pub fn handle(&mut self, input: Input) -> Option<Output> {
        match input {
            Input::Acknowledged { vector } => self.acknowledge(&vector),
            Input::Appended { vector } => self.tail.join(&vector),
            Input::Requested { origin, after, up_to } => {
                return self.serve_request(origin, after, up_to);
            }
            Input::Loaded { origin, extent } => self.record_sent(origin, extent),
            Input::Released { origin, after } if origin.region == self.region => {
                return self.refuse_log(origin, after);
            }
            Input::Released { origin, after } => return Some(Output::NotHeld { origin, after }),
        }
        self.next()
    }

    /// Returns the peer's durable changes.
    pub fn acknowledged(&self) -> &VersionVector {
        &self.acknowledged
    }

    /// Returns true if the peer needs changes that the journal no longer holds.
    pub fn needs_snapshot(&self) -> bool {
        self.needs_snapshot
    }

    /// Returns the bytes sent but not yet acknowledged.
    pub fn in_flight_bytes(&self) -> usize {
        self.windows.values().map(|window| window.in_flight_bytes).sum()
    }

    /// Checks the invariants that need a scan. Only tests and simulated regions call it.
    ///
    /// # Panics
    /// Panics if one is broken.
    pub fn check_invariants(&self) {
        for window in self.windows.values() {
            let bytes: usize = window.in_flight.iter().map(|extent| extent.bytes).sum();
            assert_eq!(window.in_flight_bytes, bytes, "a window counts the bytes of its batches");
        }
    }

    fn record_sent(&mut self, origin: ReplicaId, extent: BatchExtent) {
        assert!(extent.last <= self.tail.get(&origin), "only durable changes are shipped");
        // Relayed streams need no window, because the peer requests each batch.
        if origin.region == self.region {
            self.windows.entry(origin).or_default().send(extent);
        }
    }

    /// Picks the next batch from the local streams.
    fn next(&mut self) -> Option<Output> {
        if self.is_joining() {
            let (origin, _) = self.own_streams().next()?;
            return self.refuse_log(origin, self.acknowledged.get(&origin));
        }
        if self.needs_snapshot {
            return None;
        }
        self.own_streams().find_map(|(origin, up_to)| {
            let window = self.windows.get(&origin);
            let (sent, bytes) = window.map_or((0, 0), |w| (w.sent, w.in_flight_bytes));
            let after = self.acknowledged.get(&origin).max(sent);
            let is_open = bytes < self.limits.window_bytes_max;
            (is_open && after < up_to).then_some(Output::Load { origin, after, up_to })
        })
    }

    /// Serves a request as far as the local log reaches.
    fn serve_request(&self, origin: ReplicaId, after: u64, up_to: u64) -> Option<Output> {
        if self.is_joining() {
            return Some(Output::NotHeld { origin, after });
        }
        // The request may be stale. Skip changes acknowledged since, which the log may have released.
        let after = after.max(self.acknowledged.get(&origin));
        let up_to = up_to.min(self.tail.get(&origin));
        (after < up_to).then_some(Output::Load { origin, after, up_to })
    }

    fn is_joining(&self) -> bool {
        self.peer_added_by.is_some_and(|since| !self.acknowledged.contains(&since))
    }

    /// Reports once that the local streams cannot be shipped.
    fn refuse_log(&mut self, origin: ReplicaId, after: u64) -> Option<Output> {
        let is_reported = core::mem::replace(&mut self.needs_snapshot, true);
        (!is_reported).then_some(Output::NeedsSnapshot { origin, after })
    }

    fn own_streams(&self) -> impl Iterator<Item = (ReplicaId, u64)> + '_ {
        self.tail.iter().filter(|(replica, _)| replica.region == self.region)
    }

    fn acknowledge(&mut self, vector: &VersionVector) {
        let was_joining = self.is_joining();
        // A peer that advanced by relay or state transfer may be within the log again.
        let own = |(replica, seq): (ReplicaId, u64)| {
            replica.region == self.region && seq > self.acknowledged.get(&replica)
        };
        if vector.iter().any(own) {
            self.needs_snapshot = false;
        }
        self.acknowledged.join(vector);
        if was_joining && !self.is_joining() {
            self.needs_snapshot = false;
        }
        for (origin, window) in &mut self.windows {
            window.acknowledge(self.acknowledged.get(origin));
        }
    }
}

#[cfg(test)]
mod tests {
    use tombolo_causality::Incarnation;

    use super::*;
    use crate::fixtures::{replica, vector};

    fn shipper(tail: &[(&str, u64)]) -> Shipper {
        let limits = Limits { window_bytes_max: 100 };
        Shipper::new(RegionId::new("a").unwrap(), vector(tail), limits)
    }

    fn acknowledged(entries: &[(&str, u64)]) -> Input {
        Input::Acknowledged { vector: vector(entries) }
    }

    fn load(region: &str, after: u64, up_to: u64) -> Option<Output> {
        Some(Output::Load { origin: replica(region), after, up_to })
    }

    fn loaded(region: &str, last: u64, bytes: usize) -> Input {
        Input::Loaded { origin: replica(region), extent: BatchExtent { last, bytes } }
    }

    #[test]
    fn shipping_starts_after_the_acknowledged_sequence() {
        let mut shipper = shipper(&[("a", 9), ("b", 5)]);
        assert_eq!(shipper.handle(acknowledged(&[("a", 4)])), load("a", 4, 9));
        assert_eq!(shipper.handle(loaded("a", 7, 10)), load("a", 7, 9));
        assert_eq!(shipper.handle(loaded("a", 9, 10)), None);
        shipper.check_invariants();
    }

    #[test]
    #[should_panic(expected = "only durable changes are shipped")]
    fn a_batch_beyond_the_durable_log_is_a_panic() {
        shipper(&[("a", 9)]).handle(loaded("a", 10, 10));
    }

    #[test]
    fn a_full_window_waits_for_acknowledgement() {
        let mut shipper = shipper(&[("a", 9)]);
        assert_eq!(shipper.handle(acknowledged(&[])), load("a", 0, 9));
        assert_eq!(shipper.handle(loaded("a", 4, 100)), None);
        assert_eq!(shipper.handle(acknowledged(&[("a", 4)])), load("a", 4, 9));
        assert_eq!(shipper.in_flight_bytes(), 0);
    }

    /// The peer may hold the later incarnation's changes back until the earlier one's arrive.
    #[test]
    fn each_incarnation_has_its_own_window() {
        let incarnations =
            [1, 2].map(|incarnation| ReplicaId::new(replica("a").region, Incarnation(incarnation)));
        let [later, earlier] = incarnations;
        let mut shipper = shipper(&[]);
        shipper.handle(acknowledged(&[]));
        let tail = [(later, 9), (earlier, 5)].into_iter().collect();
        let load = |origin, after, up_to| Some(Output::Load { origin, after, up_to });
        let loaded = |origin, last| {
            let extent = BatchExtent { last, bytes: 100 };
            Input::Loaded { origin, extent }
        };
        assert_eq!(shipper.handle(Input::Appended { vector: tail }), load(later, 0, 9));
        assert_eq!(shipper.handle(loaded(later, 4)), load(earlier, 0, 5));
        assert_eq!(shipper.handle(loaded(earlier, 3)), None);
        assert_eq!(shipper.in_flight_bytes(), 200);
        // The later batch is acknowledged first.
        let vector = [(earlier, 3)].into_iter().collect();
        assert_eq!(shipper.handle(Input::Acknowledged { vector }), load(earlier, 3, 5));
        assert_eq!(shipper.in_flight_bytes(), 100);
    }

    #[test]
    fn a_new_connection_resends_only_unacknowledged_changes() {
        let mut before = shipper(&[("a", 9)]);
        assert_eq!(before.handle(acknowledged(&[])), load("a", 0, 9));
        assert_eq!(before.handle(loaded("a", 9, 50)), None);
        // Each connection has a shipper of its own.
        let mut shipper = shipper(&[("a", 9)]);
        assert_eq!(shipper.handle(acknowledged(&[("a", 6)])), load("a", 6, 9));
    }

    #[test]
    fn another_origin_is_relayed_when_asked_for_and_only_then() {
        let mut shipper = shipper(&[("a", 1), ("b", 8)]);
        assert_eq!(shipper.handle(acknowledged(&[("a", 1)])), None);
        let request = Input::Requested { origin: replica("b"), after: 3, up_to: 99 };
        assert_eq!(shipper.handle(request), load("b", 3, 8));
        assert_eq!(shipper.handle(loaded("b", 8, 500)), None);
        assert_eq!(shipper.in_flight_bytes(), 0);
    }

    /// The log may have released the acknowledged changes, and loading them would report a false truncation.
    #[test]
    fn a_stale_request_skips_acknowledged_changes() {
        let mut shipper = shipper(&[("a", 9), ("b", 8)]);
        assert_eq!(shipper.handle(acknowledged(&[("a", 9), ("b", 5)])), None);
        let request = |name, up_to| Input::Requested { origin: replica(name), after: 3, up_to };
        assert_eq!(shipper.handle(request("a", 9)), None);
        assert_eq!(shipper.handle(request("b", 8)), load("b", 5, 8));
    }

    #[test]
    fn a_truncated_local_stream_is_reported_once() {
        let mut shipper = shipper(&[("a", 9)]);
        assert_eq!(shipper.handle(acknowledged(&[])), load("a", 0, 9));
        let origin = replica("a");
        let after = 0;
        let needs = Some(Output::NeedsSnapshot { origin, after });
        assert_eq!(shipper.handle(Input::Released { origin, after }), needs);
        let more = Input::Appended { vector: vector(&[("a", 10)]) };
        assert_eq!(shipper.handle(more), None);
        assert!(shipper.needs_snapshot());

        // For a relayed stream every request gets a report, because other peers may have the changes.
        let request = || Input::Requested { origin: replica("b"), after: 3, up_to: 9 };
        shipper.handle(Input::Appended { vector: vector(&[("b", 9)]) });
        for _ in 0..2 {
            assert_eq!(shipper.handle(request()), load("b", 3, 9));
            let origin = replica("b");
            let after = 3;
            let not_held = Some(Output::NotHeld { origin, after });
            assert_eq!(shipper.handle(Input::Released { origin, after }), not_held);
        }

        // Other peers relayed the missing changes, so shipping resumes.
        assert_eq!(shipper.handle(acknowledged(&[("a", 8)])), load("a", 8, 10));
        assert!(!shipper.needs_snapshot());
    }

    #[test]
    fn a_joining_region_gets_no_batches_before_its_addition() {
        let since = Some(Dot::new(replica("b"), 5));
        let mut shipper = shipper(&[("a", 9), ("b", 8)]).with_peer_added_by(since);
        let origin = replica("a");
        assert_eq!(
            shipper.handle(acknowledged(&[])),
            Some(Output::NeedsSnapshot { origin, after: 0 })
        );
        assert_eq!(shipper.handle(Input::Appended { vector: vector(&[("a", 10)]) }), None);
        let request = Input::Requested { origin: replica("b"), after: 0, up_to: 8 };
        let not_held = Output::NotHeld { origin: replica("b"), after: 0 };
        assert_eq!(shipper.handle(request), Some(not_held));
        // The peer adopted a donor's state that had no changes of this region.
        assert_eq!(shipper.handle(acknowledged(&[("b", 5)])), load("a", 0, 10));
        assert!(!shipper.needs_snapshot());
    }
}
