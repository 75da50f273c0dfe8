//! The intake notices streams that stand still although a peer is ahead.
//!
//! For example, an author's log is truncated, and the peer that still has the changes is never asked, because the
//! author is not silent. After a minute the intake asks every peer that is ahead. After another minute it reports
//! those that have failed, and the [coordinator](crate::state_transfer::coordinator) may start a state transfer.
//!
//! Time alone proves nothing. A peer fails only if it reports a truncated log, or sends nothing but heartbeats for a
//! whole minute. Heartbeats queue behind batches, so a slow link never does that, nor does one that is paused or down.
//! A batch of any stream restarts the minute, because the answer may queue behind other streams.

use std::collections::{BTreeMap, BTreeSet};

use tombolo_causality::{Dot, RegionId, ReplicaId, VersionVector};

use super::{Batch, Intake, Output, PendingFetch};
use crate::state_transfer::EndOfLog;
use crate::state_transfer::coordinator::{STALL_MS_MAX, Stall, StallCause};

/// The reason why this region refused a change that it had received.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RefusalCause {
    /// The change is behind the collection horizon. A state transfer can bring its effect.
    BehindHorizon,
    /// A fork, a full quarantine or a limit. Only an operator can mend it.
    NeedsOperator,
}

/// The streams in which peers are ahead, and the changes of theirs that this region has refused.
#[derive(Debug, Default)]
pub(super) struct Stalls {
    connected: BTreeMap<RegionId, ConnectedPeer>,
    /// A refusal closes the connection, so these outlive it.
    refusals: BTreeMap<RegionId, Refusal>,
}

#[derive(Debug)]
struct ConnectedPeer {
    heartbeat_ms: u64,
    /// The time since which the peer has sent only heartbeats, and those without a gap.
    idle_since_ms: u64,
    waits: BTreeMap<ReplicaId, Wait>,
}

/// The wait for the changes after `after`, which one peer has through `up_to`.
#[derive(Clone, Copy, Debug)]
struct Wait {
    after: u64,
    up_to: u64,
    due_ms: u64,
    stage: Stage,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    /// Ordinary shipping may still deliver the changes.
    Waiting,
    Asked,
    /// The peer has answered that its log lacks them.
    Truncated,
    Failed,
}

#[derive(Clone, Copy, Debug)]
struct Refusal {
    dot: Dot,
    cause: RefusalCause,
    due_ms: u64,
}

impl Stalls {
    pub(super) fn record_truncation(&mut self, end: EndOfLog) {
        let peer = self.connected.get_mut(&end.peer);
        if let Some(wait) = peer.and_then(|peer| peer.waits.get_mut(&end.origin))
            && wait.after == end.after
            && wait.stage == Stage::Asked
        {
            wait.stage = Stage::Truncated;
        }
    }

    pub(super) fn remove_peer(&mut self, peer: RegionId) {
        self.connected.remove(&peer);
    }

    /// Returns the peers that have failed to send the changes after `after`, and were heard since `since_ms`.
    fn failed(&self, origin: ReplicaId, after: u64, since_ms: u64) -> BTreeSet<RegionId> {
        let has_failed = |peer: &ConnectedPeer| {
            let wait = peer.waits.get(&origin);
            peer.heartbeat_ms >= since_ms
                && wait.is_some_and(|wait| wait.after == after && wait.stage == Stage::Failed)
        };
        self.connected.iter().filter(|(_, peer)| has_failed(peer)).map(|(name, _)| *name).collect()
    }
}

impl Refusal {
    /// Reports a change behind the horizon whenever that is due.
    fn check(&mut self, now_ms: u64, peer: RegionId) -> Option<Output> {
        if self.cause == RefusalCause::NeedsOperator || now_ms < self.due_ms {
            return None;
        }
        self.due_ms = now_ms + STALL_MS_MAX;
        let after = self.dot.seq.saturating_sub(1);
        let cause = StallCause::BehindHorizon(peer);
        Some(Output::Stalled(Stall { origin: self.dot.replica, after, cause }))
    }
}

