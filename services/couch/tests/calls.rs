//! These tests call one region over HTTP. Those with PouchDB are in `services/clients`.
#![expect(clippy::unwrap_used, reason = "what fails fails the test, and says where")]

#[path = "calls/compression.rs"]
mod compression;
#[path = "calls/pushes.rs"]
mod pushes;

use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;

use futures_util::future::join_all;
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::task::yield_now;
use tombolo_api::{Listeners, Servers};
use tombolo_causality::RegionId;
use tombolo_couch::{Couch, CouchMetrics};
use tombolo_functions::QuickJs;
use tombolo_region::memory::Purpose;
use tombolo_region::{NewToken, Process, Region};
use tombolo_replication::access::{Grant, RequestLimits, Secret, TokenId};
use tombolo_settings::FirstToken;
use tombolo_settings::Settings;
use tombolo_tls::Tls;

struct Db {
    address: SocketAddr,
    region: Region,
    metrics: Arc<CouchMetrics>,
    token: String,
}

#[must_use]
struct JsonAnswer {
    status: u16,
    body: Value,
}

/// The work of a region's readers.
#[derive(Debug, PartialEq, Eq)]
struct ReadCost {
    scanned_items: u64,
    journal_bytes: u64,
}

/// Runs `test` on an empty database.
async fn with_database(test: impl AsyncFnOnce(&Db)) {
    with_settings(|_| {}, test).await;
}

async fn with_settings(change: fn(&mut Settings), test: impl AsyncFnOnce(&Db)) {
    let directory = tempfile::tempdir().unwrap();
    let mut settings = Settings::for_region(RegionId::new("a").unwrap(), directory.path());
    settings.listen.replication = "127.0.0.1:0".parse().unwrap();
    let secret = Secret::new(TokenId(1), [2; 32]);
    settings.security.tokens = true;
    settings.security.first_token_hash = Some(FirstToken::new(&secret, 1, settings.region.name));
    change(&mut settings);
    let tls = Tls::load(&settings).unwrap();
    let api = TcpListener::bind("127.0.0.1:0").unwrap();
    let admin = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = api.local_addr().unwrap();
    let process = Process::new(&settings, tls);
    let servers =
        Servers::open(&process, &settings, Listeners { api, admin, redis: Vec::new() }).unwrap();
    let dispatcher = servers.dispatcher(&settings, None);
    let region = Region::start(process, settings, Arc::new(QuickJs)).await.unwrap();
    let couch = Couch::new(&region.restricted());
    let metrics = Arc::clone(&couch.metrics);
    let _served = dispatcher.serve(region.clone(), vec![Box::new(couch)], None);
    let db = Db { address, region, metrics, token: secret.reveal() };
    assert_eq!(db.send("PUT /", 0, "").await.status, 201);
    test(&db).await;
    servers.stop().await.unwrap();
    db.region.stop().await;
}

impl Db {
    /// Writes `count` documents with the key prefix, and returns the database as its user sees it.
    async fn add_user(&self, prefix: &str, count: usize) -> Self {
        let docs: Vec<_> = (0..count).map(|nth| json!({"_id": format!("{prefix}{nth}")})).collect();
        assert_eq!(self.call("POST /_bulk_docs", json!({"docs": docs})).await.status, 201);
        let token = NewToken {
            name: "user".to_owned(),
            grants: Grant { key_prefix: prefix.to_owned(), ..Grant::ALL }.into(),
            limits: RequestLimits::default(),
            lifetime: None,
        };
        let token = self.region.access().create_token(token).await.unwrap().reveal();
        let metrics = Arc::clone(&self.metrics);
        Self { address: self.address, region: self.region.clone(), metrics, token }
    }

    /// Writes each of `ids` in a change of its own.
    async fn put_each(&self, ids: impl Iterator<Item = String>) {
        let lines: Vec<_> = ids.map(|id| format!("PUT /{id}")).collect();
        for lines in lines.chunks(20) {
            let puts = lines.iter().map(|line| self.call(line, json!({"last_seq": 1})));
            assert!(join_all(puts).await.iter().all(|answer| answer.status == 201));
        }
    }

    /// Returns the present sequence, without counting documents.
    async fn now(&self) -> String {
        self.get("/_changes?since=now").await["last_seq"].as_str().unwrap().to_owned()
    }

