//! This handler lists a table's items, a page at a time: `{"items":[…],"next":"…"|null}`.

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use tombolo_protocol::{Page, ScanCursor, ScanRange, decode_cursor, encode_cursor, encode_version};

use crate::data::item_json;
use crate::problem::Problem;
use crate::request::ApiRequest;
use crate::request::context::ApiContext;
use crate::request::query::Query;

const LIMIT_DEFAULT: usize = 100;
const LIMIT_MAX: u64 = 1_000;

/// Answers `GET /v1/tables/{table}/items?prefix=&from=&to=&cursor=&limit=`.
pub(crate) async fn list(
    cx: &ApiContext,
    request: &mut ApiRequest<'_>,
) -> Result<HttpResponse, Problem> {
    let range = range(request.query())?;
    let guarantees = request.read_guarantees(cx)?;
    let name = request.name()?;
    let Page { items, next } = request.client(cx, &[]).scan(&name, &range, guarantees).await?;

    let mut body = b"{\"items\":[".to_vec();
    for (nth, item) in items.iter().enumerate() {
        if nth > 0 {
            body.push(b',');
        }
        item_json::add_read(&mut body, item, &encode_version(&item.version)?);
    }
    let next =
        next.map_or_else(|| "null".to_owned(), |next| format!("\"{}\"", encode_cursor(&next)));
    body.extend_from_slice(format!("],\"next\":{next}}}").as_bytes());
    Ok(cx.responses.json(StatusCode::OK, body))
}

fn range(query: Query<'_>) -> Result<ScanRange, Problem> {
    Ok(ScanRange {
        prefix: query.get("prefix")?.unwrap_or_default().into_owned(),
        from: query.get("from")?.unwrap_or_default().into_owned(),
        to: query.non_empty("to")?.map(String::from),
        cursor: cursor(query)?,
        limit: limit(query)?,
    })
}

fn cursor(query: Query<'_>) -> Result<Option<ScanCursor>, Problem> {
    let encoded = query.non_empty("cursor")?;
    encoded.map(|text| decode_cursor(&text)).transpose().map_err(Problem::BadCursor)
}

pub(crate) fn limit(query: Query<'_>) -> Result<usize, Problem> {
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
        assert_eq!(
            range(Query("prefix=&from=&to=&cursor=")).unwrap(),
            ScanRange { limit: LIMIT_DEFAULT, ..ScanRange::default() }
        );
        assert_eq!(cursor(Query("cursor=")).unwrap(), None);
        assert!(matches!(cursor(Query("cursor=x")), Err(Problem::BadCursor(_))));
    }
}
