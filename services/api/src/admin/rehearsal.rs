//! This handler shows what a function would make of a table's concurrent writes.

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use serde::Serialize;
use serde_json::value::RawValue;
use tombolo_actors::Rehearsed;
use tombolo_replication::Key;
use tombolo_replication::request::ItemValue;

use crate::data::conflicts::raw;
use crate::data::scan;
use crate::problem::Problem;
use crate::request::ApiRequest;
use crate::request::context::ApiContext;

/// A page of the items that have concurrent writes. It may be empty before the end.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema), schema(as = Rehearsal))]
pub(crate) struct RehearsalBody<'a> {
    items: Vec<RehearsedBody<'a>>,
    /// The `after` of the next page; null on the last page.
    #[cfg_attr(test, schema(required))]
    next: Option<&'a str>,
}

/// An item as readers see it now, and as they would see it.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema), schema(as = RehearsedItem))]
struct RehearsedBody<'a> {
    key: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Value, required = false))]
    now: Option<&'a RawValue>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[cfg_attr(test, schema(value_type = Vec<Value>, required = false))]
    now_siblings: Vec<&'a RawValue>,
    /// True if a deletion wins, or the winning value has expired.
    #[serde(skip_serializing_if = "core::ops::Not::not")]
    #[cfg_attr(test, schema(required = false))]
    now_deleted: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Value, required = false))]
    would_be: Option<&'a RawValue>,
    /// The values that the function would leave to people.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[cfg_attr(test, schema(value_type = Vec<Value>, required = false))]
    would_be_siblings: Vec<&'a RawValue>,
    /// The reason why the function has no result.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(nullable = false))]
    error: Option<&'a str>,
}

/// Answers `POST /v1/tables/{table}/rehearsal?after=&limit=`.
pub(crate) async fn post(
    cx: &ApiContext,
    request: &mut ApiRequest<'_>,
) -> Result<HttpResponse, Problem> {
    let name = request.name()?;
    let limit = scan::limit(request.query())?;
    let after = request.query().non_empty("after")?.map(|key| Key::new(&key)).transpose()?;
    let source = request.javascript(cx).await?;
    let page = request.client(cx, &[]).rehearse(&name, &source, after, limit).await?;
    let items = page.items.iter().map(RehearsedBody::new).collect();
    let body = RehearsalBody { items, next: page.next.as_ref().map(Key::as_str) };
    Ok(cx.responses.serialize(StatusCode::OK, &body))
}

impl<'a> RehearsedBody<'a> {
    fn new(item: &'a Rehearsed) -> Self {
        let (now, now_siblings) = shown(item.now.as_ref());
        let (would_be, would_be_siblings) = shown(item.would_be.iter().flatten().next());
        Self {
            key: item.key.as_str(),
            now,
            now_siblings,
            now_deleted: item.now.is_none(),
            would_be,
            would_be_siblings,
            error: item.would_be.as_ref().err().map(|error| error.0.as_str()),
        }
    }
}

/// Returns a register's one value, or its siblings.
fn shown(value: Option<&ItemValue>) -> (Option<&RawValue>, Vec<&RawValue>) {
    match value {
        Some(ItemValue::Json(text, _)) => (raw(text), Vec::new()),
        Some(ItemValue::Siblings(values)) => {
            (None, values.iter().filter_map(|(text, _)| raw(text)).collect())
        }
        _ => (None, Vec::new()),
    }
}