    /// Polls without news, then asks for the count, and returns the work of both.
    async fn poll(&self, since: &str, documents: usize) -> ReadCost {
        let scanned = &self.metrics.scanned;
        let scanned_before = scanned.get();
        let read_before = self.region.feed().read_bytes();
        assert_eq!(self.get(&format!("/_changes?since={since}")).await["results"], json!([]));
        assert_eq!(self.get("/").await["doc_count"], documents);
        ReadCost {
            scanned_items: scanned.get() - scanned_before,
            journal_bytes: self.region.feed().read_bytes() - read_before,
        }
    }

    async fn call(&self, line: &str, body: Value) -> JsonAnswer {
        let body = body.to_string();
        self.send(line, body.len(), &body).await
    }

    async fn get(&self, path: &str) -> Value {
        self.send(&format!("GET {path}"), 0, "").await.body
    }

    async fn send(&self, line: &str, length: usize, body: &str) -> JsonAnswer {
        self.send_with(line, &format!("Content-Length: {length}"), body.as_bytes()).await
    }

    async fn send_with(&self, line: &str, own_headers: &str, body: &[u8]) -> JsonAnswer {
        let line = line.replacen(' ', " /couch/db", 1);
        let headers = "Host: localhost\r\nConnection: close\r\nContent-Type: application/json";
        let headers = format!("{headers}\r\nAuthorization: Bearer {}", self.token);
        let request = format!("{line} HTTP/1.1\r\n{headers}\r\n{own_headers}\r\n\r\n");
        let mut stream = TcpStream::connect(self.address).await.unwrap();
        let mut answer = String::new();
        stream.write_all(&[request.as_bytes(), body].concat()).await.unwrap();
        stream.read_to_string(&mut answer).await.unwrap();
        let (head, body) = answer.split_once("\r\n\r\n").unwrap();
        let status = head.split(' ').nth(1).unwrap().parse().unwrap();
        let body: String = if head.contains("chunked") {
            // Each chunk follows a line with its size.
            body.split("\r\n").skip(1).step_by(2).collect()
        } else {
            body.to_owned()
        };
        JsonAnswer { status, body: serde_json::from_str(&body).unwrap() }
    }
}

#[actix_rt::test]
async fn a_bulk_beyond_one_batch_keeps_its_order_and_is_counted() {
    with_database(async |db| {
        let ids = || (0..1_100).map(|n| n.to_string());
        let docs: Vec<_> = ids().chain(["7".into()]).map(|id| json!({"_id": id})).collect();
        let rows = db.call("POST /_bulk_docs", json!({"docs": docs})).await.body;
        let (last, written) = rows.as_array().unwrap().split_last().unwrap();
        assert_eq!(
            *last,
            json!({"id": "7", "error": "conflict", "reason": "Document update conflict."})
        );

        let read = db.call("POST /_bulk_get", json!({"docs": written})).await.body;
        for (place, id) in ids().enumerate() {
            assert_eq!(
                read["results"][place]["docs"],
                json!([{"ok": {"_id": id, "_rev": written[place]["rev"]}}])
            );
        }
        assert_eq!(db.metrics.written.get(), 1_100);
        assert_eq!(db.metrics.refused.get(), 1);
        assert_eq!(db.metrics.read.get(), 1_100);
    })
    .await;
}

#[actix_rt::test]
async fn a_malformed_edit_keeps_its_whole_bulk_out() {
    with_database(async |db| {
        for (bad, status) in [
            (json!({"_id": "b", "_rev": "x"}), 400),
            (json!({"_id": "b".repeat(513), "_rev": "1-a"}), 400),
            (json!({"_id": "b", "_rev": "1-a", "_revisions": {"start": 1, "ids": ["b"]}}), 400),
            (json!({"_id": "b", "_attachments": {"f": {"stub": true}}}), 412),
        ] {
            let bulk = json!({"docs": [{"_id": "a"}, bad]});
            let refusal = db.call("POST /_bulk_docs", bulk).await;
            assert_eq!(refusal.status, status, "{bad}");
            assert!(refusal.body["reason"].as_str().unwrap().len() <= 300);
        }
        assert_eq!(db.get("/").await["doc_count"], 0);
    })
    .await;
}

