//! Compares the region's step times with the latency that clients saw.

use super::histogram::ScrapedHistogram;
use crate::cluster::BenchRegion;
use crate::report::{Percentiles, ReportTable, quotient, whole};

/// The steps of a write, in order. They add up to its time in the region.
const STEPS: [&str; 5] = ["parse", "mailbox", "decide", "journal", "reply"];
/// The step in which a write waits for the disk.
const JOURNAL: &str = "journal";

/// A region's write metrics.
#[derive(Debug)]
pub(super) struct StepMetrics {
    /// In seconds, one for each of [`STEPS`].
    steps: Vec<ScrapedHistogram>,
    /// The fdatasync of each group of writes, in seconds.
    sync: ScrapedHistogram,
    /// Writes in a group.
    group: ScrapedHistogram,
}

impl StepMetrics {
    /// Scrapes the totals since `region` started.
    pub(super) async fn now(region: &BenchRegion) -> anyhow::Result<Self> {
        let page = &region.metrics().await?;
        let step = |step: &&str| {
            let label = format!("step=\"{step}\"");
            ScrapedHistogram::read(page, "tombolo_write_step_duration_seconds", Some(&label))
        };
        Ok(Self {
            steps: STEPS.iter().map(step).collect::<Result<_, _>>()?,
            sync: ScrapedHistogram::read(page, "tombolo_journal_sync_duration_seconds", None)?,
            group: ScrapedHistogram::read(page, "tombolo_group_changes", None)?,
        })
    }

    /// Returns the observations added since `before`.
    pub(super) fn since(&self, before: &Self) -> Self {
        let steps = self.steps.iter().zip(&before.steps);
        Self {
            steps: steps.map(|(now, before)| now.since(before)).collect(),
            sync: self.sync.since(&before.sync),
            group: self.group.since(&before.group),
        }
    }
}

/// The write metrics with the clients' latency.
#[derive(Debug)]
pub(super) struct Steps {
    recorded: StepMetrics,
    answer: Percentiles,
    answer_mean_us: f64,
}

impl Steps {
    pub(super) fn new(recorded: StepMetrics, latency_ns: &hdrhistogram::Histogram<u64>) -> Self {
        let answer_mean_us = latency_ns.mean() / 1_000.0;
        Self { recorded, answer: Percentiles::of_ns(latency_ns), answer_mean_us }
    }

    pub(super) fn caption(&self) -> String {
        let writes = whole(quotient(self.answer.count, 1));
        let group = self.recorded.group.mean();
        format!("{writes} writes; in the mean {group:.1} shared an fdatasync")
    }

    /// Builds a table with a row per step, the remainder and the total.
    pub(super) fn table(&self) -> ReportTable {
        let columns = [("mean µs", 1), ("share %", 1), ("p50 µs", 0), ("p99 µs", 0)];
        let mut table = ReportTable::new("", columns);
        let share = |mean_us: f64| 100.0 * mean_us / self.answer_mean_us.max(f64::EPSILON);
        let mut push = |name: &str, histogram: &ScrapedHistogram| {
            let us = |seconds: f64| 1e6 * seconds;
            let mean = us(histogram.mean());
            let quantiles = [0.5, 0.99].map(|quantile| us(histogram.quantile(quantile)));
            table.push(name, [mean, share(mean), quantiles[0], quantiles[1]]);
            mean
        };
        let mut recorded = 0.0;
        for (name, step) in STEPS.iter().zip(&self.recorded.steps) {
            recorded += push(name, step);
            if *name == JOURNAL {
                push("  fdatasync of a group", &self.recorded.sync);
            }
        }
        let rest = self.answer_mean_us - recorded;
        table.push("in none of these", [rest, share(rest)]);
        let Percentiles { p50_us, p99_us, .. } = self.answer;
        table.push("the client's answer", [self.answer_mean_us, 100.0, p50_us, p99_us]);
        table
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::load;

    /// Builds a histogram of `count` equal observations.
    fn histogram(seconds: f64, count: u64) -> ScrapedHistogram {
        let sum = seconds * f64::from(u32::try_from(count).unwrap());
        let page =
            format!("x_bucket{{le=\"{seconds}\"}} {count}\nx_bucket{{le=\"+Inf\"}} {count}\n");
        ScrapedHistogram::read(&format!("{page}x_sum {sum}\n"), "x", None).unwrap()
    }

    #[test]
    fn steps_and_remainder_add_up_to_client_latency() {
        let steps = [10.0, 20.0, 30.0, 500.0, 40.0].map(|us| histogram(us / 1e6, 4)).to_vec();
        let recorded = StepMetrics { steps, sync: histogram(2e-4, 2), group: histogram(2.0, 2) };
        let mut latency_ns = load::histogram().unwrap();
        latency_ns.record_n(1_000_000, 4).unwrap();
        let steps = Steps::new(recorded, &latency_ns);
        assert_eq!(steps.caption(), "4 writes; in the mean 2.0 shared an fdatasync");
        let table = steps.table().to_string();
        let shares = table.lines().skip(1).map(|row| {
            let (name, figures) = row.split_at(24);
            (name.trim(), figures.split_whitespace().nth(1).unwrap())
        });
        let expected = [
            ("parse", "1.0"),
            ("mailbox", "2.0"),
            ("decide", "3.0"),
            ("journal", "50.0"),
            ("fdatasync of a group", "20.0"),
            ("reply", "4.0"),
            ("in none of these", "40.0"),
            ("the client's answer", "100.0"),
        ];
        assert_eq!(shares.collect::<Vec<_>>(), expected);
    }
}
