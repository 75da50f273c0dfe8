//! These handlers report and move a table's home.

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use tombolo_actors::{HomeReport, StrandedWrite};
use tombolo_replication::Takeover;
use utoipa::ToSchema;

use crate::context::ApiContext;
use crate::definition::strategy;
use crate::problem::{Problem, excerpt};
use crate::request::ApiRequest;
use crate::{rfc3339, tables};

/// A move of a table's home.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = HomeRequest)]
pub(crate) struct HomeRequestBody {
    /// The new home.
    region: String,
    #[serde(default)]
    #[schema(inline)]
    kind: Kind,
    /// Lists the writes that the move would strand, and changes nothing.
    #[serde(default)]
    dry_run: bool,
    /// Lets an unplanned move go on with the regions that answer. It may strand acknowledged writes.
    #[serde(default)]
    force: bool,
}

/// A planned move needs the former home and strands nothing.
#[derive(Default, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
enum Kind {
    #[default]
    Planned,
    Unplanned,
}

/// The home of a table.
#[derive(Serialize, ToSchema)]
#[schema(as = Home)]
pub(crate) struct HomeBody {
    table: String,
    home: String,
    epoch: u32,
    /// `serving` or `taking_over`.
    state: &'static str,
    /// Former homes that are away. Writes do not wait for them.
    deposed: Vec<String>,
    dry_run: bool,
    stranded: Vec<Stranded>,
    /// True if `stranded` lists all stranded writes.
    stranded_complete: bool,
    /// The reason why the list may be incomplete.
    note: Option<String>,
}

/// A write that its home made and the next home did not have.
#[derive(Serialize, ToSchema)]
#[schema(as = StrandedWrite)]
struct Stranded {
    key: String,
    change: String,
    written_in: String,
    #[schema(format = DateTime)]
    written_at: String,
    /// The value, if the write put one into a register.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<Value>)]
    value: Option<Box<RawValue>>,
}

/// Answers `GET /v1/tables/{table}/home`.
pub(crate) async fn get(
    cx: &ApiContext,
    request: &mut ApiRequest<'_>,
) -> Result<HttpResponse, Problem> {
    let table = tables::find(&cx.region.view(), request.name()?)?.clone();
    Ok(respond(cx, cx.region.homes().report(table).await?, false))
}

/// Answers `POST /v1/tables/{table}/home`.
pub(crate) async fn fail_over(
    cx: &ApiContext,
    request: &mut ApiRequest<'_>,
) -> Result<HttpResponse, Problem> {
    let table = tables::find(&cx.region.view(), request.name()?)?.clone();
    let text = request.json(cx).await?;
    let bad = |detail: &str| Problem::BadHome { detail: excerpt(detail) };
    if !text.as_str().trim_start().starts_with('{') {
        return Err(bad("it is not an object"));
    }
    let requested: HomeRequestBody =
        serde_json::from_str(text.as_str()).map_err(|error| bad(&error.to_string()))?;
    let to = strategy::member(&requested.region, &cx.regions())?;
    let takeover = match (requested.kind, requested.force) {
        (Kind::Planned, false) => Takeover::Planned,
        (Kind::Planned, true) => return Err(bad("only an unplanned move can be forced")),
        (Kind::Unplanned, false) => Takeover::Unplanned,
        (Kind::Unplanned, true) => Takeover::Forced,
    };
    let homes = cx.region.homes();
    let report = if requested.dry_run {
        homes.preview(table, to, takeover).await?
    } else {
        homes.move_home(&table, to, takeover).await?
    };
    Ok(respond(cx, report, requested.dry_run))
}

fn respond(cx: &ApiContext, report: HomeReport, dry_run: bool) -> HttpResponse {
    let HomeReport { table, home, stranded, incomplete } = report;
    let body = HomeBody {
        table: table.name.to_string(),
        home: home.to_string(),
        epoch: table.reign.epoch,
        state: if table.reign.takeover.is_some() { "taking_over" } else { "serving" },
        deposed: table.reign.deposed.iter().map(ToString::to_string).collect(),
        dry_run,
        stranded: stranded.into_iter().map(Stranded::from).collect(),
        stranded_complete: incomplete.is_none(),
        note: incomplete,
    };
    cx.responses.serialize(StatusCode::OK, &body)
}

impl From<StrandedWrite> for Stranded {
    fn from(write: StrandedWrite) -> Self {
        Self {
            key: write.key.as_str().to_owned(),
            change: write.change.to_string(),
            written_in: write.change.replica.region.to_string(),
            written_at: rfc3339::text(write.written_at_ms),
            value: write
                .value
                .and_then(|value| RawValue::from_string(value.as_str().to_owned()).ok()),
        }
    }
}
