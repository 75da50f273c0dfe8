//! Tests the load of other stores' exports, and that a dry run foresees a load.

use serde_json::{Value, json};

use super::run;
use crate::support::{CliRun, LocalCluster, LocalRegion, eventually};

fn load(region: &LocalRegion, table: &str, options: &[&str], file: &str) -> CliRun {
    CliRun::with_input(
        region,
        &[&["put", table, "--from", "-", "-o", "json"], options].concat(),
        file,
    )
}

/// Returns the summary of a command that must succeed with `note`.
#[track_caller]
fn noted(run: &CliRun, note: &str) -> Value {
    assert!(run.code == 0 && run.errors.contains(note), "{run:?}");
    run.json()
}

/// Returns the place and the code of the first refusal.
fn refusal(run: &CliRun) -> [&str; 2] {
    let line = run.errors.lines().find(|line| line.starts_with("tombolo: line")).unwrap();
    [line.split(": ").nth(1).unwrap(), line.rsplit(' ').next().unwrap()]
}

#[test]
fn a_region_keeps_the_digits_and_the_revisions_of_an_export() {
    let cluster = LocalCluster::start();
    let a = cluster.at("a");
    let digits = "12345678901234567890.123456789012345678";
    for kind in ["register", "document", "revisions"] {
        a.define(kind, kind);
        let line = json!({"Item": {"id": {"S": "k"}, "n": {"N": digits}}});
        noted(&load(a, kind, &[], &line.to_string()), "DynamoDB");
        let stored = run(a, &format!("scan {kind} -o json")).expect(0).out;
        assert!(stored.contains(&format!(r#"{{"n":{digits}}}"#)), "{stored}");
    }

    let revisions = json!({"start": 2, "ids": ["b", "a"]});
    let note = json!({"content_type": "text/plain", "digest": "md5-OfItsGzip", "data": "aGk="});
    let dump = json!([
        {"_id": "ann", "_rev": "2-b", "_revisions": revisions, "_attachments": {"note": note}},
        {"_id": "ann", "_rev": "1-c"},
        {"_id": "bo", "_rev": "2-d", "_deleted": true},
    ]);
    let dump = dump.to_string();
    load(a, "revisions", &["--if-absent"], &dump).expect(2);
    assert_eq!(noted(&load(a, "revisions", &[], &dump), "CouchDB")["written"], 3);
    assert_eq!(noted(&load(a, "revisions", &[], &dump), "CouchDB")["left_as_they_were"], 3);
    let path = "/couch/revisions/ann?revs=true&conflicts=true";
    let ann = a.call("GET", path, None).expect(200);
    assert_eq!(ann["_revisions"], revisions);
    assert_eq!(ann["_conflicts"], json!(["1-c"]));
    assert_eq!(ann["_attachments"]["note"]["length"], 2);

    let plain = load(a, "document", &[], &dump).expect(4);
    assert!(plain.errors.contains("not loaded: losing revisions (1): ann\n"), "{plain:?}");
    assert_eq!(plain.json()["written"], 1);
}

#[test]
fn loaded_attachments_keep_their_types_and_loaded_dates_sort_by_time() {
    let cluster = LocalCluster::start_alone(&|_| {});
    let a = cluster.at("a");
    a.define("trips", "revisions");
    noted(
        &load(a, "trips", &[], include_str!("../../../../files/tests/programs/couchbackup.txt")),
        "CouchDB",
    );
    let may = a.call("GET", "/couch/trips/may", None).expect(200);
    assert_eq!(may["_attachments"]["map.png"]["content_type"], "image/png");

    run(a, "tables define events --type document --index by_time=/at").expect(0);
    let export = include_str!("../../../../files/tests/programs/mongoexport-relaxed.json");
    noted(&load(a, "events", &[], export), "MongoDB");
    eventually("the index is ready", || {
        a.call("GET", "/v1/tables/events/indexes", None).body["indexes"][0]["state"] == "ready"
    });
    let listed = run(a, "scan events --index by_time -o json").expect(0);
    let keys: Vec<_> = listed
        .out
        .lines()
        .map(|line| serde_json::from_str::<Value>(line).unwrap()["key"].clone())
        .collect();
    assert_eq!(keys, ["65a1b2c3d4e5f60718293a41", "moon", "second", "fraction", "7"]);

    let whole = run(a, "export events --whole").expect(0).out;
    let extended = whole.replacen(r#""table":"#, r#""owner":"ann","table":"#, 1);
    noted(&load(a, "events", &[], &extended), "unknown members, skipped (1): owner");
}

#[test]
fn a_dry_run_refuses_what_the_load_refuses_and_writes_nothing() {
    let cluster = LocalCluster::start();
    let a = cluster.at("a");
    load(a, "absent", &["--dry-run"], "{}").expect(3);
    for (kind, file) in [
        ("register", json!({"good": 1, "bad": "x".repeat(1 << 20)})),
        ("counter", json!({"good": 1, "bad": 1.5})),
        ("bounded_counter", json!({"good": 1, "bad": -1})),
        ("set", json!({"good": [1], "bad": [[1]]})),
        ("flag", json!({"good": true, "bad": 1})),
        ("document", json!({"good": {}, "bad": 1})),
        ("text", json!({"good": "a", "bad": 1})),
        (
            "revisions",
            json!([{"_id": "good", "_rev": "1-a"}, {"_id": "bad", "_rev": "1-a", "_x": 1}]),
        ),
    ] {
        a.define(kind, kind);
        let dry = load(a, kind, &["--dry-run"], &file.to_string()).expect(4);
        assert_eq!(run(a, &format!("scan {kind} -o json")).expect(0).out, "");
        let real = load(a, kind, &[], &file.to_string()).expect(4);
        assert_eq!(refusal(&dry), refusal(&real));
        assert_eq!(dry.json()["would_write"], 1, "{dry:?}");
        assert_eq!(real.json()["written"], 1, "{real:?}");
    }
    run(a, "tables define far --type flag --strategy leader_follower --home b").expect(0);
    let dry = load(a, "far", &["--dry-run"], r#"{"good":true,"bad":1}"#).expect(4);
    assert_eq!(dry.json()["would_write"], 1, "{dry:?}");
    load(a, "flag", &["--dry-run", "--if-absent"], r#"{"good":true}"#).expect(4);
    assert_eq!(
        noted(&load(a, "counter", &["--dry-run"], r#"{"good":1}"#), "1 would be skipped")["would_write"],
        0
    );
    load(a, "counter", &["--dry-run"], r#"{"good":2}"#).expect(4);
    let many: serde_json::Map<_, _> = (0..40).map(|nth| (nth.to_string(), json!(true))).collect();
    let dry = load(a, "flag", &["--dry-run"], &json!(many).to_string()).expect(0);
    assert_eq!(dry.json()["would_write"], 40);
    assert_eq!(run(a, "export flag").expect(0).lines().len(), 1);
}

#[test]
fn a_dry_run_of_a_single_item_is_refused() {
    let cluster = LocalCluster::start_alone(&|_| {});
    let a = cluster.at("a");
    a.define("notes", "register");
    CliRun::with_input(a, &["put", "notes", "k", "1", "--dry-run"], "").expect(2);
    a.call("GET", "/v1/tables/notes/items/k", None).expect(404);
}

#[test]
fn a_dry_run_adds_up_the_writes_of_one_key() {
    let cluster = LocalCluster::start_alone(&|settings| settings.items.item_bytes_max = 2 << 20);
    let a = cluster.at("a");
    a.define("sets", "set");
    let set = |count: usize| {
        let elements: Vec<_> = (0..count).map(|nth| format!("{nth:0500}")).collect();
        json!({"k": elements}).to_string()
    };
    load(a, "sets", &["--dry-run"], &set(2_500)).expect(0);
    load(a, "sets", &["--dry-run"], &set(5_000)).expect(4);
    let twice = r#"{"key":"k","value":[1]}"#.repeat(2);
    load(a, "sets", &["--dry-run", "--if-absent"], &twice).expect(4);
    load(a, "sets", &["--if-absent"], &twice).expect(4);
}
