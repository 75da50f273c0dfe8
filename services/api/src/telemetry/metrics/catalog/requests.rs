//! These metrics describe connections, requests and traces.

use prometheus::proto::MetricType::{COUNTER, GAUGE, HISTOGRAM};

use super::super::Metric;
use super::super::requests::STATUS_CLASSES;
use super::metric;

pub(super) static METRICS: [Metric; 21] = [
    metric(
        "tombolo_http_connections",
        GAUGE,
        "Open connections, by listener: api or admin.",
        |scrape, out| {
            for (listener, connections) in scrape.connections {
                out.value(&[("listener", listener)], connections.count());
            }
        },
    ),
    metric(
        "tombolo_http_connections_max",
        GAUGE,
        "Connection limit, by listener. Further connections wait.",
        |scrape, out| {
            for (listener, connections) in scrape.connections {
                out.value(&[("listener", listener)], connections.limit);
            }
        },
    ),
    metric(
        "tombolo_http_requests_total",
        COUNTER,
        "Answered requests, by route, method and status class.",
        |scrape, out| {
            for endpoint in scrape.requests.used() {
                for (status, count) in STATUS_CLASSES.iter().zip(&endpoint.by_class) {
                    let count = count.get();
                    if count > 0 {
                        out.value(
                            &[
                                ("route", endpoint.route),
                                ("method", endpoint.method),
                                ("status", status),
                            ],
                            count,
                        );
                    }
                }
            }
        },
    ),
    metric(
        "tombolo_http_request_duration_seconds",
        HISTOGRAM,
        "Time from the arrival of a request's headers until its response is ready, by route and method.",
        |scrape, out| {
            for endpoint in scrape.requests.used() {
                let labels = [("route", endpoint.route), ("method", endpoint.method)];
                out.histogram(&labels, &endpoint.durations);
            }
        },
    ),
    metric(
        "tombolo_write_step_duration_seconds",
        HISTOGRAM,
        "Time of an acknowledged write, by step: parse, mailbox (waiting for the leader), decide, journal (grouping and fdatasync) or reply.",
        |scrape, out| {
            let metrics = scrape.region.metrics();
            let steps = [
                ("parse", &scrape.requests.parse),
                ("mailbox", &metrics.mailbox),
                ("decide", &metrics.decide),
                ("journal", &metrics.journal),
                ("reply", &scrape.requests.reply),
            ];
            for (step, histogram) in steps {
                out.histogram(&[("step", step)], histogram);
            }
        },
    ),
    metric(
        "tombolo_requests_repeated_total",
        COUNTER,
        "Requests that repeated an Idempotency-Key and got the earlier answer without a new write.",
        |scrape, out| out.value(&[], scrape.region.metrics().repeated.get()),
    ),
    metric(
        "tombolo_idempotency_keys",
        GAUGE,
        "Idempotency keys that the region remembers.",
        |scrape, out| out.value(&[], scrape.region.view().ledger_use().records),
    ),
    metric(
        "tombolo_conditions_unmet_total",
        COUNTER,
        "Writes answered 412 because their precondition failed.",
        |scrape, out| out.value(&[], scrape.region.metrics().conditions_unmet.get()),
    ),
    metric(
        "tombolo_write_concerns_unmet_total",
        COUNTER,
        "Writes answered 504 because fewer than w regions acknowledged them in time.",
        |scrape, out| out.value(&[], scrape.region.metrics().concerns_unmet.get()),
    ),
    metric(
        "tombolo_session_wait_duration_seconds",
        HISTOGRAM,
        "Time that requests waited for this region to catch up with their session.",
        |scrape, out| out.histogram(&[], &scrape.region.metrics().freshness_wait),
    ),
    metric(
        "tombolo_forwards_total",
        COUNTER,
        "Requests forwarded to a peer, by outcome: answered, unanswered or not_sent.",
        |scrape, out| {
            let metrics = scrape.region.metrics();
            out.value(&[("outcome", "answered")], metrics.forwards_answered.get());
            out.value(&[("outcome", "unanswered")], metrics.forwards_unanswered.get());
            out.value(&[("outcome", "not_sent")], metrics.forwards_not_sent.get());
        },
    ),
    metric(
        "tombolo_requests_refused_total",
        COUNTER,
        "Requests answered 503 overloaded, by the limit reached (label full): bodies (memory for requests), mailbox (queued writes), overlay (changes not yet in the state file) or waiting (requests that wait for other regions).",
        |scrape, out| {
            let metrics = scrape.region.metrics();
            out.value(&[("full", "mailbox")], metrics.refused_mailbox.get());
            out.value(&[("full", "overlay")], metrics.refused_overlay.get());
            out.value(&[("full", "waiting")], metrics.refused_waiting.get());
            out.value(&[("full", "bodies")], metrics.refused_bodies.get());
        },
    ),
    metric(
        "tombolo_read_quorums_unmet_total",
        COUNTER,
        "Requests refused because too few regions answered a read.",
        |scrape, out| out.value(&[], scrape.region.metrics().quorums_unmet.get()),
    ),
    metric(
        "tombolo_couch_revisions_total",
        COUNTER,
        "Revisions below /couch, by action: read (fetched by id), written, or refused (well-formed, but in conflict, forbidden or not stored).",
        |scrape, out| {
            let metrics = scrape.region.metrics();
            out.value(&[("action", "read")], metrics.couch_read.get());
            out.value(&[("action", "written")], metrics.couch_written.get());
            out.value(&[("action", "refused")], metrics.couch_refused.get());
        },
    ),
    metric(
        "tombolo_void_writes_total",
        COUNTER,
        "Unconfirmed writes that a failover discarded, counting those that reached this region.",
        |scrape, out| out.value(&[], scrape.region.metrics().void_writes.get()),
    ),
    metric(
        "tombolo_home_unavailable_total",
        COUNTER,
        "Requests refused because their table's home region was unavailable.",
        |scrape, out| out.value(&[], scrape.region.metrics().homes_unavailable.get()),
    ),
    metric(
        "tombolo_takeovers_total",
        COUNTER,
        "Takeovers (new epochs) of leader_follower tables that this region has seen.",
        |scrape, out| out.value(&[], scrape.region.metrics().takeovers.get()),
    ),
    metric(
        "tombolo_traces_sent_total",
        COUNTER,
        "Traces of local and replicated writes that the collector accepted.",
        |scrape, out| out.value(&[], scrape.tally.traces.sent.get()),
    ),
    metric(
        "tombolo_traces_dropped_total",
        COUNTER,
        "Dropped traces, by reason: queue_full or not_taken (the collector did not accept them).",
        |scrape, out| {
            out.value(&[("reason", "queue_full")], scrape.tally.traces.queue_full.get());
            out.value(&[("reason", "not_taken")], scrape.tally.traces.not_taken.get());
        },
    ),
    metric(
        "tombolo_trace_spans_sent_total",
        COUNTER,
        "Spans that the collector accepted.",
        |scrape, out| out.value(&[], scrape.tally.spans.sent.get()),
    ),
    metric(
        "tombolo_trace_spans_dropped_total",
        COUNTER,
        "Dropped spans, by reason: queue_full or not_taken.",
        |scrape, out| {
            out.value(&[("reason", "queue_full")], scrape.tally.spans.queue_full.get());
            out.value(&[("reason", "not_taken")], scrape.tally.spans.not_taken.get());
        },
    ),
];
