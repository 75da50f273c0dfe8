//! Tests the restore of one table into a running cluster.

use std::fs;
use std::path::Path;

use serde_json::{Value, json};

use super::schedule::alone;
use super::{back_up, cluster_with_backups};
use crate::support::{CliRun, LocalRegion, item};

/// Runs a command whose arguments have no spaces.
#[track_caller]
fn run(region: &LocalRegion, line: &str, code: i32) -> CliRun {
    let run = CliRun::at(region, &line.split(' ').collect::<Vec<_>>());
    assert_eq!(run.code, code, "{line}: {run:?}");
    run
}

#[track_caller]
fn restore(region: &LocalRegion, backup: &Path, options: &str, code: i32) -> CliRun {
    run(region, &format!("restore --from {} {options}", backup.display()), code)
}

/// Returns the definition and the items.
fn content(region: &LocalRegion, table: &str) -> (Value, String) {
    let mut definition = region.get(&format!("/v1/tables/{table}"));
    definition
        .as_object_mut()
        .unwrap()
        .retain(|name, _| !["id", "name", "epoch"].contains(&&**name));
    (definition, run(region, &format!("export {table}"), 0).out)
}

#[test]
fn dropped_tables_of_every_type_return_with_their_definitions() {
    let (cluster, root) = cluster_with_backups();
    let a = cluster.at("a");
    let backup = root.path().join("a");
    let home = json!({"mode": "leader_follower", "home": "a", "acks": "semi_sync", "group": "g"});
    let indexes = json!({"by_n": {"fields": ["/n"]}});
    let fields = json!({"/n": {"type": "counter"}});
    let tables = [
        (
            json!({"type": "register", "ttl_ms": 9, "conflict_retention_s": 60, "indexes": indexes}),
            r#"put T é/1 {"n":1.50} --ttl none"#,
        ),
        (json!({"type": "register", "resolver": "first_write_wins"}), "put T k null"),
        (json!({"type": "counter", "strategy": home}), r#"patch T k {"decrement":3}"#),
        (json!({"type": "bounded_counter"}), r#"put T k {"floor":2,"value":9}"#),
        (json!({"type": "set", "strategy": {"mode": "quorum"}}), r#"put T k [1,"x"]"#),
        (json!({"type": "flag", "strategy": {"mode": "quorum", "w": 3, "r": 1}}), "put T k false"),
        (json!({"type": "document", "fields": fields}), r#"put T k {"n":4,"o":{"p":[1]}}"#),
        (json!({"type": "register", "resolver": "max", "consistency": "session"}), "scan T"),
        (json!({"type": "revisions"}), r#"put T k {"n":1}"#),
        (json!({"type": "text"}), r#"put T k "é😀""#),
    ];
    for (nth, (definition, command)) in tables.iter().enumerate() {
        a.define_as(&format!("t{nth}"), definition);
        run(a, &command.replace('T', &format!("t{nth}")), 0);
    }
    back_up(a, &backup);
    let state = fs::read(backup.join("state.redb")).unwrap();
    for name in (0..tables.len()).map(|nth| format!("t{nth}")) {
        let before = content(a, &name);
        run(a, &format!("tables drop {name}"), 0);
        let restored = restore(a, &backup, &format!("--table {name} --as {name}"), 0);
        assert_eq!(content(a, &name), before);
        let is_synced = matches!(before.0["type"].as_str(), Some("revisions" | "text"));
        let notes = run(a, &format!("export {name}"), 0).errors;
        assert_eq!(notes.contains("export with --whole"), is_synced, "{notes}");
        assert_eq!(restored.errors.lines().count(), 1, "{restored:?}");
    }
    assert!(fs::read(backup.join("state.redb")).unwrap() == state, "the backup has changed");
    cluster.converge();
}

#[test]
fn a_table_restore_keeps_siblings_and_names_what_it_leaves_out() {
    let (mut cluster, root) = cluster_with_backups();
    let [a, b, _] = cluster.all();
    let backup = root.path().join("a");
    let source = root.path().join("f.js");
    fs::write(&source, "function resolve(writes) { return writes.map(w => w.region).sort(); }")
        .unwrap();
    run(a, &format!("resolvers install f {}", source.display()), 0);
    let tables = ["last_write_wins", "siblings", "custom"];
    for name in tables {
        let function = if name == "custom" { " --function f" } else { "" };
        run(a, &format!("tables define {name} --type register --resolver {name}{function}"), 0);
    }
    let control = |action| ["b", "c"].map(|peer| a.control_link(peer, action));
    control("pause");
    for name in tables {
        a.put(name, "k", 1);
        b.put(name, "k", 2);
    }
    control("resume");
    cluster.converge();
    back_up(a, &backup);
    let export = run(a, "export last_write_wins --whole", 4);
    assert!(export.errors.contains("open conflicts (1): k"), "{export:?}");
    assert!(export.out.ends_with("{\"tombolo_end\":{\"lines\":1}}\n"), "{export:?}");
    for (name, omitted) in
        tables.into_iter().zip([Some("open conflicts (1): k"), None, Some("resolved (1): k")])
    {
        let before = content(a, name);
        run(a, &format!("tables drop {name}"), 0);
        if name == "custom" {
            run(a, "resolvers delete f", 0);
        }
        let code = if omitted.is_some() { 4 } else { 0 };
        let notes = restore(a, &backup, &format!("--table {name} --as {name}"), code).errors;
        assert!(
            omitted.map_or(!notes.contains("not restored"), |it| notes.contains(it)),
            "{notes}"
        );
        assert_eq!(content(a, name), before);
    }

    // An absent region does not prevent a restore.
    cluster.at_mut("c").stop();
    restore(cluster.at("a"), &backup, "--table custom --as copy", 4);
    assert_eq!(cluster.at("a").value("copy", "k"), json!(["a", "b"]));
}

#[test]
fn a_table_restore_keeps_deadlines_and_resumes_only_on_request() {
    let root = tempfile::tempdir().unwrap();
    let cluster = alone(root.path());
    let a = cluster.at("a");
    let backup = root.path().join("a");
    run(a, "put notes brief 1 --ttl 2h", 0);
    for (table, keys) in [("hits", &["x", "y"][..]), ("half", &["x"])] {
        a.define(table, "counter");
        for key in keys {
            a.increment(table, key, 5);
        }
    }
    back_up(a, &backup);

    assert!(restore(a, &backup, "--table hits --as half", 4).errors.contains("--resume"));
    assert!(restore(a, &backup, "--table hit --as new", 3).errors.contains(r#""hits""#));
    restore(a, &backup, "--table notes --as half --resume", 2);
    restore(a, &backup, "--table hits --as half --resume", 0);
    assert_eq!(content(a, "half"), content(a, "hits"));

    // The application has defined a dropped table again, and counts on.
    a.define("again", "counter");
    a.increment("again", "x", 1);
    let errors = restore(a, &backup, "--table hits --as again --resume", 4).errors;
    assert!(errors.contains("not loaded: 5 for key \"x\"; the table keeps 1\n"), "{errors}");
    assert!(!errors.contains("is incomplete"), "{errors}");
    assert_eq!([a.value("again", "x"), a.value("again", "y")], [1, 5]);

    restore(a, root.path(), "--latest --table notes --as new", 0);
    let [old, new] = ["notes", "new"].map(|table| {
        let shown = a.get(&item(table, "brief"));
        humantime::parse_rfc3339(shown["expires_at"].as_str().unwrap()).unwrap()
    });
    assert_eq!(new, old);
}
