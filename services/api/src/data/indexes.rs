//! This handler lists a table's indexes, and how far this region has built each.

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use serde::Serialize;
use tombolo_actors::find_table;
use tombolo_datatypes::Pointer;
use tombolo_replication::access::Scope;

use crate::problem::Problem;
use crate::request::ApiRequest;
use crate::request::context::ApiContext;

/// A table's indexes in this region.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema), schema(as = Indexes))]
pub(crate) struct IndexesBody<'a> {
    indexes: Vec<IndexStatus<'a>>,
}

/// An index and its progress.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct IndexStatus<'a> {
    name: &'a str,
    /// The JSON pointers of the indexed fields, in the order in which they sort.
    fields: Vec<&'a str>,
    state: IndexState,
    /// The items that the build has read. It is null for a token that may neither monitor nor read all keys.
    #[cfg_attr(test, schema(required))]
    items_done: Option<u64>,
    /// The items that the build must read, if that is known and `items_done` is shown.
    #[cfg_attr(test, schema(required))]
    items_total: Option<u64>,
}

/// An index answers queries once it is ready.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
enum IndexState {
    Building,
    Ready,
}

/// Answers `GET /v1/tables/{table}/indexes`.
pub(crate) fn list(cx: &ApiContext, request: &ApiRequest<'_>) -> Result<HttpResponse, Problem> {
    let view = cx.region.view();
    let name = request.name()?;
    let grant = request.context.grant();
    let table = find_table(&view, &name)?;
    let may_count = grant.scopes.allows(Scope::Monitor) || grant.may_read(&name, "");
    let indexes = table.shape.schema.indexes.iter().map(|(name, index)| {
        let progress = view.index_progress(&table.id, name);
        let is_ready = progress.as_ref().is_some_and(|it| it.is_ready);
        let (done, total) = progress.map_or((0, None), |it| (it.items_done, it.items_total));
        IndexStatus {
            name,
            fields: index.fields.iter().map(Pointer::as_str).collect(),
            state: if is_ready { IndexState::Ready } else { IndexState::Building },
            items_done: may_count.then_some(done),
            items_total: total.filter(|_| may_count),
        }
    });
    Ok(cx.responses.serialize(StatusCode::OK, &IndexesBody { indexes: indexes.collect() }))
}
