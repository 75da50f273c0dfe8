//! Measures a server's process, and waits for it without blocking the load.

use std::net::SocketAddr;
use std::ops::{Deref, DerefMut};
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context as _, bail};
use rustix::process::Signal;
use tokio::time::{Instant, sleep};
use tombolo_harness::Process;

use super::{POLL_INTERVAL, tree};
use crate::http;
use crate::run::BenchSite;

/// The timeout for a server's first response.
const START_TIMEOUT: Duration = Duration::from_mins(1);
/// The timeout for background work after a load.
const IDLE_TIMEOUT: Duration = Duration::from_mins(10);
/// A server is idle after consecutive quiet windows of this length.
const IDLE_WINDOW: Duration = Duration::from_millis(200);
const IDLE_WINDOWS: u32 = 2;
/// The CPU time that timers and heartbeats may take in a window.
const IDLE_CPU_MAX: Duration = Duration::from_millis(10);
const LOG_TAIL_BYTES: usize = 4 << 10;

/// A running process with its descendants. Dropping it kills it, since its data is discarded anyway.
#[derive(Debug)]
pub(crate) struct ServerProcess {
    name: String,
    process: Process,
    /// Keeps the folder of a region.
    pub(super) site: Option<BenchSite>,
}

impl ServerProcess {
    /// Starts `command` and appends its output to the file `log`.
    pub(crate) fn start(name: &str, command: &mut Command, log: &Path) -> Self {
        Self { name: name.to_owned(), process: Process::start_logged(command, log), site: None }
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
            if let Some(status) = self.exit_status() {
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
        match self.exit_status() {
            Some(status) => bail!("{} has exited: {status}\n{}", self.name, self.log_tail()),
            None => Ok(()),
        }
    }

    /// Returns the CPU time used, to the clock tick.
    pub(crate) fn cpu(&self) -> anyhow::Result<Duration> {
        tree::tree_cpu(self.pid())
    }

    /// Returns the resident memory with that of descendants. Shared pages are split among their users.
    pub(crate) fn tree_bytes(&self) -> anyhow::Result<u64> {
        tree::resident_bytes(self.pid()).with_context(|| format!("memory of {}", self.name))
    }

    /// Waits until background work ends, so that its cost counts for this measurement and not the next.
    pub(crate) async fn wait_idle(&self) -> anyhow::Result<()> {
        wait_tree_idle(&self.name, self.pid()).await
    }

    /// Lets the process run during `work`, and stops it afterwards. Its background work thus falls into its
    /// own turns.
    pub(crate) async fn turn<T>(
        &self,
        work: impl Future<Output = anyhow::Result<T>>,
    ) -> anyhow::Result<T> {
        self.resume().await;
        let done = work.await;
        self.signal(Signal::STOP);
        done
    }

    /// Continues a stopped process, and lets its overdue timers fire.
    pub(crate) async fn resume(&self) {
        self.signal(Signal::CONT);
        sleep(POLL_INTERVAL).await;
    }

    fn log_tail(&self) -> String {
        let mut log = self.log();
        log.split_off(log.floor_char_boundary(log.len().saturating_sub(LOG_TAIL_BYTES)))
    }
}

/// Waits until the process `root` and its descendants are idle.
pub(crate) async fn wait_tree_idle(name: &str, root: u32) -> anyhow::Result<()> {
    let started = Instant::now();
    let mut quiet_windows = 0;
    let mut cpu = tree::tree_cpu(root)?;
    while quiet_windows < IDLE_WINDOWS {
        if started.elapsed() > IDLE_TIMEOUT {
            bail!("{name} did not become idle within {IDLE_TIMEOUT:?}");
        }
        sleep(IDLE_WINDOW).await;
        let before = std::mem::replace(&mut cpu, tree::tree_cpu(root)?);
        let is_quiet = cpu <= before + IDLE_CPU_MAX;
        quiet_windows = if is_quiet { quiet_windows + 1 } else { 0 };
    }
    Ok(())
}

impl Deref for ServerProcess {
    type Target = Process;

    fn deref(&self) -> &Process {
        &self.process
    }
}

impl DerefMut for ServerProcess {
    fn deref_mut(&mut self) -> &mut Process {
        &mut self.process
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_failed_start_is_reported_with_the_log() {
        let folder = tempfile::tempdir().unwrap();
        let mut command = Command::new("sh");
        command.args(["-c", "echo the reason >&2; exit 3"]);
        let log = folder.path().join("log");
        let mut process = ServerProcess::start("it", &mut command, &log);
        let nobody = tombolo_harness::free_address();
        let failure = process.wait_ready(nobody, "/").await.unwrap_err();
        assert_eq!(failure.to_string(), "it exited during startup: exit status: 3\nthe reason\n");
    }
}
