//! Reports the measurements and goals for each item count.

use std::time::Duration;

use super::crash::Restart;
use super::{CONNECTIONS, Options};
use crate::load::{KEY_BYTES, VALUE_BYTES};
use crate::report::{BenchReport, GoalThreshold, ReportTable, median, quotient, whole};
use crate::trial::{self, LoadTrial};

/// The item count of the memory, disk and restart goals.
pub(super) const FOOTPRINT_GOAL_ITEMS: u32 = 1_000_000;
/// The item counts of the speed goal and of its baseline.
pub(super) const SPEED_GOAL_ITEMS: u32 = 10_000_000;
const BASELINE_ITEMS: u32 = 10_000;

/// The measurements at one item count.
#[derive(Debug)]
pub(super) struct Size {
    items: u32,
    /// Disk use when idle, before the trials.
    disk_bytes: u64,
    /// The highest resident memory when idle.
    resident_bytes: u64,
    pub(super) puts: Vec<LoadTrial>,
    /// The small region's trials, paired with `puts` by index.
    pub(super) baseline_puts: Vec<LoadTrial>,
    pub(super) gets: Vec<LoadTrial>,
    /// Restarts after SIGKILL.
    pub(super) restarts: Vec<Restart>,
}

impl Size {
    pub(super) fn new(items: u32, disk_bytes: u64) -> Self {
        let (puts, baseline_puts, gets, restarts) = Default::default();
        Self { items, disk_bytes, resident_bytes: 0, puts, baseline_puts, gets, restarts }
    }

    pub(super) fn record_memory(&mut self, resident_bytes: u64) {
        self.resident_bytes = self.resident_bytes.max(resident_bytes);
    }

    fn title(&self) -> String {
        format!("{} items", whole(self.items.into()))
    }

    /// Returns each round's PUT rate relative to the small region's.
    fn baseline_ratios(&self) -> Vec<f64> {
        let pairs = self.puts.iter().zip(&self.baseline_puts);
        pairs.map(|(own, small)| own.per_second / small.per_second.max(f64::EPSILON)).collect()
    }

    fn memory_mib(&self) -> f64 {
        quotient(self.resident_bytes, 1 << 20)
    }

    /// Returns the ratio of disk use to the size of all keys and values.
    fn disk_over_data(&self) -> f64 {
        quotient(self.disk_bytes, u64::from(self.items) * (KEY_BYTES + VALUE_BYTES) as u64)
    }

    fn restarts_s(&self, time: fn(&Restart) -> Duration) -> Vec<f64> {
        self.restarts.iter().map(|restart| time(restart).as_secs_f64()).collect()
    }
}

/// Returns the median of a figure, or `None` without samples.
fn median_of<T>(seen: &[T], figure: impl Fn(&T) -> f64) -> Option<f64> {
    (!seen.is_empty()).then(|| median(seen.iter().map(figure)))
}

/// Adds all sizes to the report, smallest first.
pub(super) fn add_to_report(
    sizes: &[Size],
    options: &Options,
    report: &mut BenchReport,
) -> anyhow::Result<()> {
    let Options { updates, seconds, warm_up_seconds, rounds, .. } = options;
    let text = format!(
        "{VALUE_BYTES}-byte JSON values, random keys, {CONNECTIONS} connections; rounds: {rounds}, of \
         which medians\n\
         PUT: for {seconds} s and on until a layer has been moved to its place; ÷ small: beside a \
         region that keeps the smallest number of items\n\
         GET: {seconds} s after {warm_up_seconds} s"
    );
    report.push("Writes and reads", &text, speed(sizes));
    let text = format!(
        "memory: the most in RAM between two turns; disk: at rest, each item written once and up to \
         a million {updates} × at random; restart: until ready, after a SIGKILL in the middle of writes"
    );
    report.push("Memory, disk, restart", &text, footprint(sizes));
    let curves = |trials: fn(&Size) -> &Vec<LoadTrial>| {
        let curves = sizes.iter().map(|size| trial::times(&size.title(), trials(size)));
        curves.collect::<Result<Vec<_>, _>>()
    };
    let text = "Time to the answer, all rounds.";
    report.push("PUT", text, curves(|size| &size.puts)?);
    report.push("GET", text, curves(|size| &size.gets)?);
    add_goals(sizes, *updates, report);
    Ok(())
}

fn speed(sizes: &[Size]) -> ReportTable {
    let times = [("p50 ms", 3), ("p99 ms", 3), ("cpu µs", 1)];
    let columns = [("PUT/s", 0), ("÷ small", 2)].into_iter().chain(times);
    let mut table = ReportTable::new("", columns.chain([("GET/s", 0)]).chain(times));
    for size in sizes {
        let [puts, gets] = [&size.puts, &size.gets].map(|trials| {
            [
                median_of(trials, |trial| trial.per_second),
                median_of(trials, |trial| trial.latency().p50_us / 1_000.0),
                median_of(trials, |trial| trial.latency().p99_us / 1_000.0),
                median_of(trials, |trial| trial.cpu_us),
            ]
        });
        let [per_second, times @ ..] = puts;
        let baseline_ratios = median_of(&size.baseline_ratios(), |ratio| *ratio);
        let puts = [per_second, baseline_ratios].into_iter().chain(times);
        table.push(size.title(), puts.chain(gets));
    }
    table
}

