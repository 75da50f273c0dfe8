//! The Overview: alarms, headline figures and regions.

use askama::Template;
use serde::Deserialize;

use super::alarms::{self, Alarm, Control};
use super::model::{Agreement, Link, Membership, Tables};
use super::status::ClusterStatus;
use crate::context::Context;
use crate::format;
use crate::view::{NavSection, PageResult, Rendered};

/// `GET /v1/counts`.
#[derive(Deserialize)]
struct Counts {
    tables: Vec<Count>,
}

#[derive(Deserialize)]
struct Count {
    open_conflicts: Option<u64>,
}

#[derive(Template)]
#[template(path = "cluster/overview.html")]
struct Overview<'a> {
    cx: &'a Context,
    status: ClusterStatus,
    agreement: Agreement,
    alarms: Vec<Alarm>,
    counts: Counts,
}

pub(super) async fn show(cx: &Context) -> PageResult {
    let status = ClusterStatus::read(cx).await?;
    let Membership { agreement, .. } = cx.get("/v1/members").await?;
    let Tables { tables } = cx.get("/v1/tables").await?;
    let counts = cx.get("/v1/counts").await?;
    let alarms = alarms::all(cx, &status, &agreement, &tables);
    let page = Overview { cx, status, agreement, alarms, counts };
    Rendered::page(NavSection::Overview, "Overview", &page).map(Rendered::live)
}

impl Overview<'_> {
    fn reachable(&self) -> usize {
        self.status.reports.iter().filter(|report| self.status.reaches(&report.name)).count()
    }

    fn worst_lag(&self) -> Option<(&str, &Link)> {
        self.status.links().max_by_key(|(_, link)| link.inbound_lag_ms)
    }

    fn pending(&self) -> String {
        let pending = self.status.own_links().iter().map(|link| link.outbound_pending_changes);
        format::count(pending.max().unwrap_or(0))
    }

    /// `None` until every table is counted.
    fn open_conflicts(&self) -> Option<String> {
        self.counts.tables.iter().map(|it| it.open_conflicts).sum::<Option<_>>().map(format::count)
    }

    fn conflicted_tables(&self) -> String {
        match self.counts.tables.iter().filter(|it| it.open_conflicts > Some(0)).count() {
            0 => "in all tables".to_owned(),
            tables => format!("in {}", format::counted(tables as u64, "table")),
        }
    }

    /// The regions whose faults would go unseen.
    fn unreported(&self) -> String {
        let missing = self.status.reports.iter().filter(|report| report.missing.is_some());
        format::list(&missing.map(|report| report.name.clone()).collect::<Vec<_>>())
    }
}
