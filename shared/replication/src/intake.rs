//! The intake orders incoming changes causally.
//!
//! It delivers a change to the leader only after all of its `deps`. Until then it holds the change back and
//! requests the missing ones from the sender, which must have applied them. Streams are contiguous, and each
//! batch must continue the running hash, so no gap, duplicate or fork reaches the leader.
//!
//! Held-back changes are bounded in bytes. Beyond the bound, the furthest are dropped and requested again
//! later.

mod holders;
mod invariants;
mod origin_losses;
mod refusal;
mod requests;
mod stalls;
mod stream;

use std::collections::BTreeMap;

use tombolo_causality::{CollectFew as _, Dot, RegionId, ReplicaId, VersionVector};

use self::holders::ChangeHolders;
use self::origin_losses::OriginLosses;
pub use self::refusal::BatchRefusal;
pub use self::stalls::RefusalCause;
use self::stalls::Stalls;
use self::stream::Stream;
use crate::state_transfer::EndOfLog;
use crate::state_transfer::coordinator::Stall;
use crate::{HashStep, RunningHash, SealedChange, Streams};

/// The bounds of an intake.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// The memory limit for held-back changes, over all streams.
    pub held_back_bytes_max: usize,
    /// The silence of an origin after which other peers are asked for its changes.
    pub silence_ms_max: u64,
    /// The timeout after which a request for missing changes is repeated.
    pub retry_ms: u64,
    /// The pause in requests for a refused stream. It exceeds the reconnection backoff of the stream's
    /// region.
    pub refused_ms: u64,
    /// The maximum number of streams. The encoding cannot represent more.
    pub streams_max: usize,
}

/// Consecutive changes of one stream, as one peer sent them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Batch {
    /// The stream.
    pub origin: ReplicaId,
    /// The stream's running hash just before the batch's first change.
    pub hash_before: RunningHash,
    /// The changes, their sequences consecutive.
    pub changes: Vec<SealedChange>,
}

impl Batch {
    /// Returns the total encoded size of the changes.
    pub fn change_bytes(&self) -> usize {
        self.changes.iter().map(|sealed| sealed.bytes.len()).sum()
    }

    /// Estimates the memory of the changes, in encoded and decoded form together.
    pub fn memory_bytes(&self) -> usize {
        self.changes.iter().map(stream::weight).sum()
    }
}

/// An event for the intake.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Input {
    /// A batch arrived over the link with `peer`.
    Received {
        /// The sender.
        peer: RegionId,
        /// The batch.
        batch: Batch,
    },
    /// A heartbeat: `peer` is alive and has applied `vector`.
    Heartbeat {
        /// The sender.
        peer: RegionId,
        /// The changes that it has applied.
        vector: VersionVector,
    },
    /// A peer's log no longer holds the requested changes.
    OutOfLog(EndOfLog),
    /// A state transfer starts. As with [`Intake::awaiting_transfer`], batches are dropped until streams are
    /// adopted.
    TransferStarted,
    /// A state transfer has applied these streams. They are empty if the log should be tried first.
    Adopted {
        /// The streams.
        streams: Streams,
    },
    /// The link with `peer` was lost or has fallen silent: requests made there may never be answered.
    Disconnected {
        /// The disconnected peer.
        peer: RegionId,
    },
}

/// A change that is ready for the leader.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeliveredChange {
    /// The sender. The leader accepts nothing from a removed peer, regardless of the author.
    pub sender: RegionId,
    /// The change.
    pub sealed: SealedChange,
    /// Its running hashes, so that the leader need not hash it again.
    pub step: HashStep,
}

