//! Plans a demo's places, ports, directories and links.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use tombolo_causality::RegionId;
use tombolo_topology::places::{self, Place};
use tombolo_topology::settings::{LogLevel, MemberSettings, TlsMode};
use tombolo_topology::{LatencyMatrix, Settings};
use tombolo_wan::{LinkShape, Wan, WanPlan};

use crate::cli::{Demo, DemoLatency};
use crate::serve;

const CLUSTER: &str = "demo";

/// The backup directory, beside the regions' data directories.
pub(super) const BACKUPS: &str = "backups";

/// The fixed seed of the relay's jitter.
const SEED: u64 = 1;

/// The validated configuration of a demo.
#[derive(Debug)]
pub(super) struct DemoPlan {
    pub(super) regions: Vec<DemoRegion>,
    pub(super) restart: bool,
    pub(super) is_secure: bool,
    data_dir: PathBuf,
    latency: DemoLatency,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct DemoRegion {
    pub(super) name: RegionId,
    pub(super) place: &'static Place,
    pub(super) api: SocketAddr,
    pub(super) admin: SocketAddr,
    pub(super) replication: SocketAddr,
}

impl DemoPlan {
    /// Validates the arguments and assigns ports.
    pub(super) fn new(arguments: &Demo) -> anyhow::Result<Self> {
        super::check(arguments)?;
        let regions = arguments.regions.iter().zip(0_u16..).map(|(&name, nth)| {
            let place = places::find(name).with_context(|| {
                format!("unknown region {name}; `tombolo demo --list` shows the available ones")
            })?;
            let port = |listener: u16| {
                let port = arguments.base_port.checked_add(10 * nth + listener);
                let port = port.with_context(|| {
                    format!(
                        "--base-port {} is too high: the regions' ports would exceed 65535",
                        arguments.base_port
                    )
                })?;
                anyhow::Ok(SocketAddr::from((Ipv4Addr::LOCALHOST, port)))
            };
            let (api, admin, replication) = (port(1)?, port(2)?, port(3)?);
            Ok(DemoRegion { name, place, api, admin, replication })
        });
        Ok(Self {
            regions: regions.collect::<anyhow::Result<_>>()?,
            restart: arguments.restart,
            is_secure: arguments.secure,
            data_dir: std::path::absolute(&arguments.data_dir)?,
            latency: arguments.wan,
        })
    }

    /// Starts the relay between the regions, if the demo adds latency.
    pub(super) fn relay(&self) -> anyhow::Result<Option<Wan>> {
        if self.latency == DemoLatency::None || self.regions.len() < 2 {
            return Ok(None);
        }
        let matrix = LatencyMatrix::measured();
        let mut plan = WanPlan::new(SEED);
        for region in &self.regions {
            plan = plan.place(region.place.name, region.replication);
        }
        for from in &self.regions {
            for to in self.regions.iter().filter(|to| to.name != from.name) {
                let jitter = matrix.rtt(from.place, to.place).mdev / 2;
                let delay = matrix.one_way(from.place, to.place);
                let shape = LinkShape::with_delay(delay).jitter(jitter);
                plan = plan.one_way(from.place.name, to.place.name, shape);
            }
        }
        Ok(Some(Wan::start(&plan)?))
    }

    /// Returns the settings of all regions, which connect through `relay`.
    pub(super) fn settings(&self, relay: Option<&Wan>) -> anyhow::Result<Vec<Settings>> {
        self.regions.iter().map(|region| self.settings_of(region, relay)).collect()
    }

    fn settings_of(&self, region: &DemoRegion, relay: Option<&Wan>) -> anyhow::Result<Settings> {
        let name = region.name;
        let mut settings = Settings::for_region(name, self.data_dir.join(name.as_str()));
        settings.cluster.id = CLUSTER.parse()?;
        settings.cluster.regions.clear();
        for member in &self.regions {
            let address = match relay {
                Some(relay) if member.name != name => {
                    relay.address(name.as_str(), member.name.as_str())?
                }
                _ => member.replication,
            };
            let member = MemberSettings { name: member.name, replication: address.into() };
            settings.cluster.regions.push(member);
        }
        settings.listen.api = region.api;
        settings.listen.admin = region.admin;
        settings.listen.replication = region.replication;
        settings.backup.directory = self.backups().display().to_string().parse()?;
        settings.security.required = true;
        settings.log.level = LogLevel::Warn;
        settings.check()?;
        Ok(settings)
    }

    /// Returns the URL of a region's listener at `address`.
    pub(super) fn url(&self, address: SocketAddr) -> String {
        serve::url(if self.is_secure { TlsMode::Required } else { TlsMode::Off }, address)
    }

    pub(super) fn settings_file(&self, region: RegionId) -> PathBuf {
        self.data_dir.join(format!("{region}.toml"))
    }

    pub(super) fn backups(&self) -> PathBuf {
        self.data_dir.join(BACKUPS)
    }

    pub(super) fn data_dir(&self) -> &Path {
        &self.data_dir
    }
}
