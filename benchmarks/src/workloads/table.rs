//! Tabulates each workload's results by operation.

use std::time::Duration;

use hdrhistogram::Histogram;

use super::client::Times;
use super::mix::{Operation, Workload};
use crate::load;
use crate::report::{self, Table, median, per_second, quotient};

/// One run of a workload.
#[derive(Debug)]
pub(super) struct Turn {
    /// The latencies of each operation, indexed like [`Operation::ALL`].
    pub(super) times_ns: Times,
    /// The measured time.
    pub(super) measured: Duration,
    /// The time from the last response to convergence.
    pub(super) level: Duration,
}

/// All runs of a workload.
#[derive(Debug)]
pub(super) struct Seen {
    pub(super) workload: Workload,
    pub(super) turns: Vec<Turn>,
}

impl Turn {
    /// Operations of all kinds a second, in all regions.
    fn per_second(&self) -> f64 {
        per_second(self.times_ns.iter().map(Histogram::len).sum(), self.measured)
    }

    fn ms(&self, operation: Operation, quantile: f64) -> f64 {
        quotient(self.times_ns[operation as usize].value_at_quantile(quantile), 1_000_000)
    }
}

impl Seen {
    /// Merges all rounds into a latency curve per operation.
    pub(super) fn times(&self) -> anyhow::Result<Vec<report::Times>> {
        let all = |(operation, _): &(Operation, u32)| {
            let ns = self.turns.iter().try_fold(load::histogram()?, |mut all, turn| {
                all.add(&turn.times_ns[*operation as usize])?;
                anyhow::Ok::<Histogram<u64>>(all)
            })?;
            Ok(report::Times { name: operation.title().to_owned(), ns })
        };
        self.workload.operations().iter().map(all).collect()
    }
}

/// Builds a row for each workload and each of its operations.
pub(super) fn table(seen: &[Seen]) -> Table {
    let columns = [("/s", 0), ("p50 ms", 3), ("p99 ms", 3), ("p99.9 ms", 3), ("level after s", 2)];
    let mut table = Table::new("", columns);
    for Seen { workload, turns } in seen {
        let middle = |figure: &dyn Fn(&Turn) -> f64| Some(median(turns.iter().map(figure)));
        let level = middle(&|turn| turn.level.as_secs_f64());
        table.push(workload.title(), [middle(&Turn::per_second), None, None, None, level]);
        for (operation, share) in workload.operations() {
            let ms = |quantile| middle(&|turn| turn.ms(*operation, quantile));
            let name = format!("  {share} % {}", operation.title());
            table.push(name, [None, ms(0.5), ms(0.99), ms(0.999)]);
        }
    }
    table
}
