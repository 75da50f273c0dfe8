//! Clients go on without the changes that only a deposed home has.

use serde_json::json;

use super::failover::move_home;
use super::{assert_refused, isolate, put, reconnect, wait_serving};
use crate::support::{FeedConsumer, FeedEvents, LocalCluster, eventually, home_at, item};

#[test]
fn nothing_that_a_client_holds_waits_for_a_deposed_home() {
    let mut cluster = LocalCluster::start();
    let a = cluster.at("a");
    a.define_with("orders", "register", &home_at("a", "semi_sync"));
    a.define_with("stock", "register", &home_at("b", "semi_sync"));
    a.define_with("carts", "register", &json!({"mode": "quorum"}));
    a.define("views", "register");
    wait_serving(a, "orders");
    wait_serving(a, "stock");
    put(a, "views", "shipped?w=3", &[], 1).expect(201);
    isolate(&cluster, "a");
    let token = put(a, "views", "alone", &[], 2).header("tombolo-session").unwrap().to_owned();
    let session = [("Tombolo-Session", token.as_str())];
    let feed = format!("/v1/changes?since={}", FeedConsumer::from_now(a).position);
    cluster.at_mut("a").kill();

    let b = cluster.at("b");
    let c = cluster.at("c");
    let shipped = item("views", "shipped?wait_ms=0");
    let refused = b.client().send("GET", &shipped, &session, b"").unwrap();
    assert_refused(&refused, 503, "stale_replica", "not_applied");
    move_home(c, "orders", &json!({"region": "b", "kind": "unplanned"})).expect(200);
    for region in [b, c] {
        wait_serving(region, "orders");
        for table in ["orders", "stock", "carts", "views"] {
            let written = put(region, table, &region.name, &session, 3);
            let answer = (written.status, written.header("tombolo-session-lost"));
            assert_eq!(answer, (201, Some("1")), "{table}: {}", written.text());
        }
        let tables = region.client().send("GET", "/v1/tables", &session, b"").unwrap();
        assert_eq!((tables.status, tables.header("tombolo-session-lost")), (200, Some("1")));
        let shortened = [("Tombolo-Session", tables.header("tombolo-session").unwrap())];
        let read = region.client().send("GET", &shipped, &shortened, b"").unwrap();
        assert_eq!((read.status, read.header("tombolo-session-lost")), (200, None));
        assert_refused(&region.call("GET", &feed, None), 410, "position_expired", "not_applied");
    }
}

#[test]
fn a_consumer_keeps_its_copy_when_another_table_fails_over() {
    let cluster = LocalCluster::start();
    let [a, b, c] = cluster.all();
    a.define_with("orders", "register", &home_at("a", "semi_sync"));
    a.define_as("names", &json!({"type": "register", "resolver": "first_write_wins"}));
    wait_serving(a, "orders");
    put(a, "names", "shipped?w=3", &[], 0).expect(201);
    let mut consumer = FeedConsumer::from_now(a);
    isolate(&cluster, "a");
    put(a, "names", "alone", &[], 1).expect(201);
    put(a, "names", "both", &[], 1).expect(201);
    consumer.catch_up(a, "table=names");
    move_home(c, "orders", &json!({"region": "b", "kind": "unplanned"})).expect(200);
    wait_serving(c, "orders");
    put(b, "names", "both?w=2", &[], 2).expect(201);

    let mut events = FeedEvents::open(c, &format!("table=names&since={}", consumer.position), "");
    assert_eq!(events.keys(1), ["both"]);
    assert_eq!(consumer.catch_up(b, "table=names"), ["names/both"]);
    assert_eq!(json!(consumer.items), json!({"names/alone": 1, "names/both": 2}));
    // Both positions remember the stranded changes.
    for position in [&consumer.position, &events.id] {
        let orders = b.call("GET", &format!("/v1/changes?table=orders&since={position}"), None);
        assert_refused(&orders, 410, "position_expired", "not_applied");
    }

    reconnect(&cluster, "a");
    assert_eq!(events.keys(2), ["alone", "both"]);
    eventually("the first write is in the copy again", || {
        consumer.catch_up(b, "table=names");
        json!(consumer.items) == json!({"names/alone": 1, "names/both": 1})
    });
}
