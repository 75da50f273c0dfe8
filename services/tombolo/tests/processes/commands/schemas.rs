//! Tests the commands on documents, deadlines, indexes, transactions and the change feed.

use serde_json::{Value, json};

use super::run;
use crate::support::{CliRun, LocalCluster, Process, eventually, tombolo};

const FIELDS: &str = r#"{"/views":{"type":"counter"},"/tags":{"type":"set"}}"#;

fn entries(run: &CliRun) -> Vec<Value> {
    run.lines().into_iter().map(|line| serde_json::from_str(line).unwrap()).collect()
}

fn keys(run: CliRun) -> String {
    let entries = entries(&run.expect(0));
    entries.iter().map(|entry| entry["key"].as_str().unwrap()).collect::<Vec<_>>().join(" ")
}

#[test]
fn documents_are_patched_and_exported_unchanged() {
    let cluster = LocalCluster::start();
    let a = cluster.at("a");
    for table in ["docs", "json", "csv"] {
        let defined = run(a, &format!("tables define {table} --type document --fields {FIELDS}"));
        assert!(defined.expect(0).out.contains("\n/views  counter"));
    }
    run(a, r#"put docs a {"n":1.50,"empty":{},"none":null,"tags":["x"],"views":2}"#).expect(0);
    run(a, r#"patch docs a {"increment":{"/views":3},"add":{"/tags":["y"]}}"#).expect(0);
    run(a, r#"patch docs a {"address":{"city":"Bern"}} --merge"#).expect(0);
    let expected =
        r#"{"address":{"city":"Bern"},"n":1.50,"empty":{},"none":null,"tags":["x","y"],"views":5}"#;
    assert_eq!(a.value("docs", "a"), serde_json::from_str::<Value>(expected).unwrap());
    let others =
        (-10..10).map(|nth| json!({"key": nth, "value": {"tags": [], "views": nth}}).to_string());
    CliRun::with_input(a, &["put", "docs", "--from", "-"], &others.collect::<String>()).expect(0);
    let exported = run(a, "export docs").expect(0).out;
    for format in ["json", "csv"] {
        let file = run(a, &format!("export docs --format {format}")).expect(0).out;
        for _ in 0..2 {
            CliRun::with_input(a, &["put", format, "--from", "-"], &file).expect(0);
            assert_eq!(run(a, &format!("export {format}")).expect(0).out, exported);
        }
    }
}

#[test]
fn deadlines_are_set_shown_exported_and_loaded() {
    let cluster = LocalCluster::start();
    let a = cluster.at("a");
    for table in ["logins", "json", "csv"] {
        let defined = run(a, &format!("tables define {table} --type register --ttl 2h")).expect(0);
        assert!(defined.lines()[1].contains("  2h  "), "{defined:?}");
    }
    assert!(
        run(a, "put logins short 1 --ttl 30m")
            .expect(0)
            .out
            .starts_with("short created, expires at 2")
    );
    assert!(run(a, "get logins short").expect(0).out.contains("EXPIRES AT"));
    run(a, "put logins kept 1 --ttl none").expect(0);
    assert!(!run(a, "get logins kept").expect(0).out.contains("EXPIRES AT"));
    run(a, "put logins short 1 --ttl 30").expect(2);

    let item = |key, time| json!({"key": key, "value": 1, "expires_at": time}).to_string();
    let late = (0..20).map(|nth| item(format!("late{nth}"), "2099-01-01T12:30:00Z"));
    let past = (0..20).map(|nth| item(format!("past{nth}"), "2001-01-01T00:00:00Z"));
    let file = late.chain(past).collect::<String>() + r#"{"key":"plain","value":1}"#;
    let loaded = CliRun::with_input(a, &["put", "logins", "--from", "-"], &file).expect(0);
    let summary = "21 written (21 created, 0 replaced), 0 not written; 20 skipped because they have expired\n";
    assert_eq!(loaded.out, summary);
    for format in ["json", "csv"] {
        let file = run(a, &format!("export logins --format {format}")).expect(0).out;
        CliRun::with_input(a, &["put", format, "--from", "-"], &file).expect(0);
        let copy = entries(&run(a, &format!("get {format} kept plain late7 -o json")).expect(0));
        assert_eq!(copy[0].get("expires_at"), None);
        assert!(copy[1]["expires_at"].is_string());
        assert!(copy[2]["expires_at"].as_str().unwrap().starts_with("2099-01-01T12:"));
    }
    assert!(!run(a, "tables alter logins --ttl none").expect(0).out.contains("TTL"));
}

#[test]
fn an_index_is_added_queried_and_dropped() {
    let cluster = LocalCluster::start();
    let a = cluster.at("a");
    a.define("t", "register");
    let file =
        r#"{"a":{"c":"x","n":3},"b":{"c":"x","n":-1},"c":{"c":"y","n":2},"d":{"c":"x","n":-5}}"#;
    CliRun::with_input(a, &["put", "t", "--from", "-"], file).expect(0);
    assert!(
        run(a, "tables alter t --index by_c=/c,/n").expect(0).out.ends_with("\nby_c   /c,/n\n")
    );
    let ready = "INDEX  FIELDS  STATE\nby_c   /c,/n   ready\n";
    eventually("the index is ready", || run(a, "tables indexes t").expect(0).out == ready);
    assert!(run(a, "tables show t").expect(0).out.ends_with(ready));
    assert_eq!(keys(run(a, "scan t --index by_c --equal x -o json")), "d b a");
    assert_eq!(keys(run(a, "scan t --index by_c --equal x --from -1 --reverse -o json")), "a b");
    assert_eq!(keys(run(a, "scan t --index by_c --equal x --equal -5 -o json")), "d");
    assert_eq!(run(a, "scan t --reverse --keys-only --limit 3").expect(0).out, "KEY\nd\nc\nb\n");
    run(a, "tables alter t --drop-index by_c").expect(0);
    let ending = "(no_such_index)\nhelp: `tombolo tables indexes t` lists the indexes, and \
                  `tombolo tables alter t --index NAME=/FIELD` adds one.\n";
    assert!(run(a, "scan t --index by_c").expect(3).errors.ends_with(ending));
}

#[test]
fn a_transaction_writes_all_of_its_items_or_none() {
    let cluster = LocalCluster::start();
    let a = cluster.at("a");
    for table in ["t", "u"] {
        let defined = run(a, &format!("tables define {table} --type register --home a --group g"));
        assert!(defined.expect(0).out.contains("(home=a,group=g,"));
    }
    assert!(run(a, "failover t").expect(0).out.contains("note: group g moves together: t, u\n"));
    let entry = |table, key| json!({"table": table, "key": key, "put": 1, "if_none_match": "*"});
    let writes = json!([entry("t", "x"), entry("u", "y"), entry("t", "z")]);
    let done = CliRun::with_input(a, &["transact", "-"], &writes.to_string()).expect(0);
    assert_eq!(
        done.lines().iter().map(|line| &line[..3]).collect::<Vec<_>>(),
        ["KEY", "x  ", "y  ", "z  "]
    );
    let writes = json!({"writes": [entry("t", "new"), entry("u", "y")]});
    let refused = run(a, &format!("transact {writes}")).expect(4).errors;
    let ending =
        "(version_mismatch)\nhelp: Read the current state, and decide whether to write again.\n";
    assert!(
        refused.starts_with("tombolo: Entry 1: Key ") && refused.ends_with(ending),
        "{refused}"
    );
    assert_eq!(keys(run(a, "get t z x -o json")), "z x");
    let partial = run(a, "get t x new").expect(3);
    assert_eq!(partial.lines().len(), 2);
    assert_eq!(partial.errors, "tombolo: table \"t\" has no item for [\"new\"] (no_such_item)\n");
}

#[test]
fn changes_are_printed_and_followed_across_a_restart() {
    let mut cluster = LocalCluster::start();
    let a = cluster.at("a");
    a.define("t", "register");
    for line in ["put t one 1", "put t two 2", "delete t two"] {
        run(a, line).expect(0);
    }
    assert_eq!(keys(run(a, "changes --table t --limit 1 -o json")), "one");
    assert_eq!(keys(run(a, "changes --since now -o json")), "");
    let printed = run(a, "changes --table t --prefix tw").expect(0);
    let [.., deletion, last] = printed.lines()[..] else { panic!("{printed:?}") };
    assert!(deletion.starts_with("t      two  2") && deletion.ends_with(" -"), "{printed:?}");
    let since = last.strip_prefix("continue with --since ").unwrap();

    let mut command = tombolo();
    command.args(["changes", "--follow", "-o", "json", "--since", since]);
    command.args(["--url", &a.api.to_string()]);
    let mut follower = Process::start(&mut command, &cluster.folder().join("follower.log"));
    let key = |line: String| serde_json::from_str::<Value>(&line).unwrap()["key"].take();
    run(a, "put t three 3").expect(0);
    assert_eq!(key(follower.line()), "three");
    cluster.at_mut("a").kill();
    eventually("it reports the failure", || follower.log().contains('\n'));
    assert!(follower.log().lines().next().unwrap().ends_with("; retrying"));
    run(cluster.at("b"), "put t four 4").expect(0);
    cluster.at_mut("a").start();
    assert_eq!(key(follower.line()), "four");
}
