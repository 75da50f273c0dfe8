//! A failover voids the writes that a `semi_sync` home could not confirm, so each request has one winner.

use serde_json::{Value, json};

use super::failover::move_home;
use super::{assert_refused, home, isolate, reconnect, wait_serving};
use crate::support::{
    CliRun, FeedConsumer, HttpReply, LocalCluster, LocalRegion, eventually, home_at, item,
};

const TABLES: [(&str, &str, &str); 3] = [
    ("names", "register", "first_write_wins"),
    ("hits", "counter", "merge"),
    ("tags", "set", "add_wins"),
];

/// Sends a write whose idempotency key is `key`.
fn send(
    region: &LocalRegion,
    (method, table, key): (&str, &str, &str),
    query: &str,
    body: &Value,
) -> HttpReply {
    let headers = [("Idempotency-Key", key), ("If-None-Match", "*")];
    let headers = &headers[..if method == "PUT" { 2 } else { 1 }];
    let path = item(table, "k") + query;
    region.client().send(method, &path, headers, body.to_string().as_bytes()).unwrap()
}

fn listed(region: &LocalRegion, table: &str) -> Value {
    let report = home(region, table);
    let writes = report["stranded"].as_array().unwrap().iter();
    writes.map(|it| json!([it["key"], it["void"], it["method"], it["value"]])).collect()
}

#[test]
fn unconfirmed_writes_are_void_listed_and_decided_afresh() {
    let mut cluster = LocalCluster::start();
    let [a, b, c] = cluster.all();
    for (table, data_type, resolver) in TABLES {
        let body =
            json!({"type": data_type, "resolver": resolver, "strategy": home_at("a", "semi_sync")});
        a.define_as(table, &body);
        wait_serving(a, table);
    }
    a.define("plain", "register");
    send(a, ("PATCH", "tags", "first"), "", &json!({"add": ["kept"]})).expect(200);
    isolate(&cluster, "a");
    let unconfirmed = [
        (("PUT", "names", "alice"), json!("alice")),
        (("PATCH", "hits", "order"), json!({"increment": 5})),
        (("PATCH", "tags", "swap"), json!({"add": ["new"], "remove": ["kept"]})),
    ];
    for (request, body) in &unconfirmed {
        let reply = send(a, *request, "?timeout_ms=100", body);
        assert_refused(&reply, 504, "write_concern_unmet", "applied_locally");
    }
    a.put("plain", "k", "stays");
    for (table, ..) in TABLES {
        move_home(c, table, &json!({"region": "b", "kind": "unplanned"})).expect(200);
    }
    let [alice, order, _] = &unconfirmed;
    send(b, ("PUT", "names", "bob"), "", &json!("bob")).expect(201);
    assert_eq!(send(b, order.0, "", &order.1).expect(200)["value"], 5);

    reconnect(&cluster, "a");
    cluster.converge();
    assert_eq!(send(c, alice.0, "", &alice.1).status, 412);
    assert_eq!(send(c, order.0, "", &order.1).expect(200)["value"], 5);
    eventually("the void writes are counted", || a.metric("tombolo_void_writes_total") > 2.5);
    cluster.at_mut("a").kill();
    cluster.at_mut("a").start_and_catch_up();
    for region in cluster.all() {
        let values = ["names", "hits", "tags", "plain"].map(|table| region.value(table, "k"));
        assert_eq!(json!(values), json!(["bob", 5, ["kept"], "stays"]));
        assert_eq!(region.get("/v1/conflicts")["conflicts"], json!([]));
        for ((method, table, _), body) in &unconfirmed {
            assert_eq!(listed(region, table), json!([["k", true, method, body]]));
        }
    }
    let b = cluster.at("b");
    let change = home(b, "tags")["stranded"][0]["change"].as_str().unwrap().to_owned();
    let restore = |change| CliRun::at(b, &["failover", "tags", "--restore", change]);
    restore("none").expect(2);
    assert_eq!(restore(&change).expect(0).out, "k restored\n");
    assert_eq!(b.value("tags", "k"), json!(["new"]));
}

