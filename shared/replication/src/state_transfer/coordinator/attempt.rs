//! An attempt transfers the state of one donor, over as many connections as it needs.

use core::ops::RangeInclusive;

use tombolo_causality::{RegionId, VersionVector};

use super::spooling::SpoolExtent;
use super::{
    BACKOFF_MS_MAX, BACKOFF_MS_MIN, Input, TransferAction, TransferContext, TransferCoordinator,
    TransferGoal,
};
use crate::state_transfer::progress::ProgressMeter;
use crate::state_transfer::{Donor, Pulled, StateTransfer, TransferPhase, TransferProgress};

/// An absent donor is awaited for the time of the copy so far, divided by this. Another would begin it again.
const PATIENCE_DIVISOR: u64 = 4;

/// The condition that the coordinator waits for, apart from responses.
#[derive(Debug)]
pub(super) enum TransferWait {
    Nothing,
    ToBegin,
    /// The log may still deliver the changes: the peer may be mistaken, or an impostor.
    ForLog {
        head: Pulled,
        until_ms: u64,
    },
    /// A lost pull will be retried.
    ToRetry {
        at_ms: u64,
        /// True if the donor was unreachable. Its return ends the wait, before its journal moves on.
        was_away: bool,
    },
    /// The transfer will restart from the first part, with another donor if possible.
    ToRestart {
        at_ms: u64,
    },
    /// This vector must become visible.
    ForGoal {
        vector: VersionVector,
    },
}

#[derive(Debug)]
pub(super) struct TransferAttempt {
    pub(super) donor: Donor,
    pub(super) transfer: StateTransfer,
    pub(super) waiting: TransferWait,
    /// The value of [`super::TransferContext::starts`] at the first request that the donor is still answering.
    pub(super) starts_at_request: Option<u64>,
    /// The times of the donor's first and latest frame.
    heard_ms: Option<RangeInclusive<u64>>,
    /// The spool, from the head until the end of the replay.
    pub(super) spool: Option<SpoolExtent>,
    /// The donor's count of all items and records.
    pub(super) total: Option<u64>,
    /// The number of changes that were visible at the adoption.
    adopted_changes: Option<u64>,
    pub(super) meter: ProgressMeter,
}

impl TransferAttempt {
    pub(super) fn new(from: RegionId, transfer: StateTransfer) -> Self {
        Self {
            donor: Donor::new(from),
            transfer,
            waiting: TransferWait::ToBegin,
            starts_at_request: None,
            heard_ms: None,
            spool: None,
            total: None,
            adopted_changes: None,
            meter: ProgressMeter::default(),
        }
    }

    /// Notes a frame from the donor.
    pub(super) fn hear(&mut self, now_ms: u64) {
        let first_ms = self.heard_ms.as_ref().map_or(now_ms, |heard| *heard.start());
        self.heard_ms = Some(first_ms..=now_ms);
    }

    /// Returns true if the copy has gone on for so long that its silent donor is still worth the wait.
    fn is_worth_waiting(&self, now_ms: u64) -> bool {
        self.heard_ms.as_ref().is_some_and(|heard| {
            now_ms < heard.end() + (heard.end() - heard.start()) / PATIENCE_DIVISOR
        })
    }

    /// Returns true if the next frame may be a part.
    pub(super) fn awaits_part(&self) -> bool {
        self.transfer.awaits_parts() && !matches!(self.waiting, TransferWait::ForLog { .. })
    }

    /// Leaves the donor. Ordinary shipping delivers the changes up to `vector`.
    pub(super) fn await_goal(&mut self, vector: VersionVector, out: &mut Vec<TransferAction>) {
        self.starts_at_request = None;
        self.waiting = TransferWait::ForGoal { vector };
        out.push(TransferAction::Disconnect(None));
    }

    /// Samples the progress.
    pub(super) fn measure(&mut self, context: &TransferContext<'_>) {
        let mut progress = TransferProgress {
            donor: self.donor.region,
            phase: TransferPhase::Copying,
            done: self.transfer.received,
            total: self.total,
            left_ms: None,
        };
        if self.transfer.goal.is_adopted {
            let mut target = self.transfer.reported().streams.vector();
            target.join(context.visible);
            if let Some(spool) = &self.spool {
                target.join(&spool.ends.vector());
            }
            let visible = count_changes(context.visible);
            let adopted = *self.adopted_changes.get_or_insert(visible);
            progress.phase = TransferPhase::Replaying;
            progress.done = visible.saturating_sub(adopted);
            progress.total = Some(count_changes(&target).saturating_sub(adopted));
        }
        self.meter.record(context.now_ms, progress);
    }
}

fn count_changes(vector: &VersionVector) -> u64 {
    vector.iter().fold(0, |sum, (_, seq)| sum.saturating_add(seq))
}

/// The coordinator tracks the connection to the donor, and replaces one that is lost.
impl TransferCoordinator {
    /// Returns the attempt if it expects frames from its donor.
    pub(super) fn connected(&mut self) -> Option<&mut TransferAttempt> {
        self.attempt.as_mut().filter(|attempt| attempt.starts_at_request.is_some())
    }

    /// Returns true if a frame from the donor counts. It does not if a peer has started since its request.
    pub(super) fn accepts_frame(
        &mut self,
        context: &TransferContext<'_>,
        out: &mut Vec<TransferAction>,
    ) -> bool {
        let Some(attempt) = self.connected() else { return false };
        let is_current = attempt.starts_at_request == Some(context.starts);
        if is_current {
            attempt.hear(context.now_ms);
        } else {
            self.lost(context, out);
        }
        is_current
    }

    /// Ends the connection, and schedules the next one.
    pub(super) fn lost(&mut self, context: &TransferContext<'_>, out: &mut Vec<TransferAction>) {
        let at_ms = context.now_ms + self.backoff_ms;
        let Some(attempt) = self.connected() else { return };
        attempt.starts_at_request = None;
        out.push(TransferAction::Disconnect(None));
        // The end of the wait for the log connects again.
        if !matches!(attempt.waiting, TransferWait::ForLog { .. }) {
            let was_away = !context.is_usable(attempt.donor.region);
            attempt.waiting = TransferWait::ToRetry { at_ms, was_away };
            self.backoff_ms = (self.backoff_ms * 2).min(BACKOFF_MS_MAX);
        }
    }

    /// Retries a lost pull. Switches donors if nothing is merged yet, or if the donor was removed or stays
    /// unreachable while another peer is up. Merged parts and their goal are kept.
    pub(super) fn retry(&mut self, context: &TransferContext<'_>, out: &mut Vec<TransferAction>) {
        let Some(attempt) = &mut self.attempt else { return };
        if !attempt.transfer.awaits_parts() {
            // Only the log is still wanted from this donor.
            return attempt.resume_spool(self.starts, out);
        }
        let from = attempt.donor.region;
        let goal = attempt.transfer.persisted();
        let other = context.peer_after(from);
        let peer = context.peer(from);
        let is_given_up =
            self.backoff_ms >= BACKOFF_MS_MAX && !attempt.is_worth_waiting(context.now_ms);
        let is_unreachable = || is_given_up && context.is_usable(other);
        let is_available = peer.is_some_and(|peer| peer.is_usable || !is_unreachable());
        // A donor that was chosen at the start is the furthest ahead, and may itself be starting.
        let is_awaited = self.is_suspended && self.backoff_ms <= 8 * BACKOFF_MS_MIN;
        if goal == TransferGoal::default() && !is_awaited || !is_available {
            self.begin(context, other, goal, out);
        } else {
            self.feed(context, Input::Disconnected, out);
        }
    }
}
