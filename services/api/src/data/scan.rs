//! A scan lists a table's items in key order, a page at a time.
//!
//! A page is read from one view on a blocking thread. It ends at the requested limit, [`PAGE_BYTES_MAX`] or
//! [`ROWS_MAX`], so only a missing cursor marks the last page. A cursor is just a position: the server keeps
//! no state between pages, and each page reads the current view.

mod page;

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use tombolo_actors::Served;
use tombolo_protocol::{ScanCursor, decode_cursor};
use tombolo_storage::KeyRange;

use self::page::{Bounds, page};
use crate::data::tables;
use crate::problem::Problem;
use crate::request::ApiRequest;
use crate::request::context::ApiContext;
use crate::request::forwarding::{coordinator, from_forward_reply};
use crate::request::permits::run_blocking;
use crate::request::query::Query;

const LIMIT_DEFAULT: usize = 100;
const LIMIT_MAX: u64 = 1_000;
/// The largest page, unless its first item alone is larger.
const PAGE_BYTES_MAX: usize = 4 << 20;
/// The most rows that one call examines, including tombstones.
const ROWS_MAX: usize = 4_096;

/// Answers `GET /v1/tables/{table}/items?prefix=&from=&to=&cursor=&limit=`.
pub(crate) async fn list(
    cx: &ApiContext,
    request: &mut ApiRequest<'_>,
) -> Result<HttpResponse, Problem> {
    let query = request.query();
    let (range, cursor) = (range(query)?, cursor(query)?);
    let bounds = Bounds { items: limit(query)?, bytes: PAGE_BYTES_MAX, rows: ROWS_MAX };
    let requested = request.read_guarantees(cx)?;
    let name = request.name()?;
    let read = coordinator(cx, request, requested, &[]).read(Some(&name), None, None).await?;
    let view = match read {
        Served::Here(view) => view,
        Served::Elsewhere(reply) => return Ok(from_forward_reply(cx, reply)),
    };
    let table = tables::find(&view, name)?.clone();
    let permit = cx.scan_permits.acquire().await?;
    // The session records the whole view, so that deleted items cannot reappear.
    request.client.session.record_read(view.vector());
    let range = match cursor {
        Some(cursor) if !cursor.belongs_to(&table.id) => return Err(Problem::ForeignCursor),
        Some(cursor) => range.after(cursor.into_position()),
        None => range,
    };
    let body = run_blocking(permit, move || page(&view, &table, &range, bounds)).await??;
    Ok(cx.responses.json(StatusCode::OK, body))
}

fn range(query: Query<'_>) -> Result<KeyRange, Problem> {
    let mut range = KeyRange::all();
    if let Some(prefix) = query.get("prefix")? {
        range = range.with_prefix(prefix);
    }
    if let Some(from) = query.get("from")? {
        range = range.starting_at(from);
    }
    if let Some(to) = query.non_empty("to")? {
        range = range.before(to);
    }
    Ok(range)
}

fn cursor(query: Query<'_>) -> Result<Option<ScanCursor>, Problem> {
    let encoded = query.non_empty("cursor")?;
    encoded.map(|text| decode_cursor(&text)).transpose().map_err(Problem::BadCursor)
}

fn limit(query: Query<'_>) -> Result<usize, Problem> {
    let Some(limit) = query.number("limit")? else { return Ok(LIMIT_DEFAULT) };
    let limit = usize::try_from(limit).ok().filter(|_| (1..=LIMIT_MAX).contains(&limit));
    limit.ok_or_else(|| Problem::BadParameter {
        name: "limit",
        detail: format!("expected a number from 1 to {LIMIT_MAX}"),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn requested(query: &str) -> Option<usize> {
        limit(Query(query)).ok()
    }

    #[test]
    fn the_limit_is_1_to_1000_and_defaults_to_100() {
        assert_eq!(requested(""), Some(100));
        assert_eq!(requested("limit=1"), Some(1));
        assert_eq!(requested("limit=1000"), Some(1_000));
        for query in ["limit=0", "limit=1001", "limit=", "limit=-1", "limit=18446744073709551615"] {
            assert_eq!(requested(query), None, "{query}");
        }
    }

    #[test]
    fn empty_parameters_bound_nothing() {
        assert_eq!(range(Query("prefix=&from=&to=&cursor=")).unwrap(), KeyRange::all());
        assert_eq!(cursor(Query("cursor=")).unwrap(), None);
        assert!(matches!(cursor(Query("cursor=x")), Err(Problem::BadCursor(_))));
    }
}
