//! Collects each store's results and builds the comparison table.

use hdrhistogram::Histogram;

use super::replication::ReplicationCost;
use super::store::ComparedStore;
use crate::load::RequestKind;
use crate::report::{BenchReport, GoalThreshold, ReportCell, ReportTable, median, quotient};
use crate::trial::{LoadTrial, ratios};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct TrialKind {
    pub(super) work: RequestKind,
    pub(super) connections: u32,
}

/// The trials that every store runs, in order.
pub(super) const KINDS: [TrialKind; 4] = [
    TrialKind { work: RequestKind::Put, connections: 64 },
    TrialKind { work: RequestKind::Get, connections: 64 },
    TrialKind { work: RequestKind::Put, connections: 1 },
    TrialKind { work: RequestKind::Get, connections: 1 },
];

impl TrialKind {
    pub(super) fn title(self) -> String {
        let work = if self.work == RequestKind::Get { "reads" } else { "writes" };
        match self.connections {
            1 => format!("{work}, 1 connection"),
            connections => format!("{work}, {connections} connections"),
        }
    }
}

#[derive(Debug)]
pub(super) struct StoreResults {
    pub(super) store: ComparedStore,
    /// The trials by kind and round.
    pub(super) trials: [Vec<LoadTrial>; KINDS.len()],
    pub(super) replication: Option<ReplicationCost>,
}

impl StoreResults {
    pub(super) fn new(store: ComparedStore) -> Self {
        Self { store, trials: Default::default(), replication: None }
    }

    /// Returns the median of a figure over the rounds.
    fn median_of(&self, kind: usize, figure: fn(&LoadTrial) -> f64) -> Option<f64> {
        let trials = self.trials.get(kind).filter(|trials| !trials.is_empty())?;
        Some(median(trials.iter().map(figure)))
    }
}

/// Adds the goals of Tombolo, the first column, against the `requested` stores. Goals against a store that
/// failed to start stay unmeasured.
pub(super) fn add_goals(
    requested: &[ComparedStore],
    columns: &[StoreResults],
    report: &mut BenchReport,
) {
    for store in requested {
        let least = match store {
            ComparedStore::Redis => 0.75,
            ComparedStore::Postgres => 1.5,
            ComparedStore::Pouchdb => 10.0,
            _ => continue,
        };
        let pair = columns.first().zip(columns.iter().find(|column| column.store == *store));
        let ratios = |kind: usize, figure| {
            let Some((ours, other)) = pair else { return Vec::new() };
            ratios(&ours.trials[kind], &other.trials[kind], figure)
        };
        let [many, _, lone, _] = KINDS;
        let name = format!("{}: /s ÷ {}", many.title(), store.title());
        let threshold = GoalThreshold::AtLeast(least);
        report.add_median_goal(&name, threshold, &ratios(0, |trial| trial.per_second));
        if *store == ComparedStore::Redis {
            let name = format!("{}: p50 ÷ that of {}", lone.title(), store.title());
            let threshold = GoalThreshold::AtMost(1.3);
            report.add_median_goal(&name, threshold, &ratios(2, |trial| trial.p50_ms));
        }
    }
}

/// Builds a table with a row per figure and a column per store, Tombolo first.
pub(super) fn table(columns: &[StoreResults]) -> ReportTable {
    let mut table = ReportTable::new("", columns.iter().map(|column| (column.store.title(), 0)));
    let Some(first) = columns.first() else { return table };
    let mut add = |name: &str, decimals, figure: &dyn Fn(&StoreResults) -> Option<f64>| {
        let cell = |column| figure(column).map_or("–".into(), ReportCell::Figure);
        table.push_with(name, decimals, columns.iter().map(cell));
    };
    for (index, kind) in KINDS.into_iter().enumerate() {
        let of = |figure: fn(&LoadTrial) -> f64| {
            move |column: &StoreResults| column.median_of(index, figure)
        };
        add(&format!("{}: /s", kind.title()), 0, &of(|trial| trial.per_second));
        add("  Tombolo ÷ it", 2, &|column| {
            let ratios =
                ratios(&first.trials[index], &column.trials[index], |trial| trial.per_second);
            (!ratios.is_empty()).then(|| median(ratios))
        });
        add("  p50 ms", 3, &of(|trial| trial.p50_ms));
        add("  p99 ms", 3, &of(|trial| trial.p99_ms));
        if kind.connections > 1 {
            add("  cpu s for 100,000", 1, &of(|trial| trial.cpu_us / 10.0));
            add("  cpu s of the load", 1, &of(|trial| trial.load_cpu_us / 10.0));
        }
    }
    let memory = |column: &StoreResults| {
        column.median_of(0, |trial| quotient(trial.resident_bytes, 1 << 20))
    };
    add("memory MiB", 0, &memory);
    let of = |figure: fn(&ReplicationCost) -> f64| {
        move |column: &StoreResults| column.replication.as_ref().map(figure)
    };
    add("write to copy: p50 ms", 3, &of(|replication| ms(&replication.lag_ns, 0.5)));
    add("  p99 ms", 3, &of(|replication| ms(&replication.lag_ns, 0.99)));
    add("  bytes for each", 0, &of(|replication| replication.bytes_per_write));
    table
}

fn ms(times_ns: &Histogram<u64>, quantile: f64) -> f64 {
    quotient(times_ns.value_at_quantile(quantile), 1_000_000)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn column(store: ComparedStore, per_second: &[f64], p50_ms: f64) -> StoreResults {
        let trial = |&per_second| LoadTrial { per_second, p50_ms, ..LoadTrial::default() };
        let mut column = StoreResults::new(store);
        column.trials[0] = per_second.iter().map(trial).collect();
        column
    }

    #[test]
    fn ratios_are_paired_and_missing_figures_are_dashes() {
        let ours = column(ComparedStore::Tombolo, &[1_000.0, 10.0, 3_000.0], 0.2);
        let theirs = column(ComparedStore::Redis, &[2_000.0, 20.0, 4_000.0], 0.3);
        let table = table(&[ours, theirs]).to_string();
        let row = |start: &str| {
            let row = table.lines().find(|row| row.starts_with(start)).unwrap();
            row[start.len()..].split_whitespace().collect::<Vec<_>>()
        };
        assert_eq!(row("writes, 64 connections: /s"), ["1,000", "2,000"]);
        assert_eq!(row("  Tombolo ÷ it"), ["1.00", "0.50"]);
        assert_eq!(row("  p50 ms"), ["0.200", "0.300"]);
        assert_eq!(row("reads, 64 connections: /s"), ["–", "–"]);
    }

    #[test]
    fn a_missing_store_leaves_its_goals_unmeasured() {
        let columns = [
            column(ComparedStore::Tombolo, &[30.0], 1.0),
            column(ComparedStore::Postgres, &[10.0], 1.0),
        ];
        let mut report = BenchReport::for_tests("peers");
        add_goals(
            &[ComparedStore::Postgres, ComparedStore::Pouchdb, ComparedStore::Etcd],
            &columns,
            &mut report,
        );
        let found: Vec<_> =
            report.goals.iter().map(|goal| (&*goal.name, goal.figure.map(f64::round))).collect();
        assert_eq!(
            found,
            [
                ("writes, 64 connections: /s ÷ PostgreSQL", Some(3.0)),
                ("writes, 64 connections: /s ÷ PouchDB", None),
            ]
        );
    }
}
