//! The intake orders incoming changes causally.
//!
//! It delivers a change to the leader only after all of its `deps`. Until then it holds the change back and
//! requests the missing ones from the sender, which must have applied them. Streams are contiguous, and each
//! batch must continue the running hash, so no gap, duplicate or fork reaches the leader.
//!
//! Held-back changes are bounded in bytes. Beyond the bound, the furthest are dropped and requested again
//! later.

mod asking;
mod forgetting;
mod holders;
mod refusal;
mod stream;

use std::collections::BTreeMap;
use std::sync::Arc;

use tombolo_causality::{Dot, RegionId, ReplicaId, VersionVector};

use self::forgetting::Forgetting;
use self::holders::Holders;
pub use self::refusal::Refusal;
use self::stream::Stream;
use crate::catch_up::EndOfLog;
use crate::{RunningHash, SealedChange, Streams};

/// The bounds of an intake.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// The memory limit for held-back changes, over all streams.
    pub held_back_bytes_max: usize,
    /// The silence of an origin after which other peers are asked for its changes.
    pub silence_ms_max: u64,
    /// The timeout after which a request for missing changes is repeated.
    pub ask_again_ms: u64,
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
    /// The running hash just before the first of them.
    pub hash_before: RunningHash,
    /// The changes, their sequences consecutive.
    pub changes: Vec<SealedChange>,
}

impl Batch {
    /// Returns the total encoded size of the changes.
    pub fn change_bytes(&self) -> usize {
        self.changes.iter().map(|sealed| sealed.bytes.len()).sum()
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
    Heard {
        /// The sender.
        peer: RegionId,
        /// The changes that it has applied.
        vector: VersionVector,
    },
    /// A peer's log no longer holds the requested changes.
    OutOfLog(EndOfLog),
    /// A state transfer starts. As with [`Intake::awaiting_states`], batches are dropped until streams are
    /// adopted.
    AwaitsStates,
    /// A state transfer has applied these streams. They are empty if the log should be tried first.
    Adopted {
        /// The streams.
        streams: Streams,
    },
    /// The link with `peer` was lost: requests made there will not be answered.
    Lost {
        /// The disconnected peer.
        peer: RegionId,
    },
}

/// A change that is ready for the leader.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Handed {
    /// The sender. The leader accepts nothing from a removed peer, regardless of the author.
    pub sender: RegionId,
    /// The change.
    pub sealed: SealedChange,
}

/// An action that the intake requests.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    /// Leader: apply these changes in order.
    Apply(Vec<Handed>),
    /// Network: request a range of one stream from `peer`.
    Ask {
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
        reason: Refusal,
    },
}

#[derive(Clone, Copy, Debug)]
struct Asked {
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
    /// The changes delivered to the leader.
    handed: VersionVector,
    /// The sender and last sequence of changes dropped after a gap or for lack of space.
    dropped: BTreeMap<ReplicaId, (RegionId, u64)>,
    asked: BTreeMap<ReplicaId, Asked>,
    /// The refused streams, and the time at which requests for each may resume.
    refused: BTreeMap<ReplicaId, u64>,
    heard_at_ms: BTreeMap<RegionId, u64>,
    /// The time at which each stream's own region last shipped it.
    shipped_at_ms: BTreeMap<ReplicaId, u64>,
    forgetting: Forgetting,
    holders: Holders,
    duplicates: u64,
    gaps: u64,
    /// True while batches are dropped until streams are adopted.
    awaits_states: bool,
}

impl Intake {
    /// Creates the intake of the replica `own`, which has applied `streams`.
    pub fn new(own: ReplicaId, streams: &Streams, limits: Limits) -> Self {
        Self {
            own,
            limits,
            streams: streams.iter().map(|(id, at)| (id, Stream::new(at))).collect(),
            handed: streams.vector(),
            dropped: BTreeMap::new(),
            asked: BTreeMap::new(),
            refused: BTreeMap::new(),
            heard_at_ms: BTreeMap::new(),
            shipped_at_ms: BTreeMap::new(),
            forgetting: Forgetting::default(),
            holders: Holders::default(),
            duplicates: 0,
            gaps: 0,
            awaits_states: false,
        }
    }

