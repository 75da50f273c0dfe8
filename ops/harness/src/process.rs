//! Runs a process and observes its output and resource use.

use std::fs::{self, File};
use std::io::{self, BufRead as _, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::Mutex;
use std::sync::mpsc::{Receiver, channel};
use std::time::Instant;
use std::{env, thread};

use rustix::process::{Pid, Signal, kill_process};

use crate::wait::POLL_INTERVAL;
use crate::{WAIT_TIMEOUT, eventually, throttle, until};

/// A child process. Dropping it ends the process and waits for it.
#[derive(Debug)]
pub struct Process {
    child: Child,
    /// The signal sent on drop.
    stop_signal: Signal,
    /// The lock lets threads share a region.
    lines: Mutex<Receiver<String>>,
    log: PathBuf,
}

impl Process {
    /// Starts `command`, and appends its standard error to the file `log`.
    pub fn start(command: &mut Command, log: &Path) -> Self {
        let command = command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(append_to(log));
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
        Self { child, stop_signal: Signal::KILL, lines: lines.into(), log: log.to_owned() }
    }

    /// Starts `command`, and appends both its outputs to the file `log`. It has no lines.
    pub fn start_logged(command: &mut Command, log: &Path) -> Self {
        command.stdout(append_to(log)).stderr(append_to(log));
        let mut process = Self::start_unobserved(command);
        log.clone_into(&mut process.log);
        process
    }

    /// Starts `command` with the outputs that the caller has set. It has neither lines nor a log.
    pub fn start_unobserved(command: &mut Command) -> Self {
        let child = command.stdin(Stdio::null()).spawn().unwrap();
        Self { child, stop_signal: Signal::KILL, lines: channel().1.into(), log: PathBuf::new() }
    }

    /// Sets the signal sent on drop, for a process that leaks resources if it is killed.
    pub fn set_stop_signal(&mut self, signal: Signal) {
        self.stop_signal = signal;
    }

    /// Returns the next line of output, or panics with the log.
    pub fn line(&mut self) -> String {
        self.lines.get_mut().unwrap().recv_timeout(WAIT_TIMEOUT).unwrap_or_else(|_| {
            panic!("{} prints no more, {:?}:\n{}", self.pid(), self.child.try_wait(), self.log())
        })
    }

    /// Returns the lines up to the end of the output.
    pub fn remaining_lines(&mut self) -> Vec<String> {
        self.lines.get_mut().unwrap().iter().collect()
    }

    /// Returns the process id. No other process gets it until this one is reaped.
    pub fn pid(&self) -> u32 {
        self.child.id()
    }

    /// Returns the log, with the output of earlier processes that had the same file.
    pub fn log(&self) -> String {
        String::from_utf8_lossy(&fs::read(&self.log).unwrap()).into_owned()
    }

    /// Sends a signal to the process, which must not have been reaped.
    pub fn signal(&self, signal: Signal) {
        kill_process(Pid::from_child(&self.child), signal).unwrap();
    }

    /// Sends `SIGSTOP`, and waits until the main thread has stopped. From then on the process answers nothing.
    pub fn freeze(&self) {
        self.signal(Signal::STOP);
        eventually("the main thread has stopped", || has_stopped(&self.proc_file("status")));
    }

    /// Freezes the process, and waits for all its threads. Until then they may still change files.
    ///
    /// On a busy machine, a thread of low priority can take long to stop.
    pub fn suspend(&self) {
        self.freeze();
        eventually("all threads have stopped", || {
            let mut threads = fs::read_dir(self.proc_file("task")).unwrap();
            threads.all(|thread| has_stopped(&thread.unwrap().path().join("status")))
        });
    }

    /// Kills the process and waits for it. While `ops/build` trains, it may first exit, and so write its profile.
    pub fn kill(&mut self) {
        if env::var_os("PGO_TRAINING").is_some() {
            self.ask_to_exit(Signal::TERM);
        }
        // This also works if the process is suspended or has exited.
        self.child.kill().unwrap();
        self.child.wait().unwrap();
    }

    /// Sends `signal`, and waits until the process exits or the time is up.
    fn ask_to_exit(&mut self, signal: Signal) {
        // The pid of a reaped child may have been reused.
        if self.exit_status().is_none() {
            self.signal(signal);
            self.signal(Signal::CONT);
        }
        let started = Instant::now();
        while self.exit_status().is_none() && started.elapsed() < WAIT_TIMEOUT {
            throttle(POLL_INTERVAL);
        }
    }

    /// Stops the process with SIGTERM, and asserts that it succeeds.
    #[track_caller]
    pub fn stop(&mut self) {
        self.signal(Signal::TERM);
        let status = self.wait_exit();
        assert!(status.success(), "{status}\n{}", self.log());
    }

    /// Reaps the process if it has exited.
    pub fn exit_status(&mut self) -> Option<ExitStatus> {
        self.child.try_wait().unwrap()
    }

    /// Waits until the process exits, and reaps it.
    pub fn wait_exit(&mut self) -> ExitStatus {
        until(WAIT_TIMEOUT, "the process ends", || self.exit_status().ok_or("it runs".into()))
    }

    /// Returns the resident memory, without that of descendants.
    pub fn resident_bytes(&self) -> io::Result<u64> {
        self.status_bytes("VmRSS:")
    }

    /// Returns the peak resident memory since the start or [`Self::reset_peak`].
    pub fn peak_bytes(&self) -> io::Result<u64> {
        self.status_bytes("VmHWM:")
    }

    /// Forgets the peak so far.
    pub fn reset_peak(&self) -> io::Result<()> {
        /// The reset command of `proc_pid_clear_refs(5)`.
        const PEAK: &str = "5";
        fs::write(self.proc_file("clear_refs"), PEAK)
    }

    fn status_bytes(&self, field: &str) -> io::Result<u64> {
        let status = fs::read_to_string(self.proc_file("status"))?;
        let line = status.lines().find_map(|line| line.strip_prefix(field));
        let line = line.ok_or_else(|| io::Error::other("the process has exited"))?;
        Ok(line.trim().trim_end_matches(" kB").parse::<u64>().unwrap() << 10)
    }

    /// Counts the open files and sockets.
    pub fn descriptors(&self) -> usize {
        fs::read_dir(self.proc_file("fd")).unwrap().count()
    }

    /// Counts descriptors except the journal's, which vary with its segments.
    pub fn descriptors_beside_journal(&self) -> usize {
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
        if self.stop_signal != Signal::KILL {
            self.ask_to_exit(self.stop_signal);
        }
        self.kill();
    }
}

/// Returns true if this `status` file in /proc is that of a stopped thread.
fn has_stopped(status: &Path) -> bool {
    fs::read_to_string(status).is_ok_and(|status| status.contains("\nState:\tT"))
}

fn append_to(log: &Path) -> File {
    File::options().create(true).append(true).open(log).unwrap()
}

/// Returns true if the process and all its threads have exited, reaped or not. Files stay open until the last
/// thread exits.
pub fn is_gone(pid: u32) -> bool {
    let Ok(threads) = fs::read_dir(format!("/proc/{pid}/task")) else { return true };
    let Ok(stat) = fs::read_to_string(format!("/proc/{pid}/stat")) else { return true };
    // The state follows the name, which may hold any character. Z marks a zombie.
    let has_ended = stat.rsplit_once(") ").is_none_or(|(_, rest)| rest.starts_with(['Z', 'X']));
    has_ended && threads.count() <= 1
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::eventually;

    #[test]
    fn a_process_ends_on_drop() {
        let process = Process::start_unobserved(Command::new("sleep").arg("1000"));
        let stat = process.proc_file("stat");
        // Its memory is unsettled until the program is loaded and sleeps.
        eventually("it sleeps", || fs::read_to_string(&stat).unwrap().contains("(sleep) S"));
        process.reset_peak().unwrap();
        let resident_bytes = process.resident_bytes().unwrap();
        assert!(resident_bytes > 0 && process.peak_bytes().unwrap() >= resident_bytes);
        assert!(stat.exists());
        drop(process);
        assert!(!stat.exists());
    }

    #[test]
    fn drop_sends_the_stop_signal_and_waits() {
        let log = tempfile::NamedTempFile::new().unwrap();
        let script = "trap 'echo cleaned >&2; exit' TERM; echo ready; while :; do sleep 0.01; done";
        let mut process = Process::start(Command::new("sh").args(["-c", script]), log.path());
        process.set_stop_signal(Signal::TERM);
        assert_eq!(process.line(), "ready");
        drop(process);
        assert_eq!(fs::read_to_string(log).unwrap(), "cleaned\n");
    }
}
