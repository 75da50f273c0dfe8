//! What clients ask of a region, and what they are told.

use tombolo_causality::{Dot, RegionId, Session, VersionVector};
use tombolo_datatypes::{Operation, Verdict};
use tombolo_replication::idempotency::NamedRequest;
use tombolo_replication::leader::{Condition, Refusal, TableCommand};
use tombolo_replication::read_router::Hop;
use tombolo_replication::{Consistency, Key, MemberCommand, Takeover};

/// Something that one region orders for all.
#[derive(Clone, Debug)]
pub(crate) enum Order {
    /// To define a table, or to drop one.
    Table(TableCommand),
    /// To move the home of a table.
    Home { table: &'static str, to: RegionId, takeover: Takeover },
    /// To add a member, or to remove one.
    Member(MemberCommand),
}

/// One request of one client.
#[derive(Clone, Debug)]
pub(crate) struct Request {
    pub(crate) client: usize,
    /// Counts the client's requests, retries included.
    pub(crate) number: u64,
    pub(crate) session: Session,
    pub(crate) consistency: Consistency,
    pub(crate) wait_ms: u64,
    pub(crate) hop: Hop,
    pub(crate) what: What,
}

/// What is asked.
#[derive(Clone, Debug)]
pub(crate) enum What {
    /// An item's value.
    Read { table: &'static str, key: Key },
    /// To write an item.
    Write {
        table: &'static str,
        key: Key,
        operation: Operation,
        condition: Option<Condition>,
        named: Option<NamedRequest>,
        /// Whether the condition must hold for the whole cluster.
        is_global: bool,
    },
    /// To settle the first open conflict of an item, or to undo that of the first settled one, where
    /// there is one.
    Settle { table: &'static str, key: Key, verdict: Verdict },
    /// Something that one region orders for all.
    Order(Order),
}

/// What is told.
#[derive(Clone, Debug)]
pub(crate) enum Reply {
    /// The item's value, or none.
    Read {
        /// The item's version.
        context: VersionVector,
        /// Its value, of siblings all.
        shown: Vec<String>,
        /// The region that answers.
        by: RegionId,
        /// What the region showed; for whoever checks, and not for the client.
        vector: VersionVector,
    },
    /// It is done.
    Wrote { dot: Dot, context: VersionVector, shown: Option<Vec<String>>, repeated: bool },
    /// It is ordered, and all have it.
    Ordered,
    /// It is ordered, and not yet known to have arrived everywhere.
    Pending,
    /// It is not done, and will not be.
    Refused(Refusal),
    /// There is nothing to settle.
    NothingToSettle,
    /// This region is behind, and so is everybody who can be asked.
    Stale,
    /// This region catches up by state.
    CatchingUp,
    /// No room on the disk.
    StorageFull,
    /// Too much at once.
    Overloaded,
    /// There is no such table here yet.
    NoSuchTable,
    /// The region was removed.
    NotAMember,
    /// The home or a quorum cannot be reached, for this reason. Nothing was done.
    Unavailable(#[expect(dead_code, reason = "the history prints it")] String),
    /// Nobody listens.
    Unreachable,
    /// It may be done, now or later, or not at all.
    Unknown,
}
