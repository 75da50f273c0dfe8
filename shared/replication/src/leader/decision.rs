//! The leader receives commands and returns decisions or refusals.

use std::sync::Arc;

use smallvec::SmallVec;
use tombolo_causality::{Dot, TaggedVector, VersionVector};
use tombolo_datatypes::{DataType, ItemState, Operation, OperationError};
use tombolo_resolvers::{ResolverKind, VisibleItem};

use super::UserTerms;
use crate::access::RuleViolation;
use crate::anomaly::AnomalySign;
use crate::idempotency::RequestIdentity;
use crate::quota::StorageRefusal;
use crate::request::{Failure, Item, ItemValue, Returns, Ttl, WrittenItem};
use crate::tentative::{CommitPoint, VoidWrite};
use crate::{
    Change, ConflictRecord, ItemKey, Key, QuarantineReason, SpanContext, TableId, TableName,
};

/// One value for each item of a command. The usual single one needs no allocation.
pub type PerItem<T> = SmallVec<[T; 1]>;

/// A client's operation on one item.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ItemCommand {
    /// The target item.
    pub item: ItemKey,
    /// The operation.
    pub operation: Operation,
    /// The precondition, if any.
    pub condition: Option<Condition>,
    /// The item's lifetime.
    pub ttl: Ttl,
}

impl ItemCommand {
    /// Creates a command without a condition.
    pub fn new(item: ItemKey, operation: Operation) -> Self {
        Self { item, operation, condition: None, ttl: Ttl::Unnamed }
    }
}

/// Operations on distinct items that become one change, or are all refused.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct WriteCommand {
    /// The operations.
    pub items: PerItem<ItemCommand>,
    /// The identity of an idempotent request, which is executed only once.
    pub request: Option<RequestIdentity>,
    /// The content of the response.
    pub returns: Returns,
    /// The span of a traced request. It travels with the change.
    pub span: Option<SpanContext>,
    /// The consensus term in which it is a global claim; 0 for any other write.
    pub claim: u32,
    /// The home's commit point, if the table has a home. The command is valid only in that epoch.
    pub commit_point: Option<CommitPoint>,
    /// The clock by which the region judges deadlines, in ms since 1970.
    pub clock_ms: u64,
    /// The epoch of the members, if the command is valid only in it.
    pub members_epoch: Option<u64>,
    /// The bounds on its writes, if a user makes them.
    pub user: Option<Arc<UserTerms>>,
    /// The [memory](Operation::memory_bytes) of its only operation, if the sender has estimated it.
    pub operation_bytes: Option<usize>,
}

impl WriteCommand {
    /// Returns the tables of its items, without consecutive repetitions.
    pub fn tables(&self) -> impl Iterator<Item = TableId> {
        let by_table = self.items.chunk_by(|one, next| one.item.table == next.item.table);
        by_table.map(|items| items[0].item.table)
    }

    /// Returns the operation, if there is exactly one.
    pub fn only_item(&self) -> Option<&ItemCommand> {
        self.items.first().filter(|_| self.items.len() == 1)
    }
}

impl From<ItemCommand> for WriteCommand {
    fn from(item: ItemCommand) -> Self {
        Self { items: [item].into(), ..Self::default() }
    }
}

/// A precondition of a command, checked against this region's state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Condition {
    /// The item has no visible value.
    Absent,
    /// The item has a visible value.
    Present,
    /// The item has one of these versions. A `siblings` or `custom` table accepts any version, and the write
    /// replaces the values that it covers. No table accepts the version of a void or a lost write.
    Versions(Vec<TaggedVector>),
}

impl Condition {
    /// Returns the condition that the item still has `version`, which the running region has read.
    pub fn version(version: VersionVector) -> Self {
        Self::Versions(vec![version.into()])
    }

    /// The changes that its versions name. A region waits for them before it checks.
    pub fn named(&self) -> Option<VersionVector> {
        let Self::Versions(versions) = self else { return None };
        Some(versions.iter().flat_map(|version| version.vector.iter()).collect())
    }
}

/// An accepted command. The caller journals and stages it, and responds once it is durable.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Decided {
    /// The change to journal and ship.
    pub change: Change,
    /// The items, in the order of the command.
    pub items: PerItem<DecidedItem>,
}

/// One item of an accepted command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DecidedItem {
    /// The item.
    pub item: ItemKey,
    /// The command's effect on it.
    pub effect: Effect,
    /// The item's state after the change.
    pub state: Arc<ItemState>,
    /// The resolver of the item's table.
    pub resolver: ResolverKind,
    /// True if the item had a visible value before.
    pub existed: bool,
    /// True if the client cannot infer the item's new value, so that a full response includes it.
    pub returns_value: bool,
    /// The updated record of the conflict that the command settled.
    pub settled: Option<Box<ConflictRecord>>,
}

