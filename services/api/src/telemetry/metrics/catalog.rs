//! The catalog lists all metrics by topic.

mod data;
mod links;
mod region;
mod requests;

use core::sync::atomic::Ordering;

use prometheus::proto::MetricType;

use super::{DROPPED_LOG_LINES, Metric, Samples, Scrape};

const fn metric(
    name: &'static str,
    kind: MetricType,
    help: &'static str,
    collect: fn(&Scrape<'_>, &mut Samples),
) -> Metric {
    Metric { name, kind, help, collect }
}

/// The metric of the process's log, which a witness has too.
pub(super) static LOG: Metric = metric(
    "tombolo_log_lines_dropped_total",
    MetricType::COUNTER,
    "Lines for standard error or standard output that were dropped, because the reader had ended, stalled or run out of space.",
    |_, out| dropped_log_lines(out),
);

pub(super) fn dropped_log_lines(out: &mut Samples) {
    out.value(&[], DROPPED_LOG_LINES.load(Ordering::Relaxed));
}

/// Every metric, in the order of the page.
pub(super) fn all() -> impl Iterator<Item = &'static Metric> {
    let process = region::METRICS.iter().chain([&LOG]);
    process.chain(&requests::METRICS).chain(&data::METRICS).chain(&links::METRICS)
}
