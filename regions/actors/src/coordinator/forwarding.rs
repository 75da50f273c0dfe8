//! A request travels one hop at most. A write that may have been done is never sent again.

use std::time::Duration;

use tombolo_causality::RegionId;

use super::Coordinator;
use crate::error::RequestError;
use crate::forwarding::{ForwardError, ForwardReply, ForwardRequest, NOT_DONE, is_safe};

/// The status by which a region says that another one decides. Clients never see it.
const MISDIRECTED: u16 = 421;

/// The result of asking a peer.
pub(super) enum Forwarded {
    Answered(ForwardReply),
    /// The peer did nothing, because another region decides by its view.
    Misdirected,
    /// The peer did nothing, because it is not there or not ready.
    Unreachable,
}

/// The reply to a forwarded request that this region does not decide.
pub(super) fn misdirected() -> ForwardReply {
    ForwardReply::without_content(MISDIRECTED)
}

impl<F: Fn(Duration) -> ForwardRequest> Coordinator<'_, F> {
    /// Asks `peer`, which may itself wait for `takes`.
    pub(super) async fn forward(
        &self,
        peer: RegionId,
        takes: Duration,
    ) -> Result<Forwarded, RequestError> {
        let request = (self.to_forward)(self.region.settings().replication.forward_timeout + takes);
        let is_write = !is_safe(&request.method);
        match self.region.forward(peer, request).await {
            Ok(reply) if reply.status == MISDIRECTED => Ok(Forwarded::Misdirected),
            Ok(reply) if reply.status == NOT_DONE && reply.body.is_empty() => {
                Ok(Forwarded::Unreachable)
            }
            Ok(reply) => Ok(Forwarded::Answered(reply)),
            Err(ForwardError::Unanswered) if is_write => {
                Err(RequestError::ForwardUnanswered { region: peer })
            }
            Err(ForwardError::NotSent | ForwardError::Unanswered) => Ok(Forwarded::Unreachable),
        }
    }
}
