//! A bounded read sees every write that any region acknowledged before its staleness bound.

use std::time::{Duration, Instant};

use serde_json::json;
use tombolo_wan::LinkShape;

use crate::support::{Distance, HttpReply, LocalCluster, LocalRegion, eventually, item, led_by};

const ONE_WAY: Duration = Duration::from_millis(40);

fn delayed_cluster() -> LocalCluster {
    let cluster =
        LocalCluster::start_with(Distance::Relay(LinkShape::with_delay(ONE_WAY)), &|_| {});
    cluster.at("a").define("notes", "register");
    assert_eq!(cluster.at("a").call("PUT", &item("notes", "k"), Some(&json!(0))).status, 201);
    for region in cluster.all() {
        eventually("nothing is missing", || read(region, "max_staleness_ms=2000").status == 200);
    }
    cluster
}

fn read(region: &LocalRegion, parameters: &str) -> HttpReply {
    region.call("GET", &format!("{}?consistency=bounded&{parameters}", item("notes", "k")), None)
}

fn is_served_by(reply: &HttpReply, name: &str) -> bool {
    reply.status == 200 && reply.header("tombolo-served-by") == Some(name)
}

#[test]
fn a_bounded_read_sees_all_writes_older_than_its_bound() {
    let cluster = delayed_cluster();
    let [a, b, _] = cluster.all();
    let bound = Duration::from_millis(400);
    let began = Instant::now();
    let mut acknowledged = Vec::new();
    while began.elapsed() < 3 * bound {
        let value = acknowledged.len() + 1;
        a.call("PUT", &item("notes", "k"), Some(&json!(value))).expect(200);
        acknowledged.push((Instant::now(), value));
        let requested_at = Instant::now();
        let reply = read(b, "max_staleness_ms=400&wait_ms=5000");
        assert_eq!(reply.status, 200, "{reply:?}");
        let is_due = |(at, _): &&(Instant, usize)| *at + bound < requested_at;
        let due = acknowledged.iter().rfind(is_due).map_or(0, |(_, value)| *value);
        assert!(reply.body["value"].as_u64().unwrap() >= due as u64, "{due}: {reply:?}");
    }
    // No heartbeat reply can be this recent.
    let refused = read(b, "max_staleness_ms=10&wait_ms=100");
    assert_eq!((refused.status, &refused.body["code"]), (503, &json!("stale_replica")));
}

#[test]
fn a_cut_off_region_forwards_bounded_reads_or_refuses_them() {
    let cluster = delayed_cluster();
    let [a, b, c] = cluster.all();
    b.control_link("a", "pause");
    a.wait_link("b", "paused");
    // Writes of a still reach b by way of c, but b cannot tell whether any are missing.
    eventually("c answers for b", || {
        is_served_by(&read(b, "max_staleness_ms=1000&wait_ms=0"), "c")
    });
    assert!(is_served_by(&read(b, "max_staleness_ms=600000"), "b"));

    c.control_link("a", "pause");
    eventually("nobody answers for a", || {
        let refused = read(b, "max_staleness_ms=1000&wait_ms=0");
        let names_a = refused.body["detail"]
            .as_str()
            .is_some_and(|detail| detail.contains("Lag from a exceeds"));
        refused.status == 503 && refused.body["code"] == "stale_replica" && names_a
    });
    assert_eq!(b.call("GET", &item("notes", "k"), None).status, 200);

    b.control_link("a", "resume");
    eventually("b answers again", || read(b, "max_staleness_ms=1000").status == 200);
}

#[test]
fn the_bound_of_a_table_with_a_home_concerns_the_home_alone() {
    let mut cluster = LocalCluster::start();
    for (table, acks) in [("moving", "semi_sync"), ("staying", "async")] {
        cluster.at("a").define_with(table, "register", &led_by("a", acks));
        cluster.at("a").put(table, "k", 1);
    }
    cluster.at("a").define("notes", "register");
    cluster.at_mut("c").kill();
    let [a, b, _] = cluster.all();
    let read = |region: &LocalRegion, table| {
        region.call("GET", &item(table, "k?max_staleness_ms=1000&wait_ms=100"), None)
    };
    let is_refused = |region, table| read(region, table).body["code"] == "stale_replica";
    eventually("c has been down for longer than the bound", || is_refused(a, "notes"));
    for (region, table) in [(a, "moving"), (b, "moving"), (a, "staying"), (b, "staying")] {
        eventually("it answers itself", || is_served_by(&read(region, table), &region.name));
    }
    // The home cannot tell whether the others have moved the first table.
    a.control_link("b", "pause");
    eventually("both doubt", || is_refused(a, "moving") && is_refused(b, "staying"));
    assert_eq!(read(a, "staying").status, 200);
}
