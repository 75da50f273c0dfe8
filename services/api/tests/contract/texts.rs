//! These tests check the calls on texts in a single region.

use std::time::Duration;

use futures_util::future::join_all;
use serde_json::{Value, json};
use tokio::time::timeout;
use tombolo_replication::{ItemKey, Key};

use crate::openapi::check;
use crate::support::{Reply, Running, refused};

const ITEM: &str = "/v1/tables/{table}/items/{key}";
const PAGE: &str = "/v1/tables/pages/items/a";
const JSON: &str = "Content-Type: application/json\r\n";

async fn with_page(text: &str) -> Running {
    let running = Running::start_with(|it| it.items.item_bytes_max = 1 << 20).await;
    running.define("pages", r#"{"type":"text"}"#).await;
    assert_eq!(running.put(PAGE, &json!(text).to_string()).await.status, 201);
    running
}

fn insert(at: usize, text: &str) -> Value {
    json!({"insert": {"at": at, "text": text}})
}

fn delete(at: usize, count: usize) -> Value {
    json!({"delete": {"at": at, "count": count}})
}

async fn value(running: &Running) -> Value {
    running.get(PAGE).await.json()["value"].take()
}

async fn post(running: &Running, path: &str, headers: &str, patches: &[(&str, Value)]) -> Reply {
    let entry =
        |(key, patch): &(&str, Value)| json!({"table": "pages", "key": key, "patch": patch});
    let body = json!({"writes": patches.iter().map(entry).collect::<Vec<_>>()});
    running.call("POST", path, &format!("{JSON}{headers}"), &body.to_string()).await
}

#[actix_rt::test]
async fn every_read_shows_the_string() {
    let running = with_page("a\"😀b").await;
    let document = running.get("/openapi.json").await.json();
    let since = running.get("/v1/changes?since=now").await.json()["next"].take();
    let feed = format!("/v1/changes?since={}", since.as_str().unwrap());
    let patch = r#"{"delete":{"at":0,"count":1},"insert":{"at":3,"text":"\n"}}"#;
    let reads = r#"{"reads":[{"table":"pages","key":"a"}]}"#;
    for (method, path, template, body, pointer) in [
        ("PATCH", PAGE, ITEM, patch, ""),
        ("GET", PAGE, ITEM, "", ""),
        ("GET", "/v1/tables/pages/items", "/v1/tables/{table}/items", "", "/items/0"),
        ("POST", "/v1/reads", "/v1/reads", reads, "/items/0"),
        ("GET", &feed, "/v1/changes", "", "/changes/0"),
    ] {
        let reply = running.call(method, path, JSON, body).await;
        check(&document, (method, template), &reply);
        assert_eq!(reply.json().pointer(pointer).unwrap()["value"], "\"😀\nb", "{path}");
    }
    let history = running.get(&format!("{PAGE}/history")).await;
    check(&document, ("GET", &format!("{ITEM}/history")), &history);
    assert_eq!(history.json()["stored"]["updates"], 2);
}

#[actix_rt::test]
async fn a_refused_edit_names_its_cause_and_leaves_no_trace() {
    let running = with_page("a😀").await;
    for (patch, cause) in [
        (insert(4, "x"), "4 is beyond the end"),
        (delete(1, 3), "4 is beyond the end"),
        (insert(2, "x"), "2 would split a surrogate pair"),
        (delete(0, 2), "2 would split a surrogate pair"),
        (json!({"insert": {"at": -1, "text": "x"}}), "needs an object like"),
    ] {
        let reply = running.patch(PAGE, &patch.to_string()).await;
        assert!(
            (400..500).contains(&reply.status) && reply.text().contains(cause),
            "{}",
            reply.text()
        );
    }
    assert_eq!(running.put(PAGE, "7").await.refusal(), refused(422, "wrong_value"));
    let absent = format!("{JSON}If-None-Match: *\r\n");
    assert_eq!(running.call("PUT", PAGE, &absent, r#""lost""#).await.status, 412);
    let both = [("a", insert(0, "lost")), ("b", delete(0, 1))];
    assert_eq!(post(&running, "/v1/transactions", "", &both).await.problem()["index"], 1);
    let both = [("b", insert(0, "new")), ("a", insert(3, "!"))];
    assert_eq!(post(&running, "/v1/transactions", "", &both).await.status, 200);
    assert_eq!(value(&running).await, "a😀!");
}

#[actix_rt::test]
async fn a_repeated_request_gets_its_first_results() {
    let running = with_page("abc").await;
    for _ in 0..2 {
        let headers = format!("{JSON}Idempotency-Key: one\r\n");
        let reply = running.call("PATCH", PAGE, &headers, &delete(1, 2).to_string()).await;
        assert_eq!((reply.status, &reply.json()["value"]), (200, &json!("a")));
    }
    let edits =
        [insert(1, "b"), insert(4, "?"), insert(2, "cde"), delete(0, 1)].map(|it| ("a", it));
    for _ in 0..2 {
        let results = post(&running, "/v1/batch", "Idempotency-Key: two\r\n", &edits).await.json();
        assert_eq!(
            [0, 1, 2, 3].map(|nth| results["results"][nth]["status"].clone()),
            [200, 422, 200, 200]
        );
        assert_eq!(value(&running).await, "bcde");
    }
    assert_eq!(running.get(&format!("{PAGE}/history")).await.json()["stored"]["updates"], 3);
}

#[actix_rt::test]
async fn concurrent_edits_take_turns_on_one_cached_document() {
    let running = with_page(&"x".repeat(5_020)).await;
    let patch = delete(0, 1).to_string();
    let replies = join_all((0..20).map(|_| running.patch(PAGE, &patch))).await;
    let mut lengths: Vec<_> =
        replies.iter().map(|it| it.json()["value"].as_str().unwrap().len()).collect();
    lengths.sort_unstable();
    assert_eq!(lengths, (5_000..5_020).collect::<Vec<_>>());
    assert_eq!(running.region().texts().metrics().loads.get(), 2);
}

#[actix_rt::test]
async fn compaction_runs_by_itself_and_outdates_no_version() {
    let running = with_page(&"x".repeat(2_000)).await;
    let table = running.region().data().view().catalog().by_name("pages").unwrap().id;
    let watch = running.region().texts().watch(&ItemKey { table, key: Key::new("a").unwrap() });
    let written = running.put(PAGE, &json!("y".repeat(2_000)).to_string()).await;
    let history = format!("{PAGE}/history");
    while running.get(&history).await.json()["stored"]["bytes"].as_u64().unwrap() > 2_100 {
        timeout(Duration::from_mins(1), watch.changed()).await.unwrap();
    }
    let headers = format!("{JSON}If-Match: {}\r\n", written.header("etag").unwrap());
    for status in [200, 412] {
        assert_eq!(
            running.call("PATCH", PAGE, &headers, &delete(1, 1_999).to_string()).await.status,
            status
        );
    }
    assert_eq!(value(&running).await, "y");
}

#[actix_rt::test]
async fn a_full_text_can_be_shortened_and_then_grows_again() {
    let running = with_page(&"x".repeat(1_000_000)).await;
    let more = insert(0, &"y".repeat(100_000)).to_string();
    assert_eq!(running.patch(PAGE, &more).await.refusal(), refused(413, "value_too_large"));
    assert_eq!(running.put(PAGE, &json!("z".repeat(60_000)).to_string()).await.status, 200);
    assert_eq!(running.patch(PAGE, &more).await.status, 200);
    assert_eq!(value(&running).await.as_str().unwrap().len(), 160_000);
}

#[actix_rt::test]
async fn a_deleted_text_begins_empty() {
    let running = with_page("old").await;
    assert_eq!(running.delete(PAGE).await.status, 204);
    assert_eq!(running.get(PAGE).await.status, 404);
    assert_eq!(running.patch(PAGE, &insert(0, "new").to_string()).await.json()["value"], "new");
}

#[actix_rt::test]
async fn a_text_table_refuses_what_it_cannot_do() {
    let running = Running::start().await;
    for member in [
        r#""ttl_ms":5"#,
        r#""strategy":{"mode":"leader_follower","home":"us-east"}"#,
        r#""indexes":{"i":{"fields":["/a"]}}"#,
    ] {
        let reply = running.put("/v1/tables/t", &format!(r#"{{"type":"text",{member}}}"#)).await;
        assert_eq!(reply.status, 422, "{}", reply.text());
    }
}
