//! A majority of regions agrees on one order of catalog changes.
//!
//! ```text
//!  tick, packet, proposal, read, facts ─▶ Node ─▶ NodeStep::Persist ─ fdatasync ─▶ Node::synced
//!                                           └───▶ NodeStep::Proceed: packets, status
//! ```
//!
//! Raft (Ongaro and Ousterhout, 2014) elects the leader and orders the entries. This crate founds the group,
//! matches its voters to the members, routes around cut links, and retires voters that have lost their state.
//! It treats changes as opaque. Messages are mapped field by field, so no outside byte reaches the `raft`
//! crate's protobuf parser.

mod group;
mod limits;
mod node;
mod packet;
mod split;
mod state;
mod status;
mod vector;

pub use limits::{CHANGE_BYTES_MAX, PACKET_BYTES_MAX, REGIONS_MAX};
pub use node::{NodeStep, Options, RaftParticipant, RegionFacts};
pub use packet::{Message, MessageKind, NodeReport, Packet, PacketOrigin};
pub use state::{
    GroupId, Proposal, RaftCommand, RaftEntry, RaftLog, RaftSnapshot, Role, Seat, VoterId,
    VoterState,
};
pub use status::{ConfirmedRead, Leadership, Status};

/// A broken invariant. The region must stop.
#[derive(Debug, thiserror::Error)]
pub enum AgreementError {
    /// Raft rejected a configuration.
    #[error("Raft failed: {0}")]
    Raft(#[from] raft::Error),
    /// This process cannot decode an entry or snapshot that it encoded.
    #[error("corrupt Raft log: {0}")]
    Encoding(#[from] postcard::Error),
}
