//! A device pulls what some grant reads, and pushes what some grant writes.

use serde_json::{Value, json};

use super::{KEYS, READABLE, UNSEEN, WRITABLE, grants_of_ann, issue_to_ann, issue_with};
use crate::support::{HttpClient, HttpReply, column};
use crate::tokens::couch::OpenRequest;
use crate::tokens::{client, create, start_alone};

fn send(client: &mut HttpClient, method: &str, path: &str, body: &Value) -> HttpReply {
    let headers = [("Content-Type", "application/json")];
    client.send(method, &format!("/couch/{path}"), &headers, body.to_string().as_bytes()).unwrap()
}

fn get(client: &mut HttpClient, path: &str) -> HttpReply {
    client.call("GET", &format!("/couch/{path}"), None).unwrap()
}

/// Pushes a revision of each key, and returns the refusals.
fn push(client: &mut HttpClient, rev: &str) -> Value {
    let attachments = json!({"f": {"content_type": "text/plain", "data": "eA=="}});
    let docs = KEYS.map(|id| json!({"_id": id, "_rev": rev, "_attachments": attachments}));
    send(client, "POST", "docs/_bulk_docs", &json!({"docs": docs, "new_edits": false})).expect(201)
}

#[test]
fn a_device_syncs_by_all_its_grants_and_gets_the_old_documents_of_a_new_one() {
    let cluster = start_alone(&|_| {});
    let a = cluster.at("a");
    for table in ["docs", "outbox", "wiki"] {
        a.define(table, "revisions");
    }
    let all = &mut client(a.api, &create(a, "all"));
    assert_eq!(push(all, "1-a"), json!([]));
    let token = issue_to_ann(a);
    let ann = &mut client(a.api, &token);
    assert_reads(ann);

    assert_eq!(column(&push(ann, "1-b"), "error"), json!(vec!["forbidden"; 5]));
    for id in KEYS.into_iter().filter(|id| !WRITABLE.contains(id)) {
        for (method, part) in [("PUT", ""), ("DELETE", ""), ("PUT", "/f"), ("DELETE", "/f")] {
            send(ann, method, &format!("docs/{id}{part}?rev=1-a"), &json!({})).expect(403);
        }
    }
    for id in KEYS {
        let rev = if WRITABLE.contains(&id) { "1-b" } else { "1-a" };
        assert_eq!(get(all, &format!("docs/{id}")).expect(200)["_rev"], rev, "{id}");
    }
    for (method, path) in
        [("PUT", "wiki/acme-ann-1"), ("POST", "wiki/_compact"), ("DELETE", "docs")]
    {
        send(ann, method, path, &json!({})).expect(403);
    }

    let sequence = get(ann, "docs/_changes").expect(200)["last_seq"].clone();
    send(ann, "PUT", "docs/_local/pull", &json!({"last_seq": sequence})).expect(201);
    let since = format!("docs/_changes?since={}", sequence.as_str().unwrap());
    assert_eq!(get(ann, &since).expect(200)["results"], json!([]));
    let mut grants = grants_of_ann();
    grants.push(json!({"scopes": ["read", "write"], "key_prefix": "a-"}));
    let promoted = &mut client(a.api, &issue_with(a, &grants));
    assert_eq!(get(promoted, "docs/_local/pull").expect(200)["last_seq"], sequence);
    assert!(get(promoted, &since).text().contains("a-unseen"));
    assert_eq!(get(promoted, "docs").expect(200)["doc_count"], 4);

    let line = format!("POST /couch/{since}&feed=continuous");
    let mut feed = OpenRequest::begin(a, &token, &line, &json!({}), 0);
    for (foreign, readable) in [("m-2", "acme-2"), ("m-3", "pub-2")] {
        for id in [foreign, readable] {
            send(all, "PUT", &format!("docs/{id}"), &json!({})).expect(201);
        }
        assert!(feed.line_with("\"id\"").contains(readable));
    }
    let posted = send(ann, "POST", "docs", &json!({})).expect(201);
    assert!(posted["id"].as_str().unwrap().starts_with("acme-ann-"), "{posted}");
}

fn assert_reads(ann: &mut HttpClient) {
    assert_eq!(get(ann, "_all_dbs").expect(200), json!(["docs", "wiki"]));
    assert_eq!(get(ann, "docs").expect(200)["doc_count"], 3);
    for call in ["_all_docs", "_all_docs?descending=true", "_changes", "_changes?descending=true"] {
        let text = get(ann, &format!("docs/{call}")).text();
        assert!(READABLE.iter().all(|id| text.contains(id)) && !text.contains(UNSEEN), "{text}");
        get(ann, &format!("outbox/{call}")).expect(403);
    }
    for id in KEYS {
        let may_read = READABLE.contains(&id);
        for part in ["", "/f"] {
            get(ann, &format!("docs/{id}{part}")).expect(if may_read { 200 } else { 403 });
        }
        for (call, body) in [
            ("_all_docs", json!({"keys": [id]})),
            ("_bulk_get", json!({"docs": [{"id": id}]})),
            ("_changes?filter=_doc_ids", json!({"doc_ids": [id]})),
            ("_revs_diff", json!({id: ["2-b"]})),
        ] {
            let answer = send(ann, "POST", &format!("docs/{call}"), &body).expect(200);
            assert_eq!(answer.to_string().contains("\"1-a\""), may_read, "{call}: {answer}");
        }
    }
}
