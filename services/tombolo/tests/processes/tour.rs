//! `tombolo demo --tour` shows what the manual says, fails on a wrong result, and leaves nothing behind.

use std::fs;
use std::io::{BufRead as _, BufReader, Lines, Write as _};
use std::net::{Ipv4Addr, TcpListener};
use std::process::{Child, ChildStdout, Stdio};

use rustix::process::{Pid, Signal, kill_process};
use tempfile::TempDir;

use crate::support::{CliRun, RegionClient, base_port, eventually, loopback, tombolo};

const PAGE: &str = include_str!("../../../../docs/concepts/strategies.md");

const PAUSE: &str = "Press Enter to go on.";

struct RunningTour {
    child: Child,
    lines: Lines<BufReader<ChildStdout>>,
    /// The tour's working directory, and that of its temporary files.
    folder: TempDir,
}

impl RunningTour {
    fn start(port: u16, options: &[&str]) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let mut child = tombolo()
            .args(["demo", "--tour", "--base-port", &port.to_string()])
            .args(options)
            .current_dir(folder.path())
            .env("TMPDIR", folder.path())
            // The tour's commands would fail if they saw this.
            .env("TOMBOLO_SPACE", "elsewhere")
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        let lines = BufReader::new(child.stdout.take().unwrap()).lines();
        Self { child, lines, folder }
    }

    /// Returns the output up to the next pause.
    fn read_chapter(&mut self) -> String {
        let lines = self.lines.by_ref().map(Result::unwrap).take_while(|line| line != PAUSE);
        lines.collect::<Vec<_>>().join("\n")
    }

    fn press_enter(&mut self) {
        writeln!(self.child.stdin.as_mut().unwrap()).unwrap();
    }

    /// Returns the rest of the output. Asserts that the tour has deleted all its files.
    fn finish(mut self) -> CliRun {
        let out = self.read_chapter();
        let ended = self.child.wait_with_output().unwrap();
        assert_eq!(fs::read_dir(self.folder.path()).unwrap().count(), 0);
        let errors = String::from_utf8(ended.stderr).unwrap();
        CliRun { code: ended.status.code().unwrap(), out, errors }
    }
}

/// Returns the API address of `city` from the tour's introduction.
fn address_of<'a>(city: &str, introduction: &'a str) -> &'a str {
    let row = introduction.lines().find(|line| line.starts_with(city)).unwrap();
    row.split_whitespace().nth(2).unwrap()
}

#[test]
fn the_short_tour_tells_one_story_on_one_screen() {
    let CliRun { out, .. } = RunningTour::start(base_port(3), &[]).finish().expect(0);
    assert_eq!(out.lines().count(), 40, "{out}");
    let writes = out.lines().filter(|line| line.contains(" tombolo put "));
    let writes: Vec<_> =
        writes.map(|line| line.split_whitespace().collect::<Vec<_>>().join(" ")).collect();
    let results: Vec<_> = writes.iter().map(|line| line.split(" after ").next().unwrap()).collect();
    let expected = [
        "Virginia$ tombolo put users alice --string Lisbon written",
        "Dublin$ tombolo put users alice --string Oslo written",
        "Virginia$ tombolo put carts a 1 refused",
        "Dublin$ tombolo put carts a 1 written",
        "Dublin$ tombolo put orders a 1 written",
    ];
    assert_eq!(results, expected, "{out}");
    assert_eq!(out.matches("  open  ").count(), 1, "{out}");
    assert!(out.ends_with(" demo --tour --full"), "{out}");
}

#[test]
fn the_short_tour_pauses_and_fails_at_a_wrong_result() {
    let port = base_port(3);
    let mut tour = RunningTour::start(port, &["--pause"]);
    assert!(tour.read_chapter().contains("IN SINGAPORE"));
    // The tour will write to this table, and a counter takes no such write.
    let virginia = RegionClient::new("us-east", loopback(port + 1), loopback(port + 2));
    eventually("the table is dropped", || {
        [204, 404].contains(&virginia.call("DELETE", "/v1/tables/users", None).status)
    });
    virginia.define("users", "counter");
    tour.press_enter();

    let CliRun { out, errors, .. } = tour.finish().expect(1);
    assert!(out.ends_with("Multi-leader: both sides write."), "{out}");
    assert!(errors.contains("wrong result: ") && errors.contains("put users alice"), "{errors}");
}

#[test]
fn the_full_tour_runs_each_command_of_the_page_on_strategies() {
    let CliRun { code, out, errors } = RunningTour::start(base_port(3), &["--full"]).finish();
    assert_eq!(code, 0, "{out}\n{errors}");

    let (_, terms) = PAGE.split_once("## Terms").unwrap();
    let commands: Vec<_> = terms.split("| `tombolo").skip(1).collect();
    assert!(!commands.is_empty());
    for command in commands {
        let (arguments, _) = command.split_once('`').unwrap();
        assert!(
            out.contains(&format!("{arguments} --url ")),
            "the tour lacks `tombolo{arguments}`:\n{out}"
        );
    }

    let (_, summary) = out.rsplit_once("\n\n").unwrap();
    assert!(summary.starts_with("TERM "), "{summary}");
    for term in ["multi-leader", "leader-follower", "leaderless", "CRDT", "read-your-writes"] {
        assert!(summary.contains(term), "{summary}");
    }
}

#[test]
fn the_full_tour_fails_at_a_wrong_result() {
    let mut tour = RunningTour::start(base_port(3), &["--full", "--pause"]);
    let introduction = tour.read_chapter();
    // Singapore will show this value while it is cut off, and the tour expects 1.
    let virginia = address_of("Virginia", &introduction);
    CliRun::standalone(&["put", "semi_sync", "a", "7", "--url", virginia]).expect(0);
    tour.press_enter();
    tour.read_chapter();
    tour.press_enter();

    let CliRun { out, errors, .. } = tour.finish().expect(1);
    assert!(out.ends_with(" 7"), "{out}");
    assert!(errors.contains("wrong result: "), "{errors}");
    assert!(errors.contains("get semi_sync a --consistency eventual"), "{errors}");
}

#[test]
fn it_avoids_ports_in_use_and_cleans_up_after_a_signal() {
    let port = base_port(3);
    let _taken = TcpListener::bind((Ipv4Addr::LOCALHOST, port + 11)).unwrap();
    for (signal, cause) in [(Signal::INT, "was interrupted"), (Signal::HUP, "terminal was closed")]
    {
        let mut tour = RunningTour::start(port, &["--full"]);
        let mut lines = tour.lines.by_ref().map(Result::unwrap);
        assert!(lines.any(|line| line.contains(&format!("--base-port {port} is in use"))));

        kill_process(Pid::from_child(&tour.child), signal).unwrap();
        let errors = tour.finish().expect(1).errors;
        assert!(errors.contains(cause), "{errors}");
    }
}
