//! This handler restores, dismisses or reopens a conflict by a command on its item.
//!
//! It tries the item that `table` and `key` name, then searches all conflicts, one search at a time. A
//! repeated idempotent request skips the search, because its conflict may be gone.

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use tombolo_actors::{ConfirmedWrite, Served};
use tombolo_datatypes::{Operation, SettleAction, Settlement};
use tombolo_protocol::encode_version;
use tombolo_replication::leader::{Condition, ItemCommand};
use tombolo_replication::{ConflictId, ItemKey, Key};

use super::ConflictBody;
use super::page::{self, FoundConflict};
use crate::data::items;
use crate::http::reply::{with_etag, with_region_scope};
use crate::http::route::ConflictAction;
use crate::problem::Problem;
use crate::request::ApiRequest;
use crate::request::conditions;
use crate::request::context::ApiContext;
use crate::request::forwarding::{coordinator, from_forward_reply};
use crate::request::permits::run_blocking;
use crate::request::query::Query;

/// Answers `POST /v1/conflicts/{id}/{action}` with the updated record.
pub(crate) async fn settle(
    cx: &ApiContext,
    request: &mut ApiRequest<'_>,
    id: &str,
    action: ConflictAction,
) -> Result<HttpResponse, Problem> {
    let guarantees = request.write_guarantees(cx)?;
    let condition = conditions::for_write(request.headers)?;
    let identity = request.identity(&[])?;
    let id: ConflictId = id.parse().map_err(|_| Problem::NoSuchConflict)?;
    let (query, span) = (request.query(), request.span);
    let mut coordinator = coordinator(cx, request, guarantees, &[]);
    let version = condition.as_ref().and_then(Condition::named);
    if let Some(reply) = coordinator.prepare_write(None, version.as_ref()).await? {
        return Ok(from_forward_reply(cx, reply));
    }
    let is_conditional = condition.is_some();
    let recalled = match identity {
        Some(identity) => coordinator.recall(identity).await?,
        None => None,
    };
    let confirmed = if let Some(confirmed) = recalled {
        confirmed
    } else {
        let found = find(cx, id, query).await?;
        let operation = Operation::Settle(Settlement {
            element: found.record.element,
            dot: found.record.lost.written.dot,
            action: action.settle_action(),
        });
        let item = ItemKey { table: found.table.id, key: found.key };
        let command =
            ItemCommand { condition, request: identity, span, ..ItemCommand::new(item, operation) };
        match coordinator.write(command).await? {
            Served::Here(written) => written,
            Served::Elsewhere(reply) => return Ok(from_forward_reply(cx, reply)),
        }
    };
    drop(coordinator);
    request.times = confirmed.answer.times;
    let reply = answer(cx, &confirmed)?;
    Ok(if is_conditional { with_region_scope(reply) } else { reply })
}

async fn find(cx: &ApiContext, id: ConflictId, query: Query<'_>) -> Result<FoundConflict, Problem> {
    // Earlier releases ignored `table` and `key` here, so a wrong hint is no error.
    let key = query.key().ok().flatten().and_then(|key| Key::new(&key).ok());
    if let (Ok(Some(table)), Some(key)) = (query.non_empty("table"), key) {
        let view = cx.region.view();
        if let Some(found) = page::find(&view, id, view.catalog().by_name(&table), Some(&key))? {
            return Ok(found);
        }
    }
    let permit = cx.conflict_search_permits.acquire().await?;
    let view = cx.region.view();
    let found = run_blocking(permit, move || page::find(&view, id, None, None)).await??;
    found.ok_or(Problem::NoSuchConflict)
}

impl ConflictAction {
    fn settle_action(self) -> SettleAction {
        match self {
            Self::Restore => SettleAction::Restore,
            Self::Undo => SettleAction::Undo,
            Self::Dismiss => SettleAction::Dismiss,
        }
    }
}

fn answer(cx: &ApiContext, confirmed: &ConfirmedWrite) -> Result<HttpResponse, Problem> {
    let view = cx.region.view();
    let ItemKey { table, key } = &confirmed.answer.item;
    let (table, record) = (view.catalog().by_id(table), &confirmed.answer.settled);
    // The table may have been dropped since.
    let (Some(table), Some(record)) = (table, record) else { return Err(Problem::NoSuchConflict) };
    let record = ConflictBody::new(table.name.as_str(), key.as_str(), record);
    let reply = cx.responses.serialize(StatusCode::OK, &record);
    let reply = with_etag(reply, &encode_version(confirmed.answer.context())?);
    Ok(items::acknowledge(cx, confirmed, reply))
}
