//! These handlers define, read, list, alter and drop tables.

mod altering;
mod tag;

use std::borrow::Cow;
use std::sync::Arc;

use actix_web::HttpResponse;
use actix_web::http::{Method, StatusCode};
use serde::Serialize;
use tombolo_actors::{Guarantees, Reach, RequestError, Served, SubmitError, TableError};
use tombolo_causality::{RegionId, Session};
use tombolo_datatypes::JsonText;
use tombolo_replication::leader::{Condition, Refusal, TableCommand, TableOperation};
use tombolo_replication::{Consistency, Strategy, TableDefinition, TableName};
use tombolo_storage::View;
use utoipa::ToSchema;

use self::tag::RegionsTag;
use crate::context::ApiContext;
use crate::definition::strategy::StrategyBody;
use crate::forwarding::{coordinator, passed_back};
use crate::idempotency::IDEMPOTENCY_KEY;
use crate::problem::Problem;
use crate::reply::{acknowledged_by, scoped, scoped_globally, tagged};
use crate::request::ApiRequest;
use crate::{conditions, definition, guarantees};

/// A table's definition with its defaults filled in.
#[derive(Serialize, ToSchema)]
#[schema(as = Table)]
struct Definition<'a> {
    name: &'a str,
    /// The change that defined it.
    id: String,
    r#type: &'a str,
    resolver: &'a str,
    strategy: StrategyBody,
    regions: &'a [&'a str],
    fields: Fields,
    consistency: &'a str,
    /// The fencing number of its home.
    #[serde(skip_serializing_if = "Option::is_none")]
    epoch: Option<u32>,
    /// Former homes that are away. Writes do not wait for them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    deposed: Vec<String>,
    /// A warning if its read and write quorums do not overlap.
    #[serde(skip_serializing_if = "Option::is_none")]
    warning: Option<String>,
}

/// A table's fields. No data type of this version has any.
#[derive(Serialize, ToSchema)]
#[schema(as = TableFields)]
struct Fields {}

/// All tables.
#[derive(Serialize, ToSchema)]
#[schema(as = Tables)]
pub(crate) struct List<'a> {
    tables: Vec<Definition<'a>>,
}

impl<'a> Definition<'a> {
    fn of(table: &'a TableDefinition, regions: &'a [&'a str]) -> Self {
        Self {
            name: table.name.as_str(),
            id: table.id.to_string(),
            r#type: table.shape.data_type.name(),
            resolver: table.shape.resolver.name(),
            strategy: StrategyBody::of(table.shape.strategy, regions.len()),
            epoch: table.shape.strategy.home().map(|_| table.reign.epoch),
            deposed: table.reign.deposed.iter().map(ToString::to_string).collect(),
            warning: match table.shape.strategy {
                Strategy::Quorum(quorum) => Some(quorum.among(regions.len()))
                    .filter(|it| !it.overlaps())
                    .map(guarantees::warning),
                _ => None,
            },
            regions,
            fields: Fields {},
            consistency: table.shape.consistency.name(),
        }
    }
}

/// Looks up a table by name.
pub(crate) fn named<'v>(
    view: &'v View,
    name: Cow<'_, str>,
) -> Result<&'v Arc<TableDefinition>, Problem> {
    // The name is validated only if it is not found.
    view.catalog().by_name(&name).ok_or_else(|| match TableName::new(&name) {
        Ok(_) => Problem::NoSuchTable { name: name.into_owned() },
        Err(error) => error.into(),
    })
}

/// Answers `GET /v1/tables`, sorted by name.
pub(crate) async fn list(
    cx: &ApiContext,
    request: &mut ApiRequest<'_>,
) -> Result<HttpResponse, Problem> {
    let asked = request.read_guarantees(cx)?;
    let read = coordinator(cx, request, asked, &[]).read(None, None, None).await?;
    let view = match read {
        Served::Here(view) => view,
        Served::Elsewhere(reply) => return Ok(passed_back(cx, reply)),
    };

    let regions = cx.regions();
    let regions = names(&regions);
    let tables = view.catalog().iter().map(|table| Definition::of(table, &regions)).collect();
    Ok(cx.letterhead.show(StatusCode::OK, &List { tables }))
}

/// Answers `GET` of a table.
pub(crate) async fn get(
    cx: &ApiContext,
    request: &mut ApiRequest<'_>,
) -> Result<HttpResponse, Problem> {
    let asked = request.read_guarantees(cx)?;
    let read = coordinator(cx, request, asked, &[]).read(None, None, None).await?;
    if let Served::Elsewhere(reply) = read {
        return Ok(passed_back(cx, reply));
    }

    let regions = cx.regions();
    let regions = RegionsTag::of(&names(&regions));
    let must_be = conditions::of_reader_with(request.headers, &|tag| regions.version(tag))?;
    let view = cx.region.view();
    let table = named(&view, request.name()?)?;
    let version = table.version();
    if let Some(Condition::Versions(versions)) = &must_be
        && !versions.contains(&version)
    {
        return Err(SubmitError::Refused(Refusal::VersionMismatch).into());
    }
    let tag = regions.tag(&version)?;
    if conditions::has_already(request.headers, &tag) {
        return Ok(scoped(tagged(cx.letterhead.not_modified(), &tag)));
    }
    let shown = show(cx, StatusCode::OK, table)?;
    Ok(if must_be.is_some() { scoped(shown) } else { shown })
}

