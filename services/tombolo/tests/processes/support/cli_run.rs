//! Runs a client command to completion and captures its output.

use std::env;
use std::io::Write as _;
use std::process::{Command, Stdio};

use serde_json::Value;
use tombolo_harness::without_settings;

use super::RegionClient;

/// Returns a command for this build's binary, or for `TOMBOLO_BIN`.
pub(crate) fn tombolo() -> Command {
    let binary = env::var_os("TOMBOLO_BIN").or_else(|| env::var_os("CARGO_BIN_EXE_tombolo"));
    without_settings(Command::new(binary.unwrap()))
}

#[derive(Debug)]
pub(crate) struct CliRun {
    pub(crate) code: i32,
    pub(crate) out: String,
    pub(crate) errors: String,
}

impl CliRun {
    /// Runs `tombolo` against `region`.
    #[must_use]
    pub(crate) fn at(region: &RegionClient, arguments: &[&str]) -> Self {
        Self::with_input(region, arguments, "")
    }

    /// Runs `tombolo` against `region`, with `input` on standard input.
    #[must_use]
    pub(crate) fn with_input(region: &RegionClient, arguments: &[&str], input: &str) -> Self {
        Self::run(region.command(tombolo()).args(arguments), input)
    }

    /// Runs `tombolo` with no region address in its environment.
    #[must_use]
    pub(crate) fn standalone(arguments: &[&str]) -> Self {
        Self::run(tombolo().args(arguments), "")
    }

    fn run(command: &mut Command, input: &str) -> Self {
        let command = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = command.spawn().unwrap();
        // A command that ignores its input may have exited already.
        child.stdin.take().unwrap().write_all(input.as_bytes()).ok();
        let output = child.wait_with_output().unwrap();
        // On a busy machine, any long load may say that it waits for a peer.
        let errors = String::from_utf8(output.stderr).unwrap();
        let errors =
            errors.split_inclusive('\n').filter(|line| !line.contains("--no-pacing turns"));
        Self {
            code: output.status.code().unwrap(),
            out: String::from_utf8(output.stdout).unwrap(),
            errors: errors.collect(),
        }
    }

    /// Asserts the exit code, and that standard error is empty exactly on success.
    #[track_caller]
    pub(crate) fn expect(self, code: i32) -> Self {
        assert_eq!(self.code, code, "{self:?}");
        assert_eq!(self.errors.is_empty(), code == 0, "{self:?}");
        self
    }

    /// Asserts that the command has succeeded, and has written notes to standard error.
    #[track_caller]
    pub(crate) fn expect_notes(self) -> Self {
        assert!(self.code == 0 && !self.errors.is_empty(), "{self:?}");
        self
    }

    /// Asserts that the command has succeeded, and has written only this note to standard error.
    #[track_caller]
    pub(crate) fn expect_note(self, note: &str) -> Self {
        assert!(self.code == 0 && self.errors == format!("tombolo: {note}\n"), "{self:?}");
        self
    }

    /// Parses standard output as JSON.
    #[track_caller]
    pub(crate) fn json(&self) -> Value {
        serde_json::from_str(&self.out).unwrap()
    }

    pub(crate) fn lines(&self) -> Vec<&str> {
        self.out.lines().collect()
    }
}
