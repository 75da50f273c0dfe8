//! Tests `put --from` with whole files and with refused entries.

use std::fs;
use std::io::Write as _;
use std::process::Stdio;

use serde_json::{Value, json};

use super::MOCK_TABLE;
use crate::support::{CliRun, LocalCluster, eventually, mock_region, mock_response, tombolo};

/// The measured round trips of the fifteen places.
const ROUND_TRIPS: &str = "../../regions/settings/data/round_trips.ndjson";

/// Returns each line's key and value, sorted by key.
fn items(lines: &str) -> Vec<(String, Value)> {
    let item = |line| {
        let item: Value = serde_json::from_str(line).unwrap();
        (item["key"].as_str().unwrap().to_owned(), item["value"].clone())
    };
    let mut items: Vec<_> = lines.lines().map(item).collect();
    items.sort_by(|one, other| one.0.cmp(&other.0));
    items
}

#[test]
fn the_210_round_trips_come_back_from_another_region_as_they_were_loaded() {
    let cluster = LocalCluster::start();
    let [a, b, _] = cluster.all();
    CliRun::at(a, &["tables", "define", "round_trips", "--type", "register"]).expect(0);
    let loaded = CliRun::at(a, &["put", "round_trips", "--from", ROUND_TRIPS]).expect(0);
    assert_eq!(loaded.out, "210 written (210 created, 0 replaced), 0 not written\n");
    let summary = cluster.converge();
    assert_eq!(summary.items, 210);

    let scanned = CliRun::at(b, &["scan", "round_trips", "-o", "json"]).expect(0);
    let loaded = items(&fs::read_to_string(ROUND_TRIPS).unwrap());
    assert_eq!(loaded.len(), 210);
    // A scan returns items in key order.
    let keys = scanned.lines().into_iter().map(|line| items(line).remove(0).0);
    assert!(keys.eq(loaded.iter().map(|item| item.0.clone())));
    assert_eq!(items(&scanned.out), loaded);

    let prefix = ["scan", "round_trips", "--prefix", "us-east/", "--limit", "3", "-o", "json"];
    let found = CliRun::at(b, &prefix).expect(0);
    let keys: Vec<_> = items(&found.out).into_iter().map(|item| item.0).collect();
    assert_eq!(keys, ["us-east/af-south", "us-east/ap-northeast", "us-east/ap-south"]);
    let bounds = ["scan", "round_trips", "--from", "us-west/", "--to", "us-west0", "-o", "json"];
    assert_eq!(CliRun::at(b, &bounds).expect(0).lines().len(), 14);

    // A load accepts a scan's output.
    let again = ["put", "round_trips", "--from", "-", "-o", "json"];
    let again = CliRun::with_input(b, &again, &scanned.out).expect(0).json();
    assert_eq!(again, json!({"written": 210, "created": 0, "replaced": 210, "not_written": 0}));
}

#[test]
fn a_scan_of_more_than_a_page_shows_everything_once() {
    let cluster = LocalCluster::start();
    let a = cluster.at("a");
    a.define("notes", "register");
    let object: serde_json::Map<_, _> =
        (0..1_200).map(|nth| (format!("k{nth:04}"), json!(nth))).collect();
    let object = Value::from(object).to_string();
    CliRun::with_input(a, &["put", "notes", "--from", "-"], &object).expect(0);
    let scanned = CliRun::at(a, &["scan", "notes", "-o", "json"]).expect(0);
    let values = items(&scanned.out).into_iter().map(|item| item.1);
    assert!(values.eq((0..1_200).map(Value::from)));
    assert_eq!(CliRun::at(a, &["scan", "notes", "--limit", "1100"]).expect(0).lines().len(), 1_101);
}

#[test]
fn an_entry_that_is_refused_is_named_and_the_others_are_written() {
    let cluster = LocalCluster::start();
    let a = cluster.at("a");
    a.define("lists", "set");
    let lines = "{\"key\":\"a\",\"value\":[1]}\n{\"key\":\"b\",\"value\":2}\n{\"key\":\"c\",\"value\":[3]}\n";
    let load = ["put", "lists", "--from", "-"];
    let loaded = CliRun::with_input(a, &load, lines).expect(4);
    assert_eq!(loaded.out, "2 written (2 created, 0 replaced), 1 not written\n");
    for expected in ["tombolo: line 2: ", "tombolo: 1 of 3 entries were not written"] {
        assert!(
            loaded.errors.lines().any(|line| line.starts_with(expected)),
            "{expected}: {loaded:?}"
        );
    }
    assert_eq!([a.value("lists", "a"), a.value("lists", "c")], [json!([1]), json!([3])]);
}

