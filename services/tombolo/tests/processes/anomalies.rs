//! A write that counts twice, and content that expires too early, are reported. A double comes with its correction.

use serde_json::{Value, json};

use crate::support::{
    CliRun, Distance, HttpReply, LocalCluster, LocalRegion, RespClient, WAIT_TIMEOUT, escaped,
    eventually, item, listen_for_redis, until,
};

const KEY: &str = "ann/\"47 11\"";

/// Waits until the anomalies of `region` are those in `expected`, as their tables, keys and amounts.
#[track_caller]
pub(crate) fn await_anomalies(region: &LocalRegion, expected: &Value) -> Vec<Value> {
    until(WAIT_TIMEOUT, &format!("the anomalies are {expected}"), || {
        let mut items = region.get("/v1/region")["anomalies"]["items"].as_array().unwrap().clone();
        items.sort_by_key(|it| (it["table"].to_string(), it["key"].to_string()));
        let found: Value = items
            .iter()
            .map(|it| json!([it["table"], it["key"], it.get("fields").unwrap_or(&it["amount"])]))
            .collect();
        if found == *expected { Ok(items) } else { Err(found.to_string()) }
    })
}

fn send_keyed(region: &LocalRegion, method: &str, path: &str, body: &Value) {
    let headers = [("Idempotency-Key", "order-2")];
    let reply = region.client().send(method, path, &headers, body.to_string().as_bytes()).unwrap();
    assert!(matches!(reply.status, 200 | 201), "{}", reply.text());
}

fn correct(region: &LocalRegion, call: &Value) -> HttpReply {
    let headers = call["headers"].as_object().unwrap().iter();
    let headers: Vec<_> = headers.map(|(name, it)| (name.as_str(), it.as_str().unwrap())).collect();
    let [method, path] = ["method", "path"].map(|name| call[name].as_str().unwrap());
    region.client().send(method, path, &headers, call["body"].to_string().as_bytes()).unwrap()
}

fn corrections(anomalies: &[Value]) -> Vec<&Value> {
    anomalies.iter().flat_map(|it| it["corrections"].as_array().unwrap()).collect()
}

