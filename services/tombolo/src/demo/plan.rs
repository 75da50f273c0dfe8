//! Plans a demo's places, ports, directories and links.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Context as _;
use tombolo_causality::RegionId;
use tombolo_settings::places::{self, Place};
use tombolo_settings::{DatabaseUrl, LogLevel, MemberSettings, TlsMode};
use tombolo_settings::{LatencyMatrix, Settings};
use tombolo_wan::{LinkShape, Wan, WanPlan};

use super::balancer;
use super::space::DemoSpace;
use crate::cli::{Demo, DemoLatency};

const CLUSTER: &str = "demo";

/// The backup directory, beside the regions' data directories.
pub(super) const BACKUPS: &str = "backups";

/// The fixed seed of the relay's jitter.
const SEED: u64 = 1;

/// The validated configuration of a demo.
#[derive(Debug)]
pub(super) struct DemoPlan {
    /// The first node of each region.
    pub(super) regions: Vec<DemoRegion>,
    /// All nodes, beginning with `regions`.
    pub(super) processes: Vec<DemoRegion>,
    pub(super) space: Option<DemoSpace>,
    database: Option<DatabaseUrl>,
    pub(super) restart: bool,
    pub(super) is_secure: bool,
    data_dir: PathBuf,
    latency: DemoLatency,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct DemoRegion {
    pub(super) name: RegionId,
    /// The number of the node, from 1, if the region is in a database.
    pub(super) node: Option<u16>,
    pub(super) place: &'static Place,
    pub(super) api: SocketAddr,
    pub(super) admin: SocketAddr,
    pub(super) replication: SocketAddr,
    pub(super) redis: SocketAddr,
    sentinel: SocketAddr,
}

impl DemoRegion {
    /// Returns the name of the process, its directory and its settings file.
    pub(super) fn label(&self) -> String {
        self.node.map_or_else(|| self.name.to_string(), |node| format!("{}-{node}", self.name))
    }
}

impl DemoPlan {
    /// Validates the arguments and assigns ports.
    pub(super) fn new(arguments: &Demo) -> anyhow::Result<Self> {
        super::check(arguments)?;
        let database = arguments
            .postgres
            .as_deref()
            .map(str::parse::<DatabaseUrl>)
            .transpose()
            .context("invalid --postgres")?;
        let regions = |node| arguments.regions.iter().zip(0_u16..).map(move |it| (it, node));
        let processes = (0..arguments.nodes).flat_map(regions).map(|((&name, nth), node)| {
            let place = places::find(name).with_context(|| {
                format!("unknown region {name}; `tombolo demo --list` shows the available ones")
            })?;
            let port = |listener: u16| {
                let port = arguments.base_port.checked_add(100 * node + 10 * nth + listener);
                let port = port.with_context(|| {
                    format!(
                        "--base-port {} is too high: the regions' ports would exceed 65535",
                        arguments.base_port
                    )
                })?;
                anyhow::Ok(SocketAddr::from((Ipv4Addr::LOCALHOST, port)))
            };
            let (api, admin, replication) = (port(1)?, port(2)?, port(3)?);
            Ok(DemoRegion {
                name,
                node: database.is_some().then_some(node + 1),
                place,
                api,
                admin,
                replication,
                redis: port(4)?,
                // Port 5 is the Redis listener of a space.
                sentinel: port(6)?,
            })
        });
        let processes: Vec<_> = processes.collect::<anyhow::Result<_>>()?;
        Ok(Self {
            regions: processes[..arguments.regions.len()].to_vec(),
            processes,
            space: None,
            database,
            restart: arguments.restart,
            is_secure: arguments.secure,
            data_dir: std::path::absolute(&arguments.data_dir)?,
            latency: arguments.wan,
        })
    }

