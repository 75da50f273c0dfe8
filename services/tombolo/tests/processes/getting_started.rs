//! The failover of the demo's page works as it is written, and the demo prints the same three commands.

use std::process::Command;

use rustix::process::Signal;

use crate::support::{CliRun, RunningDemo, base_port, eventually, is_gone, tombolo};

const PAGE: &str = include_str!("../../../../docs/start/demo.md");

const REGIONS: [&str; 3] = ["us-east", "eu-west", "ap-southeast"];

/// The page's command that kills the home.
const KILL: &str = "kill -9 30950";

/// The commands of the page's failover, each with the lines that it prints.
fn steps() -> Vec<(&'static str, Vec<&'static str>)> {
    let (_, section) = PAGE.split_once("## Lose a region").unwrap();
    let blocks = section.split("```console").skip(1).map(|rest| rest.split_once("```").unwrap().0);
    let steps = blocks.flat_map(|block| block.split("\n$ ").skip(1)).map(str::lines);
    steps.map(|mut lines| (lines.next().unwrap(), lines.collect())).collect()
}

/// Runs a command of the page against `demo` and returns its output.
fn run(demo: &RunningDemo, command: &str) -> String {
    if command == KILL {
        let kill = format!("kill -9 {}", demo.pids[1]);
        assert!(Command::new("sh").args(["-c", &kill]).status().unwrap().success());
        eventually("the home is gone", || is_gone(demo.pids[1]));
        return String::new();
    }
    let line = format!(
        "{} --url {}",
        command.strip_prefix("tombolo ").unwrap(),
        demo.regions[0].api_url()
    );
    CliRun::standalone(&line.split(' ').collect::<Vec<_>>()).expect(0).out
}

/// Runs a step and compares its output. An ellipsis stands for the rest of a line.
fn check(demo: &RunningDemo, (command, expected): &(&str, Vec<&str>)) {
    let out = run(demo, command);
    assert_eq!(out.lines().count(), expected.len(), "{command}\n{out}");
    for (line, expected) in out.lines().zip(expected) {
        let is_same =
            expected.strip_suffix('…').map_or(line == *expected, |start| line.starts_with(start));
        assert!(is_same, "{command}\n{out}");
    }
}

#[test]
fn the_page_and_the_demo_walk_through_a_failover() {
    let folder = tempfile::tempdir().unwrap();
    let port = base_port(3);
    let steps = steps();
    let mut demo = RunningDemo::start(tombolo(), folder.path(), port, &REGIONS, &[]);
    for (command, _) in &steps[..3] {
        let line = match command.strip_prefix("tombolo") {
            Some(arguments) => format!("{arguments} --url {}\n", demo.regions[0].api),
            None => format!("  kill -9 {}\n", demo.pids[1]),
        };
        eventually(&format!("it prints {line}"), || demo.process.log().contains(&line));
    }
    let printed = demo.process.log();
    assert!(printed.contains(tombolo().get_program().to_str().unwrap()), "{printed}");

    let (switchover, failover) = steps.split_last().unwrap();
    for step in failover {
        check(&demo, step);
    }
    demo.process.signal(Signal::INT);
    assert!(demo.process.wait_exit().success(), "{}", demo.process.log());

    let demo = RunningDemo::start(tombolo(), folder.path(), port, &REGIONS, &[]);
    eventually("eu-west follows", || !run(&demo, "tombolo failover orders").contains("eu-west"));
    check(&demo, switchover);
}
