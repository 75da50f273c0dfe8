//! These metrics describe shared editing.

use prometheus::proto::MetricType::{COUNTER, GAUGE};

use super::super::Metric;
use super::metric;

pub(super) static METRICS: [Metric; 7] = [
    metric(
        "tombolo_yjs_rooms",
        GAUGE,
        "Documents that are open for y-websocket.",
        |scrape, out| out.value(&[], scrape.region.metrics().yjs_rooms.get()),
    ),
    metric(
        "tombolo_yjs_sockets",
        GAUGE,
        "Editors that are connected with y-websocket.",
        |scrape, out| out.value(&[], scrape.region.metrics().yjs_sockets.get()),
    ),
    metric(
        "tombolo_yjs_memory_bytes",
        GAUGE,
        "Memory of rooms and of editors' messages.",
        |scrape, out| out.value(&[], scrape.region.metrics().yjs_memory_bytes.get()),
    ),
    metric(
        "tombolo_yjs_updates_total",
        COUNTER,
        "Updates that editors have sent.",
        |scrape, out| out.value(&[], scrape.region.metrics().yjs_updates.get()),
    ),
    metric(
        "tombolo_yjs_writes_total",
        COUNTER,
        "Writes that stored editors' updates.",
        |scrape, out| out.value(&[], scrape.region.metrics().yjs_writes.get()),
    ),
    metric(
        "tombolo_yjs_closed_total",
        COUNTER,
        "Editors' sockets that the region closed, by cause: invalid, denied, slow or unavailable.",
        |scrape, out| {
            let metrics = scrape.region.metrics();
            out.value(&[("cause", "invalid")], metrics.yjs_closed_invalid.get());
            out.value(&[("cause", "denied")], metrics.yjs_closed_denied.get());
            out.value(&[("cause", "slow")], metrics.yjs_closed_slow.get());
            out.value(&[("cause", "unavailable")], metrics.yjs_closed_unavailable.get());
        },
    ),
    metric(
        "tombolo_publications_dropped_total",
        COUNTER,
        "Awareness and PUBLISH messages between regions that a full queue dropped.",
        |scrape, out| out.value(&[], scrape.region.pubsub().dropped()),
    ),
];
