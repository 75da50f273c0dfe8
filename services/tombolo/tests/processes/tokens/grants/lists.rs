//! Pages, streams and transactions honour all grants, also at a distant home and after a restart.

use serde_json::{Value, json};

use super::{KEYS, READABLE, WRITABLE, issue_to_ann};
use crate::support::{Distance, FeedEvents, HttpClient, item, led_by};
use crate::tokens::{SERVED, await_verdict, client, start};

/// Returns the keys in the list `member` of all pages, with one row a page.
pub(super) fn keys(client: &mut HttpClient, path: &str, member: &str) -> Vec<String> {
    let mut keys = Vec::new();
    let mut cursor = String::new();
    loop {
        let page =
            client.call("GET", &format!("{path}&limit=1{cursor}"), None).unwrap().expect(200);
        let rows = page[member].as_array().unwrap();
        keys.extend(rows.iter().map(|row| row["key"].as_str().unwrap().to_owned()));
        let Some(next) = page["next"].as_str() else { return keys };
        cursor = format!("&cursor={next}");
    }
}

#[test]
fn pages_streams_and_transactions_honour_all_grants_at_a_distant_home() {
    let mut cluster = start(Distance::None, &|_| {});
    let token = issue_to_ann(cluster.at("c"));
    await_verdict(cluster.at("b"), &token, SERVED);
    cluster.at_mut("b").restart();
    cluster.wait_settled();
    let [a, b, _] = cluster.all();
    let indexes = json!({"by_rank": {"fields": ["/rank"]}});
    let strategy = led_by("a", "sync");
    a.define_as("docs", &json!({"type": "document", "consistency": "strong", "strategy": strategy, "indexes": indexes}));
    for (rank, key) in KEYS.into_iter().rev().enumerate() {
        a.put("docs", key, json!({"rank": rank}));
    }
    let mut ann = client(b.api, &token);
    assert_pages(&mut ann);
    assert_writes(&mut ann);

    let b = cluster.at_mut("b");
    b.credentials.token = Some(token);
    let mut stream = FeedEvents::open(b, "table=docs&since=now", "");
    for key in KEYS {
        cluster.at("a").put("docs", key, json!({}));
    }
    assert_eq!(stream.keys(3), READABLE);
}

fn assert_pages(ann: &mut HttpClient) {
    let reversed = ["pub-1", "acme-bob-1", "acme-ann-1"];
    for (query, expected) in [
        ("items?reverse=false", &READABLE[..]),
        ("items?reverse=true", &reversed),
        ("items?prefix=a", &READABLE[..2]),
        ("items?prefix=m", &[]),
        ("items?from=acme-b&to=zz", &READABLE[1..]),
        ("items?filter=%7B%22rank%22:%7B%22$lt%22:5%7D%7D", &READABLE[1..]),
        ("indexes/by_rank?reverse=false", &reversed),
        ("indexes/by_rank?reverse=true&prefix=a", &READABLE[..2]),
    ] {
        let path = format!("/v1/tables/docs/{query}");
        assert_eq!(keys(ann, &path, "items"), expected, "{query}");
        let counted = ann.call("GET", &format!("{path}&count=true"), None).unwrap();
        assert_eq!(counted.header("tombolo-served-by"), Some("a"));
        assert_eq!(counted.body["count"], expected.len(), "{query}");
        assert!(counted.body["examined"].as_u64().unwrap() <= 3, "{query}");
    }
}

fn assert_writes(ann: &mut HttpClient) {
    let mut transact = |id, writes: &[Value]| {
        let body = json!({"writes": writes}).to_string();
        ann.send("POST", "/v1/transactions", &[("Idempotency-Key", id)], body.as_bytes()).unwrap()
    };
    let patch = |key| json!({"table": "docs", "key": key, "patch": {"set": {"/x": 1}}});
    let absent = |key| json!({"table": "docs", "key": key, "check": true, "if_none_match": "*"});
    let refused = transact("1", &[patch("acme-ann-1"), patch("acme-bob-1")]).expect(403);
    assert_eq!(refused["index"], 1);
    let reason = r#"lacks the scope write for the key "acme-bob-1"; it has that scope for keys that begin with "acme-ann-" or "inbox-""#;
    assert!(refused["detail"].as_str().unwrap().contains(reason), "{refused}");
    transact("2", &[patch("acme-ann-1"), absent("m-unseen")]).expect(403);
    transact("3", &[patch("acme-ann-1"), absent("acme-bob-1")]).expect(412);
    transact("4", &[patch("acme-ann-1"), patch("inbox-unseen"), absent("pub-2")]).expect(200);
    for key in KEYS {
        for path in [item("docs", key), format!("/v1/tables/docs/item?key={key}")] {
            let patched = ann.call("PATCH", &path, Some(&json!({"set": {"/x": 1}}))).unwrap();
            patched.expect(if WRITABLE.contains(&key) { 200 } else { 403 });
        }
    }
    for attempt in ["first", "repeated"] {
        for (key, value) in
            [("acme-ann-1", json!({"rank": 5, "x": 2})), ("inbox-unseen", Value::Null)]
        {
            let headers = [("Idempotency-Key", key)];
            let written = ann.send("PATCH", &item("docs", key), &headers, br#"{"set":{"/x":2}}"#);
            assert_eq!(written.unwrap().expect(200)["value"], value, "{attempt}");
        }
    }
}
