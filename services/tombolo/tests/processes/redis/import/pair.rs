//! Starts the servers and the follower of a test.

use std::net::SocketAddr;

use serde_json::Value;
use tempfile::TempDir;

use super::import;
use crate::redis::start_redis_program;
use crate::support::{CliRun, Process, RespClient, WAIT_TIMEOUT, tombolo, until};

/// The options with which Redis sends all events.
pub(super) const EVENTS: [&str; 2] = ["--notify-keyspace-events", "EA"];

pub(super) struct RealRedis {
    pub(super) process: Process,
    pub(super) address: SocketAddr,
    pub(super) client: RespClient,
    _folder: TempDir,
}

impl RealRedis {
    pub(super) fn start(options: &[&str]) -> Self {
        Self::start_program("redis-server", options)
    }

    pub(super) fn start_program(program: &str, options: &[&str]) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let (process, address, client) = start_redis_program(program, folder.path(), options);
        Self { process, address, client, _folder: folder }
    }

    #[must_use]
    pub(super) fn ask(&mut self, commands: &str) -> String {
        self.client.ask(commands)
    }

    #[track_caller]
    pub(super) fn set_up(&mut self, commands: &str) {
        self.client.set_up(commands);
    }

    /// Returns a number of `INFO`.
    pub(super) fn info(&mut self, field: &str) -> usize {
        let info = self.ask("INFO");
        let value = info.lines().find_map(|line| line.strip_prefix(field)?.strip_prefix(':'));
        value.unwrap().parse().unwrap()
    }

    /// Returns the arguments of an import from this server.
    pub(super) fn to(&self, target: SocketAddr) -> String {
        format!("{} --to {target}", self.address)
    }
}

/// A running `tombolo import --follow`.
pub(super) struct RunningFollower {
    pub(super) process: Process,
    _folder: TempDir,
}

impl RunningFollower {
    pub(super) fn spawn(arguments: &str) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let mut command = tombolo();
        command.args(["import", "--follow", "-o", "json"]).args(arguments.split(' '));
        Self { process: Process::start(&mut command, &folder.path().join("log")), _folder: folder }
    }

    /// Waits for the end of the first copy.
    pub(super) fn start(arguments: &str) -> Self {
        let mut follower = Self::spawn(arguments);
        follower.await_state("following");
        follower
    }

    pub(super) fn next_status(&mut self) -> Value {
        serde_json::from_str(&self.process.line()).unwrap()
    }

    #[track_caller]
    pub(super) fn await_status(&mut self, is_awaited: impl Fn(&Value) -> bool) {
        until(WAIT_TIMEOUT, "the follower shows a status", || {
            let status = self.next_status();
            if is_awaited(&status) { Ok(()) } else { Err(status.to_string()) }
        });
    }

    #[track_caller]
    pub(super) fn await_state(&mut self, state: &str) {
        self.await_status(|status| status["state"] == state);
    }

    #[track_caller]
    pub(super) fn await_note(&self, note: &str) {
        until(WAIT_TIMEOUT, note, || {
            let log = self.process.log();
            if log.contains(note) { Ok(()) } else { Err(log) }
        });
    }

    /// Waits until the follower exits with 4, and has printed `error`.
    #[track_caller]
    pub(super) fn expect_refusal(mut self, error: &str) {
        let code = self.process.wait_exit().code();
        let log = self.process.log();
        assert!(code == Some(4) && log.contains(error), "{code:?}: {log}");
    }
}

pub(super) fn compare(route: &str) -> CliRun {
    import(&format!("--compare {route}"))
}

#[track_caller]
pub(super) fn await_equal(route: &str) {
    until(WAIT_TIMEOUT, "the target equals the source", || {
        let run = compare(route);
        if run.code == 0 { Ok(()) } else { Err(format!("{run:?}")) }
    });
}
