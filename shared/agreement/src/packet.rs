//! Nodes exchange packets, which may be lost, duplicated or delayed.
//!
//! These types define the wire format: keep the field order, and add new variants at the end.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use tombolo_causality::{RegionId, ReplicaId, VersionVector};

use crate::limits::{PACKET_MESSAGES_MAX, REGIONS_MAX, is_in_range};
use crate::state::{GroupId, Proposal, RaftEntry, RaftSnapshot, VoterId, are_valid};

/// A packet from one node to another. A third region may relay it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Packet {
    /// The origin.
    pub from: PacketOrigin,
    /// The destination.
    pub to: RegionId,
    /// The destination's process, if it started from a stale copy of its state.
    pub outdated: Option<u64>,
    /// The sender's group, to which the messages and the proposal belong.
    pub group: Option<GroupId>,
    /// The sender's state, sent when it changes and with every heartbeat.
    pub report: Option<NodeReport>,
    /// Raft's messages.
    pub messages: Vec<Message>,
    /// A change for the leader to append.
    pub proposal: Option<Proposal>,
}

/// The origin of a packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PacketOrigin {
    /// The sender's region.
    pub region: RegionId,
    /// The sender's voter id.
    pub id: VoterId,
    /// The random id of the sending process.
    pub process: u64,
    /// The packet's sequence number within that process.
    pub sequence: u64,
    /// The revision of the state from which that process started.
    pub first_revision: u64,
    /// The latest durable revision.
    pub revision: u64,
}

/// The state that a node reports to its peers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeReport {
    /// The highest term seen.
    pub term: u64,
    /// The applied state, without the recent changes.
    pub snapshot: Option<RaftSnapshot>,
    /// The stream that issues dots while the node leads. `None` for a witness.
    pub stream: Option<ReplicaId>,
    /// The applied catalog changes.
    #[serde(with = "crate::vector")]
    pub catalog: VersionVector,
    /// A digest of the catalog.
    pub digest: u64,
    /// True if the region accepts writes and has applied every agreed change that it can.
    pub is_up_to_date: bool,
    /// The regions to which the node can relay packets.
    pub connected: BTreeSet<RegionId>,
    /// The regions that an operator has declared lost at this node.
    pub lost: BTreeSet<RegionId>,
}

/// A Raft message. The fields are those of the `raft` crate.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Message {
    /// The message type.
    pub kind: MessageKind,
    /// The recipient.
    pub to: VoterId,
    /// The sender's term.
    pub term: u64,
    /// A log index.
    pub index: u64,
    /// The term at that index.
    pub log_term: u64,
    /// The commit index.
    pub commit: u64,
    /// The term at the commit index.
    pub commit_term: u64,
    /// The index to try next, if this is a rejection.
    pub rejected: Option<u64>,
    /// Identifies a read, or marks a leadership transfer.
    pub context: Vec<u8>,
}

/// The kinds of Raft messages that cross the network.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MessageKind {
    /// The entries after the message's index.
    Append(Vec<RaftEntry>),
    /// The response to an append.
    AppendResponse,
    /// Asks whether an election could be won.
    PreVote,
    /// The response to a pre-vote request.
    PreVoteResponse,
    /// Requests a vote.
    Vote,
    /// The response to a vote request.
    VoteResponse,
    /// The leader is alive.
    Heartbeat,
    /// The response to a heartbeat.
    HeartbeatResponse,
    /// Replaces a log that is too far behind.
    Snapshot(Box<RaftSnapshot>),
    /// Transfers leadership.
    TimeoutNow,
    /// Requests a confirmed commit index.
    ReadIndex,
    /// The response to a read index request.
    ReadIndexResponse,
}

/// The size of a read's context: three numbers.
pub(crate) const CONTEXT_BYTES: usize = 24;

impl Packet {
    /// True if a node can safely receive the packet. Raft panics on some messages that no peer would send.
    pub fn is_valid(&self) -> bool {
        self.messages.len() <= PACKET_MESSAGES_MAX
            && self.messages.iter().all(|message| message.is_valid(self.group))
            && self.report.as_ref().is_none_or(NodeReport::is_valid)
            && self.proposal.as_ref().is_none_or(Proposal::is_valid)
    }
}

impl NodeReport {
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