/// An action that the intake requests.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    /// Leader: apply these changes in order.
    Apply(Vec<DeliveredChange>),
    /// Network: request a range of one stream from `peer`.
    Request {
        /// The peer to ask.
        peer: RegionId,
        /// The stream.
        origin: ReplicaId,
        /// The last sequence already received.
        after: u64,
        /// The last sequence needed.
        up_to: u64,
    },
    /// Network: close the link to `peer`. The whole batch was refused.
    Refuse {
        /// The sender of the batch.
        peer: RegionId,
        /// The reason for the refusal.
        reason: BatchRefusal,
    },
    /// Supervision: a stream has stood still for a minute although `peer` is ahead. A request follows.
    StandsStill {
        /// The peer that is ahead.
        peer: RegionId,
        /// The stream.
        origin: ReplicaId,
        /// The last sequence that is applied.
        after: u64,
    },
    /// State transfer: the log has failed to move a stream.
    Stalled(Stall),
}

#[derive(Clone, Copy, Debug)]
struct PendingFetch {
    peer: RegionId,
    up_to: u64,
    at_ms: u64,
}

/// The state machine that delivers remote changes in causal order.
#[derive(Debug)]
pub struct Intake {
    own: ReplicaId,
    limits: Limits,
    streams: BTreeMap<ReplicaId, Stream>,
    delivered: VersionVector,
    /// The sender and last sequence of changes dropped after a gap or for lack of space.
    dropped: BTreeMap<ReplicaId, (RegionId, u64)>,
    pending: BTreeMap<ReplicaId, PendingFetch>,
    /// The refused streams, and the time at which requests for each may resume.
    refused: BTreeMap<ReplicaId, u64>,
    last_message_ms: BTreeMap<RegionId, u64>,
    /// The time at which each stream's own region last shipped it.
    shipped_at_ms: BTreeMap<ReplicaId, u64>,
    origin_losses: OriginLosses,
    holders: ChangeHolders,
    stalls: Stalls,
    duplicates: u64,
    gaps: u64,
    /// True while batches are dropped until streams are adopted.
    awaits_transfer: bool,
}

impl Intake {
    /// Creates the intake of the replica `own`, which has applied `streams`.
    pub fn new(own: ReplicaId, streams: &Streams, limits: Limits) -> Self {
        Self {
            own,
            limits,
            streams: streams.iter().map(|(id, at)| (id, Stream::new(at))).collect_few(),
            delivered: streams.vector(),
            dropped: BTreeMap::new(),
            pending: BTreeMap::new(),
            refused: BTreeMap::new(),
            last_message_ms: BTreeMap::new(),
            shipped_at_ms: BTreeMap::new(),
            origin_losses: OriginLosses::default(),
            holders: ChangeHolders::default(),
            stalls: Stalls::default(),
            duplicates: 0,
            gaps: 0,
            awaits_transfer: false,
        }
    }

    /// Makes the intake drop batches until streams are adopted.
    ///
    /// A region that may have lost acknowledged data needs this. The transferred states lack collected
    /// tombstones, so the log would resurrect deleted data.
    #[must_use]
    pub fn awaiting_transfer(self) -> Self {
        Self { awaits_transfer: true, ..self }
    }

