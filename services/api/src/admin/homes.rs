//! These handlers report and move the homes of tables.

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::value::RawValue;
use tombolo_bodies::homes::{FailoverBody, HomeBody, MoveResultBody, StrandedWriteBody};
use tombolo_causality::{RegionId, VersionVector};
use tombolo_region::{HomeReport, MovePreview, StrandedWrite, find_table};
use tombolo_replication::access::{Grants, Scope};
use tombolo_replication::leader::Condition;
use tombolo_replication::{TableDefinition, Takeover};

use crate::admin::members::loss_body;
use crate::data::versions::VersionEncoder;
use crate::http::rfc3339;
use crate::problem::{Problem, excerpt};
use crate::request::ApiRequest;
use crate::request::bodies::request_for;
use crate::request::context::ApiContext;
use crate::request::definition::strategy;

/// A move of a table's home.
#[derive(Deserialize)]
#[cfg_attr(all(test, feature = "openapi"), derive(utoipa::ToSchema), schema(as = HomeRequest))]
#[serde(deny_unknown_fields)]
pub(crate) struct HomeRequestBody {
    /// The new home.
    region: String,
    #[serde(default)]
    #[cfg_attr(all(test, feature = "openapi"), schema(inline))]
    kind: Kind,
    /// Changes nothing, and shows the result and the writes that the move would leave unreplicated.
    #[serde(default)]
    dry_run: bool,
    /// Lets an unplanned move proceed with the regions that answer. It may lose acknowledged writes.
    #[serde(default)]
    force: bool,
}

/// A move of all tables of one home.
#[derive(Deserialize)]
#[cfg_attr(all(test, feature = "openapi"), derive(utoipa::ToSchema), schema(as = FailoverRequest))]
#[serde(deny_unknown_fields)]
pub(crate) struct FailoverRequestBody {
    /// The present home.
    from: String,
    /// The new home.
    to: String,
    #[serde(default)]
    #[cfg_attr(all(test, feature = "openapi"), schema(inline))]
    kind: Kind,
    /// Shows the result of the move, and changes nothing.
    #[serde(default)]
    dry_run: bool,
    /// Lets an unplanned move proceed with the regions that answer. It may lose acknowledged writes.
    #[serde(default)]
    force: bool,
}

/// A planned move needs the former home and loses no write.
#[derive(Default, Deserialize)]
#[cfg_attr(all(test, feature = "openapi"), derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
enum Kind {
    #[default]
    Planned,
    Unplanned,
}

impl Kind {
    fn takeover(&self, force: bool) -> Result<Takeover, String> {
        match (self, force) {
            (Self::Planned, false) => Ok(Takeover::Planned),
            (Self::Planned, true) => Err("only an unplanned move can be forced".to_owned()),
            (Self::Unplanned, false) => Ok(Takeover::Unplanned),
            (Self::Unplanned, true) => Ok(Takeover::Forced),
        }
    }
}

/// Answers `GET /v1/tables/{table}/home`.
pub(crate) async fn get(
    cx: &ApiContext,
    request: &mut ApiRequest<'_>,
) -> Result<HttpResponse, Problem> {
    let table = find_table(&cx.region.data().view(), &request.name()?)?.clone();
    let report = cx.region.cluster().homes().report(table).await?;
    Ok(cx.responses.serialize(StatusCode::OK, &home_body(cx, request.context.grants(), report)?))
}

/// Answers `POST /v1/tables/{table}/home`.
pub(crate) async fn fail_over(
    cx: &ApiContext,
    request: &mut ApiRequest<'_>,
) -> Result<HttpResponse, Problem> {
    let table = find_table(&cx.region.data().view(), &request.name()?)?.clone();
    let text = request.json(cx).await?;
    let bad = |detail: String| Problem::BadHome { detail: excerpt(&detail) };
    let requested: HomeRequestBody = object(text.as_str()).map_err(bad)?;
    let to = strategy::member(&requested.region, &cx.regions())?;
    let takeover = requested.kind.takeover(requested.force).map_err(bad)?;
    note_move(request, to, takeover, requested.dry_run);
    strategy::check_group(cx, request.context.grants(), Scope::Operate, table.shape.strategy)?;
    let homes = cx.region.cluster().homes();
    let report = if requested.dry_run {
        homes.preview(&[table], to, takeover).await?.swap_remove(0)
    } else {
        homes.move_home(&table, to, takeover).await?
    };
    Ok(cx.responses.serialize(StatusCode::OK, &home_body(cx, request.context.grants(), report)?))
}

/// Answers `POST /v1/failover`.
pub(crate) async fn fail_over_all(
    cx: &ApiContext,
    request: &mut ApiRequest<'_>,
) -> Result<HttpResponse, Problem> {
    let text = request.json(cx).await?;
    let bad = |detail: String| Problem::BadFailover { detail: excerpt(&detail) };
    let FailoverRequestBody { from, to, kind, dry_run, force } =
        object(text.as_str()).map_err(bad)?;
    let view = cx.region.data().view();
    let tables = view.catalog().iter();
    let tables =
        tables.filter(|it| it.shape.strategy.home().is_some_and(|home| home.as_str() == from));
    let tables: Vec<_> = tables.cloned().collect();
    // A removed member may still be a home.
    let from = match tables.first().and_then(|table| table.shape.strategy.home()) {
        Some(home) => home,
        None => strategy::member(&from, &cx.regions())?,
    };
    let to = strategy::member(&to, &cx.regions())?;
    let takeover = kind.takeover(force).map_err(bad)?;
    request.note("from", from.as_str());
    note_move(request, to, takeover, dry_run);
    let homes = cx.region.cluster().homes();
    let reports = if dry_run {
        homes.preview(&tables, to, takeover).await?
    } else {
        homes.move_all(from, to, takeover).await?
    };
    let tables = reports
        .into_iter()
        .map(|report| home_body(cx, request.context.grants(), report))
        .collect::<Result<_, _>>()?;
    Ok(cx.responses.serialize(StatusCode::OK, &FailoverBody { dry_run, tables }))
}

