//! Tabulates the trials of the store and the floor.

use anyhow::ensure;

use crate::load::RequestKind;
use crate::report::{GoalThreshold, PerformanceGoal, ReportTable, median};
use crate::trial::{self, LoadTrial};

/// The trials of both sides under one load, paired by index.
#[derive(Debug)]
pub(super) struct FloorComparison {
    pub(super) work: RequestKind,
    pub(super) connections: u32,
    pub(super) tombolo: Vec<LoadTrial>,
    pub(super) floor: Vec<LoadTrial>,
    /// The p50 of a page's sync, just before and after the store's trial.
    pub(super) syncs_ms: Vec<f64>,
}

impl FloorComparison {
    pub(super) fn new(work: RequestKind, connections: u32) -> Self {
        let (tombolo, floor, syncs_ms) = Default::default();
        Self { work, connections, tombolo, floor, syncs_ms }
    }

    pub(super) fn title(&self) -> String {
        let plural = if self.connections == 1 { "" } else { "s" };
        let method = if self.work == RequestKind::Get { "GET" } else { "PUT" };
        format!("{method}, {} connection{plural}", self.connections)
    }

    /// Returns this load's goal, if it has one.
    pub(super) fn goal(&self) -> Option<PerformanceGoal> {
        let least = match (self.work, self.connections) {
            (RequestKind::Put, 64) => 0.8,
            (RequestKind::Get, 64) => 0.7,
            _ => return None,
        };
        let name = format!("{}: /s ÷ baseline", self.title());
        Some(PerformanceGoal::of_rounds(&name, GoalThreshold::AtLeast(least), &self.ratios()))
    }

    /// Fails if a lone client's PUTs were faster than the disk. A SIGKILL cannot show that they were synced.
    pub(super) fn check_against_disk(&self) -> anyhow::Result<()> {
        let rounds = self.tombolo.iter().zip(&self.syncs_ms);
        let ratio = median(rounds.map(|(put, sync_ms)| put.p50_ms / sync_ms));
        ensure!(
            (self.work, self.connections) != (RequestKind::Put, 1) || ratio >= 1.0,
            "a lone PUT took {ratio:.2} of the disk's sync: it was not durable, or the machine was not idle"
        );
        Ok(())
    }

    /// Returns each round's throughput relative to the floor's.
    fn ratios(&self) -> Vec<f64> {
        trial::ratios(&self.tombolo, &self.floor, |trial| trial.per_second)
    }
}

/// Builds a row per measured comparison.
pub(super) fn table(comparisons: &[FloorComparison]) -> ReportTable {
    let ours = [("/s", 0), ("p50 ms", 3), ("p99 ms", 3), ("cpu µs", 1)];
    let floor = [
        ("baseline: /s", 0),
        ("baseline: p50 ms", 3),
        ("baseline: p99 ms", 3),
        ("baseline: cpu µs", 1),
    ];
    let ratios = [("÷ baseline", 2), ("fdatasync p50 ms", 3)];
    let mut table = ReportTable::new("", ours.into_iter().chain(floor).chain(ratios));
    for comparison in comparisons.iter().filter(|one| !one.tombolo.is_empty()) {
        let mut row = Vec::new();
        for trials in [&comparison.tombolo, &comparison.floor] {
            row.extend((0..4).map(|nth| median(trials.iter().map(|trial| trial.figures()[nth]))));
        }
        row.push(median(comparison.ratios()));
        row.push(median(comparison.syncs_ms.iter().copied()));
        table.push(comparison.title(), row);
    }
    table
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Builds a lone client's rounds from the times of a PUT and of a sync.
    fn lone(rounds_ms: &[(f64, f64)]) -> FloorComparison {
        let mut lone = FloorComparison::new(RequestKind::Put, 1);
        let trial = |p50_ms| LoadTrial { per_second: 1e3 / p50_ms, p50_ms, ..LoadTrial::default() };
        for &(put_ms, sync_ms) in rounds_ms {
            lone.tombolo.push(trial(put_ms));
            lone.floor.push(trial(sync_ms));
            lone.syncs_ms.push(sync_ms);
        }
        lone
    }

    #[test]
    fn writes_that_are_faster_than_the_disk_in_most_rounds_fail_the_check() {
        lone(&[(0.3, 0.3), (1.4, 0.9), (0.3, 1.0)]).check_against_disk().unwrap();
        lone(&[(0.1, 0.2), (1.4, 1.5), (0.3, 0.2)]).check_against_disk().unwrap_err();
    }

    #[test]
    fn the_table_shows_medians_and_skips_unmeasured_loads() {
        let table = table(&[lone(&[(0.5, 0.4), (9.0, 0.1), (0.4, 0.2)]), lone(&[])]).to_string();
        let words: Vec<_> = table.lines().skip(1).flat_map(str::split_whitespace).collect();
        let row = "PUT, 1 connection 2,000 0.500 0.000 0.0 5,000 0.200 0.000 0.0 0.50 0.200";
        assert_eq!(words.join(" "), row);
    }
}
