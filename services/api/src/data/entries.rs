//! These handlers serve several items in one request: transactions, batches and reads.

use core::iter::zip;
use std::collections::BTreeMap;

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use actix_web::web::Bytes;
use serde::Serialize;
use serde_json::json;
use tokio::task::yield_now;
use tombolo_datatypes::Operation;
use tombolo_region::{Client, Guarantees, RequestError};
use tombolo_replication::request::{ItemWrite, Returns, WriteOptions, WrittenItem};

use crate::access::Access;
use crate::data::form::Form;
use crate::data::versions::{VersionEncoder, VersionTexts};
use crate::data::{item_json, items};
use crate::http::long_body::JsonBody;
use crate::http::reply::with_region_scope;
use crate::problem::{Expected, Problem, Shortage, Subject};
use crate::request::body::{BodyLimits, Media, TURN_BYTES, parse_aside};
use crate::request::context::ApiContext;
use crate::request::entries::{self, EntryAction, WriteEntry};
use crate::request::{ApiRequest, conditions, patch, ttl};

/// The usual size of an entry's result.
const RESULT_BYTES: usize = 128;

/// The result of an entry that a batch has refused.
#[derive(Serialize)]
struct RefusedEntry<'a> {
    key: &'a str,
    status: u16,
    code: &'static str,
    detail: String,
    outcome: &'static str,
    retryable: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    shares: Option<BTreeMap<String, i64>>,
}

/// Answers `POST /v1/transactions`.
pub(crate) async fn transact(
    cx: &ApiContext,
    request: &mut ApiRequest<'_>,
    access: &Access,
) -> Result<HttpResponse, Problem> {
    let body = read_body(cx, request).await?;
    let (entries, options) = admit_writes(cx, request, access, &body)?;
    if entries.is_empty() {
        return Err(Problem::BadEntry { detail: "a transaction needs an entry".to_owned() });
    }
    let mut client = request.client(cx, &[]);
    let writes = prepare(cx, &mut client, &entries, options.guarantees).await?;
    let writes = zip(writes, &entries)
        .enumerate()
        .map(|(index, (write, entry))| write.map_err(|problem| problem.at(index, entry.subject())))
        .collect::<Result<Vec<_>, _>>()?;
    let written = client.transact(&writes, &options).await;
    let written =
        written.map_err(|error| locate(error, |at| entries.get(at).map(WriteEntry::subject)))?;
    drop(client);

    let mut versions = VersionTexts::new(VersionEncoder::new(&cx.region, &request.context));
    let body = list("results", zip(&entries, &written.items), |out, (entry, item)| {
        add_result(out, &mut versions, entry, item, None)
    })?;
    let reply = items::acknowledge(cx, request, &written, cx.responses.items(StatusCode::OK, body));
    let is_conditional = entries.iter().any(|entry| entry.condition.is_some());
    Ok(if is_conditional { with_region_scope(reply) } else { reply })
}

/// Answers `POST /v1/batch`.
pub(crate) async fn batch(
    cx: &ApiContext,
    request: &mut ApiRequest<'_>,
    access: &Access,
) -> Result<HttpResponse, Problem> {
    let body = read_body(cx, request).await?;
    let (entries, options) = admit_writes(cx, request, access, &body)?;
    let mut client = request.client(cx, &[]);
    let prepared = prepare(cx, &mut client, &entries, options.guarantees).await?;
    let mut writes = Vec::with_capacity(entries.len());
    let checks: Vec<_> =
        prepared.into_iter().map(|it| it.map(|write| writes.push(write))).collect();
    let results = client.batch(&writes, &options).await?;
    drop(client);

    let mut results = results.into_iter().map(|result| result.map_err(Problem::from));
    let results = checks.into_iter().map_while(|check| match check {
        Ok(()) => results.next(),
        Err(problem) => Some(Err(problem)),
    });
    let mut versions = VersionTexts::new(VersionEncoder::new(&cx.region, &request.context));
    let mut shortage = None;
    let body = list("results", zip(&entries, results), |out, (entry, result)| match result {
        Ok(item) => {
            add_result(out, &mut versions, entry, &item, Some(status(entry.action, item.existed)))
        }
        Err(problem) => {
            shortage = shortage.or(Shortage::of_code(problem.entry().code));
            add_refusal(out, entry, &problem);
            Ok(())
        }
    })?;
    let mut reply = cx.responses.items(StatusCode::OK, body);
    Shortage::mark(&mut reply, shortage);
    Ok(reply)
}

