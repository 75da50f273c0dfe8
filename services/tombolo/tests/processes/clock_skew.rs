//! Links between regions on one machine report almost no clock skew.

use std::time::Duration;

use tombolo_wan::LinkShape;

use crate::support::{Distance, LocalCluster, eventually};

#[test]
fn link_latency_is_not_mistaken_for_clock_skew() {
    let delay = LinkShape::with_delay(Duration::from_millis(150));
    let cluster = LocalCluster::start_with(Distance::Relay(delay), &|_| {});
    let a = cluster.at("a");
    for peer in ["b", "c"] {
        // Without correcting for the return trip, the peer's clock would seem 150 ms behind.
        eventually("the skew is known and small", || {
            a.link(peer)["clock_skew_ms"].as_i64().is_some_and(|ms| ms.abs() < 75)
        });
        let series = format!("tombolo_link_clock_skew_seconds{{peer=\"{peer}\"}}");
        eventually("the metric agrees", || a.metric(&series).abs() < 0.075);
    }
}
