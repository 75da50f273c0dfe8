//! A node plays one region's part in the agreement.
//!
//! The caller feeds it any number of inputs, then calls [`RaftParticipant::poll`]. The node releases a packet or status
//! only after the state behind it is durable.

mod bootstrap;
mod inbound;
mod outbound;
mod peers;
mod reads;
mod reconfiguration;

use core::num::NonZeroU64;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tombolo_causality::{Dot, RegionId, ReplicaId, VersionVector};

use self::peers::PeerNode;
use self::reads::ReadTracker;
use crate::AgreementError;
use crate::group::{Effects, RaftGroup};
use crate::packet::{NodeReport, Packet, PacketOrigin};
use crate::state::{Proposal, RaftSnapshot, VoterId, VoterState};
use crate::status::{Leadership, Status};

/// Settings that are fixed for one process.
#[derive(Clone, Debug)]
pub struct Options {
    /// The node's region.
    pub region: RegionId,
    /// The stream that issues dots while this node leads. `None` for a witness.
    pub stream: Option<ReplicaId>,
    /// The regions that vote and hold no data.
    pub witnesses: Vec<RegionId>,
    /// Ticks of silence after which a peer counts as unreachable; at least 3.
    pub election_ticks: usize,
    /// Random bits, new for every process.
    pub nonce: u64,
    /// A term above all earlier ones, for a cluster that has lost every state but not its data.
    pub recovery_term: u32,
    /// True if every member confirmed at this startup that the directory is not a stale copy.
    pub is_confirmed: bool,
}

/// The state of the region that hosts the node. A witness knows only its connections.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct RegionFacts {
    /// The members in order, each with the change that added it.
    pub members: Vec<(RegionId, Option<Dot>)>,
    /// All changes that the region has applied.
    pub applied: VersionVector,
    /// The applied catalog changes.
    pub catalog: VersionVector,
    /// A digest of the catalog.
    pub digest: u64,
    /// True if the region is a member and accepts writes.
    pub is_ready: bool,
    /// True if the region is about to stop. It still votes, but hands the lead to another.
    pub is_leaving: bool,
    /// The directly connected regions.
    pub connected: BTreeSet<RegionId>,
}

/// The caller's next task.
#[derive(Debug)]
pub enum NodeStep {
    /// Make this durable, call [`RaftParticipant::synced`] before any other input, and poll again.
    Persist(Box<VoterState>),
    /// Send each packet on the connection with its region, and publish the status.
    Proceed(Vec<(RegionId, Packet)>, Box<Status>),
}

/// The agreement's state machine for one region.
#[derive(Debug)]
pub struct RaftParticipant {
    options: Options,
    facts: RegionFacts,
    own: PacketOrigin,
    group: Option<RaftGroup>,
    /// The highest term outside the current group.
    term_floor: u64,
    ticks: usize,
    peers: BTreeMap<RegionId, PeerNode>,
    lost: BTreeSet<RegionId>,
    /// True once every member has reported to this process or been declared lost.
    has_heard_all: bool,
    last_leader: Option<RegionId>,
    has_earlier_voter: bool,
    /// The tick since which the group has been beyond repair.
    defunct_since: Option<usize>,
    reads: ReadTracker,
    effects: Effects,
    /// A proposal to forward to the leader.
    proposal: Option<Proposal>,
    relayed: Vec<(RegionId, Packet)>,
    last_report: Option<NodeReport>,
    /// The regions that were sent `last_report` since the last heartbeat.
    informed: BTreeSet<RegionId>,
}

impl Options {
    pub(crate) fn heartbeat_ticks(&self) -> usize {
        (self.election_ticks + 1) / 3
    }
}

fn voter_id(nonce: u64) -> VoterId {
    VoterId(NonZeroU64::new(nonce).unwrap_or(NonZeroU64::MIN))
}

