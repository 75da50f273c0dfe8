//! These instruments count and time requests. All exist from the start and are found by index.

use core::fmt::Display;
use core::net::SocketAddr;
use std::time::{Duration, Instant};

use actix_web::http::StatusCode;
use prometheus::{Histogram, IntCounter};
use tombolo_actors::metrics::{WriteTimes, counter, durations};
use tombolo_replication::access::Principal;
use tombolo_tls::Throttle;

use crate::http::route::{RouteClass, Verb};
use crate::problem::AccessRefusal;

pub(super) const STATUS_CLASSES: [&str; 5] = ["1xx", "2xx", "3xx", "4xx", "5xx"];

#[derive(Debug)]
pub(crate) struct RequestMetrics {
    /// The time from a write's arrival until it is offered to the leader.
    pub(super) parse: Histogram,
    /// The time from a durable write to its response.
    pub(super) reply: Histogram,
    /// The refused requests, by kind.
    pub(crate) refusals: [Throttle; AccessRefusal::ALL.len()],
    /// Indexed by route, then by method. Unknown ones follow the known, and mounts come last.
    endpoints: Vec<Vec<EndpointMetrics>>,
}

/// The instruments of one route and method.
#[derive(Debug)]
pub(crate) struct EndpointMetrics {
    pub(crate) route: &'static str,
    pub(crate) method: &'static str,
    pub(crate) durations: Histogram,
    pub(super) by_class: [IntCounter; STATUS_CLASSES.len()],
}

impl EndpointMetrics {
    fn of_route(route: &'static str) -> Vec<Self> {
        let endpoint = |method| {
            let by_class = STATUS_CLASSES.map(|_| counter());
            Self { route, method, durations: durations(), by_class }
        };
        Verb::ALL.map(Verb::name).into_iter().chain(["other"]).map(endpoint).collect()
    }
}

impl RequestMetrics {
    pub(crate) fn new() -> Self {
        let routes = RouteClass::ALL.map(RouteClass::template).into_iter().chain(["none"]);
        Self {
            parse: durations(),
            reply: durations(),
            refusals: Default::default(),
            endpoints: routes.map(EndpointMetrics::of_route).collect(),
        }
    }

    /// Counts and logs a refusal of access.
    pub(crate) fn record_refusal(
        &self,
        from: Option<SocketAddr>,
        principal: Option<&Principal>,
        route: Option<&str>,
        kind: AccessRefusal,
        error: &dyn Display,
    ) {
        if let Some(total) = self.refusals[kind as usize].count() {
            let (address, reason) = (from.map(tracing::field::display), kind.name());
            let who = principal.map(|principal| &*principal.name);
            tracing::warn!(address, who, route, reason, %error, total, "refused a request");
        }
    }

    /// Adds the prefix of each mount as a route.
    pub(crate) fn with_mounts(mut self, prefixes: impl Iterator<Item = &'static str>) -> Self {
        self.endpoints.extend(prefixes.map(EndpointMetrics::of_route));
        self
    }

    /// Records an answered request. An unknown route or method is `None`.
    pub(crate) fn record_request(
        &self,
        class: Option<RouteClass>,
        verb: Option<Verb>,
        status: StatusCode,
        duration: Duration,
    ) {
        let route = class.map_or(RouteClass::ALL.len(), |class| class as usize);
        self.record(route, verb, status, duration);
    }

    /// Records a request that the mount at `prefix` has answered.
    pub(crate) fn record_mounted(
        &self,
        prefix: &str,
        verb: Option<Verb>,
        status: StatusCode,
        duration: Duration,
    ) {
        if let Some(route) = self.endpoints.iter().rposition(|it| it[0].route == prefix) {
            self.record(route, verb, status, duration);
        }
    }

    fn record(&self, route: usize, verb: Option<Verb>, status: StatusCode, duration: Duration) {
        let method = verb.map_or(Verb::ALL.len(), |verb| verb as usize);
        let Some(endpoint) = self.endpoints.get(route).and_then(|it| it.get(method)) else {
            return;
        };
        let class = usize::from(status.as_u16() / 100).clamp(1, STATUS_CLASSES.len()) - 1;
        endpoint.by_class[class].inc();
        endpoint.durations.observe(duration.as_secs_f64());
    }

    /// Records the first and the last step of a write.
    pub(crate) fn record_write(&self, began: Instant, times: WriteTimes, now: Instant) {
        self.parse.observe((times.enqueued - began).as_secs_f64());
        self.reply.observe((now - times.durable).as_secs_f64());
    }

    /// Returns the number of requests for tables and items, and of their server errors.
    pub(crate) fn of_applications(&self) -> (u64, u64) {
        let routes = RouteClass::ALL.iter().zip(&self.endpoints);
        let routes = routes.filter(|(class, _)| class.needs_data() && !class.is_admin_only());
        let mounts = &self.endpoints[RouteClass::ALL.len() + 1..];
        let endpoints = routes.map(|(_, endpoints)| endpoints).chain(mounts).flatten();
        endpoints.fold((0, 0), |(requests, errors), endpoint| {
            let [.., failed] = &endpoint.by_class;
            (requests + endpoint.durations.get_sample_count(), errors + failed.get())
        })
    }

    /// Returns the endpoints that have had a request.
    pub(crate) fn used(&self) -> impl Iterator<Item = &EndpointMetrics> {
        self.endpoints.iter().flatten().filter(|it| it.durations.get_sample_count() > 0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requests_are_told_apart_by_route_method_and_status_class() {
        let requests = RequestMetrics::new();
        let took = Duration::from_millis(250);
        requests.record_request(Some(RouteClass::Item), Some(Verb::Put), StatusCode::CREATED, took);
        requests.record_request(Some(RouteClass::Item), Some(Verb::Put), StatusCode::OK, took);
        requests.record_request(Some(RouteClass::Item), None, StatusCode::METHOD_NOT_ALLOWED, took);
        requests.record_request(None, Some(Verb::Get), StatusCode::NOT_FOUND, took);
        let read: Vec<_> = requests
            .used()
            .map(|it| {
                let counts = it.by_class.each_ref().map(IntCounter::get);
                (it.route, it.method, counts, it.durations.get_sample_sum())
            })
            .collect();
        let item = "/v1/tables/{table}/items/{key}";
        let expected = [
            (item, "PUT", [0, 2, 0, 0, 0], 0.5),
            (item, "other", [0, 0, 0, 1, 0], 0.25),
            ("none", "GET", [0, 0, 0, 1, 0], 0.25),
        ];
        assert_eq!(read, expected);
    }
}