fn footprint(sizes: &[Size]) -> ReportTable {
    let disk = [("disk MiB", 0), ("÷ data", 1)];
    let columns =
        [("memory MiB", 0)].into_iter().chain(disk).chain([("restart s", 2), ("cpu s", 2)]);
    let mut table = ReportTable::new("", columns);
    for size in sizes {
        let disk_mib = quotient(size.disk_bytes, 1 << 20);
        let restart = [size.restarts_s(|one| one.took), size.restarts_s(|one| one.cpu)];
        let restart = restart.map(|all_s| median_of(&all_s, |s| *s));
        let figures = [size.memory_mib(), disk_mib, size.disk_over_data()].map(Some);
        table.push(size.title(), figures.into_iter().chain(restart));
    }
    table
}

fn add_goals(sizes: &[Size], updates: u32, report: &mut BenchReport) {
    let smallest = sizes.first().filter(|size| size.items == BASELINE_ITEMS);
    let large = sizes.iter().find(|size| size.items == SPEED_GOAL_ITEMS);
    if let (Some(smallest), Some(large)) = (smallest, large) {
        let name = format!("PUT/s with {} ÷ with {}", large.title(), smallest.title());
        report.add_median_goal(&name, GoalThreshold::AtLeast(0.75), &large.baseline_ratios());
    }
    for size in sizes.iter().filter(|size| size.items == FOOTPRINT_GOAL_ITEMS) {
        let title = size.title();
        report.add_goal(
            &format!("memory with {title}, MiB"),
            GoalThreshold::AtMost(400.0),
            size.memory_mib(),
        );
        let name = format!("disk with {title}, {updates} × updated, ÷ data");
        report.add_goal(&name, GoalThreshold::AtMost(4.0), size.disk_over_data());
        let name = format!("restart with {title} after a SIGKILL, s");
        report.add_median_goal(&name, GoalThreshold::AtMost(3.0), &size.restarts_s(|one| one.took));
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::binary;
    use crate::load;
    use crate::machine::RunMetadata;

    fn trial(per_second: f64) -> LoadTrial {
        LoadTrial { per_second, latency_ns: load::histogram().unwrap(), cpu_us: 1.0 }
    }

    /// Builds a size from pairs of PUT rates: its own and the small region's.
    fn size(items: u32, puts: &[(f64, f64)]) -> Size {
        let mut size = Size::new(items, 3 * u64::from(items) * 108);
        for (own, small) in puts {
            size.puts.push(trial(*own));
            size.baseline_puts.push(trial(*small));
            let took = Duration::from_secs(2);
            size.restarts.push(Restart { took, cpu: took / 2 });
        }
        size.record_memory(500 << 20);
        size.record_memory(300 << 20);
        size
    }

    fn goals(sizes: &[Size]) -> Vec<(String, f64)> {
        let circumstances = RunMetadata::now(&binary::for_tests(), Path::new("/"));
        let mut report = BenchReport::new("growth", "", circumstances, &()).unwrap();
        add_goals(sizes, 10, &mut report);
        report.goals.into_iter().map(|goal| (goal.name, goal.figure.unwrap())).collect()
    }

    #[test]
    fn sizes_are_compared_within_a_round() {
        let rounds = [(8.0, 10.0), (80.0, 100.0), (0.8, 1.0)];
        let goals = goals(&[size(10_000, &[(1.0, 1.0)]), size(10_000_000, &rounds)]);
        let [(name, ratio)] = goals.as_slice() else { panic!("{goals:?}") };
        assert_eq!(name, "PUT/s with 10,000,000 items ÷ with 10,000 items");
        assert!((ratio - 0.8).abs() < 1e-9, "{ratio}");
    }

    #[test]
    fn the_speed_goal_needs_its_exact_sizes() {
        let goals = |items: [u32; 2]| goals(&items.map(|items| size(items, &[(1.0, 1.0)])));
        assert_eq!(goals([10_000, 9_999_999]), []);
        assert_eq!(goals([20_000, 10_000_000]), []);
    }

    #[test]
    fn skipped_measurements_have_no_figure() {
        let speed = speed(&[size(10_000, &[])]).to_string();
        assert_eq!(speed.lines().nth(1).unwrap().trim(), "10,000 items");
    }

    #[test]
    fn footprint_goals_need_a_million_items() {
        let expected = [
            ("memory with 1,000,000 items, MiB", 500.0),
            ("disk with 1,000,000 items, 10 × updated, ÷ data", 3.0),
            ("restart with 1,000,000 items after a SIGKILL, s", 2.0),
        ];
        let expected = expected.map(|(name, figure)| (name.to_owned(), figure));
        assert_eq!(goals(&[size(1_000_000, &[(1.0, 1.0)])]), expected);
        assert_eq!(goals(&[size(999_999, &[(1.0, 1.0)])]), []);
    }
}
