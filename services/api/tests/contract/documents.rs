//! These tests cover both forms of a document's PATCH.

use serde_json::json;

use crate::openapi::check;
use crate::support::{Running, refused};

const ITEM: &str = "/v1/tables/docs/items/k";
const PATCH: (&str, &str) = ("PATCH", "/v1/tables/{table}/items/{key}");
const MERGE_PATCH: &str = "Content-Type: application/merge-patch+json\r\n";

async fn with_document() -> Running {
    let running = Running::start().await;
    let fields = json!({"/views": {"type": "counter"}, "/tags": {"type": "set"}});
    running.define("docs", &json!({"type": "document", "fields": fields}).to_string()).await;
    assert_eq!(running.put(ITEM, r#"{"name":"Ann","old":1,"tags":["y"]}"#).await.status, 201);
    running
}

#[actix_rt::test]
async fn a_document_takes_a_merge_patch_or_operations() {
    let running = with_document().await;
    let document = running.get("/openapi.json").await.json();
    let merged = running.call("PATCH", ITEM, MERGE_PATCH, r#"{"name":null,"add":{"a":1}}"#).await;
    check(&document, PATCH, &merged);
    assert_eq!(merged.json()["value"], json!({"add": {"a": 1}, "old": 1, "tags": ["y"]}));
    let operations = json!({
        "merge": {"add": null}, "increment": {"/views": 2}, "add": {"/tags": ["x"]},
        "remove": {"/tags": ["y"]}, "unset": ["/old"],
    });
    let operated = running.patch(ITEM, &operations.to_string()).await;
    assert_eq!(operated.json()["value"], json!({"tags": ["x"], "views": 2}));
    let entry = json!({"table": "docs", "key": "k", "patch": {"increment": {"/views": 1}}});
    running
        .call("POST", "/v1/transactions", "", &json!({"writes": [entry]}).to_string())
        .await
        .assert_success();
    assert_eq!(running.get(ITEM).await.json()["value"]["views"], 3);
    let history = running.get(&format!("{ITEM}/history")).await;
    check(&document, ("GET", "/v1/tables/{table}/items/{key}/history"), &history);
    running.stop().await;
}

#[actix_rt::test]
async fn a_bad_patch_names_its_place_and_writes_nothing() {
    let running = with_document().await;
    let document = running.get("/openapi.json").await.json();
    let before = running.get(ITEM).await.json();
    for (operations, status, code, place) in [
        (r#"{"merge":{"a":1},"unset":["nowhere"]}"#, 422, "bad_pointer", "nowhere"),
        (r#"{"merge":{"a":1},"increment":{"/name":1}}"#, 422, "wrong_type_operation", "/name"),
        (r#"{"add":{"/views":[1]}}"#, 422, "wrong_type_operation", "/views"),
        (r#"{"name":"Bo"}"#, 400, "bad_patch", "name"),
    ] {
        let reply = running.patch(ITEM, operations).await;
        assert_eq!(reply.refusal(), refused(status, code), "{operations}");
        assert!(reply.problem()["detail"].as_str().unwrap().contains(place), "{}", reply.text());
        check(&document, PATCH, &reply);
    }
    assert_eq!(running.get(ITEM).await.json(), before);
    running.stop().await;
}

#[actix_rt::test]
async fn the_paths_of_conflicts_count_towards_the_size_of_a_page() {
    let running = Running::start().await;
    let fields = json!({"/*": {"type": "register", "resolver": "max"}});
    running.define("docs", &json!({"type": "document", "fields": fields}).to_string()).await;
    let name = "n".repeat(1_000_000);
    for key in 0..5 {
        for value in [2, 1] {
            running
                .put(&format!("{ITEM}{key}"), &format!(r#"{{"{name}":{value}}}"#))
                .await
                .assert_success();
        }
    }
    let page = running.get("/v1/conflicts").await.json();
    assert_eq!((page["conflicts"].as_array().unwrap().len(), page["next"].is_string()), (4, true));
    running.stop().await;
}
