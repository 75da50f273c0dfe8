//! These types hold the replicated state, its log, and a voter's durable state.
//!
//! They define the encoding: keep the field order, and add new variants at the end.

use core::num::NonZeroU64;
use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tombolo_causality::{Dot, RegionId, VersionVector};

use crate::limits::{
    CHANGE_BYTES_MAX, RECENT_BYTES_MAX, RECENT_CHANGES_MAX, REGIONS_MAX, is_in_range,
};

/// A voter's random id. It is valid only while the voter remembers its votes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct VoterId(pub NonZeroU64);

/// The id of one founding of the group. A later group supersedes an earlier one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct GroupId {
    /// A term above all that the founder knew.
    pub term: u64,
    /// The founder.
    pub founder: VoterId,
}

/// A seat's role. Only voters count towards a majority.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Role {
    /// Replicates the log without voting.
    Learner,
    /// Replicates the log and votes.
    Voter,
}

/// A region's place in the group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Seat {
    /// The region.
    pub region: RegionId,
    /// The change that added the region. `None` for a founding member or a witness.
    pub since: Option<Dot>,
    /// The region's role.
    pub role: Role,
}

/// A proposed catalog change. It takes effect only if its basis includes every change agreed before it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Proposal {
    /// A random id by which the proposer recognizes its call.
    pub call: u64,
    /// The change's dot, in the leader's stream of agreed changes.
    pub dot: Dot,
    /// The catalog changes on which the proposal is based.
    #[serde(with = "crate::vector")]
    pub basis: VersionVector,
    /// The stream's running hash before this change.
    pub hash_before: [u8; 16],
    /// The sealed change.
    pub change: Vec<u8>,
}

/// The content of a log entry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RaftCommand {
    /// A new leader's first entry.
    Noop,
    /// A catalog change.
    Change(Proposal),
    /// Adds, changes or removes a seat.
    Seat(VoterId, Option<Seat>),
}

/// A log entry. Its position implies its index.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RaftEntry {
    /// The term in which the entry was appended.
    pub term: u64,
    /// The command to apply.
    pub command: RaftCommand,
}

/// The result of all entries up to an index.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RaftSnapshot {
    /// The group.
    pub group: GroupId,
    /// The index of the last entry.
    pub index: u64,
    /// The term of the last entry.
    pub term: u64,
    /// Voters and learners.
    pub seats: BTreeMap<VoterId, Seat>,
    /// All agreed catalog changes, including those from before the founding.
    #[serde(with = "crate::vector")]
    pub frontier: VersionVector,
    /// The number of changes that this group has agreed on.
    pub changes: u64,
    /// The most recent agreed changes, oldest first.
    pub recent: Vec<Proposal>,
}

/// A node's durable state within one group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RaftLog {
    /// The node's voter id.
    pub id: VoterId,
    /// The node's vote in the current term.
    pub vote: Option<VoterId>,
    /// The applied entries.
    pub snapshot: RaftSnapshot,
    /// The entries after the snapshot.
    pub entries: Vec<RaftEntry>,
}

/// Everything that a node keeps on disk.
#[derive(Clone, Debug, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct VoterState {
    /// Increases with every write, so that peers can detect a stale copy.
    pub revision: u64,
    /// The highest term seen, in any group.
    pub term: u64,
    /// `None` until the node joins a group, and after it retires its id.
    pub log: Option<RaftLog>,
}

impl Proposal {
    pub(crate) fn is_valid(&self) -> bool {
        self.change.len() <= CHANGE_BYTES_MAX
            && self.basis.get(&self.dot.replica).checked_add(1) == Some(self.dot.seq)
    }
}

/// True if the terms ascend from `first` to at most `last`, and all proposals are valid.
pub(crate) fn are_valid(entries: &[RaftEntry], first: u64, last: u64) -> bool {
    let terms = entries.iter().map(|entry| entry.term);
    let is_invalid =
        |entry: &RaftEntry| matches!(&entry.command, RaftCommand::Change(it) if !it.is_valid());
    [1, first].into_iter().chain(terms).chain([last]).is_sorted() && !entries.iter().any(is_invalid)
}

impl RaftSnapshot {
    /// Returns the seats that vote.
    pub fn voters(&self) -> impl Iterator<Item = (VoterId, RegionId)> + '_ {
        let voters = self.seats.iter().filter(|(_, seat)| seat.role == Role::Voter);
        voters.map(|(id, seat)| (*id, seat.region))
    }

    pub(crate) fn is_voter(&self, id: VoterId) -> bool {
        self.seats.get(&id).is_some_and(|seat| seat.role == Role::Voter)
    }

    /// Returns a copy without the recent changes.
    pub(crate) fn summary(&self) -> Self {
        let seats = self.seats.clone();
        let frontier = self.frontier.clone();
        Self { seats, frontier, recent: Vec::new(), ..*self }
    }

    /// Applies a committed proposal, unless another change came first.
    pub(crate) fn apply_proposal(&mut self, proposal: Proposal) {
        if !proposal.basis.descends(&self.frontier) {
            return;
        }
        self.frontier.clone_from(&proposal.basis);
        self.frontier.learn(proposal.dot);
        self.changes += 1;
        self.recent.push(proposal);
        let bytes = |recent: &[Proposal]| recent.iter().map(|it| it.change.len()).sum::<usize>();
        while self.recent.len() > RECENT_CHANGES_MAX
            || self.recent.len() > 1 && bytes(&self.recent) > RECENT_BYTES_MAX
        {
            self.recent.remove(0);
        }
    }

    /// Applies a seat change. Returns false if it would leave no voter or too many seats.
    pub(crate) fn apply_seat(&mut self, id: VoterId, seat: Option<Seat>) -> bool {
        let leaves_a_voter = seat.is_some_and(|seat| seat.role == Role::Voter)
            || self.voters().any(|(voter, _)| voter != id);
        let has_capacity = self.seats.len() < REGIONS_MAX || self.seats.contains_key(&id);
        if !(leaves_a_voter && has_capacity) {
            return false;
        }
        match seat {
            Some(seat) => self.seats.insert(id, seat),
            None => self.seats.remove(&id),
        };
        true
    }

    /// True if a node in `term` can hold this snapshot.
    pub(crate) fn is_valid(&self, term: u64) -> bool {
        is_in_range(term, self.index)
            && [1, self.group.term, self.term, term].is_sorted()
            && self.changes < self.index
            && self.voters().next().is_some()
            && self.seats.len() <= REGIONS_MAX
            && self.recent.len() <= RECENT_CHANGES_MAX
            && self.recent.iter().all(Proposal::is_valid)
    }
}

impl VoterState {
    /// True if a node can start from this state.
    pub fn is_valid(&self) -> bool {
        is_in_range(self.term, self.revision)
            && self.log.as_ref().is_none_or(|RaftLog { snapshot, entries, .. }| {
                snapshot.is_valid(self.term) && are_valid(entries, snapshot.term, self.term)
            })
    }
}
