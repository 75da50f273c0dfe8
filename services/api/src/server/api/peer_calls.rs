//! The console calls another region over their link, or else by the detour that clients' requests take.
//!
//! A call is one message on the link, and not a stream of the [relay](crate::server::relay), which needs a direct
//! connection. It carries the viewer's principal, which the target checks. A call that may have arrived is never
//! sent again.

use serde_json::Value;
use tombolo_causality::RegionId;
use tombolo_region::{ForwardError, ForwardReply, ForwardRequest, LinkState, Region};
use tombolo_replication::access::Principal;

use crate::http::route::{ListenerKind, Property, Route, Verb};

/// The header that names the console's region, for the target's audit log.
pub(super) const CONSOLE_HEADER: &str = "tombolo-console";

/// The reason why a peer gave no answer. A relay reports it as this status, without a body.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[repr(u16)]
pub(super) enum PeerError {
    #[error("other regions do not accept this call")]
    NotAllowed = 405,
    #[error("the region runs an earlier release")]
    EarlierRelease = 501,
    #[error("the region cannot be reached")]
    Unreachable = 502,
    #[error("the region is starting or busy, or its answer is too long")]
    Declined = 503,
    #[error("the region did not answer in time")]
    Unanswered = 504,
}

pub(super) async fn call(
    region: &Region,
    peer: RegionId,
    request: ForwardRequest,
    principal: Option<&Principal>,
) -> Result<ForwardReply, PeerError> {
    match call_directly(region, peer, request.clone(), principal).await {
        Err(PeerError::Unreachable) => {}
        result => return result,
    }
    let request = request.relayed_to(peer);
    for relay in connected(region).filter(|relay| *relay != peer) {
        match send(region, relay, request.clone(), principal).await {
            Err(PeerError::Unreachable | PeerError::EarlierRelease) => {}
            reply => match reply.and_then(interpret) {
                Err(PeerError::Unreachable) => {}
                result => return result,
            },
        }
    }
    Err(PeerError::Unreachable)
}

async fn call_directly(
    region: &Region,
    peer: RegionId,
    request: ForwardRequest,
    principal: Option<&Principal>,
) -> Result<ForwardReply, PeerError> {
    if !is_allowed(&request.method, &request.target) {
        return Err(PeerError::NotAllowed);
    }
    if !connected(region).any(|it| it == peer) {
        return Err(PeerError::Unreachable);
    }
    interpret(send(region, peer, request, principal).await?)
}

fn is_allowed(method: &str, target: &str) -> bool {
    let route = Route::parse(target.split('?').next().unwrap_or_default(), ListenerKind::Admin);
    route.is_some_and(|route| match method {
        "GET" => route.is_open_to_peers(Some(Verb::Get)),
        "POST" => route.has(Property::PeersAct),
        _ => false,
    })
}

fn connected(region: &Region) -> impl Iterator<Item = RegionId> {
    let links = region.cluster().links().into_iter();
    links
        .filter(|link| !matches!(link.state, LinkState::Paused | LinkState::Down))
        .map(|link| link.peer)
}

async fn send(
    region: &Region,
    peer: RegionId,
    request: ForwardRequest,
    principal: Option<&Principal>,
) -> Result<ForwardReply, PeerError> {
    let request = region.access().with_principal(peer, request, principal);
    let request = request.map_err(|_| PeerError::EarlierRelease)?.ok_or(PeerError::Unreachable)?;
    match region.peers().inspect(peer, request).await {
        Ok(reply) => Ok(reply),
        Err(ForwardError::NotSent) => Err(PeerError::Unreachable),
        Err(ForwardError::Unanswered) => Err(PeerError::Unanswered),
    }
}

fn lacks_route(reply: &ForwardReply) -> bool {
    reply.status == 404
        && serde_json::from_slice(&reply.body).is_ok_and(|it: Value| it["code"] == "no_such_route")
}

/// Separates a peer's answers from replies that only say that there is none.
fn interpret(reply: ForwardReply) -> Result<ForwardReply, PeerError> {
    use PeerError::{Declined, EarlierRelease, NotAllowed, Unanswered, Unreachable};
    if lacks_route(&reply) {
        return Err(EarlierRelease);
    }
    let mut errors = [NotAllowed, EarlierRelease, Unreachable, Declined, Unanswered].into_iter();
    errors
        .find(|error| *error as u16 == reply.status && reply.body.is_empty())
        .map_or(Ok(reply), Err)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reply(status: u16, body: &str) -> ForwardReply {
        ForwardReply { status, headers: Vec::new(), body: body.into() }
    }

    #[test]
    fn a_missing_route_means_an_earlier_release_and_a_missing_item_does_not() {
        assert!(lacks_route(&reply(404, r#"{"code":"no_such_route"}"#)));
        assert!(!lacks_route(&reply(404, r#"{"code":"no_such_item","detail":"no_such_route"}"#)));
    }

    #[test]
    fn only_a_status_without_a_body_means_that_there_is_no_answer() {
        assert_eq!(interpret(reply(502, "")).err(), Some(PeerError::Unreachable));
        assert_eq!(interpret(reply(503, "")).err(), Some(PeerError::Declined));
        assert_eq!(interpret(reply(503, r#"{"code":"catching_up"}"#)).err(), None);
    }

    #[test]
    fn only_reads_and_actions_on_links_are_sent_and_nothing_is_relayed_twice() {
        assert!(
            is_allowed("GET", "/v1/events?limit=1") && is_allowed("POST", "/v1/links/a/resume")
        );
        for (method, target) in [
            ("GET", "/v1/tokens"),
            ("GET", "/relay/a/v1/links"),
            ("POST", "/v1/promotion"),
            ("POST", "/v1/batch"),
            ("DELETE", "/v1/tables/t"),
        ] {
            assert!(!is_allowed(method, target), "{method} {target}");
        }
    }
}
