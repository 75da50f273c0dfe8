//! Telemetry measures the region and its requests: capacity, metrics, recent series and traces.

pub(crate) mod capacity;
pub(crate) mod metrics;
pub(crate) mod series;
pub(crate) mod traces;
