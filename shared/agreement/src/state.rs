//! The replicated state, its log, and a voter's durable record.
//!
//! These types are encoded as they stand: fields keep their order, and new variants go to the end.

use core::num::NonZeroU64;
use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tombolo_causality::{Dot, RegionId, VersionVector};

use crate::limits::{
    CHANGE_BYTES_MAX, RECENT_BYTES_MAX, RECENT_CHANGES_MAX, REGIONS_MAX, is_in_range,
};

/// A voter's random name. It lasts as long as the memory of its votes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct VoterId(pub NonZeroU64);

/// One founding of the group. A later one supersedes an earlier one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct GroupId {
    /// Above every term that the founder knew of.
    pub term: u64,
    /// The founder.
    pub founder: VoterId,
}

/// Whether a seat counts towards a majority.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Role {
    /// It follows the log.
    Learner,
    /// It also votes.
    Voter,
}

/// A region's place in the group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Seat {
    /// The region.
    pub region: RegionId,
    /// The change that added it, unless it is a founding member or a witness.
    pub since: Option<Dot>,
    /// Its role.
    pub role: Role,
}

/// A catalog change. It counts only if it was decided on all changes agreed before it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Proposal {
    /// The random name of the call, by which the proposer recognizes it.
    pub call: u64,
    /// The change's name, in the leader's stream of agreed changes.
    pub dot: Dot,
    /// The catalog changes on which it was decided.
    #[serde(with = "crate::vector")]
    pub basis: VersionVector,
    /// The running hash of the stream before it.
    pub hash_before: [u8; 16],
    /// The sealed change.
    pub change: Vec<u8>,
}

/// The content of a log entry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    /// A new leader's first entry.
    Nothing,
    /// A catalog change.
    Change(Proposal),
    /// Gives, changes or takes away a seat.
    Seat(VoterId, Option<Seat>),
}

/// A log entry. Its index follows from its place.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// The term in which it was appended.
    pub term: u64,
    /// Its content.
    pub command: Command,
}

/// The result of all entries up to an index.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Snapshot {
    /// The group.
    pub group: GroupId,
    /// The index of the last entry.
    pub index: u64,
    /// Its term.
    pub term: u64,
    /// Voters and learners.
    pub seats: BTreeMap<VoterId, Seat>,
    /// All agreed catalog changes, including those from before the founding.
    #[serde(with = "crate::vector")]
    pub frontier: VersionVector,
    /// How many changes this group has agreed on.
    pub changes: u64,
    /// The latest of them, oldest first.
    pub recent: Vec<Proposal>,
}

/// A node's part in a group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Log {
    /// Its name.
    pub id: VoterId,
    /// Its vote in the present term.
    pub vote: Option<VoterId>,
    /// The applied entries.
    pub snapshot: Snapshot,
    /// The entries after them.
    pub entries: Vec<Entry>,
}

/// All that a node keeps on disk.
#[derive(Clone, Debug, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Stored {
    /// Rises with every write, so that peers recognize an old copy.
    pub revision: u64,
    /// The highest term seen, in any group.
    pub term: u64,
    /// Nothing before it has joined a group, and after its id was retired.
    pub log: Option<Log>,
}

impl Proposal {
    pub(crate) fn is_valid(&self) -> bool {
        self.change.len() <= CHANGE_BYTES_MAX
            && self.basis.get(&self.dot.replica).checked_add(1) == Some(self.dot.seq)
    }
}

/// Whether terms rise from `first` to at most `last`, and all proposals are valid.
pub(crate) fn are_valid(entries: &[Entry], first: u64, last: u64) -> bool {
    let terms = entries.iter().map(|entry| entry.term);
    let is_invalid =
        |entry: &Entry| matches!(&entry.command, Command::Change(it) if !it.is_valid());
    [1, first].into_iter().chain(terms).chain([last]).is_sorted() && !entries.iter().any(is_invalid)
}

impl Snapshot {
    /// The seats that vote.
    pub fn voters(&self) -> impl Iterator<Item = (VoterId, RegionId)> + '_ {
        let voters = self.seats.iter().filter(|(_, seat)| seat.role == Role::Voter);
        voters.map(|(id, seat)| (*id, seat.region))
    }

    pub(crate) fn is_voter(&self, id: VoterId) -> bool {
        self.seats.get(&id).is_some_and(|seat| seat.role == Role::Voter)
    }

    /// The same without the recent changes.
    pub(crate) fn summary(&self) -> Self {
        let (seats, frontier) = (self.seats.clone(), self.frontier.clone());
        Self { seats, frontier, recent: Vec::new(), ..*self }
    }

    /// Applies a committed proposal, unless another change came first.
    pub(crate) fn agree(&mut self, proposal: Proposal) {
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

    /// Applies a change of seats. Refuses one that leaves no voter or too many seats.
    pub(crate) fn reseat(&mut self, id: VoterId, seat: Option<Seat>) -> bool {
        let leaves_a_voter = seat.is_some_and(|seat| seat.role == Role::Voter)
            || self.voters().any(|(voter, _)| voter != id);
        let has_room = self.seats.len() < REGIONS_MAX || self.seats.contains_key(&id);
        if !(leaves_a_voter && has_room) {
            return false;
        }
        match seat {
            Some(seat) => self.seats.insert(id, seat),
            None => self.seats.remove(&id),
        };
        true
    }

    /// Whether a node in `term` can hold it.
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

impl Stored {
    /// Whether a node can start from it.
    pub fn is_valid(&self) -> bool {
        is_in_range(self.term, self.revision)
            && self.log.as_ref().is_none_or(|Log { snapshot, entries, .. }| {
                snapshot.is_valid(self.term) && are_valid(entries, snapshot.term, self.term)
            })
    }
}
