//! The series record the last hour's latency by route and lag by link.
//!
//! A background task reads the histograms behind `/metrics` and samples the links, so requests do no extra
//! work. The points are kept in memory only.

mod body;
mod load;
mod sampler;

use core::time::Duration;
use std::collections::VecDeque;
use std::sync::{Mutex, MutexGuard, PoisonError};

use tokio::time::{Instant, MissedTickBehavior, interval_at};
use tombolo_bodies::series::SeriesBody;
use tombolo_region::Region;

use self::body::series_body;
pub(crate) use self::load::Load;
use self::load::Totals;
use self::sampler::{Point, Sampler};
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
        self.points.lock().unwrap_or_else(PoisonError::into_inner)
    }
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
