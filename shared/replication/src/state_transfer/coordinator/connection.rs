//! The coordinator tracks the connection to the donor, and replaces one that is lost.

use super::attempt::{TransferAttempt, TransferWait};
use super::{
    BACKOFF_MS_MAX, BACKOFF_MS_MIN, Input, TransferAction, TransferContext, TransferCoordinator,
    TransferGoal,
};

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
        attempt.transfer.set_can_stream(false);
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
