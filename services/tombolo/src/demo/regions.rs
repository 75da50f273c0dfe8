//! Supervises the processes of a demo's regions.

use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context as _, bail};
use rustix::process::{Pid, Signal, kill_process};
use tokio::io::{AsyncBufReadExt as _, BufReader, Lines};
use tokio::process::{Child, ChildStdout, Command};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::timeout;
use tombolo_server::READY;
use tombolo_server::logging::{print_note, print_status};

use super::hints;
use super::plan::{DemoPlan, DemoRegion};
use super::security::DemoCredentials;

/// The time for a graceful shutdown, after which a region is killed.
pub(super) const STOP_TIMEOUT: Duration = Duration::from_secs(20);

/// A change in the state of a process.
#[derive(Debug)]
enum ProcessEvent {
    Ready { nth: usize, pid: u32 },
    Ended { nth: usize, exit: String },
}

pub(super) struct DemoProcesses<'a> {
    plan: &'a DemoPlan,
    credentials: Option<DemoCredentials>,
    pids: Vec<Option<u32>>,
    running: JoinSet<()>,
    events: mpsc::Receiver<ProcessEvent>,
    sender: mpsc::Sender<ProcessEvent>,
}

impl<'a> DemoProcesses<'a> {
    pub(super) fn start(
        plan: &'a DemoPlan,
        credentials: Option<DemoCredentials>,
    ) -> anyhow::Result<Self> {
        let (sender, events) = mpsc::channel(64);
        let pids = vec![None; plan.processes.len()];
        let mut regions = Self { plan, credentials, pids, running: JoinSet::new(), events, sender };
        for nth in 0..plan.processes.len() {
            regions.spawn(nth)?;
        }
        Ok(regions)
    }

    fn spawn(&mut self, nth: usize) -> anyhow::Result<()> {
        let region = &self.plan.processes[nth];
        let name = region.label();
        let program =
            std::env::current_exe().context("cannot find the path of the tombolo executable")?;
        let offer = |it: &DemoRegion| format!("--demo-region={}={}", it.name, it.api.port());
        let mut child = Command::new(program)
            .arg("serve")
            .arg("--end-with-parent")
            .arg("--config")
            .arg(self.plan.settings_file(region))
            .args(self.plan.regions.iter().map(offer))
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .kill_on_drop(true)
            .spawn()
            .with_context(|| format!("cannot start {name}"))?;
        let pid = child.id().with_context(|| format!("{name} exited immediately"))?;
        let out = child.stdout.take().context("cannot read the region's standard output")?;
        self.pids[nth] = Some(pid);
        let lines = BufReader::new(out).lines();
        self.running.spawn(supervise(nth, pid, child, lines, self.sender.clone()));
        Ok(())
    }

    /// Announces the regions once all are ready, then supervises them while any runs.
    pub(super) async fn watch(&mut self) -> anyhow::Result<()> {
        let mut starting = self.plan.processes.len();
        let mut ready = vec![false; starting];
        loop {
            let Some(event) = self.events.recv().await else { return Ok(()) };
            match event {
                ProcessEvent::Ready { nth, pid } if starting > 0 => {
                    starting -= usize::from(!core::mem::replace(&mut ready[nth], true));
                    self.pids[nth] = Some(pid);
                    if starting == 0 {
                        if let Some(space) = &self.plan.space {
                            space.create(self.plan, self.credentials.as_ref()).await?;
                        }
                        self.announce();
                    }
                }
                ProcessEvent::Ready { nth, pid } => {
                    print_status(&line(self.plan, &self.plan.processes[nth], pid));
                }
                ProcessEvent::Ended { nth, exit } => {
                    let name = self.plan.processes[nth].label();
                    self.pids[nth] = None;
                    if !ready[nth] {
                        bail!(
                            "{name} did not start ({exit}); if a port is in use, choose other \
                             ports with --base-port"
                        );
                    }
                    print_status(&format!("{name} stopped with {exit}"));
                    if self.plan.restart {
                        // A region that cannot start must not keep a processor busy.
                        tokio::time::sleep(Duration::from_millis(200)).await;
                        self.spawn(nth)?;
                    } else if self.pids.iter().all(Option::is_none) {
                        bail!("all regions have exited");
                    }
                }
            }
        }
    }

    fn announce(&self) {
        for (region, pid) in self.plan.processes.iter().zip(&self.pids) {
            print_status(&line(self.plan, region, pid.unwrap_or_default()));
        }
        if let Some(DemoCredentials { ca_file, token }) = &self.credentials {
            print_status(&format!("ca={}", ca_file.display()));
            print_status(&format!("token={token}"));
        }
        // Hints go to standard error: programs read the lines above, and then `ready`.
        print_note(&hints::text(self.plan, &self.pids));
        print_status("ready");
    }

    /// Stops all processes gracefully, and kills those that exceed the timeout.
    pub(super) async fn stop(mut self) -> anyhow::Result<()> {
        for pid in self.pids.iter().flatten() {
            let pid = i32::try_from(*pid).ok().and_then(Pid::from_raw);
            // The hints suggest SIGSTOP, and a stopped process handles no signal until it continues.
            for signal in [Signal::TERM, Signal::CONT] {
                // The process may have exited already.
                pid.map(|pid| kill_process(pid, signal).ok());
            }
        }
        let all = async { while self.running.join_next().await.is_some() {} };
        if timeout(STOP_TIMEOUT, all).await.is_err() {
            self.running.shutdown().await;
            bail!("a region did not stop within {} s and was killed", STOP_TIMEOUT.as_secs());
        }
        Ok(())
    }
}

/// Reports a process's events until it exits. Dropping the future kills the process.
async fn supervise(
    nth: usize,
    pid: u32,
    mut child: Child,
    mut lines: Lines<BufReader<ChildStdout>>,
    sender: mpsc::Sender<ProcessEvent>,
) {
    while let Ok(Some(line)) = lines.next_line().await {
        let is_ready = line.split(' ').nth(1) == Some(READY);
        if is_ready && sender.send(ProcessEvent::Ready { nth, pid }).await.is_err() {
            break;
        }
    }
    let exit = match child.wait().await {
        Ok(status) => status.to_string(),
        Err(error) => format!("an unknown status: {error}"),
    };
    // The receiver may be gone during shutdown.
    sender.send(ProcessEvent::Ended { nth, exit }).await.ok();
}

fn line(plan: &DemoPlan, region: &DemoRegion, pid: u32) -> String {
    let node = region.node.map(|_| format!(" node={}", region.label())).unwrap_or_default();
    format!(
        "{} api={} admin={} replication={} redis={}{node} pid={pid}",
        region.name,
        plan.url(region.api),
        plan.url(region.admin),
        region.replication,
        region.redis
    )
}
