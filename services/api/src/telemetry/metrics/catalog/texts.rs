//! These metrics describe the reads, edits and compactions of texts.

use prometheus::proto::MetricType::{COUNTER, GAUGE};

use super::super::Metric;
use super::metric;

pub(super) static METRICS: [Metric; 4] = [
    metric(
        "tombolo_text_compactions_total",
        COUNTER,
        "Compactions of texts that this region has written.",
        |scrape, out| out.value(&[], scrape.region.text_metrics().compactions.get()),
    ),
    metric(
        "tombolo_text_loads_total",
        COUNTER,
        "Texts that a read or an edit had to build from all their updates.",
        |scrape, out| out.value(&[], scrape.region.text_metrics().loads.get()),
    ),
    metric(
        "tombolo_text_failures_total",
        COUNTER,
        "Reads, edits and compactions of a text that failed in the Yjs engine. The updates are kept.",
        |scrape, out| out.value(&[], scrape.region.text_metrics().failures.get()),
    ),
    metric(
        "tombolo_text_cache_bytes",
        GAUGE,
        "The estimated memory of the texts that are cached for reads and edits.",
        |scrape, out| out.value(&[], scrape.region.text_cache_bytes()),
    ),
];
