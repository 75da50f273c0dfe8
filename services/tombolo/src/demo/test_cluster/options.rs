//! The options of a test cluster, and the settings files that follow from them.

use std::path::Path;

use anyhow::{Context as _, bail, ensure};
use serde::Deserialize;
use tombolo_settings::Settings;
use toml::{Table, Value};

use crate::cli::{Demo, DemoLatency, TourArgs};

/// The starts of the settings that a test cannot choose. Some would let it write outside its directory.
const RESERVED: [&str; 9] = [
    "region.name",
    "region.data_dir",
    "cluster.regions",
    "cluster.joins",
    "cluster.witnesses",
    "listen.",
    "storage.",
    "security.tokens",
    "tls.",
];

#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(in crate::demo) struct ClusterOptions {
    regions: Option<Vec<String>>,
    /// The bodies of `PUT /v1/spaces/NAME`.
    pub(super) spaces: serde_json::Map<String, serde_json::Value>,
    wan: Option<DemoLatency>,
    pub(super) tokens: bool,
    pub(super) tls: bool,
    /// TOML for every region.
    settings: String,
    /// A range, as `FIRST-LAST`.
    pub(super) ports: Option<String>,
    /// The base port to try before that range.
    #[serde(skip)]
    pub(super) preferred_base_port: Option<u16>,
}

impl ClusterOptions {
    /// Returns the options of a cluster like the default demo, at `base_port` if its ports are free.
    pub(in crate::demo) fn like_demo(base_port: u16) -> Self {
        Self {
            wan: Some(DemoLatency::Real),
            preferred_base_port: Some(base_port),
            ..Self::default()
        }
    }

    /// Returns the arguments of the demo in `folder`. The caller sets its base port.
    pub(super) fn demo(&self, folder: &Path) -> anyhow::Result<Demo> {
        let usual = ["us-east", "eu-west", "ap-southeast"].map(str::to_owned);
        let names = self.regions.as_deref().unwrap_or(&usual);
        let parse =
            |name: &String| name.parse().with_context(|| format!("invalid region {name:?}"));
        let demo = Demo {
            tour: TourArgs::default(),
            regions: names.iter().map(parse).collect::<anyhow::Result<_>>()?,
            base_port: 0,
            data_dir: folder.to_owned(),
            wan: self.wan.unwrap_or(DemoLatency::None),
            restart: false,
            secure: self.tls,
            postgres: None,
            nodes: 1,
            space_regions: Vec::new(),
            list: false,
        };
        crate::demo::check(&demo)?;
        Ok(demo)
    }

    /// Returns the text of a file with the test's settings on top of the `planned` ones.
    pub(super) fn settings_text(&self, planned: &Settings) -> anyhow::Result<String> {
        let given: Table = self.settings.parse().context("the settings are not TOML")?;
        let mut file: Table = planned.to_toml().parse()?;
        for (name, section) in given {
            ensure!(name != "spaces", "a test cluster takes no [spaces]; use the option spaces");
            let target = file.entry(&name).or_insert_with(|| Table::new().into());
            let (Value::Table(target), Value::Table(section)) = (target, section) else {
                bail!("the setting {name} is outside any section");
            };
            for (setting, value) in section {
                let key = format!("{name}.{setting}");
                ensure!(
                    !RESERVED.iter().any(|start| key.starts_with(start)),
                    "a test cluster sets {key} itself; use the options regions, ports, tokens and tls"
                );
                target.insert(setting, value);
            }
        }
        Ok(file.to_string())
    }
}
