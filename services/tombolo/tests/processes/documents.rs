//! Documents merge field by field across cut links, restarts, collection and homes.

use std::time::Duration;

use serde_json::{Value, json};

use crate::support::{Distance, LocalCluster, LocalRegion, eventually, item, led_by};

fn define(cluster: &LocalCluster, strategy: &Value) {
    let fields = json!({
        "/views": {"type": "counter"}, "/tags": {"type": "set"}, "/lines/*/qty": {"type": "counter"},
        "/price": {"type": "register", "resolver": "max"},
    });
    let definition = json!({"type": "document", "fields": fields, "strategy": strategy});
    let defined = cluster.at("a").define_as("docs", &definition);
    assert_eq!(defined["fields"], fields);
    cluster.converge();
}

#[track_caller]
fn patch(region: &LocalRegion, operations: &Value) {
    region.call("PATCH", &item("docs", "k"), Some(operations)).expect(200);
}

/// Asserts every region's value and open conflicts, by path and lost value. Returns the conflicts.
#[track_caller]
fn assert_shown(cluster: &LocalCluster, value: &Value, lost: &Value) -> Vec<Value> {
    cluster.converge();
    let listed = cluster.all().map(|region| {
        assert_eq!(region.call("GET", &item("docs", "k"), None).body["value"], *value);
        let listed = region.get("/v1/conflicts?state=open");
        listed["conflicts"].as_array().unwrap().clone()
    });
    assert!(listed.iter().all(|it| *it == listed[0]), "{listed:?}");
    let [listed, ..] = listed;
    let by_path =
        listed.iter().map(|it| (it["path"].as_str().unwrap(), it["lost"]["value"].clone()));
    assert_eq!(by_path.collect::<Value>(), *lost);
    listed
}

fn settle(region: &LocalRegion, conflicts: &[Value], path: &str, action: &str) {
    let id = conflicts.iter().find(|it| it["path"] == path).unwrap()["id"].as_str().unwrap();
    let target = format!("/v1/conflicts/{id}/{action}");
    let key = [("Idempotency-Key", action)];
    assert_eq!(region.client().send("POST", &target, &key, b"").unwrap().expect(200)["path"], path);
}

#[test]
fn concurrent_edits_merge_and_survive_a_kill() {
    let mut cluster = LocalCluster::start();
    define(&cluster, &json!({"mode": "multi_leader"}));
    let [a, _, c] = cluster.all();
    a.put(
        "docs",
        "k",
        json!({"name": "Ann", "city": "Oslo", "price": 5, "tags": ["x"], "none": null}),
    );
    cluster.converge();
    cluster.control_links_of("c", "pause");
    a.put(
        "docs",
        "k",
        json!({"name": "Anna", "city": "Oslo", "price": 9, "tags": [], "none": null}),
    );
    c.put(
        "docs",
        "k",
        json!({"name": "Ann", "city": "Rome", "price": 7, "tags": ["x", "y"], "none": null}),
    );
    for region in [a, c] {
        patch(region, &json!({"increment": {"/views": 2, "/lines/a~1b/qty": 1}}));
    }
    cluster.control_links_of("c", "resume");
    let merged = json!({
        "name": "Anna", "city": "Rome", "price": 9, "tags": ["y"], "none": null, "views": 4,
        "lines": {"a/b": {"qty": 2}},
    });
    assert_shown(&cluster, &merged, &json!({"/price": 7}));
    cluster.at_mut("a").crash_and_start();
    cluster.at_mut("b").restart();
    assert_shown(&cluster, &merged, &json!({"/price": 7}));
}

#[test]
fn a_deletion_hides_concurrent_edits_and_each_is_restored_alone() {
    let cluster = LocalCluster::start_with(Distance::None, &|settings| {
        settings.items.removals_forgotten_every = Duration::from_millis(100);
    });
    define(&cluster, &json!({"mode": "multi_leader"}));
    let [a, b, c] = cluster.all();
    a.put("docs", "k", json!({"name": "Ann", "home": {"city": "Oslo"}}));
    cluster.converge();
    cluster.control_links_of("c", "pause");
    a.call("DELETE", &item("docs", "k"), None).expect(204);
    patch(c, &json!({"merge": {"home": {"zip": 7}}, "increment": {"/views": 3}}));
    cluster.control_links_of("c", "resume");
    let hidden = json!({"/home/zip": 7, "/views": 3});
    let conflicts = assert_shown(&cluster, &Value::Null, &hidden);

    settle(b, &conflicts, "/home/zip", "restore");
    assert_shown(&cluster, &json!({"home": {"zip": 7}}), &json!({"/views": 3}));
    settle(c, &conflicts, "/home/zip", "undo");
    assert_shown(&cluster, &Value::Null, &hidden);
    a.put("docs", "k", json!({"name": "Bo"}));
    assert_shown(&cluster, &json!({"name": "Bo"}), &hidden);
}

#[test]
fn two_writes_to_an_expired_document_merge() {
    let cluster = LocalCluster::start();
    define(&cluster, &json!({"mode": "multi_leader"}));
    let [a, _, c] = cluster.all();
    let target = item("docs", "k");
    a.call("PUT", &format!("{target}?ttl_ms=1"), Some(&json!({"old": 1, "views": 5}))).expect(201);
    cluster.converge();
    eventually("the item expires", || {
        [a, c].iter().all(|it| it.call("GET", &target, None).status == 404)
    });
    cluster.control_links_of("c", "pause");
    patch(a, &json!({"merge": {"a": 1}}));
    patch(c, &json!({"merge": {"c": 1}}));
    cluster.control_links_of("c", "resume");
    assert_shown(&cluster, &json!({"a": 1, "c": 1}), &json!({}));
}

#[test]
fn a_home_takes_forwarded_patches_and_settlements() {
    let cluster = LocalCluster::start();
    define(&cluster, &led_by("a", "semi_sync"));
    let [_, b, c] = cluster.all();
    patch(b, &json!({"merge": {"price": 9}, "increment": {"/views": 2}}));
    patch(c, &json!({"merge": {"price": 3}, "increment": {"/views": 5}}));
    let refused = c.call("PATCH", &item("docs", "k"), Some(&json!({"increment": {"/price": 1}})));
    assert_eq!(refused.expect(422)["code"], "wrong_type_operation");
    let value = json!({"price": 9, "views": 7});
    let conflicts = assert_shown(&cluster, &value, &json!({"/price": 3}));
    settle(b, &conflicts, "/price", "dismiss");
    assert_shown(&cluster, &value, &json!({}));
}

#[test]
fn a_claimed_document_is_created_once_and_then_merges() {
    let cluster = LocalCluster::start();
    define(&cluster, &json!({"mode": "multi_leader"}));
    let claim = |region: &LocalRegion, body: &str| {
        let target = format!("{}?scope=global", item("docs", "k"));
        region.client().send("PUT", &target, &[("If-None-Match", "*")], body.as_bytes()).unwrap()
    };
    let [a, b, c] = cluster.all();
    claim(b, r#"{"owner":"b","views":1}"#).expect(201);
    claim(c, r#"{"rival":"c"}"#).expect(412);
    cluster.converge();
    patch(a, &json!({"increment": {"/views": 1}}));
    assert_shown(&cluster, &json!({"owner": "b", "views": 2}), &json!({}));
}
