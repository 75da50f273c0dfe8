//! These handlers list, pause, resume and resync the links to other regions.

mod breakers;

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use serde::Serialize;
use tombolo_actors::{Impairment, LinkStatus};
use tombolo_causality::RegionId;
use tombolo_replication::clock_skew::WrongClock;

use self::breakers::Breaker;
use crate::http::rfc3339;
use crate::problem::{Problem, excerpt};
use crate::request::ApiRequest;
use crate::request::context::ApiContext;

/// All links, by peer.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema), schema(as = Links))]
pub(crate) struct LinksBody {
    links: Vec<Link>,
}

/// The link to one peer.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct Link {
    /// The region at its other end.
    peer: String,
    /// `up`, `lagging`, `paused`, `down` or `needs_snapshot`.
    state: String,
    /// The time at which that state began. An outage begins when the peer was last heard.
    #[cfg_attr(test, schema(format = DateTime))]
    since: String,
    /// The reason why the link is not up.
    #[cfg_attr(test, schema(required))]
    reason: Option<String>,
    /// The peer's own `impairment`, as it reports it.
    #[cfg_attr(test, schema(required))]
    impairment: Option<&'static str>,
    /// The replication breaker: `closed`, `open` or `half_open`.
    breaker: String,
    /// The circuit breakers of replication, forwarding and quorums, in this order.
    #[cfg_attr(test, schema(max_items = 3))]
    breakers: Vec<Breaker>,
    /// The age of the latest moment up to which all of the peer's writes are visible here.
    inbound_lag_ms: u64,
    #[cfg_attr(test, schema(required))]
    last_heard_ms: Option<u64>,
    /// Own changes that the peer has not acknowledged: all of them if it has been silent since the start.
    outbound_pending_changes: u64,
    /// Their approximate size.
    outbound_pending_bytes: u64,
    #[cfg_attr(test, schema(required))]
    rtt_ms: Option<f64>,
    /// The peer's wall clock minus this region's, measured in the shortest recent round trip.
    #[cfg_attr(test, schema(required))]
    clock_skew_ms: Option<i64>,
    /// The region whose clock is wrong, if the two differ by more than `leader.clock_skew_ms_max`. Both are
    /// listed if the other regions' clocks cannot decide.
    #[cfg_attr(test, schema(max_items = 2))]
    wrong_clock: Vec<String>,
    bytes_sent: u64,
    bytes_received: u64,
    batches_sent: u64,
}

impl Link {
    fn new(own: RegionId, status: LinkStatus) -> Self {
        let wrong = match status.wrong_clock {
            None => vec![],
            Some(WrongClock::Own) => vec![own],
            Some(WrongClock::Peer) => vec![status.peer],
            Some(WrongClock::Either) => vec![own, status.peer],
        };
        Self {
            peer: status.peer.as_str().to_owned(),
            state: status.state.to_string(),
            since: rfc3339::text(status.since_ms),
            reason: status.reason,
            impairment: status.impairment.map(Impairment::name),
            breaker: status.breaker.to_string(),
            breakers: status.breakers.iter().map(Breaker::from).collect(),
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
}

/// Answers `GET /v1/links`.
pub(crate) fn list(cx: &ApiContext) -> HttpResponse {
    let region = &cx.region;
    let links = region.links().into_iter().map(|link| Link::new(region.name(), link)).collect();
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
        LinkAction::Pause => cx.region.pause_link(peer).await?,
        LinkAction::Resume => cx.region.resume_link(peer).await?,
        LinkAction::Resync => cx.region.resync(peer).await?,
    };
    Ok(cx.responses.serialize(StatusCode::OK, &Link::new(cx.region.name(), link)))
}
