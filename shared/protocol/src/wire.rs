//! These structures define version 1 of each format, apart from the items of a change.
//!
//! The golden vectors freeze their shape, so a new shape needs a new version.

use serde::{Deserialize, Serialize, Serializer};
use tombolo_causality::{Dot, RegionId, ReplicaId};
use tombolo_replication::{RunningHash, StreamPosition};

use crate::definition::TableV1;
use crate::frame::Purpose;
use crate::replica_table::WireDot;
use crate::vector::VectorV1;

/// Serializes a slice at once instead of byte by byte. The encoding is the same.
pub(crate) fn raw<S: Serializer>(bytes: &&[u8], to: S) -> Result<S::Ok, S::Error> {
    to.serialize_bytes(bytes)
}

/// A stamp: below 2^64 in version 1, and with an epoch in the upper bits in version 2.
pub(crate) type WireStamp = u128;

pub(crate) mod body_kind {
    pub(crate) const ITEMS: u8 = 1;
    pub(crate) const DEFINE: u8 = 2;
    pub(crate) const DROP: u8 = 3;
    pub(crate) const STUB: u8 = 4;
    pub(crate) const ALTER: u8 = 5;
    pub(crate) const REDEFINE: u8 = 6;
    pub(crate) const REDEFINE_MANY: u8 = 7;
    pub(crate) const MEMBERS: u8 = 10;
    pub(crate) const COLLECT: u8 = 11;
    pub(crate) const UPGRADE: u8 = 12;
    pub(crate) const MEMBERS_V2: u8 = 13;
    pub(crate) const COLLECT_EXPIRED: u8 = 14;
    pub(crate) const ANNOUNCE: u8 = 15;
    pub(crate) const INSTALL: u8 = 16;
    pub(crate) const DELETE_FUNCTION: u8 = 17;
    pub(crate) const SPACES: u8 = 18;
    pub(crate) const TENTATIVE_ITEMS: u8 = 20;
    pub(crate) const START: u8 = 21;
    pub(crate) const LOSS: u8 = 22;
    pub(crate) const CLAIM_TERM: u8 = 23;
}

/// A change. The author is replica 0. [`ChangeDecoder`](crate::ChangeDecoder) reads the fields in this order.
#[derive(Serialize)]
pub(crate) struct ChangeV1<'a> {
    pub(crate) seq: u64,
    pub(crate) replicas: Vec<ReplicaId>,
    pub(crate) stamp: WireStamp,
    pub(crate) deps: Vec<WireDot>,
    pub(crate) horizon: Vec<WireDot>,
    pub(crate) body_kind: u8,
    #[serde(serialize_with = "raw")]
    pub(crate) body: &'a [u8],
    pub(crate) idempotency: Option<IdempotencyV1<'a>>,
    /// The trace id and span id.
    pub(crate) span: Option<([u8; 16], [u8; 8])>,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct IdempotencyV1<'a> {
    pub(crate) name: [u8; 16],
    pub(crate) request_hash: [u8; 16],
    pub(crate) existed: bool,
    pub(crate) context: Vec<WireDot>,
    #[serde(borrow)]
    pub(crate) body: RecordedBodyV1<'a, Vec<RecordedItemV1<'a>>>,
}

/// The response for one of several items: whether it existed, its context, its deadline, and the rest.
pub(crate) type RecordedItemV1<'a> = (bool, Vec<WireDot>, Option<u64>, RecordedBodyV1<'a, NoItems>);

/// Takes the place of a list within a list, so that no input can nest without bound.
#[derive(Serialize, Deserialize)]
pub(crate) enum NoItems {}