impl RaftParticipant {
    /// Starts from a valid state. If the state has no log, the node takes a new id.
    pub fn new(options: Options, durable: VoterState) -> Result<Self, AgreementError> {
        let VoterState { revision, term, log } = durable;
        let own = PacketOrigin {
            region: options.region,
            id: log.as_ref().map_or(voter_id(options.nonce), |log| log.id),
            process: options.nonce,
            sequence: 0,
            first_revision: revision,
            revision,
        };
        Ok(Self {
            group: log.map(|log| RaftGroup::open(log, term, &options)).transpose()?,
            has_heard_all: options.is_confirmed,
            options,
            facts: RegionFacts::default(),
            own,
            term_floor: term,
            ticks: 0,
            peers: BTreeMap::new(),
            lost: BTreeSet::new(),
            last_leader: None,
            has_earlier_voter: false,
            defunct_since: None,
            reads: ReadTracker::default(),
            effects: Effects::default(),
            proposal: None,
            relayed: Vec::new(),
            last_report: None,
            informed: BTreeSet::new(),
        })
    }

    /// Discards the id and log, because a vote or entry may be lost. The node rejoins as a learner.
    fn retire(&mut self) {
        self.replace_group(None);
        self.own.process = self.own.process.wrapping_add(1);
        self.own.id = voter_id(self.own.process);
    }

    fn replace_group(&mut self, group: Option<RaftGroup>) {
        self.term_floor = self.term();
        self.group = group;
        assert!(self.term() >= self.term_floor, "a node's term never falls");
        self.effects = Effects { must_sync: true, ..Effects::default() };
        (self.proposal, self.defunct_since) = (None, None);
        self.reads.restart();
    }

    /// Records the region's current state.
    pub fn observe(&mut self, facts: RegionFacts) {
        self.facts = facts;
    }

    /// Advances time by one tick.
    pub fn tick(&mut self) {
        self.ticks += 1;
        if self.ticks.is_multiple_of(self.options.heartbeat_ticks()) {
            self.informed.clear();
            self.reads.retry();
        }
        let timeout_ticks = self.timeout_ticks();
        if let Some(group) = &mut self.group {
            group.tick(timeout_ticks);
        }
    }

    /// Staggers election timeouts by rank, so that votes seldom split. Two voters can still tie while their
    /// member lists differ, so each term adds a different bit of the voter's id.
    fn timeout_ticks(&self) -> usize {
        let election_ticks = self.options.election_ticks;
        let bit = usize::from((self.own.id.0.get() >> (self.term() % 64)) & 1 == 1);
        election_ticks + 1 + self.rank() * (election_ticks / 5).max(2) + bit
    }

    /// Returns this node's position among the members. Witnesses come last.
    fn rank(&self) -> usize {
        let position = self.participants().position(|it| it == self.own.region).unwrap_or_default();
        let voters = self.snapshot().map_or(0, |snapshot| snapshot.voters().count());
        if self.is_witness() { voters + position } else { position }
    }

    /// Proposes a change, which may be dropped. The status lists it once it is agreed.
    pub fn propose(&mut self, proposal: Proposal) -> Result<(), AgreementError> {
        if self.group.as_ref().is_some_and(RaftGroup::is_leader) {
            return self.append(proposal);
        }
        self.proposal = Some(proposal).filter(Proposal::is_valid);
        Ok(())
    }

    /// Begins an election although the leader is heard. The caller knows that the leader cannot serve.
    pub fn take_lead(&mut self) -> Result<(), AgreementError> {
        let may_lead = self.is_up_to_date();
        self.group.as_mut().filter(|_| may_lead).map_or(Ok(()), RaftGroup::take_lead)
    }

    /// Returns [`Status::has_earlier_voter`], which a caller may need before it persists a state.
    pub fn has_earlier_voter(&self) -> bool {
        self.has_earlier_voter
    }

    /// Reports that the state of the last [`NodeStep::Persist`] is durable.
    ///
    /// # Panics
    /// Panics if no state was due.
    pub fn synced(&mut self) {
        assert!(self.effects.must_sync, "each revision belongs to one written state");
        self.own.revision += 1;
        self.effects.must_sync = false;
    }

