//! `POST /v1/tables/{table}/export` returns one page of a whole export.
//!
//! It is a `POST` because its cursor may hold the name of a Redis element, which can exceed any URL.

use std::sync::Arc;

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use serde::Deserialize;
use tombolo_bodies::whole::ExportPageBody;
use tombolo_files::whole::{ExportCursor, ExportError, ExportPage, LineError, is_more_than_value};
use tombolo_protocol::{ScanRange, decode_cursor, encode_cursor};
use tombolo_region::host::permits::run_blocking;
use tombolo_region::memory::Meter;
use tombolo_region::{CheckedView, RequestError};
use tombolo_replication::TableDefinition;
use tombolo_storage::KeyRange;

use crate::data::metered;
use crate::problem::Problem;
use crate::request::bodies::write_definition;
use crate::request::body::{BodyLimits, Media};
use crate::request::context::ApiContext;
use crate::request::{ApiRequest, entries};

/// The most items that a page examines.
const EXPORT_ITEMS_MAX: usize = 1_000;

#[derive(Deserialize)]
#[serde(deny_unknown_fields, expecting = "an object")]
struct ExportRequest {
    cursor: Option<String>,
}

pub(crate) async fn answer(
    cx: &ApiContext,
    request: &mut ApiRequest<'_>,
) -> Result<HttpResponse, Problem> {
    Media::check_json_or_undeclared(request.headers)?;
    let bytes_max = entries::bytes_max(cx.body_limits.bytes_max);
    let body = request.body(cx, BodyLimits { bytes_max, ..cx.body_limits }).await?;
    let ExportRequest { cursor } = serde_json::from_slice(&body).map_err(LineError::from)?;
    let name = request.name()?;
    let guarantees = request.read_guarantees(cx)?;
    let query = request.query();
    let mut range = ScanRange {
        prefix: query.get("prefix")?.unwrap_or_default().into_owned(),
        from: query.get("from")?.unwrap_or_default().into_owned(),
        to: query.non_empty("to")?.map(String::from),
        limit: EXPORT_ITEMS_MAX,
        ..ScanRange::default()
    };
    // The session may still bring the table.
    let view = request.client(cx, &body).view(Some(&name), None, guarantees).await?;
    let table = view.table(&name)?;
    // The exported definition names the declared home.
    let shape = table.declared_shape(Some(&cx.region.cluster().members()));
    let table = Arc::new(TableDefinition { shape, ..TableDefinition::clone(table) });
    drop(view);

    if is_more_than_value(table.shape.data_type) {
        let start = match &cursor {
            Some(text) => ExportCursor::decode(text).ok_or(RequestError::ForeignCursor)?,
            None => ExportCursor::default(),
        };
        return metered::answer(request, async |request| {
            let table = table.clone();
            let range = range.clone();
            let start = start.clone();
            let read = move |view, now_ms, meter| {
                read_states(&view, &table, range, &start, now_ms, &meter)
            };
            let json = request.client(cx, &body).scan_view(&name, guarantees, read).await??;
            Ok(cx.responses.json(StatusCode::OK, json))
        })
        .await;
    }

    range.cursor = cursor.as_deref().map(decode_cursor).transpose().map_err(Problem::BadCursor)?;
    let scanned = request.client(cx, &body).scan(&name, &range, guarantees).await?;
    let next = scanned.next.as_ref().map(encode_cursor).transpose()?;
    // The scan's own meter still holds the items.
    let meter = request.context.account(cx.region.memory()).meter();
    let render_items = async || {
        let items = scanned.items.clone();
        let table = table.clone();
        let next = next.clone();
        let meter = meter.clone();
        let rendered = run_blocking((), move || {
            let mut page = ExportPage::metered(meter.clone());
            items.iter().try_for_each(|item| page.add_item(item))?;
            render(&table, page, next, &meter)
        });
        rendered.await?
    };
    let json = meter.retry(render_items).await?;
    Ok(cx.responses.json(StatusCode::OK, json))
}

/// Renders the page that begins at `start`. It blocks.
fn read_states(
    view: &CheckedView,
    table: &TableDefinition,
    range: ScanRange,
    start: &ExportCursor,
    now_ms: u64,
    meter: &Meter,
) -> Result<Vec<u8>, Problem> {
    // A dropped table would look like the end of the export.
    if view.catalog().by_id(&table.id).is_none() {
        return Err(RequestError::NoSuchTable { name: table.name.as_str().to_owned() }.into());
    }
    let from = range.from.max(start.key.clone());
    let mut keys = KeyRange::all().with_prefix(range.prefix).starting_at(from);
    if let Some(to) = range.to {
        keys = keys.before(to);
    }
    let mut page = ExportPage::metered(meter.clone());
    let mut next = None;
    for (nth, row) in view.scan(table, &keys)?.enumerate() {
        let (key, state) = row?;
        next = if nth == range.limit || page.is_full() {
            Some(ExportCursor::before(&key))
        } else {
            page.add_state(&key, &state, &table.shape, start, now_ms)?
        };
        if next.is_some() {
            break;
        }
    }
    render(table, page, next.map(|next| next.encode()).transpose()?, meter)
}

fn render(
    table: &TableDefinition,
    page: ExportPage,
    next: Option<String>,
    meter: &Meter,
) -> Result<Vec<u8>, Problem> {
    let definition = write_definition(&table.shape).and_then(|text| text.parse());
    let body = ExportPageBody {
        table_id: table.id.to_string(),
        definition: definition.map_err(ExportError::from)?,
        lines: page.lines,
        omitted: page.omitted,
        next,
    };
    Ok(metered::serialize(&body, meter)?)
}
