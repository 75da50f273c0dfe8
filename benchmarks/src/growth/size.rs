//! Reports the measurements and goals for each item count.

use super::{CONNECTIONS, Options};
use crate::load::{KEY_BYTES, VALUE_BYTES};
use crate::report::{BenchReport, GoalThreshold, ReportTable, median, mib, quotient, whole};
use crate::trial::{self, LoadTrial};

/// The item count of the goals for memory and disk at rest.
pub(super) const FOOTPRINT_GOAL_ITEMS: u32 = 1_000_000;
/// The item counts of the speed goal and of its baseline.
pub(super) const SPEED_GOAL_ITEMS: u32 = 10_000_000;
const BASELINE_ITEMS: u32 = 10_000;

/// The measurements at one item count.
#[derive(Debug, Default)]
pub(super) struct Size {
    pub(super) items: u32,
    pub(super) loaded_per_second: f64,
    /// Disk use and memory at rest, before the trials.
    pub(super) disk_bytes: u64,
    pub(super) resident_bytes: u64,
    /// The peak memory with default settings, and with a bound.
    pub(super) peak_bytes: u64,
    pub(super) bounded_peak_bytes: Option<u64>,
    pub(super) puts: Vec<LoadTrial>,
    /// The small region's trials, paired with `puts` by index.
    pub(super) baseline_puts: Vec<LoadTrial>,
    pub(super) gets: Vec<LoadTrial>,
    /// Restarts after SIGKILL.
    pub(super) restarts_s: Vec<f64>,
}

impl Size {
    fn title(&self) -> String {
        format!("{} items", whole(self.items.into()))
    }

    /// Returns the ratio of disk use to the size of all keys and values.
    fn disk_over_data(&self) -> f64 {
        quotient(self.disk_bytes, u64::from(self.items) * (KEY_BYTES + VALUE_BYTES) as u64)
    }
}

/// Returns the mean of a figure, or `None` without trials. A median would hide the rounds with a merge.
fn mean(trials: &[LoadTrial], figure: impl Fn(&LoadTrial) -> f64) -> Option<f64> {
    let sum = trials.iter().map(figure).reduce(|sum, figure| sum + figure)?;
    Some(sum * quotient(1, trials.len() as u64))
}

/// Adds all sizes to the report, smallest first.
pub(super) fn add_to_report(sizes: &[Size], options: &Options, report: &mut BenchReport) {
    let text = format!(
        "{VALUE_BYTES}-byte JSON values, random keys, {CONNECTIONS} connections; rounds: {}, of which means",
        options.rounds
    );
    report.push("Writes and reads", &text, speed(sizes));
    let text = "Default settings. Memory and disk are at rest; the restart follows a SIGKILL during writes.";
    report.push("Load, memory, disk, restart", text, footprint(sizes));
    add_goals(sizes, options.updates, options.memory_mib, report);
}

fn speed(sizes: &[Size]) -> ReportTable {
    let times = [("p50 ms", 3), ("p99 ms", 3), ("cpu µs", 1)];
    let columns = [("small: PUT/s", 0), ("PUT/s", 0)].into_iter().chain(times);
    let mut table = ReportTable::new("", columns.chain([("GET/s", 0)]).chain(times));
    for size in sizes.iter().filter(|size| !size.puts.is_empty()) {
        let [small, puts, gets] = [&size.baseline_puts, &size.puts, &size.gets]
            .map(|trials| [0, 1, 2, 3].map(|nth| mean(trials, |trial| trial.figures()[nth])));
        table.push(size.title(), [&small[..1], &puts, &gets].concat());
    }
    table
}

fn footprint(sizes: &[Size]) -> ReportTable {
    let columns = ["loaded/s", "memory MiB", "peak MiB", "disk MiB"].map(|name| (name, 0));
    let mut table =
        ReportTable::new("", columns.into_iter().chain([("÷ data", 1), ("restart s", 2)]));
    for size in sizes {
        let [memory, peak, disk] = [size.resident_bytes, size.peak_bytes, size.disk_bytes].map(mib);
        let restart = median(size.restarts_s.iter().copied());
        let row = [size.loaded_per_second, memory, peak, disk, size.disk_over_data(), restart];
        table.push(size.title(), row);
    }
    table
}

fn add_goals(sizes: &[Size], updates: u32, memory_mib: u32, report: &mut BenchReport) {
    for size in sizes {
        let title = size.title();
        if size.items == FOOTPRINT_GOAL_ITEMS && updates > 0 {
            let name = format!("memory with {title}, MiB");
            report.add_goal(&name, GoalThreshold::AtMost(400.0), mib(size.resident_bytes));
            let name = format!("disk with {title}, {updates} × updated, ÷ data");
            report.add_goal(&name, GoalThreshold::AtMost(4.0), size.disk_over_data());
        }
        if let Some(peak) = size.bounded_peak_bytes {
            let name = format!("peak memory with {title} and a bound, MiB");
            report.add_goal(&name, GoalThreshold::AtMost(memory_mib.into()), mib(peak));
        }
        let name = format!("restart with {title} after a SIGKILL, s");
        report.add_median_goal(&name, GoalThreshold::AtMost(3.0), &size.restarts_s);
        if (sizes[0].items, size.items) == (BASELINE_ITEMS, SPEED_GOAL_ITEMS) {
            let name = format!("PUT/s with {title} ÷ with {}", sizes[0].title());
            let ratios = trial::ratios(&size.puts, &size.baseline_puts, |trial| trial.per_second);
            report.add_median_goal(&name, GoalThreshold::AtLeast(0.75), &ratios);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the figures of the goals whose names begin with `name`.
    fn goals(items: [u32; 2], name: &str) -> Vec<f64> {
        let trial = |per_second| LoadTrial { per_second, ..LoadTrial::default() };
        let sizes = items.map(|items| Size {
            items,
            disk_bytes: 3 * u64::from(items) * 108,
            bounded_peak_bytes: Some(200 << 20),
            puts: [5.0, 50.0, 9.0].map(trial).into(),
            baseline_puts: [10.0, 100.0, 1.0].map(trial).into(),
            restarts_s: vec![2.0],
            ..Size::default()
        });
        let mut report = BenchReport::for_tests("growth");
        add_goals(&sizes, 10, 256, &mut report);
        let goals = report.goals.iter().filter(|goal| goal.name.starts_with(name));
        goals.map(|goal| goal.figure.unwrap()).collect()
    }

    #[test]
    fn the_speed_goal_compares_its_exact_sizes_within_each_round() {
        assert_eq!(goals([10_000, 10_000_000], "PUT"), [0.5]);
        assert!(goals([10_000, 9_999_999], "PUT").is_empty());
        assert!(goals([20_000, 10_000_000], "PUT").is_empty());
    }

    #[test]
    fn the_bound_and_the_restart_are_goals_at_every_size() {
        assert_eq!(goals([1_000, 1_000_000], "peak"), [200.0; 2]);
        assert_eq!(goals([1_000, 1_000_000], "restart"), [2.0; 2]);
        assert_eq!(goals([1_000, 1_000_000], "disk"), [3.0]);
    }
}
