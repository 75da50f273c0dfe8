//! Readers of the output and SIGHUP stop no region, and commands end well around pipes and files.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::process::{Command, Stdio};

use rustix::process::Signal;

use crate::support::{
    CliRun, Distance, HttpClient, LocalCluster, LocalRegion, Process, RunningDemo, base_port,
    demo_command, eventually, is_gone, loopback, serve_command, tombolo,
};

const DROPPED: &str = "tombolo_log_lines_dropped_total";

fn closed_pipe() -> OwnedFd {
    io::pipe().unwrap().1.into()
}

fn full_disk() -> OwnedFd {
    File::options().write(true).open("/dev/full").unwrap().into()
}

/// Returns a stream that takes no more, and its reader.
fn stalled_stream() -> (OwnedFd, UnixStream) {
    let (mut stream, reader) = UnixStream::pair().unwrap();
    stream.set_nonblocking(true).unwrap();
    while stream.write(&[b'\n'; 1 << 10]).is_ok() {}
    stream.set_nonblocking(false).unwrap();
    (stream.into(), reader)
}

/// Starts `command` with both its outputs on `stream`.
fn start_on(command: &mut Command, stream: OwnedFd) -> Process {
    Process::start_unobserved(command.stdout(stream.try_clone().unwrap()).stderr(stream))
}

fn serve_on(region: &LocalRegion, stream: OwnedFd) -> Process {
    let process = start_on(&mut serve_command(tombolo(), &region.settings_file), stream);
    eventually("it is ready", || is_ready(HttpClient::new(region.admin)));
    process
}

fn is_ready(mut client: HttpClient) -> bool {
    client.call("GET", "/readyz", None).is_ok_and(|reply| reply.status == 200)
}

/// Makes the process log until it drops lines, and then stops it.
fn assert_drops_lines_and_stops(region: &LocalRegion, mut process: Process) {
    eventually("lines are dropped and counted", || {
        process.signal(Signal::HUP);
        region.metric(DROPPED) > 0.0
    });
    process.signal(Signal::TERM);
    assert!(process.wait_exit().success());
}

#[test]
fn a_region_replicates_whatever_the_reader_of_its_output_does() {
    let mut cluster = LocalCluster::start();
    cluster.at("a").define("notes", "register");
    cluster.at("a").process().signal(Signal::HUP);
    eventually("it says so", || cluster.at("a").log().contains("SIGHUP: reloading"));
    assert!(cluster.at("a").metric(DROPPED) < 1.0);
    cluster.at_mut("a").stop();

    let (stalled, _reader) = stalled_stream();
    for (nth, stream) in [closed_pipe(), full_disk(), stalled].into_iter().enumerate() {
        let [a, b, _] = cluster.all();
        let process = serve_on(a, stream);
        a.put("notes", "of_a", nth);
        b.put("notes", "of_b", nth);
        eventually("changes flow both ways", || {
            b.value("notes", "of_a") == nth && a.value("notes", "of_b") == nth
        });
        assert_drops_lines_and_stops(a, process);
    }
}

#[test]
fn a_witness_votes_without_a_reader_of_its_output() {
    let mut cluster = LocalCluster::unstarted(Distance::None, &|settings| {
        settings.cluster.witnesses = settings.cluster.regions.split_off(2);
    });
    cluster.start_together(&["a", "b"]);
    let witness = cluster.at("c");
    assert_drops_lines_and_stops(witness, serve_on(witness, closed_pipe()));
}

#[test]
fn a_demo_runs_without_a_reader_of_its_output() {
    let folder = tempfile::tempdir().unwrap();
    let port = base_port(1);
    let mut command = demo_command(tombolo(), folder.path(), port, &["us-east"]);
    let mut demo = start_on(&mut command, closed_pipe());
    eventually("the region is ready", || is_ready(HttpClient::new(loopback(port + 1))));
    demo.signal(Signal::TERM);
    assert!(demo.wait_exit().success());
}

#[test]
fn the_regions_of_a_demo_end_with_it() {
    let folder = tempfile::tempdir().unwrap();
    let mut demo = RunningDemo::start(tombolo(), folder.path(), base_port(1), &["us-east"], &[]);
    // Like SIGHUP, this signal ends the demo at once. Unlike it, it cannot be ignored by the test's runner.
    demo.process.kill();
    eventually("no region is left", || demo.pids.iter().all(|pid| is_gone(*pid)));
}

