//! A table outlives its home, and no stranded write is lost unseen.

use rustix::process::Signal;
use serde_json::{Value, json};

use super::{assert_refused, get, home, isolate, put, reconnect, wait_serving};
use crate::support::{HttpReply, LocalCluster, LocalRegion, eventually, home_at, item, led_by};

pub(super) fn move_home(region: &LocalRegion, table: &str, body: &Value) -> HttpReply {
    region.send_admin("POST", &format!("/v1/tables/{table}/home"), Some(body))
}

fn stranded(report: &Value) -> Value {
    let writes = report["stranded"].as_array().unwrap().iter();
    writes.map(|write| json!([write["key"], write["value"]])).collect()
}

#[test]
fn stranded_writes_are_listed_and_lose_to_the_later_epoch() {
    let cluster = LocalCluster::start();
    let [a, b, c] = cluster.all();
    a.define_with("t", "register", &home_at("a", "async"));
    a.define_with("hits", "counter", &home_at("a", "async"));
    let immutable = json!({"type": "register", "resolver": "first_write_wins", "strategy": home_at("a", "async")});
    a.define_as("first", &immutable);
    put(a, "t", "k?w=3", &[], 1).expect(201);
    wait_serving(a, "hits");
    wait_serving(a, "first");
    isolate(&cluster, "a");
    let token = put(a, "t", "alone", &[], 2).header("tombolo-session").unwrap().to_owned();
    a.increment("hits", "k", 1);
    a.put("first", "k", "earlier, and stranded");
    let preview = move_home(a, "t", &json!({"region": "b", "kind": "unplanned", "dry_run": true}));
    assert_eq!(stranded(&preview.expect(200)), json!([["alone", 2]]));
    eventually("a planned move needs the home", || {
        move_home(c, "t", &json!({"region": "b"})).body["code"] == "home_unavailable"
    });

    for table in ["t", "hits", "first"] {
        let moved = move_home(c, table, &json!({"region": "b", "kind": "unplanned"})).expect(200);
        assert_eq!(
            json!([moved["home"], moved["epoch"], moved["stranded_complete"]]),
            json!(["b", 2, false])
        );
    }
    let written = put(c, "t", "k", &[("Tombolo-Session", &token)], 3);
    assert_eq!((written.status, written.header("tombolo-session-lost")), (200, Some("1")));
    c.increment("hits", "k", 10);
    c.put("first", "k", "acknowledged");
    // The former home writes later by the clock.
    a.put("t", "k", 4);
    assert_refused(
        &get(a, "t", "k?consistency=strong&timeout_ms=200"),
        503,
        "home_unavailable",
        "not_applied",
    );

    reconnect(&cluster, "a");
    eventually("the former home is back", || home(b, "t")["stranded_complete"] == true);
    cluster.converge();
    assert_eq!(stranded(&home(b, "t")), json!([["alone", 2], ["k", 4]]));
    assert_eq!([a.value("t", "k"), b.value("t", "alone"), c.value("hits", "k")], [3, 2, 11]);
    assert_eq!(a.value("first", "k"), "acknowledged");
    let conflict = &a.get("/v1/conflicts?table=t")["conflicts"][0];
    let restored = a.call(
        "POST",
        &format!("/v1/conflicts/{}/restore", conflict["id"].as_str().unwrap()),
        None,
    );
    assert_eq!((restored.header("tombolo-served-by"), b.value("t", "k")), (Some("b"), json!(4)));
}

#[test]
fn a_sync_table_goes_on_without_its_stopped_home_and_takes_it_back_as_a_follower() {
    let cluster = LocalCluster::start();
    let [a, b, c] = cluster.all();
    for acks in ["sync", "async"] {
        a.define_with(acks, "register", &led_by("a", acks));
    }
    put(c, "sync", "k", &[], 1).expect(201);
    a.process().freeze();
    eventually("b takes over", || home(c, "sync")["home"] == "b");
    assert_eq!(get(c, "sync", "k?consistency=strong").expect(200)["value"], 1);
    assert_eq!(put(c, "sync", "k", &[], 2).header("tombolo-acks"), Some("b,c"));
    assert_eq!(home(b, "async")["home"], "a");
    eventually("it is counted", || b.metric("tombolo_takeovers_total") > 0.0);
    a.process().signal(Signal::CONT);
    let woken = put(a, "sync", "other", &[], 3);
    assert!(woken.status > 500 || woken.header("tombolo-served-by") == Some("b"), "{woken:?}");
    eventually("a follows", || home(b, "sync")["deposed"] == json!([]));
    assert_eq!(put(c, "sync", "k", &[], 4).header("tombolo-acks"), Some("a,b,c"));
}

#[test]
fn a_home_that_lost_its_disk_serves_only_with_all_that_it_acknowledged() {
    let mut cluster = LocalCluster::start();
    cluster.at("a").define_with("t", "register", &home_at("b", "semi_sync"));
    put(cluster.at("b"), "t", "k", &[], 1).expect(201);
    let b = cluster.at_mut("b");
    b.kill_and_wipe();
    b.start_and_catch_up();
    eventually("it serves", || {
        let read = b.call("GET", &item("t", "k?consistency=strong"), None);
        assert!(read.status == 503 || read.body["value"] == 1, "{read:?}");
        read.status == 200
    });
    assert_eq!(home(b, "t")["epoch"], 2);
}

#[test]
fn the_tables_of_a_removed_home_move_and_bad_moves_are_refused() {
    let cluster = LocalCluster::start();
    let a = cluster.at("a");
    a.define("plain", "register");
    a.define_with("t", "register", &home_at("c", "async"));
    for (table, body, code) in [
        ("plain", json!({"region": "a"}), "strategy_mismatch"),
        ("t", json!({"region": "mars"}), "regions_mismatch"),
        ("t", json!({"region": "a", "force": true}), "bad_home"),
        ("t", json!({"to": "a"}), "bad_home"),
    ] {
        assert_eq!(move_home(a, table, &body).body["code"], code);
    }
    assert!(a.call_admin("DELETE", "/v1/members/c").status < 300);
    eventually("a serves", || matches!(put(a, "t", "k", &[], 1).status, 200 | 201));
}
