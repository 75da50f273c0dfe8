//! The Overview: alarms, risks, headline figures, regions and their capacity.

use askama::Template;
use tombolo_bodies::links::{LinkBody, LinkState};
use tombolo_bodies::tables::CountsBody;
use tombolo_findings::CapacityFigures;
use tombolo_findings::LinkFigures;
use tombolo_findings::{ClusterStatus, Finding, RemedyAction, Survey};

use super::alarms;
use super::capacity::CapacityPanel;
use super::resources::ResourceFigures;
use super::status;
use super::tone::Tone;
use crate::context::Context;
use crate::format;
use crate::view::{NavSection, PageResult, Rendered};

/// The page lists this many risks, and counts the rest.
const RISKS_LISTED: usize = 20;

#[derive(Template)]
#[template(path = "cluster/overview.html")]
struct OverviewPage<'a> {
    cx: &'a Context,
    status: ClusterStatus,
    alarms: Vec<Finding>,
    risks: Vec<Finding>,
    /// The spaces of which only the copies' states are known.
    unexamined: Vec<String>,
    capacity: CapacityPanel,
    counts: CountsBody,
}

pub(super) async fn show(cx: &Context) -> PageResult {
    let (mut status, tables) = alarms::reports(cx).await?;
    status::add_settings(cx, &mut status).await?;
    let counts = cx.get("/v1/counts").await?;
    let others = alarms::other_spaces(cx, &status);
    let Survey { alarms, risks } = Survey::new(&status, &tables, &others);
    let alarms = tombolo_findings::by_cause(alarms);
    let names = status.other_spaces().map(|space| space.name.clone());
    let unexamined = names.filter(|name| others.iter().all(|other| other.name != *name)).collect();
    let capacity = CapacityPanel::new(&status);
    let page = OverviewPage { cx, status, alarms, risks, unexamined, capacity, counts };
    Rendered::page(NavSection::Overview, "Overview", &page).map(Rendered::live)
}

impl OverviewPage<'_> {
    fn leader(&self) -> Option<&str> {
        self.status.agreement()?.leader.as_deref()
    }

    fn is_every_link_up(&self) -> bool {
        self.status.links().all(|(_, link)| link.state() == LinkState::Up)
    }

    fn counted_risks(&self) -> String {
        format::counted(self.risks.len() as u64, "risk")
    }

    fn listed_risks(&self) -> &[Finding] {
        self.risks.get(..RISKS_LISTED).unwrap_or(&self.risks)
    }

    fn reachable(&self) -> usize {
        self.status.reports.iter().filter(|report| self.status.reaches(&report.name)).count()
    }

    fn worst_lag(&self) -> Option<(&str, &LinkBody)> {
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