/// Describes a move for the audit log. A dry run is no action.
fn note_move(request: &mut ApiRequest<'_>, to: RegionId, takeover: Takeover, is_dry_run: bool) {
    request.note("to", to.as_str());
    request.note("kind", &format!("{takeover:?}").to_lowercase());
    if let (Some(audit), true) = (&mut request.audit, is_dry_run) {
        audit.dismiss();
    }
}

/// Parses a JSON object. Serde alone would also accept an array of the fields.
pub(crate) fn object<T: DeserializeOwned>(text: &str) -> Result<T, String> {
    if !text.trim_start().starts_with('{') {
        return Err("expected a JSON object".to_owned());
    }
    serde_json::from_str(text).map_err(|error| error.to_string())
}

fn names(regions: impl IntoIterator<Item = RegionId>) -> Vec<String> {
    regions.into_iter().map(|region| region.to_string()).collect()
}

fn home_body(cx: &ApiContext, grants: &Grants, report: HomeReport) -> Result<HomeBody, Problem> {
    let HomeReport { table, home, mut stranded, incomplete, loss, preview } = report;
    let mut notes = Vec::from_iter(incomplete);
    notes.extend(loss.map(|loss| loss_body(loss, &VersionVector::new()).to_string()));
    let count = stranded.len();
    stranded.retain(|write| grants.may_read(table.name.as_str(), write.key.as_str()));
    if stranded.len() < count {
        let hidden =
            format!("the token may not read {} of the stranded writes", count - stranded.len());
        notes.push(hidden);
    }
    let reason = cx.region.cluster().homes().outage(&table);
    let view = cx.region.data().view();
    let members = table.group().into_iter().flat_map(|group| view.catalog().tables_of(group));
    let members = members.map(|member| member.name.to_string());
    let versions = VersionEncoder::local(&cx.region);
    let stranded = stranded.into_iter().map(|write| stranded_write_body(write, &table, &versions));
    let declared_home = table.declared_home(Some(&cx.region.cluster().members()));
    let state = match (table.reign.takeover, &reason) {
        (Some(_), _) => "taking_over",
        (None, Some(_)) => "unavailable",
        (None, None) => "serving",
    };
    Ok(HomeBody {
        table: table.name.to_string(),
        group: table.group().map(|group| group.to_string()),
        group_tables: members.filter(|name| grants.may_see_definition(name)).collect(),
        home: home.to_string(),
        declared_home: declared_home.map(|region| region.to_string()),
        epoch: table.reign.epoch,
        state: state.to_owned(),
        reason,
        deposed: names(table.reign.deposed.iter().copied()),
        dry_run: preview.is_some(),
        result: preview.map(move_result_body),
        stranded: stranded.collect::<Result<_, _>>()?,
        stranded_complete: notes.is_empty(),
        note: (!notes.is_empty()).then(|| notes.join("; ")),
    })
}

fn move_result_body(MovePreview { home, epoch, deposed, obstacle }: MovePreview) -> MoveResultBody {
    let refusal = obstacle.map(|obstacle| obstacle.to_string());
    MoveResultBody { home: home.to_string(), epoch, deposed: names(deposed), refusal }
}

fn stranded_write_body(
    write: StrandedWrite,
    table: &TableDefinition,
    versions: &VersionEncoder,
) -> Result<StrandedWriteBody, Problem> {
    let (method, body) = write.operation.and_then(request_for).unzip();
    let ttl_ms = match write.expires_at_ms {
        _ if !matches!(body, Some(Some(_))) => None,
        Some(at_ms) => Some(at_ms.saturating_sub(write.written_at_ms).max(1).into()),
        // A `PATCH` would keep the item's deadline, and a new item would get the table's.
        None => (write.item_expires || table.shape.schema.ttl_ms.is_some()).then(|| "none".into()),
    };
    let version = write.condition.as_ref().and_then(Condition::named);
    Ok(StrandedWriteBody {
        key: write.key.as_str().to_owned(),
        change: write.change.to_string(),
        written_in: write.change.replica.region.to_string(),
        written_at: rfc3339::text(write.written_at_ms),
        void: write.is_void,
        method: method.filter(|_| write.refusal.is_none()).map(str::to_owned),
        value: body.flatten().and_then(|body| RawValue::from_string(body).ok()),
        ttl_ms,
        if_match: version.map(|version| versions.encode(&version)).transpose()?,
        if_none_match: matches!(write.condition, Some(Condition::Absent)).then(|| "*".to_owned()),
        refusal: write.refusal.filter(|_| write.is_void).map(str::to_owned),
        change_writes: Some(write.change_writes).filter(|count| *count > 1),
    })
}
