//! These tests check the calls on bounded counters in a single region, which holds every share.

use serde_json::{Value, json};

use crate::entries::column;
use crate::openapi::check;
use crate::support::{Running, refused};

const ITEM: &str = "/v1/tables/{table}/items/{key}";
const TEA: &str = "/v1/tables/stock/items/tea";
const JSON: &str = "Content-Type: application/json\r\n";
const ONE: &str = r#"{"decrement":1}"#;
const LARGEST: i64 = (1 << 53) - 1;

/// Starts a region with 10 units of tea above a floor of 2.
async fn with_tea() -> Running {
    let running = Running::with_tables().await;
    running.define("stock", r#"{"type":"bounded_counter"}"#).await;
    let created = running.put(TEA, r#"{"floor":2,"value":12}"#).await;
    assert_eq!(created.status, 201, "{}", created.text());
    running
}

fn bounds(item: &Value) -> Value {
    json!([item["value"], item["floor"], item["shares"]])
}

#[actix_rt::test]
async fn every_read_of_the_value_has_the_floor_and_the_shares() {
    let running = with_tea().await;
    let document = running.get("/openapi.json").await.json();
    let since = running.get("/v1/changes?since=now").await.json()["next"].take();
    let feed = format!("/v1/changes?since={}", since.as_str().unwrap());
    let reads = r#"{"reads":[{"table":"stock","key":"tea"}]}"#;
    let patched = running.patch(TEA, r#"{"increment":1,"decrement":4}"#).await;
    assert_eq!(bounds(&patched.json()), json!([9, null, null]));
    let expected = json!([9, 2, {"us-east": 7}]);
    for (method, path, template, body, pointer) in [
        ("GET", TEA, ITEM, "", ""),
        ("GET", "/v1/tables/stock/items", "/v1/tables/{table}/items", "", "/items/0"),
        ("POST", "/v1/reads", "/v1/reads", reads, "/items/0"),
        ("GET", &feed, "/v1/changes", "", "/changes/0"),
    ] {
        let reply = running.call(method, path, JSON, body).await;
        check(&document, (method, template), &reply);
        assert_eq!(bounds(reply.json().pointer(pointer).unwrap()), expected, "{path}");
    }
    let history = running.get(&format!("{TEA}/history")).await;
    check(&document, ("GET", &format!("{ITEM}/history")), &history);
    assert_eq!(bounds(&history.json()), json!([null, 2, {"us-east": 7}]));

    let keys = running.get("/v1/tables/stock/items?keys_only=true").await.json()["items"][0].take();
    assert_eq!(keys, json!({"key": "tea", "version": keys["version"]}));
    assert_eq!(
        running.get("/v1/region").await.json()["deficits"],
        json!({"count": 0, "items": []})
    );
    running.stop().await;
}

#[actix_rt::test]
async fn a_counter_stops_at_its_floor() {
    let running = with_tea().await;
    let document = running.get("/openapi.json").await.json();
    let too_many = running.patch(TEA, r#"{"decrement":11}"#).await;
    check(&document, ("PATCH", ITEM), &too_many);
    let problem = too_many.problem();
    assert_eq!(too_many.refusal(), refused(409, "below_floor"));
    assert_eq!(
        (&problem["retryable"], &problem["outcome"]),
        (&json!(false), &json!("not_applied"))
    );
    assert!(problem["detail"].as_str().unwrap().starts_with(r#"Key "tea" in table "stock": "#));
    assert_eq!(running.patch(TEA, r#"{"increment":-10}"#).await.json()["value"], 2);
    for patch in [ONE, r#"{"increment":-1}"#, r#"{"increment":1,"decrement":2}"#] {
        assert_eq!(running.patch(TEA, patch).await.refusal(), refused(409, "below_floor"));
    }
    assert_eq!(running.patch(TEA, r#"{"decrement":0}"#).await.json()["value"], 2);
    assert_eq!(running.patch(TEA, r#"{"decrement":-3}"#).await.json()["value"], 5);
    running.stop().await;
}

#[actix_rt::test]
async fn a_counter_exists_from_its_put_to_its_delete() {
    let running = with_tea().await;
    let again = running.put(TEA, r#"{"value":99}"#).await;
    assert_eq!(again.refusal(), refused(412, "version_mismatch"));
    assert_eq!(again.problem()["detail"], r#"Key "tea" already exists"#);
    let replacing = running.call("PUT", TEA, "If-Match: *\r\n", r#"{"value":99}"#).await;
    assert_eq!(replacing.refusal(), refused(422, "strategy_mismatch"));
    assert_eq!(running.delete(TEA).await.status, 204);
    for patch in [ONE, r#"{"increment":1}"#] {
        assert_eq!(running.patch(TEA, patch).await.refusal(), refused(404, "no_such_item"));
    }
    assert_eq!(running.put(TEA, r#"{"value":3}"#).await.status, 201);
    assert_eq!(bounds(&running.get(TEA).await.json()), json!([3, 0, {"us-east": 3}]));
    running.stop().await;
}

#[actix_rt::test]
async fn a_bad_body_creates_and_changes_nothing() {
    let running = with_tea().await;
    let mug = "/v1/tables/stock/items/mug";
    for body in [
        "5",
        "null",
        "[0,5]",
        "{}",
        r#"{"floor":0}"#,
        r#"{"value":"5"}"#,
        r#"{"value":1.5}"#,
        r#"{"value":-1}"#,
        r#"{"floor":6,"value":5}"#,
        r#"{"floor":null,"value":5}"#,
        r#"{"value":5,"ceiling":9}"#,
        r#"{"value":9007199254740992}"#,
        r#"{"value":99999999999999999999}"#,
        r#"{"floor":-9007199254740992,"value":0}"#,
    ] {
        let (status, code) = running.put(mug, body).await.refusal();
        assert!(status == 422 && ["wrong_value", "counter_overflow"].contains(&&*code), "{body}");
    }
    let expiring = running.put(&format!("{mug}?ttl_ms=1000"), r#"{"value":5}"#).await;
    assert_eq!(expiring.refusal(), refused(422, "expiry_unsupported"));
    assert_eq!(running.get(mug).await.status, 404);
    for (query, patch, status, code) in [
        ("", r#"{"decrement":1.5}"#, 400, "bad_patch"),
        ("", r#"{"floor":0}"#, 400, "bad_patch"),
        ("", r#"{"add":["a"]}"#, 422, "wrong_type_operation"),
        ("", r#"{"increment":9007199254740991}"#, 422, "counter_overflow"),
        ("", r#"{"decrement":99999999999999999999}"#, 422, "counter_overflow"),
        ("", r#"{"decrement":9007199254740991}"#, 409, "below_floor"),
        ("?ttl_ms=1000", ONE, 422, "expiry_unsupported"),
    ] {
        let reply = running.patch(&format!("{TEA}{query}"), patch).await;
        assert_eq!(reply.refusal(), refused(status, code), "{patch}");
    }
    assert_eq!(running.get(TEA).await.json()["value"], 12);
    running.stop().await;
}

#[actix_rt::test]
async fn a_floor_may_be_negative_and_a_value_reaches_the_end_of_the_range() {
    let running = with_tea().await;
    for (floor, value) in [(-500, 0), (0, LARGEST), (-LARGEST, 0)] {
        let path = format!("/v1/tables/stock/items/{floor}");
        let created =
            running.put(&path, &json!({"floor": floor, "value": value}).to_string()).await;
        assert_eq!(created.status, 201, "{}", created.text());
        let all = json!({"decrement": value - floor}).to_string();
        assert_eq!(running.patch(&path, &all).await.json()["value"], floor);
        assert_eq!(running.patch(&path, ONE).await.refusal(), refused(409, "below_floor"));
    }
    running.stop().await;
}

#[actix_rt::test]
async fn a_repeated_key_creates_once_and_sells_once_even_the_last_unit() {
    let running = with_tea().await;
    let mug = "/v1/tables/stock/items/mug";
    let keyed = format!("{JSON}Idempotency-Key: k\r\n");
    for (method, body, status) in [("PUT", r#"{"value":1}"#, 201), ("PATCH", ONE, 200)] {
        let first = running.call(method, mug, &keyed, body).await;
        let again = running.call(method, mug, &keyed, body).await;
        assert_eq!((first.status, again.status, first.text()), (status, status, again.text()));
    }
    let keyed = format!("{JSON}Idempotency-Key: later\r\n");
    let two = r#"{"decrement":2}"#;
    assert_eq!(running.call("PATCH", mug, &keyed, two).await.status, 409);
    running.patch(mug, r#"{"increment":2}"#).await.json();
    assert_eq!(running.call("PATCH", mug, &keyed, two).await.json()["value"], 0);
    running.stop().await;
}

#[actix_rt::test]
async fn a_transaction_fails_as_a_whole_and_a_batch_entry_by_entry() {
    let running = with_tea().await;
    let document = running.get("/openapi.json").await.json();
    let post = async |path, writes: Value| {
        let reply = running.call("POST", path, "", &json!({"writes": writes}).to_string()).await;
        check(&document, ("POST", path), &reply);
        reply
    };
    let take = |amount| json!({"table": "stock", "key": "tea", "patch": {"decrement": amount}});
    let order = json!({"table": "reg", "key": "order", "put": 1});
    let create = json!({"table": "stock", "key": "mug", "put": {"value": 5}});
    for (entry, status) in [(&take(11), 409), (&create, 422)] {
        let problem = post("/v1/transactions", json!([order, entry])).await.problem();
        assert_eq!(
            (&problem["status"], &problem["index"]),
            (&json!(status), &json!(1)),
            "{problem}"
        );
        assert_eq!(running.get("/v1/tables/reg/items/order").await.status, 404);
    }
    assert_eq!(post("/v1/transactions", json!([order, take(3)])).await.status, 200);
    let batch = post("/v1/batch", json!([take(4), take(4), create, take(3)])).await.json();
    assert_eq!(column(&batch["results"], "status"), json!([200, 409, 201, 200]), "{batch}");
    assert_eq!(running.get(TEA).await.json()["value"], 2);
    assert_eq!(running.get("/v1/tables/stock/items/mug").await.json()["value"], 5);
    running.stop().await;
}

#[actix_rt::test]
async fn a_table_has_no_home_no_lifetime_and_no_index() {
    let running = with_tea().await;
    for (mut members, code) in [
        (json!({"strategy": {"mode": "leader_follower", "home": "us-east"}}), "strategy_mismatch"),
        (json!({"ttl_ms": 1000}), "expiry_unsupported"),
        (json!({"indexes": {"low": {"fields": ["/value"]}}}), "schema_mismatch"),
        (
            json!({"ttl_ms": null, "strategy": {"mode": "leader_follower", "home": "us-east"}}),
            "strategy_mismatch",
        ),
    ] {
        let altered = running.patch("/v1/tables/stock", &members.to_string()).await;
        members["type"] = json!("bounded_counter");
        let defined = running.put("/v1/tables/other", &members.to_string()).await;
        assert_eq!([altered.refusal(), defined.refusal()], [(); 2].map(|()| refused(422, code)));
    }
    let altered = running.patch("/v1/tables/stock", r#"{"strategy":{"mode":"quorum"}}"#).await;
    assert_eq!(altered.json()["resolver"], "merge");
    assert_eq!(running.patch(TEA, ONE).await.json()["value"], 11);
    running.stop().await;
}
