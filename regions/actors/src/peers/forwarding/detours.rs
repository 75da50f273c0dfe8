//! One cut link must fail no request. So a request takes a detour through a relay: a member that reaches both ends.
//!
//! ```text
//! eu ── /relay/us + target ──▶ ap ── target ──▶ us
//! ```
//!
//! The relay passes the bytes on once, and decides nothing. So the session, the principal and the idempotency key
//! arrive as they would directly, and the far end may run an earlier release. A relay that ran the request and
//! forwarded it again would have to hold it decoded, and could choose a decider that the sender has not noted.
//!
//! Only a read, or a request that was never sent, takes a detour. A detour is no sign of life, and feeds no breaker.

use std::sync::Arc;

use tombolo_agreement::Status;
use tombolo_causality::RegionId;
use tombolo_memory::{MemoryBudget, NoMemory, Purpose, Reservation, SMALL_BYTES};

use super::{
    ForwardAnswer, ForwardError, ForwardHandler, ForwardReply, ForwardRequest, NOT_DONE, UNKNOWN,
    is_safe,
};
use crate::error::Impairment;
use crate::host::clock::{monotonic_ms, ms};
use crate::host::watch;
use crate::peers::links::{Link, Links, RequestPath};
use crate::status::metrics::RegionMetrics;

/// The start of a target that names another region. An earlier release would ignore a header, and answer itself.
pub(super) const RELAY_PREFIX: &str = "/relay/";

/// An earlier relay passes on only the console's calls.
const RELAY_PROTOCOL_MIN: u8 = 6;

/// The status of an empty reply that means "the relay has sent nothing".
const NOT_SENT: u16 = 502;

/// Sends this region's requests around a cut link, and passes those of its peers on.
#[derive(Debug)]
pub(crate) struct Detours {
    pub(crate) links: Arc<Links>,
    /// The agreement's packets tell which regions are connected.
    pub(crate) agreement: watch::Receiver<Arc<Status>>,
    pub(crate) memory: MemoryBudget,
    pub(crate) metrics: Arc<RegionMetrics>,
    pub(crate) silence_ms_max: u64,
}

impl ForwardRequest {
    /// Returns the request that asks a relay to pass this one on to `peer`.
    #[must_use]
    pub fn relayed_to(self, peer: RegionId) -> Self {
        Self { target: relayed_target(peer, &self.target), ..self }
    }
}

fn relayed_target(peer: RegionId, target: &str) -> String {
    let separator = if target.starts_with('/') { "" } else { ":" };
    format!("{RELAY_PREFIX}{peer}{separator}{target}")
}

/// Returns the far end and its target. A target that asks for a further hop has none.
fn far_end(relayed: &str) -> Option<(RegionId, &str)> {
    let rest = relayed.strip_prefix(RELAY_PREFIX)?;
    let (peer, target) = rest.split_at(rest.find(['/', ':'])?);
    let peer = RegionId::new(peer).ok()?;
    let target = target.strip_prefix(':').unwrap_or(target);
    (!target.starts_with(RELAY_PREFIX)).then_some((peer, target))
}

impl Detours {
    /// Returns true if the link to `peer` takes no requests. One that is only at its limit is not cut.
    pub(crate) fn is_cut(&self, peer: RegionId) -> bool {
        self.links.get(&peer).is_some_and(|link| {
            link.is_closed() || link.breakers.reason(RequestPath::Forwarding).is_some()
        })
    }

    /// Returns true if this region has no connection with `peer`, but a member or a witness reports one.
    pub(crate) fn is_bridged(&self, peer: RegionId) -> bool {
        self.agreement.borrow().relays.get(&peer).is_some_and(|relays| !relays.is_empty())
    }

    /// Returns true if requests to `peer` are known to get around its cut link.
    pub(crate) fn has_detour(&self, peer: RegionId) -> bool {
        self.is_bridged(peer) && !self.relays(peer).is_empty()
    }

    /// Sends `request` to `peer` through a relay. It tries the next one only if nothing was done.
    pub(crate) async fn send(
        &self,
        peer: RegionId,
        request: ForwardRequest,
    ) -> Result<ForwardReply, ForwardError> {
        let request = request.relayed_to(peer);
        for relay in self.relays(peer) {
            let Some(forwarder) = relay.forwarder() else { continue };
            match forwarder.forward_unjudged(request.clone()).await {
                Err(ForwardError::NotSent) => {}
                Ok(reply)
                    if matches!(reply.status, NOT_SENT | NOT_DONE) && reply.body.is_empty() => {}
                sent => {
                    self.metrics.detours.inc();
                    return sent;
                }
            }
        }
        Err(ForwardError::NotSent)
    }

