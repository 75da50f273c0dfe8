//! Simulated clients and regions exchange these requests and replies.

use core::fmt;
use std::sync::Arc;

use futures_util::future::LocalBoxFuture;
use tombolo_causality::{Dot, RegionId, Session, VersionVector};
use tombolo_datatypes::SettleAction;
use tombolo_replication::idempotency::IdempotentRequest;
use tombolo_replication::leader::TableCommand;
use tombolo_replication::request::{ErrorCode, ItemWrite, Returns};
use tombolo_replication::{Consistency, FunctionName, Key, MemberCommand, Takeover};

use crate::api::SimulatedApi;

/// A command that is sequenced for the whole cluster.
#[derive(Clone, Debug)]
pub(crate) enum ClusterCommand {
    /// Defines, changes or drops a table.
    Table(TableCommand),
    /// Installs a function with this source.
    Install(FunctionName, &'static str),
    /// Moves the home of a table.
    Home { table: &'static str, to: RegionId, takeover: Takeover },
    /// Adds or removes a member.
    Member(MemberCommand),
}

#[derive(Clone, Debug)]
pub(crate) struct Request {
    pub(crate) client: usize,
    /// Counts the client's requests, retries included.
    pub(crate) number: u64,
    pub(crate) session: Session,
    pub(crate) consistency: Consistency,
    pub(crate) wait_ms: u64,
    pub(crate) kind: ClientOperation,
}

#[derive(Clone, Debug)]
pub(crate) enum ClientOperation {
    /// Reads an item.
    Read { table: &'static str, key: Key },
    /// Writes items as one change.
    Write {
        writes: Vec<ItemWrite>,
        returns: Returns,
        named: Option<IdempotentRequest>,
        /// True if the condition must hold for the whole cluster.
        is_global: bool,
    },
    /// Settles an item's first open conflict, or undoes its first settled one, if any.
    Settle { table: &'static str, key: Key, verdict: SettleAction },
    /// Runs a cluster command.
    ClusterCommand(ClusterCommand),
    /// Runs calls that report their own results.
    Task(RegionTask),
}

/// Work in a region's process, which ends with that process.
#[derive(Clone)]
pub(crate) struct RegionTask(
    pub(crate) Arc<dyn Fn(Arc<SimulatedApi>) -> LocalBoxFuture<'static, ()> + Send + Sync>,
);

impl fmt::Debug for RegionTask {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("calls of the application")
    }
}

#[derive(Clone, Debug)]
pub(crate) enum SimulatedReply {
    /// The item's value, or none.
    Read {
        /// The item's version.
        context: VersionVector,
        /// The value, or all siblings.
        shown: Vec<String>,
        /// The region that answers.
        by: RegionId,
        /// The region's applied vector. Only the checks use it.
        vector: VersionVector,
        /// The session after the read.
        session: Session,
    },
    /// The write was applied.
    Wrote {
        dot: Dot,
        /// The versions of all its items, joined.
        context: VersionVector,
        /// For each item, the value or the siblings that the write left, if they were returned.
        shown: Vec<Option<Vec<String>>>,
        repeated: bool,
        /// The session after the write.
        session: Session,
    },
    /// The command was sequenced and all regions have it.
    Ordered,
    /// The command was sequenced, but not all regions have confirmed it, or its answer warns.
    Pending,
    /// The request was refused and never takes effect.
    Refused(ErrorCode),
    /// The task has ended.
    Ran,
    /// There is nothing to settle.
    NothingToSettle,
    /// This region and all reachable peers are behind the session.
    Stale,
    /// This region is in a state transfer.
    CatchingUp,
    /// The disk is full.
    StorageFull,
    /// The region is overloaded.
    Overloaded,
    /// There is no such table here yet.
    NoSuchTable,
    /// The region was removed.
    NotAMember,
    /// The home or a quorum cannot be reached, for this reason. Nothing was done.
    Unavailable(#[expect(dead_code, reason = "the history prints it")] String),
    /// The region cannot be reached.
    Unreachable,
    /// The request may take effect at any time, or never.
    Unknown,
}
