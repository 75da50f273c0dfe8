//! These tests cover `ttl_ms` and `expires_at`, and the answers that hide an expired item.

use serde_json::{Value, json};

use crate::entries::column;
use crate::openapi::check;
use crate::support::{Running, refused};

const ITEM: &str = "/v1/tables/{table}/items/{key}";

/// Asks for `path` until `is_done` accepts the body.
pub(crate) async fn until(running: &Running, path: &str, is_done: impl Fn(&Value) -> bool) {
    let get = async || serde_json::from_slice(&running.get(path).await.body).unwrap();
    let asking = async { while !is_done(&get().await) {} };
    let waited = tokio::time::timeout(core::time::Duration::from_secs(30), asking).await;
    assert!(waited.is_ok(), "{path}");
}

#[actix_rt::test]
async fn writes_and_reads_show_the_deadline_until_it_is_cleared() {
    let running = Running::with_tables().await;
    let document = running.get("/openapi.json").await.json();
    let path = "/v1/tables/cnt/items/k";
    let one = r#"{"increment":1}"#;
    let written = running.patch(&format!("{path}?ttl_ms=3600000"), one).await;
    check(&document, ("PATCH", ITEM), &written);
    let deadline = written.json()["expires_at"].take();
    let read = running.get(path).await;
    check(&document, ("GET", ITEM), &read);
    assert!(deadline.as_str() > read.json()["written_at"].as_str(), "{}", read.text());
    assert_eq!(read.json()["expires_at"], deadline);
    assert_eq!(running.patch(path, one).await.json()["expires_at"], deadline);
    assert_eq!(
        running.get("/v1/tables/cnt/items").await.json()["items"][0]["expires_at"],
        deadline
    );
    running.patch(&format!("{path}?ttl_ms=none"), one).await.assert_success();
    assert_eq!(running.get(path).await.json().get("expires_at"), None);
    running.stop().await;
}

#[actix_rt::test]
async fn an_entry_s_ttl_overrides_that_of_the_query() {
    let running = Running::with_tables().await;
    let body = json!({"writes": [
        {"table": "reg", "key": "a", "put": 1},
        {"table": "reg", "key": "b", "put": 1, "ttl_ms": "none"},
        {"table": "reg", "key": "c", "put": 1, "ttl_ms": 7_200_000},
    ]});
    for path in ["/v1/transactions?ttl_ms=3600000", "/v1/batch?ttl_ms=3600000"] {
        let reply = running.call("POST", path, "", &body.to_string()).await;
        let deadlines = column(&reply.json()["results"], "expires_at");
        let [a, b, c] = [0, 1, 2].map(|at| deadlines[at].as_str());
        assert!(b.is_none() && b < a && a < c, "{}", reply.text());
    }
    running.stop().await;
}

#[actix_rt::test]
async fn a_ttl_is_refused_if_it_is_malformed_unsupported_or_new_to_its_idempotency_key() {
    let running = Running::with_tables().await;
    for ttl in ["", "0", "-1", "%2B1", "1.5", "never", "1&ttl_ms=1", "3155760000001"] {
        let reply = running.put(&format!("/v1/tables/reg/items/k?ttl_ms={ttl}"), "1").await;
        assert_eq!(reply.refusal(), refused(400, "bad_parameter"), "{ttl}");
    }
    running.define("max", r#"{"type":"register","resolver":"max"}"#).await;
    let reply = running.put("/v1/tables/max/items/k?ttl_ms=5", "1").await;
    assert_eq!(reply.refusal(), refused(422, "expiry_unsupported"));
    for (query, status) in [("60000", 201), ("60000&w=1", 201), ("none", 422)] {
        let path = format!("/v1/tables/reg/items/k?ttl_ms={query}");
        assert_eq!(running.call("PUT", &path, "Idempotency-Key: a\r\n", "1").await.status, status);
    }
    running.stop().await;
}

#[actix_rt::test]
async fn no_answer_shows_an_expired_item() {
    let running = Running::with_tables().await;
    running.put("/v1/tables/reg/items/stays", "1").await.assert_success();
    let path = "/v1/tables/reg/items/k";
    let written = running.put(&format!("{path}?ttl_ms=1"), "1").await;
    until(&running, path, |body| body["code"] == "no_such_item").await;
    let gone = refused(404, "no_such_item");
    for header in ["If-None-Match", "If-Match"] {
        let condition = format!("{header}: {}\r\n", written.header("etag").unwrap());
        assert_eq!(running.call("GET", path, &condition, "").await.refusal(), gone);
    }
    assert_eq!(running.get(&format!("{path}/history")).await.refusal(), gone);
    let page = running.get("/v1/tables/reg/items?keys_only=true").await.json();
    assert_eq!(column(&page["items"], "key"), json!(["stays"]));
    let reads = r#"{"reads":[{"table":"reg","key":"k"}]}"#;
    assert_eq!(running.call("POST", "/v1/reads", "", reads).await.text(), r#"{"items":[null]}"#);
    assert_eq!(running.call("PUT", path, "If-None-Match: *\r\n", "2").await.status, 201);
    running.stop().await;
}

#[actix_rt::test]
async fn a_count_drops_when_an_item_expires_without_a_write() {
    let running = Running::with_tables().await;
    running.put("/v1/tables/reg/items/stays", "1").await.assert_success();
    running.put("/v1/tables/reg/items/k?ttl_ms=300", "1").await.assert_success();
    let count = async || {
        loop {
            let counts =
                crate::support::call(running.admin, "GET", "/v1/counts", "", "").await.json();
            if counts["counting"] == false {
                return column(&counts["tables"], "items");
            }
        }
    };
    count().await;
    until(&running, "/v1/tables/reg/items/k", |body| body["code"] == "no_such_item").await;
    assert_eq!(count().await, json!([0, 1]));
    running.stop().await;
}