    /// Returns the address at which each region takes its peers. It starts a balancer for several nodes.
    pub(super) async fn replication_addresses(&self) -> anyhow::Result<Vec<SocketAddr>> {
        let mut addresses = Vec::new();
        for region in &self.regions {
            let nodes: Vec<_> = self
                .processes
                .iter()
                .filter(|it| it.name == region.name)
                .map(|it| it.replication)
                .collect();
            addresses.push(if let [only] = nodes[..] {
                only
            } else {
                balancer::start(nodes).await?
            });
        }
        Ok(addresses)
    }

    /// Starts the relay between the regions, if the demo adds latency.
    pub(super) fn relay(&self, addresses: &[SocketAddr]) -> anyhow::Result<Option<Wan>> {
        if self.latency == DemoLatency::None || self.regions.len() < 2 {
            return Ok(None);
        }
        self.start_relay(addresses).map(Some)
    }

    /// Starts a relay between the regions, even if it adds no latency.
    pub(super) fn start_relay(&self, addresses: &[SocketAddr]) -> anyhow::Result<Wan> {
        let matrix = LatencyMatrix::measured();
        let mut plan = WanPlan::new(SEED);
        for (region, address) in self.regions.iter().zip(addresses) {
            plan = plan.place(region.place.name, *address);
        }
        for from in &self.regions {
            for to in self.regions.iter().filter(|to| to.name != from.name) {
                let jitter = matrix.rtt(from.place, to.place).mdev / 2;
                let delay = matrix.one_way(from.place, to.place);
                let shape = match self.latency {
                    DemoLatency::Real => LinkShape::with_delay(delay).jitter(jitter),
                    DemoLatency::None => LinkShape::with_delay(Duration::ZERO),
                };
                plan = plan.one_way(from.place.name, to.place.name, shape);
            }
        }
        Ok(Wan::start(&plan)?)
    }

    /// Returns the settings of all processes, which connect through `relay`.
    pub(super) fn settings(
        &self,
        addresses: &[SocketAddr],
        relay: Option<&Wan>,
    ) -> anyhow::Result<Vec<Settings>> {
        self.processes.iter().map(|region| self.settings_of(region, addresses, relay)).collect()
    }

    fn settings_of(
        &self,
        region: &DemoRegion,
        addresses: &[SocketAddr],
        relay: Option<&Wan>,
    ) -> anyhow::Result<Settings> {
        let name = region.name;
        let mut settings = Settings::for_region(name, self.data_dir.join(region.label()));
        settings.cluster.id = CLUSTER.parse()?;
        settings.cluster.regions.clear();
        for (member, direct) in self.regions.iter().zip(addresses) {
            let address = match relay {
                Some(relay) if member.name != name => {
                    relay.address(name.as_str(), member.name.as_str())?
                }
                _ => *direct,
            };
            let member = MemberSettings { name: member.name, replication: address.into() };
            settings.cluster.regions.push(member);
        }
        settings.listen.api = region.api;
        settings.listen.admin = region.admin;
        settings.listen.replication = region.replication;
        settings.listen.redis = Some(region.redis);
        settings.listen.sentinel = Some(region.sentinel);
        settings.backup.directory = self.backups().display().to_string().parse()?;
        settings.security.required = true;
        settings.log.level = LogLevel::Warn;
        if let Some(url) = &self.database {
            settings.storage.url = Some(url.clone());
            settings.storage.node = Some(region.label());
            settings.storage.single_copy = true;
        }
        // A section begins with the values above.
        if let Some(space) = &self.space
            && let Some(redis) = space.redis(region)
        {
            settings.space_mut(space.name).redis = Some(redis);
        }
        settings.check()?;
        Ok(settings)
    }

    /// Returns the URL of a region's listener at `address`.
    pub(super) fn url(&self, address: SocketAddr) -> String {
        tombolo_server::url(if self.is_secure { TlsMode::Required } else { TlsMode::Off }, address)
    }

    pub(super) fn settings_file(&self, process: &DemoRegion) -> PathBuf {
        self.data_dir.join(format!("{}.toml", process.label()))
    }

    pub(super) fn backups(&self) -> PathBuf {
        self.data_dir.join(BACKUPS)
    }

    pub(super) fn data_dir(&self) -> &Path {
        &self.data_dir
    }
}
