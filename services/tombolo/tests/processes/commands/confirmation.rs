//! Tests the question of `tables drop`. util-linux's `script` gives the command a terminal.

use std::io::Write as _;
use std::process::{Command, Stdio};

use super::{run, with_tables};
use crate::support::{LocalCluster, LocalRegion, tombolo};

/// Returns the exit code, and the text on the terminal.
fn drop_at_terminal(region: &LocalRegion, arguments: &str, typed: &str) -> (Option<i32>, String) {
    let line = format!("\"$PROGRAM\" tables drop {arguments} --url {}", region.api);
    let mut script = Command::new("script");
    script.args(["--quiet", "--return", "--command", &line, "/dev/null"]);
    script.env("PROGRAM", tombolo().get_program()).stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut child = script.spawn().unwrap();
    let mut keyboard = child.stdin.take().unwrap();
    keyboard.write_all(typed.as_bytes()).unwrap();
    let output = child.wait_with_output().unwrap();
    (output.status.code(), String::from_utf8(output.stdout).unwrap())
}

#[test]
fn a_drop_at_a_terminal_names_the_items_and_needs_a_yes() {
    let cluster = LocalCluster::start();
    let a = cluster.at("a");
    with_tables(a);
    for line in ["put notes a 1", "put notes b 1", "put notes c 1", "delete notes c"] {
        run(a, line).expect(0);
    }
    for (typed, expected) in [("\n", 1), ("no\n", 1), ("y\n", 0)] {
        let (code, screen) = drop_at_terminal(a, "notes", typed);
        assert!(screen.contains("Drop the table \"notes\" with 2 items"), "{screen}");
        assert_eq!(code, Some(expected));
    }
    assert_eq!(drop_at_terminal(a, "notes", "").0, Some(3));
    assert_eq!(drop_at_terminal(a, "hits --yes", ""), (Some(0), "hits dropped\r\n".to_owned()));
}