    /// Returns the links to the members that may reach `peer`, the nearest first. A dead peer has none.
    fn relays(&self, peer: RegionId) -> Vec<Arc<Link>> {
        let status = Arc::clone(&self.agreement.borrow());
        let reported = status.relays.get(&peer);
        let may_relay = |link: &Link| {
            let health = link.health();
            health.protocol >= Some(RELAY_PROTOCOL_MIN) && health.impairment().is_none()
        };
        let mut links = self.links.all();
        links.retain(|link| link.peer != peer && self.is_heard(link) && may_relay(link));
        links.retain(|link| reported.is_none_or(|relays| relays.contains(&link.peer)));
        links.sort_by_cached_key(|link| link.health().rtt_us.unwrap_or(u64::MAX));
        links
    }

    /// Returns true if the peer was heard within half the limit of silence.
    ///
    /// The regions notice a frozen peer at slightly different times. A write that is sent to it gets an unknown outcome.
    fn is_heard(&self, link: &Link) -> bool {
        let heard_ms = link.health().last_heard_ms;
        heard_ms.is_some_and(|at| monotonic_ms().saturating_sub(at) <= self.silence_ms_max / 2)
    }

    /// Returns true if this relay may pass a request with side effects on over `link`.
    ///
    /// An impaired peer might leave it unanswered. A relay that was frozen may hold requests whose senders gave up long
    /// ago, so it needs a round trip that began within the request's timeout.
    fn may_pass_write(&self, link: &Link, request: &ForwardRequest) -> bool {
        let impairment = link.health().impairment();
        let age_ms = monotonic_ms().saturating_sub(link.progress().round_trip_began_ms);
        !matches!(impairment, Some((Impairment::Stopping | Impairment::DiskStalled, _)))
            && age_ms <= ms(request.timeout) + self.silence_ms_max
    }

    async fn pass_on(&self, mut request: ForwardRequest) -> Result<ForwardReply, ForwardError> {
        let (peer, target) = far_end(&request.target).ok_or(ForwardError::NotSent)?;
        request.target = target.to_owned();
        let link = self.links.get(&peer).ok_or(ForwardError::NotSent)?;
        let may_pass = is_safe(&request.method) || self.may_pass_write(&link, &request);
        if !may_pass || !self.is_heard(&link) {
            return Err(ForwardError::NotSent);
        }
        let Ok(_body) = self.reserve_body(request.body.len()) else {
            self.metrics.refused_bodies.inc();
            return Err(ForwardError::NotSent);
        };
        link.forwarder().ok_or(ForwardError::NotSent)?.forward_unjudged(request).await
    }

    /// Counts a long body until it is answered. A relay never waits for memory.
    fn reserve_body(&self, bytes: usize) -> Result<Option<Reservation>, NoMemory> {
        if bytes <= SMALL_BYTES {
            return Ok(None);
        }
        let mut body = self.memory.charge(bytes);
        body.try_convert(Purpose::Arriving)?;
        Ok(Some(body))
    }
}

impl ForwardHandler for Detours {
    fn answer(self: Arc<Self>, _from: RegionId, request: ForwardRequest) -> ForwardAnswer {
        Box::pin(async move {
            match self.pass_on(request).await {
                Ok(reply) => reply,
                Err(ForwardError::NotSent) => ForwardReply::without_content(NOT_SENT),
                Err(ForwardError::Unanswered) => ForwardReply::without_content(UNKNOWN),
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_relayed_target_names_its_far_end_and_allows_one_hop() {
        let us = RegionId::new("us").unwrap();
        for (target, relayed) in [
            ("", "/relay/us:"),
            ("redis", "/relay/us:redis"),
            ("/v1/items/a:b?c=/", "/relay/us/v1/items/a:b?c=/"),
        ] {
            assert_eq!(relayed_target(us, target), relayed);
            assert_eq!(far_end(relayed), Some((us, target)));
        }
        for refused in ["/relay/us", "/relay/:", "/relay/us/relay/eu:", "/relay/us:/relay/eu:"] {
            assert_eq!(far_end(refused), None, "{refused}");
        }
    }
}
