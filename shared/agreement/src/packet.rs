//! The packets that nodes exchange. Any of them may be lost, repeated or late.
//!
//! These types are encoded as they stand: fields keep their order, and new variants go to the end.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use tombolo_causality::{RegionId, ReplicaId, VersionVector};

use crate::limits::{PACKET_MESSAGES_MAX, REGIONS_MAX, is_in_range};
use crate::state::{Entry, GroupId, Proposal, Snapshot, VoterId, are_valid};

/// One node's words to another. A third region may pass them on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Packet {
    /// The origin.
    pub from: Sender,
    /// The destination.
    pub to: RegionId,
    /// The destination's process, if that has started from an old copy of its record.
    pub outdated: Option<u64>,
    /// The sender's group, to which messages and proposal belong.
    pub group: Option<GroupId>,
    /// The sender's situation: sent when it changes, and with every heartbeat.
    pub report: Option<Report>,
    /// Raft's messages.
    pub messages: Vec<Message>,
    /// A change for the leader to append.
    pub proposal: Option<Proposal>,
}

/// The origin of a packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sender {
    /// Its region.
    pub region: RegionId,
    /// Its voter.
    pub id: VoterId,
    /// The random name of its process.
    pub process: u64,
    /// Rises with each packet of that process.
    pub sequence: u64,
    /// The revision of the record from which that process started.
    pub first_revision: u64,
    /// The revision that is durable now.
    pub revision: u64,
}

/// A node's situation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Report {
    /// The highest term it has seen.
    pub term: u64,
    /// Its applied state, without the recent changes.
    pub snapshot: Option<Snapshot>,
    /// The stream that names changes while it leads. A witness has none.
    pub stream: Option<ReplicaId>,
    /// The catalog changes that it shows.
    #[serde(with = "crate::vector")]
    pub catalog: VersionVector,
    /// A digest of its catalog.
    pub digest: u64,
    /// Whether it takes writes, and shows every agreed change that it can apply.
    pub is_settled: bool,
    /// The regions to which it can pass packets on.
    pub connected: BTreeSet<RegionId>,
    /// The regions that an operator has declared lost there.
    pub lost: BTreeSet<RegionId>,
}

/// A Raft message. The fields are those of the `raft` crate.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Message {
    /// Its kind.
    pub kind: MessageKind,
    /// The voter that it is meant for.
    pub to: VoterId,
    /// The sender's term.
    pub term: u64,
    /// A place in the log.
    pub index: u64,
    /// The term at that place.
    pub log_term: u64,
    /// The commit index.
    pub commit: u64,
    /// The term at the commit index.
    pub commit_term: u64,
    /// A refusal, with the index to try next.
    pub rejected: Option<u64>,
    /// Names a read, or marks a transfer of leadership.
    pub context: Vec<u8>,
}

/// The kinds of Raft messages that cross the network.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MessageKind {
    /// The entries after the message's index.
    Append(Vec<Entry>),
    /// Its answer.
    Appended,
    /// Asks whether an election could be won.
    PreVote,
    /// Its answer.
    PreVoted,
    /// Asks for a vote.
    Vote,
    /// Its answer.
    Voted,
    /// The leader is alive.
    Heartbeat,
    /// Its answer.
    Heard,
    /// Replaces a log that is too far behind.
    Snapshot(Box<Snapshot>),
    /// Hands leadership on.
    TimeoutNow,
    /// Asks for a confirmed commit index.
    ReadIndex,
    /// Its answer.
    ReadIndexed,
}

/// The context of a read: three numbers.
pub(crate) const CONTEXT_BYTES: usize = 24;

impl Packet {
    /// Whether a node may be given it. Raft panics on some messages that no peer would send.
    pub fn is_valid(&self) -> bool {
        self.messages.len() <= PACKET_MESSAGES_MAX
            && self.messages.iter().all(|message| message.is_valid(self.group))
            && self.report.as_ref().is_none_or(Report::is_valid)
            && self.proposal.as_ref().is_none_or(Proposal::is_valid)
    }
}

impl Report {
    fn is_valid(&self) -> bool {
        is_in_range(self.term, 0)
            && self.connected.len().max(self.lost.len()) <= REGIONS_MAX
            && self.snapshot.as_ref().is_none_or(|snapshot| snapshot.is_valid(self.term))
    }
}

impl Message {
    fn is_valid(&self, group: Option<GroupId>) -> bool {
        let index = self.index.max(self.commit).max(self.rejected.unwrap_or_default());
        let has_valid_content = match &self.kind {
            MessageKind::Append(entries) => are_valid(entries, self.log_term, self.term),
            MessageKind::Snapshot(it) => it.is_valid(self.term) && Some(it.group) == group,
            _ => true,
        };
        has_valid_content
            && is_in_range(self.term, index)
            && (self.term == 0) == (self.kind == MessageKind::ReadIndex)
            && self.context.len() <= CONTEXT_BYTES
    }
}
