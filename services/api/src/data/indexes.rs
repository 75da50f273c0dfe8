//! This handler lists a table's indexes, and how far this region has built each.

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use tombolo_bodies::tables::{IndexState, IndexStatusBody, IndexesBody};
use tombolo_region::find_table;
use tombolo_replication::access::Scope;

use crate::problem::Problem;
use crate::request::ApiRequest;
use crate::request::context::ApiContext;

/// Answers `GET /v1/tables/{table}/indexes`.
pub(crate) fn list(cx: &ApiContext, request: &ApiRequest<'_>) -> Result<HttpResponse, Problem> {
    let view = cx.region.data().view();
    let name = request.name()?;
    let grants = request.context.grants();
    let table = find_table(&view, &name)?;
    let may_count = grants.allows_some_key(Scope::Monitor, &name) || grants.may_read(&name, "");
    let indexes = table.shape.schema.indexes.iter().map(|(name, index)| {
        let progress = view.index_progress(&table.id, name);
        let is_ready = progress.as_ref().is_some_and(|it| it.is_ready);
        let (done, total) = progress.map_or((0, None), |it| (it.items_done, it.items_total));
        let state = if is_ready { IndexState::Ready } else { IndexState::Building };
        IndexStatusBody {
            name: name.clone(),
            fields: index.fields.iter().map(|field| field.as_str().to_owned()).collect(),
            state: state.word().to_owned(),
            items_done: may_count.then_some(done),
            items_total: total.filter(|_| may_count),
        }
    });
    Ok(cx.responses.serialize(StatusCode::OK, &IndexesBody { indexes: indexes.collect() }))
}
