//! The failover of the quick start works as it is written, and so do the commands that the demo suggests.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::process::Command;

use rustix::process::Signal;
use tombolo_harness::without_settings;

use crate::support::{CliRun, RunningDemo, base_port, eventually, is_gone, tombolo};

const PAGE: &str = include_str!("../../../../docs/start/quick-start.md");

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
fn the_page_walks_through_a_failover() {
    let folder = tempfile::tempdir().unwrap();
    let port = base_port(3);
    let steps = steps();
    let mut demo = RunningDemo::start(tombolo(), folder.path(), port, &REGIONS, &[]);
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

/// Returns the commands that `demo` suggests, without their remarks.
fn suggested(demo: &RunningDemo) -> Vec<String> {
    eventually("the hints are complete", || demo.process.log().contains("# and catches up\n"));
    let log = demo.process.log();
    let (_, hints) = log.split_once("try this in another terminal:\n").unwrap();
    let lines = hints.lines().map_while(|line| line.strip_prefix("  "));
    lines.map(|line| line.split(" # ").next().unwrap().trim_end().to_owned()).collect()
}

/// Runs `script` in a shell, and returns its output if it succeeds.
fn shell(script: &str) -> Option<String> {
    let output = without_settings(Command::new("sh")).args(["-ec", script]).output().unwrap();
    output.status.success().then(|| String::from_utf8(output.stdout).unwrap())
}

#[test]
fn the_demo_names_its_console_and_suggests_an_outage_that_ends() {
    let folder = tempfile::tempdir().unwrap();
    let mut demo = RunningDemo::start(tombolo(), folder.path(), base_port(3), &REGIONS, &[]);
    let commands = suggested(&demo);
    let [us, eu, _] = &demo.regions[..] else { panic!("the demo has three regions") };
    assert!(demo.process.log().contains(&format!("console at {}/console\n", us.admin_url())));

    let program = tombolo().get_program().to_str().unwrap().to_owned();
    let define = format!("{program} tables define users --type register --url {}", us.api);
    let put = format!("{program} put users alice --string Lisbon --url {}", us.api);
    let get = format!("{program} get users alice --url {}", eu.api);
    let hang = format!("kill -STOP {}", demo.pids[1]);
    let status = format!("{program} status --url {}", us.api);
    let resume = format!("kill -CONT {}", demo.pids[1]);
    let expected =
        [&define, &format!("{put}; sleep 1"), &get, &format!("{hang}; sleep 8; {status}"), &resume];
    assert_eq!(commands.iter().collect::<Vec<_>>(), expected);

    for command in [&define, &put] {
        eventually(command, || shell(command).is_some());
    }
    eventually("Dublin has it", || shell(&get).is_some_and(|out| out.contains("Lisbon")));
    shell(&hang).unwrap();
    eventually("the status shows the outage", || {
        shell(&status).is_some_and(|out| out.contains("2 of 3 regions are up"))
    });
    us.put("users", "alice", "Oslo");
    shell(&resume).unwrap();
    eventually("Dublin catches up", || shell(&get).is_some_and(|out| out.contains("Oslo")));

    // The demo stops cleanly for a user who forgets the last command.
    shell(&hang).unwrap();
    demo.process.signal(Signal::INT);
    assert!(demo.process.wait_exit().success(), "{}", demo.process.log());
}

#[test]
fn each_start_of_a_secure_demo_writes_a_private_profile() {
    let folder = tempfile::tempdir().unwrap();
    let data = folder.path().join("data");
    let port = base_port(2);
    for _ in 0..2 {
        let mut demo =
            RunningDemo::start(tombolo(), folder.path(), port, &REGIONS[..2], &["--secure"]);
        let commands = suggested(&demo);
        assert_eq!(commands[0], format!(". {}/env", data.display()));
        eventually("the shell defines a table", || shell(&commands[..2].join("\n")).is_some());
        for file in ["env", "token"] {
            assert_eq!(fs::metadata(data.join(file)).unwrap().permissions().mode() & 0o777, 0o600);
        }
        let token = fs::read_to_string(data.join("token")).unwrap();
        assert_eq!(Some(token.trim()), demo.regions[0].credentials.token.as_deref());
        demo.process.stop();
    }
}
