//! The sampler condenses one interval into percentiles.
#![expect(clippy::cast_precision_loss, reason = "percentiles need few digits")]

use std::collections::BTreeMap;

use prometheus::core::Metric as _;
use prometheus::proto::{Bucket, Histogram};
use tombolo_causality::RegionId;
use tombolo_region::{LinkState, LinkStatus};

use super::Load;
use crate::telemetry::metrics::RequestMetrics;

/// A route's template and a method.
pub(super) type Endpoint = (&'static str, &'static str);

/// One interval. Routes without requests are left out.
#[derive(Debug, Default)]
pub(super) struct Point {
    /// The end of the interval, in seconds since 1970.
    pub(super) time_s: u64,
    pub(super) load: Option<Load>,
    pub(super) routes: BTreeMap<Endpoint, RoutePoint>,
    /// A map would take a kilobyte for each point of an idle space.
    pub(super) links: Vec<(RegionId, LinkPoint)>,
}

#[derive(Debug, PartialEq)]
pub(super) struct RoutePoint {
    pub(super) requests: u64,
    pub(super) p50_ms: f64,
    pub(super) p95_ms: f64,
    pub(super) p99_ms: f64,
}

#[derive(Debug)]
pub(super) struct LinkPoint {
    pub(super) lag_p50_ms: Option<f64>,
    pub(super) lag_p99_ms: Option<f64>,
    pub(super) rtt_p50_ms: Option<f64>,
    pub(super) rtt_p99_ms: Option<f64>,
    pub(super) pending_changes: u64,
}

/// The samples of the current interval.
#[derive(Debug, Default)]
pub(super) struct Sampler {
    /// The histograms at the start of the interval.
    durations: BTreeMap<Endpoint, Histogram>,
    links: BTreeMap<RegionId, LinkSamples>,
}

#[derive(Debug, Default)]
struct LinkSamples {
    lags_ms: Vec<f64>,
    rtts_ms: Vec<f64>,
    pending_changes: u64,
}

impl Sampler {
    pub(super) fn sample(&mut self, links: &[LinkStatus]) {
        for link in links {
            let samples = self.links.entry(link.peer).or_default();
            samples.lags_ms.push(link.inbound_lag_ms as f64);
            // Any other link still reports its last round trip.
            if matches!(link.state, LinkState::Up | LinkState::Lagging) {
                samples.rtts_ms.extend(link.rtt_ms);
            }
            samples.pending_changes = samples.pending_changes.max(link.outbound_pending_changes);
        }
    }

    /// Ends the interval and begins the next.
    pub(super) fn finish(&mut self, time_s: u64, requests: &RequestMetrics) -> Point {
        let mut point = Point { time_s, ..Point::default() };
        for metrics in requests.used() {
            let endpoint = (metrics.route, metrics.method);
            let now = metrics.durations.metric().get_histogram().clone();
            let before = self.durations.insert(endpoint, now.clone()).unwrap_or_default();
            let requests = now.get_sample_count() - before.get_sample_count();
            if requests > 0 {
                let [p50_ms, p95_ms, p99_ms] =
                    [50, 95, 99].map(|rank| estimate_ms(&before, &now, rank));
                point.routes.insert(endpoint, RoutePoint { requests, p50_ms, p95_ms, p99_ms });
            }
        }
        point.links.reserve_exact(self.links.len());
        for (peer, mut samples) in core::mem::take(&mut self.links) {
            let link = LinkPoint {
                lag_p50_ms: nearest_rank(&mut samples.lags_ms, 50),
                lag_p99_ms: nearest_rank(&mut samples.lags_ms, 99),
                rtt_p50_ms: nearest_rank(&mut samples.rtts_ms, 50),
                rtt_p99_ms: nearest_rank(&mut samples.rtts_ms, 99),
                pending_changes: samples.pending_changes,
            };
            point.links.push((peer, link));
        }
        point
    }
}

/// Interpolates a percentile within its bucket. Beyond the last bound it is that bound.
fn estimate_ms(before: &Histogram, now: &Histogram, percent: u64) -> f64 {
    // Ranks are in hundredths of a request.
    let rank = (now.get_sample_count() - before.get_sample_count()) * percent;
    let mut estimate_s = 0.0;
    let mut below = 0;
    for (index, bucket) in now.get_bucket().iter().enumerate() {
        let earlier = before.get_bucket().get(index).map_or(0, Bucket::cumulative_count);
        let bound_s = bucket.upper_bound();
        let within = (bucket.cumulative_count() - earlier) * 100;
        if rank <= within {
            estimate_s += (bound_s - estimate_s) * (rank - below) as f64 / (within - below) as f64;
            break;
        }
        (estimate_s, below) = (bound_s, within);
    }
    (estimate_s * 1e6).round() / 1_000.0
}

fn nearest_rank(samples: &mut [f64], percent: usize) -> Option<f64> {
    samples.sort_unstable_by(f64::total_cmp);
    samples.get((samples.len() * percent).div_ceil(100).checked_sub(1)?).copied()
}

#[cfg(test)]
mod tests {
    use core::time::Duration;

    use actix_web::http::StatusCode;

    use super::*;

    #[test]
    fn a_point_covers_only_the_requests_of_its_interval() {
        let requests = RequestMetrics::new();
        let mut sampler = Sampler::default();
        let mut point_of = |durations_ms: &[u64]| {
            for ms in durations_ms {
                requests.record_request(None, None, StatusCode::OK, Duration::from_millis(*ms));
            }
            sampler.finish(0, &requests).routes.into_values().next()
        };
        let fast = RoutePoint { requests: 2, p50_ms: 7.5, p95_ms: 9.75, p99_ms: 9.95 };
        assert_eq!(point_of(&[6, 9]), Some(fast));
        assert_eq!(point_of(&[]), None);
        let slow = RoutePoint { requests: 2, p50_ms: 100.0, p95_ms: 10_000.0, p99_ms: 10_000.0 };
        assert_eq!(point_of(&[60, 60_000]), Some(slow));
    }

    #[test]
    fn a_percentile_of_samples_is_one_of_them() {
        assert_eq!(nearest_rank(&mut [9.0, 1.0, 2.0], 50), Some(2.0));
        assert_eq!(nearest_rank(&mut [9.0, 1.0, 2.0], 99), Some(9.0));
        assert_eq!(nearest_rank(&mut [], 50), None);
    }
}