impl ConnectedPeer {
    /// Waits for each stream but `own` in which `vector` is ahead. A stream that has moved starts a new wait.
    fn update_waits(&mut self, own: ReplicaId, vector: &VersionVector, applied: &VersionVector) {
        self.waits.retain(|origin, wait| {
            wait.up_to = vector.get(origin);
            wait.after == applied.get(origin) && wait.up_to > wait.after
        });
        let due_ms = self.heartbeat_ms + STALL_MS_MAX;
        for (origin, up_to) in vector.iter() {
            let after = applied.get(&origin);
            if up_to > after && origin != own {
                let wait = Wait { after, up_to, due_ms, stage: Stage::Waiting };
                self.waits.entry(origin).or_insert(wait);
            }
        }
    }
}

impl Intake {
    /// Looks for streams that stand still. Call it after each heartbeat of `peer`, with the changes that are durable
    /// here.
    pub fn check_stalls(
        &mut self,
        now_ms: u64,
        peer: RegionId,
        applied: &VersionVector,
    ) -> Vec<Output> {
        let mut out = Vec::new();
        let Some(vector) = self.holders.vector(peer).filter(|_| !self.awaits_transfer) else {
            return out;
        };
        if let Some(refusal) = self.stalls.refusals.get_mut(&peer) {
            if vector.contains(&refusal.dot) && !applied.contains(&refusal.dot) {
                out.extend(refusal.check(now_ms, peer));
                return out;
            }
            self.stalls.refusals.remove(&peer);
        }
        let silent_before_ms = now_ms.saturating_sub(self.limits.silence_ms_max);
        let watched = self.stalls.connected.entry(peer).or_insert_with(|| ConnectedPeer {
            heartbeat_ms: now_ms,
            idle_since_ms: now_ms,
            waits: BTreeMap::new(),
        });
        if core::mem::replace(&mut watched.heartbeat_ms, now_ms) < silent_before_ms {
            watched.idle_since_ms = now_ms;
        }
        watched.update_waits(self.own, vector, applied);
        let is_idle = now_ms >= watched.idle_since_ms + STALL_MS_MAX;
        let mut failed_streams = Vec::new();
        for (&origin, wait) in &mut watched.waits {
            let Wait { after, up_to, due_ms, stage } = *wait;
            // A change that has arrived waits for another stream or for the disk, and not for a log.
            let has_arrived =
                || self.streams.get(&origin).is_some_and(|it| it.accepted().seq > after);
            if now_ms < due_ms || has_arrived() {
                continue;
            }
            wait.due_ms = now_ms + STALL_MS_MAX;
            match stage {
                Stage::Waiting => {
                    wait.stage = Stage::Asked;
                    out.push(Output::StandsStill { peer, origin, after });
                }
                Stage::Asked if !is_idle => {}
                Stage::Asked | Stage::Truncated | Stage::Failed => {
                    wait.stage = Stage::Failed;
                    failed_streams.push((origin, after));
                }
            }
            out.push(Output::Request { peer, origin, after, up_to });
        }
        for (origin, after) in failed_streams {
            let cause = StallCause::Unanswered(self.stalls.failed(origin, after, silent_before_ms));
            out.push(Output::Stalled(Stall { origin, after, cause }));
        }
        out
    }

    /// Records that this region has refused the change `dot` of `sender`. No further request to that peer would help,
    /// so its other streams are not watched while the refusal stands.
    pub fn record_refused_change(
        &mut self,
        now_ms: u64,
        sender: RegionId,
        dot: Dot,
        cause: RefusalCause,
    ) {
        self.stalls.remove_peer(sender);
        let refusal = Refusal { dot, cause, due_ms: now_ms + 2 * STALL_MS_MAX };
        let standing = self.stalls.refusals.entry(sender).or_insert(refusal);
        if cause == RefusalCause::NeedsOperator {
            *standing = refusal;
        }
    }

    /// Records that the link with `peer` carries changes. The first peer that moves a stalled stream is asked for the
    /// rest of it.
    pub(super) fn record_batch(&mut self, now_ms: u64, peer: RegionId, batch: &Batch) {
        let Some(watched) = self.stalls.connected.get_mut(&peer) else { return };
        watched.idle_since_ms = now_ms;
        let asked = watched.waits.get(&batch.origin).filter(|wait| wait.stage != Stage::Waiting);
        let Some(&Wait { after, up_to, .. }) = asked else { return };
        let is_answer =
            batch.changes.first().is_some_and(|first| first.change.dot.seq == after + 1);
        if is_answer && self.stream_position(&batch.origin).seq == after {
            self.pending.insert(batch.origin, PendingFetch { peer, up_to, at_ms: now_ms });
        }
    }
}
