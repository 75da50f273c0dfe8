//! The coordinator drives state transfer from the first report of a truncated log until the region serves
//! again. It picks donors, schedules retries and detects completion.
//!
//! ```text
//!  OutOfLog ─▶ pull the head ─▶ wait for the log ─▶ Suspend ─▶ Merge, Adopt ─▶ goal visible ─▶ End
//!                   ▲                                            │
//!                   └────────── Disconnected, Refused ◀──────────┘
//! ```
//!
//! The region serves normally until it merges the first part. From then on it cannot return to its earlier
//! state, so every failure is retried until the transfer succeeds.
//!
//! A donor that restarts from an old copy of its directory could reuse dots. The identity check of a starting
//! region therefore covers all [reported](TransferCoordinator::reported) changes, and responses to pulls sent before that
//! start are dropped.
//!
//! Changes that the parts have seen may be lost with the donor's disk before any log delivers them. The
//! merged states are then their only trace. The region continues with those states, and its peers get them
//! from it.

mod attempt;
mod context;
mod steps;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use tombolo_causality::{RegionId, VersionVector};

use self::attempt::{TransferAttempt, TransferWait};
pub use self::context::{DonorCandidate, TransferContext};
pub use self::steps::{AbortReason, TransferAction, TransferEvent};
use super::truncations::LogTruncations;
use super::{CausalBound, Input, Output, PartContent, Pulled, StateTransfer, TransferGoal};

/// The bounds of the retry backoff, which doubles after each failure.
const BACKOFF_MS_MIN: u64 = 250;
const BACKOFF_MS_MAX: u64 = 15_000;

/// The time that the log gets to deliver the missing changes before a transfer starts.
const LOG_WAIT_MS_MAX: u64 = 2_000;

/// The time for which no peer must have a change before it counts as lost. Changes in flight arrive by then.
const LOST_MS_MIN: u64 = 10_000;

/// The interval between checks for peers that have the missing changes.
const POLL_INTERVAL_MS: u64 = 1_000;

/// The state machine that starts, retries and completes a region's state transfers.
#[derive(Debug)]
pub struct TransferCoordinator {
    truncations: LogTruncations,
    streams_max: usize,
    attempt: Option<TransferAttempt>,
    is_suspended: bool,
    /// True while a response from the leader is outstanding.
    is_merging: bool,
    backoff_ms: u64,
    polled_ms: u64,
    /// The value of [`TransferContext::starts`] at the last event.
    starts: u64,
    /// The time since which no peer has had some awaited change.
    lost_since_ms: Option<u64>,
    /// The peers whose states were merged since the loss became certain.
    merged_donors: Option<BTreeSet<RegionId>>,
    /// True if the streams, and with them the collection horizons, of all donors so far are adopted.
    has_adopted: bool,
}

impl TransferCoordinator {
    /// Creates a coordinator for at most `streams_max` streams, resuming the persisted transfer if there is
    /// one.
    pub fn resume(streams_max: usize, persisted: Option<(RegionId, TransferGoal)>) -> Self {
        let is_suspended = persisted.is_some();
        let has_adopted = persisted.as_ref().is_some_and(|(_, goal)| goal.is_adopted);
        Self {
            truncations: LogTruncations::default(),
            streams_max,
            attempt: persisted
                .map(|(from, goal)| TransferAttempt::new(from, StateTransfer::new(goal))),
            is_suspended,
            is_merging: false,
            backoff_ms: BACKOFF_MS_MIN,
            polled_ms: 0,
            starts: 0,
            lost_since_ms: None,
            merged_donors: None,
            has_adopted,
        }
    }

    /// Returns true while the region serves no reads or writes.
    pub fn is_suspended(&self) -> bool {
        self.is_suspended
    }

    /// Returns all changes that the transferred state may have seen, merged or not. This covers everything
    /// that local items may have seen beyond the visible vector.
    pub fn reported(&self) -> CausalBound {
        let Some(attempt) = &self.attempt else { return CausalBound::default() };
        let mut reported = attempt.transfer.reported().clone();
        if let TransferWait::ForLog { head, .. } = &attempt.waiting {
            reported.join(&head.until);
        }
        reported
    }

