//! The response arranges the points in columns, as charts need them.

use core::time::Duration;
use std::collections::BTreeSet;

use serde::Serialize;
use tombolo_causality::RegionId;

use super::sampler::{Endpoint, Point};

/// Each array of a route or a link has one entry for each of `times`.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema), schema(as = Series))]
pub(crate) struct SeriesBody {
    interval_s: u64,
    /// The end of each interval, in seconds since 1970, ascending.
    times: Vec<u64>,
    routes: Vec<RouteSeries>,
    links: Vec<LinkSeries>,
}

/// Percentiles are estimated from histogram buckets. They are null without requests.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct RouteSeries {
    method: &'static str,
    route: &'static str,
    requests: Vec<u64>,
    p50_ms: Vec<Option<f64>>,
    p95_ms: Vec<Option<f64>>,
    p99_ms: Vec<Option<f64>>,
}

/// A link is sampled eleven times in each interval, so its p99 is the largest sample.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct LinkSeries {
    peer: String,
    lag_p50_ms: Vec<Option<f64>>,
    lag_p99_ms: Vec<Option<f64>>,
    /// Null unless the link was up or lagging.
    rtt_p50_ms: Vec<Option<f64>>,
    rtt_p99_ms: Vec<Option<f64>>,
    /// The largest sample.
    pending_changes: Vec<Option<u64>>,
}

impl SeriesBody {
    pub(super) fn new(interval: Duration, points: &[Point]) -> Self {
        let routes: BTreeSet<_> = points.iter().flat_map(|point| point.routes.keys()).collect();
        let peers: BTreeSet<_> = points.iter().flat_map(|point| point.links.keys()).collect();
        Self {
            interval_s: interval.as_secs(),
            times: points.iter().map(|point| point.time_s).collect(),
            routes: routes.into_iter().map(|route| RouteSeries::new(*route, points)).collect(),
            links: peers.into_iter().map(|peer| LinkSeries::new(*peer, points)).collect(),
        }
    }
}

impl RouteSeries {
    fn new((route, method): Endpoint, points: &[Point]) -> Self {
        let rows: Vec<_> = points.iter().map(|point| point.routes.get(&(route, method))).collect();
        Self {
            method,
            route,
            requests: rows.iter().map(|row| row.map_or(0, |row| row.requests)).collect(),
            p50_ms: column(&rows, |row| Some(row.p50_ms)),
            p95_ms: column(&rows, |row| Some(row.p95_ms)),
            p99_ms: column(&rows, |row| Some(row.p99_ms)),
        }
    }
}

impl LinkSeries {
    fn new(peer: RegionId, points: &[Point]) -> Self {
        let rows: Vec<_> = points.iter().map(|point| point.links.get(&peer)).collect();
        Self {
            peer: peer.to_string(),
            lag_p50_ms: column(&rows, |row| row.lag_p50_ms),
            lag_p99_ms: column(&rows, |row| row.lag_p99_ms),
            rtt_p50_ms: column(&rows, |row| row.rtt_p50_ms),
            rtt_p99_ms: column(&rows, |row| row.rtt_p99_ms),
            pending_changes: column(&rows, |row| Some(row.pending_changes)),
        }
    }
}

fn column<R, T>(rows: &[Option<&R>], cell: fn(&R) -> Option<T>) -> Vec<Option<T>> {
    rows.iter().map(|row| row.and_then(cell)).collect()
}
