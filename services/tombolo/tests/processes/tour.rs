//! `tombolo demo --tour` shows what the manual says, fails on a wrong result, and leaves nothing behind.

use std::fs;
use std::io::{BufRead as _, BufReader, Lines, Write as _};
use std::net::{Ipv4Addr, TcpListener};
use std::process::{Child, ChildStdout, Stdio};

use rustix::process::{Pid, Signal, kill_process};
use tempfile::TempDir;

use crate::support::{CliRun, base_port, tombolo};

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
fn it_runs_each_command_of_the_page_on_strategies() {
    let CliRun { code, out, errors } = RunningTour::start(base_port(3), &[]).finish();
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
fn it_fails_at_a_wrong_result() {
    let mut tour = RunningTour::start(base_port(3), &["--pause"]);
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
        let mut tour = RunningTour::start(port, &[]);
        let mut lines = tour.lines.by_ref().map(Result::unwrap);
        assert!(lines.any(|line| line.contains(&format!("--base-port {port} is in use"))));

        kill_process(Pid::from_child(&tour.child), signal).unwrap();
        let errors = tour.finish().expect(1).errors;
        assert!(errors.contains(cause), "{errors}");
    }
}