#[derive(Serialize, Deserialize)]
pub(crate) enum RecordedBodyV1<'a, Items> {
    Nothing,
    Value(&'a str),
    #[serde(borrow)]
    Settled(RecordedConflictV1<'a>),
    Table(TableV1<Vec<u8>>),
    /// The number of open conflicts, and the visible value if the response included it.
    Contested(u64, Option<&'a str>),
    Siblings(Vec<EntryV1<&'a str>>),
    Clamped(i64),
    /// The number of open conflicts.
    Omitted(u64),
    SettledOmitted(RecordedConflictV1<'a>),
    Items(Items),
    /// The code and the detail.
    Refused(&'a str, &'a str),
    /// The life of the record in seconds, and the items.
    ShortLived(core::num::NonZeroU32, Items),
    /// The key of the batch, the entries before the sub-batch, the life of the record, and the items.
    SubBatch([u8; 16], usize, Option<core::num::NonZeroU32>, Items),
    /// The number of the replies, and their encoding, which is empty if it is not kept.
    Replies(usize, #[serde(serialize_with = "raw")] &'a [u8]),
}

#[derive(Serialize, Deserialize)]
pub(crate) struct RecordedConflictV1<'a> {
    pub(crate) table: WireDot,
    pub(crate) key: &'a str,
    pub(crate) element: Option<&'a str>,
    #[serde(borrow)]
    pub(crate) lost: RecordedWriteV1<'a>,
    #[serde(borrow)]
    pub(crate) kept: RecordedWriteV1<'a>,
    pub(crate) resolver: &'a str,
    pub(crate) reason: &'a str,
    pub(crate) outcome: u8,
}

pub(crate) type RecordedWriteV1<'a> = (WireDot, WireStamp, RecordedValueV1<'a>);

#[derive(Serialize, Deserialize)]
pub(crate) enum RecordedValueV1<'a> {
    Removed,
    Json(&'a str),
    /// The winner has the same value as the lost write, as after a restore.
    SameAsLost,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct DeltaDecisionsV1<'a> {
    pub(crate) element: Option<&'a str>,
    pub(crate) outcomes: Vec<(WireDot, u8)>,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct DefinitionV1<'a> {
    pub(crate) name: &'a str,
    pub(crate) data_type: &'a str,
    pub(crate) resolver: &'a str,
    pub(crate) strategy: &'a str,
    pub(crate) consistency: &'a str,
    /// The regions that hold the table. Empty means all.
    pub(crate) regions: Vec<&'a str>,
}

/// An item's state, which follows its context.
#[derive(Serialize, Deserialize)]
pub(crate) struct RowV1<'a> {
    pub(crate) kind: u8,
    #[serde(borrow, serialize_with = "raw")]
    pub(crate) body: &'a [u8],
    #[serde(borrow)]
    pub(crate) decisions: Vec<RowDecisionV1<'a>>,
}

/// The latest decision about a live entry.
#[derive(Serialize, Deserialize)]
pub(crate) struct RowDecisionV1<'a> {
    pub(crate) element: Option<&'a str>,
    pub(crate) write: WireDot,
    /// The deciding change.
    pub(crate) by: (WireDot, WireStamp),
    pub(crate) outcome: u8,
}

pub(crate) type EntryV1<T> = (WireDot, WireStamp, T);

#[derive(Serialize, Deserialize)]
pub(crate) struct StreamV1 {
    pub(crate) replica: ReplicaId,
    pub(crate) seq: u64,
    pub(crate) hash: [u8; 16],
}

impl StreamV1 {
    pub(crate) fn new(replica: ReplicaId, at: StreamPosition) -> Self {
        Self { replica, seq: at.seq, hash: at.hash.0 }
    }

    pub(crate) fn position(&self) -> StreamPosition {
        StreamPosition { seq: self.seq, hash: RunningHash(self.hash) }
    }
}

#[derive(Serialize, Deserialize)]
pub(crate) struct HelloV1<'a> {
    pub(crate) cluster: &'a str,
    pub(crate) region: RegionId,
    pub(crate) replica: ReplicaId,
    pub(crate) protocol_min: u8,
    pub(crate) protocol_max: u8,
    pub(crate) vector: VectorV1,
    pub(crate) purpose: Purpose,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct WelcomeV1 {
    pub(crate) replica: ReplicaId,
    pub(crate) protocol: u8,
    pub(crate) vector: VectorV1,
    pub(crate) seq: u64,
    pub(crate) hash: [u8; 16],
}

#[derive(Serialize, Deserialize)]
pub(crate) struct BatchV1<'a> {
    pub(crate) origin: ReplicaId,
    pub(crate) hash_before: [u8; 16],
    pub(crate) unpacked_bytes: u32,
    #[serde(borrow, serialize_with = "raw")]
    pub(crate) packed: &'a [u8],
}

