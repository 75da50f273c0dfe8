//! These tests send bodies that are compressed with gzip, as couchbackup does.

use std::io::Read as _;

use flate2::Compression;
use flate2::read::GzEncoder;
use serde_json::json;

use super::{Db, JsonAnswer, with_database};

fn gzip(text: &str, level: Compression) -> Vec<u8> {
    let mut bytes = Vec::new();
    GzEncoder::new(text.as_bytes(), level).read_to_end(&mut bytes).unwrap();
    bytes
}

fn packed(text: &str) -> Vec<u8> {
    gzip(text, Compression::default())
}

async fn send(db: &Db, line: &str, encoding: &str, body: &[u8]) -> JsonAnswer {
    let headers = format!("Content-Encoding: {encoding}\r\nContent-Length: {}", body.len());
    db.send_with(line, &headers, body).await
}

/// Sends `body` in chunks of `chunk_bytes`, without a length.
async fn send_chunks(db: &Db, line: &str, body: &[u8], chunk_bytes: usize) -> JsonAnswer {
    let mut framed = Vec::new();
    for chunk in body.chunks(chunk_bytes).chain([&[][..]]) {
        framed.extend([format!("{:x}\r\n", chunk.len()).as_bytes(), chunk, b"\r\n"].concat());
    }
    db.send_with(line, "Content-Encoding: gzip\r\nTransfer-Encoding: chunked", &framed).await
}

#[actix_rt::test]
async fn every_call_takes_a_compressed_body() {
    with_database(async |db| {
        for (line, body) in [
            ("POST /_bulk_docs", r#"{"docs":[{"_id":"a","n":1}]}"#),
            ("POST /", r#"{"_id":"b","n":1}"#),
            ("PUT /c", r#"{"n":1}"#),
            ("PUT /d?new_edits=false", r#"{"_rev":"1-x","n":1}"#),
            ("PUT /_local/e", r#"{"n":1}"#),
            ("PUT /f/file", r#"{"n":1}"#),
        ] {
            assert_eq!(send(db, line, "gzip", &packed(body)).await.status, 201, "{line}");
        }
        for path in ["/a", "/b", "/c", "/d", "/_local/e", "/f/file"] {
            assert_eq!(db.get(path).await["n"], 1, "{path}");
        }
        for (line, body) in [
            ("POST /_bulk_get", r#"{"docs":[{"id":"a"}]}"#),
            ("POST /_all_docs", r#"{"limit":1}"#),
            ("POST /_changes?filter=_doc_ids", r#"{"doc_ids":["b"]}"#),
            ("POST /_revs_diff", r#"{"a":["9-z"]}"#),
            (
                "POST /_bulk_docs_dry_run",
                r#"{"new_edits":false,"docs":[{"_id":"g","_rev":"1-x"}]}"#,
            ),
        ] {
            let mut plain = db.send(line, body.len(), body).await;
            assert!(plain.status < 300, "{line}: {}", plain.body);
            let members = [packed(&body[..5]), packed(""), packed(&body[5..])].concat();
            // The region's own writes may move the end of the feed.
            plain.body.get_mut("last_seq").map(serde_json::Value::take);
            for mut answer in [
                send(db, line, "gzip", &packed(body)).await,
                send(db, line, "identity, X-Gzip", &members).await,
                send_chunks(db, line, &members, 1).await,
            ] {
                answer.body.get_mut("last_seq").map(serde_json::Value::take);
                assert_eq!((answer.status, &answer.body), (plain.status, &plain.body), "{line}");
            }
        }
        assert_eq!(send(db, "POST /_changes", "gzip", b"").await.status, 200);
    })
    .await;
}

#[actix_rt::test]
async fn another_encoding_or_a_broken_stream_is_refused_and_writes_nothing() {
    with_database(async |db| {
        let text = r#"{"docs":[{"_id":"a"}]}"#;
        let whole = packed(text);
        for encoding in ["br", "deflate", "gzip, gzip", "gzip\r\nContent-Encoding: br"] {
            let answer = send(db, "POST /_bulk_docs", encoding, &whole).await;
            assert_eq!((answer.status, &answer.body["error"]), (415, &json!("bad_content_type")));
            assert!(answer.body["reason"].as_str().unwrap().contains("with gzip"));
        }
        let mut wrong_checksum = whole.clone();
        wrong_checksum[whole.len() - 5] ^= 1;
        let with_rest = [&whole[..], b"x"].concat();
        let cut = (1..whole.len()).map(|end| &whole[..end]);
        for body in cut.chain([&wrong_checksum, &with_rest, text.as_bytes()]) {
            let answer = send(db, "POST /_bulk_docs", "gzip", body).await;
            assert_eq!((answer.status, &answer.body["error"]), (400, &json!("bad_request")));
            assert!(answer.body["reason"].as_str().unwrap().contains("cut off or damaged"));
        }
        assert_eq!(db.get("/").await["doc_count"], 0);
    })
    .await;
}

#[actix_rt::test]
async fn the_limit_of_a_compressed_body_applies_to_its_inflated_bytes() {
    with_database(async |db| {
        let spaces = " ".repeat(1 << 20);
        let mebibyte = packed(&spaces);
        // Without compression, gzip makes the longest list longer than the limit.
        let longest = format!("{{}}{}", &spaces.repeat(4)[2..]);
        let stored = gzip(&longest, Compression::none());
        assert_eq!(send(db, "POST /_revs_diff", "gzip", &stored).await.status, 200);
        let too_long = [mebibyte.repeat(4), packed("1")].concat();
        assert_eq!(send(db, "POST /_revs_diff", "gzip", &too_long).await.status, 413);
        let push = [mebibyte.repeat(64), packed("1")].concat();
        let answer = send_chunks(db, "POST /_bulk_docs", &push, push.len()).await;
        assert_eq!((answer.status, &answer.body["error"]), (413, &json!("too_large")));
    })
    .await;
}
