//! The coordinator routes one request according to its table's strategy and its read level.
//!
//! ```text
//! multi_leader     session ─▶ write ─▶ w regions
//! quorum           session ─▶ read N − W + 1 ─▶ write ─▶ W regions
//! leader_follower  home ─▶ session ─▶ write ─▶ followers of this epoch
//! ```
//!
//! It knows no HTTP, so REST and the simulated clients share it. Futures that wait for other regions are
//! boxed, so that a local request does not carry their state.

mod claim;
mod forwarding;
mod home;
mod read;
mod session;
mod write;

use std::collections::BTreeMap;
use std::time::Duration;

use tombolo_causality::{RegionId, ReplicaId, Session};
use tombolo_replication::read_router::Hop;
use tombolo_replication::{Consistency, Quorum};

use crate::error::{RequestError, RouteError};
use crate::leader::WriteAnswer;
use crate::peers::forwarding::{ForwardReply, ForwardRequest};
use crate::region::{Region, WaitPermit};

/// The guarantees that a request asks for. The table supplies the defaults.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Guarantees {
    /// The read level.
    pub consistency: Option<Consistency>,
    /// The bound on staleness.
    pub staleness_ms_max: Option<u64>,
    /// The number of regions that a read consults.
    pub r: Option<usize>,
    /// The number of regions that must hold a write.
    pub w: Option<usize>,
    /// True if a condition must hold for the whole cluster.
    pub is_global: bool,
    /// The time to wait for the session's changes, or for an unreachable region.
    pub wait: Duration,
    /// The time to wait for answers from other regions.
    pub timeout: Duration,
}

impl Default for Guarantees {
    fn default() -> Self {
        Self {
            consistency: None,
            staleness_ms_max: None,
            r: None,
            w: None,
            is_global: false,
            wait: Duration::from_secs(1),
            timeout: Duration::from_secs(5),
        }
    }
}

/// The client's state during a request. The response reports it, even after a failure.
#[derive(Clone, Debug)]
pub struct ClientContext {
    /// The request's origin: the client itself, or a forwarding region.
    pub hop: Hop,
    /// The client's writes and reads, updated as the request proceeds.
    pub session: Session,
    /// The streams whose lost changes the session has dropped, each with its last remaining sequence.
    pub lost: BTreeMap<ReplicaId, u64>,
    /// True if conditions were decided for the whole cluster.
    pub is_decided_globally: bool,
    /// The quorums of the request, if they do not overlap.
    pub weak_quorum: Option<Quorum>,
}

impl ClientContext {
    /// Creates the context for a client with `session`.
    pub fn new(hop: Hop, session: Session) -> Self {
        Self { hop, session, lost: BTreeMap::new(), is_decided_globally: false, weak_quorum: None }
    }
}

/// A local result, or the reply of another region.
#[derive(Debug)]
pub enum Served<T> {
    /// This region has the result.
    Here(T),
    /// The caller passes this reply on unchanged.
    Elsewhere(ForwardReply),
}

/// A write that has met its guarantees.
#[derive(Debug)]
pub struct ConfirmedWrite {
    /// The leader's answer.
    pub answer: WriteAnswer,
    /// The regions that hold the write, if others than this one may.
    pub holders: Option<Vec<RegionId>>,
}

/// The coordinator of one read or write.
#[derive(Debug)]
pub struct Coordinator<'a, F> {
    region: &'a Region,
    client: &'a mut ClientContext,
    guarantees: Guarantees,
    to_forward: F,
}

impl<'a, F: Fn(Duration) -> ForwardRequest> Coordinator<'a, F> {
    /// Creates a coordinator. `to_forward` packs the request for a peer, with a timeout.
    pub fn new(
        region: &'a Region,
        client: &'a mut ClientContext,
        guarantees: Guarantees,
        to_forward: F,
    ) -> Self {
        Self { region, client, guarantees, to_forward }
    }

    fn members(&self) -> usize {
        self.region.members().members().len()
    }

    fn wait_permit(&self) -> Result<WaitPermit, RequestError> {
        Ok(self.region.wait_permit().ok_or(RouteError::Overloaded)?)
    }
}
