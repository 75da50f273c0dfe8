//! These handlers read items from the region's current view and write them through its leader.

use actix_web::HttpResponse;
use actix_web::http::{Method, StatusCode};
use tombolo_actors::{ConfirmedWrite, Served, SubmitError};
use tombolo_datatypes::{JsonText, Operation};
use tombolo_replication::ItemKey;
use tombolo_replication::leader::{Condition, ItemCommand, WriteRefusal};

use crate::data::item_json;
use crate::data::item_json::Version;
use crate::data::tables;
use crate::http::reply::{set_acks, with_etag, with_region_scope};
use crate::problem::Problem;
use crate::request::ApiRequest;
use crate::request::body::{Media, read_json};
use crate::request::conditions;
use crate::request::context::ApiContext;
use crate::request::forwarding::{coordinator, from_forward_reply};
use crate::request::patch;

/// Answers `GET` of an item.
pub(crate) async fn get(
    cx: &ApiContext,
    request: &mut ApiRequest<'_>,
) -> Result<HttpResponse, Problem> {
    let (key, name) = (request.key()?, request.name()?);
    let guarantees = request.read_guarantees(cx)?;
    let condition = conditions::for_read(request.headers)?;

    let version = condition.as_ref().and_then(Condition::named);
    let read = coordinator(cx, request, guarantees, &[])
        .read(Some(&name), Some(&key), version.as_ref())
        .await?;
    let view = match read {
        Served::Here(view) => view,
        Served::Elsewhere(reply) => return Ok(from_forward_reply(cx, reply)),
    };
    let table = tables::find(&view, name)?;
    let item = ItemKey { table: table.id, key };
    let state = view.get(&item)?.ok_or(Problem::NoSuchItem)?;
    // The session records deletions too, so that the item cannot reappear.
    request.client.session.record_read(state.context());
    let resolver = table.shape.resolver.resolver();
    let (visible, version) = (resolver.visible(&state), Version::from_state(&state, resolver)?);
    let body = item_json::read(&item.key, visible, &version).ok_or(Problem::NoSuchItem)?;
    if let Some(Condition::Versions(versions)) = &condition {
        let horizon = view.catalog().horizon_in(&item.table);
        if !versions.iter().any(|version| state.has_version(version, horizon)) {
            return Err(SubmitError::Refused(WriteRefusal::VersionMismatch).into());
        }
    }

    let is_cached = conditions::is_not_modified(request.headers, &version.text);
    let responses = &cx.responses;
    let reply =
        if is_cached { responses.not_modified() } else { responses.json(StatusCode::OK, body) };
    let reply = with_etag(reply, &version.text);
    Ok(if is_cached || condition.is_some() { with_region_scope(reply) } else { reply })
}

/// Answers `PUT`, `PATCH` and `DELETE` of an item.
pub(crate) async fn write(
    cx: &ApiContext,
    request: &mut ApiRequest<'_>,
) -> Result<HttpResponse, Problem> {
    let ApiRequest { method, headers, span, .. } = *request;
    let (key, name) = (request.key()?, request.name()?);
    let guarantees = request.write_guarantees(cx)?;
    let condition = conditions::for_write(headers)?;
    let sent = read_body(cx, request).await?;
    let body = sent.as_ref().map_or(&[][..], |sent| sent.as_str().as_bytes());
    let identity = request.identity(body)?;

    let mut coordinator = coordinator(cx, request, guarantees, body);
    let version = condition.as_ref().and_then(Condition::named);
    if let Some(reply) = coordinator.prepare_write(Some(&name), version.as_ref()).await? {
        return Ok(from_forward_reply(cx, reply));
    }
    let (table, data_type) =
        tables::find(&cx.region.view(), name).map(|table| (table.id, table.shape.data_type))?;
    let operation = match (method, &sent) {
        (&Method::PUT, Some(value)) => Operation::Put(value.clone()),
        (&Method::PATCH, Some(text)) => {
            if Media::declared(headers) == Media::MergePatch {
                let operation = "JSON merge patch".to_owned();
                return Err(Problem::WrongOperation { data_type, operation });
            }
            patch::parse(text, data_type)?
        }
        _ => Operation::Delete,
    };
    let item = ItemKey { table, key };
    let is_conditional = condition.is_some();
    let command =
        ItemCommand { condition, request: identity, span, ..ItemCommand::new(item, operation) };
    let written = match coordinator.write(command).await? {
        Served::Here(written) => written,
        Served::Elsewhere(reply) => return Ok(from_forward_reply(cx, reply)),
    };
    drop(coordinator);

    request.times = written.answer.times;
    let reply = reply(cx, &written, method)?;
    Ok(if is_conditional { with_region_scope(reply) } else { reply })
}

/// Reads the body of a `PUT` or a `PATCH`. A `PATCH` must declare its media type.
async fn read_body(
    cx: &ApiContext,
    request: &mut ApiRequest<'_>,
) -> Result<Option<JsonText>, Problem> {
    match (request.method, Media::declared(request.headers)) {
        (&Method::DELETE, _) => Ok(None),
        (_, Media::Json)
        | (&Method::PUT, Media::Undeclared)
        | (&Method::PATCH, Media::MergePatch) => {
            read_json(request.headers, &mut request.payload, cx.body_limits).await.map(Some)
        }
        _ => Err(Media::refused()),
    }
}

fn reply(
    cx: &ApiContext,
    written: &ConfirmedWrite,
    method: &Method,
) -> Result<HttpResponse, Problem> {
    let (answer, responses) = (&written.answer, &cx.responses);
    let version = Version::new(answer.context(), answer.conflicts())?;
    let key = &answer.item.key;
    let visible = || item_json::with_value(key, answer.shown(), &version);
    let reply = match *method {
        Method::PUT => {
            let status = if answer.existed { StatusCode::OK } else { StatusCode::CREATED };
            // The written value may not be the winning one.
            let body = if answer.returns_value { visible() } else { None };
            let body = body.unwrap_or_else(|| item_json::version_only(key, &version));
            with_etag(responses.json(status, body), &version.text)
        }
        Method::PATCH => {
            let body = visible().ok_or(Problem::NoSuchItem)?;
            with_etag(responses.json(StatusCode::OK, body), &version.text)
        }
        _ => responses.no_content(),
    };
    Ok(acknowledge(cx, written, reply))
}

/// Adds `Tombolo-Acks`, the regions that hold the write durably.
pub(crate) fn acknowledge(
    cx: &ApiContext,
    written: &ConfirmedWrite,
    reply: HttpResponse,
) -> HttpResponse {
    let mut reply = cx.responses.with_local_ack(reply);
    if let Some(holders) = &written.holders {
        set_acks(&mut reply, holders);
    }
    reply
}
