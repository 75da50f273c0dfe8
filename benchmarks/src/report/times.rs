//! Computes the percentiles of a latency histogram.

use hdrhistogram::Histogram;

use super::figures::quotient;

/// Percentiles of a time, in microseconds.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Percentiles {
    pub(crate) p50_us: f64,
    pub(crate) p90_us: f64,
    pub(crate) p99_us: f64,
    pub(crate) p999_us: f64,
    pub(crate) max_us: f64,
    pub(crate) count: u64,
}

impl Percentiles {
    /// Computes the percentiles of a histogram in nanoseconds.
    pub(crate) fn of_ns(histogram: &Histogram<u64>) -> Self {
        let at = |quantile| quotient(histogram.value_at_quantile(quantile), 1_000);
        Self {
            p50_us: at(0.5),
            p90_us: at(0.9),
            p99_us: at(0.99),
            p999_us: at(0.999),
            max_us: quotient(histogram.max(), 1_000),
            count: histogram.len(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn up_to_a_millisecond() -> Histogram<u64> {
        let mut histogram = Histogram::new_with_bounds(1_000, 60_000_000_000, 3).unwrap();
        for us in 1..=1_000_u64 {
            histogram.record(us * 1_000).unwrap();
        }
        histogram
    }

    #[test]
    fn percentiles_are_in_microseconds() {
        let found = Percentiles::of_ns(&up_to_a_millisecond());
        for (found, expected) in [
            (found.p50_us, 500.0),
            (found.p90_us, 900.0),
            (found.p99_us, 990.0),
            (found.p999_us, 999.0),
            (found.max_us, 1_000.0),
        ] {
            assert!((found - expected).abs() <= expected / 500.0, "{found} {expected}");
        }
        assert_eq!(found.count, 1_000);
    }
}
