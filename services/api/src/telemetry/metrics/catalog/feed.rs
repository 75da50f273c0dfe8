//! These metrics describe the change feed.

use prometheus::proto::MetricType::{COUNTER, GAUGE};

use super::super::Metric;
use super::metric;

pub(super) static METRICS: [Metric; 4] = [
    metric(
        "tombolo_feed_streams",
        GAUGE,
        "Open streams of the change feed, and its requests that wait for an entry. The limit is changes.streams_max.",
        |scrape, out| out.value(&[], scrape.region.feed_consumers()),
    ),
    metric(
        "tombolo_feed_entries_total",
        COUNTER,
        "Entries that the change feed has sent, in pages and streams.",
        |scrape, out| out.value(&[], scrape.region.metrics().feed_entries.get()),
    ),
    metric(
        "tombolo_feed_positions_expired_total",
        COUNTER,
        "Reads of the change feed whose position had expired.",
        |scrape, out| out.value(&[], scrape.region.metrics().feed_expired.get()),
    ),
    metric(
        "tombolo_feed_announced_items_total",
        COUNTER,
        "Repaired or rolled back items that this region has announced to the change feed.",
        |scrape, out| out.value(&[], scrape.region.metrics().feed_announced.get()),
    ),
];
