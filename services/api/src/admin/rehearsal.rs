//! This handler shows what a function would make of a table's concurrent writes.

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use serde_json::value::RawValue;
use tombolo_bodies::resolvers::{RehearsalBody, RehearsedItemBody};
use tombolo_region::Rehearsed;
use tombolo_replication::Key;
use tombolo_replication::request::ItemValue;

use crate::data::conflicts::raw;
use crate::data::scan;
use crate::problem::Problem;
use crate::request::ApiRequest;
use crate::request::context::ApiContext;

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
    let items = page.items.iter().map(item_body).collect();
    let body = RehearsalBody { items, next: page.next.map(|key| key.as_str().to_owned()) };
    Ok(cx.responses.serialize(StatusCode::OK, &body))
}

fn item_body(item: &Rehearsed) -> RehearsedItemBody<&RawValue> {
    let (now, now_siblings) = shown(item.now.as_ref());
    let (would_be, would_be_siblings) = shown(item.would_be.iter().flatten().next());
    RehearsedItemBody {
        key: item.key.as_str().to_owned(),
        now,
        now_siblings,
        now_deleted: item.now.is_none(),
        would_be,
        would_be_siblings,
        error: item.would_be.as_ref().err().map(|error| error.0.clone()),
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