    /// Processes all inputs so far.
    pub fn poll(&mut self) -> Result<NodeStep, AgreementError> {
        self.review_peers();
        self.advance()?;
        self.bootstrap()?;
        if let Some(group) = self.group.as_mut().filter(|it| it.snapshot().voters().count() == 1) {
            group.campaign()?;
        }
        self.advance()?;
        self.reconfigure()?;
        self.request_read();
        self.advance()?;
        if self.effects.must_sync {
            let log = self.group.as_ref().map(RaftGroup::log).transpose()?;
            let durable = VoterState { revision: self.own.revision + 1, term: self.term(), log };
            return Ok(NodeStep::Persist(Box::new(durable)));
        }
        self.last_leader = self.leadership().map(|it| it.leader).or(self.last_leader);
        Ok(NodeStep::Proceed(self.packets(), Box::new(self.status())))
    }

    fn advance(&mut self) -> Result<(), AgreementError> {
        if let Some(group) = &mut self.group {
            group.advance(&mut self.effects)?;
        }
        self.confirm_reads();
        Ok(())
    }

    fn status(&self) -> Status {
        let is_silent = |region: &RegionId| !self.is_reachable(*region) && !self.is_lost(*region);
        Status {
            term: self.highest_term(),
            snapshot: self.snapshot().cloned(),
            leadership: self.leadership(),
            stream: self.leader_stream().filter(|_| !self.awaits_members()),
            last_leader: self.last_leader,
            silent: self.participants().filter(is_silent).collect(),
            relays: self.relays(),
            unready: self.unready_members(),
            has_earlier_voter: self.has_earlier_voter,
            confirmed: self.reads.confirmed.clone(),
            next_to_apply: self.next_to_apply().filter(|_| self.facts.is_ready).cloned(),
        }
    }

    fn is_witness(&self) -> bool {
        self.options.stream.is_none()
    }

    fn term(&self) -> u64 {
        self.group.as_ref().map_or(self.term_floor, RaftGroup::term)
    }

    fn highest_term(&self) -> u64 {
        let reports = self.peers.values().filter_map(|peer| peer.report.as_ref());
        reports.map(|report| report.term).fold(self.term(), u64::max)
    }

    fn snapshot(&self) -> Option<&Arc<RaftSnapshot>> {
        self.group.as_ref().map(RaftGroup::snapshot)
    }

    fn leader_stream(&self) -> Option<ReplicaId> {
        let leader = self.group.as_ref()?.leader()?;
        if leader == self.own.id {
            return self.options.stream;
        }
        // A learner holds no elections, so Raft would let it follow a silent leader forever.
        let peer = self.peers.values().find(|peer| peer.sender.id == leader)?;
        self.fresh_report(peer.sender.region)?.stream
    }

    fn leadership(&self) -> Option<Leadership> {
        let term = u32::try_from(self.term()).ok()?;
        Some(Leadership { leader: self.leader_stream()?.region, term })
    }

    /// True if this node is the sole voter and must hear from all members before its first change. It has no
    /// majority to expose a stale state or a promotion in its absence.
    fn awaits_members(&self) -> bool {
        let is_alone = |it: &Arc<RaftSnapshot>| it.voters().all(|(id, _)| id == self.own.id);
        !self.has_heard_all && self.snapshot().is_some_and(is_alone)
    }

    /// Returns the next applicable agreed change. A joining region needs a state transfer first.
    fn next_to_apply(&self) -> Option<&Proposal> {
        let snapshot = self.snapshot()?;
        let applied = &self.facts.applied;
        let seat = snapshot.seats.get(&self.own.id)?;
        let next = snapshot.recent.iter().find(|proposal| !applied.contains(&proposal.dot))?;
        let has_joined = seat.since.is_none_or(|since| applied.contains(&since));
        (has_joined && applied.descends(&next.basis)).then_some(next)
    }

    fn is_up_to_date(&self) -> bool {
        self.facts.is_ready && !self.facts.is_leaving && self.next_to_apply().is_none()
    }
}
