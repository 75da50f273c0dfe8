//! A failed command says what to do, in a `help:` line below the error.

use super::{run, with_tables};
use crate::demo::secure_demo;
use crate::support::{CliRun, LocalCluster, LocalRegion, base_port, eventually};

/// Asserts that the command has printed one error that ends in `ending`, and then only `help`.
#[track_caller]
fn assert_helps(failed: &CliRun, ending: &str, help: &str) {
    let (error, rest) = failed.errors.split_once('\n').unwrap();
    assert!(error.starts_with("tombolo: ") && error.ends_with(ending), "{failed:?}");
    assert_eq!(rest, format!("help: {help}\n"), "{failed:?}");
}

fn standalone(line: &str) -> CliRun {
    CliRun::standalone(&line.split(' ').collect::<Vec<_>>())
}

/// A command, its exit code, the end of its error, and its help.
type Case = (&'static str, i32, &'static str, &'static str);

#[track_caller]
fn assert_all(region: &LocalRegion, cases: &[Case]) {
    for (line, code, ending, help) in cases {
        assert_helps(&run(region, line).expect(*code), ending, help);
    }
}

#[rustfmt::skip]
const MISTAKES: [Case; 15] = [
    ("get note k", 3, "(no_such_table)",
     "`tombolo tables` lists the tables, and `tombolo tables define note --type TYPE` creates it."),
    ("tables show note", 3, "(no_such_table)", "`tombolo tables` lists the tables."),
    ("put hits k 5", 4, "(wrong_type_operation)",
     r#"Use `tombolo patch`. A counter takes a patch with {"increment":…} or {"decrement":…}."#),
    (r#"patch notes k {"increment":1}"#, 4, "(wrong_type_operation)",
     "Write the whole value with `tombolo put`."),
    ("patch hits k 1", 4, "(bad_patch)",
     r#"A patch is an object of operations, such as '{"increment":1}'."#),
    ("put notes k {name:1}", 2, "is not JSON (key must be a string at line 1 column 2)",
     r#"JSON has double quotes around names and strings, as in '{"name":"Ada"}'."#),
    ("put notes k 1 --if-match abc", 4, "does not have that version (version_mismatch)",
     "`tombolo get notes k -o json` shows its version."),
    ("put notes $(a)\u{1b} 1 --if-match abc", 4, "(version_mismatch)",
     r"`tombolo get notes '$(a)\u{1b}' -o json` shows its version."),
    ("tables define t --type register --acks sync", 4, "(bad_definition)",
     "--acks needs --home REGION."),
    ("get notes k --consistency strong", 4, "(strong_needs_home)",
     "Read with --consistency quorum, or give the table a home with `tombolo tables alter notes --home REGION`."),
    ("scan notes --index email", 3, "(no_such_index)",
     "`tombolo tables indexes notes` lists the indexes, and `tombolo tables alter notes --index NAME=/FIELD` adds one."),
    ("failover notes --to a", 4, "(strategy_mismatch)",
     "`tombolo tables` shows each table's strategy. A table without a home needs no failover."),
    ("links pause dublin", 3, "(no_such_peer)",
     "`tombolo links` lists the peers. A region has no link to itself."),
    ("members remove dublin", 3, "(no_such_member)", "`tombolo members` lists the members."),
    ("conflicts restore abc", 3, "(no_such_conflict)",
     "`tombolo conflicts` lists the conflicts with their ids."),
];

#[rustfmt::skip]
const OUTAGE: [Case; 7] = [
    ("put orders k 1", 1, "(home_unavailable)",
     "Nothing was written. Retry; if it lasts, `tombolo status` shows how to fail over."),
    ("put ledger k 1 --timeout-ms 100", 1, "(write_concern_unmet)",
     "A plain retry can apply it twice. Send such writes with --idempotency-key. \
      `tombolo status` shows which regions are missing."),
    ("put notes k 1 -w 3 --timeout-ms 100 --idempotency-key i", 1, "(write_concern_unmet)",
     "Retry with the same --idempotency-key to wait again. `tombolo status` shows which regions are missing."),
    ("get notes k -r 3", 1, "(quorum_unavailable)",
     "Retry, or read from fewer regions with -r. `tombolo status` shows which regions are missing."),
    ("get notes k --max-staleness-ms 1 --wait-ms 1", 1, "(stale_replica)",
     "Retry with a longer --wait-ms, or accept older data with --consistency eventual. \
      `tombolo status` shows which regions are missing."),
    ("tables define late --type register", 1, "(definition_pending)",
     "The table exists. b gets it when it returns."),
    ("verify", 1, "could not compare this region's data with b",
     "`tombolo status` shows which regions are reachable. Repeat the command when all are."),
];

#[test]
fn a_mistake_is_answered_with_the_command_that_helps() {
    let cluster = LocalCluster::start_alone(&|_| {});
    let region = cluster.at("a");
    with_tables(region);
    run(region, "put notes k 1").expect(0);
    assert_all(region, &MISTAKES);
    let exists = run(region, "put notes k 1 --if-absent").expect(4);
    assert_eq!(exists.errors, "tombolo: Key \"k\" already exists (version_mismatch)\n");
    let for_scripts = run(region, "get note k -o json").expect(3).errors;
    let for_scripts: serde_json::Value = serde_json::from_str(&for_scripts).unwrap();
    assert_eq!(for_scripts["remedy"], "Check the name, or define the table.");
}

#[test]
fn an_outage_is_answered_with_the_next_step() {
    let mut cluster = LocalCluster::start();
    let a = cluster.at("a");
    with_tables(a);
    run(a, "tables define orders --type register --home b --acks async").expect(0);
    run(a, "tables define ledger --type register --home a --acks sync").expect(0);
    run(a, "put ledger k 0").expect(0);
    cluster.at_mut("b").kill();
    let a = cluster.at("a");
    eventually("the running home names the follower that it lacks", || {
        run(a, "failover ledger").out.contains("note: ledger takes no writes: it waits for b (")
    });
    eventually("the others agree without b", || {
        run(a, "tables define early --type register");
        run(a, "tables show early").code == 0
    });
    assert_all(a, &OUTAGE);
    let strong = run(a, "get ledger k --consistency strong --wait-ms 100 -o json").expect(1);
    assert!(strong.errors.contains("Home region a is waiting for its followers: "), "{strong:?}");
    assert!(strong.errors.contains("must bring the missing regions back"), "{strong:?}");

    cluster.at_mut("c").kill();
    eventually("a change of tables says that it lacks the majority", || {
        let refused = run(cluster.at("a"), "tables define t --type register").expect(1);
        refused.errors.contains("\nhelp: Nothing was changed. The call needs a majority")
    });
}

#[test]
fn a_wrong_port_or_scheme_is_named() {
    let cluster = LocalCluster::start_alone(&|_| {});
    let region = cluster.at("a");
    let api = region.api;
    let on_api = standalone(&format!("links --admin-url {api}")).expect(3);
    let help = "Ask the admin listener, by default on the next port.";
    assert_helps(&on_api, "is not on the API listener (no_such_route)", help);
    let watched = standalone(&format!("watch {api} --count 1")).expect(3);
    assert!(watched.out.ends_with(&format!("(no_such_route)\nhelp: {help}\n")), "{watched:?}");

    let plain = standalone(&format!("tables --url https://{api}")).expect(5);
    assert_helps(&plain, "", "The port does not use TLS, so begin the address with http://.");

    let replication = region.replication;
    let silent = standalone(&format!("tables --url {replication}")).expect(1);
    let help = "Check that the region runs, and that this is its port for HTTP, not for replication or Redis.";
    assert_helps(&silent, "", help);
    let before = replication.port() - 1;
    let silent = standalone(&format!("links --url 127.0.0.1:{before}")).expect(1);
    let help = format!(
        "This command calls the port after --url. If {before} is the admin listener, pass it as --admin-url."
    );
    assert_helps(&silent, "", &help);

    let config = region.settings_file.to_str().unwrap();
    let second = CliRun::standalone(&["serve", "--config", config]).expect(1);
    let help =
        "\nhelp: Stop the process that uses the port, or give that setting another address.\n";
    assert!(second.errors.ends_with(help), "{second:?}");
}

#[test]
fn a_secure_region_names_the_options_that_it_needs() {
    let folder = tempfile::tempdir().unwrap();
    let port = base_port(1);
    let (_demo, ca, _) = secure_demo(folder.path(), port, &["us-east"]);
    let url = format!("--url localhost:{}", port + 1);

    let help =
        "Begin the address with https://, and pass the cluster's CA with --ca FILE or TOMBOLO_CA.";
    assert_helps(&standalone(&format!("tables {url}")).expect(4), "(tls_required)", help);
    let help =
        "Pass --token @FILE, or set TOMBOLO_TOKEN, as `. admin/env` does after `tombolo init`.";
    for command in ["tables", "doctor"] {
        let refused = standalone(&format!("{command} {url} --ca {ca}")).expect(4);
        assert_helps(&refused, "The request has no token (unauthenticated)", help);
    }
    let refused = standalone(&format!("tables {url} --ca {ca} --token app.token")).expect(4);
    let help = "Pass a whole, valid token in --token or TOMBOLO_TOKEN. A file needs an @, as in --token @FILE.";
    assert_helps(&refused, "The token is malformed (unauthenticated)", help);
}
