//! This handler merges the events of all regions, the newest first.
//!
//! Each region records what it sees. Cursors are those of the audit log, so they work anywhere.

pub(crate) mod alarms;
pub(crate) mod changes;
mod log;

use core::time::Duration;

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use futures_util::future::join_all;
use tombolo_bodies::cluster::UnreachableRegionBody;
use tombolo_bodies::events::EventsBody;
use tombolo_causality::RegionId;
use tombolo_console::{AdminCall, Backend};

use self::log::EventKind;
pub(crate) use self::log::EventLog;
use super::audit::parse_cursor;
use crate::data::scan;
use crate::problem::{Problem, excerpt};
use crate::request::context::ApiContext;
use crate::request::query::Query;

/// The time for a peer's page.
const PEER_TIMEOUT: Duration = Duration::from_secs(2);

/// Answers `GET /v1/events?cursor=&limit=&region=&kind=`.
pub(crate) async fn list(
    cx: &ApiContext,
    query: Query<'_>,
    log: &EventLog,
    backend: impl Backend,
) -> Result<HttpResponse, Problem> {
    let own = cx.region.name();
    let limit = scan::limit(query)?;
    let cursor = query.non_empty("cursor")?;
    cursor.as_deref().map(parse_cursor).transpose()?;
    let kind = query.non_empty("kind")?.as_deref().map(EventKind::parse).transpose()?;
    let mut regions: Vec<_> =
        cx.region.cluster().links().iter().map(|link| link.peer).chain([own]).collect();
    if let Some(name) = query.non_empty("region")? {
        regions.retain(|region| region.as_str() == name);
        regions.first().ok_or_else(|| Problem::NoSuchMember { name: excerpt(&name) })?;
    }
    let ask = async |region: RegionId| {
        if region == own {
            return Ok(EventsBody {
                events: log.read(kind, cursor.as_deref(), limit + 1),
                ..EventsBody::default()
            });
        }
        let kind = kind.map_or("", EventKind::name);
        let cursor = cursor.as_deref().unwrap_or_default();
        let target =
            format!("/v1/events?region={region}&kind={kind}&limit={limit}&cursor={cursor}");
        let reply =
            backend.call(AdminCall::get(target).at(region.as_str()).timeout(PEER_TIMEOUT)).await?;
        serde_json::from_slice(&reply.body)
            .map_err(|_| format!("the region answered with status {}", reply.status))
    };
    let mut body = EventsBody::default();
    let mut has_more = false;
    for (region, page) in regions.iter().zip(join_all(regions.iter().copied().map(ask)).await) {
        match page {
            Ok(page) => {
                has_more |= page.next.is_some();
                body.events.extend(page.events);
            }
            Err(reason) => {
                body.unreachable.push(UnreachableRegionBody { region: region.to_string(), reason });
            }
        }
    }
    has_more |= body.events.len() > limit;
    body.events.sort_by(|one, other| other.id.cmp(&one.id));
    body.events.truncate(limit);
    body.next = body.events.last().filter(|_| has_more).map(|last| last.id.clone());
    Ok(cx.responses.serialize(StatusCode::OK, &body))
}
