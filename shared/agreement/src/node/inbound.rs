//! A node handles incoming packets and detects peers that have lost state.
//!
//! A node that lost a vote or an entry could help elect a second leader. So each packet carries its process's
//! first revision. A peer that has seen a later one ignores that process and tells it to retire its id.
//!
//! A new incarnation alone does not end an id. A region begins one whenever it restarts while a peer is away, and the
//! two survivors of three must keep their majority then.

use tombolo_causality::RegionId;

use super::RaftParticipant;
use super::peers::PeerNode;
use crate::AgreementError;
use crate::group::RaftGroup;
use crate::limits::REGIONS_MAX;
use crate::packet::{Message, NodeReport, Packet, PacketOrigin};
use crate::state::{Proposal, RaftCommand, RaftLog, VoterId};

impl RaftParticipant {
    /// Handles a valid packet that arrived on the connection with `via`.
    pub fn receive(&mut self, via: RegionId, packet: Packet) -> Result<(), AgreementError> {
        let from = packet.from;
        if !self.knows(via) || from.region == self.own.region || from.id == self.own.id {
            return Ok(());
        }
        if packet.to != self.own.region {
            // Relay one hop only, so that packets cannot loop.
            if from.region == via && self.facts.connected.contains(&packet.to) {
                self.relayed.push((packet.to, packet));
            }
            return Ok(());
        }
        if packet.outdated == Some(self.own.process) {
            self.retire();
        }
        let known = self.peers.get(&from.region).map(|peer| peer.sender);
        let restarted = known.filter(|known| known.process != from.process);
        let is_new = restarted.is_some() || !self.is_reachable(from.region);
        if !self.admit(from) {
            return Ok(());
        }
        if let Some(report) = packet.report {
            let mut seats = report.snapshot.iter().flat_map(|snapshot| &snapshot.seats);
            self.has_earlier_voter |=
                seats.any(|(id, seat)| seat.region == self.own.region && *id != self.own.id);
            self.handle_report(from.region, report)?;
            if is_new {
                self.handle_new_peer(from.region)?;
            }
        }
        if let (Some(before), Some(group)) = (restarted, &mut self.group) {
            group.forget_leader(before.id);
        }
        if packet.group != self.snapshot().map(|snapshot| snapshot.group) {
            return Ok(());
        }
        for message in packet.messages {
            self.step(from.id, message)?;
        }
        packet.proposal.map_or(Ok(()), |proposal| self.append(proposal))
    }

    /// Returns true if `packet` only repeats the report of a reachable peer. After receiving it, the caller
    /// need not poll before the next tick.
    pub fn is_repetition(&self, packet: &Packet) -> bool {
        let from = packet.from;
        let is_same = |it: &PeerNode| PacketOrigin { sequence: from.sequence, ..it.sender } == from;
        packet.to == self.own.region
            && packet.messages.is_empty()
            && packet.proposal.is_none()
            && packet.outdated.is_none()
            && self.snapshot().is_some_and(|snapshot| Some(snapshot.group) == packet.group)
            && self.peers.get(&from.region).is_some_and(is_same)
            && self.report_of(from.region).is_some_and(|it| Some(it) == packet.report.as_ref())
    }

    /// Records a sender. Returns false if the packet is a duplicate, late, or from an outdated process.
    fn admit(&mut self, from: PacketOrigin) -> bool {
        let mut report = None;
        if let Some(peer) = self.peers.get_mut(&from.region) {
            let known = peer.sender;
            if known.process == from.process {
                if from.sequence <= known.sequence {
                    return false;
                }
                report = peer.report.take();
            } else if known.id == from.id && from.first_revision < known.revision {
                if peer.outdated.replace(from.process) != Some(from.process) {
                    self.informed.remove(&from.region);
                }
                return false;
            }
        } else if self.peers.len() >= REGIONS_MAX {
            let oldest = self.peers.values().min_by_key(|peer| peer.heard_at_tick);
            let oldest = oldest.map(|peer| peer.sender.region);
            self.peers.retain(|region, _| Some(*region) != oldest);
        }
        let peer = PeerNode { sender: from, report, heard_at_tick: self.ticks, outdated: None };
        self.peers.insert(from.region, peer);
        self.lost.remove(&from.region);
        true
    }

    /// Contacts a newly seen peer without waiting for a heartbeat or an election timeout.
    fn handle_new_peer(&mut self, region: RegionId) -> Result<(), AgreementError> {
        if self.is_reachable(region) {
            self.informed.remove(&region);
        }
        let is_first = self.rank() == 0;
        let Some(group) = &mut self.group else { return Ok(()) };
        group.send_heartbeats();
        if is_first { group.campaign() } else { Ok(()) }
    }

    /// Records a peer's report, and joins its group if that is newer.
    fn handle_report(
        &mut self,
        region: RegionId,
        report: NodeReport,
    ) -> Result<(), AgreementError> {
        if let Some(theirs) = report.snapshot.as_ref().filter(|_| self.knows(region)) {
            if self.group.as_ref().is_some_and(|group| group.contradicts(theirs, report.term)) {
                self.retire();
            }
            if self.snapshot().is_none_or(|ours| ours.group < theirs.group) {
                let id = self.own.id;
                let snapshot = theirs.clone();
                let log = RaftLog { id, vote: None, snapshot, entries: Vec::new() };
                let group = RaftGroup::open(log, report.term.max(self.term()), &self.options)?;
                self.replace_group(Some(group));
            }
        }
        if let Some(peer) = self.peers.get_mut(&region) {
            peer.report = Some(report);
        }
        Ok(())
    }

    fn step(&mut self, from: VoterId, message: Message) -> Result<(), AgreementError> {
        match self.group.as_mut().filter(|_| message.to == self.own.id) {
            Some(group) if group.is_disproved_by(&message) => self.retire(),
            Some(group) => group.step(from, message)?,
            None => {}
        }
        self.advance()
    }

    /// Appends a proposal if it continues this leader's stream and builds on every known agreed change.
    ///
    /// Each leader issues dots from its own stream. One shared stream would keep vectors shorter. But a promotion
    /// while the old leader still runs would then give one dot, and so one table id, to two changes.
    pub(super) fn append(&mut self, proposal: Proposal) -> Result<(), AgreementError> {
        let catalogs = self.reports().map(|report| &report.catalog);
        let is_taken = catalogs.chain([&self.facts.applied]).any(|it| it.contains(&proposal.dot));
        let is_next = Some(proposal.dot.replica) == self.options.stream
            && self.snapshot().is_some_and(|it| proposal.basis.descends(&it.frontier));
        let may_append = self.participates(self.own.region) && !self.awaits_members();
        match &mut self.group {
            Some(group) if may_append && is_next && !is_taken && proposal.is_valid() => {
                group.append(RaftCommand::Change(proposal))
            }
            _ => Ok(()),
        }
    }
}
