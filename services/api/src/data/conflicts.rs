//! These handlers list and settle conflicts.
//!
//! A page is read from one view on a blocking thread. It ends with a cursor at a limit of items or bytes.

mod page;
mod settlement;

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use serde_json::value::RawValue;
use tombolo_bodies::conflicts::{ConflictBody, ConflictSideBody, ConflictsBody};
use tombolo_datatypes::{JsonText, Outcome};
use tombolo_protocol::{decode_conflict_cursor, encode_conflict_cursor};
use tombolo_region::host::permits::run_blocking;
use tombolo_region::{RequestError, find_table};
use tombolo_replication::access::{Grants, Scope};
use tombolo_replication::{ConflictRecord, Key, RecordedWrite, TableDefinition};
use tombolo_storage::View;

pub(crate) use self::page::records;
use self::page::{ConflictQuery, FoundConflict};
pub(crate) use self::settlement::settle;
use crate::data::form::Form;
use crate::data::metered;
use crate::http::rfc3339;
use crate::problem::Problem;
use crate::request::ApiRequest;
use crate::request::context::ApiContext;
use crate::request::query::Query;

const LIMIT: &str = "limit";
const LIMIT_DEFAULT: u64 = 100;
const LIMIT_MAX: u64 = 1_000;

pub(crate) const STATES: [Outcome; 3] = [Outcome::Open, Outcome::Restored, Outcome::Dismissed];

/// Answers `GET /v1/conflicts?table=&key=&state=&cursor=&limit=`.
pub(crate) async fn list(
    cx: &ApiContext,
    request: &mut ApiRequest<'_>,
) -> Result<HttpResponse, Problem> {
    metered::answer(request, async |request| try_list(cx, request).await).await
}

async fn try_list(cx: &ApiContext, request: &mut ApiRequest<'_>) -> Result<HttpResponse, Problem> {
    let query = request.query();
    let guarantees = request.read_guarantees(cx)?;
    let name = query.non_empty("table")?.filter(|_| guarantees.consistency.is_some());
    let view = request.client(cx, &[]).view(name.as_deref(), None, guarantees).await?;
    // The page walks the index of contested items, and applies the grant itself.
    let view = view.into_unchecked(&cx.region);
    let permit = cx.conflict_page_permits.acquire().await?;
    request.context.session.record_read(view.vector());
    let expiry_ms = request.context.expiry_ms(&cx.region);
    let selection = page_query(&view, query, request.context.grants(), expiry_ms)?;
    let meter = request.context.meter(cx.region.memory());
    let read = move || -> Result<_, Problem> {
        let page = page::page(&view, &selection)?;
        meter.add(page.bytes)?;
        let next = page.next.as_ref().map(encode_conflict_cursor).transpose()?;
        let conflicts = page.found.iter().map(FoundConflict::record).collect();
        Ok(metered::serialize(&ConflictsBody { conflicts, next }, &meter)?)
    };
    Ok(cx.responses.json(StatusCode::OK, run_blocking(permit, read).await??))
}

fn page_query(
    view: &View,
    query: Query<'_>,
    grants: &Grants,
    expiry_ms: u64,
) -> Result<ConflictQuery, Problem> {
    let limit = query.number(LIMIT)?.unwrap_or(LIMIT_DEFAULT);
    if !(1..=LIMIT_MAX).contains(&limit) {
        let detail = format!("expected a number from 1 to {LIMIT_MAX}");
        return Err(Problem::BadParameter { name: LIMIT, detail });
    }
    let table = match query.non_empty("table")? {
        Some(name) => {
            grants.check_some_key(Scope::Read, &name)?;
            Some(find_table(view, &name)?.clone())
        }
        None => None,
    };
    let key = query.key()?.filter(|key| !key.is_empty());
    let key = key.map(|key| match &table {
        Some(table) => Key::for_type(&key, table.shape.data_type),
        None => Key::new(&key),
    });
    let key = key.transpose()?;
    let outcome = query.get("state")?.map(|name| parse_outcome(&name)).transpose()?;
    let start = query.non_empty("cursor")?.map(|text| decode_conflict_cursor(&text)).transpose();
    let start = start.map_err(Problem::BadCursor)?;
    let cursor_matches = start.as_ref().is_none_or(|cursor| {
        table.as_ref().is_none_or(|table| table.id == cursor.item.table)
            && key.as_ref().is_none_or(|key| *key == cursor.item.key)
    });
    if !cursor_matches {
        return Err(RequestError::ForeignCursor.into());
    }
    let limit = usize::try_from(limit).unwrap_or(1);
    Ok(ConflictQuery { grants: grants.clone(), table, key, outcome, start, limit, expiry_ms })
}

fn parse_outcome(name: &str) -> Result<Outcome, Problem> {
    let mut states = STATES.into_iter();
    states.find(|state| state.name() == name).ok_or_else(|| {
        let detail = format!("expected one of {}", STATES.map(Outcome::name).join(", "));
        Problem::BadParameter { name: "state", detail }
    })
}

impl FoundConflict {
    fn record(&self) -> ConflictBody<&RawValue> {
        conflict_body(&self.table, self.key.as_str(), &self.record)
    }
}

/// Turns a conflict record into its body. Values keep the text in which they were sent.
pub(crate) fn conflict_body<'a>(
    table: &TableDefinition,
    key: &str,
    record: &'a ConflictRecord,
) -> ConflictBody<&'a RawValue> {
    let form = Form::of(table);
    ConflictBody {
        id: record.id.to_string(),
        table: table.name.as_str().to_owned(),
        key: key.to_owned(),
        key_base64: form.key_base64(key),
        path: record.path.clone(),
        revision: record.revision().map(|id| id.to_string()),
        kept: side_body(&record.kept, form),
        lost: side_body(&record.lost, form),
        resolver: record.resolver.name().to_owned(),
        reason: record.reason.name().to_owned(),
        state: record.outcome.name().to_owned(),
    }
}

fn side_body(
    RecordedWrite { value, written }: &RecordedWrite,
    form: Form,
) -> ConflictSideBody<&RawValue> {
    let shown = value.as_ref().and_then(|value| form.value(value));
    ConflictSideBody {
        r#type: shown.and_then(|shown| shown.r#type).map(str::to_owned),
        encoding: shown.and_then(|shown| shown.encoding).map(str::to_owned),
        value: shown.map(|shown| shown.value),
        deleted: value.is_none(),
        region: written.dot.replica.region.as_str().to_owned(),
        written_at: rfc3339::text(written.stamp.millis()),
    }
}

/// Borrows the value's text, which was validated on arrival.
pub(crate) fn raw(value: &JsonText) -> Option<&RawValue> {
    serde_json::from_str(value.as_str()).ok()
}