    /// Handles one event. `now_ms` is monotonic. Stamps are not checked, so a peer's wrong clock blocks no
    /// stream.
    pub fn handle(&mut self, now_ms: u64, input: Input) -> Vec<Output> {
        let mut outputs = Vec::new();
        match input {
            Input::Received { peer, batch } => {
                self.last_message_ms.insert(peer, now_ms);
                if let Err(reason) = self.check(&batch) {
                    if reason.applies_to_any_sender() {
                        self.record_refusal(now_ms, batch.origin);
                    }
                    let next = Dot::new(batch.origin, self.stream_position(&batch.origin).seq + 1);
                    self.record_refused_change(now_ms, peer, next, RefusalCause::NeedsOperator);
                    return vec![Output::Refuse { peer, reason }];
                }
                self.record_batch(now_ms, peer, &batch);
                if self.awaits_transfer {
                    let last = batch.changes.last().map_or(0, |sealed| sealed.change.dot.seq);
                    self.drop_up_to(peer, batch.origin, last);
                } else {
                    self.handle_batch(now_ms, peer, batch, &mut outputs);
                }
            }
            Input::Heartbeat { peer, .. } if self.awaits_transfer => {
                self.last_message_ms.insert(peer, now_ms);
            }
            Input::Heartbeat { peer, vector } => {
                self.last_message_ms.insert(peer, now_ms);
                self.origin_losses.record(peer, &vector);
                self.holders.record_vector(peer, &vector);
                self.request_dropped_from(now_ms, peer, &vector, &mut outputs);
                self.request_dependencies_from(now_ms, peer, &vector, &mut outputs);
                self.request_relay(now_ms, peer, &vector, &mut outputs);
            }
            Input::OutOfLog(end) => {
                self.stalls.record_truncation(end);
                self.redirect_request(now_ms, end, &mut outputs);
            }
            Input::TransferStarted => {
                // The responses will be dropped, so these requests must be repeated later.
                self.pending.clear();
                self.awaits_transfer = true;
            }
            Input::Adopted { streams } => self.adopt(now_ms, &streams, &mut outputs),
            Input::Disconnected { peer } => {
                self.pending.retain(|_, pending| pending.peer != peer);
                self.last_message_ms.remove(&peer);
                self.shipped_at_ms.retain(|origin, _| origin.region != peer);
                self.holders.remove_peer(peer);
                self.stalls.remove_peer(peer);
            }
        }
        outputs
    }

    /// Rewinds to the leader's position `streams` after the leader refused `dot` from `sender`.
    ///
    /// All later delivered and held-back changes are dropped, because they may depend on `dot`. Other streams
    /// are requested again at once, as is the refused stream if only its sender was at fault. Otherwise that
    /// stream resumes with its region's next connection, and is not requested before the retry timeout.
    pub fn rewind(
        &mut self,
        now_ms: u64,
        (dot, sender): (Dot, RegionId),
        streams: &Streams,
    ) -> Vec<Output> {
        let will_be_resent = sender == dot.replica.region || self.is_refused(now_ms, &dot.replica);
        let discarded = core::mem::take(&mut self.streams);
        self.streams = streams.iter().map(|(id, at)| (id, Stream::new(at))).collect_few();
        self.delivered = streams.vector();
        self.pending.clear();
        if will_be_resent {
            let peer = dot.replica.region;
            self.pending.insert(dot.replica, PendingFetch { peer, up_to: u64::MAX, at_ms: now_ms });
        }
        let mut out = Vec::new();
        for (origin, stream) in discarded {
            let up_to = stream.accepted().seq;
            let needs_request = origin != dot.replica || !will_be_resent;
            if needs_request && up_to > self.stream_position(&origin).seq {
                self.drop_up_to(origin.region, origin, up_to);
                self.request(now_ms, origin.region, origin, up_to, &mut out);
            }
        }
        out
    }

    /// Returns the approximate memory use of the held-back changes.
    pub fn held_bytes(&self) -> usize {
        self.streams.values().map(Stream::held_bytes).sum()
    }

    /// Returns the number of duplicate changes ignored.
    pub fn duplicates(&self) -> u64 {
        self.duplicates
    }

    /// Returns the number of batches that arrived after a gap.
    pub fn gaps(&self) -> u64 {
        self.gaps
    }

