//! Who the members are, as far as this region has heard, and where they are dialled.
//!
//! The list is the one of the catalog that is shown; as long as it was never changed, the one of the
//! settings. An address in the settings goes before the one that was agreed, so that an operator can
//! move a member.

use std::collections::BTreeMap;
use std::sync::Arc;

use arc_swap::ArcSwap;
use tombolo_causality::RegionId;
use tombolo_replication::{Catalog, Member, MemberAddress, Membership};
use tombolo_storage::View;
use tombolo_topology::Settings;
use tombolo_topology::settings::PeerAddress;

use crate::watch;

/// See the module.
#[derive(Debug)]
pub(crate) struct Roster {
    own: RegionId,
    founding: Arc<Membership>,
    configured: BTreeMap<RegionId, (String, u16)>,
    views: Arc<ArcSwap<View>>,
    /// Told the epoch of every list that is shown.
    shown: watch::Sender<u64>,
    /// The catalog that is shown.
    catalog: watch::Sender<Arc<Catalog>>,
}

impl Roster {
    pub(crate) fn new(settings: &Settings, views: Arc<ArcSwap<View>>) -> Self {
        let regions = || settings.cluster.regions.iter();
        // Whatever a setting holds is kept: it is shorter and stricter than an agreed address.
        let founding = regions().filter_map(|member| {
            let address = MemberAddress::new(&member.replication.to_string()).ok()?;
            Some((member.name, address))
        });
        let configured = regions().map(|member| (member.name, dialled(&member.replication)));
        Self {
            own: settings.region.name,
            founding: Arc::new(Membership::founding(founding)),
            configured: configured.collect(),
            catalog: watch::Sender::new(Arc::clone(views.load().catalog())),
            views,
            shown: watch::Sender::default(),
        }
    }

    /// Another view is shown: whoever attends to the members is told where its list is another one.
    /// Told at every group, most of which change nothing.
    pub(crate) fn shows(&self) {
        let epoch = self.views.load().catalog().members().map_or(0, |members| members.epoch());
        self.shown.send_if_modified(|shown| core::mem::replace(shown, epoch) != epoch);
        let view = self.views.load();
        if !Arc::ptr_eq(&self.catalog.borrow(), view.catalog()) {
            self.catalog.send_replace(Arc::clone(view.catalog()));
        }
    }

    /// Whether any agreed change is shown.
    pub(crate) fn has_agreed(&self) -> bool {
        self.views.load().vector().iter().any(|(replica, _)| replica.is_agreed())
    }

    /// Changes when another catalog is shown.
    pub(crate) fn watch_catalog(&self) -> watch::Receiver<Arc<Catalog>> {
        self.catalog.subscribe()
    }

    /// Changes when another list is shown.
    pub(crate) fn watch(&self) -> watch::Receiver<u64> {
        self.shown.subscribe()
    }

    /// The list that the cluster began with, as the settings have it.
    pub(crate) fn founding(&self) -> &Arc<Membership> {
        &self.founding
    }

    /// Who orders by the settings here, until the list has changed: once it has, it is the same everywhere.
    pub(crate) fn founding_orderer(&self) -> Option<RegionId> {
        let has_changed = self.views.load().catalog().members().is_some();
        self.founding.orderer().filter(|_| !has_changed)
    }

    /// The members now.
    pub(crate) fn members(&self) -> Arc<Membership> {
        self.of(self.views.load().catalog())
    }

    /// The members of `catalog`.
    pub(crate) fn of(&self, catalog: &Catalog) -> Arc<Membership> {
        let agreed = catalog.members();
        #[cfg(feature = "planted-bugs")]
        let agreed = crate::planted::listed(agreed);
        Arc::clone(agreed.unwrap_or(&self.founding))
    }

    /// All members now but this region, in their order.
    pub(crate) fn peers(&self) -> Vec<Member> {
        let members = self.members();
        let peers = members.members().iter().filter(|member| member.region != self.own);
        peers.cloned().collect()
    }

    /// Where `member` is dialled; nothing where what was agreed is no address.
    pub(crate) fn address(&self, member: &Member) -> Option<(String, u16)> {
        let configured = self.configured.get(&member.region).cloned();
        configured.or_else(|| Some(dialled(&member.address.as_str().parse().ok()?)))
    }
}

fn dialled(address: &PeerAddress) -> (String, u16) {
    (address.host().to_owned(), address.port())
}
