//! An instrument records one series of a metric. It belongs to no registry, and its clones share its value.
#![expect(clippy::expect_used, reason = "the names and buckets are valid constants")]

use prometheus::core::{Atomic, AtomicU64, GenericGauge, Metric};
use prometheus::{Histogram, HistogramOpts, IntCounter, proto};

use crate::MetricType;

/// The library requires a name and a help text. The page supplies the real ones.
const UNNAMED: &str = "unnamed";

/// Bucket bounds from 5 µs to 10 s.
const DURATION_BOUNDS_S: &[f64] = &[
    5e-6, 1e-5, 2.5e-5, 5e-5, 1e-4, 2.5e-4, 5e-4, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1,
    0.25, 0.5, 1.0, 2.5, 5.0, 10.0,
];
const COUNT_BOUNDS: &[f64] =
    &[1.0, 2.0, 4.0, 8.0, 16.0, 32.0, 64.0, 128.0, 256.0, 512.0, 1_024.0, 4_096.0];

/// A counter, a gauge or a histogram. A plain [`Histogram`] holds durations in seconds.
pub trait Instrument: Metric {
    /// The type of its metric.
    const KIND: MetricType;

    /// Creates an instrument that has recorded nothing.
    fn unnamed() -> Self;
}

/// A gauge that is never negative.
pub type UintGauge = GenericGauge<AtomicU64>;

/// A histogram of counts, such as the changes in a group.
#[derive(Clone, Debug)]
pub struct CountHistogram(Histogram);

impl CountHistogram {
    /// Records one count.
    pub fn observe(&self, count: f64) {
        self.0.observe(count);
    }
}

impl Metric for CountHistogram {
    fn metric(&self) -> proto::Metric {
        self.0.metric()
    }
}

impl Instrument for IntCounter {
    const KIND: MetricType = MetricType::COUNTER;

    fn unnamed() -> Self {
        Self::new(UNNAMED, UNNAMED).expect("the name is valid")
    }
}

impl<P: Atomic> Instrument for GenericGauge<P> {
    const KIND: MetricType = MetricType::GAUGE;

    fn unnamed() -> Self {
        Self::new(UNNAMED, UNNAMED).expect("the name is valid")
    }
}

impl Instrument for Histogram {
    const KIND: MetricType = MetricType::HISTOGRAM;

    fn unnamed() -> Self {
        histogram(DURATION_BOUNDS_S)
    }
}

impl Instrument for CountHistogram {
    const KIND: MetricType = MetricType::HISTOGRAM;

    fn unnamed() -> Self {
        Self(histogram(COUNT_BOUNDS))
    }
}

fn histogram(bounds: &[f64]) -> Histogram {
    let options = HistogramOpts::new(UNNAMED, UNNAMED).buckets(bounds.to_vec());
    Histogram::with_opts(options).expect("the bounds ascend")
}
