//! Telemetry measures the region and its requests: metrics, recent series and traces.

pub(crate) mod memory;
pub(crate) mod metrics;
pub(crate) mod series;
pub(crate) mod traces;