#[test]
fn an_invalid_file_writes_nothing() {
    let cluster = LocalCluster::start();
    let a = cluster.at("a");
    a.define("notes", "register");
    let load = ["put", "notes", "--from", "-"];
    let lines = "{\"key\":\"a\",\"value\":1}\n{\"key\":\"b\",\"value\":{\"x\":1,}}\n";
    for dry_run in [&[][..], &["--dry-run"]] {
        let refused = CliRun::with_input(a, &[&load[..], dry_run].concat(), lines).expect(1);
        let expected = "tombolo: standard input: line 2, column 26: trailing comma; remove it\n";
        assert_eq!((&*refused.errors, &*refused.out), (expected, ""));
    }
    let table = "id;name\n007;Ann\n8;Bo\n";
    let load = [&load[..], &["--key", "id"]].concat();
    let shown = CliRun::with_input(a, &[&load[..], &["--dry-run"]].concat(), table).expect(0);
    assert_eq!(
        shown.lines(),
        ["KEY  VALUE", r#"007  {"name":"Ann"}"#, r#"8    {"name":"Bo"}"#, "2 would be written"]
    );
    let mixed =
        CliRun::with_input(a, &[&load[..], &["--dry-run"]].concat(), "id;zip\n1;01234\n2;90210\n");
    assert!(mixed.errors.contains("mixed in these columns: zip; pass --all-strings"), "{mixed:?}");
    assert_eq!(CliRun::at(a, &["export", "notes"]).expect(0).out, "");
    CliRun::with_input(a, &load, table).expect(0);
    assert_eq!(a.value("notes", "007"), json!({"name": "Ann"}));
    CliRun::with_input(a, &["put", "absent", "--from", "-"], "").expect(3);
}

#[test]
fn tsv_with_stray_quotes_is_refused_until_its_quoting_is_named() {
    let cluster = LocalCluster::start();
    let a = cluster.at("a");
    a.define("songs", "register");
    let load = ["put", "songs", "--from", "-", "--key", "id"];
    let table = "id\tvalue\n1\tIntro\n2\t\"Encore\n3\tMix 7\"\n";
    let refused = CliRun::with_input(a, &load, table).expect(1);
    let expected = "tombolo: standard input: line 3: quotes join several lines that could each be a \
        row; pass --quoting none to load them as rows, or --quoting csv to load them as one\n";
    assert_eq!(refused.errors, expected);
    assert_eq!(CliRun::at(a, &["export", "songs"]).expect(0).out, "");

    CliRun::with_input(a, &[&load[..], &["--quoting", "csv"]].concat(), table).expect(0);
    assert_eq!(a.value("songs", "2"), json!("Encore\n3\tMix 7"));
    let exported = CliRun::at(a, &["export", "songs", "--format", "tsv"]).expect(0).out;
    CliRun::with_input(a, &[&load[..], &["--quoting", "none"]].concat(), table).expect(0);
    assert_eq!([a.value("songs", "2"), a.value("songs", "3")], ["\"Encore", "Mix 7\""]);

    let noted = CliRun::with_input(a, &["put", "songs", "--from", "-"], &exported).expect_notes();
    assert!(noted.errors.contains("line 3: quotes join"), "{noted:?}");
    assert_eq!(a.value("songs", "2"), json!("Encore\n3\tMix 7"));
}

/// Covers every kind of table, as JSON lines and as CSV. Loading twice simulates repeating an interrupted
/// load.
#[test]
fn exports_load_unchanged_and_idempotently() {
    let cluster = LocalCluster::start();
    let a = cluster.at("a");
    let define = |table: &str, more: &[&str]| {
        CliRun::at(a, &[&["tables", "define", table, "--type"], more].concat()).expect(0);
    };
    let kinds: [(&str, &[&str], &str); 5] = [
        (
            "counter",
            &["counter"],
            "{\"key\":\"down\",\"value\":-3}\n{\"key\":\"up\",\"value\":9}\n",
        ),
        ("set", &["set"], "{\"key\":\"a/b\",\"value\":[1,\"x\"]}\n"),
        ("flag", &["flag"], "{\"key\":\"off\",\"value\":false}\n{\"key\":\"on\",\"value\":true}\n"),
        (
            "first",
            &["register", "--resolver", "first_write_wins"],
            "{\"key\":\"=1\",\"value\":{\"n\":1.50,\"t\":\"007\"}}\n",
        ),
        (
            "siblings",
            &["register", "--resolver", "siblings"],
            "{\"key\":\"a\",\"siblings\":[{\"value\":1},{\"value\":\"1\"}]}\n{\"key\":\"b\",\"value\":null}\n",
        ),
    ];
    for (kind, shape, lines) in kinds {
        define(kind, shape);
        for _ in 0..2 {
            CliRun::with_input(a, &["put", kind, "--from", "-"], lines).expect(0);
        }
        assert_eq!(CliRun::at(a, &["export", kind]).expect(0).out, lines);
        for exported in [&["scan", kind, "-o", "json"][..], &["export", kind, "--format", "csv"]] {
            let copy = format!("{kind}_{}", exported[0]);
            define(&copy, shape);
            let file = CliRun::at(a, exported).expect(0).out;
            CliRun::with_input(a, &["put", &copy, "--from", "-"], &file).expect(0);
            assert_eq!(CliRun::at(a, &["export", &copy]).expect(0).out, lines, "{file}");
        }
    }
    let again = CliRun::with_input(a, &["put", "counter", "--from", "-"], kinds[0].2).expect(0);
    let summary = "0 written (0 created, 0 replaced), 0 not written; 2 skipped because they \
        already exist: down, up\n";
    assert_eq!(again.out, summary);
}

#[test]
fn a_set_longer_than_a_request_loads_and_exports_unchanged() {
    let cluster = LocalCluster::start();
    let a = cluster.at("a");
    a.define("t", "set");
    let elements: Vec<_> = (0..2_500).map(|nth| format!("\"{nth:01000}\"")).collect();
    let line = format!("{{\"key\":\"k\",\"value\":[{}]}}\n", elements.join(","));
    for _ in 0..2 {
        CliRun::with_input(a, &["put", "t", "--from", "-"], &line).expect(0);
        assert!(CliRun::at(a, &["export", "t"]).expect(0).out == line);
    }
}

#[test]
fn a_document_longer_than_a_request_loads_and_exports_unchanged() {
    let cluster = LocalCluster::start();
    let a = cluster.at("a");
    let fields = r#"{"/n":{"type":"counter"},"/s":{"type":"set"}}"#;
    CliRun::at(a, &["tables", "define", "t", "--type", "document", "--fields", fields]).expect(0);
    let [x, y] = ["x", "y"].map(|letter| letter.repeat(530_000));
    let value = format!(r#"{{"n":7,"o":{{"a":"{x}","b":"{y}","c":null}},"s":["{x}","{y}"]}}"#);
    let line = format!("{{\"key\":\"k\",\"value\":{value}}}\n");
    for _ in 0..2 {
        CliRun::with_input(a, &["put", "t", "--from", "-"], &line).expect(0);
        assert!(CliRun::at(a, &["export", "t"]).expect(0).out == line);
    }
}

#[test]
fn an_export_for_excel_begins_with_a_mark_and_loads_unchanged() {
    let cluster = LocalCluster::start();
    let a = cluster.at("a");
    a.define("t", "register");
    a.define("copy", "register");
    let lines = "{\"key\":\"é;=1\",\"value\":[\"x,@y\"]}\n";
    CliRun::with_input(a, &["put", "t", "--from", "-"], lines).expect(0);
    let file = CliRun::at(a, &["export", "t", "--format", "tsv", "--bom"]).expect(0).out;
    let row = [r#""""é;\u003d1""""#, r#""[""x,\u0040y""]""#].join("\t");
    assert_eq!(file, format!("\u{feff}key:json\tvalue:json\n{row}\n"));
    CliRun::with_input(a, &["put", "copy", "--from", "-"], &file).expect(0);
    assert_eq!(CliRun::at(a, &["export", "copy"]).expect(0).out, lines);
    CliRun::at(a, &["export", "t", "--bom"]).expect(2);
}

#[test]
fn a_losing_value_is_skipped_without_a_conflict() {
    let cluster = LocalCluster::start();
    let a = cluster.at("a");
    for (resolver, written, kept) in [("max", "c", "b"), ("min", "b", "c")] {
        let define = ["tables", "define", resolver, "--type", "register", "--resolver", resolver];
        CliRun::at(a, &define).expect(0);
        let load = ["put", resolver, "--from", "-"];
        CliRun::with_input(a, &load, r#"{"a":5,"b":5,"c":5}"#).expect(0);
        for _ in 0..2 {
            let loaded = CliRun::with_input(a, &load, r#"{"a":5.0,"b":4,"c":6}"#).expect(4);
            let named: Vec<_> = loaded.errors.lines().filter(|it| it.contains("for key")).collect();
            let ending = format!("for key \"{kept}\"; the table keeps 5");
            assert!(named.len() == 1 && named[0].ends_with(&ending), "{loaded:?}");
            assert!(loaded.out.contains("skipped because they already exist: a, "), "{loaded:?}");
        }
        assert_eq!(a.value(resolver, kept), 5);
        assert_eq!(a.value(resolver, written), if written == "c" { 6 } else { 4 });
        let conflicts = CliRun::at(a, &["conflicts", "--table", resolver, "-o", "json"]).expect(0);
        assert_eq!(conflicts.out, "", "{resolver}");
    }
}

#[test]
fn lines_of_an_open_stream_are_written_as_they_arrive() {
    let cluster = LocalCluster::start();
    let a = cluster.at("a");
    a.define("notes", "register");
    let mut command = tombolo();
    command.args(["put", "notes", "--from", "-", "--url", &format!("http://{}", a.api)]);
    let command = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut load = command.spawn().unwrap();
    let mut input = load.stdin.take().unwrap();
    for key in ["one", "two"] {
        writeln!(input, "{{\"key\":\"{key}\",\"value\":1}}").unwrap();
        eventually("the line is written", || CliRun::at(a, &["get", "notes", key]).code == 0);
    }
    drop(input);
    let output = load.wait_with_output().unwrap();
    let (out, errors) = (String::from_utf8(output.stdout), String::from_utf8(output.stderr));
    assert_eq!(out.unwrap(), "2 written (2 created, 0 replaced), 0 not written\n");
    let note = "tombolo: the input is still open; writing further lines as they arrive\n";
    assert_eq!(errors.unwrap(), note);
}

#[test]
fn the_last_entry_of_a_key_wins() {
    let cluster = LocalCluster::start();
    let a = cluster.at("a");
    a.define("notes", "register");
    let line = |nth| format!("{{\"key\":\"k{}\",\"value\":{nth}}}\n", nth % 5);
    let lines: String = (0..200).map(line).collect();
    CliRun::with_input(a, &["put", "notes", "--from", "-"], &lines).expect(0);
    for nth in 195..200 {
        assert_eq!(a.value("notes", &format!("k{}", nth % 5)), nth);
    }
}

#[test]
fn a_load_waits_for_a_busy_region_and_stops_at_a_full_one() {
    let file = tempfile::NamedTempFile::new().unwrap();
    // One key, so that the second line waits for the first.
    fs::write(&file, "{\"key\":\"a\",\"value\":1}\n{\"key\":\"a\",\"value\":2}\n").unwrap();
    let (address, region) = mock_region(vec![
        mock_response(200, "", MOCK_TABLE),
        mock_response(503, "Retry-After: 1\r\n", ""),
        mock_response(201, "", r#"{"key":"a","version":"AQ"}"#),
        mock_response(507, "Retry-After: 1\r\n", ""),
    ]);
    let url = format!("http://{address}");
    let load = ["put", "t", "--from", file.path().to_str().unwrap(), "--url", &url];
    let loaded = CliRun::standalone(&load).expect(1);
    region.join().unwrap();
    assert_eq!(loaded.out, "1 written (1 created, 0 replaced), 1 not written\n");
    let stopped = "tombolo: loading stopped at line 2; run the command again";
    assert!(loaded.errors.contains(stopped), "{loaded:?}");
}

#[test]
fn a_load_does_not_start_if_the_region_is_unreachable() {
    let mut cluster = LocalCluster::start();
    cluster.at_mut("a").kill();
    let load = ["put", "notes", "--from", "-"];
    let loaded =
        CliRun::with_input(cluster.at("a"), &load, "{\"key\":\"a\",\"value\":1}").expect(5);
    assert_eq!(loaded.out, "");
}