/// The effect of a command on one of its items.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect {
    /// The change writes the item.
    Written,
    /// The item meets the condition, and stays as it is.
    Checked,
    /// This entry of a batch is refused.
    Refused(Box<Failure>),
}

impl Effect {
    /// Returns the refusal, if there is one.
    pub fn refusal(&self) -> Option<&Failure> {
        match self {
            Self::Written | Self::Checked => None,
            Self::Refused(failure) => Some(failure),
        }
    }
}

impl Decided {
    /// Returns the new states, to be staged.
    pub fn states(&self) -> PerItem<(ItemKey, Arc<ItemState>)> {
        self.items.iter().filter_map(DecidedItem::written_state).collect()
    }
}

impl DecidedItem {
    /// Returns the state to be staged, if the item is written.
    pub fn written_state(&self) -> Option<(ItemKey, Arc<ItemState>)> {
        matches!(self.effect, Effect::Written).then(|| (self.item.clone(), Arc::clone(&self.state)))
    }

    /// Returns the value that a full response includes.
    pub(super) fn returned(&self) -> VisibleItem<'_> {
        let visible = || self.resolver.resolver().visible(&self.state);
        if self.returns_value { visible() } else { VisibleItem::Absent }
    }

    /// Builds the response. That takes as long as the value is, so the leader leaves it to its caller.
    pub fn into_response(self, returns: Returns) -> WrittenItem {
        let value = ItemValue::new(self.returned(), returns);
        let item = Item { value, ..Item::without_value(self.item, &self.state, self.resolver) };
        WrittenItem {
            item,
            existed: self.existed,
            settled: self.settled,
            has_current_values: false,
        }
    }
}

