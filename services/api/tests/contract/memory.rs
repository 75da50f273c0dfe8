//! A short request that becomes large waits for the memory budget, and a small one does not.

use futures_util::future::{Either, select};
use serde_json::{Map, Value, json};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::task::yield_now;
use tombolo_region::memory::Purpose;
use tombolo_settings::MEMORY_BYTES_MIN;

use crate::space;
use crate::support::Running;

const SET: &str = "/v1/tables/tags/items/k";
const JSON: &str = "Content-Type: application/json\r\n";

/// Starts a small region with a set of 900 KB.
async fn with_large_set() -> Running {
    let running =
        Running::start_with(|settings| settings.region.memory_bytes_max = MEMORY_BYTES_MIN).await;
    running.define("reg", r#"{"type":"register"}"#).await;
    running.define("docs", r#"{"type":"document"}"#).await;
    running.define("tags", r#"{"type":"set"}"#).await;
    let elements: Value = (0..900).map(|nth| format!("{nth:01000}")).collect();
    assert_eq!(running.put(SET, &elements.to_string()).await.status, 201);
    running
}

#[actix_rt::test]
async fn what_a_request_becomes_waits_for_memory_while_small_requests_pass() {
    let running = with_large_set().await;
    let budget = running.region().memory();
    let fields: Map<_, _> = (0..100).map(|nth| (nth.to_string(), json!(1))).collect();
    let long_paths = json!({"n".repeat(5_000): fields}).to_string();
    for (method, path, body, status) in [
        ("GET", SET, "", 200),
        ("GET", "/v1/tables/tags/items", "", 200),
        ("GET", "/v1/tables/tags/items/k/history", "", 200),
        ("GET", "/v1/changes?table=tags", "", 200),
        ("POST", "/v1/reads", r#"{"reads":[{"table":"tags","key":"k"}]}"#, 200),
        ("PUT", "/v1/tables/docs/items/k", &long_paths, 201),
        ("PATCH", SET, r#"{"add":[1]}"#, 200),
        ("DELETE", SET, "", 204),
    ] {
        let other = budget.account().reserve(Purpose::Work, MEMORY_BYTES_MIN).await.unwrap();
        let before = running.region().data().view().vector().clone();
        let is_queued = Box::pin(async {
            while !budget.has_waiters() {
                yield_now().await;
            }
        });
        let large = Box::pin(running.call(method, path, JSON, body));
        let Either::Left(((), large)) = select(is_queued, large).await else {
            panic!("{method} {path} has not waited");
        };
        assert_eq!(*running.region().data().view().vector(), before, "{method} {path}");
        assert!(running.put("/v1/tables/reg/items/k", "1").await.status < 300);
        assert_eq!(running.get("/v1/tables/reg/items/k").await.status, 200);
        drop(other);
        assert_eq!(large.await.status, status, "{method} {path}");
    }
    running.stop().await;
}

#[actix_rt::test]
async fn slow_readers_get_a_long_read_refused_but_not_the_answer_to_a_write() {
    let running = with_large_set().await;
    let mut unread = running.region().memory().charge(0);
    unread.convert(Purpose::Unsent);
    unread.set(running.region().settings().http.unsent_bytes_max);
    assert_eq!(running.get(SET).await.refusal().1, "overloaded");
    let added = running.patch(SET, r#"{"add":[1]}"#).await.json();
    drop(unread);
    assert_eq!(added["value"].as_array().unwrap().len(), 901);
    assert_eq!(running.get(SET).await.json()["value"], added["value"]);
    running.stop().await;
}

#[actix_rt::test]
async fn a_long_pipeline_is_answered_in_order_while_other_connections_hold_the_memory() {
    let running = with_large_set().await;
    let mut others = running.region().memory().account().empty(Purpose::Connections);
    others.set(MEMORY_BYTES_MIN);
    let head = space::below("/v1/tables/reg/items/k HTTP/1.1\r\nHost: localhost\r\n");
    let pairs = (100..200)
        .map(|value| format!("PUT {head}{JSON}Content-Length: 3\r\n\r\n{value}GET {head}\r\n"));
    let mut stream = TcpStream::connect(running.api).await.unwrap();
    stream.write_all(pairs.collect::<Vec<_>>().concat().as_bytes()).await.unwrap();
    stream.shutdown().await.unwrap();
    let mut answers = String::new();
    stream.read_to_string(&mut answers).await.unwrap();
    let values = answers.split(r#""value":"#).skip(1).map(|rest| rest[..3].parse::<u8>().unwrap());
    assert!(values.eq(100..200), "{answers}");
    running.stop().await;
}
