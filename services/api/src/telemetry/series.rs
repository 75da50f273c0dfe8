//! The series record the last hour's latency by route and lag by link.
//!
//! A background task reads the histograms behind `/metrics` and samples the links, so requests do no extra
//! work. The points are kept in memory only.

mod load;
mod sampler;

use core::time::Duration;
use std::collections::{BTreeSet, VecDeque};

use parking_lot::{Mutex, MutexGuard};
use tokio::time::{Instant, MissedTickBehavior, interval_at};
use tombolo_bodies::series::{LinkSeriesBody, RouteSeriesBody, SeriesBody};
use tombolo_causality::{CollectFew as _, RegionId};
use tombolo_region::Region;

pub(crate) use self::load::Load;
use self::load::Totals;
use self::sampler::{Endpoint, Point, Sampler};
use crate::telemetry::metrics::RequestMetrics;

/// The time that one point covers.
const INTERVAL: Duration = Duration::from_secs(5);
/// The number of times that each link is sampled for one point. Lag rises between heartbeats, so
/// the period must not be a multiple of theirs: every sample would hit the same phase.
const SAMPLES: u32 = 11;
const POINTS_MAX: usize = 720;

/// The recorded points, oldest first.
#[derive(Debug, Default)]
pub(crate) struct Series {
    points: Mutex<VecDeque<Point>>,
}

impl Series {
    /// Samples until the future is dropped. Sampling a link also dates the changes of its state.
    pub(crate) async fn run(&self, region: &Region, requests: &RequestMetrics) {
        let period = INTERVAL / SAMPLES;
        let mut ticks = interval_at(Instant::now() + period, period);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut sampler = Sampler::default();
        let read = || Totals::read(requests.of_applications());
        let mut totals = read();
        loop {
            for _ in 0..SAMPLES {
                ticks.tick().await;
                sampler.sample(&region.cluster().links());
            }
            let earlier = core::mem::replace(&mut totals, read());
            let load = Some(totals.since(earlier));
            self.push(Point { load, ..sampler.finish(region.data().now_ms() / 1_000, requests) });
        }
    }

    /// Returns the body of `GET /v1/series`.
    pub(crate) fn body(&self) -> SeriesBody {
        series_body(INTERVAL, self.points().make_contiguous())
    }

    /// Returns the load of the latest interval.
    pub(crate) fn load(&self) -> Option<Load> {
        self.points().back()?.load
    }

    fn push(&self, point: Point) {
        let mut points = self.points();
        // Times must ascend, also after the clock was set back.
        points.retain(|earlier| earlier.time_s < point.time_s);
        if points.len() == POINTS_MAX {
            points.pop_front();
        }
        points.push_back(point);
    }

    fn points(&self) -> MutexGuard<'_, VecDeque<Point>> {
        self.points.lock()
    }
}

/// The response arranges the points in columns, as charts need them.
fn series_body(interval: Duration, points: &[Point]) -> SeriesBody {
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_series_keeps_its_newest_points_in_ascending_order() {
        let series = Series::default();
        let times = || series.points().iter().map(|point| point.time_s).collect::<Vec<_>>();
        for time_s in 0..=POINTS_MAX as u64 {
            series.push(Point { time_s, ..Point::default() });
        }
        assert_eq!((times().len(), times()[0]), (POINTS_MAX, 1));
        series.push(Point { time_s: 3, ..Point::default() });
        assert_eq!(times(), [1, 2, 3]);
    }
}
