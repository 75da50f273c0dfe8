//! Creates Prometheus instruments that belong to no registry.
#![expect(clippy::expect_used, reason = "the names and buckets are valid constants")]

use prometheus::core::{Atomic, GenericGauge};
use prometheus::{Histogram, HistogramOpts, IntCounter};

/// The library requires a name and a help text. The metrics page supplies the real ones.
const UNNAMED: &str = "unnamed";

/// Bucket bounds from 5 µs to 10 s.
const DURATION_BOUNDS_S: &[f64] = &[
    5e-6, 1e-5, 2.5e-5, 5e-5, 1e-4, 2.5e-4, 5e-4, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1,
    0.25, 0.5, 1.0, 2.5, 5.0, 10.0,
];

/// Creates a counter.
#[expect(clippy::missing_panics_doc, reason = "no caller can cause a panic")]
pub fn counter() -> IntCounter {
    IntCounter::new(UNNAMED, UNNAMED).expect("the name is valid")
}

/// Creates a histogram of durations in seconds.
pub fn durations() -> Histogram {
    histogram(DURATION_BOUNDS_S)
}

pub(super) fn gauge<P: Atomic>() -> GenericGauge<P> {
    GenericGauge::new(UNNAMED, UNNAMED).expect("the name is valid")
}

pub(super) fn histogram(bounds: &[f64]) -> Histogram {
    let options = HistogramOpts::new(UNNAMED, UNNAMED).buckets(bounds.to_vec());
    Histogram::with_opts(options).expect("the bounds ascend")
}
