//! A region that cannot answer a call, such as a write to a table whose home is elsewhere, forwards it to a peer.
//!
//! A call travels in one typed form for all protocols, or as its HTTP request where that is impossible. The peer never
//! forwards it again. If their link is cut, a third member passes it on. Only [`resend`](super::resend) repeats a write
//! that may have been applied.
//!
//! Only a region that has parsed and admitted a request *forwards* it. A node without the lease, or a region outside
//! the request's space, cannot do that. It *relays* the bytes instead, and the receiver checks the credential.

use std::time::Duration;

use tokio::time::Instant;
use tombolo_actors::forwarding::{FORWARDED_COMMANDS_BYTES_MAX, NOT_DONE, body_bytes_max, is_safe};
use tombolo_actors::{ForwardError, ForwardReply, ForwardRequest, Impairment, RequestError};
use tombolo_causality::RegionId;
use tombolo_datatypes::ItemLimits;
use tombolo_protocol::{
    EncodeError, ForwardedRequest, ForwardedResponse, ItemRequest, ItemResponse,
};
use tombolo_replication::StartRecord;
use tombolo_replication::request::{RequestOutcome, Ttl};

use super::call::ClientCall;
use super::{Client, HttpForm};

/// The status that means "another region decides". Clients never see it.
const MISDIRECTED: u16 = 421;
/// A longer reply is not decoded only to see whether it is a refusal.
const SHORT_REPLY_BYTES: usize = 4 << 10;

pub(super) enum ForwardOutcome {
    Answered(PeerReply),
    /// The peer did nothing, because in its view another region decides, or soon will.
    Misdirected,
    /// The peer did nothing, because it is unreachable or not ready.
    Unreachable,
}

pub(super) struct PeerReply {
    peer: RegionId,
    /// True if it answers the typed form of a call.
    is_typed: bool,
    reply: Box<ForwardReply>,
}

impl PeerReply {
    pub(super) fn status(&self) -> u16 {
        self.reply.status
    }

    /// Returns true if it shows that the peer has not applied the call.
    pub(super) fn is_refusal(&self) -> bool {
        let ForwardReply { status, body, .. } = &*self.reply;
        let is_unapplied = |response: ForwardedResponse| {
            response.result.is_err_and(|failure| failure.outcome == RequestOutcome::NotApplied)
        };
        matches!(*status, NOT_DONE | 400..500)
            || self.is_typed
                && body.len() <= SHORT_REPLY_BYTES
                && ForwardedResponse::decode(body).is_ok_and(is_unapplied)
    }

    /// Hands the reply to the caller as it is.
    pub(super) fn relayed(self) -> RequestError {
        RequestError::Relayed(self.reply)
    }
}

/// The reply of the region `own` to a forwarded request that it does not decide.
pub(super) fn misdirected(own: RegionId) -> PeerReply {
    PeerReply {
        peer: own,
        is_typed: false,
        reply: Box::new(ForwardReply::without_content(MISDIRECTED)),
    }
}

