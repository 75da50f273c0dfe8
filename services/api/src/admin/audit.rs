//! This handler merges the audit logs of all regions, the newest entry first.
//!
//! Each region keeps its own log. A cursor is the time and the region of the last entry, so it works anywhere.

use core::time::Duration;
use std::sync::Arc;

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use futures_util::future::join_all;
use tombolo_bodies::audit::{AuditBody, AuditEntryBody};
use tombolo_causality::RegionId;
use tombolo_protocol::DecodeError;
use tombolo_region::ForwardRequest;
use tombolo_region::host::permits::run_blocking;
use tombolo_storage::StorageError;
use tombolo_storage::audit::AuditEntry;

use crate::data::scan;
use crate::http::rfc3339;
use crate::problem::{Problem, excerpt};
use crate::request::ApiRequest;
use crate::request::context::ApiContext;

/// The time for a peer's page.
const PEER_TIMEOUT: Duration = Duration::from_secs(3);

/// Answers `GET /v1/audit?cursor=&limit=&region=`.
pub(crate) async fn list(
    cx: &ApiContext,
    request: &ApiRequest<'_>,
) -> Result<HttpResponse, Problem> {
    let query = request.query();
    let own = cx.region.name();
    let limit = scan::limit(query)?;
    let cursor = query.non_empty("cursor")?;
    let cursor = cursor.as_deref().map(parse_cursor).transpose()?;
    let mut regions: Vec<_> =
        cx.region.cluster().links().iter().map(|link| link.peer).chain([own]).collect();
    if let Some(name) = query.non_empty("region")? {
        regions.retain(|region| region.as_str() == name);
        regions.first().ok_or_else(|| Problem::NoSuchMember { name: excerpt(&name) })?;
    }
    let ask = async |region| {
        if region == own {
            read(cx, cursor, limit).await.map(Some)
        } else {
            Ok(ask_peer(cx, region, cursor, limit).await)
        }
    };
    let pages = join_all(regions.iter().copied().map(ask)).await;
    let mut entries = Vec::new();
    let mut unreachable = Vec::new();
    let mut has_more = false;
    for (region, page) in regions.iter().zip(pages) {
        match page? {
            Some(page) => {
                has_more |= page.next.is_some();
                entries.extend(page.entries);
            }
            None => unreachable.push(region.to_string()),
        }
    }
    entries.sort_by(|one, other| other.id.cmp(&one.id));
    Ok(cx.responses.serialize(StatusCode::OK, &page_of(entries, limit, has_more, unreachable)))
}

fn page_of(
    mut entries: Vec<AuditEntryBody>,
    limit: usize,
    has_more: bool,
    unreachable: Vec<String>,
) -> AuditBody {
    let has_more = has_more || entries.len() > limit;
    entries.truncate(limit);
    let next = entries.last().filter(|_| has_more).map(|last| last.id.clone());
    AuditBody { entries, next, unreachable }
}

type LogCursor = (u64, RegionId);

/// Returns a text that sorts as the cursor does.
pub(super) fn encode_cursor((at_us, region): LogCursor) -> String {
    format!("{at_us:016x}-{region}")
}

pub(super) fn parse_cursor(text: &str) -> Result<LogCursor, Problem> {
    let parts = text.split_once('-');
    let cursor =
        parts.and_then(|(at, region)| u64::from_str_radix(at, 16).ok().zip(region.parse().ok()));
    let cursor = cursor.filter(|cursor| encode_cursor(*cursor) == text);
    cursor.ok_or(Problem::BadCursor(DecodeError::Malformed { what: "cursor" }))
}

async fn read(
    cx: &ApiContext,
    cursor: Option<LogCursor>,
    limit: usize,
) -> Result<AuditBody, Problem> {
    let audit = Arc::clone(cx.region.access().audit());
    let region = cx.region.name();
    let before_us =
        cursor.map_or(u64::MAX, |(at_us, last)| at_us.saturating_add((region < last).into()));
    let permit = cx.audit_permits.acquire().await?;
    let entries = run_blocking(permit, move || audit.read(before_us, limit + 1)).await?;
    let entry = |AuditEntry { at_us, who, action, target, outcome }| {
        let id = encode_cursor((at_us, region));
        let at = rfc3339::text(at_us / 1_000);
        AuditEntryBody { id, at, region: region.to_string(), who, action, target, outcome }
    };
    let entries = entries.map_err(StorageError::Disk)?.into_iter().map(entry).collect();
    Ok(page_of(entries, limit, false, Vec::new()))
}

async fn ask_peer(
    cx: &ApiContext,
    peer: RegionId,
    cursor: Option<LogCursor>,
    limit: usize,
) -> Option<AuditBody> {
    let cursor = cursor.map(encode_cursor).unwrap_or_default();
    let request = ForwardRequest {
        method: "GET".to_owned(),
        target: format!("/v1/audit?region={peer}&limit={limit}&cursor={cursor}"),
        headers: Vec::new(),
        body: Vec::new(),
        timeout: PEER_TIMEOUT,
    };
    let reply =
        cx.region.peers().inspect(peer, request).await.ok().filter(|reply| reply.status == 200)?;
    serde_json::from_slice(&reply.body).ok()
}
