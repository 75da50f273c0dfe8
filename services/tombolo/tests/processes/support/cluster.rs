//! Three regions, `a`, `b` and `c`, each a process; `a` founds the agreement.

use std::net::{Ipv4Addr, SocketAddr};

use tempfile::TempDir;
use tombolo_causality::RegionId;
use tombolo_settings::MemberSettings;
use tombolo_settings::Settings;
use tombolo_wan::{LinkShape, Wan, WanPlan};

use super::region::Change;
use super::{Region, WAIT_TIMEOUT, free_ports, until};

/// The regions, in their order.
pub(crate) const NAMES: [&str; 3] = ["a", "b", "c"];

/// The network between the regions.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Distance {
    /// Direct connections over loopback.
    None,
    /// A relay whose links all start with this shape.
    Relay(LinkShape),
}

#[derive(Debug)]
pub(crate) struct Cluster {
    regions: Vec<Region>,
    wan: Option<Wan>,
    folder: TempDir,
}

impl Cluster {
    /// Starts all regions on empty directories, on loopback.
    pub(crate) fn start() -> Self {
        Self::start_with(Distance::None, &|_| {})
    }

    /// Starts all regions with settings changed by `change`, and waits for all links and a leader.
    pub(crate) fn start_with(distance: Distance, change: Change<'_>) -> Self {
        let cluster = Self::start_unsettled(distance, change);
        cluster.wait_connected();
        for region in cluster.all() {
            until(WAIT_TIMEOUT, "the agreement has a leader", || {
                let now = &region.call_admin("GET", "/v1/members").expect(200)["agreement"];
                now["leader"].is_string().then_some(()).ok_or_else(|| now.to_string())
            });
        }
        cluster
    }

    /// Starts all regions, and waits only until they accept requests.
    pub(crate) fn start_unsettled(distance: Distance, change: Change<'_>) -> Self {
        let mut cluster = Self::unstarted(distance, change);
        cluster.start_together(&NAMES);
        cluster
    }

    /// Starts these regions at once, so that none waits in vain for another at its identity check.
    pub(crate) fn start_together(&mut self, names: &[&str]) {
        for name in names {
            self.at_mut(name).spawn();
        }
        for name in names {
            self.at_mut(name).wait_ready();
        }
    }

    /// Writes the settings and starts only the relay.
    pub(crate) fn unstarted(distance: Distance, change: Change<'_>) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let ports: [u16; 9] = free_ports();
        let address = |port| SocketAddr::from((Ipv4Addr::LOCALHOST, port));
        let listeners: Vec<[SocketAddr; 3]> =
            ports.chunks(3).map(|three| std::array::from_fn(|nth| address(three[nth]))).collect();
        let wan = match distance {
            Distance::None => None,
            Distance::Relay(shape) => Some(relay(shape, &listeners)),
        };
        let settings = |name: &str, [api, admin, replication]: [SocketAddr; 3]| {
            let region = RegionId::new(name).unwrap();
            let mut settings = Settings::for_region(region, folder.path().join(name));
            settings.listen.api = api;
            settings.listen.admin = admin;
            settings.listen.replication = replication;
            settings.http.workers = 1;
            let member = |(peer, [_, _, direct]): (&&str, &[SocketAddr; 3])| {
                let relayed = wan.as_ref().filter(|_| *peer != name);
                let replication = relayed.map_or(*direct, |wan| wan.address(name, peer).unwrap());
                MemberSettings {
                    name: RegionId::new(peer).unwrap(),
                    replication: replication.into(),
                }
            };
            settings.cluster.regions = NAMES.iter().zip(&listeners).map(member).collect();
            change(&mut settings);
            settings
        };
        let regions = NAMES.iter().zip(&listeners);
        let regions = regions.map(|(name, listen)| Region::new(&settings(name, *listen))).collect();
        Self { regions, wan, folder }
    }

    /// Waits until every region has completed its handshake with each peer.
    pub(crate) fn wait_connected(&self) {
        for region in self.all() {
            for peer in NAMES.into_iter().filter(|peer| *peer != region.name) {
                until(WAIT_TIMEOUT, "every link is connected", || {
                    let link = region.link(peer);
                    (link["breaker"] == "closed").then_some(()).ok_or_else(|| link.to_string())
                });
            }
        }
    }

    pub(crate) fn at(&self, name: &str) -> &Region {
        self.regions.iter().find(|region| region.name == name).unwrap()
    }

    pub(crate) fn at_mut(&mut self, name: &str) -> &mut Region {
        self.regions.iter_mut().find(|region| region.name == name).unwrap()
    }

    /// Returns the region `name` mutably, and the other regions.
    pub(crate) fn split_mut(&mut self, name: &str) -> (&mut Region, Vec<&Region>) {
        let (one, others): (Vec<_>, Vec<_>) =
            self.regions.iter_mut().partition(|region| region.name == name);
        (one.into_iter().next().unwrap(), others.into_iter().map(|other| &*other).collect())
    }

    pub(crate) fn all(&self) -> [&Region; 3] {
        NAMES.map(|name| self.at(name))
    }

    /// Returns the three processes, whichever regions their settings name.
    pub(crate) fn processes(&mut self) -> &mut [Region; 3] {
        self.regions.first_chunk_mut().unwrap()
    }

    pub(crate) fn wan(&self) -> &Wan {
        self.wan.as_ref().unwrap()
    }

    /// The folder of all their directories, settings and logs.
    pub(crate) fn folder(&self) -> &std::path::Path {
        self.folder.path()
    }
}

fn relay(shape: LinkShape, listeners: &[[SocketAddr; 3]]) -> Wan {
    let mut plan = WanPlan::new(1);
    for (name, [_, _, replication]) in NAMES.iter().zip(listeners) {
        plan = plan.place(name, *replication);
    }
    for [from, to] in [["a", "b"], ["a", "c"], ["b", "c"]] {
        plan = plan.link(from, to, shape);
    }
    Wan::start(&plan).unwrap()
}
