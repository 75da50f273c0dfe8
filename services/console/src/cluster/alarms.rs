//! The alarms of the cluster, and their number on every page.
//!
//! [`tombolo_findings`] derives them from the present status on every rendering. Nothing is stored.

use askama::Template;
use serde_json::{Map, Value, json};
use tombolo_bodies::cluster::ClusterBody;
use tombolo_bodies::spaces::SpaceBody;
use tombolo_bodies::tables::{TableBody, TablesBody};
use tombolo_findings::{ClusterStatus, ExaminedSpace, Finding, Survey};

use super::status;
use crate::cluster::tone::Tone;
use crate::context::Context;
use crate::error::Error;
use crate::format;

/// Reads one alarm for each cause, critical ones first. It waits for no peer.
pub(super) async fn read(cx: &Context) -> Result<Vec<Finding>, Error> {
    let (status, tables) = reports(cx).await?;
    let survey = Survey::new(&status, &tables, &other_spaces(cx, &status));
    Ok(tombolo_findings::by_cause(survey.alarms))
}

/// Reads only the alarms of this space, for its log of events. All its regions can read that.
pub(super) async fn read_own(cx: &Context) -> Result<Vec<Finding>, Error> {
    let (status, tables) = reports(cx).await?;
    Ok(tombolo_findings::by_cause(tombolo_findings::alarms(&status, &tables)))
}

pub(super) async fn reports(cx: &Context) -> Result<(ClusterStatus, Vec<TableBody>), Error> {
    let mut status = status::read(cx).await?;
    status::add_health(cx, &mut status).await?;
    Ok((status, tables(cx).await?))
}

/// The cached reports of the other spaces that the viewer may monitor. They name keys, so an outsider reads none.
pub(super) fn other_spaces(cx: &Context, status: &ClusterStatus) -> Vec<ExaminedSpace> {
    let examine = |space: &SpaceBody| {
        let cluster = cx.cached_in::<ClusterBody>(&space.name, "/v1/cluster");
        let tables = cx.cached_in::<TablesBody>(&space.name, "/v1/tables");
        let reports = match cluster.fault.or(tables.fault) {
            Some(fault) => Err(fault),
            None => Ok((
                ClusterStatus::gathered(cluster.value?, cx.url().to_owned()),
                tables.value?.tables,
            )),
        };
        Some(ExaminedSpace { name: space.name.clone(), reports })
    };
    let readable =
        status.other_spaces().filter(|space| cx.serves(space) && cx.may_monitor_space(&space.name));
    readable.filter_map(examine).collect()
}

/// Reads the tables. A region that catches up has none, and an alarm says so.
async fn tables(cx: &Context) -> Result<Vec<TableBody>, Error> {
    match cx.get::<TablesBody>("/v1/tables").await {
        Err(error) if matches!(error.code(), Some("catching_up" | "not_ready")) => Ok(Vec::new()),
        answer => Ok(answer?.tables),
    }
}

/// The number of alarms, which every page shows. It also tells the page's script which tables to mark as failing.
#[derive(Debug, PartialEq, Eq, Template)]
#[template(path = "cluster/alarm_badge.html")]
pub(crate) struct AlarmBadge {
    tone: &'static str,
    label: String,
    hint: String,
    /// The id and title of the worst alarm of each failing table.
    failing: Value,
}

impl AlarmBadge {
    /// The badge, if the viewer may see alarms. It waits for no peer.
    pub(crate) async fn read(cx: &Context) -> Option<Self> {
        if !cx.may_monitor() {
            return None;
        }
        Some(match read(cx).await {
            Ok(alarms) => Self::of(&alarms),
            Err(error) if error.is_unauthenticated() => return None,
            Err(error) => Self {
                tone: "warn",
                label: "Alarms unknown".into(),
                hint: error.to_string(),
                failing: json!({}),
            },
        })
    }

    fn of(alarms: &[Finding]) -> Self {
        let mut failing = Map::new();
        for alarm in alarms {
            for table in alarm.failing_tables() {
                failing.entry(table).or_insert(json!({"id": alarm.id, "title": alarm.title}));
            }
        }
        let tone = alarms.first().map_or("ok", |worst| worst.severity.tone());
        let titles: Vec<_> = alarms.iter().map(|alarm| alarm.title.as_str()).collect();
        let label = format::counted(alarms.len() as u64, "alarm");
        Self { tone, label, hint: titles.join("\n"), failing: failing.into() }
    }
}
