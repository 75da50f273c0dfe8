//! Three regions under `tombolo demo`, each a process.

use std::ffi::OsStr;
use std::path::Path;
use std::process::Command;

use serde_json::Value;

use crate::Region;
use crate::process::{ProcessGroup, free_ports};
use crate::wait::{eventually, until};

/// Dropping it ends the regions, and fails the test if one has panicked.
pub struct Cluster {
    /// `us-east`, `eu-west` and `ap-southeast`.
    pub regions: [Region; 3],
    demo: Option<ProcessGroup>,
}

/// Timeouts that outlast a stalled machine.
const TIMEOUTS: [(&str, &str); 3] = [
    ("TOMBOLO__REPLICATION__SILENCE_MS_MAX", "60000"),
    ("TOMBOLO__REPLICATION__DEFINITION_TIMEOUT_MS", "60000"),
    ("TOMBOLO__REPLICATION__FORWARD_TIMEOUT_MS", "60000"),
];

pub(crate) fn binary() -> String {
    std::env::var("TOMBOLO_BIN").expect("TOMBOLO_BIN names no binary: use ops/browser/run")
}

impl Cluster {
    /// Starts empty regions on loopback, with timeouts that outlast a stalled machine.
    pub fn start() -> Self {
        Self::start_with("none", None, &TIMEOUTS)
    }

    /// Starts empty regions that ask for tokens. Returns them with the `administer` token `root`.
    pub fn start_with_tokens() -> (Self, String) {
        let settings = [&TIMEOUTS[..], &[("TOMBOLO__SECURITY__TOKENS", "true")]].concat();
        let mut cluster = Self::launch("none", None, &settings);
        let config = cluster.demo.as_ref().unwrap().folder().join("data/us-east.toml");
        let mut command = Command::new(binary());
        command.args(["tokens", "recover", "--name", "root", "--config"]).arg(config);
        let output = command.envs(settings).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        let token = String::from_utf8(output.stdout).unwrap().trim().to_owned();
        for region in &mut cluster.regions {
            region.token = Some(token.clone());
            eventually("the token is known", || region.request("GET", "/v1/region", None).0 == 200);
        }
        (cluster.connected(), token)
    }

    /// Starts regions with the demo's `--wan`, on a folder that is kept, and with these variables.
    pub fn start_with(wan: &str, kept: Option<&Path>, settings: &[(&str, &str)]) -> Self {
        Self::launch(wan, kept, settings).connected()
    }

    fn launch(wan: &str, kept: Option<&Path>, settings: &[(&str, &str)]) -> Self {
        let demo = ProcessGroup::start(&binary(), |command, folder| {
            command.args(["demo", "--wan", wan, "--base-port", &free_ports().to_string()]);
            command.arg("--data-dir").arg(kept.unwrap_or(folder).join("data"));
            for (name, _) in std::env::vars_os().filter(|(name, _)| is_setting(name)) {
                command.env_remove(name);
            }
            command.envs(settings.iter().copied());
        });
        let printed = until("the demo is ready", || {
            let printed = demo.output("stdout");
            if printed.lines().any(|line| line == "ready") { Ok(printed) } else { Err(printed) }
        });
        let mut announced = printed.lines().filter_map(Region::parse);
        let regions = std::array::from_fn(|_| announced.next().unwrap());
        Self { regions, demo: Some(demo) }
    }

    fn connected(self) -> Self {
        for region in &self.regions {
            self.wait_links(region, "up");
            eventually("the agreement has a leader", || {
                region.get("/v1/members")["agreement"]["leader"].is_string()
            });
        }
        self
    }

    /// Pauses all links of `region`.
    pub fn isolate(&self, region: &Region) {
        self.post_to_links(region, "pause");
        self.wait_links(region, "paused");
    }

    /// Resumes all links of `region`, and waits until the regions are level.
    pub fn reconnect(&self, region: &Region) {
        self.post_to_links(region, "resume");
        self.wait_links(region, "up");
        self.wait_level();
    }

    /// Waits until all regions have applied the same changes.
    pub fn wait_level(&self) {
        eventually("all regions have the same vector", || {
            let vector = |region: &Region| region.get("/v1/region")["version_vector"].take();
            let [us, eu, ap] = self.regions.each_ref().map(vector);
            us.is_object() && us == eu && us == ap
        });
    }

    /// Waits until every region shows `value`.
    pub fn wait_value(&self, table: &str, key: &str, value: &Value) {
        for region in &self.regions {
            until(&format!("{} shows {value}", region.name), || {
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

    fn peers(&self, region: &Region) -> impl Iterator<Item = &Region> {
        self.regions.iter().filter(|peer| peer.name != region.name)
    }

    fn post_to_links(&self, region: &Region, action: &str) {
        for peer in self.peers(region) {
            region.call("POST", &format!("/v1/links/{}/{action}", peer.name), None);
        }
    }

    fn wait_links(&self, region: &Region, state: &str) {
        for peer in self.peers(region) {
            eventually(
                &format!("the link from {} to {} is {state}", region.name, peer.name),
                || {
                    region.link(&peer.name)["state"] == state
                        && peer.link(&region.name)["state"] == state
                },
            );
        }
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        let log = self.demo.take().unwrap().output("stderr");
        if !std::thread::panicking() {
            eventually("the regions end", || !self.regions.iter().any(Region::is_running));
            assert!(!log.contains("panicked"), "{log}");
        }
    }
}

fn is_setting(variable: &OsStr) -> bool {
    variable.as_encoded_bytes().starts_with(b"TOMBOLO__")
}