    /// Returns true if the coordinator must be polled when more changes become visible.
    pub fn watches_visibility(&self) -> bool {
        let waiting = self.attempt.as_ref().map(|attempt| &attempt.waiting);
        matches!(waiting, Some(TransferWait::ForLog { .. } | TransferWait::ForGoal { .. }))
    }

    /// Returns the time of the next poll, in monotonic ms.
    pub fn due_ms(&self) -> Option<u64> {
        let poll_ms = self.polled_ms + POLL_INTERVAL_MS;
        let Some(attempt) = &self.attempt else {
            return (!self.truncations.is_empty()).then_some(poll_ms);
        };
        match attempt.waiting {
            // The leader's response wakes the coordinator.
            TransferWait::ToRestart { .. } if self.is_merging => None,
            TransferWait::ForLog { until_ms: at_ms, .. }
            | TransferWait::ToRetry { at_ms }
            | TransferWait::ToRestart { at_ms } => Some(at_ms),
            TransferWait::ForGoal { .. } => Some(poll_ms),
            TransferWait::ToBegin => Some(0),
            TransferWait::Nothing => None,
        }
    }

    /// Handles one event.
    pub fn handle(
        &mut self,
        context: &TransferContext<'_>,
        event: TransferEvent,
    ) -> Vec<TransferAction> {
        (self.polled_ms, self.starts) = (context.now_ms, context.starts);
        let mut out = Vec::new();
        match event {
            TransferEvent::OutOfLog(end) => {
                self.truncations.record(end, context.visible, self.streams_max);
            }
            TransferEvent::Poll => {}
            TransferEvent::Welcomed(visible) => self.handle_welcome(context, &visible, &mut out),
            TransferEvent::Pulled(pulled) => self.pulled(context, pulled, &mut out),
            TransferEvent::Disconnected => self.lost(context),
            TransferEvent::Merged => self.handle_leader_response(context, Input::Merged, &mut out),
            TransferEvent::Adopted => {
                self.has_adopted = true;
                self.handle_leader_response(context, Input::Adopted, &mut out);
            }
            TransferEvent::GivenUp => self.is_merging = false,
            TransferEvent::Refused => {
                self.is_merging = false;
                self.abort(context, AbortReason::NotMerged, &mut out);
            }
        }
        self.advance(context, &mut out);
        out
    }

    /// Handles a response from the leader, which may belong to an aborted attempt.
    fn handle_leader_response(
        &mut self,
        context: &TransferContext<'_>,
        input: Input,
        out: &mut Vec<TransferAction>,
    ) {
        self.is_merging = false;
        let is_aborted =
            |attempt: &TransferAttempt| matches!(attempt.waiting, TransferWait::ToRestart { .. });
        if !self.attempt.as_ref().is_none_or(is_aborted) {
            self.feed(context, input, out);
        }
    }

    fn handle_welcome(
        &mut self,
        context: &TransferContext<'_>,
        visible: &VersionVector,
        out: &mut Vec<TransferAction>,
    ) {
        let Some(attempt) = self.attempt.as_ref().filter(|u| u.starts_at_pull.is_some()) else {
            return;
        };
        let (transfer, goal) = (&attempt.transfer, attempt.transfer.persisted());
        let (can_resume, begins) = (transfer.can_resume_with(visible), transfer.awaits_head());
        if !can_resume || (begins && !self.can_replace_donor(context, &goal, visible)) {
            self.abort(context, AbortReason::DonorBehind, out);
        }
    }

    /// Returns true if a peer that has applied `visible` can replace earlier donors.
    ///
    /// A peer that lags behind them may still hold tombstones that they have collected, and those would
    /// conflict with later writes. Their horizon is known here only after adoption. If no peer is that far
    /// any more, any peer qualifies.
    fn can_replace_donor(
        &mut self,
        context: &TransferContext<'_>,
        goal: &TransferGoal,
        visible: &VersionVector,
    ) -> bool {
        if self.has_adopted || visible.descends(&goal.seen.streams.vector()) {
            return true;
        }
        if !context.is_lost(&goal.seen) {
            self.lost_since_ms = None;
            return false;
        }
        context.now_ms >= *self.lost_since_ms.get_or_insert(context.now_ms) + LOST_MS_MIN
    }

