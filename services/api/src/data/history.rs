//! This handler explains an item's value by its writes and conflicts.

use std::collections::BTreeMap;

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use serde::Serialize;
use serde_json::value::RawValue;
use tombolo_actors::{Fold, Folded};
use tombolo_datatypes::{ItemState, Outcome};
use tombolo_protocol::encode_version;
use tombolo_replication::request::{Bounds, Item};
use tombolo_replication::{
    ConflictId, ConflictRecord, HistoryWrite, ItemKey, RecordedWrite, WriteEffect, conflicts,
    history,
};

use crate::data::conflicts::{ConflictBody, ConflictSideBody, raw};
use crate::data::form::{Form, ValueBody};
use crate::http::reply::with_etag;
use crate::http::rfc3339;
use crate::problem::Problem;
use crate::request::ApiRequest;
use crate::request::context::ApiContext;

/// The most writes in a history, and the most conflicts.
const WRITES_MAX: usize = 1_000;

#[derive(Serialize)]
struct Body<'a> {
    key: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    key_base64: Option<String>,
    version: &'a str,
    writes: Vec<Write<'a>>,
    /// Each replica's contribution to a counter since a deletion last covered it.
    #[serde(skip_serializing_if = "Option::is_none")]
    totals: Option<BTreeMap<String, String>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    floor: Option<i64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    shares: Option<BTreeMap<&'a str, i64>>,
    conflicts: Vec<ConflictBody<'a>>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    replaced: Vec<Replaced<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    resolution: Option<Resolution<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    stored: Option<StoredText>,
}

/// The Yjs updates that a text holds.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct StoredText {
    /// Their number, which is 1 after a compaction.
    updates: usize,
    /// Their size, which `items.item_bytes_max` limits.
    bytes: usize,
}

/// What a custom resolver has made of the writes. It has neither a value nor an error if it left them to people.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct Resolution<'a> {
    function: &'a str,
    version: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Value, required = false))]
    value: Option<&'a RawValue>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(nullable = false))]
    error: Option<&'a str>,
}

#[derive(Serialize)]
struct Replaced<'a> {
    conflict: String,
    #[serde(flatten)]
    write: ConflictSideBody<'a>,
}

#[derive(Serialize)]
struct Write<'a> {
    path: &'a str,
    #[serde(flatten)]
    value: Option<ValueBody<'a>>,
    #[serde(skip_serializing_if = "core::ops::Not::not")]
    deleted: bool,
    change: String,
    region: &'a str,
    written_at: String,
    stands: bool,
}

/// Answers `GET /v1/tables/{table}/items/{key}/history`. A deleted item has one until it is collected,
/// and an expired item has none.
pub(crate) async fn get(
    cx: &ApiContext,
    request: &mut ApiRequest<'_>,
) -> Result<HttpResponse, Problem> {
    let key = request.key()?;
    let guarantees = request.read_guarantees(cx)?;
    let name = request.name()?;
    let view = request.client(cx, &[]).view(Some(&name), Some(&key), guarantees).await?;
    let table = view.table(&name)?;
    let item = ItemKey { table: table.id, key };
    // An item whose only writes are void has an empty context.
    let state = view.get(table, &item.key)?.filter(|state| !state.context().is_empty());
    let state = state.ok_or(Problem::NoSuchItem)?;
    request.context.session.record_read(state.context());
    let resolver = table.shape.resolver;
    let now_ms = request.context.expiry_ms(&cx.region);
    if resolver.resolver().is_expired(&state, now_ms) {
        return Err(Problem::NoSuchItem);
    }
    let fold = view.catalog().function_of(table).and_then(|_| {
        Fold::of(view.catalog(), table, &Item::at(item.clone(), &state, resolver, now_ms), &state)
    });
    let folded = match fold {
        Some(fold) => Some((cx.region.fold(&fold).await?, fold)),
        None => None,
    };
    let writes = history(&state, resolver, WRITES_MAX);
    let mut records = conflicts(&table.id, &item.key, &state, resolver);
    records.truncate(WRITES_MAX);
    let form = Form::of(table);
    let key = item.key.as_str();
    let version = encode_version(state.context())?;
    let replaced = replaced(&state, &records);
    let replaced = replaced.iter().map(|(id, write)| Replaced {
        conflict: id.to_string(),
        write: ConflictSideBody::new(write, form),
    });
    let bounds = state.stock().map(Bounds::new);
    let body = Body {
        key,
        key_base64: form.key_base64(key),
        version: &version,
        writes: writes.iter().map(|write| Write::new(write, form)).collect(),
        totals: totals(&state),
        floor: bounds.as_ref().map(|it| it.floor),
        shares: (bounds.as_ref())
            .map(|it| it.shares.iter().map(|(region, share)| (region.as_str(), *share)).collect()),
        conflicts: records.iter().map(|record| ConflictBody::new(table, key, record)).collect(),
        replaced: replaced.collect(),
        stored: state
            .text()
            .map(|it| StoredText { updates: it.updates.count(), bytes: it.updates.bytes() }),
        resolution: folded.as_ref().map(|(folded, fold)| Resolution::new(fold, folded)),
    };
    Ok(with_etag(cx.responses.serialize(StatusCode::OK, &body), &version))
}

impl<'a> Resolution<'a> {
    fn new(fold: &'a Fold, folded: &'a Folded) -> Self {
        Self {
            function: fold.function().name.as_str(),
            version: fold.function().version,
            value: folded.as_ref().ok().and_then(Option::as_ref).and_then(raw),
            error: folded.as_ref().err().map(|error| error.0.as_str()),
        }
    }
}

impl<'a> Write<'a> {
    fn new(write: &'a HistoryWrite, form: Form) -> Self {
        let (value, deleted) = match &write.effect {
            WriteEffect::Value(value) => (form.value(value), false),
            WriteEffect::Removal => (None, true),
            WriteEffect::Part => (None, false),
        };
        Self {
            path: &write.path,
            value,
            deleted,
            change: write.written.dot.to_string(),
            region: write.written.dot.replica.region.as_str(),
            written_at: rfc3339::text(write.written.stamp.millis()),
            stands: write.wins,
        }
    }
}

/// Returns the writes of a register that undoing a restored conflict would bring back.
fn replaced(state: &ItemState, records: &[ConflictRecord]) -> Vec<(ConflictId, RecordedWrite)> {
    let Some(register) = state.register() else { return Vec::new() };
    let mut restorations = state.restorations();
    restorations.retain(|restored| state.outcome(None, &restored.by.dot) == Some(Outcome::Open));
    let covered = register.live.all().filter_map(|entry| {
        let settled = entry.settled.as_ref().filter(|mark| mark.outcome == Outcome::Covered)?;
        let restoration = restorations.iter().find(|restored| restored.by == settled.by)?;
        let record = records.iter().find(|record| record.lost.written == restoration.lost)?;
        let write = RecordedWrite { value: entry.value.value.clone(), written: entry.written() };
        Some((record.id, write))
    });
    covered.take(WRITES_MAX).collect()
}

/// Returns a counter's totals as strings, because they may be too large for a JSON client.
fn totals(state: &ItemState) -> Option<BTreeMap<String, String>> {
    let shares = state.shares()?.into_iter();
    Some(shares.map(|(replica, share)| (replica.to_string(), share.to_string())).collect())
}
