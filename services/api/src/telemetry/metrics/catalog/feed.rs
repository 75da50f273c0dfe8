//! These metrics describe the change feed.

use prometheus::proto::MetricType::{COUNTER, GAUGE};

use super::super::Metric;
use super::metric;

pub(super) static METRICS: [Metric; 8] = [
    metric(
        "tombolo_feed_reach_seconds",
        GAUGE,
        "Age of the oldest position from which the change feed continues. It stays below changes.retention_s if changes.bytes_max ends first.",
        |scrape, out| out.value(&[], scrape.region.feed_extent().reach.as_secs()),
    ),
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
    metric(
        "tombolo_feed_read_bytes_total",
        COUNTER,
        "Bytes of the journal that were read for the change feed and for /couch.",
        |scrape, out| out.value(&[], scrape.region.feed_read_bytes()),
    ),
    metric(
        "tombolo_couch_scanned_items_total",
        COUNTER,
        "Items that were scanned for the feeds, lists and counts below /couch.",
        |scrape, out| out.value(&[], scrape.region.metrics().couch_scanned.get()),
    ),
    metric(
        "tombolo_couch_checkpoints_expired_total",
        COUNTER,
        "Checkpoints of devices that this region has deleted after changes.checkpoint_retention_s without a use.",
        |scrape, out| out.value(&[], scrape.region.metrics().couch_checkpoints_expired.get()),
    ),
];