    fn pulled(
        &mut self,
        context: &TransferContext<'_>,
        pulled: Pulled,
        out: &mut Vec<TransferAction>,
    ) {
        let Some(attempt) = self.attempt.as_mut().filter(|u| u.starts_at_pull.is_some()) else {
            return;
        };
        if attempt.starts_at_pull != Some(context.starts) {
            return self.lost(context);
        }
        attempt.starts_at_pull = None;
        self.backoff_ms = BACKOFF_MS_MIN;
        if let PartContent::StateHead(head) = &pulled.content {
            attempt.donor.record_head(head);
            if !self.is_suspended {
                let until_ms = context.now_ms + LOG_WAIT_MS_MAX;
                attempt.waiting = TransferWait::ForLog { head: pulled, until_ms };
                return;
            }
        }
        self.feed(context, Input::Pulled(pulled), out);
    }

    fn lost(&mut self, context: &TransferContext<'_>) {
        let Some(attempt) = self.attempt.as_mut().filter(|u| u.starts_at_pull.is_some()) else {
            return;
        };
        attempt.starts_at_pull = None;
        let at_ms = context.now_ms + self.backoff_ms;
        attempt.waiting = TransferWait::ToRetry { at_ms };
        self.backoff_ms = (self.backoff_ms * 2).min(BACKOFF_MS_MAX);
    }

    fn abort(
        &mut self,
        context: &TransferContext<'_>,
        reason: AbortReason,
        out: &mut Vec<TransferAction>,
    ) {
        let Some(attempt) = &mut self.attempt else { return };
        attempt.starts_at_pull = None;
        attempt.waiting = TransferWait::ToRestart { at_ms: context.now_ms + self.backoff_ms };
        self.backoff_ms = (self.backoff_ms * 2).min(BACKOFF_MS_MAX);
        out.push(TransferAction::Disconnect(Some(reason)));
    }

    /// Takes the next step if the awaited condition holds.
    fn advance(&mut self, context: &TransferContext<'_>, out: &mut Vec<TransferAction>) {
        let Some(attempt) = &mut self.attempt else {
            if let Some(from) = self.truncations.required_donor(context) {
                self.begin(context, from, TransferGoal::default(), out);
            }
            return;
        };
        let from = attempt.donor.region;
        match core::mem::replace(&mut attempt.waiting, TransferWait::Nothing) {
            TransferWait::ToBegin => {
                let outputs = attempt.transfer.begin();
                self.perform(outputs, out);
            }
            // Nothing is merged yet, so cancel if the donor was removed or the log has caught up.
            TransferWait::ForLog { head, .. }
                if context.peer(from).is_none()
                    || context.visible.descends(&head.until.streams.vector()) =>
            {
                self.truncations.discard_reports_of(from);
                self.attempt = None;
                out.push(TransferAction::Disconnect(None));
            }
            TransferWait::ForLog { head, until_ms } if context.now_ms >= until_ms => {
                self.begin_merge(context, head, out);
            }
            TransferWait::ToRetry { at_ms } if context.now_ms >= at_ms => self.retry(context, out),
            TransferWait::ToRestart { at_ms } if context.now_ms >= at_ms && !self.is_merging => {
                let goal = attempt.transfer.persisted();
                self.begin(context, context.peer_after(from), goal, out);
            }
            TransferWait::ForGoal { vector } if context.visible.descends(&vector) => {
                self.feed(context, Input::Visible, out);
            }
            TransferWait::ForGoal { vector } => {
                let goal = attempt.transfer.persisted();
                attempt.waiting = TransferWait::ForGoal { vector };
                self.recover_missing(context, goal, out);
            }
            waiting => attempt.waiting = waiting,
        }
    }

    /// Handles a goal that is not yet visible. A peer's state replaces a truncated log. Changes that no peer
    /// has are given up only after merging every peer's state, because each may hold other parts of them.
    fn recover_missing(
        &mut self,
        context: &TransferContext<'_>,
        goal: TransferGoal,
        out: &mut Vec<TransferAction>,
    ) {
        if self.is_merging {
            return;
        }
        if let Some(from) = self.truncations.required_donor(context) {
            return self.begin(context, from, goal, out);
        }
        let lost = context.lost(&goal.seen);
        if lost.streams.iter().len() == 0 {
            (self.lost_since_ms, self.merged_donors) = (None, None);
            return;
        }
        if context.now_ms < *self.lost_since_ms.get_or_insert(context.now_ms) + LOST_MS_MIN {
            return;
        }
        let merged_donors = self.merged_donors.get_or_insert_default();
        if let Some(peer) = context.peers.iter().find(|peer| !merged_donors.contains(&peer.region))
        {
            return self.begin(context, peer.region, goal, out);
        }
        self.is_merging = true;
        out.push(TransferAction::GiveUp(lost));
    }