#[actix_rt::test]
async fn a_bulk_whose_stubs_fill_a_plan_continues_in_the_next() {
    with_database(async |db| {
        let first = db.call("PUT /a/f", json!("x".repeat(1 << 20))).await.body;
        let edit = json!({"_id": "a", "_rev": first["rev"], "_attachments": {"f": {"stub": true}}});
        let mut docs = vec![edit; 130];
        docs.push(json!({"_id": "b"}));
        let rows = db.call("POST /_bulk_docs", json!({"docs": docs})).await.body;
        assert_eq!(rows[0]["ok"], true);
        assert_eq!(rows[129]["error"], "conflict");
        assert_eq!(rows[130]["ok"], true);
    })
    .await;
}

#[actix_rt::test]
async fn a_long_body_is_refused_before_it_is_sent() {
    with_database(async |db| {
        let cases = [
            ("PUT /a", 64, "too_large"),
            ("POST /_bulk_docs", 1_024, "too_large"),
            ("POST /_revs_diff", 4, "too_large"),
            ("PUT /a/f", 16, "attachment_too_large"),
        ];
        // Each connection lingers for seconds.
        join_all(cases.map(|(line, mebibytes, error)| async move {
            let refusal = db.send(line, (mebibytes << 20) + 1, "").await;
            assert_eq!(refusal.status, 413);
            assert_eq!(refusal.body["error"], error);
        }))
        .await;
    })
    .await;
}

#[actix_rt::test]
async fn compaction_drops_replaced_bodies_and_keeps_the_history() {
    with_database(async |db| {
        let first = db.call("PUT /a", json!({"n": 1})).await.body;
        assert_eq!(db.call("PUT /a", json!({"n": 2, "_rev": first["rev"]})).await.status, 201);
        let mut expected = db.get("/a?revs_info=true").await;
        assert_eq!(expected["_revs_info"][1], json!({"rev": first["rev"], "status": "available"}));
        assert_eq!(db.send("POST /_compact", 0, "").await.status, 202);
        expected["_revs_info"][1]["status"] = json!("missing");
        assert_eq!(db.get("/a?revs_info=true").await, expected);
    })
    .await;
}

#[actix_rt::test]
async fn a_deletion_without_its_document_s_id_spares_the_database() {
    with_database(async |db| {
        assert_eq!(db.send("DELETE /?rev=1-a", 0, "").await.status, 400);
        assert_eq!(db.get("/").await["db_name"], "db");
    })
    .await;
}

/// No count of these users is cached, as after other users have displaced it.
#[actix_rt::test]
async fn an_empty_poll_costs_the_same_with_any_number_of_users() {
    with_database(async |db| {
        let ann = db.add_user("ann:", 20).await;
        let bob = db.add_user("bob:", 20).await;
        let since_ann = ann.now().await;
        let since_bob = bob.now().await;
        let own_documents_twice = ReadCost { scanned_items: 40, journal_bytes: 0 };

        db.put_each((0..300).map(|user| format!("user{user}:note"))).await;
        assert_eq!(ann.poll(&since_ann, 20).await, own_documents_twice);
        db.put_each((300..900).map(|user| format!("user{user}:note"))).await;
        assert_eq!(bob.poll(&since_bob, 20).await, own_documents_twice);

        // A cached count does no worse.
        let work = ann.poll(&since_ann, 20).await;
        assert_eq!(work, own_documents_twice);
    })
    .await;
}

#[actix_rt::test]
async fn an_empty_poll_reads_little_of_other_users_large_changes() {
    with_database(async |db| {
        let ann = db.add_user("ann:", 20).await;
        let since = ann.now().await;
        for user in 0..50 {
            assert_eq!(
                db.call(&format!("PUT /user{user}:note"), json!({"text": "x".repeat(50_000)}))
                    .await
                    .status,
                201
            );
        }
        let work = ann.poll(&since, 20).await;
        assert_eq!(work.scanned_items, 40);
        assert!((128 << 10..256 << 10).contains(&work.journal_bytes), "{work:?}");
    })
    .await;
}

