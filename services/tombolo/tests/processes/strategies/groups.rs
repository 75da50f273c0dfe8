//! The tables of a group move together, and a failover keeps or voids a transaction over them as a whole.

use serde_json::{Value, json};

use super::failover::move_home;
use super::{assert_refused, home, isolate, put, reconnect, wait_serving};
use crate::agreement::wait_for_voters;
use crate::support::{
    CliRun, HttpReply, LocalCluster, LocalRegion, eventually, home_at, item, led_by,
};

const TABLES: [(&str, &str); 2] = [("orders", "register"), ("stock", "counter")];

fn in_shop(mut strategy: Value) -> Value {
    strategy["group"] = json!("shop");
    strategy
}

fn define_shop(region: &LocalRegion, strategy: &Value) {
    for (table, data_type) in TABLES {
        assert_eq!(region.define_with(table, data_type, strategy)["strategy"]["group"], "shop");
    }
}

fn alter(region: &LocalRegion, table: &str, strategy: &Value) -> HttpReply {
    region.call("PATCH", &format!("/v1/tables/{table}"), Some(&json!({"strategy": strategy})))
}

/// Returns the home and the epoch of the group, after checking that one view shows them for all its tables.
#[track_caller]
fn reign(region: &LocalRegion) -> (String, u64) {
    let listed = region.get("/v1/tables");
    let tables = listed["tables"].as_array().unwrap().iter();
    let tables = tables.filter(|table| table["strategy"]["group"] == "shop");
    let mut reigns: Vec<_> =
        tables.map(|it| [&it["strategy"], &it["epoch"], &it["deposed"]]).collect();
    reigns.dedup();
    let [[strategy, epoch, _]] = reigns[..] else { panic!("{listed}") };
    (strategy["home"].as_str().unwrap().to_owned(), epoch.as_u64().unwrap())
}

/// Writes the order `key` and takes two from the stock. The key is also the idempotency key.
fn check_out(region: &LocalRegion, key: &str, query: &str) -> HttpReply {
    let body = json!({"writes": [
        {"table": "orders", "key": key, "put": "paid", "if_none_match": "*", "ttl_ms": 3_600_000},
        {"table": "stock", "key": "tea", "patch": {"increment": -2}},
    ]});
    let path = format!("/v1/transactions{query}");
    let headers = [("Idempotency-Key", key)];
    region.client().send("POST", &path, &headers, body.to_string().as_bytes()).unwrap()
}

#[test]
fn a_move_of_one_table_moves_its_group_and_new_tables_join_the_reign() {
    let cluster = LocalCluster::start();
    let [a, b, c] = cluster.all();
    let first = in_shop(home_at("a", "semi_sync"));
    define_shop(c, &first);
    let moved = move_home(c, "stock", &json!({"region": "b"})).expect(200);
    assert_eq!(
        json!([moved["group"], moved["group_tables"]]),
        json!(["shop", ["orders", "stock"]])
    );
    assert_eq!(reign(c), ("b".to_owned(), 2));
    check_out(a, "1", "").expect(200);

    // An application names the first home for ever, also for a table that it adds later.
    let create = |table: &str, strategy: &Value| {
        let body = json!({"type": "register", "strategy": strategy});
        a.call("PUT", &format!("/v1/tables/{table}"), Some(&body))
    };
    create("orders", &first).expect(200);
    assert_eq!(create("refunds", &first).expect(201)["strategy"]["home"], "b");
    create("refunds", &first).expect(200);
    let refused = create("notes", &in_shop(home_at("b", "async")));
    assert_refused(&refused, 422, "strategy_mismatch", "not_applied");
    assert!(refused.text().contains("has `acks` semi_sync"), "{}", refused.text());

    // The epoch of `users` is ahead of the group's.
    a.define_with("users", "register", &home_at("a", "semi_sync"));
    let joining = json!({"mode": "leader_follower", "group": "shop"});
    assert_refused(&alter(a, "users", &joining), 422, "strategy_mismatch", "not_applied");
    for to in ["c", "a", "b"] {
        move_home(a, "users", &json!({"region": to})).expect(200);
    }
    put(a, "users", "ann", &[], 1).expect(201);
    alter(c, "users", &joining).expect(200);
    assert_eq!(reign(c), ("b".to_owned(), 5));
    let both = json!({"writes": [
        {"table": "refunds", "key": "ann", "put": 2}, {"table": "users", "key": "ann", "put": 2},
    ]});
    c.call("POST", "/v1/transactions", Some(&both)).expect(200);

    for leaving in [json!({"mode": "leader_follower", "group": null}), json!({"mode": "quorum"})] {
        assert_refused(&alter(b, "users", &leaving), 422, "strategy_mismatch", "not_applied");
    }
    alter(b, "users", &led_by("c", "sync")).expect(200);
    a.send_admin("POST", "/v1/failover", Some(&json!({"from": "c", "to": "a"}))).expect(200);
    cluster.converge();
    for region in cluster.all() {
        assert_eq!((reign(region), region.value("users", "ann")), (("a".to_owned(), 7), json!(2)));
    }
}