    fn handle_batch(&mut self, now_ms: u64, peer: RegionId, batch: Batch, out: &mut Vec<Output>) {
        let origin = batch.origin;
        let half = self.limits.held_back_bytes_max / 2;
        let was_full = self.held_bytes() > half;
        let first = batch.changes.first().map_or(0, |sealed| sealed.change.dot.seq);
        let stream = self.streams.entry(origin).or_default();
        let local_seq = stream.accepted().seq;
        if first > local_seq + 1 {
            // A batch after a gap cannot be verified, so drop it and request the whole range.
            self.gaps += 1;
            let last = first - 1 + batch.changes.len() as u64;
            self.drop_up_to(peer, origin, last);
            self.request(now_ms, peer, origin, last, out);
            return;
        }
        let known = batch.changes.iter().take_while(|s| s.change.dot.seq <= local_seq).count();
        self.duplicates += known as u64;
        if known < batch.changes.len() {
            self.refused.remove(&origin);
        }
        // A response does not prove that the origin is shipping the stream, unless it contains duplicates.
        let is_requested = self.pending.get(&origin).is_some_and(|pending| pending.peer == peer);
        let is_shipped = if is_requested { known > 0 } else { known < batch.changes.len() };
        if peer == origin.region && is_shipped {
            self.shipped_at_ms.insert(origin, now_ms);
        }
        stream.reserve(batch.changes.len() - known);
        for sealed in batch.changes.into_iter().skip(known) {
            stream.push(peer, sealed);
        }
        let has_moved = self.release(out);
        self.shed();
        // Wait until half of the space is free, or the same changes would be fetched and dropped repeatedly.
        if has_moved && was_full && self.held_bytes() <= half {
            self.request_all_dropped(now_ms, out);
        }
        self.continue_request(now_ms, peer, origin, local_seq, out);
        self.request_dependencies(now_ms, out);
    }

    /// Advances to the positions that a state transfer has reached.
    fn adopt(&mut self, now_ms: u64, streams: &Streams, out: &mut Vec<Output>) {
        for (origin, at) in streams.iter() {
            let stream = self.streams.entry(origin).or_default();
            stream.adopt(at);
            self.delivered.raise(origin, at.seq);
            if self.pending.get(&origin).is_some_and(|pending| pending.up_to <= at.seq) {
                self.pending.remove(&origin);
            }
        }
        // A refused stream may be acceptable from its new position.
        self.refused.clear();
        self.release(out);
        if core::mem::take(&mut self.awaits_transfer) {
            self.request_all_dropped(now_ms, out);
        }
        self.request_dependencies(now_ms, out);
    }

    /// Delivers changes whose `deps` are met, until none is left. Returns true if it delivered any.
    fn release(&mut self, out: &mut Vec<Output>) -> bool {
        let mut ready = Vec::new();
        loop {
            let before = ready.len();
            for (origin, stream) in &mut self.streams {
                let are_met = |deps: &&VersionVector| {
                    missing(self.own, &self.delivered, deps).next().is_none()
                };
                let count = stream.held_deps().take_while(are_met).count();
                if count > 0 {
                    self.delivered.raise(*origin, stream.deliver(count, &mut ready));
                }
            }
            if ready.len() == before {
                break;
            }
        }
        let is_any = !ready.is_empty();
        if is_any {
            out.push(Output::Apply(ready));
        }
        is_any
    }

    /// Drops the held-back changes with the most predecessors until the memory bound holds. A change has more
    /// predecessors than any of its dependencies, so a dependency is never dropped in favour of its
    /// dependant.
    fn shed(&mut self) {
        while self.held_bytes() > self.limits.held_back_bytes_max {
            let furthest = self.streams.values_mut().max_by_key(|stream| stream.furthest());
            let dropped = furthest.and_then(Stream::drop_furthest);
            let Some((sender, dropped)) = dropped else { break };
            self.drop_up_to(sender, dropped.change.dot.replica, dropped.change.dot.seq);
        }
    }

    /// Returns the position of `origin`, including held-back changes. Those will become visible, so their
    /// region must not reuse their dots even if it has lost them.
    pub fn stream_position(&self, origin: &ReplicaId) -> crate::StreamPosition {
        self.streams.get(origin).map(Stream::accepted).unwrap_or_default()
    }
}

/// Returns the entries of `deps` that `delivered` lacks. The local stream is skipped, because a peer can
/// depend only on changes that this replica has written.
fn missing<'a>(
    own: ReplicaId,
    delivered: &'a VersionVector,
    deps: &'a VersionVector,
) -> impl Iterator<Item = (ReplicaId, u64)> + 'a {
    deps.iter().filter(move |(origin, seq)| *origin != own && *seq > delivered.get(origin))
}

#[cfg(test)]
mod tests;
