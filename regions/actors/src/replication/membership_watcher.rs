//! The membership watcher opens a link to each added member and closes the link to each removed one.
//!
//! It follows the published view, so confirmations and retention use the new list once it is durable here.

use std::sync::Arc;

use tombolo_causality::RegionId;
use tombolo_replication::{LinkChanges, Member, Membership};
use tombolo_storage::disk::Disk;

use crate::peers::links::{Link, Links};
use crate::replication::connector::LinkConnector;
use crate::status::membership_view::MembershipView;

#[derive(Debug)]
pub(crate) struct MembershipWatcher {
    pub(crate) membership: Arc<MembershipView>,
    pub(crate) links: Arc<Links>,
    pub(crate) connector: LinkConnector,
    pub(crate) disk: Arc<dyn Disk>,
}

impl MembershipWatcher {
    /// Runs until its thread ends, starting from the members whose links are already open.
    pub(crate) async fn run(self, mut linked: Arc<Membership>) {
        let mut versions = self.membership.watch();
        loop {
            let members = self.membership.members();
            if members.version() != linked.version() {
                self.update_links(&members).await;
                linked = members;
            }
            self.connector.health.refusals.retain(|region| linked.contains(region));
            // The sender lives as long as the membership view.
            if versions.changed().await.is_err() {
                return;
            }
        }
    }

    async fn update_links(&self, members: &Membership) {
        let own = self.links.own();
        if !members.contains(own) {
            tracing::warn!(epoch = members.epoch(), "this region is no longer a member");
        }
        let links: Vec<_> = self.links.all().iter().map(|link| (link.peer, link.since)).collect();
        let LinkChanges { to_close, to_open } = members.link_changes(own, &links);
        for peer in to_close {
            self.remove_link(peer, members.epoch()).await;
        }
        for member in &to_open {
            self.add_link(member, members.epoch());
        }
        for member in members.listed() {
            self.redial_if_moved(member).await;
        }
    }

    /// Replaces the link to a member whose address was corrected.
    async fn redial_if_moved(&self, member: &Member) {
        let peer = member.region;
        let address = self.membership.address(member);
        let Some((link, address)) = self.links.get(&peer).zip(address) else { return };
        if link.endpoint.is_at(&address) || link.since != member.since {
            return;
        }
        tracing::info!(%peer, address = member.address.as_str(), "member address changed");
        let was_paused = link.is_paused();
        self.close(&link).await;
        self.connector.open(&self.links.add(peer, address, member.since, was_paused));
    }

    async fn close(&self, link: &Link) {
        self.links.remove(link.peer);
        if let Some(replication) = link.replication() {
            // An actor that has stopped needs no notice.
            replication.pause_changed().await.ok();
        }
    }

    fn add_link(&self, member: &Member, epoch: u64) {
        let peer = member.region;
        let Some(address) = self.membership.address(member) else {
            tracing::error!(
                %peer,
                address = member.address.as_str(),
                "invalid member address; cannot connect"
            );
            return;
        };
        tracing::info!(%peer, epoch, "member added");
        let link = self.links.add(peer, address, member.since, false);
        self.connector.open(&link);
    }

    async fn remove_link(&self, peer: RegionId, epoch: u64) {
        tracing::info!(%peer, epoch, "member removed");
        let Some(link) = self.links.get(&peer) else { return };
        let was_paused = link.is_paused();
        self.close(&link).await;
        if was_paused && let Err(error) = self.links.store_pause(&link, false, &*self.disk) {
            tracing::warn!(
                %peer,
                %error,
                "cannot clear the saved pause of a removed member's link; it has no effect"
            );
        }
    }
}
