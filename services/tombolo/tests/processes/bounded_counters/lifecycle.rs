//! A counter is created once in the cluster, and a new one owes nothing to a deleted one.

use serde_json::json;

use super::{
    assert_sold_out, cluster_with_table, cluster_with_tea, everywhere, sell_out, stock, take,
};
use crate::strategies::{isolate, reconnect};
use crate::support::{eventually, item};

#[test]
fn one_of_three_rival_creations_sets_the_stock() {
    let cluster = cluster_with_table();
    for key in ["tea", "mug", "pot"] {
        let mut replies = everywhere(&cluster, |region| {
            let value = 3 + i64::from(region.name.as_bytes()[0] - b'a');
            (region.call("PUT", &item("stock", key), Some(&json!({"value": value}))).status, value)
        });
        replies.sort_unstable();
        assert_eq!(replies.map(|(status, _)| status), [201, 412, 412]);
        cluster.converge();
        assert_eq!(sell_out(cluster.at("c"), key), replies[0].1);
        assert_sold_out(&cluster, key);
    }
}

#[test]
fn the_creator_s_session_sells_at_once_in_every_region() {
    let cluster = cluster_with_table();
    let created = cluster.at("b").call("PUT", &item("stock", "tea"), Some(&json!({"value": 3})));
    let session = [("Tombolo-Session", created.header("tombolo-session").unwrap())];
    everywhere(&cluster, |region| {
        let sold =
            region.client().send("PATCH", &item("stock", "tea"), &session, br#"{"decrement":1}"#);
        sold.unwrap().expect(200)
    });
    assert_sold_out(&cluster, "tea");
}

#[test]
fn a_minority_creates_no_counter() {
    let cluster = cluster_with_table();
    let [a, _, c] = cluster.all();
    isolate(&cluster, "c");
    let path = item("stock", "tea?timeout_ms=300");
    let refused = c.call("PUT", &path, Some(&json!({"value": 5}))).expect(503);
    assert_eq!(refused["code"], "claim_undecided");
    assert_eq!(take(c, "tea", 1).expect(404)["code"], "no_such_item");
    a.put("stock", "tea", json!({"value": 7}));
    reconnect(&cluster, "c");
    cluster.converge();
    assert_eq!(sell_out(c, "tea"), 7);
}

#[test]
fn a_deletion_wins_over_concurrent_adjustments() {
    let cluster = cluster_with_tea(90);
    let [a, _, c] = cluster.all();
    isolate(&cluster, "c");
    c.call("DELETE", &item("stock", "tea"), None).expect(204);
    take(a, "tea", 5).expect(200);
    a.increment("stock", "tea", 50);
    reconnect(&cluster, "c");
    cluster.converge();
    for region in cluster.all() {
        region.call("GET", &item("stock", "tea"), None).expect(404);
        assert_eq!(take(region, "tea", 1).expect(404)["code"], "no_such_item");
    }
    stock(&cluster, "tea", 15);
    assert_eq!(sell_out(c, "tea"), 15);
    assert_sold_out(&cluster, "tea");
}

#[test]
fn adjustments_of_a_deleted_counter_do_not_touch_its_successor() {
    let cluster = cluster_with_tea(90);
    let [a, _, c] = cluster.all();
    isolate(&cluster, "c");
    a.call("DELETE", &item("stock", "tea?w=2"), None).expect(204);
    a.put("stock", "tea", json!({"value": 9}));
    take(c, "tea", 12).expect(200);
    c.increment("stock", "tea", 100);
    reconnect(&cluster, "c");
    eventually("c has the new counter", || c.value("stock", "tea") == 9);
    assert_eq!(sell_out(c, "tea"), 9);
    assert_sold_out(&cluster, "tea");
}
