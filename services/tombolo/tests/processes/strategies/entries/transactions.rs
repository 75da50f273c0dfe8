//! A transaction takes effect as a whole, once, and a refusal names its entry.

use serde_json::{Value, json};

use super::{add, check, define_bank, if_absent, if_match, post, put, refusal, writes};
use crate::strategies::failover::move_home;
use crate::strategies::{assert_refused, home, isolate, reconnect, wait_serving};
use crate::support::{HttpReply, LocalCluster, LocalRegion, column, eventually, home_at};

fn transact(region: &LocalRegion, entries: impl IntoIterator<Item = Value>) -> HttpReply {
    post(region, "transactions", None, &writes(entries))
}

fn transfer(name: &str, amount: i64) -> Value {
    let record = if_absent(put("transfers", name, amount));
    writes([add("accounts", "ann", -amount), add("accounts", "bob", amount), record])
}

fn balances(region: &LocalRegion) -> Value {
    json!([region.value("accounts", "ann"), region.value("accounts", "bob")])
}

#[test]
fn a_refusal_names_its_entry_and_writes_nothing_under_every_strategy() {
    let cluster = LocalCluster::start();
    let [a, b, _] = cluster.all();
    let strategies = [
        ("plain", json!({"mode": "multi_leader"})),
        ("quorum", json!({"mode": "quorum"})),
        ("homed", home_at("a", "sync")),
    ];
    for (t, strategy) in &strategies {
        a.define_with(t, "register", strategy);
    }
    for (t, _) in strategies {
        let first = transact(b, [put(t, "k", 1), if_absent(check(t, "m"))]).expect(200);
        let version = &first["results"][0]["version"];
        assert_eq!(column(&first["results"], "version"), json!([version, null]));
        let other = if t == "plain" { "homed" } else { "plain" };
        let refused = [
            (if_absent(check(t, "k")), 412, "version_mismatch"),
            (if_match(put(t, "m", 2), version), 412, "version_mismatch"),
            (check(t, "new"), 422, "duplicate_key"),
            (put("unknown", "k", 2), 404, "no_such_table"),
            (put(other, "k", 2), 422, "strategy_mismatch"),
        ];
        for (entry, status, code) in refused {
            for first in [put(t, "new", 2), check(t, "new")] {
                let reply = transact(b, [first, entry.clone()]);
                assert_eq!(refusal(&reply), json!([status, code, 1]), "{entry}");
            }
        }
        for alone in [put(t, "k", 2), check(t, "k")] {
            let reply = transact(b, [if_absent(alone)]);
            assert_eq!(refusal(&reply), json!([412, "version_mismatch", 0]));
        }
        let checked = transact(b, [if_match(check(t, "k"), version), check(t, "new")]).expect(200);
        assert_eq!(column(&checked["results"], "version"), json!([version, null]));
    }
}

#[test]
fn tables_without_a_home_share_a_transaction_if_their_epochs_are_equal() {
    let cluster = LocalCluster::start();
    let a = cluster.at("a");
    a.define("plain", "register");
    for table in ["p", "q"] {
        a.define_with(table, "register", &home_at("a", "async"));
        wait_serving(a, table);
    }
    let mismatch = json!([422, "strategy_mismatch", 1]);
    assert_eq!(refusal(&transact(a, [put("p", "k", 0), put("q", "k", 0)])), mismatch);
    for (value, mode) in [(1, "quorum"), (2, "multi_leader")] {
        for table in ["p", "q"] {
            let change = json!({"strategy": {"mode": mode}});
            a.call("PATCH", &format!("/v1/tables/{table}"), Some(&change)).expect(200);
        }
        transact(a, [put("p", "k", value), put("q", "k", value)]).expect(200);
        assert_eq!([a.value("p", "k"), a.value("q", "k")], [value, value]);
    }
    assert_eq!(refusal(&transact(a, [put("p", "k", 3), put("plain", "k", 3)])), mismatch);
}

