//! The home decides all writes, and waits for the followers that `acks` names.

use serde_json::json;

use super::{assert_refused, get, isolate, put, reconnect, wait_serving};
use crate::support::{LocalCluster, eventually, home_at};

#[test]
fn followers_forward_writes_and_strong_reads_and_answer_other_reads() {
    let cluster = LocalCluster::start();
    let [a, _, c] = cluster.all();
    assert_eq!(c.define_with("t", "register", &home_at("b", "sync"))["epoch"], 1);
    let absent = [("If-None-Match", "*")];
    let created = put(a, "t", "k", &absent, 1);
    let names = ["tombolo-region", "tombolo-served-by", "tombolo-acks", "tombolo-condition-scope"];
    assert_eq!(names.map(|name| created.header(name)), ["a", "b", "a,b,c", "global"].map(Some));
    let refused = put(c, "t", "k", &absent, 2);
    assert_eq!((refused.status, refused.header("tombolo-condition-scope")), (412, Some("global")));
    put(c, "t", "k", &[("If-Match", created.header("etag").unwrap())], 3).expect(200);
    for (target, by) in [("k", "c"), ("k?consistency=strong", "b"), ("k?consistency=quorum", "c")] {
        let read = get(c, "t", target);
        assert_eq!((read.header("tombolo-served-by"), &read.body["value"]), (Some(by), &json!(3)));
    }
    a.call("PATCH", "/v1/tables/t", Some(&json!({"consistency": "strong"}))).expect(200);
    assert_eq!(c.call("GET", "/v1/tables/t/items", None).header("tombolo-served-by"), Some("b"));
}

#[test]
fn a_write_that_followers_miss_is_not_confirmed_and_never_undone() {
    let cluster = LocalCluster::start();
    let [a, _, c] = cluster.all();
    for acks in ["async", "semi_sync", "sync"] {
        a.define_with(acks, "register", &home_at("a", acks));
        wait_serving(a, acks);
    }
    isolate(&cluster, "c");
    put(a, "async", "k", &[], 1).expect(201);
    assert_eq!(put(a, "semi_sync", "k", &[], 1).header("tombolo-acks"), Some("a,b"));
    let unmet = put(a, "sync", "k?timeout_ms=500", &[], 1);
    assert_refused(&unmet, 504, "write_concern_unmet", "applied_locally");
    assert_eq!(
        (&unmet.body["needed"], &unmet.body["causes"]["c"]),
        (&json!(3), &json!("the link is paused by c"))
    );
    let unreplicated = get(a, "sync", "k?consistency=strong&timeout_ms=200");
    assert_refused(&unreplicated, 503, "home_unavailable", "not_applied");
    assert_refused(&put(c, "async", "k?wait_ms=0", &[], 2), 503, "home_unavailable", "not_applied");
    reconnect(&cluster, "c");
    eventually("the write arrives", || c.value("sync", "k") == 1);
}

#[test]
fn the_strategy_changes_online_and_outlives_a_restart() {
    let mut cluster = LocalCluster::start();
    let [a, b, c] = cluster.all();
    a.define("t", "register");
    let strategies = [
        (home_at("b", "semi_sync"), "b"),
        (json!({"mode": "quorum"}), "c"),
        (json!({"mode": "multi_leader"}), "c"),
        (home_at("a", "async"), "a"),
    ];
    for (value, (strategy, by)) in (1..).zip(strategies) {
        b.call("PATCH", "/v1/tables/t", Some(&json!({"strategy": strategy}))).expect(200);
        assert_eq!(put(c, "t", "k?w=3", &[], value).header("tombolo-served-by"), Some(by));
        assert_eq!(a.value("t", "k"), value);
    }
    cluster.at_mut("a").restart();
    eventually("the home serves", || {
        get(cluster.at("c"), "t", "k?consistency=strong").body["value"] == 4
    });
    cluster.converge();
}