#[test]
fn attempts_in_three_regions_are_reported_with_calls_that_correct_them_once() {
    let mut cluster = LocalCluster::start();
    let a = cluster.at("a");
    let points = item("points", &escaped(KEY));
    a.define("points", "counter");
    a.define("stock", "bounded_counter");
    a.define_as("pages", &json!({"type": "document", "fields": {"/views": {"type": "counter"}}}));
    a.call("PATCH", &points, Some(&json!({"increment": 100}))).expect(200);
    CliRun::at(a, &["put", "stock", "tea", r#"{"value":90}"#]).expect(0);
    cluster.converge();
    for region in cluster.all() {
        let shares = || region.get(&item("stock", "tea"))["shares"].clone();
        eventually("the shares are even", || shares() == json!({"a": 30, "b": 30, "c": 30}));
    }

    cluster.control_links("pause");
    let add =
        |key: &str, by: i64| json!({"table": "points", "key": key, "patch": {"increment": by}});
    for region in cluster.all() {
        send_keyed(region, "PATCH", &points, &json!({"increment": 5}));
        send_keyed(region, "PATCH", &item("stock", "tea"), &json!({"decrement": 2}));
        send_keyed(region, "PATCH", &item("pages", "home"), &json!({"increment": {"/views": 3}}));
        send_keyed(
            region,
            "POST",
            "/v1/transactions",
            &json!({"writes": [add("t", 7), add("u", -7)]}),
        );
        send_keyed(region, "POST", "/v1/batch", &json!({"writes": [add("b", 4)]}));
        region.increment("points", "unkeyed", 1);
    }
    cluster.control_links("resume");
    cluster.converge();
    // Whether or not `b` has written its file by now, it must list the same afterwards.
    cluster.at_mut("b").crash_and_start();
    let expected = json!([
        ["pages", "home", {"/views": 6}],
        ["points", KEY, 10],
        ["points", "b", 8],
        ["points", "t", 14],
        ["points", "u", -14],
        ["stock", "tea", -4],
    ]);
    let reports = cluster.all().map(|region| await_anomalies(region, &expected));
    assert_eq!(cluster.at("a").get(&points)["value"], 115);
    let doctor = CliRun::at(cluster.at("a"), &["doctor"]);
    assert!(doctor.out.contains("6 anomalies have left wrong values"), "{doctor:?}");
    assert!(cluster.at("a").metric("tombolo_recent_anomalies") > 5.5);

    for (region, report) in cluster.all().into_iter().zip(&reports) {
        assert_eq!(corrections(report), corrections(&reports[0]));
        for call in corrections(report) {
            correct(region, call).expect(200);
        }
        cluster.converge();
    }
    cluster.at_mut("c").restart();
    let c = cluster.at("c");
    await_anomalies(c, &expected);
    assert_eq!(c.get(&points)["value"], 105);
    assert_eq!(json!(["b", "t", "u"].map(|key| c.value("points", key))), json!([4, 7, -7]));
    assert_eq!(c.value("stock", "tea"), 88);
    assert_eq!(c.value("pages", "home"), json!({"views": 3}));
}

#[test]
fn the_doubles_of_a_batch_are_reported_although_each_region_has_divided_it_in_its_own_way() {
    let cluster = LocalCluster::start();
    let [a, b, _] = cluster.all();
    a.define("points", "counter");
    cluster.control_links("pause");
    a.increment("points", "k", 100);
    // Only `b` writes the first entry, so it needs a new change for the second.
    let batch = json!({"writes": [
        {"table": "points", "key": "k", "patch": {"increment": 1}, "if_none_match": "*"},
        {"table": "points", "key": "k", "patch": {"increment": 2}},
        {"table": "points", "key": "l", "patch": {"increment": 3}},
    ]});
    for region in [a, b] {
        send_keyed(region, "POST", "/v1/batch", &batch);
    }
    cluster.control_links("resume");
    let expected = json!([["points", "k", 2], ["points", "l", 3]]);
    let reports = cluster.all().map(|region| await_anomalies(region, &expected));
    assert!(reports.iter().all(|report| corrections(report) == corrections(&reports[0])));
}

#[test]
fn a_doubled_edit_is_corrected_where_later_edits_have_moved_it() {
    let cluster = LocalCluster::start();
    let [a, b, c] = cluster.all();
    let note = item("notes", "k");
    let insert = |at: u32, text: &str| json!({"insert": {"at": at, "text": text}});
    a.define("notes", "text");
    a.put("notes", "k", "Dear !");
    cluster.converge();
    cluster.control_links_of("a", "pause");
    for region in [a, b] {
        send_keyed(region, "PATCH", &note, &insert(5, "Ann"));
    }
    cluster.control_links_of("a", "resume");
    cluster.converge();
    c.call("PATCH", &note, Some(&insert(0, "😀 "))).expect(200);
    cluster.converge();

    let reports = [a, b].map(|region| await_anomalies(region, &json!([["notes", "k", 3]])));
    let doctor = CliRun::at(c, &["doctor"]);
    assert!(doctor.out.contains("key k in notes"), "{doctor:?}");
    cluster.control_links_of("a", "pause");
    for (region, report) in [a, b].into_iter().zip(&reports) {
        correct(region, corrections(report)[0]).expect(200);
    }
    cluster.control_links_of("a", "resume");
    cluster.converge();
    assert_eq!(c.value("notes", "k"), "😀 Dear Ann!");
    assert!(corrections(&await_anomalies(c, &json!([["notes", "k", 0]]))).is_empty());
}

#[test]
fn content_that_expires_behind_a_cut_is_reported_where_it_was_extended() {
    let cluster = LocalCluster::start_with(Distance::None, &listen_for_redis);
    let [a, b, _] = cluster.all();
    let [mut redis_a, mut redis_b] = [a, b].map(RespClient::to);
    let add = |region: &LocalRegion, ttl_ms: u64, element: &str| {
        let path = format!("{}?ttl_ms={ttl_ms}", item("carts", "ann-4711"));
        let reply = region.call("PATCH", &path, Some(&json!({"add": [element]})));
        assert!(matches!(reply.status, 200 | 201), "{}", reply.text());
    };
    a.define("carts", "set");
    add(a, 600_000, "tea");
    assert_eq!(redis_a.ask("SADD cart tea; EXPIRE cart 600"), "1; 1");
    cluster.converge();

    cluster.control_links_of("b", "pause");
    add(a, 3_600_000, "mug");
    assert_eq!(redis_a.ask("EXPIRE cart 3600"), "1");
    // `b` brings its own deadlines forward, so that no step races with a clock.
    add(b, 1, "pen");
    assert_eq!(redis_b.ask("PEXPIRE cart 50"), "1");
    eventually("the carts expire", || {
        b.call("GET", &item("carts", "ann-4711"), None).status == 404
            && redis_b.ask("EXISTS cart") == "0"
    });
    add(b, 3_600_000, "jam");
    assert_eq!(redis_b.ask("SADD cart jam"), "1");
    cluster.control_links_of("b", "resume");
    cluster.converge();

    assert_eq!(a.value("carts", "ann-4711"), json!(["jam", "mug"]));
    await_anomalies(a, &json!([["carts", "ann-4711", null], ["redis-0", "cart", null]]));
    let doctor = CliRun::at(b, &["doctor"]);
    assert!(doctor.out.contains("key ann-4711 in carts expired in b"), "{doctor:?}");
}
