//! A node tracks which peers are reachable, and by which route.

use std::collections::BTreeMap;

use tombolo_causality::{CollectFew as _, RegionId};

use super::RaftParticipant;
use crate::packet::{NodeReport, PacketOrigin};
use crate::state::VoterId;

#[derive(Debug)]
pub(super) struct PeerNode {
    pub(super) sender: PacketOrigin,
    pub(super) report: Option<NodeReport>,
    pub(super) heard_at_tick: usize,
    /// A process of this peer that started from a stale state.
    pub(super) outdated: Option<u64>,
}

impl RaftParticipant {
    /// Records an operator's declaration that `region` is gone for good. A packet from the region cancels it.
    pub fn declare_lost(&mut self, region: RegionId) {
        self.lost.insert(region);
    }

    /// Withdraws the declaration that `region` is lost.
    pub fn withdraw_loss(&mut self, region: RegionId) {
        self.lost.remove(&region);
    }

    pub(super) fn members(&self) -> impl Iterator<Item = RegionId> + '_ {
        self.facts.members.iter().map(|(region, _)| *region)
    }

    /// Replaces the witnesses, as a restart with other options would. The leader then changes the seats.
    pub fn set_witnesses(&mut self, witnesses: Vec<RegionId>) {
        self.options.witnesses = witnesses;
    }

    /// Returns the members, then the witnesses.
    pub(super) fn participants(&self) -> impl Iterator<Item = RegionId> + '_ {
        let witnesses = self.options.witnesses.iter().copied();
        self.members().chain(witnesses.filter(|it| !self.members().any(|member| member == *it)))
    }

    pub(super) fn participates(&self, region: RegionId) -> bool {
        self.participants().any(|it| it == region)
    }

    /// True if packets from `region` count. A removed member takes part until it loses its seat.
    pub(super) fn knows(&self, region: RegionId) -> bool {
        let mut seats = self.snapshot().into_iter().flat_map(|it| it.seats.values());
        self.is_witness() || self.participates(region) || seats.any(|seat| seat.region == region)
    }

    /// Returns the next hop to `region`: the region itself, or a relay connected to both ends.
    pub(super) fn route(&self, region: RegionId) -> Option<RegionId> {
        if self.facts.connected.contains(&region) {
            return Some(region);
        }
        self.relays_to(region).next()
    }

    fn relays_to(&self, region: RegionId) -> impl Iterator<Item = RegionId> + '_ {
        self.facts.connected.iter().copied().filter(move |relay| {
            self.fresh_report(*relay).is_some_and(|report| report.connected.contains(&region))
        })
    }

    /// Returns each member without a direct connection, with its relays.
    pub(super) fn relays(&self) -> BTreeMap<RegionId, Vec<RegionId>> {
        let peers = self.members().filter(|member| *member != self.own.region);
        let apart = peers.filter(|peer| !self.facts.connected.contains(peer));
        apart.map(|peer| (peer, self.relays_to(peer).collect())).collect_few()
    }

    pub(super) fn fresh_report(&self, region: RegionId) -> Option<&NodeReport> {
        let peer = self.peers.get(&region)?;
        let is_fresh = self.ticks - peer.heard_at_tick <= self.options.election_ticks;
        peer.report.as_ref().filter(|_| is_fresh)
    }

    /// Returns the report of a currently reachable peer.
    pub(super) fn report_of(&self, region: RegionId) -> Option<&NodeReport> {
        self.fresh_report(region).filter(|_| self.route(region).is_some())
    }

    pub(super) fn reports(&self) -> impl Iterator<Item = &NodeReport> {
        self.peers.keys().filter_map(|region| self.report_of(*region))
    }

    /// Returns the current id of this region or a reachable one.
    pub(super) fn id_of(&self, region: RegionId) -> Option<VoterId> {
        if region == self.own.region {
            return Some(self.own.id);
        }
        self.report_of(region).and(self.peers.get(&region)).map(|peer| peer.sender.id)
    }

    pub(super) fn is_reachable(&self, region: RegionId) -> bool {
        self.id_of(region).is_some()
    }

    pub(super) fn is_lost(&self, region: RegionId) -> bool {
        !self.is_reachable(region)
            && (self.lost.contains(&region) || self.reports().any(|it| it.lost.contains(&region)))
    }

    /// Drops obsolete loss declarations, and notes when all members have reported.
    pub(super) fn review_peers(&mut self) {
        self.lost = self.lost.iter().copied().filter(|it| self.participates(*it)).collect_few();
        let has_reported = |region| {
            region == self.own.region
                || self.peers.get(&region).is_some_and(|peer| peer.report.is_some())
                || self.is_lost(region)
        };
        self.has_heard_all = self.has_heard_all || self.members().all(has_reported);
    }
}
