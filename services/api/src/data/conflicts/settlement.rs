//! This handler restores, dismisses or reopens a conflict by a command on its item.
//!
//! It tries the item that `table` and `key` name, then searches all conflicts, one search at a time. A
//! repeated idempotent request skips the search, because its conflict may be gone.

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use tombolo_datatypes::{Operation, SettleAction, Settlement};
use tombolo_region::host::permits::run_blocking;
use tombolo_region::host::reads::read_item;
use tombolo_replication::access::Grants;
use tombolo_replication::leader::Condition;
use tombolo_replication::request::{ItemWrite, Ttl, WriteOptions, Written, WrittenItem};
use tombolo_replication::{ConflictId, ItemKey, Key};

use super::conflict_body;
use super::page::{self, FoundConflict};
use crate::data::items;
use crate::data::versions::VersionEncoder;
use crate::http::reply::{with_etag, with_region_scope};
use crate::http::route::Variable;
use crate::problem::Problem;
use crate::request::ApiRequest;
use crate::request::conditions;
use crate::request::context::ApiContext;
use crate::request::query::Query;

/// Answers `POST /v1/conflicts/{id}/{action}` with the updated record.
pub(crate) async fn settle(
    cx: &ApiContext,
    request: &mut ApiRequest<'_>,
    action: SettleAction,
) -> Result<HttpResponse, Problem> {
    let guarantees = request.write_guarantees(cx)?;
    let condition = conditions::for_write(request.headers)?;
    let identity = request.identity(cx, &[])?;
    let id = request.path_value(Variable::Conflict).ok_or(Problem::NoSuchConflict)?;
    let id: ConflictId = id.parse().map_err(|_| Problem::NoSuchConflict)?;
    let query = request.query();
    let span = request.span;
    let grants = request.context.grants().clone();
    let mut client = request.client(cx, &[]);
    let version = condition.as_ref().and_then(Condition::named);
    client.catch_up_as(identity, None, version.as_ref(), guarantees).await?;
    let is_conditional = condition.is_some();
    let recalled = match identity {
        Some(identity) => client.recall(identity, guarantees).await?,
        None => None,
    };
    let written = if let Some(written) = recalled {
        written
    } else {
        let found = find(cx, grants, id, query).await?;
        let operation = Operation::Settle(Settlement {
            element: found.record.element,
            dot: found.record.lost.written.dot,
            action,
        });
        let table = found.table.name.as_str().to_owned();
        let write = ItemWrite { table, key: found.key, operation, condition, ttl: Ttl::Unnamed };
        client
            .write(
                &[write],
                &WriteOptions { guarantees, identity, span, ..WriteOptions::default() },
            )
            .await?
    };
    drop(client);
    let versions = VersionEncoder::new(&cx.region, &request.context);
    let reply = items::acknowledge(cx, request, &written, answer(cx, &versions, &written)?);
    Ok(if is_conditional { with_region_scope(reply) } else { reply })
}

async fn find(
    cx: &ApiContext,
    grants: Grants,
    id: ConflictId,
    query: Query<'_>,
) -> Result<FoundConflict, Problem> {
    let expiry_ms = cx.region.data().expiry_ms();
    // Earlier releases ignored `table` and `key` here, so a wrong hint is no error.
    let key = query.key().ok().flatten().and_then(|key| Key::stored(&key).ok());
    if let (Ok(Some(table)), Some(key)) = (query.non_empty("table"), key) {
        let view = cx.region.data().view();
        let table = view.catalog().by_name(&table);
        // The search finds the item in memory for as long as it is held here.
        let _state = match table {
            Some(table) => read_item(&view, &ItemKey { table: table.id, key: key.clone() }).await?,
            None => None,
        };
        if let Some(found) = page::find(&view, &grants, id, table, Some(&key), expiry_ms)? {
            return Ok(found);
        }
    }
    let permit = cx.conflict_search_permits.acquire().await?;
    let view = cx.region.data().view();
    let found = run_blocking(permit, move || page::find(&view, &grants, id, None, None, expiry_ms))
        .await??;
    found.ok_or(Problem::NoSuchConflict)
}

fn answer(
    cx: &ApiContext,
    versions: &VersionEncoder,
    written: &Written,
) -> Result<HttpResponse, Problem> {
    let [WrittenItem { item, settled: Some(record), .. }] = written.items.as_slice() else {
        return Err(Problem::NoSuchConflict);
    };
    let view = cx.region.data().view();
    // The table may have been dropped since.
    let table = view.catalog().by_id(&item.id.table).ok_or(Problem::NoSuchConflict)?;
    let record = conflict_body(table, item.id.key.as_str(), record);
    let reply = cx.responses.serialize(StatusCode::OK, &record);
    Ok(with_etag(reply, &versions.encode(&item.version)?))
}