#[test]
fn every_command_ends_quietly_at_a_closed_pipe() {
    let cluster = LocalCluster::start();
    let a = cluster.at("a");
    a.define("notes", "register");
    // The value exceeds every buffer on its way out.
    a.put("notes", "k", "x".repeat(100_000));
    for arguments in [
        "--help",
        "--version",
        "help tables",
        "completions bash",
        "demo --list",
        "simulate --swarm --seed 1 --run-ms 1000",
        "watch",
        "get notes k -o json",
        "scan notes",
        "export notes",
        "export notes --format csv",
        "tables",
        "links",
        "members",
        "settings",
        "verify",
    ] {
        let mut command = a.command(tombolo());
        command.args(arguments.split(' ')).stdin(Stdio::null()).stdout(closed_pipe());
        let output = command.output().unwrap();
        assert!(output.status.success() && output.stderr.is_empty(), "{arguments}: {output:?}");
    }
}

#[test]
fn a_lost_token_file_stops_only_the_commands_that_call_a_region() {
    let mut cluster = LocalCluster::start_alone(&|_| {});
    cluster.at_mut("a").stop();
    let a = cluster.at("a");
    let folder = cluster.folder();
    fs::create_dir(folder.join("no-backups")).unwrap();
    let run = |line: &str| {
        let mut command = a.command(tombolo());
        command.current_dir(folder).env("TOMBOLO_TOKEN", "@lost.token").args(line.split(' '));
        let output = command.output().unwrap();
        (output.status.code().unwrap(), String::from_utf8(output.stderr).unwrap())
    };
    let settings = a.settings_file.display();
    for (line, expected) in [
        (format!("tokens recover --config {settings}").as_str(), 0),
        (&format!("recover-fork --config {settings}"), 4),
        (&format!("doctor --config {settings}"), 0),
        (&format!("doctor --data-dir {}", a.data_dir.display()), 0),
        ("init b=127.0.0.1", 0),
        ("certs init --dir certs", 0),
        ("backups no-backups", 0),
        ("restore --from no-backups --latest --to restored", 3),
    ] {
        let (code, errors) = run(line);
        assert_eq!(code, expected, "{line}: {errors}");
    }
    for line in ["tokens list", "doctor", "restore --from no-backups --latest --table t --as t"] {
        let (code, errors) = run(line);
        assert!(code == 1 && errors.contains("cannot read lost.token"), "{line}: {errors}");
    }
}

#[test]
fn an_error_about_a_file_names_its_path() {
    let mut cluster = LocalCluster::unstarted_alone(&|_| {});
    let missing = cluster.folder().join("missing").display().to_string();
    let assert_names = |path: &str, arguments: &[&str]| {
        let run = CliRun::standalone(arguments);
        assert!(run.code != 0 && run.errors.contains(path), "{arguments:?}: {run:?}");
    };
    assert_names(&missing, &["serve", "--config", &missing]);
    assert_names(&missing, &["put", "notes", "k", &format!("@{missing}")]);
    assert_names(&missing, &["put", "notes", "--from", &missing, "--dry-run"]);
    assert_names(&missing, &["restore", "--from", &missing, "--to", "unused"]);

    let a = cluster.at_mut("a");
    let (directory, settings) =
        (a.data_dir.display().to_string(), a.settings_file.display().to_string());
    assert_names(&directory, &["recover-fork", "--config", &settings]);
    a.start();
    a.stop();
    let in_the_way = a.data_dir.join("identity.next");
    fs::create_dir(&in_the_way).unwrap();
    assert_names(in_the_way.to_str().unwrap(), &["serve", "--config", &settings]);
    fs::remove_dir(&in_the_way).unwrap();
    let (state, identity) = (a.data_dir.join("state.redb"), a.data_dir.join("identity"));
    fs::write(&state, "garbage").unwrap();
    assert_names(state.to_str().unwrap(), &["serve", "--config", &settings]);
    assert_names(&settings, &["put", "notes", "k", &format!("@{settings}")]);
    let other = fs::read_to_string(&settings).unwrap().replace("name = \"a\"", "name = \"z\"");
    fs::write(&settings, other).unwrap();
    assert_names(identity.to_str().unwrap(), &["serve", "--config", &settings]);
}
