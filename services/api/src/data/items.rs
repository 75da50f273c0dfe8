//! These handlers translate requests on one item into calls of a [`Client`].

use actix_web::HttpResponse;
use actix_web::http::header::HeaderMap;
use actix_web::http::{Method, StatusCode};
use tombolo_datatypes::{JsonText, Operation};
use tombolo_region::Client;
use tombolo_replication::leader::Condition;
use tombolo_replication::request::{ItemWrite, Returns, Ttl, WriteOptions, Written, WrittenItem};

use crate::data::form::Form;
use crate::data::item_json;
use crate::data::versions::VersionEncoder;
use crate::http::reply::{set_acks, set_current_value, set_minimal, with_etag, with_region_scope};
use crate::problem::Problem;
use crate::request::body::{Media, parse_aside, parse_json};
use crate::request::context::ApiContext;
use crate::request::{ApiRequest, conditions, patch, preferences, ttl};

/// Answers `GET` of an item.
pub(crate) async fn get(
    cx: &ApiContext,
    request: &mut ApiRequest<'_>,
) -> Result<HttpResponse, Problem> {
    let key = request.key(cx)?;
    let name = request.name()?;
    let guarantees = request.read_guarantees(cx)?;
    let condition = conditions::for_read(request.headers)?;
    let item = request.client(cx, &[]).get(&name, &key, condition.as_ref(), guarantees).await?.item;
    if item.value.is_none() {
        return Err(Problem::NoSuchItem);
    }

    let version = VersionEncoder::new(&cx.region, &request.context).encode(&item.version)?;
    // A new function changes a value and leaves its version.
    let has_function = || {
        let view = cx.region.data().view();
        view.catalog().by_name(&name).is_some_and(|it| it.shape.schema.function.is_some())
    };
    let is_cached = conditions::is_not_modified(request.headers, &version) && !has_function();
    let reply = if is_cached {
        cx.responses.not_modified()
    } else {
        let form = Form::of_item(&cx.region, &item);
        cx.responses.items(StatusCode::OK, item_json::read(&item, form, &version))
    };
    let reply = with_etag(reply, &version);
    Ok(if is_cached || condition.is_some() { with_region_scope(reply) } else { reply })
}

/// Answers `PUT`, `PATCH` and `DELETE` of an item.
pub(crate) async fn write(
    cx: &ApiContext,
    request: &mut ApiRequest<'_>,
) -> Result<HttpResponse, Problem> {
    let ApiRequest { method, headers, span, .. } = *request;
    let key = request.key(cx)?;
    let table = request.name()?.into_owned();
    let guarantees = request.write_guarantees(cx)?;
    let condition = conditions::for_write(headers)?;
    let ttl = if method == Method::DELETE { Ttl::Unnamed } else { ttl::read(request.query())? };
    let sent = read_body(cx, request).await?;
    let body = sent.as_ref().map_or(&[][..], |sent| sent.as_str().as_bytes());
    let identity = request.identity(cx, body)?;
    let returns = preferences::returns(headers);

    let mut client = request.client(cx, body);
    let operation = match (method, &sent) {
        (&Method::PUT, Some(value)) => Operation::Put(value.clone()),
        (&Method::PATCH, Some(text)) => {
            if let Ok(operation) = parse_patch(&client, &table, headers, text).await {
                operation
            } else {
                // The table's definition may be among the changes that are still on their way.
                let version = condition.as_ref().and_then(Condition::named);
                Box::pin(client.catch_up_as(identity, Some(&table), version.as_ref(), guarantees))
                    .await?;
                parse_patch(&client, &table, headers, text).await?
            }
        }
        _ => Operation::Delete,
    };
    let is_conditional = condition.is_some();
    let writes = [ItemWrite { table, key, operation, condition, ttl }];
    let written =
        client.write(&writes, &WriteOptions { guarantees, identity, returns, span }).await?;
    drop(client);

    let item = written.items.first().ok_or(Problem::NoSuchItem)?;
    let versions = VersionEncoder::new(&cx.region, &request.context);
    let reply = acknowledge(cx, request, &written, reply(cx, &versions, item, method, returns)?);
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
            let body = request.body(cx, cx.body_limits).await?;
            let memory = request.context.request_memory();
            parse_aside(body.len(), memory, move || parse_json(&body)).await.map(Some)
        }
        (&Method::PATCH, Media::Other) => Err(Media::refused().advised(
            "Send operations such as {\"increment\":1} as application/json, or a merge patch as \
             application/merge-patch+json. JSON Patch is not supported.",
        )),
        _ => Err(Media::refused()),
    }
}

async fn parse_patch(
    client: &Client<'_>,
    table: &str,
    headers: &HeaderMap,
    text: &JsonText,
) -> Result<Operation, Problem> {
    let data_type = client.table(table)?.shape.data_type;
    let parse = if Media::declared(headers) == Media::MergePatch {
        patch::parse_merge
    } else {
        patch::parse
    };
    let text = text.clone();
    parse_aside(text.as_str().len(), client.request_memory(), move || parse(&text, data_type)).await
}

fn reply(
    cx: &ApiContext,
    versions: &VersionEncoder,
    WrittenItem { item, existed, .. }: &WrittenItem,
    method: &Method,
    returns: Returns,
) -> Result<HttpResponse, Problem> {
    let mut reply = if method == Method::DELETE {
        cx.responses.no_content()
    } else {
        let status =
            if method == Method::PUT && !existed { StatusCode::CREATED } else { StatusCode::OK };
        let version = versions.encode(&item.version)?;
        let body = item_json::written(item, Form::of_item(&cx.region, item), &version);
        with_etag(cx.responses.items(status, body), &version)
    };
    if returns == Returns::Version && item.value.is_none() {
        set_minimal(&mut reply);
    }
    Ok(reply)
}

/// Adds the headers of every write: the regions that hold it durably, and whether its values are the first.
pub(crate) fn acknowledge(
    cx: &ApiContext,
    request: &ApiRequest<'_>,
    written: &Written,
    reply: HttpResponse,
) -> HttpResponse {
    let mut reply = cx.responses.with_local_ack(reply);
    let served_by = request.context.served_by.as_ref().map(core::slice::from_ref);
    if let Some(holders) = written.holders.as_deref().or(served_by) {
        set_acks(&mut reply, holders);
    }
    if written.items.iter().any(|item| item.has_current_values) {
        set_current_value(&mut reply);
    }
    reply
}