/// The reason why a command was refused. A refused command never takes effect.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum WriteRefusal {
    /// The table does not exist.
    #[error("table not found")]
    NoSuchTable,
    /// A different table has that name.
    #[error("the table already exists with a different definition")]
    TableExists,
    /// The call needs a table with a home.
    #[error(
        "the table has no home region; `strong` reads and failovers need a leader_follower table"
    )]
    NoHome,
    /// The table's data type divides its items among the regions.
    #[error("a {data_type} table cannot be leader_follower; use multi_leader or quorum")]
    HomeUnsupported {
        /// The table's data type.
        data_type: DataType,
    },
    /// Clients keep replicas of the table's items, and write them without asking a region.
    #[error("a `{data_type}` table does not support {feature}, because its clients write offline")]
    SyncedType {
        /// The table's data type.
        data_type: DataType,
        /// The refused feature, in words.
        feature: &'static str,
    },
    /// The command was meant for an earlier list of members.
    #[error("the members have changed")]
    MembersChanged,
    /// The table limit is reached.
    #[error("the limit of {max} tables is reached; drop one first", max = crate::Catalog::TABLES_MAX)]
    TooManyTables,
    /// The item or table does not meet the client's condition.
    #[error("the If-Match or If-None-Match condition failed")]
    VersionMismatch,
    /// A different request used the same idempotency key.
    #[error("the idempotency key was already used for a different request")]
    IdempotencyKeyReused,
    /// A member of that name exists with a different address.
    #[error("the region is already a member with a different address")]
    MemberExists,
    /// No region of that name is or was a member.
    #[error("member not found")]
    NoSuchMember,
    /// The member limit is reached.
    #[error("the limit of {max} members is reached", max = crate::Membership::MEMBERS_MAX)]
    TooManyMembers,
    /// The only member cannot be removed.
    #[error("the last member cannot be removed")]
    LastMember,
    /// The change has not passed the [`Gate`](crate::Gate).
    #[error("the change needs protocol {protocol_min}; upgrade every region first")]
    UpgradeNeeded {
        /// The first protocol that reads the change.
        protocol_min: u8,
    },
    /// This region was removed, so its writes would reach no peer.
    #[error("this region was removed from the cluster; use another region")]
    NotAMember,
    /// The first write of this replica would exceed the replica limit.
    #[error(
        "this region cannot write: the cluster has reached its limit of {max} replicas",
        max = crate::Streams::REPLICAS_MAX
    )]
    TooManyReplicas,
    /// The write has no items, or too many.
    #[error("a write must have 1 to {} items, not {count}", Change::ITEMS_MAX)]
    ItemCount {
        /// The number of its items.
        count: usize,
    },
    /// Redis commands write more keys than a change of any size holds.
    #[error("{count} keys do not fit one write; split it into smaller writes")]
    TooManyKeys {
        /// The number of the keys.
        count: usize,
    },
    /// The write names an item twice.
    #[error("key {:?} appears twice in one transaction", key.as_str())]
    DuplicateItem {
        /// The item's key.
        key: Key,
    },
    /// The items are in several tables, and one change cannot serve the strategies of all.
    #[error("tables \"{first}\" and \"{other}\" cannot share a transaction: they {cause}")]
    MixedTables {
        /// The table of the first item.
        first: TableName,
        /// The table that does not fit it.
        other: TableName,
        /// The difference in words.
        cause: &'static str,
    },
    /// One of several items refuses.
    #[error("entry {index}: {refusal}")]
    AtEntry {
        /// The item's place, from 0.
        index: usize,
        /// Its refusal.
        refusal: Box<Self>,
    },
    /// The table keeps its items for ever.
    #[error("items of a `{kind}` table cannot expire")]
    ExpiryUnsupported {
        /// The resolver or the data type that keeps them.
        kind: &'static str,
    },
    /// The call breaks a rule of the table's group.
    #[error(transparent)]
    Group(#[from] Box<crate::TableGroupRefusal>),
    /// The call breaks a rule of functions.
    #[error(transparent)]
    Function(#[from] super::FunctionRefusal),
    /// The call breaks a rule of spaces.
    #[error(transparent)]
    Space(Box<crate::space::SpaceRefusal>),
    /// The write breaks the conditions of its grant.
    #[error(transparent)]
    Rule(#[from] RuleViolation),
    /// Its client may only delete.
    #[error(transparent)]
    Storage(#[from] StorageRefusal),
    /// The data type refuses the operation.
    #[error(transparent)]
    Operation(#[from] OperationError),
}

impl WriteRefusal {
    /// Names the entry at `index`, if there are several among `count`.
    pub(super) fn among(self, index: usize, count: usize) -> Self {
        if count > 1 { Self::AtEntry { index, refusal: Box::new(self) } } else { self }
    }

    /// Returns the protocol that all members must speak before the write can succeed, if that is the cause.
    pub fn missing_protocol(&self) -> Option<u8> {
        match self.cause() {
            Self::UpgradeNeeded { protocol_min } => Some(*protocol_min),
            _ => None,
        }
    }

    /// Returns the refusal without the place of its entry.
    pub fn cause(&self) -> &Self {
        if let Self::AtEntry { refusal, .. } = self { refusal } else { self }
    }
}

/// The result of applying a change.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct AppliedChange {
    /// False for a duplicate, in which case the other fields are empty.
    pub is_new: bool,
    /// The items that changed, with their states after it.
    pub states: Vec<(ItemKey, ItemState)>,
    /// The number of deltas for dropped tables.
    pub of_dropped_tables: usize,
    /// The writes that a cut has voided. They have no effect, and the change must still be journaled.
    pub void: Vec<VoidWrite>,
    /// The reason for quarantine, if any. A quarantined change has no effect but must still be journaled.
    pub quarantined: Option<QuarantineReason>,
    /// The writes that may be part of an anomaly.
    pub signs: Vec<AnomalySign>,
}

/// The reason why a remote change was not applied.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ApplyError<E> {
    /// A predecessor or dependency is missing, which indicates a bug in the intake.
    #[error("change {dot} was delivered before its dependencies")]
    OutOfOrder {
        /// The change.
        dot: Dot,
    },
    /// The change depends on a local change that does not exist. Its author is faulty, or this replica lost
    /// data.
    #[error("change {dot} depends on change {seq} of this region, which this region never wrote")]
    OwnFuture {
        /// The change.
        dot: Dot,
        /// The sequence that it names.
        seq: u64,
    },
    /// The author had not applied removals whose tombstones are collected, so the change could resurrect
    /// deleted data. Only a region that lost acknowledged data writes such a change.
    #[error(
        "change {dot} could restore deleted data: the region that wrote it is missing deletions whose \
         tombstones are already purged"
    )]
    BeforeHorizon {
        /// The change.
        dot: Dot,
    },
    /// The change cannot be applied, and the quarantine is full.
    #[error("cannot apply change {dot} ({reason}), and the quarantine is full at {max} changes")]
    TooManyExceptions {
        /// The change.
        dot: Dot,
        /// The reason why it cannot be applied.
        reason: QuarantineReason,
        /// The maximum number of quarantined changes.
        max: usize,
    },
    /// A state could not be read.
    #[error("cannot read the stored item")]
    State(#[source] E),
}
