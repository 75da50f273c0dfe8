//! Three regions, `a`, `b` and `c`, each a process; `a` founds the agreement.

use tempfile::TempDir;
use tombolo_harness::settings::{cluster_settings, start_relay};
use tombolo_wan::{LinkShape, Wan, WanPlan};

use super::region::SettingsChange;
use super::{LocalRegion, WAIT_TIMEOUT, free_address, until};

/// The regions, in their order.
pub(crate) const NAMES: [&str; 3] = ["a", "b", "c"];
/// The two ends of each link.
pub(crate) const LINKS: [(&str, &str); 3] = [("a", "b"), ("a", "c"), ("b", "c")];

/// The network between the regions.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Distance {
    /// Direct connections over loopback.
    None,
    /// A relay whose links all start with this shape.
    Relay(LinkShape),
}

#[derive(Debug)]
pub(crate) struct LocalCluster {
    regions: Vec<LocalRegion>,
    wan: Option<Wan>,
    folder: TempDir,
}

impl LocalCluster {
    /// Starts all regions on empty directories, on loopback.
    pub(crate) fn start() -> Self {
        Self::start_with(Distance::None, &|_| {})
    }

    /// Starts all regions with settings changed by `change`, and waits for all links and a leader.
    pub(crate) fn start_with(distance: Distance, change: SettingsChange<'_>) -> Self {
        let cluster = Self::start_unsettled(distance, change);
        cluster.wait_settled();
        cluster
    }

    /// Starts all regions, and waits only until they accept requests.
    pub(crate) fn start_unsettled(distance: Distance, change: SettingsChange<'_>) -> Self {
        let mut cluster = Self::unstarted(distance, change);
        cluster.start_together(&NAMES);
        cluster
    }

    /// Starts only `a`, as a cluster of its own.
    pub(crate) fn start_alone(change: SettingsChange<'_>) -> Self {
        let mut cluster = Self::unstarted_alone(change);
        cluster.at_mut("a").start();
        cluster
    }

    /// Writes settings in which no region knows another.
    pub(crate) fn unstarted_alone(change: SettingsChange<'_>) -> Self {
        Self::unstarted(Distance::None, &|settings| {
            settings.cluster.regions.retain(|member| member.name == settings.region.name);
            change(settings);
        })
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
    pub(crate) fn unstarted(distance: Distance, change: SettingsChange<'_>) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let mut all = cluster_settings(&NAMES, folder.path(), free_address);
        let wan = match distance {
            Distance::None => None,
            Distance::Relay(shape) => {
                let link = |plan: WanPlan, (one, other)| plan.link(one, other, shape);
                Some(start_relay(&mut all, LINKS.into_iter().fold(WanPlan::new(1), link)).unwrap())
            }
        };
        for settings in &mut all {
            settings.http.workers = 1;
            change(settings);
        }
        Self { regions: all.iter().map(LocalRegion::new).collect(), wan, folder }
    }

    /// Waits until every region has completed its handshake with each peer.
    pub(crate) fn wait_connected(&self) {
        for region in self.all() {
            for peer in peers_of(&region.name) {
                until(WAIT_TIMEOUT, "every link is connected", || {
                    let link = region.link(peer);
                    (link["breaker"] == "closed").then_some(()).ok_or_else(|| link.to_string())
                });
            }
        }
    }

    /// Waits for all links, and until every region knows a leader of the agreement.
    pub(crate) fn wait_settled(&self) {
        self.wait_connected();
        for region in self.all() {
            region.wait_leader(&[]);
        }
    }

    /// Pauses or resumes (`action`) every link at one of its ends.
    pub(crate) fn control_links(&self, action: &str) {
        for (one, other) in LINKS {
            self.at(one).control_link(other, action);
        }
    }

    /// Makes `name` pause or resume its links.
    pub(crate) fn control_links_of(&self, name: &str, action: &str) {
        for peer in peers_of(name) {
            self.at(name).control_link(peer, action);
        }
    }

    /// Makes the other regions pause or resume their links to `name`.
    pub(crate) fn control_links_to(&self, name: &str, action: &str) {
        for peer in peers_of(name) {
            self.at(peer).control_link(name, action);
        }
    }

    /// Makes `name` pause its links, and waits until its peers know.
    pub(crate) fn cut_off(&self, name: &str) {
        self.control_links_of(name, "pause");
        self.wait_links_of(name, "paused");
    }

    /// Waits until both ends of every link show `state`.
    pub(crate) fn wait_links(&self, state: &str) {
        for name in NAMES {
            self.wait_links_of(name, state);
        }
    }

    /// Waits until both ends of the links of `name` show `state`.
    pub(crate) fn wait_links_of(&self, name: &str, state: &str) {
        for peer in peers_of(name) {
            self.at(name).wait_link(peer, state);
            self.at(peer).wait_link(name, state);
        }
    }

    pub(crate) fn at(&self, name: &str) -> &LocalRegion {
        self.regions.iter().find(|region| region.name == name).unwrap()
    }

    pub(crate) fn at_mut(&mut self, name: &str) -> &mut LocalRegion {
        self.regions.iter_mut().find(|region| region.name == name).unwrap()
    }

    /// Returns the region `name` mutably, and the other regions.
    pub(crate) fn split_mut(&mut self, name: &str) -> (&mut LocalRegion, Vec<&LocalRegion>) {
        let (one, others): (Vec<_>, Vec<_>) =
            self.regions.iter_mut().partition(|region| region.name == name);
        (one.into_iter().next().unwrap(), others.into_iter().map(|other| &*other).collect())
    }

    pub(crate) fn all(&self) -> [&LocalRegion; 3] {
        NAMES.map(|name| self.at(name))
    }

    /// Returns the three processes, whichever regions their settings name.
    pub(crate) fn processes(&mut self) -> &mut [LocalRegion; 3] {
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

fn peers_of(name: &str) -> impl Iterator<Item = &'static str> {
    NAMES.into_iter().filter(move |peer| *peer != name)
}
