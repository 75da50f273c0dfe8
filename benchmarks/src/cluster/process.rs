//! Starts and monitors a server process, and ends it on drop.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Read as _, Seek as _, SeekFrom, Write as _};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use anyhow::{Context as _, bail};
use procfs::process::{Process, Status};
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::retry_on_intr;
use rustix::process::{Pid, PidfdFlags, Signal, kill_process, pidfd_open};
use tokio::time::{Instant, sleep};

use super::{POLL_INTERVAL, tree};
use crate::http;

/// The timeout for a server's first response.
const START_TIMEOUT: Duration = Duration::from_mins(1);
/// The timeout for background work after a load.
const IDLE_TIMEOUT: Duration = Duration::from_mins(10);
/// A server is idle after consecutive quiet windows of this length.
const IDLE_WINDOW: Duration = Duration::from_millis(200);
const IDLE_WINDOWS: u32 = 2;
/// Clock ticks that timers and heartbeats may take in a window.
const IDLE_TICKS_MAX: u64 = 1;
/// The timeout for a clean shutdown.
const STOP_TIMEOUT: Timespec = Timespec { tv_sec: 20, tv_nsec: 0 };
const LOG_TAIL_BYTES: u64 = 4 << 10;

/// A running process with its descendants. Dropping it kills it, since its data is discarded anyway.
#[derive(Debug)]
pub(crate) struct ServerProcess {
    name: String,
    child: Child,
    /// The signal sent on drop.
    stop_signal: Signal,
    log: PathBuf,
}

impl ServerProcess {
    /// Starts `command` and appends its output to the file `log`.
    pub(crate) fn start(
        name: impl Into<String>,
        command: &mut Command,
        log: impl Into<PathBuf>,
    ) -> anyhow::Result<Self> {
        let (name, log) = (name.into(), log.into());
        let open = || OpenOptions::new().create(true).append(true).open(&log);
        let output = open().with_context(|| format!("cannot write {}", log.display()))?;
        let errors = output.try_clone()?;
        let child = command.stdin(Stdio::null()).stdout(output).stderr(errors).spawn();
        let child = child.with_context(|| format!("cannot start {name}"))?;
        Ok(Self { name, child, stop_signal: Signal::KILL, log })
    }

    /// Sets the signal sent on drop, for a process that leaks resources if it is killed.
    pub(crate) fn with_stop_signal(mut self, signal: Signal) -> Self {
        self.stop_signal = signal;
        self
    }

    /// Waits until a GET of `path` returns 2xx. Fails with the log if the process exits or times out.
    pub(crate) async fn wait_ready(
        &mut self,
        server: SocketAddr,
        path: &str,
    ) -> anyhow::Result<()> {
        self.wait_answer(async || http::call(server, "GET", path, None).await.map(drop)).await
    }

