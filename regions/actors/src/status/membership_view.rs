//! The membership view gives the current members and their addresses.
//!
//! The list comes from the visible catalog, or from the settings if it was never changed. An address in the
//! settings overrides the agreed one, so that an operator can move a member.

use std::collections::BTreeMap;
use std::sync::Arc;

use arc_swap::ArcSwap;
use tombolo_causality::{CollectFew as _, RegionId};
use tombolo_replication::{Catalog, Gate, Member, MemberAddress, Membership};
use tombolo_settings::PeerAddress;
use tombolo_settings::Settings;
use tombolo_storage::View;

use crate::host::watch;
use crate::status::spaces::SpacesStatus;

#[derive(Debug)]
pub(crate) struct MembershipView {
    own: RegionId,
    founding: Arc<Membership>,
    configured: BTreeMap<RegionId, PeerAddress>,
    /// In a space, the source of the addresses by which `default` dials. They override all others.
    cluster: Option<SpacesStatus>,
    views: Arc<ArcSwap<View>>,
    /// Publishes the version of the visible list.
    version: watch::Sender<(u64, u64)>,
    /// Publishes the visible catalog.
    catalog: watch::Sender<Arc<Catalog>>,
}

impl MembershipView {
    pub(crate) fn new(settings: &Settings, views: Arc<ArcSwap<View>>) -> Self {
        let regions = || settings.cluster.regions.iter();
        // This drops no member: configured addresses are shorter and stricter than agreed ones.
        let founding = regions().filter_map(|member| {
            let address = MemberAddress::new(&member.replication.to_string()).ok()?;
            Some((member.name, address))
        });
        let configured = regions().map(|member| (member.name, member.replication.clone()));
        Self {
            own: settings.region.name,
            founding: Arc::new(Membership::founding(founding)),
            configured: configured.collect_few(),
            cluster: None,
            catalog: watch::Sender::new(Arc::clone(views.load().catalog())),
            views,
            version: watch::Sender::default(),
        }
    }

    pub(crate) fn within(self, cluster: Option<SpacesStatus>) -> Self {
        Self { cluster, ..self }
    }

    /// Notifies the watchers if the list or the catalog has changed. Runs after every group.
    pub(crate) fn notify_watchers(&self) {
        let version = self.members().version();
        self.version.send_if_modified(|current| core::mem::replace(current, version) != version);
        let view = self.views.load();
        if !Arc::ptr_eq(&self.catalog.borrow(), view.catalog()) {
            self.catalog.send_replace(Arc::clone(view.catalog()));
        }
    }

    /// Returns true if any agreed change is applied.
    pub(crate) fn has_agreed(&self) -> bool {
        self.views.load().vector().iter().any(|(replica, _)| replica.is_agreed())
    }

    /// Returns the gate of the visible catalog.
    pub(crate) fn gate(&self) -> Gate {
        self.views.load().catalog().gate()
    }

    pub(crate) fn watch_catalog(&self) -> watch::Receiver<Arc<Catalog>> {
        self.catalog.subscribe()
    }

    /// Watches the version of the visible list.
    pub(crate) fn watch(&self) -> watch::Receiver<(u64, u64)> {
        self.version.subscribe()
    }

    pub(crate) fn founding(&self) -> &Arc<Membership> {
        &self.founding
    }

    /// Returns the sequencer from the local settings. Returns `None` once the list has changed, since all
    /// regions then share it.
    pub(crate) fn founding_sequencer(&self) -> Option<RegionId> {
        let has_changed = self.views.load().catalog().members().is_some();
        self.founding.sequencer().filter(|_| !has_changed)
    }

    pub(crate) fn members(&self) -> Arc<Membership> {
        self.members_in(self.views.load().catalog())
    }

    pub(crate) fn members_in(&self, catalog: &Catalog) -> Arc<Membership> {
        let agreed = catalog.members();
        #[cfg(feature = "planted-bugs")]
        let agreed = crate::planted::listed(agreed);
        Arc::clone(agreed.unwrap_or(&self.founding))
    }

    /// Returns the other members, also the joining ones, in membership order.
    pub(crate) fn peers(&self) -> Vec<Member> {
        let members = self.members();
        let peers = members.listed().iter().filter(|member| member.region != self.own);
        peers.cloned().collect()
    }

    /// Returns the address of `member`, or `None` if it has only an invalid agreed one.
    pub(crate) fn address(&self, member: &Member) -> Option<(String, u16)> {
        let cluster = self.cluster.as_ref().map(SpacesStatus::get);
        let in_cluster = cluster.and_then(|known| known.addresses.get(&member.region).cloned());
        let address = in_cluster.or_else(|| self.peer_address(member))?;
        Some((address.host().to_owned(), address.port()))
    }

    /// Returns the addresses of all members.
    pub(crate) fn addresses_in(&self, catalog: &Catalog) -> BTreeMap<RegionId, PeerAddress> {
        let entry = |member: &Member| Some((member.region, self.peer_address(member)?));
        self.members_in(catalog).listed().iter().filter_map(entry).collect_few()
    }

    fn peer_address(&self, member: &Member) -> Option<PeerAddress> {
        let configured = self.configured.get(&member.region).cloned();
        configured.or_else(|| member.address.as_str().parse().ok())
    }
}
