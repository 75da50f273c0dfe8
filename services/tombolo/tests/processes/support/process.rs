//! Runs a `tombolo` process and observes its output and resource use.

use std::fs::{self, File, OpenOptions};
use std::io::{BufRead as _, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::Mutex;
use std::sync::mpsc::{Receiver, channel};
use std::thread;

use rustix::process::{Pid, Signal, kill_process};

use super::{WAIT_TIMEOUT, until};

/// A child process. Dropping it kills the process and waits for it.
#[derive(Debug)]
pub(crate) struct Process {
    child: Child,
    /// The lock lets threads share a region.
    lines: Mutex<Receiver<String>>,
    log: PathBuf,
}

/// Returns a command for this build's binary, or for `TOMBOLO_BIN`.
///
/// The command inherits no settings from the test runner's environment.
pub(crate) fn tombolo() -> Command {
    let binary = std::env::var_os("TOMBOLO_BIN");
    let mut command = Command::new(binary.unwrap_or_else(|| env!("CARGO_BIN_EXE_tombolo").into()));
    for (name, _) in std::env::vars_os() {
        if ["TOMBOLO__", "OTEL_", "AWS_"]
            .iter()
            .any(|prefix| name.to_string_lossy().starts_with(prefix))
        {
            command.env_remove(name);
        }
    }
    command.env_remove("TOMBOLO_CA").env_remove("TOMBOLO_TOKEN");
    command
}

impl Process {
    /// Starts `command`, and appends its standard error to the file `log`.
    pub(crate) fn start(command: &mut Command, log: &Path) -> Self {
        let errors = OpenOptions::new().create(true).append(true).open(log).unwrap();
        let command = command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(errors);
        let mut child = command.spawn().unwrap();
        let printed = BufReader::new(child.stdout.take().unwrap());
        let (sender, lines) = channel();
        // The thread ends when the output closes or the receiver is dropped.
        thread::spawn(move || {
            for line in printed.lines().map_while(Result::ok) {
                if sender.send(line).is_err() {
                    break;
                }
            }
        });
        Self { child, lines: lines.into(), log: log.to_owned() }
    }

    /// Starts `command` with the outputs that the caller has set. It has neither lines nor a log.
    pub(crate) fn start_unobserved(command: &mut Command) -> Self {
        let child = command.stdin(Stdio::null()).spawn().unwrap();
        Self { child, lines: channel().1.into(), log: PathBuf::new() }
    }

    /// Returns the next line of output, or panics with the log.
    pub(crate) fn line(&mut self) -> String {
        self.lines.get_mut().unwrap().recv_timeout(WAIT_TIMEOUT).unwrap_or_else(|_| {
            panic!("{} prints no more, {:?}:\n{}", self.pid(), self.child.try_wait(), self.log())
        })
    }

    pub(crate) fn remaining_lines(&mut self) -> Vec<String> {
        self.lines.get_mut().unwrap().iter().collect()
    }

    pub(crate) fn pid(&self) -> u32 {
        self.child.id()
    }

    /// Returns the standard error of this process and of earlier ones with the same log.
    pub(crate) fn log(&self) -> String {
        fs::read_to_string(&self.log).unwrap()
    }

    pub(crate) fn signal(&self, signal: Signal) {
        kill_process(Pid::from_child(&self.child), signal).unwrap();
    }

    /// Kills the process and waits for it.
    pub(crate) fn kill(&mut self) {
        // This also works if the process is suspended or has exited.
        self.child.kill().unwrap();
        self.child.wait().unwrap();
    }

    pub(crate) fn wait_exit(&mut self) -> ExitStatus {
        until(WAIT_TIMEOUT, "the process ends", || {
            self.child.try_wait().unwrap().ok_or_else(|| "it runs".to_owned())
        })
    }

    pub(crate) fn resident_bytes(&self) -> u64 {
        self.status_bytes("VmRSS:")
    }

    pub(crate) fn peak_resident_bytes(&self) -> u64 {
        self.status_bytes("VmHWM:")
    }

    fn status_bytes(&self, field: &str) -> u64 {
        let status = fs::read_to_string(self.proc_file("status")).unwrap();
        let line = status.lines().find_map(|line| line.strip_prefix(field)).unwrap();
        line.trim().trim_end_matches(" kB").parse::<u64>().unwrap() << 10
    }

    /// Counts the open files and sockets.
    pub(crate) fn descriptors(&self) -> usize {
        fs::read_dir(self.proc_file("fd")).unwrap().count()
    }

    /// Counts descriptors except the journal's, which vary with its segments.
    pub(crate) fn descriptors_beside_journal(&self) -> usize {
        let opened = fs::read_dir(self.proc_file("fd")).unwrap();
        // A descriptor may close before its link is read.
        let targets = opened.filter_map(|entry| fs::read_link(entry.unwrap().path()).ok());
        targets.filter(|target| !target.to_string_lossy().contains("/journal/")).count()
    }

    fn proc_file(&self, file: &str) -> PathBuf {
        Path::new("/proc").join(self.pid().to_string()).join(file)
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.kill();
    }
}

/// Returns true if the process and all its threads have exited, reaped or not. Files stay open until the last
/// thread exits.
pub(crate) fn is_gone(pid: u32) -> bool {
    let Ok(threads) = fs::read_dir(format!("/proc/{pid}/task")) else { return true };
    let Ok(file) = File::open(format!("/proc/{pid}/stat")) else { return true };
    // The state follows the name, which may hold any character. Z marks a zombie.
    let mut stat = String::new();
    let read = BufReader::new(file).read_line(&mut stat);
    let has_ended = read.is_err()
        || stat.rsplit_once(") ").is_none_or(|(_, rest)| rest.starts_with(['Z', 'X']));
    has_ended && threads.count() <= 1
}
