//! The panel of capacity: one row for each bounded thing, and one column for each region.

use std::cmp::Reverse;
use std::time::Duration;

use tombolo_bodies::capacity::{CapacityLevel, CapacityResourceBody};
use tombolo_findings::CapacityFigures;
use tombolo_findings::ClusterStatus;

use crate::format;

/// The panel shows this many rows, and any further ones that warn. The others are folded away.
const ROWS_SHOWN: usize = 6;

pub(super) struct CapacityPanel {
    /// The regions with a current report.
    pub(super) regions: Vec<String>,
    /// Worst first.
    pub(super) rows: Vec<CapacityRow>,
    /// The list of the regions that report only disk and memory.
    pub(super) partial: String,
}

pub(super) struct CapacityRow {
    /// The resource as the first region that has it describes it.
    pub(super) first: CapacityResourceBody,
    pub(super) cells: Vec<CapacityCell>,
}

pub(super) struct CapacityCell {
    pub(super) region: String,
    pub(super) resource: Option<CapacityResourceBody>,
}

impl CapacityPanel {
    pub(super) fn new(status: &ClusterStatus) -> Self {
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

    pub(super) fn fullest(&self) -> &[CapacityRow] {
        let warning = self.rows.iter().filter(|row| row.worst().0 > CapacityLevel::Ok).count();
        self.rows.get(..warning.max(ROWS_SHOWN)).unwrap_or(&self.rows)
    }

    pub(super) fn others(&self) -> &[CapacityRow] {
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
    pub(super) fn outlook(&self) -> Option<String> {
        let left_s = self.resource.as_ref()?.full_in_s.filter(|left_s| *left_s > 0)?;
        Some(format!("full in {}", format::period(Duration::from_secs(left_s))))
    }
}
