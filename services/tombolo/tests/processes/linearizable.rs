//! Writes and `strong` reads of a table with a home are linearizable through cuts, switchovers and kills.

mod clients;

use std::time::Duration;

use serde_json::{Value, json};
use tombolo_settings::LatencyMatrix;
use tombolo_settings::places::PLACES;
use tombolo_wan::LinkShape;

use self::clients::Clients;
use crate::support::{Distance, LocalCluster, LocalRegion, TestSeed, eventually, item, led_by};

const TABLE: &str = "accounts";
/// The number of writes between two events of a test.
const WRITES: usize = 20;

/// A cluster whose table has its home in `a`.
fn cluster(acks: &str) -> LocalCluster {
    let near = LinkShape::with_delay(Duration::from_millis(3));
    let cluster = LocalCluster::start_with(Distance::Relay(near), &|_| {});
    cluster.at("a").define_with(TABLE, "register", &led_by("a", acks));
    cluster
}

fn reign(region: &LocalRegion) -> Value {
    region.call_admin("GET", &format!("/v1/tables/{TABLE}/home")).expect(200)
}

#[test]
fn planned_switchovers_are_linearizable_and_fail_no_request() {
    let seed = TestSeed::of("planned_switchovers_are_linearizable", 1);
    for acks in ["async", "semi_sync", "sync"] {
        let cluster = cluster(acks);
        let clients = Clients::start(&cluster, seed.get());
        clients.wait_for_writes(WRITES);
        for to in ["b", "c", "a"] {
            let path = format!("/v1/tables/{TABLE}/home");
            let order = json!({"region": to, "kind": "planned"});
            assert_eq!(
                cluster.at("b").send_admin("POST", &path, Some(&order)).expect(200)["home"],
                to
            );
            clients.wait_for_writes(WRITES);
        }
        assert_eq!(clients.assert_linearizable(cluster.at("c")), [""; 0], "{acks}");
        cluster.converge();
    }
}

#[test]
fn a_home_that_is_cut_off_link_by_link_and_returns_is_linearizable() {
    let seed = TestSeed::of("a_home_that_is_cut_off_link_by_link", 2);
    let cluster = cluster("semi_sync");
    let wan = cluster.wan();
    let clients = Clients::start(&cluster, seed.get());
    clients.wait_for_writes(WRITES);
    wan.cut_one_way("a", "c").unwrap();
    clients.wait_for_writes(WRITES);
    wan.cut("a", "b").unwrap();
    eventually("another region takes over", || reign(cluster.at("b"))["home"] != "a");
    clients.wait_for_writes(WRITES);
    wan.heal("a", "b").unwrap();
    wan.heal("a", "c").unwrap();
    eventually("the former home follows", || reign(cluster.at("b"))["deposed"] == json!([]));
    clients.wait_for_writes(WRITES);
    clients.assert_linearizable(cluster.at("a"));
    cluster.converge();
}

#[test]
fn a_killed_home_is_replaced_across_the_world_and_nothing_is_lost() {
    let seed = TestSeed::of("a_killed_home_is_replaced", 3);
    let place = |name| PLACES.iter().find(|place| place.name == name).unwrap();
    let [a, b, c] = [("a", "us-east"), ("b", "eu-west"), ("c", "ap-southeast")];
    for acks in ["semi_sync", "sync"] {
        let mut cluster = cluster(acks);
        for (from, to) in [(a, b), (a, c), (b, c)] {
            let delay = LatencyMatrix::measured().one_way(place(from.1), place(to.1));
            cluster.wan().slow(from.0, to.0, LinkShape::with_delay(delay)).unwrap();
        }
        let clients = Clients::start(&cluster, seed.get());
        clients.wait_for_writes(WRITES);
        cluster.at_mut("a").kill();
        clients.wait_for_writes(WRITES / 2);
        // The former home is still dead, so it cannot bring a lost write back.
        clients.assert_linearizable(cluster.at("b"));
    }
}

#[test]
fn a_repetition_never_confirms_a_stranded_write_that_lost() {
    let cluster = cluster("async");
    let [a, b, _] = cluster.all();
    let wan = cluster.wan();
    let put = |region: &LocalRegion, name| {
        region.client().send("PUT", &item(TABLE, "k"), &[("Idempotency-Key", name)], b"1").unwrap()
    };
    put(a, "first").expect(201);
    cluster.converge();
    wan.cut("a", "b").unwrap();
    wan.cut("a", "c").unwrap();
    let soon = item(TABLE, "k?w=2&timeout_ms=1000");
    let headers = [("Idempotency-Key", "stranded")];
    a.client().send("PUT", &soon, &headers, b"1").unwrap().expect(504);
    let path = format!("/v1/tables/{TABLE}/home");
    let order = json!({"region": "b", "kind": "unplanned"});
    eventually("the home moves", || b.send_admin("POST", &path, Some(&order)).status == 200);
    put(b, "later").expect(200);
    wan.heal("a", "b").unwrap();
    wan.heal("a", "c").unwrap();
    cluster.converge();
    let order = json!({"region": "a", "kind": "planned"});
    eventually("the home moves back", || a.send_admin("POST", &path, Some(&order)).status == 200);
    assert_eq!(put(a, "stranded").expect(504)["outcome"], "unknown");
    for name in ["again", "last", "again"] {
        put(a, name).expect(200);
    }
    put(a, "first").expect(201);
    put(a, "stranded").expect(504);
}

#[test]
fn a_region_that_lost_its_disk_completes_no_quorum_that_misses_a_write() {
    let mut cluster = cluster("semi_sync");
    let definition =
        json!({"type": "register", "strategy": {"mode": "quorum", "preset": "balanced"}});
    cluster.at("a").define_as("votes", &definition);
    cluster.wan().cut("a", "c").unwrap();
    cluster.wan().cut("b", "c").unwrap();
    let path = item("votes", "k");
    eventually("a and b hold it", || {
        cluster.at("a").call("PUT", &path, Some(&json!(1))).status < 300
    });
    cluster.at_mut("b").kill();
    cluster.at_mut("c").kill();
    std::fs::remove_dir_all(&cluster.at("b").data_dir).unwrap();
    cluster.wan().cut("a", "b").unwrap();
    cluster.wan().sever("b", "c").unwrap();
    cluster.wan().heal("b", "c").unwrap();
    cluster.at_mut("c").start();
    cluster.at_mut("b").start_and_catch_up();
    let read = || cluster.at("c").call("GET", &path, None);
    eventually("b answers, and does not count", || {
        read().expect(503).to_string().contains("directory is new")
    });
    cluster.wan().heal("a", "b").unwrap();
    eventually("b has caught up, and counts", || read().body["value"] == 1);
}
