//! `tombolo demo` keeps its data, leaves no processes behind and reports helpful errors.

use std::fs;
use std::net::{Ipv4Addr, TcpListener};
use std::path::Path;

use rustix::process::Signal;
use serde_json::json;

use crate::support::{
    HttpCredentials, RegionClient, RunningDemo, base_port, eventually, is_gone, item, tombolo,
};

const REGIONS: [&str; 3] = ["us-east", "eu-west", "ap-southeast"];

fn write(region: &RegionClient) {
    region.define("notes", "register");
    region.call("PUT", &item("notes", "k"), Some(&json!("kept"))).expect(201);
}

/// Starts a secure demo. Returns it with the authority and the token that it prints.
pub(crate) fn secure_demo(
    folder: &Path,
    port: u16,
    regions: &[&str],
) -> (RunningDemo, String, String) {
    let demo = RunningDemo::start(tombolo(), folder, port, regions, &["--secure"]);
    let HttpCredentials { ca, token } = demo.regions[0].credentials.clone();
    (demo, ca.unwrap().display().to_string(), token.unwrap())
}

#[test]
fn it_has_the_same_data_when_started_again() {
    let folder = tempfile::tempdir().unwrap();
    let port = base_port(3);
    let mut demo = RunningDemo::start(tombolo(), folder.path(), port, &REGIONS, &[]);
    write(&demo.regions[0]);
    eventually("the others have it", || {
        [1, 2].iter().all(|nth| demo.regions[*nth].value("notes", "k") == "kept")
    });

    demo.process.stop();
    assert!(demo.pids.iter().all(|pid| is_gone(*pid)));

    let demo = RunningDemo::start(tombolo(), folder.path(), port, &REGIONS, &[]);
    for region in &demo.regions {
        assert_eq!(region.value("notes", "k"), "kept", "{}", region.name);
    }
}

#[test]
fn it_keeps_an_edited_log_level_and_logs_nothing_of_actix() {
    let folder = tempfile::tempdir().unwrap();
    let run = || {
        let mut demo =
            RunningDemo::start(tombolo(), folder.path(), base_port(1), &["us-east"], &[]);
        demo.process.stop();
        demo.process.log()
    };
    assert!(!run().contains(" INFO "));

    let file = folder.path().join("data/us-east.toml");
    let text = fs::read_to_string(&file).unwrap();
    fs::write(&file, text.replace(r#"level = "warn""#, r#"level = "info""#)).unwrap();
    let log = run();
    assert!(log.contains(" INFO tombolo") && !log.contains(" actix"), "{log}");
}

#[test]
fn its_regions_end_when_it_is_killed_and_lose_nothing() {
    let folder = tempfile::tempdir().unwrap();
    let port = base_port(3);
    let mut demo = RunningDemo::start(tombolo(), folder.path(), port, &REGIONS, &["--wan", "none"]);
    write(&demo.regions[1]);
    demo.process.kill();
    eventually("no region is left", || demo.pids.iter().all(|pid| is_gone(*pid)));

    let demo = RunningDemo::start(tombolo(), folder.path(), port, &REGIONS, &["--wan", "none"]);
    for region in &demo.regions {
        eventually("every region has it", || region.value("notes", "k") == "kept");
    }
}

#[test]
fn a_region_that_dies_stays_away() {
    let folder = tempfile::tempdir().unwrap();
    let mut demo =
        RunningDemo::start(tombolo(), folder.path(), base_port(3), &REGIONS, &["--wan", "none"]);
    write(&demo.regions[0]);
    demo.signal("eu-west", Signal::KILL);
    let ended = "eu-west stopped with signal: 9 (SIGKILL)";
    assert_eq!(demo.process.line(), ended);
    eventually("the others go on", || demo.regions[2].value("notes", "k") == "kept");
    assert!(demo.regions[1].client().call("GET", "/livez", None).is_err());

    demo.process.stop();
    assert_eq!(demo.process.remaining_lines(), [] as [String; 0]);
}

#[test]
fn the_restart_flag_restarts_a_dead_region() {
    let folder = tempfile::tempdir().unwrap();
    let arguments = ["--wan", "none", "--restart"];
    let mut demo = RunningDemo::start(tombolo(), folder.path(), base_port(3), &REGIONS, &arguments);
    write(&demo.regions[1]);
    for _ in 0..2 {
        demo.signal("eu-west", Signal::KILL);
        let ended = "eu-west stopped with signal: 9 (SIGKILL)";
        assert_eq!(demo.process.line(), ended);
        let again = demo.process.line();
        demo.pids[1] = demo.announced_pid(1, &again);
        assert_eq!(demo.regions[1].value("notes", "k"), "kept");
    }
}

/// Runs a demo that cannot start. Returns its exit code and standard error.
fn failing(arguments: &[&str]) -> (Option<i32>, String) {
    let folder = tempfile::tempdir().unwrap();
    let data = folder.path().join("data");
    let output =
        tombolo().arg("demo").arg("--data-dir").arg(data).args(arguments).output().unwrap();
    assert_eq!(output.stdout, b"", "{output:?}");
    (output.status.code(), String::from_utf8(output.stderr).unwrap())
}

#[test]
fn invalid_demo_arguments_are_usage_errors() {
    let cases: [(&[&str], &str); 6] = [
        (&["--regions", "us-east,mars"], "unknown region mars"),
        (&["--regions", "us-east,Mars"], "contain only a-z, 0-9 and -"),
        (&["--regions", "us-east,us-east"], "lists us-east twice"),
        (&["--regions", "us-east,"], "a region name must have 1 to"),
        (&["--base-port", "65530"], "--base-port 65530 is too high"),
        (&["--base-port", "65536"], "65536 is not in 0..=65535"),
    ];
    for (arguments, reason) in cases {
        let (code, stderr) = failing(arguments);
        assert!(stderr.contains(reason), "{stderr}");
        assert_eq!(code, Some(2), "{arguments:?}: {stderr}");
    }
}

#[test]
fn a_port_that_is_taken_is_named() {
    let base = base_port(2);
    for listener in [1, 2, 3, 11, 12, 13] {
        let port = base + listener;
        let _taken = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).unwrap();
        let base = base.to_string();
        let arguments = ["--regions", "us-east,eu-west", "--wan", "none", "--base-port", &base];
        let (code, stderr) = failing(&arguments);
        assert!(stderr.contains(&format!("127.0.0.1:{port}")), "{stderr}");
        let region = if listener < 10 { "us-east" } else { "eu-west" };
        assert!(stderr.contains(&format!("{region} did not start")), "{stderr}");
        assert_eq!(code, Some(1), "{stderr}");
    }
}
