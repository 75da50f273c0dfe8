//! These handlers define, read, list, alter and drop tables.

mod difference;
mod tag;
mod update;

use actix_web::HttpResponse;
use actix_web::http::{Method, StatusCode};
use serde_json::value::RawValue;
use tombolo_bodies::tables::{FieldsBody, IndexBody, TableBody, TablesBody};
use tombolo_causality::{CollectFew as _, RegionId};
use tombolo_datatypes::JsonText;
use tombolo_region::{
    ChangeWarning, ClientContext, ConfirmationScope, Guarantees, RequestError, SubmitError,
    TableError, find_table,
};
use tombolo_replication::access::Scope;
use tombolo_replication::leader::{Condition, TableCommand, TableOperation, WriteRefusal};
use tombolo_replication::request::ErrorCode;
use tombolo_replication::{
    Consistency, FunctionName, Membership, Strategy, TableDefinition, TableName, Takeover,
};

use self::tag::RegionsTag;
use crate::http::reply::{
    set_acks, with_etag, with_global_scope, with_region_scope, with_warnings,
};
use crate::problem::{Problem, TableComparison};
use crate::request::ApiRequest;
use crate::request::conditions;
use crate::request::context::ApiContext;
use crate::request::definition;
use crate::request::definition::strategy::{check_group, strategy_body};
use crate::request::guarantees;
use crate::request::idempotency::IDEMPOTENCY_KEY;

fn table_body(
    table: &TableDefinition,
    regions: &[&str],
    members: Option<&Membership>,
) -> TableBody {
    let schema = &table.shape.schema;
    let indexes = schema.indexes.iter().map(|(name, index)| {
        (name.clone(), IndexBody { fields: index.fields.iter().map(ToString::to_string).collect() })
    });
    TableBody {
        name: table.name.as_str().to_owned(),
        original_name: table.original_name.as_ref().map(TableName::to_string),
        id: table.id.to_string(),
        r#type: table.shape.data_type.name().to_owned(),
        resolver: table.shape.resolver.name().to_owned(),
        function: schema.function.as_ref().map(FunctionName::to_string),
        strategy: strategy_body(table.shape.strategy, regions.len()),
        declared_home: table.declared_home(members).map(|region| region.to_string()),
        epoch: table.shape.strategy.home().map(|_| table.reign.epoch),
        deposed: table.reign.deposed.iter().map(ToString::to_string).collect(),
        warning: match table.shape.strategy {
            Strategy::Quorum(quorum) => Some(quorum.among(regions.len()))
                .filter(|it| !it.overlaps())
                .map(guarantees::warning),
            _ => None,
        },
        regions: regions.iter().map(ToString::to_string).collect(),
        fields: FieldsBody(RawValue::from_string(schema.fields.to_json().as_str().to_owned()).ok()),
        ttl_ms: schema.ttl_ms,
        conflict_retention_s: schema.conflict_retention_s,
        keep_history: schema.keep_history,
        bytes_max: schema.bytes_max,
        eviction: schema.eviction.name_unless_default().map(str::to_owned),
        indexes: indexes.collect_few(),
        consistency: table.shape.consistency.name().to_owned(),
    }
}

/// Answers `GET /v1/tables`, sorted by name.
pub(crate) async fn list(
    cx: &ApiContext,
    request: &mut ApiRequest<'_>,
) -> Result<HttpResponse, Problem> {
    let guarantees = request.read_guarantees(cx)?;
    let view = request.client(cx, &[]).view(None, None, guarantees).await?;

    let regions = cx.regions();
    let regions = names(&regions);
    let members = cx.region.cluster().members();
    let mut tables: Vec<_> =
        view.tables().map(|table| table_body(table, &regions, Some(&members))).collect();
    tables.sort_by(|one, other| one.name.cmp(&other.name));
    Ok(cx.responses.serialize(StatusCode::OK, &TablesBody { tables }))
}

