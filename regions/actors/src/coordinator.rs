//! The coordinator takes one request to where its table's strategy and its read level want it.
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
use crate::forwarding::{ForwardReply, ForwardRequest};
use crate::leader::Answer;
use crate::region::{MayWait, Region};

/// The guarantees that a request asks for. The table decides those that it leaves open.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Guarantees {
    /// The read level.
    pub consistency: Option<Consistency>,
    /// The bound on staleness.
    pub staleness_ms_max: Option<u64>,
    /// The regions that a read asks.
    pub r: Option<usize>,
    /// The regions that must hold a write.
    pub w: Option<usize>,
    /// Whether a condition must hold for the whole cluster.
    pub is_global: bool,
    /// The wait for the session's changes, and for a region that cannot be reached.
    pub wait: Duration,
    /// The wait for the answers of other regions.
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

/// The client of a request, and all that its answer must tell it, also after a failure.
#[derive(Clone, Debug)]
pub struct Client {
    /// Whether another region has forwarded the request.
    pub hop: Hop,
    /// Its writes and reads, this request included as it goes on.
    pub session: Session,
    /// The streams of which the session has let go, and where they end.
    pub lost: BTreeMap<ReplicaId, u64>,
    /// Whether conditions were decided for the whole cluster.
    pub is_decided_globally: bool,
    /// The quorums of the request, if they do not overlap.
    pub weak_quorum: Option<Quorum>,
}

impl Client {
    /// A client with `session`.
    pub fn new(hop: Hop, session: Session) -> Self {
        Self { hop, session, lost: BTreeMap::new(), is_decided_globally: false, weak_quorum: None }
    }
}

/// The place where a request was answered.
#[derive(Debug)]
pub enum Served<T> {
    /// This region has the result.
    Here(T),
    /// The caller passes this reply on as it is.
    Elsewhere(ForwardReply),
}

/// A write that has its guarantees.
#[derive(Debug)]
pub struct Written {
    /// The leader's answer.
    pub answer: Answer,
    /// The regions that hold it, if that may be more than this one.
    pub holders: Option<Vec<RegionId>>,
}

/// See the module.
#[derive(Debug)]
pub struct Coordinator<'a, F> {
    region: &'a Region,
    client: &'a mut Client,
    asked: Guarantees,
    to_forward: F,
}

impl<'a, F: Fn(Duration) -> ForwardRequest> Coordinator<'a, F> {
    /// The coordinator of one request. `to_forward` packs the request for a peer, with a timeout.
    pub fn new(
        region: &'a Region,
        client: &'a mut Client,
        asked: Guarantees,
        to_forward: F,
    ) -> Self {
        Self { region, client, asked, to_forward }
    }

    fn members(&self) -> usize {
        self.region.members().members().len()
    }

    fn may_wait(&self) -> Result<MayWait, RequestError> {
        Ok(self.region.may_wait().ok_or(RouteError::Overloaded)?)
    }
}
