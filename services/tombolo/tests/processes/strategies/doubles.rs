//! Two homes can both execute a request across a failover. That is a double, unless the first attempt is void.

use serde_json::json;

use super::failover::move_home;
use super::{isolate, reconnect, wait_serving};
use crate::anomalies::await_anomalies;
use crate::support::{LocalCluster, LocalRegion, home_at, item};

const TABLES: [&str; 2] = ["semi_sync", "async"];

fn increment(region: &LocalRegion, table: &str, query: &str) -> u16 {
    let path = item(table, "k") + query;
    let headers = [("Idempotency-Key", "order")];
    region.client().send("PATCH", &path, &headers, br#"{"increment":5}"#).unwrap().status
}

#[test]
fn a_stranded_attempt_is_a_double_and_a_void_one_is_none() {
    let cluster = LocalCluster::start();
    let [a, b, c] = cluster.all();
    for acks in TABLES {
        a.define_with(acks, "counter", &home_at("a", acks));
        wait_serving(a, acks);
    }
    cluster.converge();
    isolate(&cluster, "a");
    assert_eq!(TABLES.map(|table| increment(a, table, "?timeout_ms=100")), [504, 200]);
    for table in TABLES {
        move_home(c, table, &json!({"region": "b", "kind": "unplanned"})).expect(200);
        assert_eq!(increment(b, table, ""), 200);
    }
    reconnect(&cluster, "a");
    cluster.converge();
    for region in cluster.all() {
        assert_eq!(json!(TABLES.map(|table| region.value(table, "k"))), json!([5, 10]));
        await_anomalies(region, &json!([["async", "k", 5]]));
    }
}
