//! Tests the output, streams and exit codes of the client commands.

mod addresses;
mod batches;
mod confirmation;
mod delete_prefix;
mod floors;
mod help;
mod load;
mod moving_in;
mod resolvers;
mod schemas;
mod session;
mod simulate;
mod strategies;

use serde_json::{Value, json};

use crate::support::{
    CliRun, LocalCluster, LocalRegion, eventually, free_address, mock_region, mock_response,
};

/// The table that a mock region shows.
const MOCK_TABLE: &str = r#"{"name":"t","id":"a:1","type":"register","resolver":"last_write_wins",
    "strategy":{"mode":"multi_leader"},"regions":["a"],"fields":{},"consistency":"eventual"}"#;

fn with_tables(region: &LocalRegion) {
    region.define("notes", "register");
    region.define("hits", "counter");
}

/// Runs a command whose words have no spaces.
fn run(region: &LocalRegion, line: &str) -> CliRun {
    CliRun::at(region, &line.split(' ').collect::<Vec<_>>())
}

#[test]
fn items_are_written_read_changed_and_deleted() {
    let cluster = LocalCluster::start();
    let a = cluster.at("a");
    let run = |arguments: &[&str]| CliRun::at(a, arguments).expect(0);
    with_tables(a);

    let created = run(&["put", "notes", "alice", "1.50"]);
    assert!(created.out.starts_with("alice created, version "), "{created:?}");
    let version = created.out.trim_end().rsplit_once(' ').unwrap().1.to_owned();
    let got = run(&["get", "notes", "alice", "-o", "json"]);
    assert_eq!(got.json()["version"], *version);
    assert!(got.out.contains("\"value\":1.50,"), "{got:?}");
    let replaced = run(&["-o", "json", "put", "notes", "alice", "--string", "it's \"me\""]);
    assert_eq!(replaced.json()["key"], "alice");
    let got = run(&["get", "notes", "alice"]);
    let lines = got.lines();
    assert_eq!(lines.len(), 2);
    assert!(lines[0].starts_with("KEY    WRITTEN AT"), "{lines:?}");
    assert!(lines[1].starts_with("alice  20") && lines[1].ends_with(r#" "it's \"me\"""#));

    let piped = CliRun::with_input(a, &["put", "notes", "piped", "-"], "[1,\n2]\n").expect(0);
    assert!(piped.out.starts_with("piped created"));
    assert_eq!(a.value("notes", "piped"), json!([1, 2]));

    let patched = run(&["patch", "hits", "home", r#"{"increment":3}"#]);
    assert_eq!(patched.out, "KEY   VALUE\nhome  3\n");
    let patched = run(&["patch", "hits", "home", r#"{"decrement":1}"#, "-o", "json"]);
    assert_eq!(patched.json()["value"], 2);

    assert_eq!(run(&["delete", "notes", "alice"]).out, "alice deleted\n");
    let deleted = run(&["delete", "notes", "piped", "-o", "json"]);
    assert_eq!(deleted.json(), json!({"key": "piped", "deleted": true}));
}

#[test]
fn a_key_is_the_same_item_wherever_it_is_written_in_the_request() {
    let cluster = LocalCluster::start();
    let a = cluster.at("a");
    with_tables(a);
    let keys = ["a/b", "a b+c", "100%", "é", "?x=1&y", "a\\b;c", "...", "tab\there"];
    for (nth, key) in (0..).zip(keys) {
        CliRun::at(a, &["put", "notes", key, &nth.to_string()]).expect(0);
        let got = CliRun::at(a, &["get", "notes", key, "-o", "json"]).expect(0).json();
        assert_eq!((&got["key"], &got["value"]), (&json!(key), &json!(nth)));
    }
    let scanned = CliRun::at(a, &["scan", "notes", "-o", "json"]).expect(0);
    let mut sorted = keys;
    sorted.sort_unstable();
    let found = scanned.lines().into_iter().map(|line| {
        serde_json::from_str::<Value>(line).unwrap()["key"].as_str().unwrap().to_owned()
    });
    assert_eq!(found.collect::<Vec<_>>(), sorted);
    // Control characters in stored data do not reach the terminal.
    let shown = CliRun::at(a, &["scan", "notes", "--prefix", "tab"]).expect(0);
    assert!(shown.lines()[1].starts_with("tab\\u{9}here"), "{shown:?}");
}

#[test]
fn the_exit_code_reports_the_outcome() {
    let cluster = LocalCluster::start();
    let a = cluster.at("a");
    with_tables(a);
    let run = |arguments: &[&str], code| CliRun::at(a, arguments).expect(code).errors;

    let missing = run(&["get", "notes", "nobody"], 3);
    assert_eq!(missing, "tombolo: Key \"nobody\" not found in table \"notes\" (no_such_item)\n");
    run(&["scan", "nothing"], 3);
    run(&["delete", "notes", "nobody"], 3);
    run(&["links", "pause", "atlantis"], 3);
    run(&["put", "hits", "home", "1"], 4);
    run(&["tables", "define", "notes", "--type", "counter"], 4);
    run(&["scan", "notes", "--limit", "0"], 4);
    run(&["get", "notes", "k", "--consistency", "best"], 4);
    let usage = run(&["put", "notes", "k", "hello"], 2);
    assert!(usage.contains("--string"), "{usage}");
    run(&["put", "notes", "k"], 2);
    run(&["put", "notes", "k", "1", "--idempotency-key", "a\nb"], 2);
    run(&["get", "notes", "k", "--url", "ftp://localhost"], 2);
    run(&["put", "notes", "k", "@no/such/file"], 1);

    // Programs get the refusal verbatim.
    let refused = run(&["-o", "json", "put", "hits", "home", "1"], 4);
    let refused: Value = serde_json::from_str(&refused).unwrap();
    assert_eq!((&refused["status"], &refused["retryable"]), (&json!(422), &json!(false)));
}

#[test]
fn an_unreachable_region_has_its_own_exit_code() {
    // This port was just free, and lies outside the ephemeral range.
    let url = free_address().to_string();
    for arguments in [
        &["get", "notes", "k"][..],
        &["put", "notes", "k", "1"],
        &["scan", "notes"],
        &["tables"],
        &["regions"],
        &["conflicts"],
    ] {
        let run = CliRun::standalone(&[arguments, &["--url", &url]].concat()).expect(5);
        assert!(run.errors.contains("cannot connect to"), "{run:?}");
        assert_eq!(run.out, "");
    }
    let watched = CliRun::standalone(&["watch", "--count", "1", &url]).expect(5);
    assert!(watched.out.contains("cannot connect to"), "{watched:?}");
}

#[test]
fn a_conflict_is_dismissed_and_that_is_undone() {
    let cluster = LocalCluster::start();
    let a = cluster.at("a");
    let run = |arguments: &[&str]| CliRun::at(a, arguments).expect(0);
    run(&["tables", "define", "best", "--type", "register", "--resolver", "max"]);
    run(&["put", "best", "k", "2"]);
    run(&["put", "best", "k", "1"]);
    let id = run(&["conflicts", "-o", "json"]).json()["id"].as_str().unwrap().to_owned();
    let shown = |verb| run(&["conflicts", verb, &id]).lines()[1].to_owned();
    let listed = |state| run(&["conflicts", "--state", state]).lines()[1..].join("\n");
    let row = |state: &str| format!("best   k    2 (a)  1 (a)  {state:5}  {id}");
    assert_eq!(shown("dismiss"), row("dismissed"));
    assert_eq!((listed("dismissed"), listed("open")), (row("dismissed"), String::new()));
    assert_eq!(shown("undo"), row("open"));
    assert_eq!(listed("open"), row("open"));
    let again = CliRun::at(a, &["conflicts", "undo", &id]).expect(4);
    assert!(again.errors.contains("not_settled"), "{again:?}");
}

#[test]
fn tables_are_defined_listed_shown_altered_and_dropped() {
    let cluster = LocalCluster::start();
    let a = cluster.at("a");
    let run = |arguments: &[&str]| CliRun::at(a, arguments).expect(0);
    let row = "notes  register  last_write_wins  multi_leader  eventual     a,b,c";
    let head = "TABLE  TYPE      RESOLVER         STRATEGY      CONSISTENCY  REGIONS";
    assert_eq!(run(&["tables", "define", "notes", "--type", "register"]).lines(), [head, row]);
    let all = ["--resolver", "last_write_wins", "--strategy", "multi_leader", "--regions", "a,b,c"];
    let again = [&["tables", "define", "notes", "--type", "register"][..], &all].concat();
    assert_eq!(run(&again).lines(), [head, row]);
    assert_eq!(run(&["tables"]).lines(), [head, row]);
    assert_eq!(run(&["tables", "show", "notes"]).lines(), [head, row]);
    assert_eq!(run(&["tables", "list", "-o", "json"]).json()["tables"][0]["name"], "notes");
    let alter = ["tables", "alter", "notes", "--consistency", "session"];
    let altered = "notes  register  last_write_wins  multi_leader  session      a,b,c";
    assert_eq!(run(&alter).lines(), [head, altered]);
    assert_eq!(run(&alter).lines(), [head, altered]);
    CliRun::at(a, &["tables", "alter", "notes", "--consistency", "strong"]).expect(4);
    CliRun::at(a, &["tables", "alter", "absent", "--consistency", "session"]).expect(3);
    CliRun::at(a, &["tables", "alter", "notes"]).expect(2);
    assert_eq!(run(&["tables", "show", "notes"]).lines(), [head, altered]);
    assert_eq!(run(&["tables", "drop", "notes"]).out, "notes dropped\n");
    assert_eq!(run(&["tables", "-o", "json"]).json(), json!({"tables": []}));
}

#[test]
fn links_are_listed_paused_and_resumed() {
    let cluster = LocalCluster::start();
    let a = cluster.at("a");
    let run = |arguments: &[&str]| CliRun::at(a, arguments).expect(0);
    eventually("all links are up", || ["b", "c"].iter().all(|peer| a.link(peer)["state"] == "up"));
    let links = run(&["links"]);
    let peers = links.lines().into_iter().map(|line| line.split_whitespace().next().unwrap());
    assert_eq!(peers.collect::<Vec<_>>(), ["PEER", "b", "c"]);

    assert_eq!(run(&["links", "pause", "b", "-o", "json"]).json()["state"], "paused");
    let paused = run(&["links"]);
    assert!(paused.lines()[1].starts_with("b     paused  "), "{paused:?}");
    let resumed =
        CliRun::at(a, &["links", "resume", "b"]).expect_note("a has resumed its link to b");
    assert_eq!(resumed.lines().len(), 2);
    a.wait_link("b", "up");
}

#[test]
fn a_resumed_link_is_reported_once_it_is_up() {
    let cluster = LocalCluster::start();
    let up = cluster.at("a").link("b");
    let with_state = |state: &str| {
        let mut link = up.clone();
        link["state"] = json!(state);
        link
    };
    let resume = |state: &str, list: String| {
        let resumed = mock_response(200, "", &with_state(state).to_string());
        let (admin, region) = mock_region(vec![resumed, list]);
        let line = format!("links resume b --space default -o json --admin-url {admin}");
        let run = CliRun::standalone(&line.split(' ').collect::<Vec<_>>()).expect(0);
        region.join().unwrap();
        run.json()
    };
    let links = json!({"links": [cluster.at("a").link("c"), with_state("up")]});
    for state in ["down", "lagging"] {
        assert_eq!(resume(state, mock_response(200, "", &links.to_string())), with_state("up"));
    }
    // The link has been resumed, even if the token may not list it.
    assert_eq!(resume("down", mock_response(403, "", "{}")), with_state("down"));
}

#[test]
fn a_resumed_link_to_a_dead_peer_is_reported_down() {
    let mut cluster = LocalCluster::start();
    cluster.at_mut("b").kill();
    let a = cluster.at("a");
    run(a, "links pause b").expect_note("a has paused its link to b");
    assert_eq!(run(a, "links resume b -o json").expect(0).json()["state"], "down");
}

#[test]
fn reachable_regions_are_listed_even_if_others_are_down() {
    let mut cluster = LocalCluster::start();
    let urls = cluster.all().map(|region| region.api.to_string());
    let admins = cluster.all().map(|region| region.admin.to_string());
    let incarnation = cluster.at("a").describe()["incarnation"].clone();
    let one = CliRun::at(cluster.at("a"), &["regions", "-o", "json"]).expect(0).json();
    assert_eq!(one["regions"][0]["incarnation"], incarnation);

    cluster.at_mut("b").kill();
    let arguments = [&["regions"][..], &urls.each_ref().map(String::as_str)].concat();
    let shown = CliRun::standalone(&arguments).expect(5);
    let names = shown.lines().into_iter().map(|line| line.split_whitespace().next().unwrap());
    assert_eq!(names.collect::<Vec<_>>(), ["REGION", "a", "c"]);
    assert!(shown.errors.contains(&urls[1]), "{shown:?}");

    let watch = ["watch", "--interval-ms", "100", "--count", "2", "-o", "json"];
    let watch = [&watch[..], &admins.each_ref().map(String::as_str)].concat();
    let watched = CliRun::standalone(&watch).expect(0);
    assert_eq!(watched.lines().len(), 2);
    for line in watched.lines() {
        let seen: Value = serde_json::from_str(line).unwrap();
        let regions = seen["regions"].as_array().unwrap();
        assert_eq!(regions[0]["region"]["region"], "a");
        assert_eq!(regions[0]["links"].as_array().unwrap().len(), 2);
        assert!(regions[1]["error"].as_str().unwrap().contains("cannot connect to"));
    }
}
