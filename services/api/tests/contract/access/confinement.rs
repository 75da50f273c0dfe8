//! These tests cover tokens that are confined to some tables and keys.

use serde_json::json;

use super::{Caller, Secured, column};
use crate::support::refused;

/// Starts a region where each key has a conflict, and returns a holder of `app_*` and `al/`.
async fn start(scopes: &[&str]) -> (Secured, Caller) {
    let secured = Secured::start().await;
    for table in ["app_notes", "secrets"] {
        secured.root.define(table, r#"{"type":"register","resolver":"max"}"#).await;
        for key in ["aa", "al%2F1", "al%2F2", "alf", "bo"] {
            for value in ["2", "1"] {
                let path = format!("/v1/tables/{table}/items/{key}");
                assert!(secured.root.send("PUT", &path, value).await.status < 300);
            }
        }
    }
    let grant = json!({"scopes": scopes, "tables": ["app_*"], "key_prefix": "al/"});
    let holder = secured.holder(grant).await;
    (secured, holder)
}

#[actix_rt::test]
async fn other_tables_and_keys_are_forbidden_whether_they_exist_or_not() {
    let (secured, holder) = start(&["read", "write"]).await;
    for path in [
        "app_notes/items/alf",
        "app_notes/items/absent",
        "app_notes/item?key=bo",
        "secrets/items/al%2F1",
        "%73ecrets/items/al%2F1",
        "absent/items/al%2F1",
    ] {
        for (method, body) in [("GET", ""), ("PUT", "3"), ("DELETE", "")] {
            let reply = holder.send(method, &format!("/v1/tables/{path}"), body).await;
            assert_eq!(reply.refusal(), refused(403, "forbidden"), "{method} {path}");
        }
    }
    for path in [
        "/v1/tables/app_notes/items/bo/history",
        "/v1/tables/app_notes/item/history?key=bo",
        "/v1/tables/secrets",
        "/v1/tables/secrets/items",
    ] {
        assert_eq!(holder.get(path).await.refusal(), refused(403, "forbidden"), "{path}");
    }
    let own = "/v1/tables/app_notes/items/al%2F1";
    assert_eq!(holder.send("PUT", own, "3").await.json()["value"], 3);
    assert_eq!(holder.get(&format!("{own}/history")).await.status, 200);
    secured.stop().await;
}

#[actix_rt::test]
async fn lists_and_scans_show_only_what_the_token_may_read() {
    let (secured, holder) = start(&["read", "monitor"]).await;
    assert_eq!(column(&holder.get("/v1/tables").await.json()["tables"], "name"), ["app_notes"]);
    let scan = async |caller: &Caller, query: &str| {
        caller.get(&format!("/v1/tables/app_notes/items?{query}")).await
    };
    for (query, keys) in [
        ("", &["al/1", "al/2"][..]),
        ("prefix=a", &["al/1", "al/2"]),
        ("prefix=al/2", &["al/2"]),
        ("prefix=b", &[]),
        ("from=a&to=z", &["al/1", "al/2"]),
        ("from=alf", &[]),
    ] {
        assert_eq!(column(&scan(&holder, query).await.json()["items"], "key"), keys, "{query}");
    }
    let first = scan(&holder, "limit=1").await.json();
    let next = scan(&holder, &format!("cursor={}", first["next"].as_str().unwrap())).await;
    assert_eq!(column(&next.json()["items"], "key"), ["al/2"]);
    let foreign = scan(&secured.root, "limit=3").await.json();
    let reply = scan(&holder, &format!("cursor={}", foreign["next"].as_str().unwrap())).await;
    assert!(!reply.text().contains("\"alf\""), "{}", reply.text());
    for path in ["/v1/counts", "/console/tables", "/console/conflicts"] {
        let reply = holder.get(path).await;
        assert!(
            reply.status == 200 && !reply.text().contains("secrets"),
            "{path}: {}",
            reply.text()
        );
    }
    secured.stop().await;
}

#[actix_rt::test]
async fn only_conflicts_of_granted_keys_are_shown_and_settled() {
    let (secured, holder) = start(&["read", "write"]).await;
    let own = holder.get("/v1/conflicts").await.json();
    let mut keys = column(&own["conflicts"], "key");
    keys.sort_unstable();
    assert_eq!(
        (keys, column(&own["conflicts"], "table")),
        (vec!["al/1", "al/2"], vec!["app_notes"; 2])
    );
    let all = secured.root.get("/v1/conflicts").await.json();
    assert_eq!(column(&all["conflicts"], "id").len(), 10);
    for id in column(&all["conflicts"], "id") {
        let reply = holder.send("POST", &format!("/v1/conflicts/{id}/dismiss"), "").await;
        let is_own = column(&own["conflicts"], "id").contains(&id);
        assert_eq!(reply.status == 200, is_own, "{}", reply.text());
    }
    secured.stop().await;
}

#[actix_rt::test]
async fn a_token_that_only_writes_learns_no_value() {
    let (secured, holder) = start(&["write"]).await;
    secured.root.define("app_siblings", r#"{"type":"register","resolver":"siblings"}"#).await;
    secured.root.define("app_counter", r#"{"type":"counter"}"#).await;
    let path = |table| format!("/v1/tables/app_{table}/items/al%2F1");
    let [root, holder] =
        [&secured.root, &holder].map(|it| it.with("Content-Type: application/json"));
    root.send("PUT", &path("notes"), "31415926").await.json();
    let first = root.send("PUT", &path("siblings"), "0").await;
    root.send("PUT", &path("siblings"), "31415926").await.json();
    root.send("PATCH", &path("counter"), r#"{"increment":31415926}"#).await.json();
    let beside = format!("If-Match: {}\r\nIdempotency-Key: a", first.header("etag").unwrap());
    for (header, method, table, body, status) in [
        ("Accept: */*", "PUT", "notes", "1", 200),
        ("If-None-Match: *", "PUT", "notes", "1", 412),
        (&beside, "PUT", "siblings", "1", 200),
        (&beside, "PUT", "siblings", "1", 200),
        ("Accept: */*", "PATCH", "counter", r#"{"increment":9007199254740991}"#, 422),
    ] {
        let reply = holder.with(header).send(method, &path(table), body).await;
        assert!(reply.status == status && !reply.text().contains("31415926"), "{}", reply.text());
    }
    assert!(root.get(&path("siblings")).await.text().contains("31415926"));
    secured.stop().await;
}

#[actix_rt::test]
async fn a_confined_administrator_cannot_widen_its_grant() {
    let (secured, holder) = start(&["administer"]).await;
    for (method, path, body) in [
        ("POST", "/v1/tokens", r#"{"name":"wider","scopes":["administer"]}"#),
        ("GET", "/v1/audit", ""),
        ("POST", "/v1/members", "{}"),
        ("POST", "/v1/failover", "{}"),
        ("POST", "/v1/backups", ""),
        ("POST", "/v1/links/eu-west/pause", ""),
        ("POST", "/v1/tables/app_notes/home", "{}"),
        ("DELETE", "/v1/tables/app_notes", ""),
    ] {
        assert_eq!(
            holder.send(method, path, body).await.refusal(),
            refused(403, "forbidden"),
            "{path}"
        );
    }
    let of_tables = secured.holder(json!({"scopes": ["administer"], "tables": ["app_*"]})).await;
    of_tables.define("app_carts", r#"{"type":"register"}"#).await;
    assert_eq!(of_tables.send("DELETE", "/v1/tables/secrets", "").await.status, 403);
    secured.stop().await;
}

#[actix_rt::test]
async fn an_administrator_of_some_tables_may_rehearse_on_those_only() {
    let (secured, _) = start(&["read"]).await;
    let holder = secured.holder(json!({"scopes": ["administer"], "tables": ["app_*"]})).await;
    // The handler runs, and finds that the source defines no function.
    let granted = holder.send("POST", "/v1/tables/app_notes/rehearsal", "{}").await;
    assert_eq!(granted.refusal(), refused(422, "bad_resolver"));
    let foreign = holder.send("POST", "/v1/tables/secrets/rehearsal", "{}").await;
    assert_eq!(foreign.refusal(), refused(403, "forbidden"));
    secured.stop().await;
}

#[actix_rt::test]
async fn each_entry_is_checked_against_the_grant() {
    let (secured, holder) = start(&["read", "write"]).await;
    for (table, key) in [("app_notes", "bo"), ("secrets", "al/1"), ("absent", "al/1")] {
        let reads =
            [json!({"table": "app_notes", "key": "al/1"}), json!({"table": table, "key": key})];
        let mut writes = reads.clone();
        (writes[0]["put"], writes[1]["put"]) = (json!(3), json!(3));
        let (reads, writes) = (json!({"reads": reads}), json!({"writes": writes}));
        for (path, body) in [("/v1/reads", &reads), ("/v1/transactions", &writes)] {
            let reply = holder.send("POST", path, &body.to_string()).await;
            assert_eq!(reply.refusal(), refused(403, "forbidden"), "{path} {table}");
            assert_eq!(reply.problem()["index"], 1);
        }
        let results = holder.send("POST", "/v1/batch", &writes.to_string()).await.json();
        assert_eq!(crate::entries::column(&results["results"], "status"), json!([200, 403]));
    }
    let audit = secured.root.get("/v1/audit").await;
    assert!(!["/v1/reads", "/v1/batch"].iter().any(|path| audit.text().contains(path)));
    secured.stop().await;
}

#[actix_rt::test]
async fn an_index_shows_only_granted_keys_and_no_count_of_others() {
    let (secured, holder) = start(&["read"]).await;
    let definition = r#"{"type":"register","indexes":{"by_n":{"fields":["/n"]}}}"#;
    secured.root.define("app_rows", definition).await;
    for key in ["al%2F1", "bo"] {
        secured
            .root
            .send("PUT", &format!("/v1/tables/app_rows/items/{key}"), r#"{"n":1}"#)
            .await
            .assert_success();
    }
    let index = loop {
        let index = holder.get("/v1/tables/app_rows/indexes").await.json()["indexes"][0].take();
        if index["state"] == "ready" {
            break index;
        }
    };
    assert!(index["items_done"].is_null() && index["items_total"].is_null(), "{index}");
    let page = holder.get("/v1/tables/app_rows/indexes/by_n?equal=1").await.json();
    assert_eq!(column(&page["items"], "key"), ["al/1"]);
    for path in ["/v1/tables/secrets/indexes", "/v1/tables/secrets/indexes/by_n"] {
        assert_eq!(holder.get(path).await.refusal(), refused(403, "forbidden"));
    }
    secured.stop().await;
}