#[test]
fn a_follower_that_forgot_the_failover_confirms_nothing_for_the_former_home() {
    let mut cluster = LocalCluster::start();
    cluster.at("a").define_with("hits", "counter", &home_at("a", "semi_sync"));
    cluster.at("a").define_with("views", "counter", &home_at("a", "async"));
    wait_serving(cluster.at("a"), "hits");
    wait_serving(cluster.at("a"), "views");
    isolate(&cluster, "a");
    move_home(cluster.at("c"), "hits", &json!({"region": "b", "kind": "unplanned"})).expect(200);
    cluster.at_mut("b").kill();
    cluster.at_mut("c").kill_and_wipe();
    cluster.at("a").control_link("c", "resume");
    cluster.at_mut("c").start();

    let a = cluster.at("a");
    let order = ("PATCH", "hits", "order");
    let one = json!({"increment": 1});
    a.wait_link("c", "up");
    let reply = send(a, order, "?timeout_ms=1000", &one);
    assert_refused(&reply, 504, "write_concern_unmet", "applied_locally");
    assert!(reply.text().contains("c: it has restarted"), "{}", reply.text());
    let bounded = item("hits", "k") + "?consistency=bounded&max_staleness_ms=1000";
    a.call("GET", &bounded, None).expect(503);
    // No failover voids the write of an `async` table, so any copy counts.
    send(a, ("PATCH", "views", "view"), "?w=2", &one).expect(200);

    a.control_link("b", "resume");
    cluster.at_mut("b").start();
    let a = cluster.at("a");
    eventually("the repetition is decided afresh", || send(a, order, "", &one).status == 200);
    cluster.converge();
    assert_eq!(a.value("hits", "k"), 1);
    assert_eq!(listed(a, "hits"), json!([["k", true, "PATCH", one]]));
}

#[test]
fn the_feed_takes_a_void_write_back_in_every_region() {
    let mut cluster = LocalCluster::start();
    let [a, _, c] = cluster.all();
    a.define_with("hits", "counter", &home_at("a", "semi_sync"));
    wait_serving(a, "hits");
    let mut consumer = FeedConsumer::from_now(a);
    a.increment("hits", "k", 1);
    isolate(&cluster, "a");
    send(a, ("PATCH", "hits", "order"), "?timeout_ms=100", &json!({"increment": 5})).expect(504);
    consumer.catch_up(a, "");
    assert_eq!(consumer.items["hits/k"], 6);
    move_home(c, "hits", &json!({"region": "b", "kind": "unplanned"})).expect(200);
    reconnect(&cluster, "a");
    let converged = cluster.converge();
    assert_eq!(consumer.catch_up(c, ""), ["hits/k"; 3]);
    assert_eq!(consumer.items["hits/k"], 1);

    // A replay rolls the write back again, and announces nothing more.
    cluster.at_mut("a").kill();
    cluster.at_mut("a").start_and_catch_up();
    cluster.at("b").increment("hits", "later", 1);
    assert_eq!(cluster.converge().replicas("a"), converged.replicas("a"));
    assert_eq!(consumer.catch_up(cluster.at("a"), ""), ["hits/later"]);
}

#[test]
fn a_restored_write_clears_the_deadline_again() {
    let cluster = LocalCluster::start();
    let [a, b, c] = cluster.all();
    a.define_with("users", "document", &home_at("a", "semi_sync"));
    wait_serving(a, "users");
    let ann = item("users", "ann");
    a.call("PUT", &format!("{ann}?ttl_ms=3600000"), Some(&json!({"paid": false}))).expect(201);
    isolate(&cluster, "a");
    a.call("PUT", &format!("{ann}?timeout_ms=100"), Some(&json!({"paid": true}))).expect(504);
    move_home(c, "users", &json!({"region": "b", "kind": "unplanned"})).expect(200);
    reconnect(&cluster, "a");
    cluster.converge();
    let void = home(b, "users")["stranded"][0].clone();
    CliRun::at(b, &["failover", "users", "--restore", void["change"].as_str().unwrap()]).expect(0);
    let restored = b.get(&ann);
    assert_eq!(json!([restored["value"], restored["expires_at"]]), json!([{"paid": true}, null]));
}
