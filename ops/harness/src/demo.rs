//! Runs `tombolo demo`, and checks the lines with which it announces its regions.

use std::path::Path;
use std::process::Command;

use rustix::process::{Pid, Signal, kill_process};

use crate::ports::DEMO_REGION_PORTS;
use crate::{HttpCredentials, Process, RegionClient, demo_command, is_gone, loopback};

/// A running demo. Dropping it kills the demo and its regions.
#[derive(Debug)]
pub struct RunningDemo {
    /// The parent of the regions.
    pub process: Process,
    /// A client of each region. Those of a secure demo have the credentials that it printed.
    pub regions: Vec<RegionClient>,
    /// The process of each region.
    pub pids: Vec<u32>,
}

impl RunningDemo {
    /// Starts a demo of these regions with these further arguments, and waits for `ready`.
    pub fn start(
        binary: Command,
        folder: &Path,
        base_port: u16,
        names: &[&str],
        arguments: &[&str],
    ) -> Self {
        let mut command = demo_command(binary, folder, base_port, names);
        let mut process = Process::start(command.args(arguments), &folder.join("demo.log"));
        let announcements: Vec<_> = names.iter().map(|_| process.line()).collect();
        let mut credentials = HttpCredentials::default();
        if arguments.contains(&"--secure") {
            credentials.ca = Some(process.line().strip_prefix("ca=").unwrap().into());
            credentials.token = Some(process.line().strip_prefix("token=").unwrap().into());
        }
        let mut demo = Self { process, regions: Vec::new(), pids: Vec::new() };
        for (nth, name) in names.iter().enumerate() {
            let port = base_port + DEMO_REGION_PORTS * u16::try_from(nth).unwrap();
            let region = RegionClient::new(name, loopback(port + 1), loopback(port + 2));
            demo.regions.push(RegionClient { credentials: credentials.clone(), ..region });
            demo.pids.push(demo.announced_pid(nth, &announcements[nth]));
        }
        assert_eq!(demo.process.line(), "ready");
        demo
    }

    /// Asserts that `line` announces the region `nth`, and returns the pid in it.
    pub fn announced_pid(&self, nth: usize, line: &str) -> u32 {
        let region = &self.regions[nth];
        let urls = format!("api={} admin={}", region.api_url(), region.admin_url());
        let replication = loopback(region.admin.port() + 1);
        let redis = loopback(region.admin.port() + 2);
        let (start, pid) = line.rsplit_once(" pid=").unwrap();
        assert_eq!(
            start,
            format!("{} {urls} replication={replication} redis={redis}", region.name)
        );
        pid.parse().unwrap()
    }

    /// Sends a signal to the region `name`.
    pub fn signal(&self, name: &str, signal: Signal) {
        let nth = self.regions.iter().position(|region| region.name == name).unwrap();
        send(self.pids[nth], signal).unwrap();
    }
}

impl Drop for RunningDemo {
    fn drop(&mut self) {
        self.process.kill();
        // The regions should exit with the demo. Kill any that remain.
        for pid in self.pids.iter().filter(|pid| !is_gone(**pid)) {
            send(*pid, Signal::KILL).ok();
        }
    }
}

fn send(pid: u32, signal: Signal) -> rustix::io::Result<()> {
    kill_process(Pid::from_raw(pid.cast_signed()).unwrap(), signal)
}
