//! The response arranges the points in columns, as charts need them.

use core::time::Duration;
use std::collections::BTreeSet;

use tombolo_bodies::series::{LinkSeriesBody, RouteSeriesBody, SeriesBody};
use tombolo_causality::{CollectFew as _, RegionId};

use super::sampler::{Endpoint, Point};

pub(super) fn series_body(interval: Duration, points: &[Point]) -> SeriesBody {
    let routes: BTreeSet<&Endpoint> =
        points.iter().flat_map(|point| point.routes.keys()).collect_few();
    let peers: BTreeSet<&RegionId> =
        points.iter().flat_map(|point| &point.links).map(|(peer, _)| peer).collect_few();
    SeriesBody {
        interval_s: interval.as_secs(),
        times: points.iter().map(|point| point.time_s).collect(),
        routes: routes.into_iter().map(|route| route_columns(*route, points)).collect(),
        links: peers.into_iter().map(|peer| link_columns(*peer, points)).collect(),
    }
}

fn route_columns((route, method): Endpoint, points: &[Point]) -> RouteSeriesBody {
    let rows: Vec<_> = points.iter().map(|point| point.routes.get(&(route, method))).collect();
    RouteSeriesBody {
        method: method.to_owned(),
        route: route.to_owned(),
        requests: rows.iter().map(|row| row.map_or(0, |row| row.requests)).collect(),
        p50_ms: column(&rows, |row| Some(row.p50_ms)),
        p95_ms: column(&rows, |row| Some(row.p95_ms)),
        p99_ms: column(&rows, |row| Some(row.p99_ms)),
    }
}

fn link_columns(peer: RegionId, points: &[Point]) -> LinkSeriesBody {
    let rows: Vec<_> = points
        .iter()
        .map(|point| point.links.iter().find(|(listed, _)| *listed == peer).map(|(_, link)| link))
        .collect();
    LinkSeriesBody {
        peer: peer.to_string(),
        lag_p50_ms: column(&rows, |row| row.lag_p50_ms),
        lag_p99_ms: column(&rows, |row| row.lag_p99_ms),
        rtt_p50_ms: column(&rows, |row| row.rtt_p50_ms),
        rtt_p99_ms: column(&rows, |row| row.rtt_p99_ms),
        pending_changes: column(&rows, |row| Some(row.pending_changes)),
    }
}

fn column<R, T>(rows: &[Option<&R>], cell: fn(&R) -> Option<T>) -> Vec<Option<T>> {
    rows.iter().map(|row| row.and_then(cell)).collect()
}
