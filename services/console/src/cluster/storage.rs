//! The Storage page: each region's backups, and then everything that can fill up.

use std::cmp::Reverse;
use std::time::Duration;

use askama::Template;
use tombolo_bodies::capacity::{CapacityLevel, CapacityResourceBody};
use tombolo_findings::{CapacityFigures, ClusterStatus, RegionReport};

use super::status;
use super::tone::Tone;
use crate::context::Context;
use crate::format;
use crate::view::{NavSection, PageResult, Rendered};

/// A resource is folded away while no region warns of it or uses this much of it.
const SHOWN_FROM_PERCENT: u64 = 50;

#[derive(Template)]
#[template(path = "cluster/storage.html")]
struct StoragePage {
    status: ClusterStatus,
    capacity: CapacityPanel,
}

/// The panel of capacity: one row for each bounded thing, and one column for each region.
struct CapacityPanel {
    /// The regions with a current report.
    regions: Vec<String>,
    /// The rows that are shown, worst first.
    fullest: Vec<CapacityRow>,
    /// The rows that are folded away.
    others: Vec<CapacityRow>,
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

pub(super) async fn show(cx: &Context) -> PageResult {
    let mut status = status::read(cx).await?;
    status::add_health(cx, &mut status).await?;
    status::add_settings(cx, &mut status).await?;
    let capacity = CapacityPanel::new(&status);
    Rendered::page(NavSection::Storage, "Storage", &StoragePage { status, capacity })
        .map(Rendered::live)
}

/// The region's schedule of backups in words, if it has one.
fn schedule(report: &RegionReport) -> Option<String> {
    let setting = report.settings.iter().find(|setting| setting.key == "backup.interval_s");
    match setting.and_then(|setting| setting.value.parse().ok()) {
        Some(0) => None,
        Some(seconds) => Some(format!("every {}", format::period(Duration::from_secs(seconds)))),
        // A peer's settings can arrive after its report.
        None => report.current()?.backup_placement.as_ref()?.is_scheduled.then(|| "on".to_owned()),
    }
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
        let shown =
            rows.partition_point(|row| row.worst() >= (CapacityLevel::Ok, SHOWN_FROM_PERCENT));
        let others = rows.split_off(shown);
        let partial = columns.iter().filter(|(report, _)| report.capacity.is_none());
        let partial: Vec<_> = partial.map(|(report, _)| report.name.as_str()).collect();
        let regions = columns.iter().map(|(report, _)| report.name.clone()).collect();
        Self { regions, fullest: rows, others, partial: format::list(&partial) }
    }
}

impl CapacityRow {
    /// The description as a heading. A region words it for the middle of a sentence.
    fn label(&self) -> String {
        let description = &self.first.description;
        let mut letters = description.strip_prefix("the ").unwrap_or(description).chars();
        letters.next().into_iter().flat_map(char::to_uppercase).chain(letters).collect()
    }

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