/// Answers `GET` of a table.
pub(crate) async fn get(
    cx: &ApiContext,
    request: &mut ApiRequest<'_>,
) -> Result<HttpResponse, Problem> {
    let guarantees = request.read_guarantees(cx)?;
    let view = request.client(cx, &[]).view(None, None, guarantees).await?;

    let regions = cx.regions();
    let regions = RegionsTag::new(&names(&regions));
    let condition =
        conditions::for_read_with(request.headers, &|tag| regions.version(tag).map(Into::into))?;
    let table = view.table(&request.name()?)?;
    let version = table.version();
    if let Some(Condition::Versions(versions)) = &condition
        && versions.iter().all(|named| named.vector != version)
    {
        return Err(SubmitError::Refused(WriteRefusal::VersionMismatch).into());
    }
    let tag = regions.tag(&version)?;
    if conditions::is_not_modified(request.headers, &tag) {
        return Ok(with_region_scope(with_etag(cx.responses.not_modified(), &tag)));
    }
    let response = respond(cx, StatusCode::OK, table, None)?;
    Ok(if condition.is_some() { with_region_scope(response) } else { response })
}

/// Answers `PUT`, `PATCH` and `DELETE` of a table.
pub(crate) async fn write(
    cx: &ApiContext,
    request: &mut ApiRequest<'_>,
) -> Result<HttpResponse, Problem> {
    let guarantees = request.write_guarantees(cx)?;
    if guarantees.consistency == Some(Consistency::Strong) {
        return Err(Problem::StrongNeedsHome);
    }
    let (command, sent) = read_command(cx, request).await?;
    let is_conditional = command.condition.is_some();
    let reply = if let Some((kind, body)) = &sent {
        let name = command.name.clone();
        let explained = |error| explain_refusal(cx, &name, body, error);
        // Every region confirms the change, so any write concern is met.
        let done = match kind {
            CallKind::Alteration => {
                update::alter(cx, request.context.grants(), command, body).await?
            }
            CallKind::Repetition => {
                cx.region.cluster().repeat_definition(command).await.map_err(explained)?
            }
            CallKind::Definition => {
                let defined =
                    cx.region.cluster().call_table(command, ConfirmationScope::Everywhere).await;
                defined.map_err(explained)?
            }
        };
        request.context.session.record_write(done.dot);
        let status = if done.existed { StatusCode::OK } else { StatusCode::CREATED };
        let table = done.table.ok_or(TableError::Gone)?;
        let mut reply = respond(cx, status, &table, done.warning)?;
        let is_repetition = matches!(kind, CallKind::Repetition);
        set_acks(
            &mut reply,
            &if is_repetition { cx.region.peers().holders(&table.id.0) } else { cx.regions() },
        );
        reply
    } else {
        drop_table(cx, command, guarantees, &mut request.context).await?
    };
    Ok(if is_conditional { with_global_scope(reply) } else { reply })
}

/// Adds the differences to the refusal of the definition `text`, if the table exists.
fn explain_refusal(
    cx: &ApiContext,
    name: &TableName,
    text: &JsonText,
    error: TableError,
) -> Problem {
    if matches!(error.failure().code, ErrorCode::TableExists | ErrorCode::VersionMismatch)
        && let Some(comparison) = compare(cx, name.as_str(), text)
    {
        return Problem::Redefinition { error: error.into(), comparison };
    }
    error.into()
}

/// Compares the table `name` with the definition `text`, if the table exists and the definition is valid.
pub(crate) fn compare(
    cx: &ApiContext,
    name: &str,
    text: &JsonText,
) -> Option<Box<TableComparison>> {
    let view = cx.region.data().view();
    difference::compare(view.catalog().by_name(name)?, text, &cx.regions()).map(Box::new)
}

/// The meaning of a call's body.
enum CallKind {
    /// The body is a definition, which the command holds.
    Definition,
    /// The body belongs to a PATCH, so its meaning depends on the table.
    Alteration,
    /// The call repeats the definition that created the table, or the one that it has moved away from.
    Repetition,
}

/// Returns true if `text` created the table `name` or names its declared home, and the table or the members have
/// changed since.
fn repeats_original(cx: &ApiContext, name: &TableName, text: &JsonText) -> bool {
    let view = cx.region.data().view();
    let members = cx.region.cluster().members();
    view.catalog().by_name(name.as_str()).is_some_and(|table| {
        table.reign.takeover != Some(Takeover::First)
            && (table.altered.is_some() || members.epoch() > 0)
            && table
                .originals()
                .into_iter()
                .chain(table.shape_before_moves())
                .any(|it| definition::original::is_given_by(text, &it, &members))
    })
}

