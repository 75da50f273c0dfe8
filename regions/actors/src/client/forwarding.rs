//! The coordinator forwards a request one hop at most. It never resends a write that may have been applied.

use std::time::Duration;

use tombolo_causality::RegionId;

use super::Coordinator;
use crate::error::RequestError;
use crate::peers::forwarding::{ForwardError, ForwardReply, ForwardRequest, NOT_DONE, is_safe};
use crate::status::health::Impairment;

/// The status that means "another region decides". Clients never see it.
const MISDIRECTED: u16 = 421;

pub(super) enum ForwardOutcome {
    Answered(ForwardReply),
    /// The peer did nothing, because in its view another region decides, or soon will.
    Misdirected,
    /// The peer did nothing, because it is unreachable or not ready.
    Unreachable,
}

/// The reply to a forwarded request that this region does not decide.
pub(super) fn misdirected() -> ForwardReply {
    ForwardReply::without_content(MISDIRECTED)
}

impl<F: Fn(Duration) -> ForwardRequest> Coordinator<'_, F> {
    /// Forwards the request to `peer`. The timeout allows for the peer's own wait.
    pub(super) async fn forward(
        &self,
        peer: RegionId,
        peer_wait: Duration,
    ) -> Result<ForwardOutcome, RequestError> {
        let request =
            (self.to_forward)(self.region.settings().replication.forward_timeout + peer_wait);
        let is_write = !is_safe(&request.method);
        // Such a peer might leave a write unanswered, and its outcome unknown.
        match self.region.0.replicas.impairment(peer) {
            Some(Impairment::Stopping) => return Ok(ForwardOutcome::Misdirected),
            Some(Impairment::DiskStalled) if is_write => return Ok(ForwardOutcome::Unreachable),
            _ => {}
        }
        match self.region.forward(peer, request).await {
            Ok(reply) if reply.status == MISDIRECTED => Ok(ForwardOutcome::Misdirected),
            Ok(reply) if reply.status == NOT_DONE && reply.body.is_empty() => {
                Ok(ForwardOutcome::Unreachable)
            }
            Ok(reply) => Ok(ForwardOutcome::Answered(reply)),
            Err(ForwardError::Unanswered) if is_write => {
                Err(RequestError::ForwardUnanswered { region: peer })
            }
            Err(ForwardError::NotSent | ForwardError::Unanswered) => {
                Ok(ForwardOutcome::Unreachable)
            }
        }
    }
}
