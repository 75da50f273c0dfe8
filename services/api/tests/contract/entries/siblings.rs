//! A short batch can return the siblings of many items, which must fit the memory budget.

use serde_json::{Value, json};
use tokio::task::yield_now;
use tombolo_region::memory::Purpose;

use crate::support::Running;

/// An eighth of this holds two of the test's items.
const BOUND_BYTES: usize = 2 << 20;

async fn batch(running: &Running, key: &str, writes: &[Value]) -> Value {
    let headers = format!("Content-Type: application/json\r\nIdempotency-Key: {key}\r\n");
    let body = json!({"writes": writes}).to_string();
    let reply = running.call("POST", "/v1/batch", &headers, &body).await;
    reply.json()["results"].take()
}

#[actix_rt::test]
async fn a_batch_waits_for_the_memory_of_its_siblings_and_leaves_the_excess_to_a_retry() {
    let running =
        Running::start_with(|settings| settings.region.memory_bytes_max = BOUND_BYTES).await;
    running.define("cart", r#"{"type":"register","resolver":"siblings"}"#).await;
    let long = json!("v".repeat(100_000)).to_string();
    let mut writes = Vec::new();
    for key in ["a", "a", "b", "c"] {
        let path = format!("/v1/tables/cart/items/{key}");
        let outdated = running.put(&path, "0").await.json()["version"].take();
        assert_eq!(running.put(&path, &long).await.status, 200);
        writes.push(json!({"table": "cart", "key": key, "put": 1, "if_match": outdated}));
    }
    let current = running.put("/v1/tables/cart/items/d", &long).await.json()["version"].take();

    let budget = running.region().memory();
    let other = budget.account().reserve(Purpose::Work, BOUND_BYTES).await.unwrap();
    let mut waiting = Box::pin(batch(&running, "all", &writes));
    while !budget.has_waiters() {
        tokio::select! {
            _ = &mut waiting => panic!("the batch has not waited"),
            () = yield_now() => {}
        }
    }
    let replacing = json!({"table": "cart", "key": "d", "put": 1, "if_match": current});
    assert_eq!(batch(&running, "one", &[replacing]).await[0]["status"], 200);
    drop(other);

    let results = waiting.await;
    assert!((0..3).all(|place| results[place]["siblings"].is_array()));
    assert_eq!(results[3]["code"], "overloaded");
    assert_eq!(results[3]["outcome"], "not_applied");
    let retried = batch(&running, "all", &writes).await;
    assert_eq!(retried[2]["version"], results[2]["version"]);
    assert_eq!(retried[3]["siblings"].as_array().unwrap().len(), 2);
    running.stop().await;
}
