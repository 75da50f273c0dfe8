//! Tabulates each workload's results by operation.

use std::time::Duration;

use hdrhistogram::Histogram;

use super::client::OperationLatencies;
use super::mix::{YcsbOperation, YcsbWorkload};
use crate::report::{ReportTable, median, per_second, quotient};

#[derive(Debug)]
pub(crate) struct WorkloadTrial {
    /// The latencies of each operation, indexed like [`YcsbOperation::ALL`].
    pub(super) times_ns: OperationLatencies,
    pub(super) measured: Duration,
    /// The time from the last response to convergence.
    pub(super) convergence: Duration,
}

#[derive(Debug)]
pub(super) struct WorkloadResults {
    pub(super) workload: YcsbWorkload,
    pub(super) trials: Vec<WorkloadTrial>,
}

impl WorkloadTrial {
    /// Operations of all kinds a second, in all regions.
    pub(crate) fn per_second(&self) -> f64 {
        per_second(self.times_ns.iter().map(Histogram::len).sum(), self.measured)
    }

    fn ms(&self, operation: YcsbOperation, quantile: f64) -> f64 {
        quotient(self.times_ns[operation as usize].value_at_quantile(quantile), 1_000_000)
    }
}

/// Builds a row for each workload and each of its operations.
pub(super) fn table(results: &[WorkloadResults]) -> ReportTable {
    let columns = [("/s", 0), ("p50 ms", 3), ("p99 ms", 3), ("p99.9 ms", 3), ("level after s", 2)];
    let mut table = ReportTable::new("", columns);
    for WorkloadResults { workload, trials } in results {
        let middle =
            |figure: &dyn Fn(&WorkloadTrial) -> f64| Some(median(trials.iter().map(figure)));
        let convergence = middle(&|trial| trial.convergence.as_secs_f64());
        table.push(
            workload.title(),
            [middle(&WorkloadTrial::per_second), None, None, None, convergence],
        );
        for (operation, share) in workload.operations() {
            let ms = |quantile| middle(&|trial| trial.ms(*operation, quantile));
            let name = format!("  {share} % {}", operation.title());
            table.push(name, [None, ms(0.5), ms(0.99), ms(0.999)]);
        }
    }
    table
}
