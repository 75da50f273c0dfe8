//! Each entry of a batch succeeds or fails alone, and takes effect once.

use std::sync::mpsc::{TryRecvError, channel};

use serde_json::{Value, json};

use super::{add, check, define_bank, if_absent, post, put, writes};
use crate::strategies::failover::move_home;
use crate::strategies::{assert_refused, isolate, reconnect, wait_serving};
use crate::support::{LocalCluster, LocalRegion, column, home_at};

const TABLES: [&str; 4] = ["plain", "quorum", "at_a", "at_b"];

/// Starts a cluster with a table of counters for each route.
fn start() -> LocalCluster {
    let cluster = LocalCluster::start();
    let strategies = [
        json!({"mode": "multi_leader"}),
        json!({"mode": "quorum"}),
        home_at("a", "semi_sync"),
        home_at("b", "async"),
    ];
    for (table, strategy) in TABLES.into_iter().zip(strategies) {
        cluster.at("a").define_with(table, "counter", &strategy);
    }
    wait_serving(cluster.at("a"), "at_a");
    wait_serving(cluster.at("b"), "at_b");
    cluster
}

fn values(region: &LocalRegion) -> [Value; 4] {
    TABLES.map(|table| region.value(table, "k"))
}

#[test]
fn entries_of_every_strategy_apply_in_order_and_are_repeated_after_a_restart() {
    let mut cluster = start();
    let entries = TABLES.into_iter().flat_map(|t| {
        let delete = json!({"table": t, "key": "k", "delete": true});
        [
            add(t, "k", 1),
            if_absent(add(t, "k", 10)),
            delete,
            if_absent(check(t, "k")),
            if_absent(add(t, "k", 100)),
            add("unknown", "k", 1),
            add(t, "k", 5),
        ]
    });
    let body = writes(entries);
    let first = post(cluster.at("c"), "batch", Some("1"), &body).expect(200);
    let statuses = [200, 412, 204, 200, 200, 404, 200].repeat(4);
    assert_eq!(column(&first["results"], "status"), json!(statuses));
    cluster.converge();

    cluster.at_mut("a").crash_and_start();
    cluster.wait_connected();
    let a = cluster.at("a");
    wait_serving(a, "at_a");
    assert_eq!(post(a, "batch", Some("1"), &body).expect(200), first);
    let other = post(a, "batch", Some("1"), &writes([add("plain", "k", 1)]));
    assert_refused(&other, 422, "idempotency_key_reused", "not_applied");
    cluster.converge();
    assert_eq!(values(a), [105; 4]);
}

#[test]
fn a_batch_costs_one_round_trip_and_one_change_for_each_table() {
    let cluster = LocalCluster::start();
    define_bank(&cluster);
    let [a, b, _] = cluster.all();
    cluster.converge();
    let entries = (0..500).map(|nth| nth.to_string());
    let body =
        writes(entries.flat_map(|key| [add("accounts", &key, 1), put("transfers", &key, 1)]));
    let forwards = || b.metric("tombolo_forwards_total{outcome=\"answered\"}");
    let before = forwards();
    let results = post(b, "batch", None, &body).expect(200)["results"].take();
    assert_eq!(column(&results, "status"), json!([200, 201].repeat(500)));
    assert_eq!(json!(forwards() - before), json!(1.0));
    // The version of a new item names only its change.
    let versions = column(&results, "version");
    assert_eq!(versions.as_array().unwrap()[..998], versions.as_array().unwrap()[2..]);
    assert_eq!(json!([a.value("accounts", "499"), a.value("transfers", "499")]), json!([1, 1]));
}

#[test]
fn a_cut_fails_only_some_entries_and_a_repetition_completes_the_rest() {
    let cluster = start();
    let [a, _, c] = cluster.all();
    isolate(&cluster, "a");
    let refused = if_absent(check("at_a", "k"));
    let body = writes(TABLES.map(|table| add(table, "k", 1)).into_iter().chain([refused]));
    let quick = "batch?timeout_ms=300&wait_ms=0";
    let results = post(a, quick, Some("1"), &body).expect(200)["results"].take();
    assert_eq!(column(&results, "status"), json!([200, 504, 504, 503, 503]));
    let outcomes = json!([null, "unknown", "applied_locally", "not_applied", "not_applied"]);
    assert_eq!(column(&results, "outcome"), outcomes);
    let unreachable = post(a, quick, None, &writes([add("at_b", "k", 1), add("at_b", "m", 1)]));
    assert_refused(&unreachable, 503, "home_unavailable", "not_applied");

    move_home(c, "at_a", &json!({"region": "c", "kind": "unplanned"})).expect(200);
    reconnect(&cluster, "a");
    cluster.converge();
    let results = post(a, "batch?wait_ms=10000", Some("1"), &body).expect(200)["results"].take();
    assert_eq!(column(&results, "status"), json!([200, 200, 200, 200, 412]));
    cluster.converge();
    assert_eq!(values(c), [1; 4]);
}

#[test]
fn a_planned_move_of_one_table_fails_no_entry() {
    let cluster = start();
    let [a, _, c] = cluster.all();
    let body = writes(TABLES.map(|table| add(table, "k", 1)));
    let mut client = c.client();
    let (moving, moved) = channel::<()>();
    let writer = std::thread::spawn(move || {
        let mut sent = 0;
        while sent == 0 || moved.try_recv() == Err(TryRecvError::Empty) {
            let results =
                &client.call("POST", "/v1/batch", Some(&body)).unwrap().expect(200)["results"];
            assert_eq!(column(results, "status"), json!([200, 200, 200, 200]), "{results}");
            sent += 1;
        }
        sent
    });
    for region in ["b", "c", "b", "a"] {
        move_home(a, "at_a", &json!({"region": region})).expect(200);
    }
    drop(moving);
    let sent = writer.join().unwrap();
    cluster.converge();
    assert_eq!(values(a), [sent; 4]);
}