/// Answers `POST /v1/batch/dry-run`.
pub(crate) async fn dry_run(
    cx: &ApiContext,
    request: &mut ApiRequest<'_>,
    access: &Access,
) -> Result<HttpResponse, Problem> {
    let body = read_body(cx, request).await?;
    let (entries, options) = admit_writes(cx, request, access, &body)?;
    let mut client = request.client(cx, &[]);
    let prepared = prepare(cx, &mut client, &entries, options.guarantees).await?;
    let writes: Vec<_> = prepared.iter().flatten().cloned().collect();
    let mut tried = client.dry_run(&writes, options.guarantees).await?.into_iter();
    let results = prepared.into_iter().map_while(|write| match write {
        Ok(_) => Some(tried.next()?.map_err(Problem::from)),
        Err(problem) => Some(Err(problem)),
    });
    let body = list("results", zip(&entries, results), |out, (entry, result)| {
        match result {
            Ok(accepted) => {
                let status = status(entry.action, accepted.existed).as_u16();
                let result = json!({"key": entry.key, "status": status});
                out.extend_from_slice(result.to_string().as_bytes());
            }
            Err(problem) => add_refusal(out, entry, &problem),
        }
        Ok(())
    })?;
    Ok(cx.responses.items(StatusCode::OK, body))
}

/// Answers `POST /v1/reads`.
pub(crate) async fn read(
    cx: &ApiContext,
    request: &mut ApiRequest<'_>,
    access: &Access,
) -> Result<HttpResponse, Problem> {
    let guarantees = request.read_guarantees(cx)?;
    let reads = entries::reads(&read_body(cx, request).await?, &|table, key| cx.key(table, key))?;
    access.admit_entries(request, reads.len())?;
    let subject = |at: usize| {
        let (table, key) = reads.get(at)?;
        Some(Subject::Item { table, key: key.as_str(), expected: Expected::Version })
    };
    let items = request.client(cx, &[]).read_many(&reads, guarantees).await;
    let items = items.map_err(|error| locate(error, subject))?;
    let versions = VersionEncoder::new(&cx.region, &request.context);
    let body = list("items", items, |out, item| {
        let form = Form::of_item(&cx.region, &item);
        match item.value {
            Some(_) => item_json::add_read(out, &item, form, &versions.encode(&item.version)?),
            None => out.extend_from_slice(b"null"),
        }
        Ok(())
    })?;
    Ok(cx.responses.items(StatusCode::OK, body))
}

async fn read_body(cx: &ApiContext, request: &mut ApiRequest<'_>) -> Result<Bytes, Problem> {
    conditions::check_absent(request.headers)?;
    Media::check_json_or_undeclared(request.headers)?;
    let bytes_max = entries::bytes_max(cx.body_limits.bytes_max);
    request.body(cx, BodyLimits { bytes_max, ..cx.body_limits }).await
}

/// Parses the entries, and counts them against the principal's rate.
fn admit_writes<'b>(
    cx: &ApiContext,
    request: &ApiRequest<'_>,
    access: &Access,
    body: &'b [u8],
) -> Result<(Vec<WriteEntry<'b>>, WriteOptions), Problem> {
    let guarantees = request.write_guarantees(cx)?;
    let identity = request.identity(cx, body)?;
    let options =
        WriteOptions { guarantees, identity, returns: Returns::Version, span: request.span };
    let entries = entries::writes(body, ttl::read(request.query())?)?;
    access.admit_entries(request, entries.len())?;
    Ok((entries, options))
}