#[test]
fn a_failover_voids_a_transfer_in_all_its_tables_and_its_repetition_counts_once() {
    let mut cluster = LocalCluster::start();
    define_bank(&cluster);
    let [a, b, c] = cluster.all();
    let kept = post(c, "transactions", Some("1"), &transfer("t1", 5)).expect(200);

    isolate(&cluster, "a");
    let quick = "transactions?timeout_ms=200";
    let unconfirmed = post(a, quick, Some("2"), &transfer("t2", 7));
    assert_refused(&unconfirmed, 504, "write_concern_unmet", "applied_locally");
    // Neither a refusal nor a check may rest on the unconfirmed transfer.
    for body in [transfer("t2", 1), writes([check("transfers", "t2")])] {
        assert_refused(&post(a, quick, None, &body), 503, "home_unavailable", "not_applied");
    }
    move_home(c, "accounts", &json!({"region": "b", "kind": "unplanned"})).expect(200);
    reconnect(&cluster, "a");
    cluster.converge();
    assert_eq!((balances(a), a.value("transfers", "t2")), (json!([-5, 5]), Value::Null));
    let void = column(&home(b, "accounts")["stranded"], "value");
    assert_eq!(void, json!([{"increment": -7}, {"increment": 7}]));

    post(a, "transactions", Some("2"), &transfer("t2", 7)).expect(200);
    cluster.at_mut("b").crash_and_start();
    let [a, b, _] = cluster.all();
    wait_serving(b, "accounts");
    post(b, "transactions", Some("2"), &transfer("t2", 7)).expect(200);
    assert_eq!(post(b, "transactions", Some("1"), &transfer("t1", 5)).expect(200), kept);
    cluster.converge();
    assert_eq!(balances(a), json!([-12, 12]));
}

#[test]
fn a_void_transaction_is_not_confirmed_because_its_first_table_was_dropped() {
    let cluster = LocalCluster::start();
    define_bank(&cluster);
    let [a, _, c] = cluster.all();
    isolate(&cluster, "a");
    let mut client = a.client();
    let pending = std::thread::spawn(move || {
        client.call("POST", "/v1/transactions?timeout_ms=6000", Some(&transfer("t1", 5))).unwrap()
    });
    eventually("the home has written it", || a.value("transfers", "t1") == 5);
    move_home(c, "accounts", &json!({"region": "b", "kind": "unplanned"})).expect(200);
    // The drop is agreed at once, and waits only for the confirmation of `a`.
    let mut client = c.client();
    let dropped = std::thread::spawn(move || client.call("DELETE", "/v1/tables/accounts", None));
    eventually("it is dropped", || c.call("GET", "/v1/tables/accounts", None).status == 404);
    reconnect(&cluster, "a");
    // The confirmation of `a` may come too late for the answer.
    let dropped = dropped.join().unwrap().unwrap();
    assert!(dropped.status == 204 || dropped.body["code"] == "definition_pending", "{dropped:?}");
    assert_refused(&pending.join().unwrap(), 504, "write_concern_unmet", "applied_locally");
    cluster.converge();
    assert_eq!(a.value("transfers", "t1"), Value::Null);
}

#[test]
fn checks_rule_out_write_skew_at_a_home() {
    let cluster = LocalCluster::start();
    define_bank(&cluster);
    let [_, b, c] = cluster.all();
    let table = "transfers";
    for round in 0..10 {
        let [x, y] = ["x", "y"].map(|name| format!("{name}{round}"));
        let claims = [(b, &x, &y), (c, &y, &x)].map(|(region, own, other)| {
            let body = writes([if_absent(check(table, other)), put(table, own, round)]);
            let mut client = region.client();
            std::thread::spawn(move || {
                client.call("POST", "/v1/transactions", Some(&body)).unwrap()
            })
        });
        let mut statuses = claims.map(|claim| claim.join().unwrap().status);
        statuses.sort_unstable();
        assert_eq!(statuses, [200, 412]);
    }
}

#[test]
fn a_thousand_forwarded_entries_of_nearly_four_mebibytes_are_written_and_repeated() {
    let cluster = LocalCluster::start();
    define_bank(&cluster);
    let [_, b, c] = cluster.all();
    let value = "x".repeat(4_000);
    let body = writes((0..1_000).map(|nth| if_absent(put("transfers", &nth.to_string(), &*value))));
    let target = "transactions?timeout_ms=30000";
    let first = post(b, target, Some("1"), &body).expect(200);
    assert_eq!(first["results"].as_array().unwrap().len(), 1_000);
    assert_eq!(post(c, target, Some("1"), &body).expect(200), first);
}
