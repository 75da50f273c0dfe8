//! These metrics describe the functions of custom resolvers.

use prometheus::proto::MetricType::{COUNTER, GAUGE, HISTOGRAM};

use super::super::Metric;
use super::metric;

pub(super) static METRICS: [Metric; 4] = [
    metric(
        "tombolo_resolver_run_seconds",
        HISTOGRAM,
        "The time of one run of a custom resolver's function, without rehearsals.",
        |scrape, out| out.histogram(&[], &scrape.region.fold_metrics().runs),
    ),
    metric(
        "tombolo_resolver_failures_total",
        COUNTER,
        "Runs of a function that threw, passed a limit or were abandoned.",
        |scrape, out| out.value(&[], scrape.region.fold_metrics().failures.get()),
    ),
    metric(
        "tombolo_resolver_cache_hits_total",
        COUNTER,
        "Results of a function that were taken from the cache.",
        |scrape, out| out.value(&[], scrape.region.fold_metrics().cached.get()),
    ),
    metric(
        "tombolo_resolver_failing_items",
        GAUGE,
        "Items that were read and have no merged value, because their function fails. It counts up to 100.",
        |scrape, out| out.value(&[], scrape.region.resolver_failures().len()),
    ),
];
