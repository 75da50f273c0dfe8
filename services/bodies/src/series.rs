//! These bodies answer `/v1/series`.

use serde::{Deserialize, Serialize};

/// Each array of a route or a link has one entry for each of `times`.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = Series))]
pub struct SeriesBody {
    pub interval_s: u64,
    /// The end of each interval, in seconds since 1970, ascending.
    pub times: Vec<u64>,
    pub routes: Vec<RouteSeriesBody>,
    pub links: Vec<LinkSeriesBody>,
}

/// Percentiles are estimated from histogram buckets. They are null without requests.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = RouteSeries))]
pub struct RouteSeriesBody {
    pub method: String,
    pub route: String,
    pub requests: Vec<u64>,
    pub p50_ms: Vec<Option<f64>>,
    pub p95_ms: Vec<Option<f64>>,
    pub p99_ms: Vec<Option<f64>>,
}

/// A link is sampled eleven times in each interval, so its p99 is the largest sample.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = LinkSeries))]
pub struct LinkSeriesBody {
    pub peer: String,
    pub lag_p50_ms: Vec<Option<f64>>,
    pub lag_p99_ms: Vec<Option<f64>>,
    /// Null unless the link was up or lagging.
    pub rtt_p50_ms: Vec<Option<f64>>,
    pub rtt_p99_ms: Vec<Option<f64>>,
    /// The largest sample.
    pub pending_changes: Vec<Option<u64>>,
}
