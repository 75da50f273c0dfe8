//! These metrics describe HTTP connections and requests.

use std::sync::Arc;

use tombolo_region::Region;
use tombolo_region::metrics::Page;

use crate::http::connections::Connections;
use crate::telemetry::metrics::requests::{RequestMetrics, STATUS_CLASSES};

pub(crate) fn report(
    region: &Region,
    requests: &RequestMetrics,
    [api, admin]: &[Arc<Connections>; 2],
    page: &mut Page,
) {
    let out = page.section("Requests and traces");
    let open =
        out.gauge("tombolo_http_connections", "Open connections, by listener: api or admin.");
    open.value(&[("listener", "api")], api.count());
    open.value(&[("listener", "admin")], admin.count());
    let limits = out.gauge(
        "tombolo_http_connections_max",
        "Connection limit, by listener. Further connections wait.",
    );
    limits.value(&[("listener", "api")], api.limit());
    limits.value(&[("listener", "admin")], admin.limit());
    let answered = out.counter(
        "tombolo_http_requests_total",
        "Answered requests, by route, method and status class.",
    );
    for endpoint in requests.used() {
        for (status, count) in STATUS_CLASSES.into_iter().zip(&endpoint.by_class) {
            if count.get() > 0 {
                let labels =
                    [("route", endpoint.route), ("method", endpoint.method), ("status", status)];
                answered.instrument(&labels, count);
            }
        }
    }
    let durations = out.histogram(
        "tombolo_http_request_duration_seconds",
        "Time from the arrival of a request's headers until its response is ready, by route and method.",
    );
    for endpoint in requests.used() {
        let labels = [("route", endpoint.route), ("method", endpoint.method)];
        durations.instrument(&labels, &endpoint.durations);
    }
    out.gauge("tombolo_idempotency_keys", "Idempotency keys that the region remembers.")
        .value(&[], region.data().view().ledger_use().records);
    out.counter(
        "tombolo_idempotency_notes_dropped_total",
        "Notes of forwarded writes that their limit ended while their idempotency keys were alive. A retry may then count twice.",
    )
    .value(&[], region.peers().deciders().dropped());
}
