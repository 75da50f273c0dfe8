//! These tests cover transactions, batches and reads of several items.

mod refusals;
mod siblings;

use serde_json::{Value, json};

use crate::openapi::check;
use crate::support::{Reply, Running, refused};

const TRANSACTIONS: &str = "/v1/transactions";
const BATCH: &str = "/v1/batch";
const READS: &str = "/v1/reads";

/// Sends `body`, and checks the response against the API document.
async fn post(running: &Running, target: &str, headers: &str, body: &str) -> Reply {
    let reply = running.call("POST", target, headers, body).await;
    let document = running.get("/openapi.json").await.json();
    check(&document, ("POST", target.split('?').next().unwrap()), &reply);
    reply
}

async fn write(running: &Running, target: &str, writes: Value) -> Reply {
    post(running, target, "", &json!({"writes": writes}).to_string()).await
}

async fn keys(running: &Running, table: &str) -> Value {
    column(&running.get(&format!("/v1/tables/{table}/items")).await.json()["items"], "key")
}

/// Returns the member `name` of each element of `list`.
pub(crate) fn column(list: &Value, name: &str) -> Value {
    list.as_array().unwrap().iter().map(|element| element[name].clone()).collect()
}

#[actix_rt::test]
async fn a_transaction_writes_all_its_entries_and_answers_their_versions() {
    let running = Running::with_tables().await;
    let seen = running.put("/v1/tables/reg/items/seen", "1").await.json()["version"].clone();
    running.put("/v1/tables/reg/items/old", "1").await.assert_success();
    let writes = json!([
        {"table": "reg", "key": "a/b", "put": null, "if_none_match": "*"},
        {"table": "cnt", "key": "n", "patch": {"increment": 2}},
        {"table": "reg", "key": "old", "delete": true, "if_match": "*"},
        {"table": "reg", "key": "seen", "check": true, "if_match": seen},
        {"table": "reg", "key": "free", "check": true, "if_none_match": "*"},
    ]);
    let reply = write(&running, TRANSACTIONS, writes).await;
    assert_eq!(reply.header("tombolo-acks"), Some("us-east"));
    assert_eq!(reply.header("tombolo-condition-scope"), Some("region"));
    let results = &reply.json()["results"];
    assert_eq!(column(results, "key"), json!(["a/b", "n", "old", "seen", "free"]));
    assert_eq!(results[3], json!({"key": "seen", "version": seen}));
    assert_eq!(results[4], json!({"key": "free", "version": null}));
    let counter = running.get("/v1/tables/cnt/items/n").await.json();
    assert_eq!(counter["value"], 2);
    assert_eq!(results[1], json!({"key": "n", "version": counter["version"]}));
    assert_eq!(keys(&running, "reg").await, json!(["a/b", "seen"]));
    running.stop().await;
}

#[actix_rt::test]
async fn each_entry_of_a_batch_gets_the_status_of_a_call_of_its_own() {
    let running = Running::with_tables().await;
    let writes = json!([
        {"table": "reg", "key": "a", "put": 1},
        {"table": "reg", "key": "", "put": 1},
        {"table": "reg", "key": "a", "put": 2},
        {"table": "reg", "key": "a", "put": 3, "if_none_match": "*"},
        {"table": "cnt", "key": "n", "patch": {"raise": 1}},
        {"table": "cnt", "key": "n", "patch": {"increment": 1}},
        {"table": "none", "key": "n", "patch": {"increment": 1}},
        {"table": "cnt", "key": "n", "delete": true},
        {"table": "reg", "key": "b", "delete": true},
    ]);
    let results = write(&running, BATCH, writes).await.json()["results"].take();
    assert_eq!(column(&results, "status"), json!([201, 400, 200, 412, 400, 200, 404, 204, 404]));
    let exists = json!({
        "key": "a", "status": 412, "code": "version_mismatch", "detail": "Key \"a\" already exists",
        "outcome": "not_applied", "retryable": false,
    });
    assert_eq!(results[3], exists);
    let codes = [1, 4, 6, 8].map(|at| results[at]["code"].as_str().unwrap());
    assert_eq!(codes, ["bad_key", "bad_patch", "no_such_table", "no_such_item"]);
    let item = running.get("/v1/tables/reg/items/a").await.json();
    assert_eq!(item["value"], 2);
    assert_eq!(results[2], json!({"key": "a", "status": 200, "version": item["version"]}));
    assert_eq!(write(&running, BATCH, json!([])).await.text(), r#"{"results":[]}"#);
    running.stop().await;
}

#[actix_rt::test]
async fn values_keep_their_text_and_reads_show_items_as_a_get_does() {
    let running = Running::with_tables().await;
    let entry =
        r#"{ "put": {"z": 1.50, "a": [1e999, "\u00e9 "]}, "k\u0065y": "\"", "table": "reg" }"#;
    let body = format!("\u{feff} {{\"writes\": [ {entry} ]}}\n");
    assert_eq!(post(&running, BATCH, "", &body).await.status, 200);
    let item = running.get("/v1/tables/reg/items/%22").await;
    assert!(item.text().starts_with(r#"{"key":"\"","value":{"z":1.50,"a":[1e999,"\u00e9 "]},"#));
    let reads = json!({"reads": [
        {"table": "cnt", "key": "absent"}, {"table": "reg", "key": "\""}, {"table": "reg", "key": "\""},
    ]});
    let reply = running.call("POST", READS, "", &reads.to_string()).await;
    assert_eq!(reply.text(), format!(r#"{{"items":[null,{0},{0}]}}"#, item.text()));
    assert_eq!(post(&running, READS, "", r#"{"reads":[]}"#).await.text(), r#"{"items":[]}"#);
    running.stop().await;
}

#[actix_rt::test]
async fn a_transaction_or_a_batch_repeated_with_its_key_takes_effect_once() {
    let running = Running::with_tables().await;
    let body = |by: i64| {
        let entry = |key| json!({"table": "cnt", "key": key, "patch": {"increment": by}});
        json!({"writes": [entry("a"), entry("b")]}).to_string()
    };
    for (path, total) in [(TRANSACTIONS, 1), (BATCH, 2)] {
        let key = "Idempotency-Key: once\r\n";
        let first = post(&running, path, key, &body(1)).await;
        assert_eq!(post(&running, path, key, &body(1)).await.json(), first.json());
        let reused = refused(422, "idempotency_key_reused");
        assert_eq!(post(&running, path, key, &body(2)).await.refusal(), reused);
        let items = running.get("/v1/tables/cnt/items").await.json();
        assert_eq!(column(&items["items"], "value"), json!([total, total]));
    }
    running.stop().await;
}