/// A peer and the changes that it holds.
pub(crate) type HolderV1 = (ReplicaId, VectorV1);

#[derive(Serialize, Deserialize)]
pub(crate) struct ForwardV1<'a> {
    pub(crate) request: u64,
    pub(crate) timeout_ms: u64,
    pub(crate) method: &'a str,
    pub(crate) target: &'a str,
    #[serde(borrow)]
    pub(crate) headers: Vec<(&'a str, &'a str)>,
    #[serde(borrow, serialize_with = "raw")]
    pub(crate) body: &'a [u8],
}

#[derive(Serialize, Deserialize)]
pub(crate) struct ForwardedV1<'a> {
    pub(crate) request: u64,
    pub(crate) status: u16,
    #[serde(borrow)]
    pub(crate) headers: Vec<(&'a str, &'a str)>,
    #[serde(borrow, serialize_with = "raw")]
    pub(crate) body: &'a [u8],
}

#[derive(Serialize, Deserialize)]
pub(crate) struct CompareV1<'a> {
    pub(crate) request: u64,
    pub(crate) vector: VectorV1,
    #[serde(borrow)]
    pub(crate) span: SpanV1<'a>,
    pub(crate) digest: [u8; 16],
}

#[derive(Serialize, Deserialize)]
pub(crate) struct SpanV1<'a> {
    pub(crate) table: Dot,
    #[serde(borrow)]
    pub(crate) after: Option<&'a str>,
    #[serde(borrow)]
    pub(crate) to: Option<&'a str>,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct ComparedV1<'a> {
    pub(crate) request: u64,
    pub(crate) vector: VectorV1,
    #[serde(borrow)]
    pub(crate) answer: ComparisonV1<'a>,
}

#[derive(Serialize, Deserialize)]
pub(crate) enum ComparisonV1<'a> {
    Same,
    /// The items' keys and digests, and the key up to which the list is complete.
    Differs(#[serde(borrow)] Vec<(&'a str, [u8; 16])>, #[serde(borrow)] Option<&'a str>),
    NoSuchTable,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct OfferV1<'a> {
    pub(crate) request: u64,
    pub(crate) vector: VectorV1,
    pub(crate) table: Dot,
    pub(crate) authority: Vec<RegionId>,
    #[serde(borrow)]
    pub(crate) items: Vec<(&'a str, ItemCopyV1<'a>)>,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct OfferedV1<'a> {
    pub(crate) request: u64,
    pub(crate) vector: VectorV1,
    #[serde(borrow)]
    pub(crate) items: Vec<ItemCopyV1<'a>>,
}

#[derive(Serialize, Deserialize)]
pub(crate) enum ItemCopyV1<'a> {
    Nothing,
    State(&'a [u8]),
    TooLarge,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct JoinedV1<'a> {
    pub(crate) table: Dot,
    pub(crate) key: &'a str,
    #[serde(borrow, serialize_with = "raw")]
    pub(crate) row: &'a [u8],
}

#[derive(Serialize, Deserialize)]
pub(crate) enum PartSelectorV1<'a> {
    Head,
    Items(#[serde(borrow)] SpanV1<'a>),
    /// The request records after this stamp and idempotency key.
    Requests(Option<(u64, [u8; 16])>),
}

/// One part of a state transfer.
#[derive(Serialize, Deserialize)]
pub(crate) struct PulledV1<'a> {
    pub(crate) request: u64,
    /// A position in its storage format.
    #[serde(borrow, serialize_with = "raw")]
    pub(crate) until: &'a [u8],
    pub(crate) is_last: bool,
    #[serde(borrow)]
    pub(crate) content: PartContentV1<'a>,
}

#[derive(Serialize, Deserialize)]
pub(crate) enum PartContentV1<'a> {
    /// A position, a catalog and exceptions in their storage formats.
    Head(&'a [u8], &'a [u8], &'a [u8]),
    /// A table, and rows by key.
    Items(Dot, #[serde(borrow)] Vec<(&'a str, &'a [u8])>),
    NoSuchTable,
    /// Request records in their storage format.
    Requests(#[serde(borrow)] Vec<&'a [u8]>),
}
