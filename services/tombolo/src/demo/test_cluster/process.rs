//! The process of one region of a test cluster. Its output goes to a log beside its settings file.

use std::fs::{self, File};
use std::io;
use std::path::PathBuf;
use std::process::{Child, Stdio};
use std::time::Instant;

use anyhow::{Context as _, bail, ensure};
use rustix::process::{Pid, Signal, kill_process};
use tombolo_server::logging::print_note;

use super::convergence::POLL_INTERVAL;
use crate::demo::plan::DemoRegion;
use crate::demo::regions::STOP_TIMEOUT;
use crate::demo::this_program_without;

/// Dropping it kills the process, waits for its end, and prints the errors of its log.
#[derive(Debug)]
pub(super) struct RegionProcess {
    pub(super) region: DemoRegion,
    settings_file: PathBuf,
    log_file: PathBuf,
    child: Option<Child>,
}

impl RegionProcess {
    pub(super) fn new(region: DemoRegion, settings_file: PathBuf) -> Self {
        Self { region, log_file: settings_file.with_extension("log"), settings_file, child: None }
    }

    /// Returns the process id, unless the test has ended the region.
    pub(super) fn pid(&self) -> Option<u32> {
        self.child.as_ref().map(Child::id)
    }

    pub(super) fn spawn(&mut self) -> anyhow::Result<()> {
        // The caller's variables may name a real data directory or database.
        let child = this_program_without("TOMBOLO__")?
            .args(["serve", "--end-with-parent", "--config"])
            .arg(&self.settings_file)
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(File::options().create(true).append(true).open(&self.log_file)?)
            .spawn();
        self.child = Some(child.with_context(|| format!("cannot start {}", self.region.name))?);
        Ok(())
    }

    /// Fails, once, if the process has ended by itself.
    pub(super) fn check(&mut self) -> anyhow::Result<()> {
        let Some(child) = &mut self.child else { return Ok(()) };
        let Some(status) = child.try_wait()? else { return Ok(()) };
        self.child = None;
        let log = fs::read_to_string(&self.log_file)?;
        let last = log.lines().next_back().unwrap_or("its log is empty");
        bail!("{} has ended ({status}): {}", self.region.name, last.trim_start_matches("tombolo: "))
    }

    /// Shuts the region down in order, if it runs.
    pub(super) async fn stop(&mut self) -> anyhow::Result<()> {
        let Some(child) = &mut self.child else { return Ok(()) };
        kill_process(Pid::from_child(child), Signal::TERM)?;
        let began = Instant::now();
        while child.try_wait()?.is_none() {
            ensure!(
                began.elapsed() < STOP_TIMEOUT,
                "{} did not stop within {} s",
                self.region.name,
                STOP_TIMEOUT.as_secs()
            );
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        self.child = None;
        Ok(())
    }

    pub(super) fn kill(&mut self) -> io::Result<()> {
        if let Some(mut child) = self.child.take() {
            child.kill()?;
            child.wait()?;
        }
        Ok(())
    }
}

impl Drop for RegionProcess {
    fn drop(&mut self) {
        let name = self.region.name;
        if let Err(error) = self.kill() {
            print_note(&format!("tombolo: cannot kill {name}: {error}"));
        }
        // A region that never ran has no log.
        let log = fs::read_to_string(&self.log_file).unwrap_or_default();
        for line in log.lines().filter(|line| line.contains("ERROR") || line.contains("panicked")) {
            print_note(&format!("{name}: {line}"));
        }
    }
}
