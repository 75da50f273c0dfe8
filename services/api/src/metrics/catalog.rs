//! The catalog lists all metrics by topic.

mod data;
mod links;
mod region;
mod requests;

use prometheus::proto::MetricType;

use super::{Metric, Samples, Scrape};

const fn metric(
    name: &'static str,
    kind: MetricType,
    help: &'static str,
    collect: fn(&Scrape<'_>, &mut Samples),
) -> Metric {
    Metric { name, kind, help, collect }
}

/// Every metric, in the order of the page.
pub(super) fn all() -> impl Iterator<Item = &'static Metric> {
    region::METRICS.iter().chain(&requests::METRICS).chain(&data::METRICS).chain(&links::METRICS)
}
