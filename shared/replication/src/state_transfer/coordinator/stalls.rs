//! The coordinator starts a transfer for a stream that no log has moved, although no peer may have reported a
//! truncation. [The intake](crate::intake) finds such streams, and repeats its report every minute.
//!
//! A transfer answers 503, so the coordinator waits while anything else may still help: a peer's log, free disk space,
//! or the recovery of a fork. It also waits longer after each transfer that the same stream needed. A peer that cannot
//! dial this region neither prevents nor causes a transfer: a copy does not mend a link, and would turn a firewall's
//! fault into an outage.
//!
//! A region can hold a change back while its author loses its disk and the others collect tombstones. They then refuse
//! the change, and nobody can rewrite it. Only the state of its holder can still bring it.

use std::collections::{BTreeMap, BTreeSet};

use tombolo_causality::{RegionId, ReplicaId};

use super::attempt::TransferWait;
use super::{DonorCandidate, TransferAction, TransferContext, TransferCoordinator, TransferGoal};

/// The time for which a stream may stand still before the peers are asked again, and the time that they then get.
pub const STALL_MS_MAX: u64 = 60_000;

/// The bounds of the pause between two transfers for one stream. It doubles with each.
const STALL_BACKOFF_MS_MIN: u64 = 4 * 60_000;
const STALL_BACKOFF_MS_MAX: u64 = 4 * 3_600_000;

/// A stream stands still, although a peer is ahead.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stall {
    /// The stream.
    pub origin: ReplicaId,
    /// The last sequence that is applied here.
    pub after: u64,
    /// The reason why the log has not delivered the next change.
    pub cause: StallCause,
}

/// The reason why a stream stands still.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StallCause {
    /// These peers were asked for the next change, and have not sent it.
    Unanswered(BTreeSet<RegionId>),
    /// This peer has applied the next change, but it is behind the collection horizon here.
    BehindHorizon(RegionId),
}

impl Stall {
    /// Returns the peer whose state ends the stall, unless something else may.
    fn donor(&self, context: &TransferContext<'_>) -> Option<RegionId> {
        if context.is_impaired || context.visible.get(&self.origin) > self.after {
            return None;
        }
        let ahead = || context.peers.iter().filter(|peer| peer.has.get(&self.origin) > self.after);
        let mut donors = ahead().filter(|peer| peer.is_usable).map(|peer| peer.region);
        match &self.cause {
            StallCause::Unanswered(failed) => {
                let has_log = ahead().any(|peer| peer.may_ship && !failed.contains(&peer.region));
                donors.find(|peer| !has_log && failed.contains(peer))
            }
            StallCause::BehindHorizon(holder) => {
                // An author that has the change can recover it as a fork.
                let is_orphaned = self.origin.region != *holder && context.is_orphaned(self.origin);
                let is_safe = context.peer(*holder).is_some_and(|it| context.may_copy(it));
                donors.find(|peer| is_orphaned && is_safe && peer == holder)
            }
        }
    }
}

impl TransferContext<'_> {
    /// Returns the replica that `region` runs, unless it is absent.
    fn running(&self, region: RegionId) -> Option<ReplicaId> {
        if region == self.own.region {
            return Some(self.own);
        }
        self.peer(region).filter(|peer| peer.is_usable)?.replica
    }

    /// Returns true if the author of `stream` has lost it without a recovery. An absent member may be under one.
    fn is_orphaned(&self, stream: ReplicaId) -> bool {
        let running = self.running(stream.region);
        let is_absent = running.is_none() && self.peer(stream.region).is_some();
        !is_absent && self.losses.has_orphaned(stream, running, self.visible)
    }

    /// Returns false if the state of `holder` may bring a change that a recovery rewrites, which would then count twice.
    fn may_copy(&self, holder: &DonorCandidate) -> bool {
        holder.has.iter().all(|(stream, seq)| {
            seq <= self.visible.get(&stream)
                || stream.is_agreed()
                || stream.region == holder.region
                || self.running(stream.region) == Some(stream)
                || self.is_orphaned(stream)
        })
    }
}

/// The pauses of the streams that have needed a transfer.
#[derive(Debug, Default)]
pub(super) struct StallBackoff {
    pauses: BTreeMap<ReplicaId, Pause>,
    /// The stream for which the current transfer runs.
    running: Option<ReplicaId>,
}

#[derive(Clone, Copy, Debug)]
struct Pause {
    length_ms: u64,
    until_ms: u64,
}

impl StallBackoff {
    /// Returns true, and starts the next pause, if a transfer for `origin` may begin.
    fn try_begin(&mut self, now_ms: u64, origin: ReplicaId) -> bool {
        // A stream that has needed no transfer for this long was helped by the last.
        self.pauses.retain(|_, pause| now_ms < pause.until_ms + STALL_BACKOFF_MS_MAX);
        let length_ms = match self.pauses.get(&origin) {
            Some(pause) if now_ms < pause.until_ms => return false,
            Some(pause) => (2 * pause.length_ms).min(STALL_BACKOFF_MS_MAX),
            None => STALL_BACKOFF_MS_MIN,
        };
        self.pauses.insert(origin, Pause { length_ms, until_ms: now_ms + length_ms });
        self.running = Some(origin);
        true
    }

    /// Restarts the pause at the end of a transfer, which may have outlasted it.
    pub(super) fn record_end(&mut self, now_ms: u64) {
        if let Some(pause) = self.running.take().and_then(|origin| self.pauses.get_mut(&origin)) {
            pause.until_ms = now_ms + pause.length_ms;
        }
    }
}

impl TransferCoordinator {
    /// Starts a transfer if the stall needs one. A region that waits for the log at the end of a transfer answers 503
    /// anyway, so it does not back off.
    pub(super) fn handle_stall(
        &mut self,
        context: &TransferContext<'_>,
        stall: &Stall,
        out: &mut Vec<TransferAction>,
    ) {
        let Some(from) = stall.donor(context).filter(|_| !self.is_merging) else { return };
        let goal = match &self.attempt {
            Some(attempt) => matches!(attempt.waiting, TransferWait::ForGoal { .. })
                .then(|| attempt.transfer.persisted()),
            None => self
                .stall_backoff
                .try_begin(context.now_ms, stall.origin)
                .then(TransferGoal::default),
        };
        let Some(goal) = goal else { return };
        out.push(TransferAction::ReportStall { from, origin: stall.origin });
        self.begin(context, from, goal, out);
    }
}
