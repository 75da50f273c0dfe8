//! These metrics describe Redis clients.

use prometheus::proto::MetricType::{COUNTER, GAUGE};

use super::super::Metric;
use super::metric;

pub(super) static METRICS: [Metric; 10] = [
    metric(
        "tombolo_redis_connections",
        GAUGE,
        "Open connections of Redis clients.",
        |scrape, out| out.value(&[], scrape.region.metrics().redis_connections.get()),
    ),
    metric(
        "tombolo_redis_blocked_connections",
        GAUGE,
        "Redis clients that wait in a blocking command.",
        |scrape, out| out.value(&[], scrape.region.metrics().redis_blocked.get()),
    ),
    metric(
        "tombolo_redis_subscriptions",
        GAUGE,
        "Subscriptions of Redis clients to channels and patterns.",
        |scrape, out| out.value(&[], scrape.region.metrics().redis_subscriptions.get()),
    ),
    metric(
        "tombolo_redis_memory_bytes",
        GAUGE,
        "Memory of Redis clients' buffers.",
        |scrape, out| out.value(&[], scrape.region.metrics().redis_memory_bytes.get()),
    ),
    metric(
        "tombolo_redis_commands_total",
        COUNTER,
        "Commands that Redis clients have sent.",
        |scrape, out| out.value(&[], scrape.region.metrics().redis_commands.get()),
    ),
    metric(
        "tombolo_redis_errors_total",
        COUNTER,
        "Error replies to Redis clients.",
        |scrape, out| out.value(&[], scrape.region.metrics().redis_errors.get()),
    ),
    metric(
        "tombolo_redis_background_runs_total",
        COUNTER,
        "Redis commands and scripts that ran in the background, because they were too long for the leader.",
        |scrape, out| out.value(&[], scrape.region.metrics().redis_background_runs.get()),
    ),
    metric(
        "tombolo_redis_waiting_messages",
        GAUGE,
        "Published messages that wait until this region shows their publishers' writes.",
        |scrape, out| out.value(&[], scrape.region.metrics().redis_messages_waiting.get()),
    ),
    metric(
        "tombolo_redis_dropped_messages_total",
        COUNTER,
        "Published messages that were dropped because too many waited, or their writes came too late.",
        |scrape, out| out.value(&[], scrape.region.metrics().redis_messages_dropped.get()),
    ),
    metric(
        "tombolo_redis_closed_total",
        COUNTER,
        "Redis connections that the region closed, by cause: invalid, slow or memory.",
        |scrape, out| {
            let metrics = scrape.region.metrics();
            out.value(&[("cause", "invalid")], metrics.redis_closed_invalid.get());
            out.value(&[("cause", "slow")], metrics.redis_closed_slow.get());
            out.value(&[("cause", "memory")], metrics.redis_closed_memory.get());
        },
    ),
];
