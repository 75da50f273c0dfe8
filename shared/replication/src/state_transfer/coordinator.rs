//! The coordinator drives state transfer from the first report of a truncated log or a stall until the region
//! serves again. It picks donors, schedules retries and detects completion.
//!
//! ```text
//!  OutOfLog ─▶ pull the head ─▶ wait for the log ─▶ Suspend ─▶ Merge, Adopt ─▶ Replay ─▶ goal visible ─▶ End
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

mod attempt;
mod context;
mod losses;
mod spooling;
mod stalls;
mod steps;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use tombolo_causality::{RegionId, VersionVector};

use self::attempt::{TransferAttempt, TransferWait};
pub use self::context::{DonorCandidate, TransferContext};
use self::stalls::StallBackoff;
pub use self::stalls::{STALL_MS_MAX, Stall, StallCause};
pub use self::steps::{AbortReason, TransferAction, TransferEvent};
use super::truncations::LogTruncations;
use super::{
    CausalBound, Input, Output, PartContent, Pulled, StateTransfer, TransferGoal, TransferProgress,
};

/// The bounds of the retry backoff, which doubles after each failure.
const BACKOFF_MS_MIN: u64 = 250;
const BACKOFF_MS_MAX: u64 = 15_000;

/// The time that the log gets to deliver the missing changes before a transfer starts.
const LOG_WAIT_MS_MAX: u64 = 2_000;

/// The interval between checks for peers that have the missing changes.
const POLL_INTERVAL_MS: u64 = 1_000;

/// The state machine that starts, retries and completes a region's state transfers.
#[derive(Debug)]
pub struct TransferCoordinator {
    truncations: LogTruncations,
    stall_backoff: StallBackoff,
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
            stall_backoff: StallBackoff::default(),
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
        if let Some(spool) = &attempt.spool {
            reported.streams.join(&spool.ends);
        }
        reported
    }

    /// Returns the progress of the transfer for which the region is suspended.
    pub fn progress(&self) -> Option<TransferProgress> {
        self.attempt.as_ref()?.meter.latest()
    }

    /// Returns false while the caller must not read from the donor, because enough parts wait for their merge.
    pub fn has_room(&self) -> bool {
        self.attempt.as_ref().is_none_or(|attempt| attempt.transfer.has_room())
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
            | TransferWait::ToRetry { at_ms, .. }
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
            TransferEvent::Stalled(stall) => self.handle_stall(context, &stall, &mut out),
            TransferEvent::Poll => {}
            TransferEvent::Welcomed(visible) => self.handle_welcome(context, &visible, &mut out),
            TransferEvent::Counted(items) => {
                if let Some(attempt) = self.connected() {
                    attempt.total = Some(items);
                }
            }
            TransferEvent::Logged { origin, after, end } => {
                self.handle_logged(context, origin, after, end, &mut out);
            }
            TransferEvent::SpoolClosed => self.handle_spool_closed(context, &mut out),
            TransferEvent::Replayed => self.handle_replayed(&mut out),
            TransferEvent::Pulled(pulled) => self.pulled(context, pulled, &mut out),
            TransferEvent::Disconnected => self.lost(context, &mut out),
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
        if let Some(attempt) = self.attempt.as_mut().filter(|_| self.is_suspended) {
            attempt.measure(context);
        }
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
        let Some(attempt) = self.connected().filter(|attempt| attempt.transfer.awaits_parts())
        else {
            return;
        };
        let transfer = &attempt.transfer;
        let goal = attempt.transfer.persisted();
        let can_resume = transfer.can_resume_with(visible);
        let begins = transfer.awaits_head();
        if !can_resume || (begins && !self.can_replace_donor(context, &goal, visible)) {
            self.abort(context, AbortReason::DonorBehind, out);
        }
    }

    fn pulled(
        &mut self,
        context: &TransferContext<'_>,
        pulled: Pulled,
        out: &mut Vec<TransferAction>,
    ) {
        if !self.accepts_frame(context, out) {
            return;
        }
        let Some(attempt) = self.attempt.as_mut().filter(|attempt| attempt.awaits_part()) else {
            return;
        };
        self.backoff_ms = BACKOFF_MS_MIN;
        if let PartContent::StateHead(head) = &pulled.content
            && attempt.transfer.awaits_head()
        {
            attempt.donor.record_head(head);
            attempt.begin_spool(context.visible, out);
            if !self.is_suspended {
                let until_ms = context.now_ms + LOG_WAIT_MS_MAX;
                attempt.waiting = TransferWait::ForLog { head: pulled, until_ms };
                return;
            }
        }
        self.feed(context, Input::Pulled(pulled), out);
    }

    fn abort(
        &mut self,
        context: &TransferContext<'_>,
        reason: AbortReason,
        out: &mut Vec<TransferAction>,
    ) {
        let Some(attempt) = &mut self.attempt else { return };
        attempt.starts_at_request = None;
        attempt.discard_spool(out);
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
                attempt.discard_spool(out);
                self.truncations.discard_reports_of(from);
                self.attempt = None;
                out.push(TransferAction::Disconnect(None));
            }
            TransferWait::ForLog { head, until_ms } if context.now_ms >= until_ms => {
                self.begin_merge(context, head, out);
            }
            TransferWait::ToRetry { at_ms, was_away }
                if context.now_ms >= at_ms || (was_away && context.is_usable(from)) =>
            {
                self.retry(context, out);
            }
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

    /// Starts from the first part, regardless of earlier progress.
    fn begin(
        &mut self,
        context: &TransferContext<'_>,
        from: RegionId,
        goal: TransferGoal,
        out: &mut Vec<TransferAction>,
    ) {
        let next = TransferAttempt::new(from, StateTransfer::restart(goal));
        if let Some(mut earlier) = self.attempt.replace(next) {
            earlier.discard_spool(out);
        }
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
                    attempt.resume_spool(self.starts, out);
                    attempt.starts_at_request.get_or_insert(self.starts);
                    out.push(TransferAction::Request { from, pull });
                }
                Output::PullAll(pulls) => {
                    attempt.resume_spool(self.starts, out);
                    attempt.starts_at_request.get_or_insert(self.starts);
                    out.push(TransferAction::RequestAll { from, pulls });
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
                    assert!(self.is_suspended, "a region that serves merges no part");
                    self.is_merging = true;
                    out.push(TransferAction::Merge {
                        content,
                        donor: attempt.donor.with_span(span),
                    });
                }
                Output::Adopt(head) => {
                    assert!(self.is_suspended, "a region that serves adopts no stream");
                    self.is_merging = true;
                    out.push(TransferAction::Adopt(head));
                }
                Output::Wait(vector) => {
                    if attempt.spool.is_some() {
                        out.push(TransferAction::Replay { from });
                    } else {
                        attempt.await_goal(vector, out);
                    }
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
                    self.stall_backoff.record_end(self.polled_ms);
                    out.push(TransferAction::End);
                }
            }
        }
    }
}
