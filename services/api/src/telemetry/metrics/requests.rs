//! These instruments count and time requests. They are found by index, and made at their first use.

use core::fmt::Display;
use core::net::SocketAddr;
use std::sync::OnceLock;
use std::time::Duration;

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use tombolo_region::metrics::{Histogram, Instrument as _, IntCounter};
use tombolo_replication::access::Principal;
use tombolo_tls::Throttle;

use crate::http::route::{Route, Verb};
use crate::problem::{AccessRefusal, Shortage};

pub(super) const STATUS_CLASSES: [&str; 5] = ["1xx", "2xx", "3xx", "4xx", "5xx"];

#[derive(Debug)]
pub(crate) struct RequestMetrics {
    /// The commands that Redis clients have sent.
    commands: Option<IntCounter>,
    /// The refused requests, by kind.
    pub(crate) refusals: [Throttle; AccessRefusal::ALL.len()],
    /// Applications' requests that were refused for lack of room, by code.
    shortages: [IntCounter; Shortage::CODES.len()],
    /// The requests in `shortages` that got no status of 500 or above.
    shortages_below_500: IntCounter,
    /// Indexed by route. An unknown one follows the known, and mounts come last.
    routes: Vec<RouteMetrics>,
}

/// The totals of applications' requests: those for tables and items, and Redis commands.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ApplicationCounts {
    pub(crate) requests: u64,
    /// The number of requests that got a status of 500 or above, or were refused for lack of room.
    pub(crate) errors: u64,
    /// The numbers of requests that were refused for lack of room, in the order of [`Shortage::CODES`].
    pub(crate) refused: [u64; Shortage::CODES.len()],
}

/// The instruments of one route and method.
#[derive(Debug)]
pub(crate) struct EndpointMetrics {
    pub(crate) route: &'static str,
    pub(crate) method: &'static str,
    pub(crate) durations: Histogram,
    pub(super) by_class: [IntCounter; STATUS_CLASSES.len()],
}

/// The instruments of one route, by method. An unknown method comes last.
#[derive(Debug)]
struct RouteMetrics {
    route: &'static str,
    endpoints: [OnceLock<EndpointMetrics>; Verb::ALL.len() + 1],
}

impl RouteMetrics {
    fn new(route: &'static str) -> Self {
        Self { route, endpoints: Default::default() }
    }

    fn endpoint(&self, verb: Option<Verb>) -> &EndpointMetrics {
        let index = verb.map_or(Verb::ALL.len(), |verb| verb as usize);
        self.endpoints[index].get_or_init(|| EndpointMetrics {
            route: self.route,
            method: verb.map_or("other", Verb::name),
            durations: Histogram::unnamed(),
            by_class: STATUS_CLASSES.map(|_| IntCounter::unnamed()),
        })
    }

    fn used(&self) -> impl Iterator<Item = &EndpointMetrics> {
        self.endpoints.iter().filter_map(OnceLock::get)
    }
}

impl RequestMetrics {
    pub(crate) fn new() -> Self {
        let routes = Route::ALL.map(Route::template).into_iter().chain(["none"]);
        Self {
            commands: None,
            refusals: Default::default(),
            shortages: Shortage::CODES.map(|_| IntCounter::unnamed()),
            shortages_below_500: IntCounter::unnamed(),
            routes: routes.map(RouteMetrics::new).collect(),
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
            let address = from.map(tracing::field::display);
            let reason = kind.name();
            let who = principal.map(|principal| &*principal.name);
            tracing::warn!(address, who, route, reason, %error, total, "refused a request");
        }
    }

    /// Adds the commands of a socket service to the requests of applications.
    pub(crate) fn with_commands(self, commands: Option<IntCounter>) -> Self {
        Self { commands, ..self }
    }

    /// Adds the prefix of each mount as a route.
    pub(crate) fn with_mounts(mut self, prefixes: impl Iterator<Item = &'static str>) -> Self {
        self.routes.extend(prefixes.map(RouteMetrics::new));
        self
    }

    /// Records an answered request. An unknown route or method is `None`.
    pub(crate) fn record_request(
        &self,
        route: Option<Route>,
        verb: Option<Verb>,
        status: StatusCode,
        duration: Duration,
    ) {
        let route = route.map_or(Route::ALL.len(), |route| route as usize);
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
        if let Some(route) = self.routes.iter().rposition(|it| it.route == prefix) {
            self.record(route, verb, status, duration);
        }
    }

    fn record(&self, route: usize, verb: Option<Verb>, status: StatusCode, duration: Duration) {
        let Some(route) = self.routes.get(route) else { return };
        let endpoint = route.endpoint(verb);
        let class = usize::from(status.as_u16() / 100).clamp(1, STATUS_CLASSES.len()) - 1;
        endpoint.by_class[class].inc();
        endpoint.durations.observe(duration.as_secs_f64());
    }

    /// Counts an application's request if `response` refuses it for lack of room. A mount has no `route`.
    pub(crate) fn record_shortage(&self, route: Option<Route>, response: &HttpResponse) {
        if let Some(shortage) = Shortage::of_response(response)
            && route.is_none_or(Route::is_for_applications)
        {
            self.shortages[shortage.index()].inc();
            if !response.status().is_server_error() {
                self.shortages_below_500.inc();
            }
        }
    }

    /// Counts commands of a socket service that were refused for lack of room.
    pub(crate) fn record_refused_commands(&self, shortage: Shortage, commands: u64) {
        self.shortages[shortage.index()].inc_by(commands);
        self.shortages_below_500.inc_by(commands);
    }

    pub(crate) fn of_applications(&self) -> ApplicationCounts {
        let mut counts = ApplicationCounts {
            requests: self.commands.as_ref().map_or(0, IntCounter::get),
            errors: self.shortages_below_500.get(),
            refused: self.shortages.each_ref().map(IntCounter::get),
        };
        let routes = Route::ALL.iter().zip(&self.routes);
        let routes = routes.filter(|(route, _)| route.is_for_applications());
        let mounts = &self.routes[Route::ALL.len() + 1..];
        for endpoint in
            routes.map(|(_, endpoints)| endpoints).chain(mounts).flat_map(RouteMetrics::used)
        {
            let [.., failed] = &endpoint.by_class;
            counts.requests += endpoint.durations.get_sample_count();
            counts.errors += failed.get();
        }
        counts
    }

    /// Returns the endpoints that have had a request.
    pub(crate) fn used(&self) -> impl Iterator<Item = &EndpointMetrics> {
        self.routes.iter().flat_map(RouteMetrics::used)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requests_are_told_apart_by_route_method_and_status_class() {
        let requests = RequestMetrics::new();
        let took = Duration::from_millis(250);
        requests.record_request(Some(Route::Item), Some(Verb::Put), StatusCode::CREATED, took);
        requests.record_request(Some(Route::Item), Some(Verb::Put), StatusCode::OK, took);
        requests.record_request(Some(Route::Item), None, StatusCode::METHOD_NOT_ALLOWED, took);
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
