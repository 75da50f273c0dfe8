//! The version of a void write matches no condition, also once the collection horizon has passed it.

use std::time::Duration;

use serde_json::{Value, json};

use super::failover::move_home;
use super::{get, isolate, reconnect, wait_serving};
use crate::support::{Distance, HttpReply, LocalCluster, LocalRegion, eventually, home_at, item};

/// Each table, with a committed value and one that becomes void.
fn tables() -> [(&'static str, Value, [Value; 2]); 5] {
    let register = |resolver| json!({"type": "register", "resolver": resolver});
    [
        ("latest", register("last_write_wins"), [json!(100), json!(200)]),
        ("siblings", register("siblings"), [json!(100), json!(200)]),
        ("flags", json!({"type": "flag"}), [json!(true), json!(false)]),
        ("tags", json!({"type": "set"}), [json!(["old"]), json!(["new"])]),
        ("people", json!({"type": "document"}), [json!({"age": 1}), json!({"age": 2})]),
    ]
}

fn version(region: &LocalRegion, table: &str) -> String {
    get(region, table, "k").header("etag").unwrap().to_owned()
}

fn put_on(
    region: &LocalRegion,
    table: &str,
    target: &str,
    version: &str,
    value: &Value,
) -> HttpReply {
    let headers = [("Content-Type", "application/json"), ("If-Match", version)];
    let body = value.to_string();
    region.client().send("PUT", &item(table, target), &headers, body.as_bytes()).unwrap()
}

#[test]
fn a_void_version_never_matches_and_the_one_before_it_does() {
    let cluster = LocalCluster::start_with(Distance::None, &|settings| {
        settings.items.removals_forgotten_every = Duration::from_millis(100);
    });
    let [a, b, c] = cluster.all();
    for (table, mut definition, [committed, _]) in tables() {
        definition["strategy"] = home_at("a", "semi_sync");
        definition["strategy"]["group"] = json!("all");
        a.define_as(table, &definition);
        wait_serving(a, table);
        a.call("PUT", &item(table, "k?w=3"), Some(&committed)).expect(201);
    }
    isolate(&cluster, "a");
    let versions = tables().map(|(table, _, [_, void])| {
        let before = version(a, table);
        put_on(a, table, "k?timeout_ms=50", &before, &void).expect(504);
        (before, version(a, table))
    });
    move_home(c, "latest", &json!({"region": "b", "kind": "unplanned"})).expect(200);
    // Only the deposed home has these writes.
    for ((table, _, [_, value]), (_, void)) in tables().iter().zip(&versions) {
        assert_eq!(put_on(b, table, "k?wait_ms=0", void, value).status, 412, "{table}");
    }

    reconnect(&cluster, "a");
    cluster.converge();
    // The change that announces a horizon lies beyond it.
    eventually("the horizon passes the void writes", || {
        b.metric("tombolo_uncollected_changes") < 1.5
    });
    for ((table, _, [committed, value]), (before, void)) in tables().iter().zip(&versions) {
        assert_eq!(put_on(c, table, "k", void, value).status, 412, "{table}");
        let read = b.client().send("GET", &item(table, "k"), &[("If-Match", void)], b"").unwrap();
        assert_eq!(read.status, 412, "{table}");
        let transaction = json!({"writes": [
            {"table": table, "key": "k", "check": true, "if_match": void.trim_matches('"')},
            {"table": "latest", "key": "other", "put": 1},
        ]});
        assert_eq!(c.call("POST", "/v1/transactions", Some(&transaction)).status, 412, "{table}");
        assert_eq!(&b.value(table, "k"), committed);
        assert_eq!(put_on(c, table, "k", before, value).status, 200, "{table}");
    }
}
