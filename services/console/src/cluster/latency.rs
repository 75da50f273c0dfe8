//! The Requests page, and the data of all charts.

mod words;

use std::cmp::Reverse;
use std::time::Duration;

use askama::Template;
use serde_json::{Map, json};
use tombolo_bodies::series::{RouteSeriesBody, SeriesBody};

use crate::context::Context;
use crate::format;
use crate::view::{NavSection, PageResult, Rendered};

/// One value per interval; `None` if nothing was measured.
type ChartLine = Vec<Option<f64>>;

#[derive(Template)]
#[template(path = "cluster/latency.html")]
struct RequestsPage<'a> {
    cx: &'a Context,
    regions: Vec<String>,
    series: &'a SeriesBody,
    /// The route whose charts are shown: the one asked for, or else the busiest.
    chosen: Option<&'a RouteSeriesBody>,
}

pub(super) async fn show(cx: &Context) -> PageResult {
    let mut series: SeriesBody = cx.get_shown("/v1/series").await?;
    // Only the console's pages are measured. Its calls, here and to peers, never enter the series.
    series.routes.retain(|it| !it.route.starts_with("/console"));
    series.routes.sort_by_cached_key(|it| (!it.route.starts_with("/v1/"), Reverse(it.total())));
    let asked = series.routes.iter().find(|route| cx.param("route") == Some(&route.name()));
    let chosen = asked.or(series.routes.first());
    let page = RequestsPage { cx, regions: cx.members().await?, series: &series, chosen };
    Ok(Rendered::page(NavSection::Requests, "Requests", &page)?.live_every(Duration::from_secs(2)))
}

/// The lines of the charts that the parameter `chart` names.
pub(super) async fn charts(cx: &Context) -> PageResult {
    let series: SeriesBody = cx.get_shown("/v1/series").await?;
    let asked = cx.params("chart");
    let mut charts = Map::new();
    let mut add = |name: String, unit: &str, lines| {
        if asked.contains(&name.as_str()) {
            charts.insert(name, json!({"unit": unit, "lines": lines}));
        }
    };
    for it in &series.routes {
        let lines = json!({"p50": it.p50_ms, "p95": it.p95_ms, "p99": it.p99_ms});
        add(format!("latency {}", it.name()), "ms", lines);
        add(format!("requests {}", it.name()), "", json!({"requests": it.requests}));
    }
    for it in &series.links {
        add(format!("lag {}", it.peer), "ms", json!({"p50": it.lag_p50_ms, "p99": it.lag_p99_ms}));
        add(format!("rtt {}", it.peer), "ms", json!({"p50": it.rtt_p50_ms, "p99": it.rtt_p99_ms}));
        add(format!("pending {}", it.peer), "", json!({"changes": it.pending_changes}));
    }
    Ok(Rendered::Json(json!({"times": series.times, "charts": charts})))
}

/// A route's row in the table.
trait RouteLatencyRow {
    fn name(&self) -> String;
    fn words(&self) -> String;
    fn href(&self, cx: &Context) -> String;
    fn total(&self) -> u64;
    /// The number of requests, the latest percentiles, and the worst p99.
    fn figures(&self) -> [String; 5];
}

impl RouteLatencyRow for RouteSeriesBody {
    fn name(&self) -> String {
        format!("{} {}", self.method, self.route)
    }

    fn words(&self) -> String {
        words::of(&self.method, &self.route)
    }

    fn href(&self, cx: &Context) -> String {
        crate::url::with_query(&cx.page_at("latency", cx.shown()), &[("route", &self.name())])
    }

    fn total(&self) -> u64 {
        self.requests.iter().sum()
    }

    fn figures(&self) -> [String; 5] {
        let latest =
            |samples: &ChartLine| format::latency_ms(samples.iter().rev().find_map(|it| *it));
        let worst = format::latency_ms(self.p99_ms.iter().flatten().copied().reduce(f64::max));
        [
            format::count(self.total()),
            latest(&self.p50_ms),
            latest(&self.p95_ms),
            latest(&self.p99_ms),
            worst,
        ]
    }
}