#[test]
fn a_group_outlives_its_killed_home_and_a_restart_of_the_next_one() {
    let mut cluster = LocalCluster::start();
    wait_for_voters(cluster.at("a"), &["a", "b", "c"]);
    let strategy = led_by("a", "semi_sync");
    define_shop(cluster.at("a"), &in_shop(strategy));
    let commit = |region: &LocalRegion, key: &str| {
        eventually("the checkout commits", || {
            reign(region);
            check_out(region, key, "?timeout_ms=500").status == 200
        });
    };
    commit(cluster.at("c"), "1");
    cluster.at_mut("a").kill();
    commit(cluster.at("c"), "2");
    let (next, epoch) = reign(cluster.at("c"));
    assert_ne!(next, "a");
    // A home that restarts while a member is away begins a new epoch.
    cluster.at_mut(&next).crash_and_start();
    commit(cluster.at("c"), "3");
    assert!(reign(cluster.at("c")).1 > epoch);
    cluster.at_mut("a").start_and_catch_up();
    cluster.converge();
    for region in cluster.all() {
        reign(region);
        assert_eq!(["1", "2", "3"].map(|key| region.value("orders", key)), ["paid"; 3]);
        assert_eq!(region.value("stock", "tea"), -6);
    }
}

/// Returns the stranded writes of the group, after checking that they are one change.
fn stranded(region: &LocalRegion) -> (Value, String) {
    let writes = TABLES.map(|(table, _)| home(region, table)["stranded"][0].clone());
    assert_eq!(writes[0]["change"], writes[1]["change"]);
    let listed = writes.iter().map(|it| json!([it["key"], it["void"], it["method"], it["value"]]));
    (listed.collect(), writes[0]["change"].as_str().unwrap().to_owned())
}

#[test]
fn an_unconfirmed_transaction_is_void_in_all_its_tables_and_can_be_replayed() {
    let mut cluster = LocalCluster::start();
    let [a, _, c] = cluster.all();
    define_shop(a, &in_shop(home_at("a", "semi_sync")));
    wait_serving(a, "orders");
    check_out(a, "kept", "").expect(200);
    isolate(&cluster, "a");
    let unconfirmed = check_out(a, "lost", "?timeout_ms=100");
    assert_refused(&unconfirmed, 504, "write_concern_unmet", "applied_locally");
    move_home(c, "orders", &json!({"region": "b", "kind": "unplanned"})).expect(200);
    reconnect(&cluster, "a");
    cluster.converge();
    cluster.at_mut("a").kill();
    cluster.at_mut("a").start_and_catch_up();
    for region in cluster.all() {
        region.call("GET", &item("orders", "lost"), None).expect(404);
        assert_eq!(region.value("stock", "tea"), -2);
        let expected =
            json!([["lost", true, "PUT", "paid"], ["tea", true, "PATCH", {"increment": -2}]]);
        assert_eq!(stranded(region).0, expected);
    }
    let b = cluster.at("b");
    CliRun::at(b, &["failover", "stock", "--restore", &stranded(b).1]).expect(0);
    let order = b.get(&item("orders", "lost"));
    assert!(order["expires_at"].is_string(), "{order}");
    assert_eq!(b.value("stock", "tea"), -4);
}

#[test]
fn a_transaction_that_is_listed_in_part_is_not_restored() {
    let cluster = LocalCluster::start();
    let [a, b, c] = cluster.all();
    define_shop(a, &in_shop(home_at("a", "semi_sync")));
    wait_serving(a, "orders");
    isolate(&cluster, "a");
    // The report of `orders` has room for ten of these transactions, and a part of the next.
    for nth in 0..11 {
        let orders =
            (0..999).map(|at| json!({"table": "orders", "key": format!("{nth}-{at}"), "put": 1}));
        let stock = json!({"table": "stock", "key": "tea", "patch": {"increment": -999}});
        let body = json!({"writes": orders.chain([stock]).collect::<Vec<_>>()});
        a.call("POST", "/v1/transactions?timeout_ms=1", Some(&body)).expect(504);
    }
    move_home(c, "orders", &json!({"region": "b", "kind": "unplanned"})).expect(200);
    reconnect(&cluster, "a");
    cluster.converge();
    let listed = home(b, "stock")["stranded"].clone();
    let restore = |nth: usize| {
        assert_eq!(listed[nth]["change_writes"], 1_000);
        CliRun::at(b, &["failover", "stock", "--restore", listed[nth]["change"].as_str().unwrap()])
    };
    let refused = restore(10);
    assert!(refused.errors.contains("has 1000 void writes, but only 11 are listed"), "{refused:?}");
    restore(0).expect(0);
    assert_eq!((b.value("stock", "tea"), b.value("orders", "0-998")), (json!(-999), json!(1)));
}

#[test]
fn a_forced_failover_merges_a_transaction_in_all_its_tables() {
    let cluster = LocalCluster::start();
    let [a, b, c] = cluster.all();
    define_shop(a, &in_shop(home_at("a", "semi_sync")));
    wait_serving(a, "orders");
    isolate(&cluster, "a");
    check_out(a, "late", "?timeout_ms=100").expect(504);
    move_home(c, "stock", &json!({"region": "b", "kind": "unplanned", "force": true})).expect(200);
    assert_eq!(reign(c), ("b".to_owned(), 2));
    reconnect(&cluster, "a");
    cluster.converge();
    assert_eq!((b.value("orders", "late"), b.value("stock", "tea")), (json!("paid"), json!(-2)));
    let expected =
        json!([["late", false, "PUT", "paid"], ["tea", false, "PATCH", {"increment": -2}]]);
    assert_eq!(stranded(b).0, expected);
}