    /// Makes the intake drop batches until streams are adopted.
    ///
    /// A region that may have lost acknowledged data needs this. The transferred states lack collected
    /// tombstones, so the log would resurrect deleted data.
    #[must_use]
    pub fn awaiting_states(self) -> Self {
        Self { awaits_states: true, ..self }
    }

    /// Handles one event. `now_ms` is monotonic. Stamps are not checked, so a peer's wrong clock blocks no
    /// stream.
    pub fn handle(&mut self, now_ms: u64, input: Input) -> Vec<Output> {
        let mut outputs = Vec::new();
        match input {
            Input::Received { peer, batch } => {
                self.heard_at_ms.insert(peer, now_ms);
                if let Err(reason) = self.check(&batch) {
                    if reason.is_of_the_stream() {
                        self.refuses(now_ms, batch.origin);
                    }
                    return vec![Output::Refuse { peer, reason }];
                }
                if self.awaits_states {
                    let last = batch.changes.last().map_or(0, |sealed| sealed.change.dot.seq);
                    self.drop_up_to(peer, batch.origin, last);
                } else {
                    self.received(now_ms, peer, batch, &mut outputs);
                }
            }
            Input::Heard { peer, .. } if self.awaits_states => {
                self.heard_at_ms.insert(peer, now_ms);
            }
            Input::Heard { peer, vector } => {
                self.heard_at_ms.insert(peer, now_ms);
                self.forgetting.says(peer, &vector);
                self.holders.shows(peer, &vector);
                self.ask_for_the_dropped(now_ms, peer, &vector, &mut outputs);
                self.ask_again_for_what_holds_back(now_ms, peer, &vector, &mut outputs);
                self.ask_for_the_silent(now_ms, peer, &vector, &mut outputs);
            }
            Input::OutOfLog(end) => self.ask_another(now_ms, end, &mut outputs),
            Input::AwaitsStates => {
                // The responses will be dropped, so these requests must be repeated later.
                self.asked.clear();
                self.awaits_states = true;
            }
            Input::Adopted { streams } => self.adopt(now_ms, &streams, &mut outputs),
            Input::Lost { peer } => {
                self.asked.retain(|_, asked| asked.peer != peer);
                self.heard_at_ms.remove(&peer);
                self.shipped_at_ms.retain(|origin, _| origin.region != peer);
                self.holders.loses(peer);
            }
        }
        outputs
    }

