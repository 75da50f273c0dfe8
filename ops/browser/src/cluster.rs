//! Three regions under `tombolo demo`, each a process.

use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::Command;

use rustix::process::Signal;
use serde_json::Value;
use tempfile::TempDir;
use tombolo_harness::{
    ProcessSession, RegionClient, RunningDemo, Tether, base_port, eventually, is_gone, until,
    without_settings,
};

use crate::{ConsoleRegion, PATIENCE};

/// Dropping it ends the regions, and fails the test if one has panicked.
pub struct ConsoleCluster {
    /// `us-east`, `eu-west` and `ap-southeast`.
    pub regions: [ConsoleRegion; 3],
    demo: Option<RunningDemo>,
    folder: TempDir,
}

/// Timeouts that outlast a stalled machine.
pub const TIMEOUTS: [(&str, &str); 3] = [
    ("TOMBOLO__REPLICATION__SILENCE_MS_MAX", "60000"),
    ("TOMBOLO__REPLICATION__DEFINITION_TIMEOUT_MS", "60000"),
    ("TOMBOLO__REPLICATION__FORWARD_TIMEOUT_MS", "60000"),
];

pub(crate) fn binary() -> Command {
    let path = std::env::var("TOMBOLO_BIN");
    let path = path.expect("TOMBOLO_BIN names no binary: use ops/browser/run");
    without_settings(Tether::kill(ProcessSession::Shared).command(path))
}

impl ConsoleCluster {
    /// Starts empty regions on loopback, with timeouts that outlast a stalled machine.
    pub fn start() -> Self {
        Self::start_with("none", None, &TIMEOUTS)
    }

    /// Starts empty regions that ask for tokens. Returns them with the `administer` token `root`.
    pub fn start_with_tokens() -> (Self, String) {
        let settings = [&TIMEOUTS[..], &[("TOMBOLO__SECURITY__TOKENS", "true")]].concat();
        let mut cluster = Self::launch("none", None, &settings);
        let config = cluster.folder.path().join("data/us-east.toml");
        let mut command = binary();
        command.args(["tokens", "recover", "--name", "root", "--config"]).arg(config);
        let output = command.envs(settings).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        let token = String::from_utf8(output.stdout).unwrap().trim().to_owned();
        for region in &mut cluster.regions {
            region.client.credentials.token = Some(token.clone());
            eventually("the token is known", || {
                region.client.call_admin("GET", "/v1/region").status == 200
            });
        }
        (cluster.connected(), token)
    }

    /// Starts regions with the demo's `--wan`, on a folder that is kept, and with these variables.
    pub fn start_with(wan: &str, kept: Option<&Path>, settings: &[(&str, &str)]) -> Self {
        Self::launch(wan, kept, settings).connected()
    }

    fn launch(wan: &str, kept: Option<&Path>, settings: &[(&str, &str)]) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let mut binary = binary();
        // If the test is killed, Linux continues the stopped regions of an orphaned group, so they end too.
        binary.process_group(0).envs(settings.iter().copied());
        let names = ["us-east", "eu-west", "ap-southeast"];
        let data = kept.unwrap_or(folder.path());
        std::fs::create_dir_all(data).unwrap();
        let demo = RunningDemo::start(binary, data, base_port(3), &names, &["--wan", wan]);
        let regions = std::array::from_fn(|nth| ConsoleRegion {
            name: names[nth].to_owned(),
            client: RegionClient { answer_timeout: 3 * PATIENCE, ..demo.regions[nth].clone() },
        });
        Self { regions, demo: Some(demo), folder }
    }

    fn connected(self) -> Self {
        for region in &self.regions {
            self.wait_links(region, "up");
            region.client.wait_leader(&[]);
        }
        self
    }

    /// Sends a signal to the process of `region`.
    pub fn signal(&self, region: &ConsoleRegion, signal: Signal) {
        self.demo.as_ref().unwrap().signal(&region.name, signal);
    }

    /// Pauses all links of `region`.
    pub fn isolate(&self, region: &ConsoleRegion) {
        self.post_to_links(region, "pause");
        self.wait_links(region, "paused");
    }

    /// Resumes all links of `region`, and waits until the regions are level.
    pub fn reconnect(&self, region: &ConsoleRegion) {
        self.post_to_links(region, "resume");
        self.wait_links(region, "up");
        self.wait_level();
    }

    /// Waits until all regions have applied the same changes.
    pub fn wait_level(&self) {
        eventually("all regions have the same vector", || {
            let vector = |region: &ConsoleRegion| region.get("/v1/region")["version_vector"].take();
            let [us, eu, ap] = self.regions.each_ref().map(vector);
            us.is_object() && us == eu && us == ap
        });
    }

    /// Waits until every region shows `value`.
    pub fn wait_value(&self, table: &str, key: &str, value: &Value) {
        for region in &self.regions {
            until(PATIENCE, &format!("{} shows {value}", region.name), || {
                let shown = region.value(table, key);
                if shown == *value { Ok(()) } else { Err(shown.to_string()) }
            });
        }
    }

    /// Makes a conflict on each key: `lost` is written in `ap-southeast`, then `kept` in `us-east`.
    pub fn make_conflicts(&self, table: &str, keys: &[&str], kept: &Value, lost: &Value) {
        let [us, _, ap] = &self.regions;
        self.isolate(ap);
        for (region, value) in [(ap, lost), (us, kept)] {
            region.load(table, keys.iter().map(|key| ((*key).to_owned(), value.clone())));
        }
        self.reconnect(ap);
    }

    fn peers(&self, region: &ConsoleRegion) -> impl Iterator<Item = &ConsoleRegion> {
        self.regions.iter().filter(|peer| peer.name != region.name)
    }

    fn post_to_links(&self, region: &ConsoleRegion, action: &str) {
        for peer in self.peers(region) {
            region.call("POST", &format!("/v1/links/{}/{action}", peer.name), None);
        }
    }

    fn wait_links(&self, region: &ConsoleRegion, state: &str) {
        for peer in self.peers(region) {
            region.client.wait_link(&peer.name, state);
            peer.client.wait_link(&region.name, state);
        }
    }
}

impl Drop for ConsoleCluster {
    fn drop(&mut self) {
        let demo = self.demo.take().unwrap();
        let log = demo.process.log();
        let pids = demo.pids.clone();
        drop(demo);
        if std::thread::panicking() {
            eprintln!("{log}");
        } else {
            eventually("the regions end", || pids.iter().all(|pid| is_gone(*pid)));
            assert!(!log.contains("panicked"), "{log}");
        }
    }
}
