//! Tests the batches of `put --from`: what is repeated, halved, or written item by item.

use serde_json::{Value, json};

use super::MOCK_TABLE;
use crate::support::{CliRun, LocalCluster, mock_region, mock_response};

fn lines(keys: &[&str]) -> String {
    keys.iter().map(|key| json!({"key": key, "value": 1}).to_string() + "\n").collect()
}

fn problem(status: u16, code: &str) -> Value {
    json!({"status": status, "code": code, "detail": "why", "outcome": "not_applied"})
}

fn results(statuses: &[u16]) -> (u16, Value) {
    let results: Vec<_> = statuses.iter().map(|status| problem(*status, "code")).collect();
    (200, json!({"results": results}))
}

fn created() -> (u16, Value) {
    (201, json!({"key": "a", "version": "AQ"}))
}

/// Loads `keys` into a mock that gives `replies`. Returns the run, and the method and keys of each write.
fn load(keys: &[&str], replies: Vec<(u16, Value)>) -> (CliRun, Vec<String>) {
    let mut responses = vec![mock_response(200, "", MOCK_TABLE)];
    for (status, body) in replies {
        responses.push(mock_response(status, "", &body.to_string()));
    }
    let (url, region) = mock_region(responses);
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, lines(keys)).unwrap();
    // A session makes the requests sequential.
    let file = file.path().to_str().unwrap();
    let run = CliRun::standalone(&["put", "t", "--from", file, "--session", "s", "--url", &url]);
    (run, region.join().unwrap().iter().skip(1).map(|request| summary(request)).collect())
}

fn summary(request: &str) -> String {
    let words: Vec<_> = request.splitn(3, ' ').collect();
    if words[1] != "/v1/batch" {
        return format!("{} {}", words[0], words[1].rsplit('/').next().unwrap());
    }
    let body: Value = serde_json::from_str(request.split_once("\r\n\r\n").unwrap().1).unwrap();
    let keys = body["writes"].as_array().unwrap().iter().map(|it| it["key"].as_str().unwrap());
    format!("batch {}", keys.collect::<String>())
}

#[test]
fn only_the_entries_that_found_the_region_busy_are_repeated() {
    let replies = vec![results(&[503, 201, 422, 429]), results(&[201, 200]), results(&[200, 201])];
    let (run, requests) = load(&["a", "b", "c", "d", "a", "e"], replies);
    assert_eq!(requests, ["batch abcd", "batch ad", "batch ae"]);
    let run = run.expect(4);
    assert_eq!(run.out, "5 written (3 created, 2 replaced), 1 not written\n");
    assert_eq!(
        run.errors,
        "tombolo: line 3: why (code)\ntombolo: 1 of 6 entries were not written\n"
    );
}

#[test]
fn a_batch_that_is_refused_as_a_whole_is_halved() {
    let long = || (413, problem(413, "value_too_large"));
    let replies = vec![long(), results(&[201, 201]), long(), long(), created()];
    let (run, requests) = load(&["a", "b", "c", "d"], replies);
    assert_eq!(requests, ["batch abcd", "batch ab", "batch cd", "PUT c", "PUT d"]);
    assert!(run.expect(4).errors.starts_with("tombolo: line 3: why (value_too_large)\n"));
}

#[test]
fn a_release_without_batches_gets_single_writes() {
    for (status, code) in [(404, "no_such_route"), (503, "upgrade_needed")] {
        let replies =
            vec![(status, problem(status, code)), created(), created(), created(), created()];
        let (run, requests) = load(&["a", "b", "a", "c"], replies);
        assert_eq!(requests, ["batch ab", "PUT a", "PUT b", "PUT a", "PUT c"]);
        run.expect(0);
    }
}

#[test]
fn a_failed_batch_stops_the_load_at_its_first_line() {
    let replies = vec![results(&[201, 201]), (507, problem(507, "storage_full"))];
    let run = load(&["a", "b", "a", "c", "a"], replies).0.expect(1);
    assert_eq!(run.out, "2 written (2 created, 0 replaced), 3 not written\n");
    let stopped = "tombolo: line 3: why (storage_full)\ntombolo: loading stopped at line 3; ";
    assert!(run.errors.starts_with(stopped), "{run:?}");
}

