//! Tests `delete --prefix`: what it deletes, what it refuses, and when it reports success.

use serde_json::{Value, json};

use super::{MOCK_TABLE, run};
use crate::support::{CliRun, LocalCluster, LocalRegion, mock_region, mock_response};

fn load(region: &LocalRegion, table: &str, keys: impl IntoIterator<Item = String>) {
    let line = |key| json!({"key": key, "value": 1}).to_string() + "\n";
    let lines: String = keys.into_iter().map(line).collect();
    CliRun::with_input(region, &["put", table, "--from", "-"], &lines).expect(0);
}

fn keys(region: &LocalRegion, table: &str) -> Vec<String> {
    let page = region.get(&format!("/v1/tables/{table}/items?keys_only=true"));
    let items = page["items"].as_array().unwrap().iter();
    items.map(|item| item["key"].as_str().unwrap().to_owned()).collect()
}

#[test]
fn only_the_keys_with_the_prefix_are_deleted_in_every_region() {
    let cluster = LocalCluster::start();
    let a = cluster.at("a");
    a.define("notes", "register");
    let others = ["a%", "a%&0", "b"];
    let odd = ["a%&/", "a%&/\"\n", "a%&/é"];
    let numbered = (0..2_497).map(|nth| format!("a%&/{nth}"));
    load(a, "notes", others.into_iter().chain(odd).map(str::to_owned).chain(numbered));

    let tried = run(a, "delete notes --prefix a%&/ --dry-run").expect(0);
    assert_eq!(tried.out, "2,500 items would be deleted\n");
    let deleted = run(a, "delete notes --prefix a%&/ --yes -w 3 -o json").expect(0);
    assert_eq!(deleted.json(), json!({"deleted": 2_500, "refused": 0, "dry_run": false}));
    for region in cluster.all() {
        assert_eq!(run(region, "scan notes --keys-only").expect(0).lines()[1..], others);
    }
    assert_eq!(run(a, "delete notes --prefix a%&/ --yes").expect(0).out, "0 items deleted\n");
}

#[test]
fn a_script_needs_a_prefix_and_a_yes() {
    let cluster = LocalCluster::start_alone(&|_| {});
    let a = cluster.at("a");
    a.define("notes", "register");
    a.put("notes", "ann", 1);
    for (line, cause) in [
        ("delete notes --prefix a", "needs --yes"),
        ("delete notes --prefix= --yes", "an empty prefix"),
        ("delete notes --prefix= --dry-run", "an empty prefix"),
        ("delete notes ann --prefix a --yes", "cannot be used with"),
        ("delete notes ann --dry-run", "cannot be used with"),
        ("delete notes --prefix a --yes --if-match AQ", "cannot be used with"),
        ("delete notes --yes", "required"),
    ] {
        let refused = run(a, line).expect(2);
        assert!(refused.errors.contains(cause), "{line}: {refused:?}");
    }
    assert_eq!(keys(a, "notes"), ["ann"]);
    run(a, "delete missing --prefix a --yes").expect(3);
}

#[test]
fn no_losing_revision_takes_the_place_of_a_deleted_document() {
    let cluster = LocalCluster::start_alone(&|_| {});
    let a = cluster.at("a");
    a.define("docs", "revisions");
    let rivals: Vec<_> =
        (0..9).map(|nth| json!({"_id": "ann", "_rev": format!("1-{nth}")})).collect();
    let push = json!({"new_edits": false, "docs": rivals});
    a.call("POST", "/couch/docs/_bulk_docs", Some(&push)).expect(201);
    assert_eq!(run(a, "delete docs --prefix a --yes").expect(0).out, "1 item deleted\n");
    assert_eq!(keys(a, "docs"), [""; 0]);
}

#[test]
fn refused_deletions_are_named_by_the_dry_run_too() {
    let cluster = LocalCluster::start_alone(&|_| {});
    let a = cluster.at("a");
    a.define_as("names", &json!({"type": "register", "resolver": "first_write_wins"}));
    load(a, "names", (10..22).map(|nth| format!("n{nth}")));
    for flag in ["--dry-run", "--yes"] {
        let refused = run(a, &format!("delete names --prefix n {flag}")).expect(4);
        let errors: Vec<_> = refused.errors.lines().collect();
        assert!(errors[0].starts_with("tombolo: key \"n10\": "), "{errors:?}");
        assert_eq!(errors[10..], ["tombolo: the region refuses to delete 12 items"]);
    }
}

fn page(keys: &[&str]) -> (u16, Value) {
    let items: Vec<_> = keys.iter().map(|key| json!({"key": key})).collect();
    (200, json!({"items": items, "next": null}))
}

fn problem(status: u16, code: &str) -> Value {
    json!({"status": status, "code": code, "detail": "why", "outcome": "not_applied"})
}

fn results(results: &[Value]) -> (u16, Value) {
    (200, json!({"results": results}))
}

fn deleted() -> Value {
    json!({"status": 204})
}

/// Deletes from a mock that gives `replies`. Returns the run, and the keys of each batch.
fn delete_from_mock(replies: &[(u16, Value)]) -> (CliRun, Vec<String>) {
    let replies =
        replies.iter().map(|(status, body)| mock_response(*status, "", &body.to_string()));
    let table = mock_response(200, "", MOCK_TABLE);
    let (url, region) = mock_region([table].into_iter().chain(replies).collect());
    let run = CliRun::standalone(&[
        "delete",
        "t",
        "--prefix",
        "p",
        "--yes",
        "--no-pacing",
        "--url",
        &url,
    ]);
    let batches = region.join().unwrap().into_iter().filter(|request| request.starts_with("POST"));
    let keys = batches.map(|request| {
        let body: Value = serde_json::from_str(request.split_once("\r\n\r\n").unwrap().1).unwrap();
        body["writes"].as_array().unwrap().iter().map(|it| it["key"].as_str().unwrap()).collect()
    });
    (run, keys.collect())
}

#[test]
fn a_busy_entry_is_repeated_and_a_refused_batch_is_halved() {
    let (run, batches) = delete_from_mock(&[
        page(&["a", "b", "c", "d"]),
        (413, problem(413, "value_too_large")),
        results(&[problem(503, "overloaded"), deleted()]),
        results(&[deleted()]),
        results(&[problem(404, "no_such_item"), deleted()]),
        page(&[]),
    ]);
    assert_eq!(batches, ["abcd", "ab", "a", "cd"]);
    assert_eq!(run.expect(0).out, "3 items deleted\n");
}

#[test]
fn an_interrupted_deletion_reports_its_progress_and_fails() {
    let full = results(&[deleted(), problem(507, "storage_full")]);
    let run = delete_from_mock(&[page(&["a", "b"]), full]).0.expect(1);
    assert_eq!(run.out, "1 item deleted\n");
    assert!(run.errors.contains("(storage_full)"), "{run:?}");
}

#[test]
fn a_prefix_that_somebody_still_writes_is_no_success() {
    let passes = ["a", "b", "c"].map(|key| [page(&[key]), results(&[deleted()])]);
    let run = delete_from_mock(passes.as_flattened()).0.expect(4);
    assert!(run.errors.contains("stop their writers"), "{run:?}");
}
