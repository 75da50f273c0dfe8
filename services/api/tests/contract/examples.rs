//! These tests run the reference's curl examples, and follow the links of `GET /`.

use serde_json::Value;

use crate::space;
use crate::support::{Reply, Running, call, reserved_address};

/// Sends the request of one curl command to the admin listener.
async fn curl(running: &Running, command: &str) -> Reply {
    // Every second part is quoted.
    let parts = command.split('\'').enumerate();
    let mut words =
        parts.flat_map(
            |(at, part)| {
                if at % 2 == 1 { vec![part] } else { part.split_whitespace().collect() }
            },
        );
    assert_eq!(words.next(), Some("curl"));
    let mut method = "GET";
    let mut path = "";
    let mut body = "";
    let mut header = "Content-Type: application/x-www-form-urlencoded";
    while let Some(word) = words.next() {
        match word {
            "-X" => method = words.next().unwrap(),
            "-H" => header = words.next().unwrap(),
            "-d" => body = words.next().unwrap(),
            url => path = url.strip_prefix("http://127.0.0.1:7402").unwrap(),
        }
    }
    let header = if body.is_empty() { String::new() } else { format!("{header}\r\n") };
    call(running.admin, method, path, &header, body).await
}

/// Returns the id and the example of every operation.
fn examples(document: &Value) -> Vec<(&str, &str)> {
    let paths = document["paths"].as_object().unwrap().values();
    let operations = paths.flat_map(|item| item.as_object().unwrap().values());
    operations
        .map(|it| {
            (
                it["operationId"].as_str().unwrap(),
                it["x-codeSamples"][0]["source"].as_str().unwrap(),
            )
        })
        .collect()
}

/// Makes a conflict for `operation` to settle, and returns its id.
async fn conflict_for(running: &Running, operation: &str) -> String {
    for value in ["2", "1"] {
        running.put(&format!("/v1/tables/max/items/{operation}"), value).await.assert_success();
    }
    let listed = running.get(&format!("/v1/conflicts?table=max&key={operation}")).await.json();
    let id = listed["conflicts"][0]["id"].as_str().unwrap();
    if operation == "undo_conflict" {
        running.call("POST", &format!("/v1/conflicts/{id}/dismiss"), "", "").await.assert_success();
    }
    id.to_owned()
}

#[actix_rt::test]
async fn every_call_has_a_curl_example_that_works() {
    let backups = tempfile::tempdir().unwrap();
    let backups = backups.path().to_str().unwrap();
    let alone = Running::start_with(|it| it.backup.directory = backups.parse().unwrap()).await;
    let with_peer = Running::start_partitioned(|_| {}).await;
    space::invite(alone.region(), "sa-east");
    alone.define("max", r#"{"type":"register","resolver":"max"}"#).await;
    let document = call(alone.admin, "GET", "/openapi.json", "", "").await.json();
    for (id, example) in examples(&document) {
        let mut example = example
            .replace("/var/backups/tombolo", backups)
            .replace("127.0.0.1:7433", &reserved_address().to_string())
            // Only one region runs, so a home moves to itself.
            .replace(r#":"eu-west""#, r#":"us-east""#);
        if example.contains("CONFLICT_ID") {
            example = example.replace("CONFLICT_ID", &conflict_for(&alone, id).await);
        }
        if example.contains("TOKEN_ID") {
            let body = r#"{"name":"a","scopes":["read"]}"#;
            let token = call(alone.admin, "POST", "/v1/tokens", "", body).await.json();
            example = example.replace("TOKEN_ID", token["id"].as_str().unwrap());
        }
        if example.contains("users") {
            // An earlier example may have left the table.
            let dropped = alone.delete("/v1/tables/users").await;
            assert!(matches!(dropped.status, 204 | 404), "{dropped:?}");
            alone.define("users", r#"{"type":"register"}"#).await;
            alone.put("/v1/tables/users/items/alice", "1").await.assert_success();
        }
        let running = if example.contains("eu-west") { &with_peer } else { &alone };
        for command in example.lines() {
            let reply = curl(running, command).await;
            if id == "restore_conflict" {
                // One region can make conflicts only in a `max` table, where the loser always loses.
                assert_eq!(reply.problem()["code"], "would_lose_again");
            } else if id == "edit_redis_key" && command.contains("PATCH") {
                // This crate has no Redis server. The process tests make the edits.
                assert_eq!(reply.problem()["code"], "wrong_type_operation");
            } else {
                assert!(reply.status < 400, "{command}: {} {}", reply.status, reply.text());
            }
        }
    }
    for (id, example) in examples(&alone.get("/openapi.json").await.json()) {
        assert!(example.starts_with("curl ") && example.contains(":7401/"), "{id}: {example}");
    }
    alone.stop().await;
    with_peer.stop().await;
}

#[actix_rt::test]
async fn the_root_of_each_listener_links_to_the_reference_and_the_console() {
    let running = Running::start().await;
    let elsewhere = format!("http://{}{}", running.front.addresses[0][1], space::below("/console"));
    let [docs, own] = ["docs", "console"].map(|page| match space::place() {
        space::Place::Default => page.to_owned(),
        _ => space::below(&format!("/{page}")),
    });
    for (listener, console) in [(running.api, &elsewhere), (running.admin, &own)] {
        let page = call(listener, "GET", "/", "", "").await;
        assert_eq!(page.header("content-type"), Some("text/html; charset=utf-8"), "{page:?}");
        for link in [&docs, console] {
            assert!(page.text().contains(&format!("<a href=\"{link}\">")), "{}", page.text());
        }
    }
    running.stop().await;
}
