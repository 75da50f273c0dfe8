//! These tests cover the limits of one token.

use serde_json::{Value, json};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

use super::{Caller, Secured};
use crate::space;
use crate::support::{Reply, refused};

/// Repeats a request until its answer is `wanted`.
async fn until(caller: &Caller, wanted: u16) -> Reply {
    for _ in 0..10_000 {
        let reply = caller.get("/v1/tables").await;
        if reply.status == wanted {
            return reply;
        }
    }
    unreachable!("no answer had the status {wanted}")
}

#[actix_rt::test]
async fn a_token_over_its_rate_waits_while_others_are_served() {
    let secured = Secured::start().await;
    let holder = secured.holder(json!({"scopes": ["read"], "requests_per_s_max": 1})).await;
    let reply = until(&holder, 429).await;
    assert_eq!(
        (reply.refusal(), reply.header("retry-after")),
        (refused(429, "rate_limited"), Some("1"))
    );
    let document = secured.root.get("/openapi.json").await.json();
    crate::openapi::check(&document, ("GET", "/v1/tables"), &reply);
    tokio::time::sleep(core::time::Duration::from_secs(1)).await;
    assert_eq!(holder.get("/v1/tables").await.status, 200);
    secured.stop().await;
}

#[actix_rt::test]
async fn entries_count_against_the_rate_of_a_token() {
    let secured = Secured::start().await;
    secured.root.define("t", r#"{"type":"register"}"#).await;
    let entries = |name: &str, entry: fn(usize) -> Value| {
        json!({name: (0..1_000).map(entry).collect::<Vec<_>>()}).to_string()
    };
    let reads = entries("reads", |key| json!({"table": "t", "key": key.to_string()}));
    let writes = entries("writes", |key| json!({"table": "t", "key": key.to_string(), "put": 1}));
    let grant = json!({"scopes": ["read", "write"], "requests_per_s_max": 5});
    let holder = secured.holder(grant).await;
    assert_eq!(holder.send("POST", "/v1/reads", &reads).await.status, 200);
    for (path, body) in
        [("/v1/reads", &reads), ("/v1/batch", &writes), ("/v1/transactions", &writes)]
    {
        let reply = holder.send("POST", path, body).await;
        assert_eq!(reply.refusal(), refused(429, "rate_limited"), "{path}");
        assert_eq!(
            reply.problem()["detail"],
            "The token may send 5 entries a second to this region"
        );
    }
    assert_eq!(holder.get("/v1/tables/t/items").await.json()["items"], json!([]));
    secured.stop().await;
}

#[actix_rt::test]
async fn a_token_gets_another_connection_when_one_closes() {
    let secured = Secured::start().await;
    let holder = secured.holder(json!({"scopes": ["read"], "connections_max": 1})).await;
    let mut held = TcpStream::connect(holder.address).await.unwrap();
    let start = match space::place() {
        // An idle connection to an outsider takes nothing from the member.
        space::Place::Outsider => "GET /v1/changes HTTP/1.1\r\nAccept: text/event-stream",
        _ => "GET /v1/tables HTTP/1.1",
    };
    let request = format!("{start}\r\nHost: localhost\r\n{}\r\n", holder.headers);
    held.write_all(&space::addressed(request)).await.unwrap();
    let mut status = [0; 12];
    held.read_exact(&mut status).await.unwrap();
    assert_eq!(&status, b"HTTP/1.1 200");
    let reply = holder.at(secured.running.api).get("/v1/tables").await;
    assert_eq!(reply.refusal(), refused(429, "too_many_connections"));
    assert!(reply.header("retry-after").is_some());
    assert_eq!(secured.root.get("/v1/tables").await.status, 200);
    drop(held);
    assert_eq!(until(&holder, 200).await.status, 200);
    secured.stop().await;
}
