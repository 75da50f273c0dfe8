//! These handlers list, pause, resume and resync the links to other regions.

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use tombolo_bodies::links::{BreakerBody, BreakerTransitionBody, LinkBody, LinksBody};
use tombolo_causality::RegionId;
use tombolo_region::{BreakerStatus, Impairment, LinkStatus};
use tombolo_replication::circuit_breaker::Transition;
use tombolo_replication::clock_skew::WrongClock;

use crate::http::rfc3339;
use crate::problem::{Problem, excerpt};
use crate::request::ApiRequest;
use crate::request::context::ApiContext;

pub(super) fn link_body(own: RegionId, status: LinkStatus) -> LinkBody {
    let wrong = match status.wrong_clock {
        None => vec![],
        Some(WrongClock::Own) => vec![own],
        Some(WrongClock::Peer) => vec![status.peer],
        Some(WrongClock::Either) => vec![own, status.peer],
    };
    LinkBody {
        peer: status.peer.as_str().to_owned(),
        state: status.state.to_string(),
        since: rfc3339::text(status.since_ms),
        reason: status.reason,
        impairment: status.impairment.map(Impairment::name).map(str::to_owned),
        breaker: status.breaker.to_string(),
        breakers: status.breakers.iter().map(breaker_body).collect(),
        inbound_lag_ms: status.inbound_lag_ms,
        last_heard_ms: status.last_heard_ms,
        outbound_pending_changes: status.outbound_pending_changes,
        outbound_pending_bytes: status.outbound_pending_bytes,
        rtt_ms: status.rtt_ms,
        clock_skew_ms: status.clock_skew_ms,
        wrong_clock: wrong.iter().map(ToString::to_string).collect(),
        bytes_sent: status.bytes_sent,
        bytes_received: status.bytes_received,
        batches_sent: status.batches_sent,
    }
}

fn breaker_body(BreakerStatus { path, state, history }: &BreakerStatus) -> BreakerBody {
    BreakerBody {
        path: (*path).to_owned(),
        state: state.to_string(),
        cause: history.fault().map(|fault| fault.cause.to_string()),
        reason: history.fault().map(|fault| fault.reason.clone()),
        since: rfc3339::text(history.since_ms()),
        history: history.transitions().map(transition_body).collect(),
    }
}

fn transition_body(Transition { at_ms, fault }: &Transition) -> BreakerTransitionBody {
    BreakerTransitionBody {
        at: rfc3339::text(*at_ms),
        state: if fault.is_some() { "open" } else { "closed" }.to_owned(),
        cause: fault.as_ref().map(|fault| fault.cause.to_string()),
        reason: fault.as_ref().map(|fault| fault.reason.clone()),
    }
}

/// Answers `GET /v1/links`.
pub(crate) fn list(cx: &ApiContext) -> HttpResponse {
    let region = &cx.region;
    let links =
        region.cluster().links().into_iter().map(|link| link_body(region.name(), link)).collect();
    cx.responses.serialize(StatusCode::OK, &LinksBody { links })
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LinkAction {
    /// Stops all traffic between the two regions.
    Pause,
    Resume,
    /// Compares the two regions' data and repairs differences.
    Resync,
}

/// Answers `POST /v1/links/{peer}/{action}`. Pause and resume are idempotent; a resync starts anew.
pub(crate) async fn act(
    cx: &ApiContext,
    request: &mut ApiRequest<'_>,
    action: LinkAction,
) -> Result<HttpResponse, Problem> {
    let name = request.name()?;
    let peer = RegionId::new(&name).ok();
    let peer = peer.ok_or_else(|| Problem::NoSuchPeer { name: excerpt(&name) })?;
    let link = match action {
        LinkAction::Pause => cx.region.cluster().pause_link(peer).await?,
        LinkAction::Resume => cx.region.cluster().resume_link(peer).await?,
        LinkAction::Resync => cx.region.cluster().resync(peer).await?,
    };
    Ok(cx.responses.serialize(StatusCode::OK, &link_body(cx.region.name(), link)))
}
