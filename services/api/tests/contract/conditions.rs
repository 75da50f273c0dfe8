//! These tests check conditional and idempotent requests.

use serde_json::Value;
use tombolo_causality::{Incarnation, RegionId, ReplicaId};
use tombolo_protocol::encode_version;

use crate::support::{Reply, Running, refused};

const ITEM: &str = "/v1/tables/reg/items/k";

async fn put_if(running: &Running, path: &str, headers: &str, body: &str) -> Reply {
    let headers = format!("Content-Type: application/json\r\n{headers}\r\n");
    running.call("PUT", path, &headers, body).await
}

async fn put_if_match(running: &Running, path: &str, version: &str, body: &str) -> Reply {
    put_if(running, path, &format!("If-Match: {version}"), body).await
}

fn siblings(reply: &Reply) -> Vec<Value> {
    let siblings = reply.json()["siblings"].as_array().unwrap().clone();
    siblings.into_iter().map(|sibling| sibling["value"].clone()).collect()
}

fn tag(reply: &Reply) -> String {
    reply.header("etag").unwrap().to_owned()
}

#[actix_rt::test]
async fn a_conditional_write_needs_the_current_version() {
    let running = Running::with_tables().await;
    let first = tag(&running.put(ITEM, "1").await);
    let second = put_if(&running, ITEM, &format!("If-Match: {first}"), "2").await;
    assert_eq!(second.status, 200);
    assert_eq!(second.header("tombolo-condition-scope"), Some("region"));

    for stale in [first.as_str(), "\"never-a-version\"", "\"\""] {
        let refusal = put_if(&running, ITEM, &format!("If-Match: {stale}"), "3").await;
        assert_eq!(refusal.refusal(), refused(412, "version_mismatch"), "{stale}");
        assert_eq!(refusal.header("tombolo-condition-scope"), Some("region"));
    }
    assert_eq!(running.get(ITEM).await.json()["value"], 2);
    let either = format!("If-Match: {first}, {}", tag(&second));
    assert_eq!(put_if(&running, ITEM, &either, "4").await.status, 200);
    let delete = running.call("DELETE", ITEM, &format!("If-Match: {first}\r\n"), "").await;
    assert_eq!(delete.refusal(), refused(412, "version_mismatch"));
    running.stop().await;
}

#[actix_rt::test]
async fn an_unchanged_item_is_not_sent_again() {
    let running = Running::with_tables().await;
    let first = tag(&running.put(ITEM, "1").await);
    let read =
        async |header: &str| running.call("GET", ITEM, &format!("{header}: {first}\r\n"), "").await;
    let same = read("If-None-Match").await;
    assert_eq!((same.status, same.header("etag")), (304, Some(&*first)));
    assert!(same.body.is_empty() && same.header("tombolo-session").is_some());
    assert_eq!(read("If-Match").await.json()["value"], 1);
    running.put(ITEM, "2").await.assert_success();
    assert_eq!(read("If-None-Match").await.json()["value"], 2);
    assert_eq!(read("If-Match").await.refusal(), refused(412, "version_mismatch"));
    running.stop().await;
}

#[actix_rt::test]
async fn a_list_of_tags_has_empty_elements_and_several_lines() {
    let running = Running::with_tables().await;
    let first = tag(&running.put(ITEM, "1").await);
    let lines = format!("If-Match: \"x\", ,\r\nIf-Match:\r\nIf-Match: ,{first}");
    let second = put_if(&running, ITEM, &lines, "2").await;
    assert_eq!(second.status, 200);
    let lines = format!("If-None-Match: \"x\"\r\nIf-None-Match: ,, W/{}\r\n", tag(&second));
    assert_eq!(running.call("GET", ITEM, &lines, "").await.status, 304);
    // A comma or a star between quotes belongs to its tag.
    let quoted = "If-None-Match: \"x,*,y\"\r\n";
    assert_eq!(running.call("GET", ITEM, quoted, "").await.status, 200);
    let nothing = put_if(&running, ITEM, "If-Match: ,", "3").await;
    assert_eq!(nothing.refusal(), refused(400, "bad_header"));
    running.stop().await;
}

#[actix_rt::test]
async fn wildcard_conditions_require_presence_or_absence() {
    let running = Running::with_tables().await;
    let missing = put_if(&running, ITEM, "If-Match: *", "1").await;
    assert_eq!(missing.refusal(), refused(412, "version_mismatch"));
    assert_eq!(put_if(&running, ITEM, "If-None-Match: *", "1").await.status, 201);
    let there = put_if(&running, ITEM, "If-None-Match: *", "2").await;
    assert_eq!(there.refusal(), refused(412, "version_mismatch"));
    assert_eq!(put_if(&running, ITEM, "If-Match: *", "3").await.status, 200);
    running.delete(ITEM).await.assert_success();
    assert_eq!(put_if(&running, ITEM, "If-None-Match: *", "4").await.status, 201);
    let odd = put_if(&running, ITEM, "If-None-Match: \"x\"", "5").await;
    assert_eq!(odd.refusal(), refused(400, "bad_header"));
    running.stop().await;
}

