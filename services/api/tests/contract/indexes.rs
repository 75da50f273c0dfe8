//! These tests cover queries on indexes, and the options that they share with scans.

use serde_json::{Value, json};

use crate::entries::column;
use crate::expiry::until;
use crate::openapi::check;
use crate::support::{Running, refused};

const SCAN: &str = "/v1/tables/orders/items";
const INDEXES: &str = "/v1/tables/orders/indexes";
const INDEX: &str = "/v1/tables/orders/indexes/by_customer";

async fn with_orders() -> Running {
    let running = Running::start().await;
    let indexes = json!({"by_customer": {"fields": ["/customer", "/day"]}});
    running.define("orders", &json!({"type": "register", "indexes": indexes}).to_string()).await;
    let (c7, seven) = (json!("c7"), json!(7));
    for (key, customer, day) in
        [("a", &c7, 10), ("b", &c7, 9), ("c", &seven, 1), ("d", &json!("7"), 1), ("e", &c7, 11)]
    {
        let order = json!({"customer": customer, "day": day});
        running.put(&format!("{SCAN}/{key}"), &order.to_string()).await.assert_success();
    }
    until(&running, INDEXES, |body| body["indexes"][0]["state"] == "ready").await;
    running
}

/// Returns the keys of all pages, joined.
async fn keys(running: &Running, path: &str, query: &str) -> String {
    let mut keys = String::new();
    let mut cursor = String::new();
    loop {
        let page = running.get(&format!("{path}?{query}&limit=2&cursor={cursor}")).await.json();
        let items = page["items"].as_array().unwrap();
        keys.extend(items.iter().map(|item| item["key"].as_str().unwrap()));
        let Some(next) = page["next"].as_str() else { return keys };
        next.clone_into(&mut cursor);
    }
}

#[actix_rt::test]
async fn parameters_select_and_order_the_items() {
    let running = with_orders().await;
    for (path, query, expected) in [
        (SCAN, "reverse=true", "edcba"),
        (SCAN, "reverse=true&from=b&to=e", "dcb"),
        (INDEX, "from=&to=&reverse=false", "cdbae"),
        (INDEX, "equal=c7", "bae"),
        (INDEX, "equal=%22c7%22&reverse=true", "eab"),
        (INDEX, "equal=7", "c"),
        (INDEX, "equal=%227%22", "d"),
        (INDEX, "equal=c7&equal=10", "a"),
        (INDEX, "equal=c7&from=10&to=11", "a"),
        (INDEX, "equal=c7&prefix=e", "e"),
    ] {
        assert_eq!(keys(&running, path, query).await, expected, "{path}?{query}");
    }
    running.stop().await;
}

#[actix_rt::test]
async fn an_index_through_an_array_is_built_from_stored_items_and_follows_their_changes() {
    let running = with_orders().await;
    let a = format!("{SCAN}/a");
    running
        .put(&a, r#"{"lines":[{"sku":"tea"},{"sku":"mug"},{"sku":"tea"}]}"#)
        .await
        .assert_success();
    running.put(&format!("{SCAN}/b"), r#"{"lines":[{},{"sku":"tea"}]}"#).await.assert_success();
    let indexes = r#"{"indexes":{"by_sku":{"fields":["/lines/*/sku"]}}}"#;
    running.patch("/v1/tables/orders", indexes).await.assert_success();
    until(&running, INDEXES, |body| body["indexes"][1]["state"] == "ready").await;
    let by_sku = format!("{INDEXES}/by_sku");
    assert_eq!(keys(&running, &by_sku, "equal=tea").await, "ab");
    assert_eq!(keys(&running, &by_sku, "from=a").await, "ab");
    running.put(&a, r#"{"lines":[{"sku":"mug"}]}"#).await.assert_success();
    assert_eq!(keys(&running, &by_sku, "equal=tea").await, "b");
    running.stop().await;
}

#[actix_rt::test]
async fn keys_only_leaves_the_values_out() {
    let running = with_orders().await;
    for path in [SCAN, INDEX] {
        let mut page = running.get(path).await.json();
        let bare = |item: &Value| json!({"key": item["key"], "version": item["version"]});
        page["items"] = page["items"].as_array().unwrap().iter().map(bare).collect();
        assert!(page["position"].is_string());
        assert_eq!(running.get(&format!("{path}?keys_only=true")).await.json(), page);
    }
    running.stop().await;
}

#[actix_rt::test]
async fn answers_and_refusals_match_the_document() {
    let running = with_orders().await;
    let document = running.get("/openapi.json").await.json();
    let listed = running.get(INDEXES).await;
    check(&document, ("GET", "/v1/tables/{table}/indexes"), &listed);
    assert_eq!(column(&listed.json()["indexes"], "fields"), json!([["/customer", "/day"]]));
    let template = ("GET", "/v1/tables/{table}/indexes/{name}");
    check(&document, template, &running.get(INDEX).await);
    for (path, status, code) in [
        (format!("{INDEXES}/absent"), 404, "no_such_index"),
        (format!("{INDEXES}/%ff"), 400, "bad_path"),
        (format!("{INDEX}?reverse=1"), 400, "bad_parameter"),
        (format!("{INDEX}?equal=1&equal=2&equal=3"), 400, "bad_parameter"),
        (format!("{INDEX}?cursor=x"), 400, "bad_cursor"),
        ("/v1/tables/absent/indexes/by_customer".to_owned(), 404, "no_such_table"),
    ] {
        let reply = running.get(&path).await;
        assert_eq!(reply.refusal(), refused(status, code), "{path}");
        check(&document, template, &reply);
    }
    running.stop().await;
}