    /// Waits until `probe` succeeds. Fails with the log if the process exits or times out.
    pub(crate) async fn wait_answer(
        &mut self,
        probe: impl AsyncFn() -> anyhow::Result<()>,
    ) -> anyhow::Result<()> {
        let started = Instant::now();
        loop {
            let Err(unanswered) = probe().await else { return Ok(()) };
            if let Some(status) = self.child.try_wait()? {
                bail!("{} exited during startup: {status}\n{}", self.name, self.log_tail());
            }
            if started.elapsed() > START_TIMEOUT {
                let unanswered = unanswered.context(self.log_tail());
                return Err(unanswered.context(format!("{} does not answer", self.name)));
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Fails with the log if the process has exited.
    pub(crate) fn check_running(&mut self) -> anyhow::Result<()> {
        match self.child.try_wait()? {
            Some(status) => bail!("{} has exited: {status}\n{}", self.name, self.log_tail()),
            None => Ok(()),
        }
    }

    /// Returns the CPU time used, to the clock tick.
    pub(crate) fn cpu(&self) -> anyhow::Result<Duration> {
        self.cpu_ticks().map(tree::time_of)
    }

    /// Returns the resident memory, without that of descendants.
    pub(crate) fn resident_bytes(&self) -> anyhow::Result<u64> {
        self.memory_bytes(|status| status.vmrss)
    }

    /// Returns the peak resident memory since the start or [`Self::reset_peak`].
    pub(crate) fn peak_bytes(&self) -> anyhow::Result<u64> {
        self.memory_bytes(|status| status.vmhwm)
    }

    pub(crate) fn reset_peak(&self) -> anyhow::Result<()> {
        /// The reset command of `proc_pid_clear_refs(5)`.
        const PEAK: &str = "5";
        let reset = fs::write(format!("/proc/{}/clear_refs", self.child.id()), PEAK);
        reset.with_context(|| format!("cannot read the memory use of {}", self.name))
    }

    fn memory_bytes(&self, kibibytes: fn(Status) -> Option<u64>) -> anyhow::Result<u64> {
        let status = Process::new(self.child.id().cast_signed())?.status()?;
        Ok(kibibytes(status).with_context(|| format!("{} has exited", self.name))? << 10)
    }

    /// Returns the resident memory with that of descendants. Shared pages are split among their users.
    pub(crate) fn tree_bytes(&self) -> anyhow::Result<u64> {
        tree::resident_bytes(self.child.id()).with_context(|| format!("memory of {}", self.name))
    }

    /// Waits until background work ends, so that its cost counts for this measurement and not the next.
    pub(crate) async fn wait_idle(&self) -> anyhow::Result<()> {
        let started = Instant::now();
        let mut quiet_windows = 0;
        let mut ticks = self.cpu_ticks()?;
        while quiet_windows < IDLE_WINDOWS {
            if started.elapsed() > IDLE_TIMEOUT {
                bail!("{} did not become idle within {IDLE_TIMEOUT:?}", self.name);
            }
            sleep(IDLE_WINDOW).await;
            let ticks_before = std::mem::replace(&mut ticks, self.cpu_ticks()?);
            let is_quiet = ticks - ticks_before <= IDLE_TICKS_MAX;
            quiet_windows = if is_quiet { quiet_windows + 1 } else { 0 };
        }
        Ok(())
    }

    /// Kills the process, as a crash would, and reaps it.
    pub(crate) fn kill(&mut self) -> io::Result<()> {
        self.child.kill()?;
        self.child.wait().map(drop)
    }

    /// Sends a signal to the process, which must not have been killed.
    pub(crate) fn signal(&self, signal: Signal) -> io::Result<()> {
        Ok(kill_process(Pid::from_child(&self.child), signal)?)
    }

    /// Lets the process run during `work`, and stops it afterwards. Its background work thus falls into its
    /// own turns.
    pub(crate) async fn turn<T>(
        &self,
        work: impl Future<Output = anyhow::Result<T>>,
    ) -> anyhow::Result<T> {
        self.resume().await?;
        let done = work.await;
        self.signal(Signal::STOP)?;
        done
    }

    /// Continues a stopped process, and lets its overdue timers fire.
    pub(crate) async fn resume(&self) -> io::Result<()> {
        self.signal(Signal::CONT)?;
        sleep(POLL_INTERVAL).await;
        Ok(())
    }

    fn log_tail(&self) -> String {
        let read = || -> io::Result<String> {
            let mut file = File::open(&self.log)?;
            let bytes = file.metadata()?.len();
            file.seek(SeekFrom::Start(bytes.saturating_sub(LOG_TAIL_BYTES)))?;
            let mut end = Vec::new();
            file.read_to_end(&mut end)?;
            Ok(String::from_utf8_lossy(&end).into_owned())
        };
        read().unwrap_or_else(|error| format!("its log cannot be read: {error}"))
    }

    fn cpu_ticks(&self) -> anyhow::Result<u64> {
        // An unreaped child keeps its pid, so this never reads another process.
        tree::cpu_ticks(self.child.id())
            .with_context(|| format!("cannot read the process statistics of {}", self.name))
    }

    /// Sends the stop signal, and kills the process if it does not exit in time.
    fn end(&mut self) -> io::Result<()> {
        // The pid of a reaped child may have been reused.
        if self.child.try_wait()?.is_some() {
            return Ok(());
        }
        if self.stop_signal != Signal::KILL {
            let pid = Pid::from_child(&self.child);
            let process = pidfd_open(pid, PidfdFlags::empty())?;
            kill_process(pid, self.stop_signal)?;
            let mut ended = [PollFd::new(&process, PollFlags::IN)];
            if retry_on_intr(|| poll(&mut ended, Some(&STOP_TIMEOUT)))? > 0 {
                return self.child.wait().map(drop);
            }
        }
        self.kill()
    }
}

impl Drop for ServerProcess {
    fn drop(&mut self) {
        if let Err(error) = self.end() {
            let message = format!("cannot stop {}, pid {}: {error}\n", self.name, self.child.id());
            drop(io::stderr().write_all(message.as_bytes()));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_process_ends_on_drop() {
        let folder = tempfile::tempdir().unwrap();
        let mut command = Command::new("sleep");
        command.arg("1000");
        let process =
            ServerProcess::start("sleep", &mut command, folder.path().join("log")).unwrap();
        let proc_path = PathBuf::from("/proc").join(process.child.id().to_string());
        // Its memory is unsettled until the program is loaded and sleeps.
        while !fs::read_to_string(proc_path.join("stat")).unwrap().contains("(sleep) S") {
            std::thread::yield_now();
        }
        process.reset_peak().unwrap();
        let resident_bytes = process.resident_bytes().unwrap();
        assert!(resident_bytes > 0 && process.peak_bytes().unwrap() >= resident_bytes);
        assert!(proc_path.exists());
        drop(process);
        assert!(!proc_path.exists());
    }

    #[test]
    fn drop_sends_the_stop_signal_and_waits() {
        let folder = tempfile::tempdir().unwrap();
        let (ready, cleaned) = (folder.path().join("ready"), folder.path().join("cleaned"));
        let script = format!(
            "trap 'touch {}; exit' TERM; touch {}; while :; do sleep 0.01; done",
            cleaned.display(),
            ready.display()
        );
        let mut command = Command::new("sh");
        command.args(["-c", &script]);
        let process = ServerProcess::start("it", &mut command, folder.path().join("log")).unwrap();
        let process = process.with_stop_signal(Signal::TERM);
        while !ready.exists() {
            std::thread::yield_now();
        }
        drop(process);
        assert!(cleaned.exists());
    }

    #[test]
    fn a_failed_start_is_reported_with_the_log() {
        let folder = tempfile::tempdir().unwrap();
        let mut command = Command::new("sh");
        command.args(["-c", "echo the reason >&2; exit 3"]);
        let log = folder.path().join("log");
        let mut process = ServerProcess::start("it", &mut command, log).unwrap();
        let nobody = super::super::free_address().unwrap();
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        let failure = runtime.block_on(process.wait_ready(nobody, "/")).unwrap_err();
        assert_eq!(failure.to_string(), "it exited during startup: exit status: 3\nthe reason\n");
    }
}
