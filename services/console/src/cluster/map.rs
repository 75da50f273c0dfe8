//! The map shows the regions at their coordinates, and the links between them.
//!
//! The projection is equirectangular: x is the longitude and y the negated latitude.

use askama::Template;
use tombolo_bodies::links::LinkState;
use tombolo_findings::LinkFigures;
use tombolo_findings::{ClusterStatus, RegionReport};

use super::tone::Tone;
use crate::assets;

/// Width over height, as in the style sheet.
const ASPECT: f64 = 2.4;

type MapPoint = (f64, f64);

/// The part of the world that is shown, in degrees.
struct Viewport {
    left: f64,
    top: f64,
    width: f64,
    height: f64,
}

struct Marker<'a> {
    report: &'a RegionReport,
    tone: &'static str,
    point: MapPoint,
    /// The position in percent, so that labels keep their size at any width.
    percent: MapPoint,
    /// The label's distance below the marker, in pixels.
    label_offset: i32,
}

struct Edge {
    title: String,
    tone: &'static str,
    path: String,
    label: String,
    percent: MapPoint,
}

#[derive(Template)]
#[template(path = "cluster/map.html")]
pub(super) struct RegionMap<'a> {
    viewport: Viewport,
    markers: Vec<Marker<'a>>,
    edges: Vec<Edge>,
    version: &'a str,
}

impl<'a> RegionMap<'a> {
    pub(super) fn new(status: &'a ClusterStatus) -> Self {
        let points: Vec<_> = status.reports.iter().filter_map(project).collect();
        let viewport = Viewport::around(&points);
        let markers = markers(status, &viewport);
        let mut edges = Vec::new();
        for (index, a) in markers.iter().enumerate() {
            edges.extend(markers.iter().skip(index + 1).map(|b| edge(status, &viewport, a, b)));
        }
        Self { viewport, markers, edges, version: assets::version() }
    }

    fn has_unplaced(&self) -> bool {
        self.markers.iter().any(|marker| marker.report.coordinates().is_none())
    }
}

fn project(report: &RegionReport) -> Option<MapPoint> {
    report.coordinates().map(|(latitude, longitude)| (longitude, -latitude))
}

impl Viewport {
    /// A view of `points` with a margin, or of the world if there are none.
    fn around(points: &[MapPoint]) -> Self {
        let span = |axis: fn(&MapPoint) -> f64| {
            let values = || points.iter().map(axis);
            values().reduce(f64::min).zip(values().reduce(f64::max))
        };
        let (west, east) = span(|point| point.0).unwrap_or((-120.0, 120.0));
        let (north, south) = span(|point| point.1).unwrap_or((-10.0, -10.0));
        let width = ((east - west) * 1.5).max((south - north) * 1.7 * ASPECT).max(80.0);
        let height = width / ASPECT;
        Self {
            left: (west + east - width) / 2.0,
            top: (north + south - height) / 2.0,
            width,
            height,
        }
    }

    fn percent(&self, (x, y): MapPoint) -> MapPoint {
        let share = |part: f64, whole: f64| (part / whole * 10_000.0).round() / 100.0;
        (share(x - self.left, self.width), share(y - self.top, self.height))
    }
}

/// Places the regions. Those without coordinates stand in a row along the bottom.
fn markers<'a>(status: &'a ClusterStatus, viewport: &Viewport) -> Vec<Marker<'a>> {
    let unplaced: f64 = status.reports.iter().filter(|it| project(it).is_none()).map(|_| 1.0).sum();
    let mut x = viewport.left;
    let mut markers = Vec::<Marker<'_>>::new();
    for report in &status.reports {
        let point = project(report).unwrap_or_else(|| {
            x += viewport.width / (unplaced + 1.0);
            (x, viewport.top + viewport.height * 0.79)
        });
        let percent = viewport.percent(point);
        let is_taken = |offset: i32| {
            markers.iter().any(|other| {
                let dx = other.percent.0 - percent.0;
                let dy = other.percent.1 - percent.1;
                other.label_offset == offset && dx.abs() < 11.0 && dy.abs() < 8.0
            })
        };
        let label_offset = [23, -15, 41, -33].into_iter().find(|it| !is_taken(*it)).unwrap_or(59);
        let tone = status.link(&status.own, &report.name).map_or("own", |link| link.state().tone());
        markers.push(Marker { report, tone, point, percent, label_offset });
    }
    markers
}

/// The curve between two regions, in the colour of the worse direction.
fn edge(status: &ClusterStatus, viewport: &Viewport, a: &Marker<'_>, b: &Marker<'_>) -> Edge {
    let from = &a.report.name;
    let to = &b.report.name;
    let directions = [status.link(from, to), status.link(to, from)].into_iter().flatten();
    let (tone, label) = match directions.max_by_key(|link| (link.state(), link.inbound_lag_ms)) {
        Some(link) if link.state() == LinkState::Up => (link.state().tone(), link.round_trip()),
        Some(link) => (link.state().tone(), link.state().label()),
        None => ("idle", "unknown".to_owned()),
    };
    let (ax, ay) = a.point;
    let (bx, by) = b.point;
    let x = ax.midpoint(bx);
    let y = ay.midpoint(by);
    let rise = (ax - bx).abs() * 0.08;
    Edge {
        title: format!("{from} and {to}: {label}"),
        tone,
        path: format!("M{ax:.2} {ay:.2}Q{x:.2} {:.2} {bx:.2} {by:.2}", y - 2.0 * rise),
        label,
        percent: viewport.percent((x, y - rise)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_region_lies_well_inside_the_view() {
        for points in [&[(8.0, -50.0)][..], &[(-180.0, -90.0), (180.0, 90.0)], &[(0.0, 0.0); 2]] {
            let viewport = Viewport::around(points);
            for (x, y) in points.iter().map(|point| viewport.percent(*point)) {
                assert!((15.0..85.0).contains(&x) && (15.0..85.0).contains(&y), "{points:?}");
            }
        }
    }
}