async fn read_command(
    cx: &ApiContext,
    request: &mut ApiRequest<'_>,
) -> Result<(TableCommand, Option<(CallKind, JsonText)>), Problem> {
    let ApiRequest { method, headers, .. } = *request;
    let regions = cx.regions();
    let regions = RegionsTag::new(&names(&regions));
    let condition =
        conditions::for_write_with(headers, &|tag| regions.version(tag).map(Into::into))?;
    // A repeated idempotent request is answered even if its table has been dropped since.
    if method == Method::PATCH && !headers.contains_key(&IDEMPOTENCY_KEY) {
        find_table(&cx.region.data().view(), &request.name()?)?;
    }
    let name = TableName::new(&request.name()?)?;
    let sent = if method == Method::DELETE { None } else { Some(request.json(cx).await?) };
    let body = sent.as_ref().map_or(&[][..], |sent| sent.as_str().as_bytes());
    let identity = request.identity(cx, body)?.map(|identity| request.context.own(identity));
    let (operation, sent) = match (method, sent) {
        (&Method::PUT, Some(text)) if repeats_original(cx, &name, &text) => {
            (TableOperation::Alter(None), Some((CallKind::Repetition, text)))
        }
        (&Method::PUT, Some(text)) => {
            let shape = definition::parse(&text, &cx.regions())?;
            // A repeated definition leaves the group as it is.
            if cx.region.data().view().catalog().by_name(name.as_str()).is_none() {
                check_group(cx, request.context.grants(), Scope::Administer, shape.strategy)?;
            }
            (TableOperation::Define(shape), Some((CallKind::Definition, text)))
        }
        (&Method::PATCH, Some(text)) => {
            (TableOperation::Alter(None), Some((CallKind::Alteration, text)))
        }
        _ => (TableOperation::Drop, None),
    };
    Ok((TableCommand { name, operation, condition, request: identity }, sent))
}

/// Drops a table and waits for `w` regions. If `w` is 1, it waits a while for all, but needs only this one.
async fn drop_table(
    cx: &ApiContext,
    command: TableCommand,
    guarantees: Guarantees,
    context: &mut ClientContext,
) -> Result<HttpResponse, Problem> {
    let region = &cx.region;
    let w = guarantees.w.unwrap_or(1);
    let is_idempotent = command.request.is_some();
    let holders = if w == 1 {
        let done = region.cluster().call_table(command, ConfirmationScope::AtLeastHere).await?;
        context.session.record_write(done.dot);
        region.peers().holders(&done.dot)
    } else {
        let permit = region.peers().wait_permit(context.user()).map_err(RequestError::from)?;
        let done = region.cluster().call_table(command, ConfirmationScope::Here).await?;
        context.session.record_write(done.dot);
        let held = region.peers().wait_for_copies(done.dot, w, guarantees.timeout, permit).await;
        held.map_err(|shortfall| RequestError::ConcernUnmet {
            shortfall,
            is_leaderless: false,
            is_idempotent,
        })?
    };
    let mut reply = cx.responses.no_content();
    set_acks(&mut reply, &holders);
    Ok(reply)
}

fn respond(
    cx: &ApiContext,
    status: StatusCode,
    table: &TableDefinition,
    warning: Option<ChangeWarning>,
) -> Result<HttpResponse, Problem> {
    let regions = cx.regions();
    let regions = names(&regions);
    let tag = RegionsTag::new(&regions).tag(&table.version())?;
    let warning = warning.map(|warning| warning.to_string());
    let mut body = table_body(table, &regions, Some(&cx.region.cluster().members()));
    body.warning = warning.clone().or(body.warning);
    let response = with_warnings(cx.responses.serialize(status, &body), warning.as_slice());
    Ok(with_etag(response, &tag))
}

fn names(regions: &[RegionId]) -> Vec<&str> {
    regions.iter().map(RegionId::as_str).collect()
}