/// Answers `PUT`, `PATCH` and `DELETE` of a table.
pub(crate) async fn write(
    cx: &ApiContext,
    request: &mut ApiRequest<'_>,
) -> Result<HttpResponse, Problem> {
    let asked = request.write_guarantees(cx)?;
    if asked.consistency == Some(Consistency::Strong) {
        return Err(Problem::StrongNeedsHome);
    }
    let (command, alteration) = read_command(cx, request).await?;
    let is_conditional = command.condition.is_some();
    let reply = if command.operation == TableOperation::Drop {
        drop_table(cx, command, asked, &mut request.client.session).await?
    } else {
        // Every region confirms the change, so any write concern is met.
        let done = match alteration {
            Some(body) => altering::alter(cx, command, &body).await?,
            None => cx.region.call_table(command, Reach::Everywhere).await?,
        };
        request.client.session.wrote(done.dot);
        let status = if done.existed { StatusCode::OK } else { StatusCode::CREATED };
        let table = done.table.ok_or(TableError::Gone)?;
        let mut reply = show(cx, status, &table)?;
        acknowledged_by(&mut reply, &cx.regions());
        reply
    };
    Ok(if is_conditional { scoped_globally(reply) } else { reply })
}

/// Reads the command. A PATCH's body is returned beside it, because its meaning depends on the table.
async fn read_command(
    cx: &ApiContext,
    request: &mut ApiRequest<'_>,
) -> Result<(TableCommand, Option<JsonText>), Problem> {
    let ApiRequest { method, headers, .. } = *request;
    let regions = cx.regions();
    let regions = RegionsTag::of(&names(&regions));
    let condition = conditions::read_with(headers, &|tag| regions.version(tag))?;
    // A repeated idempotent request is answered even if its table has been dropped since.
    if method == Method::PATCH && !headers.contains_key(&IDEMPOTENCY_KEY) {
        named(&cx.region.view(), request.name()?)?;
    }
    let name = TableName::new(&request.name()?)?;
    let sent = if method == Method::DELETE { None } else { Some(request.json(cx).await?) };
    let body = sent.as_ref().map_or(&[][..], |sent| sent.as_str().as_bytes());
    let identity = request.identity(body)?;
    let (operation, alteration) = match (method, sent) {
        (&Method::PUT, Some(text)) => {
            (TableOperation::Define(definition::parse(&text, &cx.regions())?), None)
        }
        (&Method::PATCH, Some(text)) => (TableOperation::Alter(None), Some(text)),
        _ => (TableOperation::Drop, None),
    };
    Ok((TableCommand { name, operation, condition, request: identity }, alteration))
}

/// Drops a table and waits for `w` regions. If `w` is 1, it waits a while for all, but needs only this one.
async fn drop_table(
    cx: &ApiContext,
    command: TableCommand,
    asked: Guarantees,
    session: &mut Session,
) -> Result<HttpResponse, Problem> {
    let (region, w) = (&cx.region, asked.w.unwrap_or(1));
    let is_named = command.request.is_some();
    let holders = if w == 1 {
        let done = region.call_table(command, Reach::AtLeastHere).await?;
        session.wrote(done.dot);
        region.holders(&done.dot)
    } else {
        let may_wait = region.may_wait().ok_or(SubmitError::Overloaded)?;
        let done = region.call_table(command, Reach::Here).await?;
        session.wrote(done.dot);
        let held = region.held_by(done.dot, w, asked.timeout, may_wait).await;
        held.map_err(|shortfall| RequestError::ConcernUnmet {
            shortfall,
            is_leaderless: false,
            is_named,
        })?
    };
    let mut reply = cx.letterhead.no_content();
    acknowledged_by(&mut reply, &holders);
    Ok(reply)
}

fn show(
    cx: &ApiContext,
    status: StatusCode,
    table: &TableDefinition,
) -> Result<HttpResponse, Problem> {
    let regions = cx.regions();
    let regions = names(&regions);
    let tag = RegionsTag::of(&regions).tag(&table.version())?;
    let shown = cx.letterhead.show(status, &Definition::of(table, &regions));
    Ok(tagged(shown, &tag))
}

fn names(regions: &[RegionId]) -> Vec<&str> {
    regions.iter().map(RegionId::as_str).collect()
}