/// Turns each entry into a write, or into the reason why it is none.
async fn prepare(
    cx: &ApiContext,
    client: &mut Client<'_>,
    entries: &[WriteEntry<'_>],
    guarantees: Guarantees,
) -> Result<Vec<Result<ItemWrite, Problem>>, Problem> {
    let attempt = async |client: &Client<'_>| {
        let mut fits = true;
        let mut writes = Vec::with_capacity(entries.len());
        let mut parsed_bytes = 0;
        for entry in entries {
            let write = to_write(cx, client, entry, &mut fits).await;
            fits &= !matches!(write, Err(Problem::WrongOperation { .. }));
            writes.push(write);
            parsed_bytes += entry.value_bytes();
            if parsed_bytes > TURN_BYTES {
                parsed_bytes = 0;
                yield_now().await;
            }
        }
        (writes, fits)
    };
    if let (writes, true) = attempt(client).await {
        return Ok(writes);
    }
    // A table's definition may be among the changes that are still on their way.
    Box::pin(client.catch_up(None, None, guarantees)).await?;
    Ok(attempt(client).await.0)
}

/// Turns one entry into a write. Clears `has_table` if it patches an unknown table.
async fn to_write(
    cx: &ApiContext,
    client: &Client<'_>,
    entry: &WriteEntry<'_>,
    has_table: &mut bool,
) -> Result<ItemWrite, Problem> {
    let bytes = entry.value_bytes();
    let mut data_type = None;
    let parse_key = |table: &str, key: &str| cx.key(table, key);
    let mut write = entry.to_write(cx.body_limits.bytes_max, &parse_key, |table| {
        data_type = client.table(table).ok().map(|table| table.shape.data_type);
        *has_table &= data_type.is_some();
        // Without its type, a long patch stays a text.
        data_type.take_if(|_| bytes <= TURN_BYTES)
    })?;
    if let (Some(data_type), Operation::Patch(text)) = (data_type, &write.operation) {
        let text = text.clone();
        write.operation =
            parse_aside(bytes, client.request_memory(), move || patch::parse(&text, data_type))
                .await?;
    }
    Ok(write)
}

/// Names the item of the entry that `error` is about.
fn locate<'a>(error: RequestError, subject: impl FnOnce(usize) -> Option<Subject<'a>>) -> Problem {
    let Some(index) = error.failure().index else { return error.into() };
    let error = match error {
        RequestError::AtEntry { error, .. } => *error,
        error => error,
    };
    Problem::from(error).at(index, subject(index).unwrap_or(Subject::Other))
}

/// Writes `{"NAME":[…]}`.
fn list<T>(
    name: &str,
    elements: impl IntoIterator<Item = T>,
    add: impl FnMut(&mut JsonBody, T) -> Result<(), Problem>,
) -> Result<JsonBody, Problem> {
    let elements = elements.into_iter();
    let mut out =
        JsonBody::with_capacity(RESULT_BYTES * elements.size_hint().1.unwrap_or_default());
    out.extend_from_slice(format!("{{\"{name}\":").as_bytes());
    item_json::add_list(&mut out, elements, add)?;
    out.push(b'}');
    Ok(out)
}

/// Returns the status that the entry would get as a call of its own.
fn status(action: EntryAction<'_>, existed: bool) -> StatusCode {
    match action {
        EntryAction::Put(_) if !existed => StatusCode::CREATED,
        EntryAction::Put(_) | EntryAction::Patch(_) | EntryAction::Check => StatusCode::OK,
        EntryAction::Delete => StatusCode::NO_CONTENT,
    }
}

fn add_result(
    out: &mut JsonBody,
    versions: &mut VersionTexts,
    entry: &WriteEntry<'_>,
    WrittenItem { item, existed, .. }: &WrittenItem,
    status: Option<StatusCode>,
) -> Result<(), Problem> {
    let has_version = *existed || !matches!(entry.action, EntryAction::Check);
    let version = has_version.then(|| versions.encode(&item.version)).transpose()?;
    item_json::add_result(out, item, version, status);
    Ok(())
}

fn add_refusal(out: &mut JsonBody, entry: &WriteEntry<'_>, problem: &Problem) {
    let row = problem.entry();
    let refusal = RefusedEntry {
        key: &entry.key,
        status: row.status.as_u16(),
        code: row.code,
        detail: problem.detail(entry.subject()),
        outcome: row.outcome.name(),
        retryable: row.is_retryable(),
        shares: problem.shares(),
    };
    // Writing to memory cannot fail.
    drop(serde_json::to_writer(&mut **out, &refusal));
}
