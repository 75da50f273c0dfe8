//! The Overview: the alarms, four figures, the map and the risks.

use askama::Template;
use tombolo_bodies::links::LinkState;
use tombolo_bodies::tables::CountsBody;
use tombolo_findings::{ClusterStatus, Finding, RemedyAction, Survey};

use super::map::RegionMap;
use super::tone::Tone;
use super::{alarms, status};
use crate::context::Context;
use crate::format;
use crate::view::{NavSection, PageResult, Rendered};

/// The page lists this many risks and this many notices, and counts the rest.
const RISKS_LISTED: usize = 20;

#[derive(Template)]
#[template(path = "cluster/overview.html")]
struct OverviewPage<'a> {
    cx: &'a Context,
    status: &'a ClusterStatus,
    map: RegionMap<'a>,
    alarms: Vec<Finding>,
    risks: Vec<Finding>,
    notices: Vec<Finding>,
    /// The spaces of which only the copies' states are known.
    unexamined: Vec<String>,
    counts: CountsBody,
}

pub(super) async fn show(cx: &Context) -> PageResult {
    let (mut status, tables) = alarms::reports(cx).await?;
    status::add_settings(cx, &mut status).await?;
    let counts = cx.get("/v1/counts").await?;
    let others = alarms::other_spaces(cx, &status);
    let Survey { alarms, risks } = Survey::new(&status, &tables, &others);
    let alarms = tombolo_findings::by_cause(alarms);
    let (notices, risks) =
        risks.into_iter().partition(|it| it.severity == tombolo_findings::Severity::Notice);
    let names = status.other_spaces().map(|space| space.name.clone());
    let unexamined = names.filter(|name| others.iter().all(|other| other.name != *name)).collect();
    let status = &status;
    let map = RegionMap::new(status);
    let page = OverviewPage { cx, status, map, alarms, risks, notices, unexamined, counts };
    Rendered::page(NavSection::Overview, "Overview", &page).map(Rendered::live)
}

impl OverviewPage<'_> {
    fn is_every_link_up(&self) -> bool {
        self.status.links().all(|(_, link)| link.state() == LinkState::Up)
    }

    fn counted_risks(&self) -> String {
        format::counted(self.risks.len() as u64, "risk")
    }

    fn listed_risks(&self) -> &[Finding] {
        self.risks.get(..RISKS_LISTED).unwrap_or(&self.risks)
    }

    fn counted_notices(&self) -> String {
        format::counted(self.notices.len() as u64, "notice")
    }

    fn listed_notices(&self) -> &[Finding] {
        self.notices.get(..RISKS_LISTED).unwrap_or(&self.notices)
    }

    fn reachable(&self) -> usize {
        self.status.reports.iter().filter(|report| self.status.reaches(&report.name)).count()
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
