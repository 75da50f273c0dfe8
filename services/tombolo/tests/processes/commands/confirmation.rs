//! Tests the questions of `tables drop` and `delete --prefix`. util-linux's `script` gives the command a terminal.

use std::io::Write as _;
use std::process::{Command, Stdio};

use super::{run, with_tables};
use crate::support::{LocalCluster, LocalRegion, tombolo};

/// Returns the exit code, and the text on the terminal.
fn at_terminal(region: &LocalRegion, arguments: &str, typed: &str) -> (Option<i32>, String) {
    let line = format!("\"$PROGRAM\" {arguments} --url {}", region.api);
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
        let (code, screen) = at_terminal(a, "tables drop notes", typed);
        assert!(screen.contains("Drop the table \"notes\" with 2 items"), "{screen}");
        assert_eq!(code, Some(expected));
    }
    assert_eq!(at_terminal(a, "tables drop notes", "").0, Some(3));
    assert_eq!(
        at_terminal(a, "tables drop hits --yes", ""),
        (Some(0), "hits dropped\r\n".to_owned())
    );
}

#[test]
fn a_deletion_by_prefix_at_a_terminal_names_the_items_and_needs_a_yes() {
    let cluster = LocalCluster::start_alone(&|_| {});
    let a = cluster.at("a");
    with_tables(a);
    for key in ["ann/1", "ann/2", "bo/1"] {
        run(a, &format!("put notes {key} 1")).expect(0);
    }
    for (typed, expected, left) in [("\n", 1, "3\n"), ("y\n", 0, "1\n")] {
        let (code, screen) = at_terminal(a, "delete notes --prefix ann/", typed);
        assert!(screen.contains("Delete 2 items with the prefix \"ann/\""), "{screen}");
        assert_eq!(code, Some(expected));
        assert_eq!(run(a, "scan notes --count").expect(0).out, left);
    }
}
