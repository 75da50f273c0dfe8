//! A node builds outgoing packets and drops those without a route.

use core::mem::take;
use std::collections::BTreeSet;

use tombolo_causality::{CollectFew as _, RegionId};

use super::RaftParticipant;
use crate::group::RaftGroup;
use crate::limits::PACKET_MESSAGES_MAX;
use crate::packet::{NodeReport, Packet};

impl RaftParticipant {
    pub(super) fn packets(&mut self) -> Vec<(RegionId, Packet)> {
        assert!(!self.effects.must_sync, "no packet leaves before the state is durable");
        let report = Some(self.report());
        if report != self.last_report {
            self.last_report = report;
            self.informed.clear();
        }
        let mut packets = take(&mut self.relayed);
        let mut messages = take(&mut self.effects.messages);
        let mut proposal = self.proposal.take();
        let leader = self.group.as_ref().and_then(RaftGroup::leader);
        for to in self.destinations() {
            let Some(via) = self.route(to) else { continue };
            let peer = self.peers.get(&to);
            let id = peer.map(|it| it.sender.id);
            let outdated = peer.and_then(|it| it.outdated);
            loop {
                let messages = messages.extract_if(.., |message| Some(message.to) == id);
                let messages: Vec<_> = messages.take(PACKET_MESSAGES_MAX).collect();
                let proposal = proposal.take_if(|_| id.is_some() && id == leader);
                let report =
                    self.last_report.as_ref().filter(|_| self.informed.insert(to)).cloned();
                if messages.is_empty() && proposal.is_none() && report.is_none() {
                    break;
                }
                self.own.sequence += 1;
                let from = self.own;
                let group = self.snapshot().map(|snapshot| snapshot.group);
                packets
                    .push((via, Packet { from, to, outdated, group, report, messages, proposal }));
            }
        }
        packets
    }

    /// Returns the regions to send to, including a leader that joined while this region was away.
    fn destinations(&self) -> BTreeSet<RegionId> {
        let leader = self.leadership().map(|it| it.leader);
        let met = self.facts.connected.iter().chain(self.peers.keys()).copied();
        let all = met.filter(|it| self.knows(*it)).chain(self.participants()).chain(leader);
        all.filter(|region| *region != self.own.region).collect_few()
    }

    fn report(&self) -> NodeReport {
        NodeReport {
            term: self.term(),
            snapshot: self.snapshot().map(|snapshot| snapshot.summary()),
            stream: self.options.stream,
            catalog: self.facts.catalog.clone(),
            digest: self.facts.digest,
            is_up_to_date: self.is_up_to_date(),
            connected: self.facts.connected.clone(),
            lost: self.lost.clone(),
        }
    }
}
