//! The membership watcher opens a link to each added member and closes the link to each removed one.
//!
//! It follows the published view, so confirmations and retention use the new list once it is durable here.

use std::collections::BTreeSet;
use std::sync::Arc;

use tombolo_causality::RegionId;
use tombolo_replication::{Attendance, Member, Membership};
use tombolo_storage::PausedLinks;
use tombolo_storage::disk::Disk;

use crate::connecting::Connecting;
use crate::links::Links;
use crate::roster::Roster;

/// The task that keeps the links in step with the membership.
#[derive(Debug)]
pub(crate) struct Attending {
    pub(crate) roster: Arc<Roster>,
    pub(crate) links: Arc<Links>,
    pub(crate) connecting: Connecting,
    pub(crate) disk: Arc<dyn Disk>,
}

impl Attending {
    /// Runs until its thread ends, starting from the members whose links are already open.
    pub(crate) async fn run(self, mut attended: Arc<Membership>) {
        let mut shown = self.roster.watch();
        loop {
            let members = self.roster.members();
            if members.epoch() != attended.epoch() {
                self.attend(&members).await;
                attended = members;
            }
            // The sender lives as long as the membership view.
            if shown.changed().await.is_err() {
                return;
            }
        }
    }

    async fn attend(&self, members: &Membership) {
        let own = self.links.own();
        if !members.contains(own) {
            tracing::warn!(epoch = members.epoch(), "this region is no longer a member");
        }
        let links: Vec<_> = self.links.all().iter().map(|link| (link.peer, link.since)).collect();
        let Attendance { parted, joined } = members.attendance(own, &links);
        for peer in parted {
            self.part(peer, members.epoch()).await;
        }
        for member in &joined {
            self.join(member, members.epoch());
        }
    }

    fn join(&self, member: &Member, epoch: u64) {
        let peer = member.region;
        let Some(address) = self.roster.address(member) else {
            tracing::error!(%peer, address = member.address.as_str(), "it cannot be dialled there");
            return;
        };
        tracing::info!(%peer, epoch, "a member was added");
        let link = self.links.add(peer, address, member.since, false);
        self.connecting.open(&link);
    }

    async fn part(&self, peer: RegionId, epoch: u64) {
        tracing::info!(%peer, epoch, "a member was removed");
        let Some(link) = self.links.get(&peer) else { return };
        let was_paused = link.is_paused();
        self.links.remove(peer);
        if let Some(replication) = link.replication() {
            // An actor that has stopped needs no notice.
            replication.pause_changed().await.ok();
        }
        if was_paused {
            let links = self.links.all();
            let paused = links.iter().filter(|link| link.is_paused()).map(|link| link.peer);
            let written = PausedLinks(paused.collect::<BTreeSet<_>>()).write(&*self.disk);
            if let Err(error) = written {
                tracing::warn!(%peer, %error, "its pause is remembered, and is without effect");
            }
        }
    }
}