#[test]
fn batches_keep_the_rules_of_each_kind_of_table() {
    let cluster = LocalCluster::start();
    let a = cluster.at("a");
    let file = |value: fn(u64) -> u64| {
        (0..64)
            .map(|nth| json!({"key": format!("k{nth}"), "value": value(nth)}).to_string())
            .collect::<String>()
    };
    for (table, definition, flags, replaced, skipped, refused) in [
        ("plain", "register", "-w 2", 64, 0_u64, 0),
        ("homed", "register --home b --acks semi_sync", "", 64, 0, 0),
        ("absent", "register", "--if-absent", 0, 0, 64),
        ("counter", "counter", "", 0, 64, 0),
        ("first", "register --resolver first_write_wins", "", 0, 64, 0),
        ("max", "register --resolver max", "", 23, 41, 0),
    ] {
        let define = format!("tables define {table} --type {definition}");
        CliRun::at(a, &define.split(' ').collect::<Vec<_>>()).expect(0);
        let load = format!("put {table} --from - -o json {flags}");
        let load: Vec<_> = load.split_whitespace().collect();
        assert_eq!(CliRun::with_input(a, &load, &file(|_| 40)).expect(0).json()["created"], 64);
        let again = CliRun::with_input(a, &load, &file(|nth| nth));
        // Only k40 exists with an equal value.
        let named =
            again.errors.matches("for key").count() + again.errors.matches(": line ").count();
        assert_eq!(named as u64, skipped.max(1) - 1 + refused, "{again:?}");
        let again = again.expect(if named > 0 { 4 } else { 0 }).json();
        let counts = ["replaced", "left_as_they_were", "not_written"];
        let counts = counts.map(|name| again[name].as_u64().unwrap_or(0));
        assert_eq!(counts, [replaced, skipped, refused], "{table}");
        let last = CliRun::at(
            cluster.at(if table == "homed" { "b" } else { "a" }),
            &["get", table, "k63", "-o", "json"],
        );
        assert_eq!(last.json()["value"], if replaced > 0 { 63 } else { 40 }, "{table}");
    }
}

#[test]
fn a_value_as_deep_as_a_single_write_takes_loads_beside_others() {
    let cluster = LocalCluster::start();
    let a = cluster.at("a");
    a.define("t", "register");
    let deep = format!("{{\"key\":\"deep\",\"value\":{}{}}}\n", "[".repeat(64), "]".repeat(64));
    let others: Vec<_> = (0..40).map(|nth| nth.to_string()).collect();
    let file = deep + &lines(&others.iter().map(String::as_str).collect::<Vec<_>>());
    let loaded = CliRun::with_input(a, &["put", "t", "--from", "-"], &file).expect(0);
    assert_eq!(loaded.out, "41 written (41 created, 0 replaced), 0 not written\n");
}

#[test]
fn a_region_without_a_backlog_is_asked_for_it_once() {
    let responses = [
        mock_response(200, "", MOCK_TABLE),
        mock_response(201, "", &created().1.to_string()),
        mock_response(404, "", &problem(404, "no_such_route").to_string()),
        mock_response(201, "", &created().1.to_string()),
        mock_response(201, "", &created().1.to_string()),
    ];
    let (url, region) = mock_region(responses.into());
    let value = "x".repeat(600_000);
    let lines = ["a", "b", "c"].map(|key| json!({"key": key, "value": value}).to_string() + "\n");
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, lines.concat()).unwrap();
    let file = file.path().to_str().unwrap();
    CliRun::standalone(&["put", "t", "--from", file, "--session", "s", "--url", &url]).expect(0);
    let requests: Vec<_> = region.join().unwrap().iter().map(|it| summary(it)).collect();
    assert_eq!(requests, ["GET t", "PUT a", "GET backlog", "PUT b", "PUT c"]);
}