    /// Starts merging after the log failed to deliver. This step is irreversible.
    fn begin_merge(
        &mut self,
        context: &TransferContext<'_>,
        head: Pulled,
        out: &mut Vec<TransferAction>,
    ) {
        let PartContent::StateHead(state_head) = &head.content else { return };
        match (context.adoptable)(state_head) {
            Ok(()) => self.feed(context, Input::Pulled(head), out),
            Err(error) => self.abort(context, error.into(), out),
        }
    }

    /// Retries a lost pull. Switches donors if nothing is merged yet, or if the donor was removed or stays
    /// unreachable while another peer is up. Merged parts and their goal are kept.
    fn retry(&mut self, context: &TransferContext<'_>, out: &mut Vec<TransferAction>) {
        let Some(attempt) = &self.attempt else { return };
        let (from, goal) = (attempt.donor.region, attempt.transfer.persisted());
        let (other, peer) = (context.peer_after(from), context.peer(from));
        let is_unreachable = || {
            let is_other_usable = context.peer(other).is_some_and(|other| other.is_usable);
            self.backoff_ms >= BACKOFF_MS_MAX && is_other_usable
        };
        let is_available = peer.is_some_and(|peer| peer.is_usable || !is_unreachable());
        // A donor that was chosen at the start is the furthest ahead, and may itself be starting.
        let is_awaited = self.is_suspended && self.backoff_ms <= 8 * BACKOFF_MS_MIN;
        if goal == TransferGoal::default() && !is_awaited || !is_available {
            self.begin(context, other, goal, out);
        } else {
            self.feed(context, Input::Disconnected, out);
        }
    }

    /// Starts from the first part, regardless of earlier progress.
    fn begin(
        &mut self,
        context: &TransferContext<'_>,
        from: RegionId,
        goal: TransferGoal,
        out: &mut Vec<TransferAction>,
    ) {
        self.attempt = Some(TransferAttempt::new(from, StateTransfer::restart(goal)));
        out.push(TransferAction::Disconnect(None));
        self.advance(context, out);
    }

    fn feed(&mut self, context: &TransferContext<'_>, input: Input, out: &mut Vec<TransferAction>) {
        let Some(attempt) = &mut self.attempt else { return };
        match attempt.transfer.handle(input) {
            Ok(outputs) => self.perform(outputs, out),
            Err(unexpected) => self.abort(context, unexpected.into(), out),
        }
    }

    fn perform(&mut self, outputs: Vec<Output>, out: &mut Vec<TransferAction>) {
        for output in outputs {
            let Some(attempt) = &mut self.attempt else { return };
            let from = attempt.donor.region;
            match output {
                Output::Pull(pull) => {
                    attempt.starts_at_pull = Some(self.starts);
                    out.push(TransferAction::Request { from, pull });
                }
                Output::Persist(goal) => {
                    let begins = !goal.is_adopted && (self.has_adopted || !self.is_suspended);
                    out.push(TransferAction::Persist { from, goal });
                    if begins {
                        (self.is_suspended, self.has_adopted) = (true, false);
                        out.push(TransferAction::Suspend);
                    }
                }
                Output::Merge { content, span } => {
                    self.is_merging = true;
                    out.push(TransferAction::Merge {
                        content,
                        donor: attempt.donor.with_span(span),
                    });
                }
                Output::Adopt(head) => {
                    self.is_merging = true;
                    out.push(TransferAction::Adopt(head));
                }
                Output::Wait(vector) => {
                    // The log delivers all remaining changes.
                    out.push(TransferAction::Disconnect(None));
                    attempt.waiting = TransferWait::ForGoal { vector };
                    if let Some(merged_donors) = &mut self.merged_donors {
                        merged_donors.insert(from);
                    }
                }
                Output::Done => {
                    self.attempt = None;
                    self.is_suspended = false;
                    self.lost_since_ms = None;
                    self.merged_donors = None;
                    self.has_adopted = false;
                    out.push(TransferAction::End);
                }
            }
        }
    }
}
