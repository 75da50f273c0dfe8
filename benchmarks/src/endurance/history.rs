//! The history collects the samples of a run, and turns them into progress, tables and goals.

use std::ops::RangeInclusive;

use super::User;
use super::plan::{EndurancePlan, FIRST_SPAN, LAST_SPAN};
use super::sample::{EnduranceSample, RegionMedians, RegionUse, microseconds_each};
use super::users::UserCounts;
use crate::pair::REGIONS;
use crate::report::{
    self, BenchReport, GoalThreshold, ReportTable, mib, per_second, quotient, whole,
};

const GROWTH_MAX: f64 = 1.25;
/// Below this share of its writes, a user has not put its load on the regions.
const ACKNOWLEDGED_SHARE_MIN: f64 = 0.9;

/// A figure's name, and how to read it.
type FigureColumn = (&'static str, fn(&RegionMedians) -> f64);

/// The figures that must stay level.
const LEVEL: [FigureColumn; 5] = [
    ("memory MiB", |figures| figures.memory_mib),
    ("disk MiB", |figures| figures.disk_mib),
    ("journal bytes a write", |figures| figures.bytes_per_write),
    ("CPU µs a write", |figures| figures.cpu_us_per_write),
    ("CPU, % of the users'", |figures| 100.0 * figures.cpu_to_users),
];

#[derive(Debug)]
pub(super) struct SampleHistory {
    plan: EndurancePlan,
    /// Two samples from before the users began.
    empty: [EnduranceSample; 2],
    /// One sample for each step so far.
    samples: Vec<EnduranceSample>,
    /// The latest counts. After the load they include the writes that were under way.
    counts: UserCounts,
    /// The step and the minute of the latest line of progress.
    shown_step: u32,
    shown_minute: u64,
}

/// A region's refusals for lack of room.
#[derive(Debug, Default, PartialEq, Eq)]
struct RoomRefusals {
    while_healthy: u64,
    otherwise: u64,
}

impl SampleHistory {
    pub(super) fn new(plan: EndurancePlan, empty: [EnduranceSample; 2]) -> Self {
        let counts = UserCounts::default();
        Self { plan, empty, samples: Vec::new(), counts, shown_step: 0, shown_minute: 0 }
    }

    /// Adds the sample of a step, and shows the figures of each minute as it ends.
    pub(super) fn push(&mut self, step: u32, sample: EnduranceSample) {
        self.counts = sample.counts.clone();
        self.samples.push(sample);
        let minute = self.plan.time_of(step).as_secs() / 60;
        if minute > self.shown_minute {
            let span = &self.samples[self.shown_step as usize..];
            report::progress(&format!(
                "minute {minute}: {}; healthy regions have refused {} times\n{}",
                load_in(span),
                self.refusals_while_healthy(),
                table_of(span, 1)
            ));
            self.shown_step = step;
            self.shown_minute = minute;
        }
    }

    pub(super) fn finish(&mut self, counts: UserCounts) {
        self.counts = counts;
    }

    /// Adds what has been measured. A run that broke off leaves its later goals unmeasured.
    pub(super) fn add_to_report(&self, report: &mut BenchReport) {
        let steps = self.plan.steps_per_percent() as usize;
        for (title, percents) in [("First steady span", FIRST_SPAN), ("Last span", LAST_SPAN)] {
            if let Some(span) = self.span(&percents) {
                let (start, end) = percents.into_inner();
                let text = format!("Medians from {start} to {end} % of the run: {}", load_in(span));
                report.push(title, &text, table_of(span, steps));
            }
        }
        self.add_sizing(report);
        self.add_events(report);

        let refused = self.refusals_while_healthy();
        let goal = "refusals for lack of room by healthy regions";
        report.add_goal(goal, GoalThreshold::AtMost(0.0), quotient(refused, 1));
        for (user, writes) in &self.counts.writes {
            let share = quotient(writes.acknowledged, writes.due);
            let goal = format!("{user}: acknowledged ÷ due writes");
            report.add_goal(&goal, GoalThreshold::AtLeast(ACKNOWLEDGED_SHARE_MIN), share);
        }
        for (region, name) in REGIONS.iter().enumerate() {
            let spans = self.figures(&FIRST_SPAN, region).zip(self.figures(&LAST_SPAN, region));
            for (figure, read) in LEVEL {
                let growth = spans.map(|(first, last)| read(&last) / read(&first));
                let goal = format!("{name}: {figure}, last ÷ first");
                report.add_goal(&goal, GoalThreshold::AtMost(GROWTH_MAX), growth);
            }
        }
    }

    /// Returns the samples of a span, if the run has got to its end.
    fn span(&self, percents: &RangeInclusive<u32>) -> Option<&[EnduranceSample]> {
        let step = |percent: u32| (percent * self.plan.steps_per_percent()) as usize;
        self.samples.get(step(*percents.start())..=step(*percents.end()))
    }

    fn figures(&self, percents: &RangeInclusive<u32>, region: usize) -> Option<RegionMedians> {
        RegionMedians::of(self.span(percents)?, region, self.plan.steps_per_percent() as usize)
    }

    fn refusals(&self, region: usize) -> RoomRefusals {
        let mut refusals = RoomRefusals::default();
        let mut before = 0;
        for sample in &self.samples {
            let total = sample.counts.refusals[region];
            match sample.regions[region] {
                Some(_) => refusals.while_healthy += total - before,
                None => refusals.otherwise += total - before,
            }
            before = total;
        }
        refusals
    }

    fn refusals_while_healthy(&self) -> u64 {
        (0..REGIONS.len()).map(|region| self.refusals(region).while_healthy).sum()
    }

    /// Adds the costs of a user that runs alone, less those of the empty regions.
    fn add_sizing(&self, report: &mut BenchReport) {
        let Some(user) = self.plan.alone else { return };
        let Some([first, .., last]) = self.span(&LAST_SPAN) else { return };
        let period_s = self.plan.period.as_secs();
        let (unit, units) = match user {
            User::Shop => ("idempotency key", u64::from(self.plan.shop_rate) * period_s),
            User::Cache => ("live key", u64::from(self.plan.cache_rate) * period_s / 2),
            User::Notes => ("device", self.plan.devices.into()),
        };
        let bytes_each = |mib: f64| mib * quotient(1 << 20, units);
        let rate = per_second(last.writes_since(first), last.at - first.at);
        let [before, after] = &self.empty;
        let columns = [
            "CPU µs a write".to_owned(),
            "journal bytes a write".to_owned(),
            format!("memory bytes / {unit}"),
            format!("state bytes / {unit}"),
        ];
        let mut table = ReportTable::new("", columns.map(|name| (name, 1)));
        for (region, name) in REGIONS.iter().enumerate() {
            let Some(figures) = self.figures(&LAST_SPAN, region) else { continue };
            let Some((earlier, empty)) = before.regions[region].zip(after.regions[region]) else {
                continue;
            };
            let idle = empty.cpu.saturating_sub(earlier.cpu).div_duration_f64(after.at - before.at);
            let empty_state_mib = mib(empty.disk_bytes) - mib(empty.journal_bytes);
            let row = [
                figures.cpu_us_per_write - 1e6 * idle / rate,
                figures.bytes_per_write,
                bytes_each(figures.memory_mib - mib(empty.memory_bytes)),
                bytes_each(figures.disk_mib - figures.journal_mib - empty_state_mib),
            ];
            table.push(*name, row);
        }
        let text = format!(
            "The last span less the empty region, divided by {} × {unit}. The state is the disk less the journal.",
            whole(quotient(units, 1))
        );
        report.push("Sizing", &text, table);
    }

    /// Adds the evidence that the periods have turned over, the refusals, and the causes of failed calls.
    fn add_events(&self, report: &mut BenchReport) {
        let latest = self.samples.last().and_then(|sample| sample.regions[0]);
        let RegionUse { written_bytes, layers, collected_items, conflicts, .. } =
            latest.unwrap_or_default();
        let mut table = ReportTable::new("", [("count", 0)]);
        table.push("acknowledged writes", [self.counts.acknowledged()]);
        table.push("journal written, MiB", [mib(written_bytes)]);
        table.push("layers flushed", [layers]);
        table.push("items collected", [collected_items]);
        table.push("conflicts opened", [conflicts]);
        let text = format!("In {}, with a period of {:?}.", REGIONS[0], self.plan.period);
        report.push("Turnover", &text, table);

        let columns = [("healthy, % of the run", 0), ("while healthy", 0), ("otherwise", 0)];
        let mut table = ReportTable::new("", columns);
        for (region, name) in REGIONS.iter().enumerate() {
            let healthy = self.samples.iter().filter_map(|sample| sample.regions[region]).count();
            let percent = 100.0 * quotient(healthy as u64, self.samples.len() as u64);
            let RoomRefusals { while_healthy, otherwise } = self.refusals(region);
            table.push(*name, [percent, quotient(while_healthy, 1), quotient(otherwise, 1)]);
        }
        let text = "A region is not healthy from a kill until it has caught up.";
        report.push("Refusals", text, table);

        let mut table = ReportTable::new("", [("count", 0)]);
        for (cause, count) in &self.counts.errors {
            table.push(cause, [*count]);
        }
        report.push("Errors", "As the users saw them. A killed region causes some.", table);
    }
}

fn table_of(span: &[EnduranceSample], steps: usize) -> ReportTable {
    let columns = LEVEL.map(|(name, _)| name).into_iter().chain(["journal MiB"]);
    let mut table = ReportTable::new("", columns.map(|name| (name, 1)));
    for (region, name) in REGIONS.iter().enumerate() {
        let figures = RegionMedians::of(span, region, steps);
        let mut row = LEVEL.map(|(_, read)| figures.as_ref().map(read)).to_vec();
        row.push(figures.map(|figures| figures.journal_mib));
        table.push(*name, row);
    }
    table
}

/// Describes the users' load. Their own CPU time shows whether the machine's speed has changed.
fn load_in(span: &[EnduranceSample]) -> String {
    let [first, .., last] = span else { return String::new() };
    let writes = last.writes_since(first);
    let rate = whole(per_second(writes, last.at - first.at));
    let cpu_us = whole(microseconds_each(last.users_cpu.saturating_sub(first.users_cpu), writes));
    format!("{rate} writes/s, for each of which the users took {cpu_us} µs of CPU")
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tokio::time::Instant;

    use super::super::plan;
    use super::super::users::WriteCounts;
    use super::*;

    /// Returns the sample of a steady run with 1,000 writes a step.
    fn steady(began: Instant, step: u32) -> EnduranceSample {
        let writes = 1_000 * u64::from(step);
        let used = RegionUse {
            memory_bytes: 80 << 20,
            disk_bytes: 40 << 20,
            cpu: Duration::from_micros(50 * writes),
            written_bytes: 300 * writes,
            ..RegionUse::default()
        };
        let counts = UserCounts {
            writes: [("shop".to_owned(), WriteCounts { due: writes, acknowledged: writes })].into(),
            refusals: vec![0; 3],
            ..UserCounts::default()
        };
        let at = began + Duration::from_secs(step.into());
        let users_cpu = Duration::from_micros(100 * writes);
        EnduranceSample { at, counts, users_cpu, regions: vec![Some(used); 3] }
    }

    /// Returns the history of a run that gets to `last_step` of 100.
    fn history(last_step: u32, change: impl Fn(u32, &mut EnduranceSample)) -> SampleHistory {
        let began = Instant::now();
        let mut history =
            SampleHistory::new(plan::for_tests(1, None), [steady(began, 0), steady(began, 0)]);
        for step in 0..=last_step {
            let mut sample = steady(began, step);
            change(step, &mut sample);
            history.push(step, sample);
        }
        history
    }

    fn unmet_goals(history: &SampleHistory) -> Vec<(String, Option<f64>)> {
        let mut report = BenchReport::for_tests("endurance");
        history.add_to_report(&mut report);
        let unmet = report.goals.into_iter().filter(|goal| !goal.is_satisfied());
        unmet.map(|goal| (goal.name, goal.figure)).collect()
    }

    #[test]
    fn lasting_growth_misses_its_goal_and_a_spike_does_not() {
        let history = history(100, |step, sample| {
            if step == 95 {
                sample.regions[0].as_mut().unwrap().memory_bytes *= 10;
            }
            if step > 50 {
                sample.regions[1].as_mut().unwrap().written_bytes *= 2;
                sample.regions[2].as_mut().unwrap().disk_bytes = 60 << 20;
            }
        });
        let expected = [
            ("eu-west: journal bytes a write, last ÷ first".to_owned(), Some(2.0)),
            ("ap-southeast: disk MiB, last ÷ first".to_owned(), Some(1.5)),
        ];
        assert_eq!(unmet_goals(&history), expected);
    }

    #[test]
    fn the_share_of_the_users_cpu_tells_a_slower_region_from_a_slower_machine() {
        let history = history(100, |step, sample| {
            if step > 50 {
                sample.users_cpu *= 2;
                for (used, factor) in sample.regions.iter_mut().zip([2, 2, 4]) {
                    used.as_mut().unwrap().cpu *= factor;
                }
            }
        });
        let mut unmet = unmet_goals(&history);
        unmet.retain(|(name, _)| name.contains("users"));
        let goal = "ap-southeast: CPU, % of the users', last ÷ first".to_owned();
        assert_eq!(unmet, [(goal, Some(2.0))]);
    }

    #[test]
    fn only_the_refusals_of_healthy_regions_miss_the_goal() {
        let history = history(100, |step, sample| {
            sample.counts.refusals[1] = match step {
                0..41 => 0,
                41..60 => 7,
                _ => 9,
            };
            if step == 41 {
                sample.regions[1] = None;
            }
        });
        assert_eq!(history.refusals(1), RoomRefusals { while_healthy: 2, otherwise: 7 });
        let goal = "refusals for lack of room by healthy regions".to_owned();
        assert_eq!(unmet_goals(&history), [(goal, Some(2.0))]);
    }

    #[test]
    fn a_window_with_a_restart_gives_no_figures() {
        let history = history(4, |step, sample| {
            if step == 2 {
                sample.regions[1] = None;
            }
        });
        assert_eq!(RegionMedians::of(&history.samples, 1, 4), None);
        assert_eq!(
            RegionMedians::of(&history.samples, 1, 1),
            RegionMedians::of(&history.samples, 0, 1)
        );
    }

    #[test]
    fn a_run_that_breaks_off_leaves_its_growth_unmeasured() {
        let unmet = unmet_goals(&history(99, |_, _| ()));
        assert_eq!(unmet.len(), 15);
        assert!(unmet.iter().all(|(_, figure)| figure.is_none()));
    }
}
