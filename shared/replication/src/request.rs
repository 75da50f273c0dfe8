//! Clients of every protocol make these requests on items, and get these responses.
//!
//! They are plain data, so one region can forward a request to another and pass its response on.

mod code;
mod failure;
mod item;

use core::time::Duration;
use std::sync::Arc;

use tombolo_causality::{Dot, RegionId, VersionVector};
pub use tombolo_datatypes::Bounds;
use tombolo_datatypes::Operation;

pub use self::code::{CodeExplanation, ErrorCode};
pub use self::failure::{Failure, RequestOutcome, Shortfall};
pub use self::item::{CostlyFilter, Item, ItemValue, Returns, WrittenItem};
use crate::idempotency::RequestIdentity;
use crate::leader::Condition;
use crate::{Consistency, Key, SpanContext};

/// The most entries of a transaction, a batch or a read.
pub const ENTRIES_MAX: usize = 1_000;

/// The result of one entry of a batch.
pub type EntryResult = Result<WrittenItem, Failure>;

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

/// An operation on one item of a named table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ItemWrite {
    /// The table's name.
    pub table: String,
    /// The item's key.
    pub key: Key,
    /// The operation.
    pub operation: Operation,
    /// The precondition, if any.
    pub condition: Option<Condition>,
    /// The item's lifetime.
    pub ttl: Ttl,
}

/// The lifetime that a write gives its item.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Ttl {
    /// A put, and a write that creates the item, take the table's default. Other writes keep the deadline.
    #[default]
    Unnamed,
    /// The item expires after this many ms.
    After(u64),
    /// The item expires at this time, in ms since 1970. A forwarded write carries it as it is, so that neither
    /// the delay nor the clocks shift it.
    At(u64),
    /// The item does not expire.
    Never,
}

impl Ttl {
    /// The longest lifetime: 100 years.
    pub const MS_MAX: u64 = 36_525 * 86_400_000;
}

/// The options that apply to all items of a write.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct WriteOptions {
    /// The guarantees.
    pub guarantees: Guarantees,
    /// The identity of an idempotent request, which is executed only once.
    pub identity: Option<RequestIdentity>,
    /// The content of the response.
    pub returns: Returns,
    /// The span of a traced request.
    pub span: Option<SpanContext>,
}

/// The result of reading one item.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Found {
    /// The item. It has no value if it is deleted or was never written.
    pub item: Item,
    /// The changes that the answering region had applied.
    pub applied: Arc<VersionVector>,
}

/// A write that has met its guarantees.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Written {
    /// The change. A transaction of checks alone makes none.
    pub dot: Option<Dot>,
    /// The items, in the order of the request.
    pub items: Vec<WrittenItem>,
    /// The regions that hold the change, if others than the answering region may.
    pub holders: Option<Vec<RegionId>>,
    /// True if an earlier request with the same idempotency key made the change.
    pub is_repeated: bool,
}
