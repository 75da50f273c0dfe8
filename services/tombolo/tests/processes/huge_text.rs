//! A region never loads a text that exceeds its memory bound. No reader may take that text for empty or deleted.

use serde_json::{Value, json};
use tombolo_text::lib0::{write_bytes, write_integers};
use tombolo_text::merge;

use crate::backups::back_up;
use crate::support::{CliRun, FeedConsumer, FeedEvents, LocalCluster, RawEditor, column, item};

/// Returns a document with the text "kept", and an array whose estimate is just above 192 MiB.
fn huge_document() -> Vec<u8> {
    const ANY_CONTENT: u64 = 8;
    const NULL_TAG: u8 = 126;
    let mut array = Vec::new();
    write_integers(&mut array, &[1, 1, 2, 0, ANY_CONTENT, 1]);
    write_bytes(&mut array, b"array");
    // Each value takes one byte, so their length is also their count.
    write_bytes(&mut array, &vec![NULL_TAG; 7 << 20]);
    array.push(0);
    merge(&[&RawEditor::insertion(1, "kept"), &array])
}

#[test]
fn a_text_beyond_the_memory_bound_is_refused_openly_and_kept() {
    let root = tempfile::tempdir().unwrap();
    let cluster = LocalCluster::start_alone(&|settings| {
        settings.region.memory_bytes_max = 192 << 20;
        settings.items.item_bytes_max = 10 << 20;
        settings.backup.directory = root.path().to_str().unwrap().parse().unwrap();
    });
    let a = cluster.at("a");
    a.define("docs", "text");
    let mut consumer = FeedConsumer::from_now(a);
    let mut events = FeedEvents::open(a, "since=now", "");
    RawEditor::join(a, "docs/huge").synchronize(&huge_document()).unwrap();
    a.put("docs", "later", "short");

    let huge = item("docs", "huge");
    let reads = json!({"reads": [{"table": "docs", "key": "huge"}]});
    for (method, path, body) in [
        ("GET", &*huge, None),
        ("PUT", &huge, Some(json!("new"))),
        ("PATCH", &huge, Some(json!({"insert": {"at": 0, "text": "x"}}))),
        ("POST", "/v1/reads", Some(reads)),
    ] {
        let problem = a.call(method, path, body.as_ref()).expect(500);
        assert!(
            problem["detail"].as_str().unwrap().contains("region.memory_bytes_max"),
            "{problem}"
        );
    }

    // Readers of lists go on. No text can have the value that they get.
    let scanned = a.get("/v1/tables/docs/items?limit=1");
    assert_eq!(column(&scanned["items"], "value"), json!([null]));
    let filtered = a.get("/v1/tables/docs/items?limit=1&filter=%7B%22$eq%22:%22x%22%7D");
    assert_eq!(filtered["items"], scanned["items"]);
    consumer.catch_up(a, "");
    assert_eq!(json!(consumer.items), json!({"docs/huge": null, "docs/later": "short"}));
    assert_eq!(events.entry().unwrap().get("value"), Some(&Value::Null));
    assert_eq!(events.keys(1), ["later"]);
    a.call("PUT", &item("docs", "later"), Some(&Value::Null)).expect(422);

    let export = CliRun::at(a, &["export", "docs"]);
    assert!(export.code != 0 && export.errors.contains(r#""huge" exceeds"#), "{export:?}");
    let backup = root.path().join("a");
    back_up(a, &backup);
    a.call("DELETE", &huge, None).expect(204);
    let from = backup.to_str().unwrap();
    let restore = CliRun::at(a, &["restore", "--from", from, "--table", "docs", "--as", "copy"]);
    assert_eq!(restore.code, 0, "{restore:?}");
    let whole = CliRun::at(a, &["export", "copy", "--whole"]).expect(0).out;
    let load = CliRun::with_input(a, &["put", "loaded", "--from", "-"], &whole);
    assert_eq!(load.code, 0, "{load:?}");
    assert!(RawEditor::join(a, "loaded/huge").document() == huge_document());
}
