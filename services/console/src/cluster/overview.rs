//! The Overview: alarms, risks, headline figures, regions and their capacity.

use std::cmp::Reverse;
use std::time::Duration;

use askama::Template;
use tombolo_bodies::capacity::{CapacityLevel, CapacityResourceBody};
use tombolo_bodies::links::{LinkBody, LinkState};
use tombolo_bodies::tables::CountsBody;
use tombolo_findings::CapacityFigures;
use tombolo_findings::LinkFigures;
use tombolo_findings::{ClusterStatus, Finding, RemedyAction, Survey};

use super::alarms;
use super::resources::ResourceFigures;
use super::status;
use super::tone::Tone;
use crate::context::Context;
use crate::format;
use crate::view::{NavSection, PageResult, Rendered};

/// The page lists this many risks and this many notices, and counts the rest.
const RISKS_LISTED: usize = 20;

/// The panel shows this many rows, and any further ones that warn. The others are folded away.
const CAPACITY_ROWS_SHOWN: usize = 6;

#[derive(Template)]
#[template(path = "cluster/overview.html")]
struct OverviewPage<'a> {
    cx: &'a Context,
    status: ClusterStatus,
    alarms: Vec<Finding>,
    risks: Vec<Finding>,
    notices: Vec<Finding>,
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
    let (notices, risks) =
        risks.into_iter().partition(|it| it.severity == tombolo_findings::Severity::Notice);
    let names = status.other_spaces().map(|space| space.name.clone());
    let unexamined = names.filter(|name| others.iter().all(|other| other.name != *name)).collect();
    let capacity = CapacityPanel::new(&status);
    let page = OverviewPage { cx, status, alarms, risks, notices, unexamined, capacity, counts };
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

    fn counted_notices(&self) -> String {
        format::counted(self.notices.len() as u64, "notice")
    }

    fn listed_notices(&self) -> &[Finding] {
        self.notices.get(..RISKS_LISTED).unwrap_or(&self.notices)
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

/// The panel of capacity: one row for each bounded thing, and one column for each region.
struct CapacityPanel {
    /// The regions with a current report.
    regions: Vec<String>,
    /// Worst first.
    rows: Vec<CapacityRow>,
    /// The list of the regions that report only disk and memory.
    partial: String,
}

struct CapacityRow {
    /// The resource as the first region that has it describes it.
    first: CapacityResourceBody,
    cells: Vec<CapacityCell>,
}

struct CapacityCell {
    region: String,
    resource: Option<CapacityResourceBody>,
}

impl CapacityPanel {
    fn new(status: &ClusterStatus) -> Self {
        let reports = status.reports.iter();
        let columns: Vec<_> =
            reports.filter_map(|report| Some((report, report.current_capacity()?))).collect();
        let mut rows = Vec::<CapacityRow>::new();
        for first in columns.iter().flat_map(|(_, capacity)| &capacity.resources) {
            if rows.iter().all(|row| row.first.name != first.name) {
                let cells = columns.iter().map(|(report, capacity)| CapacityCell {
                    region: report.name.clone(),
                    resource: capacity.resource(&first.name).cloned(),
                });
                rows.push(CapacityRow { first: first.clone(), cells: cells.collect() });
            }
        }
        rows.sort_by_key(|row| Reverse(row.worst()));
        let partial = columns.iter().filter(|(report, _)| report.capacity.is_none());
        let partial: Vec<_> = partial.map(|(report, _)| report.name.as_str()).collect();
        let regions = columns.iter().map(|(report, _)| report.name.clone()).collect();
        Self { regions, rows, partial: format::list(&partial) }
    }

    fn fullest(&self) -> &[CapacityRow] {
        let warning = self.rows.iter().filter(|row| row.worst().0 > CapacityLevel::Ok).count();
        self.rows.get(..warning.max(CAPACITY_ROWS_SHOWN)).unwrap_or(&self.rows)
    }

    fn others(&self) -> &[CapacityRow] {
        &self.rows[self.fullest().len()..]
    }
}

impl CapacityRow {
    /// The level and the percentage of the fullest region.
    fn worst(&self) -> (CapacityLevel, u64) {
        let resources = self.cells.iter().filter_map(|cell| cell.resource.as_ref());
        resources.map(|it| (it.level, it.percent())).max().unwrap_or((CapacityLevel::Ok, 0))
    }
}

impl CapacityCell {
    /// The time that is left, if the resource grows.
    fn outlook(&self) -> Option<String> {
        let left_s = self.resource.as_ref()?.full_in_s.filter(|left_s| *left_s > 0)?;
        Some(format!("full in {}", format::period(Duration::from_secs(left_s))))
    }
}
