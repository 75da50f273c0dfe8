//! These tests push what can never be stored, and what finds no room at present.

use serde_json::{Value, json};
use tombolo_settings::Settings;

use super::{Db, JsonAnswer, with_database, with_settings};

/// A revision gets 128 KiB of attachments. A tree gets 1 MiB.
fn small_limits(settings: &mut Settings) {
    settings.http.value_bytes_max = 16 << 10;
    settings.items.item_bytes_max = 64 << 10;
}

/// Returns an attachment of 120,000 bytes.
fn drawing(nth: usize) -> Value {
    json!({"data": format!("{nth:04}").repeat(40_000)})
}

impl Db {
    async fn push(&self, docs: &str) -> JsonAnswer {
        let body = format!(r#"{{"docs":[{docs}],"new_edits":false}}"#);
        self.send("POST /_bulk_docs", body.len(), &body).await
    }
}

#[actix_rt::test]
async fn an_unstorable_document_is_forbidden_alone_and_counted() {
    with_settings(small_limits, async |db| {
        let stored = json!({"_id": "bad", "_rev": "1-a", "_attachments": {"f": drawing(0)}});
        assert_eq!(db.push(&stored.to_string()).await.body, json!([]));
        let child = r#""_revisions":{"start":2,"ids":["b","a"]}"#;
        let names = (0..1_100).map(|nth| (format!("{nth:01000}"), json!({"data": ""})));
        let faults = [
            r#""a":"\ud83c""#.to_owned(),
            r#""\ud83c":1"#.to_owned(),
            r#""a":1,"a":2"#.to_owned(),
            r#""_mine":1"#.to_owned(),
            r#""_deleted":1"#.to_owned(),
            r#""_revisions":{"start":1e30,"ids":["b"]}"#.to_owned(),
            r#""_revisions":{"start":2,"ids":["other"]}"#.to_owned(),
            r#""_attachments":{"\ud83c":{"data":""}}"#.to_owned(),
            r#""_attachments":{"f":{"data":"","digest":"md5-AA=="}}"#.to_owned(),
            format!(r#""a":"{}""#, "x".repeat(16 << 10)),
            format!(r#""a":{}{}"#, "[".repeat(500), "]".repeat(500)),
            format!(r#""_attachments":{}"#, json!({"f": drawing(1), "g": drawing(2)})),
            // Only the leader finds these two.
            format!(r#"{child},"_attachments":{}"#, json!({"f": {"stub": true}, "g": drawing(1)})),
            format!(r#""_attachments":{}"#, names.collect::<Value>()),
        ];
        for (nth, fault) in faults.iter().enumerate() {
            let bad = format!(r#"{{{fault},"_id":"bad","_rev":"2-b"}}"#);
            let rows = db.push(&format!(r#"{bad},{{"_id":"{nth}","_rev":"1-a"}}"#)).await.body;
            let alone = db.send("PUT /bad?new_edits=false", bad.len(), &bad).await;
            assert_eq!(alone.status, 403, "{nth}");
            let reason = &alone.body["reason"];
            assert_eq!(
                rows,
                json!([{"id": "bad", "rev": "2-b", "error": "forbidden", "reason": reason}])
            );
        }
        assert_eq!(db.get("/").await["doc_count"], 1 + faults.len());
        assert_eq!(db.metrics.unstorable.get(), 2 * faults.len() as u64);
        assert_eq!(db.metrics.refused.get(), db.metrics.unstorable.get());
    })
    .await;
}

#[actix_rt::test]
async fn an_invalid_id_or_revision_is_missing_and_then_forbidden() {
    with_database(async |db| {
        let long = "x".repeat(513);
        for (id, rev) in [(&*long, "1-a"), ("_a", "1-a"), ("", "1-a"), ("a", "1-"), ("a", "0-a")] {
            let difference = db.call("POST /_revs_diff", json!({id: [rev]})).await.body;
            assert_eq!(difference, json!({id: {"missing": [rev]}}));
            let rows = db.push(&json!({"_id": id, "_rev": rev}).to_string()).await.body;
            assert_eq!(
                [&rows[0]["id"], &rows[0]["rev"], &rows[0]["error"]],
                [id, rev, "forbidden"]
            );
        }
    })
    .await;
}

#[actix_rt::test]
async fn a_document_beyond_the_limit_of_a_body_is_forbidden_alone() {
    with_database(async |db| {
        let data = "A".repeat(65 << 20);
        let video =
            format!(r#"{{"_attachments":{{"f":{{"data":"{data}"}}}},"_id":"v","_rev":"1-a"}}"#);
        let rows = db.push(&format!(r#"{video},{{"_id":"note","_rev":"1-a"}}"#)).await.body;
        assert_eq!([&rows[0]["id"], &rows[0]["error"]], ["v", "forbidden"]);
        assert_eq!(db.send("PUT /v?new_edits=false", video.len(), &video).await.status, 403);
        assert_eq!(db.get("/note").await["_rev"], "1-a");
        assert_eq!(db.get("/v").await["error"], "not_found");
    })
    .await;
}

#[actix_rt::test]
async fn a_document_that_is_full_of_conflicts_fails_the_push_until_one_is_settled() {
    with_settings(small_limits, async |db| {
        let leaf = |nth| json!({"_id": "a", "_rev": format!("1-{nth}"), "_attachments": {"f": drawing(nth)}});
        for nth in 0..8 {
            assert_eq!(db.push(&leaf(nth).to_string()).await.body, json!([]));
        }
        assert_eq!(db.push(&leaf(8).to_string()).await.status, 507);
        assert_eq!(db.call("PUT /a?new_edits=false", leaf(8)).await.status, 507);
        assert_eq!(db.send("DELETE /a?rev=1-0", 0, "").await.status, 200);
        assert_eq!(db.push(&leaf(8).to_string()).await.body, json!([]));
        assert_eq!(db.metrics.unstorable.get(), 0);
    })
    .await;
}

#[actix_rt::test]
async fn a_pushed_text_may_have_the_digest_of_its_compressed_bytes() {
    with_database(async |db| {
        for (line, content_type, status) in [
            ("PUT /a?new_edits=false", "text/plain", 201),
            ("PUT /b?new_edits=false", "application/json; charset=utf-8", 201),
            ("PUT /c?new_edits=false", "image/png", 403),
            ("PUT /a", "text/plain", 400),
        ] {
            let digest = "md5-QTVOnBwGnrw6Tx9YG1ZRyA==";
            let note = json!({"content_type": content_type, "digest": digest, "data": "aGk="});
            let answer =
                db.call(line, json!({"_rev": "1-a", "_attachments": {"note": note}})).await;
            assert_eq!(answer.status, status, "{line}");
        }
        let stored = db.get("/a").await;
        assert_eq!(stored["_attachments"]["note"]["digest"], "md5-SfaKXIST7CwL9ImCHCH8Ow==");
    })
    .await;
}