#[actix_rt::test]
async fn a_version_selects_the_siblings_to_replace() {
    let running = Running::start().await;
    running.define("sib", r#"{"type":"register","resolver":"siblings"}"#).await;
    let path = "/v1/tables/sib/items/k";
    let first = tag(&running.put(path, "1").await);
    let second = tag(&running.put(path, "2").await);
    // This writer has not seen the second value, so both remain.
    assert_eq!(put_if(&running, path, &format!("If-Match: {first}"), "3").await.status, 200);
    // A foreign tag matches nothing.
    let odd = put_if(&running, path, "If-Match: \"x\"", "4").await;
    assert_eq!(odd.refusal(), refused(412, "version_mismatch"));
    assert_eq!(siblings(&running.get(path).await), [2, 3]);
    // This writer has seen the second value but not the third.
    assert_eq!(put_if(&running, path, &format!("If-Match: {second}"), "4").await.status, 200);
    assert_eq!(siblings(&running.get(path).await), [3, 4]);
    running.stop().await;
}

#[actix_rt::test]
async fn siblings_beyond_their_number_are_refused() {
    let running = Running::start_with(|settings| settings.items.siblings_max = 2).await;
    running.define("sib", r#"{"type":"register","resolver":"siblings"}"#).await;
    let path = "/v1/tables/sib/items/k";
    // An earlier version replaces none of the values.
    let before = format!("If-Match: {}", tag(&running.put("/v1/tables/sib/items/l", "0").await));
    for value in ["1", "2"] {
        assert!(put_if(&running, path, &before, value).await.status < 300);
    }
    let third = put_if(&running, path, &before, "3").await;
    assert_eq!(third.refusal(), refused(409, "too_many_siblings"));
    assert_eq!(running.get(path).await.json()["siblings"].as_array().unwrap().len(), 2);
    // An unconditional write replaces them all.
    assert_eq!(running.put(path, "4").await.status, 200);
    running.stop().await;
}

#[actix_rt::test]
async fn siblings_are_bounded_by_their_length_as_well() {
    let running = Running::start_with(|settings| settings.items.conflict_bytes_max = 2_000).await;
    running.define("sib", r#"{"type":"register","resolver":"siblings"}"#).await;
    let path = "/v1/tables/sib/items/k";
    let before = format!("If-Match: {}", tag(&running.put("/v1/tables/sib/items/l", "0").await));
    let [long, longer] = [900, 3_000].map(|length| format!("\"{}\"", "x".repeat(length)));
    // The limit does not apply to a single value.
    assert_eq!(put_if(&running, path, &before, &longer).await.status, 201);
    let beside = put_if(&running, path, &before, "1").await;
    assert_eq!(beside.refusal(), refused(409, "too_many_siblings"));
    assert_eq!(running.put(path, &long).await.status, 200);
    assert_eq!(put_if(&running, path, &before, &long).await.status, 200);
    let third = put_if(&running, path, &before, &long).await;
    assert_eq!(third.refusal(), refused(409, "too_many_siblings"));
    assert_eq!(running.get(path).await.json()["siblings"].as_array().unwrap().len(), 2);
    running.stop().await;
}

#[actix_rt::test]
async fn deletions_that_replace_nothing_do_not_accumulate() {
    let running = Running::start_with(|settings| settings.items.siblings_max = 3).await;
    running.define("sib", r#"{"type":"register","resolver":"siblings"}"#).await;
    let path = "/v1/tables/sib/items/k";
    let before =
        format!("If-Match: {}\r\n", tag(&running.put("/v1/tables/sib/items/l", "0").await));
    running.put(path, "1").await.assert_success();
    for _ in 0..5 {
        assert_eq!(running.call("DELETE", path, &before, "").await.status, 204);
    }
    assert_eq!(running.get(path).await.json()["value"], 1);
    assert_eq!(running.delete(path).await.status, 204);
    running.stop().await;
}

#[actix_rt::test]
async fn a_version_that_never_arrives_is_a_mismatch_except_for_siblings() {
    let running = Running::with_tables().await;
    running.define("sib", r#"{"type":"register","resolver":"siblings"}"#).await;
    let elsewhere = ReplicaId::new(RegionId::new("eu-west").unwrap(), Incarnation(7));
    let ahead = encode_version(&[(elsewhere, 1)].into_iter().collect()).unwrap();
    let only = format!("If-Match: \"{ahead}\"");
    for (table, expected) in
        [("reg", refused(412, "version_mismatch")), ("sib", refused(503, "stale_replica"))]
    {
        let item = format!("/v1/tables/{table}/items/k");
        running.put(&item, "1").await.assert_success();
        let path = format!("{item}?wait_ms=1");
        assert_eq!(put_if(&running, &path, &only, "2").await.refusal(), expected);
        let read = running.call("GET", &path, &format!("{only}\r\n"), "").await;
        assert_eq!(read.refusal(), expected);
        assert_eq!(running.get(&item).await.json()["value"], 1);
    }
    // The table itself may be among the changes that the version names.
    let headers = format!("Content-Type: application/json\r\n{only}\r\n");
    for (method, body) in [("PUT", "1"), ("PATCH", r#"{"increment":1}"#), ("DELETE", "")] {
        let reply = running.call(method, "/v1/tables/new/items/k?wait_ms=1", &headers, body).await;
        assert_eq!(reply.refusal(), refused(503, "stale_replica"), "{method}");
    }
    // A session that is ahead of the region gets `stale_replica`, not a mismatch.
    let session = format!("{only}\r\nTombolo-Session: {}", crate::sessions::ahead());
    let behind = put_if(&running, &format!("{ITEM}?wait_ms=1"), &session, "2").await;
    assert_eq!(behind.refusal(), refused(503, "stale_replica"));
    running.stop().await;
}

#[actix_rt::test]
async fn a_table_is_read_on_conditions_as_an_item_is() {
    let running = Running::with_tables().await;
    let path = "/v1/tables/reg";
    let present = tag(&running.get(path).await);
    let read = async |header: &str, tag: &str| {
        running.call("GET", path, &format!("{header}: {tag}\r\n"), "").await
    };
    assert_eq!(read("If-None-Match", &present).await.status, 304);
    assert_eq!(read("If-None-Match", "\"x\"").await.status, 200);
    assert_eq!(read("If-Match", &present).await.json()["name"], "reg");
    assert_eq!(read("If-Match", "\"x\"").await.refusal(), refused(412, "version_mismatch"));
    running.stop().await;
}

/// The response's version covers the siblings, so the next write with it replaces them.
#[actix_rt::test]
async fn a_write_beside_siblings_returns_all_of_them() {
    let running = Running::start().await;
    running.define("sib", r#"{"type":"register","resolver":"siblings"}"#).await;
    let path = "/v1/tables/sib/items/k";
    let first = tag(&running.put(path, "0").await);
    assert!(put_if_match(&running, path, &first, "1").await.json().get("siblings").is_none());
    let beside = put_if_match(&running, path, &first, "2").await;
    assert_eq!(siblings(&beside), [1, 2]);
    assert_eq!(tag(&beside), tag(&running.get(path).await));
    let last = put_if_match(&running, path, &tag(&beside), "3").await;
    assert!(last.json().get("siblings").is_none());
    assert_eq!(running.get(path).await.json()["value"], 3);
    running.stop().await;
}

/// A retry gets the first response, not the item's current state.
#[actix_rt::test]
async fn an_idempotent_write_among_siblings_repeats_its_response() {
    let running = Running::start_with(|settings| settings.http.value_bytes_max = 1_000).await;
    running.define("sib", r#"{"type":"register","resolver":"siblings"}"#).await;
    let path = "/v1/tables/sib/items/k";
    let first = tag(&running.put(path, "0").await);
    let idempotent = |key: &str| format!("If-Match: {first}\r\nIdempotency-Key: {key}");
    let answers = async || {
        let [alone, beside] = ["one", "two"].map(&idempotent);
        [put_if(&running, path, &alone, "1").await, put_if(&running, path, &beside, "2").await]
            .map(|reply| (reply.status, tag(&reply), reply.body))
    };
    let before = answers().await;
    assert_eq!(siblings(&running.get(path).await), [1, 2]);
    // The version covers only the values in its response.
    let on_top = put_if_match(&running, path, &before[0].1, "3").await;
    assert_eq!(siblings(&on_top), [2, 3]);
    assert_eq!(answers().await, before);
    assert_eq!(siblings(&running.get(path).await), [2, 3]);

    // The stored response may be no larger than one value.
    let long = format!("{:?}", "x".repeat(997));
    let refusal = put_if(&running, path, &idempotent("three"), &long).await;
    assert_eq!(refusal.refusal(), refused(409, "too_many_siblings"));
    assert_eq!(put_if_match(&running, path, &first, &long).await.status, 200);
    running.stop().await;
}

#[actix_rt::test]
async fn an_idempotent_write_is_retryable_after_an_unmet_concern() {
    let running = Running::start_partitioned_with_short_timeout().await;
    // The definition times out on the absent region, but the table exists here.
    running.define_pending("cnt", r#"{"type":"counter"}"#).await;
    let path = "/v1/tables/cnt/items/k?w=2&timeout_ms=1";
    let patch = async |headers: &str| {
        let headers = format!("Content-Type: application/json\r\n{headers}");
        running.call("PATCH", path, &headers, r#"{"increment":1}"#).await
    };
    let retryable = |reply: &Reply| {
        assert_eq!(reply.problem()["code"], "write_concern_unmet");
        assert_eq!(reply.problem()["outcome"], "applied_locally");
        reply.problem()["retryable"].clone()
    };
    assert_eq!(retryable(&patch("").await), false);
    let idempotent = "Idempotency-Key: one\r\n";
    assert_eq!(retryable(&patch(idempotent).await), true);
    assert_eq!(retryable(&patch(idempotent).await), true);
    assert_eq!(running.get("/v1/tables/cnt/items/k").await.json()["value"], 2);
    running.stop().await;
}

#[actix_rt::test]
async fn an_idempotent_request_runs_once_and_repeats_its_response() {
    let running = Running::with_tables().await;
    let counter = "/v1/tables/cnt/items/k";
    let idempotent = "Content-Type: application/json\r\nIdempotency-Key: one\r\n";
    let patch = async |path, body| running.call("PATCH", path, idempotent, body).await;
    let first = patch(counter, r#"{"increment":3}"#).await;
    running.patch(counter, r#"{"increment":10}"#).await.assert_success();
    let again = patch(counter, r#"{"increment":3}"#).await;
    assert_eq!((again.status, &again.body), (first.status, &first.body));
    assert_eq!(tag(&again), tag(&first));
    assert_eq!(running.get(counter).await.json()["value"], 13);

    let other = patch(counter, r#"{"increment":4}"#).await;
    assert_eq!(other.refusal(), refused(422, "idempotency_key_reused"));
    // Another path is another request.
    let elsewhere = patch("/v1/tables/cnt/items/l", r#"{"increment":4}"#).await;
    assert_eq!(elsewhere.json()["value"], 4);

    assert_eq!(running.call("PUT", ITEM, idempotent, "1").await.status, 201);
    assert_eq!(running.call("PUT", ITEM, idempotent, "1").await.status, 201);
    assert_eq!(running.call("DELETE", ITEM, "Idempotency-Key: x\r\n", "").await.status, 204);
    assert_eq!(running.call("DELETE", ITEM, "Idempotency-Key: x\r\n", "").await.status, 204);
    running.stop().await;
}

#[actix_rt::test]
async fn only_applied_requests_are_remembered() {
    let running = Running::with_tables().await;
    let idempotent = "Content-Type: application/json\r\nIdempotency-Key: one\r\nIf-Match: *\r\n";
    let refusal = running.call("PUT", ITEM, idempotent, "1").await;
    assert_eq!(refusal.refusal(), refused(412, "version_mismatch"));
    running.put(ITEM, "0").await.assert_success();
    assert_eq!(running.call("PUT", ITEM, idempotent, "1").await.status, 200);
    // The item has changed since, but the condition held on the first attempt.
    running.delete(ITEM).await.assert_success();
    assert_eq!(running.call("PUT", ITEM, idempotent, "1").await.status, 200);
    assert_eq!(running.get(ITEM).await.status, 404);
    running.stop().await;
}

#[actix_rt::test]
async fn idempotency_keys_outgrow_their_memory_and_are_all_answered() {
    let running = Running::start_with(|settings| {
        settings.requests.idempotency_bytes_max = 1_200;
        settings.overlay.seal_bytes = 4_096;
    });
    let running = running.await;
    running.define("reg", r#"{"type":"register"}"#).await;
    let put = async |name: u32| {
        let headers = format!("Content-Type: application/json\r\nIdempotency-Key: {name}\r\n");
        running.call("PUT", ITEM, &headers, &name.to_string()).await
    };
    let mut first = Vec::new();
    for name in 0..40 {
        first.push(put(name).await);
    }
    for (name, first) in (0..).zip(first) {
        let again = put(name).await;
        assert!(first.status < 300, "{name}: {}", first.status);
        assert_eq!((again.status, again.body), (first.status, first.body));
    }
    assert_eq!(running.get(ITEM).await.json()["value"], 39);
    running.stop().await;
}

#[actix_rt::test]
async fn a_malformed_idempotency_key_is_refused() {
    let running = Running::with_tables().await;
    let long = "k".repeat(256);
    for key in ["", "a b", long.as_str(), "1\r\nIdempotency-Key: 2"] {
        let reply = put_if(&running, ITEM, &format!("Idempotency-Key: {key}"), "1").await;
        assert_eq!(reply.refusal(), refused(400, "bad_header"), "{key}");
    }
    assert_eq!(running.get(ITEM).await.status, 404);
    running.stop().await;
}