    /// Rewinds to the leader's position `streams` after the leader refused `dot` from `sender`.
    ///
    /// All later delivered and held-back changes are dropped, because they may depend on `dot`. Other streams
    /// are requested again at once, as is the refused stream if only its sender was at fault. Otherwise that
    /// stream resumes with its region's next connection, and is not requested before the retry timeout.
    pub fn go_back(
        &mut self,
        now_ms: u64,
        (dot, sender): (Dot, RegionId),
        streams: &Streams,
    ) -> Vec<Output> {
        let comes_again = sender == dot.replica.region || self.is_refused(now_ms, &dot.replica);
        let given_up = core::mem::take(&mut self.streams);
        self.streams = streams.iter().map(|(id, at)| (id, Stream::new(at))).collect();
        self.handed = streams.vector();
        self.asked.clear();
        if comes_again {
            let peer = dot.replica.region;
            self.asked.insert(dot.replica, Asked { peer, up_to: u64::MAX, at_ms: now_ms });
        }
        let mut out = Vec::new();
        for (origin, stream) in given_up {
            let up_to = stream.accepted().seq;
            let is_given_up = origin != dot.replica || !comes_again;
            if is_given_up && up_to > self.stream_position(&origin).seq {
                self.drop_up_to(origin.region, origin, up_to);
                self.ask(now_ms, origin.region, origin, up_to, &mut out);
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

    fn received(&mut self, now_ms: u64, peer: RegionId, batch: Batch, out: &mut Vec<Output>) {
        let origin = batch.origin;
        let half = self.limits.held_back_bytes_max / 2;
        let was_full = self.held_bytes() > half;
        let first = batch.changes.first().map_or(0, |sealed| sealed.change.dot.seq);
        let stream = self.streams.entry(origin).or_default();
        let here = stream.accepted().seq;
        if first > here + 1 {
            // A batch after a gap cannot be verified, so drop it and request the whole range.
            self.gaps += 1;
            let last = first - 1 + batch.changes.len() as u64;
            self.drop_up_to(peer, origin, last);
            self.ask(now_ms, peer, origin, last, out);
            return;
        }
        let known = batch.changes.iter().take_while(|s| s.change.dot.seq <= here).count();
        self.duplicates += known as u64;
        if known < batch.changes.len() {
            self.refused.remove(&origin);
        }
        // A response does not prove that the origin is shipping the stream, unless it contains duplicates.
        let is_asked = self.asked.get(&origin).is_some_and(|asked| asked.peer == peer);
        let is_shipped = if is_asked { known > 0 } else { known < batch.changes.len() };
        if peer == origin.region && is_shipped {
            self.shipped_at_ms.insert(origin, now_ms);
        }
        for sealed in batch.changes.into_iter().skip(known) {
            stream.push(peer, sealed);
        }
        let has_moved = self.release(out);
        self.shed();
        // Wait until half of the space is free, or the same changes would be fetched and dropped repeatedly.
        if has_moved && was_full && self.held_bytes() <= half {
            self.ask_again_for_the_dropped(now_ms, out);
        }
        self.go_on_asking(now_ms, peer, origin, here, out);
        self.ask_for_what_holds_back(now_ms, out);
    }

    /// Advances to the positions that a state transfer has reached.
    fn adopt(&mut self, now_ms: u64, streams: &Streams, out: &mut Vec<Output>) {
        for (origin, at) in streams.iter() {
            let stream = self.streams.entry(origin).or_default();
            stream.adopt(at);
            self.handed.raise(origin, at.seq);
            if self.asked.get(&origin).is_some_and(|asked| asked.up_to <= at.seq) {
                self.asked.remove(&origin);
            }
        }
        // A refused stream may be acceptable from its new position.
        self.refused.clear();
        self.release(out);
        if core::mem::take(&mut self.awaits_states) {
            self.ask_again_for_the_dropped(now_ms, out);
        }
        self.ask_for_what_holds_back(now_ms, out);
    }

    /// Delivers changes whose `deps` are met, until none is left. Returns true if it delivered any.
    fn release(&mut self, out: &mut Vec<Output>) -> bool {
        let mut ready = Vec::new();
        loop {
            let before = ready.len();
            for (origin, stream) in &mut self.streams {
                while let Some(deps) = stream.head().map(|head| Arc::clone(&head.change.deps)) {
                    if missing(self.own, &self.handed, &deps).next().is_some() {
                        break;
                    }
                    let Some(handed) = stream.pop() else { break };
                    self.handed.raise(*origin, handed.sealed.change.dot.seq);
                    ready.push(handed);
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

/// Returns the entries of `deps` that `handed` lacks. The local stream is skipped, because a peer can depend
/// only on changes that this replica has written.
fn missing<'a>(
    own: ReplicaId,
    handed: &'a VersionVector,
    deps: &'a VersionVector,
) -> impl Iterator<Item = (ReplicaId, u64)> + 'a {
    deps.iter().filter(move |(origin, seq)| *origin != own && *seq > handed.get(origin))
}

#[cfg(test)]
mod tests;