impl ClientCall<'_> {
    /// Forwards the call to `peer`. The timeout allows for the peer's own wait.
    pub(super) async fn forward(
        &self,
        peer: RegionId,
        peer_wait: Duration,
    ) -> Result<ForwardOutcome, RequestError> {
        let peers = self.region.peers();
        let _permit = peers.forward_permit(self.context.user())?;
        let mut timeout = self.region.settings().replication.forward_timeout + peer_wait;
        let deadline = Instant::now() + timeout;
        loop {
            let was_cut = peers.is_cut(peer);
            let outcome = self.forward_once(peer, timeout).await?;
            // The call that finds the cut has used up its caller's wait, so it takes the detour at once.
            let has_found_cut =
                matches!(outcome, ForwardOutcome::Unreachable) && !was_cut && peers.is_cut(peer);
            timeout = deadline.saturating_duration_since(Instant::now());
            if !has_found_cut || timeout.is_zero() {
                return Ok(outcome);
            }
        }
    }

    async fn forward_once(
        &self,
        peer: RegionId,
        timeout: Duration,
    ) -> Result<ForwardOutcome, RequestError> {
        if let Some(principal) = &self.context.principal
            && !self.region.access().can_send_grants(peer, principal)?
        {
            return Ok(ForwardOutcome::Unreachable);
        }
        let typed = self.typed_form(timeout)?;
        let is_typed = typed.is_some();
        let request = match (typed, self.http_form()) {
            (Some(typed), _) => Some(typed),
            (None, Some(http)) => {
                let principal = self.context.principal.as_deref();
                self.region.access().with_principal(peer, http.to_forward(timeout), principal)?
            }
            (None, None) => None,
        };
        let Some(request) = request else { return Ok(ForwardOutcome::Unreachable) };
        let is_write = !is_safe(&request.method);
        // An impaired peer might leave a write unanswered, and its outcome unknown.
        match self.region.peers().replicas().impairment(peer) {
            Some(Impairment::Stopping) => return Ok(ForwardOutcome::Misdirected),
            Some(Impairment::DiskStalled) if is_write => return Ok(ForwardOutcome::Unreachable),
            _ => {}
        }
        self.context.memory.await_peer(request.body.len());
        match self.region.peers().forward(peer, request).await {
            Ok(reply) if reply.status == MISDIRECTED => Ok(ForwardOutcome::Misdirected),
            Ok(reply) if reply.status == NOT_DONE && reply.body.is_empty() => {
                Ok(ForwardOutcome::Unreachable)
            }
            Ok(reply) => {
                Ok(ForwardOutcome::Answered(PeerReply { peer, is_typed, reply: Box::new(reply) }))
            }
            Err(ForwardError::Unanswered) if is_write => {
                Err(RequestError::ForwardUnanswered { region: peer })
            }
            Err(ForwardError::NotSent | ForwardError::Unanswered) => {
                Ok(ForwardOutcome::Unreachable)
            }
        }
    }

    /// Returns the HTTP form, if it may travel.
    fn http_form(&self) -> Option<&dyn HttpForm> {
        self.http.filter(|http| !http.is_typed_only())
    }

    /// Packs the typed form, unless it is too long and there is an HTTP form.
    fn typed_form(&self, timeout: Duration) -> Result<Option<ForwardRequest>, RequestError> {
        let gate = self.region.data().view().catalog().gate();
        let Some(typed) = self.typed else { return Ok(None) };
        let session = self.context.session.clone();
        let principal = self.context.principal.clone();
        let mut request = ForwardedRequest { session, principal, request: typed() };
        if !gate.allows(StartRecord::PROTOCOL_MIN) {
            request.drop_tags_without_ids();
        }
        if !gate.allows(Ttl::AT_PROTOCOL_MIN) {
            request.count_deadlines_from(self.region.data().expiry_ms());
        }
        let is_long = matches!(request.request, ItemRequest::Commands { .. })
            && gate.allows(ItemLimits::LONG_STRINGS_PROTOCOL_MIN);
        let bytes_max = if is_long {
            FORWARDED_COMMANDS_BYTES_MAX
        } else {
            body_bytes_max(self.region.settings())
        };
        let body = match encode_within(&request, bytes_max) {
            Ok(body) => body,
            // The client's own text may be shorter: a comma is shorter than a long element's length prefix.
            Err(EncodeError::TooLarge { .. }) if self.http_form().is_some() => return Ok(None),
            Err(error) => return Err(RequestError::Unforwardable(error)),
        };
        Ok(Some(ForwardRequest {
            method: request.method().to_owned(),
            target: request.target().to_owned(),
            headers: self.http.map(HttpForm::trace_headers).unwrap_or_default(),
            body,
            timeout,
        }))
    }
}

/// Encodes `request` in at most `max` bytes. The peer would end the connection over a longer frame.
fn encode_within(request: &ForwardedRequest, max: usize) -> Result<Vec<u8>, EncodeError> {
    let body = request.encode()?;
    if body.len() > max {
        return Err(EncodeError::TooLarge { what: "bytes of a request", actual: body.len(), max });
    }
    Ok(body)
}

impl Client<'_> {
    /// Takes over a peer's result and the client's new state. `expected` picks the response that fits the call.
    pub(super) fn receive<T>(
        &mut self,
        reply: PeerReply,
        expected: impl FnOnce(ItemResponse) -> Option<T>,
    ) -> Result<T, RequestError> {
        let peer = reply.peer;
        if !reply.is_typed {
            return Err(reply.relayed());
        }
        let unanswered = || RequestError::ForwardUnanswered { region: peer };
        let response = ForwardedResponse::decode(&reply.reply.body).map_err(|error| {
            tracing::warn!(%peer, %error, "invalid response to a forwarded request");
            unanswered()
        })?;
        let context = &mut *self.context;
        context.session = response.session;
        context.lost.extend(response.lost);
        context.peer_starts.join(&response.starts);
        context.is_decided_globally = response.is_decided_globally;
        context.weak_quorum = response.weak_quorum;
        context.served_by = Some(peer);
        let response =
            response.result.map_err(|failure| RequestError::Remote(Box::new(failure)))?;
        expected(response).ok_or_else(unanswered)
    }
}
