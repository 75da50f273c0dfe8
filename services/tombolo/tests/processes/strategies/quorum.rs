//! Any region coordinates, and overlapping quorums miss nothing.

use std::thread;

use serde_json::json;

use super::{assert_refused, get, isolate, put, reconnect};
use crate::support::{LocalCluster, eventually, item};

#[test]
fn a_region_that_missed_a_write_reads_it_and_writes_on_top_of_it() {
    let cluster = LocalCluster::start();
    let [a, _, c] = cluster.all();
    let table = a.define_with("t", "register", &json!({"mode": "quorum", "preset": "balanced"}));
    assert_eq!((&table["consistency"], &table["warning"]), (&json!("quorum"), &json!(null)));
    a.control_link("c", "pause");
    for value in [1, 3] {
        let written = put(a, "t", "k", &[], value);
        assert!(written.status < 300, "{}", written.text());
        assert_eq!(get(c, "t", "k").expect(200)["value"], value);
        put(a, "t", "k", &[], 0).expect(200);
        put(c, "t", "k", &[], value + 1).expect(200);
        let read = get(a, "t", "k").expect(200);
        assert_eq!((&read["value"], &read["conflicts"]), (&json!(value + 1), &json!(null)));
    }
}

#[test]
fn a_waiting_read_counts_a_new_directory_as_soon_as_that_has_caught_up() {
    let mut cluster = LocalCluster::start();
    cluster.at("a").define_with("t", "register", &json!({"mode": "quorum"}));
    put(cluster.at("a"), "t", "k", &[], 1).expect(201);
    cluster.at_mut("c").kill();
    cluster.at_mut("b").kill_and_wipe();
    cluster.at_mut("b").start();
    cluster.at("a").control_link("c", "pause");
    eventually("b answers, and does not count until it has heard c", || {
        get(cluster.at("a"), "t", "k?wait_ms=0").text().contains("new or outdated")
    });
    let (c, others) = cluster.split_mut("c");
    thread::scope(|scope| {
        let read = scope.spawn(|| get(others[0], "t", "k?wait_ms=10000&timeout_ms=20000"));
        c.start();
        assert_eq!(read.join().unwrap().expect(200)["value"], 1);
    });
}

#[test]
fn quorums_that_do_not_overlap_miss_a_write_and_say_so() {
    let cluster = LocalCluster::start();
    let [a, _, c] = cluster.all();
    let table = a.define_with("t", "register", &json!({"mode": "quorum", "n": 3, "w": 2, "r": 1}));
    isolate(&cluster, "c");
    let written = put(a, "t", "k", &[], 1);
    let missed = get(c, "t", "k");
    assert_eq!((written.status, missed.status), (201, 404));
    for reply in [written, missed] {
        assert_eq!(reply.header("tombolo-warning").unwrap(), table["warning"]);
    }
    assert_eq!(get(a, "t", "k?r=2").header("tombolo-warning"), None);
}

#[test]
fn a_failed_quorum_names_its_causes_and_an_idempotent_increment_counts_once() {
    let cluster = LocalCluster::start();
    let [a, _, c] = cluster.all();
    a.define_with("t", "register", &json!({"mode": "quorum"}));
    a.define_with("hits", "counter", &json!({"mode": "quorum"}));
    isolate(&cluster, "c");
    let increment = |target| {
        let path = item("hits", target);
        let headers = [("Idempotency-Key", "once")];
        c.client().send("PATCH", &path, &headers, br#"{"increment":1}"#).unwrap()
    };
    for (reply, status, code, outcome) in [
        (get(c, "t", "k?wait_ms=0"), 503, "quorum_unavailable", "not_applied"),
        (put(c, "t", "k?wait_ms=0", &[], 1), 503, "quorum_unavailable", "not_applied"),
        (increment("k?timeout_ms=100"), 504, "write_concern_unmet", "unknown"),
    ] {
        assert_refused(&reply, status, code, outcome);
        assert_eq!([&reply.body["needed"], &reply.body["received"]], [2, 1]);
        assert_eq!(
            reply.body["causes"],
            json!({"a": "the link is paused", "b": "the link is paused"})
        );
    }
    put(a, "t", "hinted", &[], 7).expect(201);
    reconnect(&cluster, "c");
    increment("k").expect(200);
    assert_eq!(a.value("hits", "k"), 1);
    eventually("the journal hands the write off", || get(c, "t", "hinted?r=1").body["value"] == 7);
}

#[test]
fn new_quorums_are_confirmed_once_earlier_writes_have_their_copies() {
    let cluster = LocalCluster::start();
    let [a, b, c] = cluster.all();
    a.define_with("t", "counter", &json!({"mode": "quorum", "preset": "write_heavy"}));
    b.increment("t", "k", 1);
    let read_heavy = json!({"strategy": {"mode": "quorum", "preset": "read_heavy"}});
    a.call("PATCH", "/v1/tables/t", Some(&read_heavy)).expect(200);
    isolate(&cluster, "c");
    assert_eq!(c.value("t", "k"), 1);
}

#[test]
fn new_quorums_apply_at_once_while_a_member_is_away_and_the_answer_warns() {
    let cluster = LocalCluster::start();
    let [a, _, _] = cluster.all();
    a.define_with("t", "register", &json!({"mode": "quorum", "preset": "read_heavy"}));
    isolate(&cluster, "c");
    let balanced = json!({"strategy": {"mode": "quorum", "preset": "balanced"}});
    let pending = a.call("PATCH", "/v1/tables/t", Some(&balanced));
    assert_refused(&pending, 503, "definition_pending", "applied_locally");
    let warning = pending.header("tombolo-warning").unwrap();
    assert!(warning.contains("may be stale"), "{warning}");
    assert_eq!(pending.body["warning"], warning);
    assert!(pending.body["detail"].as_str().unwrap().contains(warning), "{pending:?}");
    put(a, "t", "k", &[], 1).expect(201);
}
