//! A region that is put back to a snapshot gives its old sequences to new writes. No token of the lost time passes for
//! them, and every token from before the snapshot stays valid.

use serde_json::{Value, json};

use crate::support::{
    FeedConsumer, FeedEvents, HttpReply, LocalCluster, LocalRegion, column, copy_directory, item,
    replace_contents,
};

/// The tokens that clients hold after writing one order and one note.
struct Tokens {
    version: String,
    session: String,
    position: String,
    sequence: String,
}

fn send(region: &LocalRegion, method: &str, key: &str, header: (&str, &str)) -> HttpReply {
    let body: &[u8] = if method == "PUT" { b"\"shipped\"" } else { b"" };
    region.client().send(method, &item("orders", key), &[header], body).unwrap()
}

/// Writes `value` to the order `key`, and a note with that id.
fn write(region: &LocalRegion, key: &str, value: &str) -> Tokens {
    let written = region.call("PUT", &item("orders", key), Some(&json!(value)));
    region.call("PUT", &format!("/couch/notes/{value}"), Some(&json!({}))).expect(201);
    Tokens {
        version: written.header("etag").unwrap().to_owned(),
        session: written.header("tombolo-session").unwrap().to_owned(),
        position: FeedConsumer::from_now(region).position,
        sequence: region.get("/couch/notes/_changes")["last_seq"].as_str().unwrap().to_owned(),
    }
}

/// Writes the order `kept`, takes a snapshot, and writes the order `1`. Then it puts the snapshot back. Returns the
/// tokens from before the snapshot, and those of the lost time.
fn lose_a_write() -> (LocalCluster, Tokens, Tokens) {
    let mut cluster = LocalCluster::start_alone(&|_| {});
    let snapshot = cluster.folder().join("snapshot");
    let a = cluster.at_mut("a");
    a.define("orders", "register");
    a.define("notes", "revisions");
    // The tokens from before the snapshot then have a start id too.
    a.restart();
    let kept = write(a, "kept", "new");
    a.stop();
    copy_directory(&a.data_dir, &snapshot);
    a.start();
    let lost = write(a, "1", "paid");
    a.kill();
    replace_contents(&a.data_dir, &snapshot);
    a.start();
    (cluster, kept, lost)
}

fn notes_since(region: &LocalRegion, sequence: &str) -> Vec<String> {
    let page = region.get(&format!("/couch/notes/_changes?since={sequence}"));
    let rows = page["results"].as_array().unwrap().iter();
    let mut ids: Vec<_> = rows.map(|row| row["id"].as_str().unwrap().to_owned()).collect();
    ids.sort_unstable();
    ids
}

fn batch_status(region: &LocalRegion, key: &str, version: &str) -> Value {
    let entry = json!({"table": "orders", "key": key, "put": "shipped", "if_match": version});
    let batch = region.call("POST", "/v1/batch", Some(&json!({"writes": [entry]})));
    batch.expect(200)["results"][0]["status"].take()
}

fn assert_noticed(region: &LocalRegion, lost: &Tokens) {
    let since = format!("/v1/changes?table=orders&since={}&wait_ms=0", lost.position);
    assert_eq!(region.call("GET", &since, None).expect(410)["code"], "position_expired");
    let resumed = format!("Last-Event-ID: {}\r\n", lost.position);
    assert_eq!(FeedEvents::open(region, "table=orders", &resumed).status(), 410);

    let read = send(region, "GET", "kept", ("Tombolo-Session", &lost.session));
    assert_eq!((read.status, read.header("tombolo-session-lost")), (200, Some("1")));
    let session = read.header("tombolo-session").unwrap();
    let next = send(region, "GET", "kept", ("Tombolo-Session", session));
    assert_eq!((next.status, next.header("tombolo-session-lost")), (200, None));
}

#[test]
fn no_token_of_a_lost_write_passes_for_its_successor() {
    let (cluster, _, lost) = lose_a_write();
    let a = cluster.at("a");
    assert_noticed(a, &lost);
    assert_eq!(notes_since(a, &lost.sequence), ["new"]);

    // These writes get the sequences of the lost ones.
    let successor = write(a, "1", "cancelled");
    let vector =
        |tokens: &Tokens| tombolo_protocol::decode_version(tokens.version.trim_matches('"'));
    assert_eq!(vector(&successor).unwrap(), vector(&lost).unwrap());
    assert_noticed(a, &lost);
    assert_eq!(notes_since(a, &lost.sequence), ["cancelled", "new"]);
    for method in ["GET", "PUT", "DELETE"] {
        let refused = send(a, method, "1", ("If-Match", &lost.version)).expect(412);
        assert_eq!(refused["code"], "version_mismatch");
    }
    assert_eq!(batch_status(a, "1", &lost.version), 412);
    let fresh = send(a, "GET", "1", ("If-None-Match", &lost.version)).expect(200);
    assert_eq!(fresh["value"], "cancelled");
    assert_eq!(send(a, "GET", "1", ("If-None-Match", &successor.version)).status, 304);
    assert_eq!(batch_status(a, "1", &successor.version), 200);
}

#[test]
fn tokens_from_before_a_snapshot_stay_valid() {
    let (cluster, kept, _) = lose_a_write();
    let a = cluster.at("a");
    write(a, "1", "cancelled");

    let page = a.get(&format!("/v1/changes?table=orders&since={}", kept.position));
    assert_eq!(column(&page["changes"], "value"), json!(["cancelled"]));
    let resumed = format!("Last-Event-ID: {}\r\n", kept.position);
    assert_eq!(FeedEvents::open(a, "table=orders", &resumed).keys(1), ["1"]);
    assert_eq!(notes_since(a, &kept.sequence), ["cancelled"]);
    let read = send(a, "GET", "kept", ("Tombolo-Session", &kept.session));
    assert_eq!((read.status, read.header("tombolo-session-lost")), (200, None));
    assert_eq!(send(a, "GET", "kept", ("If-None-Match", &kept.version)).status, 304);
    send(a, "PUT", "kept", ("If-Match", &kept.version)).expect(200);
}
