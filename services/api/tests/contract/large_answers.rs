//! These tests leave large values out of answers and out of the idempotency ledger.

use serde_json::{Value, json};

use crate::support::{Reply, Running};

const SET: &str = "/v1/tables/tags/items/k";
const JSON: &str = "Content-Type: application/json\r\n";
const MINIMAL: &str = "Content-Type: application/json\r\nPrefer: return=minimal\r\n";

async fn add(running: &Running, headers: &str, element: usize) -> Reply {
    running.call("PATCH", SET, headers, &json!({"add": [element]}).to_string()).await
}

fn keyed(headers: &str, key: usize) -> String {
    format!("{headers}Idempotency-Key: {key}\r\n")
}

/// Starts a region whose ledger holds 64 KiB, with a set whose text has 10 KB.
async fn with_large_set() -> Running {
    let running = Running::start_with(|it| it.requests.idempotency_bytes_max = 64 << 10).await;
    running.define("tags", r#"{"type":"set"}"#).await;
    let elements: Value = (1_000..3_000).collect();
    assert_eq!(running.put(SET, &elements.to_string()).await.status, 201);
    running
}

#[actix_rt::test]
async fn a_minimal_answer_has_the_version_and_no_value() {
    let running = with_large_set().await;
    let added = add(&running, MINIMAL, 1).await;
    let read = running.get(SET).await.json();
    assert_eq!(
        (added.status, added.json()),
        (200, json!({"key": "k", "version": read["version"]}))
    );
    assert_eq!(added.header("preference-applied"), Some("return=minimal"));
    assert_eq!(read["value"][0], 1);
    assert_eq!(add(&running, JSON, 2).await.header("preference-applied"), None);

    let first = add(&running, &keyed(MINIMAL, 1), 3).await;
    let again = add(&running, &keyed(MINIMAL, 1), 3).await;
    assert_eq!((&again.body, again.header("tombolo-value")), (&first.body, None));
    let in_full = add(&running, &keyed(JSON, 1), 3).await;
    assert_eq!(in_full.header("tombolo-value"), Some("current"));
    assert_eq!(in_full.json()["version"], first.json()["version"]);
    assert_eq!(in_full.json()["value"], running.get(SET).await.json()["value"]);
    running.stop().await;
}

#[actix_rt::test]
async fn a_minimal_answer_still_shows_the_siblings_that_its_version_covers() {
    let running = Running::start().await;
    running.define("cart", r#"{"type":"register","resolver":"siblings"}"#).await;
    let path = "/v1/tables/cart/items/k";
    let first = running.put(path, "1").await;
    let on_first = format!("{MINIMAL}If-Match: {}\r\n", first.header("etag").unwrap());
    running.call("PUT", path, &on_first, "2").await.assert_success();
    let beside = running.call("PUT", path, &on_first, "3").await;
    assert_eq!(beside.json()["siblings"].as_array().unwrap().len(), 2);
    assert_eq!(beside.header("preference-applied"), None);
    running.stop().await;
}

#[actix_rt::test]
async fn large_answers_never_fill_the_ledger() {
    let running = with_large_set().await;
    let mut first = Vec::new();
    for key in 0..40 {
        first.push(add(&running, &keyed(JSON, key), key).await);
    }
    let current = running.get(SET).await.json();
    for (key, first) in first.iter().enumerate() {
        let again = add(&running, &keyed(JSON, key), key).await;
        assert_eq!((first.status, again.status), (200, 200));
        assert_eq!(again.header("etag"), first.header("etag"));
        // Three values fill just under half of the ledger.
        let (value, header) =
            if key < 3 { (&first.json(), None) } else { (&current, Some("current")) };
        assert_eq!(
            (&again.json()["value"], again.header("tombolo-value")),
            (&value["value"], header)
        );
    }

    running.define("hits", r#"{"type":"counter"}"#).await;
    for key in [1, 2, 1] {
        let headers = keyed(JSON, key);
        let counted =
            running.call("PATCH", "/v1/tables/hits/items/k", &headers, r#"{"increment":1}"#).await;
        assert_eq!(
            (&counted.json()["value"], counted.header("tombolo-value")),
            (&json!(key), None)
        );
    }

    assert_eq!(running.delete(SET).await.status, 204);
    let deleted = add(&running, &keyed(JSON, 9), 9).await;
    assert_eq!((deleted.status, deleted.header("tombolo-value")), (200, Some("current")));
    assert_eq!(deleted.json(), json!({"key": "k", "version": first[9].json()["version"]}));
    running.stop().await;
}

#[actix_rt::test]
async fn a_settled_conflict_whose_values_were_not_kept_is_repeated_with_the_current_ones() {
    let running = with_large_set().await;
    running.define("best", r#"{"type":"register","resolver":"max"}"#).await;
    for letter in ["b", "a"] {
        running
            .put("/v1/tables/best/items/k", &json!(letter.repeat(20_000)).to_string())
            .await
            .assert_success();
    }
    let conflicts = running.get("/v1/conflicts").await.json();
    let path =
        format!("/v1/conflicts/{}/dismiss", conflicts["conflicts"][0]["id"].as_str().unwrap());
    let first = running.call("POST", &path, &keyed("", 1), "").await;
    let again = running.call("POST", &path, &keyed("", 1), "").await;
    assert_eq!((first.status, first.header("tombolo-value")), (200, None));
    assert_eq!((again.json(), again.header("tombolo-value")), (first.json(), Some("current")));
    running.stop().await;
}