#[actix_rt::test]
async fn lists_jump_over_the_checkpoints_of_other_devices() {
    with_database(async |db| {
        db.add_user("", 3).await;
        // This id sorts before all local documents.
        assert_eq!(db.call("POST /", json!({"_id": "\0"})).await.status, 201);
        let scanned = &db.metrics.scanned;
        for devices in [0..20, 20..200] {
            db.put_each(devices.map(|device| format!("_local/{device}"))).await;
            let before = scanned.get();
            assert_eq!(db.get("/_changes").await["results"].as_array().unwrap().len(), 4);
            assert_eq!(scanned.get() - before, 4 + 16);
        }
        let listed = db.get("/_all_docs?descending=true").await;
        let ids = listed["rows"].as_array().unwrap().iter().map(|row| row["id"].as_str().unwrap());
        assert!(ids.eq(["2", "1", "0", "\0"]), "{listed}");
    })
    .await;
}

#[actix_rt::test]
async fn a_push_in_slices_is_checked_whole_and_sees_each_document_as_it_was() {
    with_database(async |db| {
        let first = db.call("PUT /a/f", json!("x")).await.body;
        let (_, parent) = first["rev"].as_str().unwrap().split_once('-').unwrap();
        let child = |hash| json!({"_id": "a", "_revisions": {"start": 2, "ids": [hash, parent]}});
        let mut docs = vec![child("without")];
        docs.extend(vec![json!({"_id": "b", "_rev": "1-b"}); 1_000]);
        docs.push(child("with"));
        docs[1_001]["_attachments"] = json!({"f": {"stub": true}});
        docs.push(json!({"_id": "c", "_rev": "1-c", "_attachments": {"f": {"stub": true}}}));
        let refusal = db.call("POST /_bulk_docs", json!({"new_edits": false, "docs": docs})).await;
        assert_eq!(refusal.status, 412);
        assert_eq!(db.get("/a").await["_rev"], first["rev"]);

        docs.pop();
        let rows = db.call("POST /_bulk_docs", json!({"new_edits": false, "docs": docs})).await;
        assert_eq!(rows.body, json!([]));
        assert_eq!(db.get("/a/f?rev=2-with").await, "x");
    })
    .await;
}

#[actix_rt::test]
async fn a_long_read_waits_for_memory_and_then_misses_nothing() {
    with_database(async |db| {
        assert_eq!(db.call("PUT /a", json!({})).await.status, 201);
        assert_eq!(db.call("PUT /b/f", json!("x".repeat(1_200_000))).await.status, 201);
        assert_eq!(db.call("PUT /c", json!({})).await.status, 201);
        let budget = db.region.memory();
        for (line, body) in [
            ("GET /b/f?", json!({})),
            ("GET /b?", json!({})),
            ("GET /b?open_revs=all", json!({})),
            ("POST /_all_docs?", json!({})),
            ("POST /_all_docs?descending=true", json!({"keys": ["a", "b", 7, "c"]})),
            ("POST /_changes?", json!({})),
            ("POST /_changes?feed=longpoll", json!({})),
            ("POST /_changes?descending=true", json!({})),
            ("POST /_bulk_get?", json!({"docs": [{"id": "a"}, {"id": "b"}, {"id": "c"}]})),
        ] {
            let line = format!("{line}&include_docs=true&attachments=true");
            let alone = db.call(&line, body.clone()).await;
            assert_eq!(alone.status, 200, "{line}");
            let mut others = budget.account().empty(Purpose::Unsent);
            others.set(budget.usage(Purpose::Unsent).bytes_max);
            let make_room = async {
                while !budget.has_waiters() {
                    yield_now().await;
                }
                assert_eq!(db.get("/a").await["_id"], "a");
                drop(others);
            };
            let (waited, ()) = tokio::join!(db.call(&line, body), make_room);
            assert!(waited.body == alone.body, "{line}");
        }
    })
    .await;
}

#[actix_rt::test]
async fn a_bulk_get_without_a_revision_gives_every_leaf_and_the_winner_first() {
    with_database(async |db| {
        let leaves = [
            json!({"_id": "a", "_rev": "1-d"}),
            json!({"_id": "a", "_rev": "1-c"}),
            json!({"_id": "a", "_rev": "3-z", "_deleted": true}),
        ];
        assert_eq!(
            db.call("POST /_bulk_docs", json!({"new_edits": false, "docs": leaves})).await.status,
            201
        );
        let read = db.call("POST /_bulk_get", json!({"docs": [{"id": "a"}]})).await.body;
        assert_eq!(read["results"][0]["docs"], json!(leaves.map(|leaf| json!({"ok": leaf}))));
    })
    .await;
}
