//! Parses histograms in the Prometheus text format.

use anyhow::Context as _;

use crate::report::quotient;

/// A scraped histogram, or the difference of two scrapes, in the metric's unit.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct ScrapedHistogram {
    /// Ascending upper bounds with cumulative counts. The last bound is infinite.
    within: Vec<(f64, u64)>,
    sum: f64,
}

impl ScrapedHistogram {
    /// Finds `metric` in `page`, with an optional `label` such as `step="parse"`.
    pub(super) fn read(page: &str, metric: &str, label: Option<&str>) -> anyhow::Result<Self> {
        let (labels, comma) = label.map_or(("", ""), |label| (label, ","));
        let bucket = format!("{metric}_bucket{{{labels}{comma}le=\"");
        let sum = match label {
            Some(label) => format!("{metric}_sum{{{label}}} "),
            None => format!("{metric}_sum "),
        };
        let within = page.lines().filter_map(|line| line.strip_prefix(&*bucket)).map(|line| {
            let (bound, count) =
                line.split_once("\"} ").context("a histogram bucket has no count")?;
            anyhow::Ok((bound.parse()?, count.parse()?))
        });
        let within = within.collect::<Result<_, _>>()?;
        let sum = page.lines().find_map(|line| line.strip_prefix(&*sum));
        let sum = sum.with_context(|| format!("/metrics lacks {metric} {labels}"))?;
        Ok(Self { within, sum: sum.parse()? })
    }

    /// Returns the observations added since `before`.
    pub(super) fn since(&self, before: &Self) -> Self {
        let pairs = self.within.iter().zip(&before.within);
        let within = pairs.map(|((bound, count), (_, before))| (*bound, count - before)).collect();
        Self { within, sum: self.sum - before.sum }
    }

    pub(super) fn count(&self) -> u64 {
        self.within.last().map_or(0, |(_, count)| *count)
    }

    /// Returns the exact mean, or 0 if the histogram is empty.
    pub(super) fn mean(&self) -> f64 {
        self.sum * quotient(1, self.count())
    }

    /// Estimates a quantile by linear interpolation, as Prometheus does, up to the last finite bound.
    pub(super) fn quantile(&self, quantile: f64) -> f64 {
        let rank = quantile * quotient(self.count(), 1);
        let (mut lower, mut below) = (0.0, 0);
        for (upper, within) in &self.within {
            if quotient(*within, 1) >= rank && *within > below {
                let share = (rank - quotient(below, 1)) / quotient(within - below, 1);
                return if upper.is_finite() { lower + (upper - lower) * share } else { lower };
            }
            (lower, below) = (*upper, *within);
        }
        0.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PAGE: &str = "# TYPE x histogram\n\
        x_bucket{step=\"a\",le=\"0.5\"} 2\nx_bucket{step=\"a\",le=\"1\"} 4\n\
        x_bucket{step=\"a\",le=\"+Inf\"} 5\nx_sum{step=\"a\"} 7.5\nx_count{step=\"a\"} 5\n\
        x_bucket{step=\"ab\",le=\"+Inf\"} 9\nx_sum{step=\"ab\"} 9\n\
        x_y_bucket{le=\"1\"} 1\nx_y_bucket{le=\"+Inf\"} 1\nx_y_sum 0.25\n";

    #[test]
    fn a_histogram_is_found_by_its_name_and_label() {
        let found = ScrapedHistogram::read(PAGE, "x", Some("step=\"a\"")).unwrap();
        let within = vec![(0.5, 2), (1.0, 4), (f64::INFINITY, 5)];
        assert_eq!(found, ScrapedHistogram { within, sum: 7.5 });
        let found = ScrapedHistogram::read(PAGE, "x_y", None).unwrap();
        assert_eq!((found.count(), found.mean()), (1, 0.25));
        let missing =
            ScrapedHistogram::read(PAGE, "x", Some("step=\"b\"")).unwrap_err().to_string();
        assert_eq!(missing, "/metrics lacks x step=\"b\"");
    }

    #[test]
    fn quantiles_lie_between_the_bounds_by_rank() {
        let histogram = ScrapedHistogram::read(PAGE, "x", Some("step=\"a\"")).unwrap();
        for (quantile, expected) in [(0.2, 0.25), (0.4, 0.5), (0.6, 0.75), (0.8, 1.0), (0.99, 1.0)]
        {
            let found = histogram.quantile(quantile);
            assert!((found - expected).abs() < 1e-9, "{quantile}: {found}");
        }
        let nothing = histogram.since(&histogram);
        assert_eq!((nothing.quantile(0.5), nothing.mean()), (0.0, 0.0));
    }

    #[test]
    fn earlier_observations_are_subtracted() {
        let before = ScrapedHistogram { within: vec![(1.0, 3), (f64::INFINITY, 4)], sum: 10.0 };
        let after = ScrapedHistogram { within: vec![(1.0, 3), (f64::INFINITY, 6)], sum: 16.0 };
        let since = after.since(&before);
        assert_eq!((since.count(), since.mean()), (2, 3.0));
    }
}
