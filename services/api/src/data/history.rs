//! This handler explains an item's value by its writes and conflicts.

use std::collections::BTreeMap;
use std::sync::Arc;

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use serde_json::value::RawValue;
use tombolo_bodies::conflicts::{
    HistoryBody, HistoryWriteBody, ReplacedWriteBody, ResolutionBody, StoredTextBody,
};
use tombolo_causality::CollectFew as _;
use tombolo_datatypes::{ItemState, Outcome};
use tombolo_region::host::permits::run_blocking;
use tombolo_region::memory::Meter;
use tombolo_region::{Fold, Folded};
use tombolo_replication::request::{Bounds, Item};
use tombolo_replication::{
    ConflictId, ConflictRecord, HistoryWrite, ItemKey, Key, RecordedWrite, TableDefinition,
    WriteEffect, conflicts, history,
};

use crate::data::conflicts::{conflict_body, raw};
use crate::data::form::Form;
use crate::data::metered;
use crate::data::versions::VersionEncoder;
use crate::http::reply::with_etag;
use crate::http::rfc3339;
use crate::problem::Problem;
use crate::request::ApiRequest;
use crate::request::context::ApiContext;

/// The most writes in a history, and the most conflicts.
const WRITES_MAX: usize = 1_000;

/// Answers `GET /v1/tables/{table}/items/{key}/history`. A deleted item has one until it is collected,
/// and an expired item has none.
pub(crate) async fn get(
    cx: &ApiContext,
    request: &mut ApiRequest<'_>,
) -> Result<HttpResponse, Problem> {
    metered::answer(request, async |request| try_get(cx, request).await).await
}

async fn try_get(cx: &ApiContext, request: &mut ApiRequest<'_>) -> Result<HttpResponse, Problem> {
    let key = request.key(cx)?;
    let guarantees = request.read_guarantees(cx)?;
    let name = request.name()?;
    let view = request.client(cx, &[]).view(Some(&name), Some(&key), guarantees).await?;
    let table = view.table(&name)?;
    let item = ItemKey { table: table.id, key };
    // An item whose only writes are void has an empty context.
    let state = view.read(table, &item.key).await?.filter(|state| !state.context().is_empty());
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
    let table = Arc::clone(table);
    drop(view);
    let meter = request.context.meter(cx.region.memory());
    meter.add(state.footprint().bytes)?;
    let folded = match fold {
        Some(fold) => Some((cx.region.resolvers().fold(&fold, &meter.account()).await?, fold)),
        None => None,
    };
    let version = VersionEncoder::local(&cx.region).encode(state.context())?;
    let tag = version.clone();
    let permit = cx.conflict_page_permits.acquire().await?;
    let write = move || history_json(&table, &item.key, &state, version, folded.as_ref(), &meter);
    let json = run_blocking(permit, write).await??;
    Ok(with_etag(cx.responses.json(StatusCode::OK, json), &tag))
}

fn history_json(
    table: &TableDefinition,
    key: &Key,
    state: &ItemState,
    version: String,
    folded: Option<&(Folded, Fold)>,
    meter: &Meter,
) -> Result<Vec<u8>, Problem> {
    let resolver = table.shape.resolver;
    let writes = history(state, resolver, WRITES_MAX);
    let mut records = conflicts(&table.id, key, state, resolver);
    records.truncate(WRITES_MAX);
    let form = Form::of(table);
    let key = key.as_str();
    let replaced = replaced(state, &records);
    let replaced = replaced.iter().map(|(id, write)| ReplacedWriteBody {
        conflict: id.to_string(),
        value: write.value.as_ref().and_then(raw),
        deleted: write.value.is_none(),
        region: write.written.dot.replica.region.to_string(),
        written_at: rfc3339::text(write.written.stamp.millis()),
    });
    let bounds = state.stock().map(Bounds::new);
    let body = HistoryBody {
        key: key.to_owned(),
        key_base64: form.key_base64(key),
        version,
        writes: writes.iter().map(|write| write_body(write, form)).collect(),
        totals: totals(state),
        floor: bounds.as_ref().map(|it| it.floor),
        shares: bounds.map(|bounds| {
            bounds.shares.iter().map(|(region, share)| (region.to_string(), *share)).collect_few()
        }),
        conflicts: records.iter().map(|record| conflict_body(table, key, record)).collect(),
        replaced: replaced.collect(),
        stored: state
            .text()
            .map(|it| StoredTextBody { updates: it.updates.count(), bytes: it.updates.bytes() }),
        resolution: folded.map(|(folded, fold)| resolution_body(fold, folded)),
    };
    Ok(metered::serialize(&body, meter)?)
}

fn resolution_body<'a>(fold: &Fold, folded: &'a Folded) -> ResolutionBody<&'a RawValue> {
    ResolutionBody {
        function: fold.function().name.as_str().to_owned(),
        version: fold.function().version,
        value: folded.as_ref().ok().and_then(Option::as_ref).and_then(raw),
        error: folded.as_ref().err().map(|error| error.0.clone()),
    }
}

fn write_body(write: &HistoryWrite, form: Form) -> HistoryWriteBody<&RawValue> {
    let (shown, deleted) = match &write.effect {
        WriteEffect::Value(value) => (form.value(value), false),
        WriteEffect::Removal => (None, true),
        WriteEffect::Part => (None, false),
    };
    HistoryWriteBody {
        path: write.path.clone(),
        r#type: shown.and_then(|shown| shown.r#type).map(str::to_owned),
        encoding: shown.and_then(|shown| shown.encoding).map(str::to_owned),
        value: shown.map(|shown| shown.value),
        deleted,
        change: write.written.dot.to_string(),
        region: write.written.dot.replica.region.as_str().to_owned(),
        written_at: rfc3339::text(write.written.stamp.millis()),
        stands: write.wins,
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
    Some(shares.map(|(replica, share)| (replica.to_string(), share.to_string())).collect_few())
}
