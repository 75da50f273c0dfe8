//! What the leader is asked, and what it answers.

use tombolo_causality::{Dot, VersionVector};
use tombolo_datatypes::{ItemState, Operation, OperationError};
use tombolo_resolvers::{ResolverKind, Shown, ShownValue};

use crate::idempotency::{GivenAnswer, GivenRecord, RequestIdentity, Told};
use crate::{Change, ConflictRecord, ItemKey, SetAside, SpanContext};

/// One operation on one item, as a client asks for it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Command {
    /// Which item.
    pub item: ItemKey,
    /// What is to be done.
    pub operation: Operation,
    /// When only.
    pub condition: Option<Condition>,
    /// The request, where the client has given it a name: it is then done once.
    pub request: Option<RequestIdentity>,
    /// The request's span, where it is traced: it goes with the change.
    pub span: Option<SpanContext>,
    /// The consensus term in which it is a global claim; 0 for any other write.
    pub claim: u32,
}

impl Command {
    /// One without conditions, without a name, and not traced.
    pub fn new(item: ItemKey, operation: Operation) -> Self {
        Self { item, operation, condition: None, request: None, span: None, claim: 0 }
    }
}

/// What must hold of an item for a command to be done. Checked against this region's state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Condition {
    /// It shows nothing.
    Absent,
    /// It shows something.
    Present,
    /// It has one of these versions. Where siblings stand side by side it holds of any: the write
    /// then replaces what they name.
    Versions(Vec<VersionVector>),
}

impl Condition {
    /// The changes that its versions name. A region waits for them before it checks.
    pub fn named(&self) -> Option<VersionVector> {
        let Self::Versions(versions) = self else { return None };
        Some(versions.iter().flat_map(VersionVector::iter).collect())
    }
}

/// A command that was accepted: to be journaled, staged, and answered when durable.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Decided {
    /// What goes to the journal and to the other regions.
    pub change: Change,
    /// The item it touches.
    pub item: ItemKey,
    /// The item's state after it.
    pub state: ItemState,
    /// What decides which of its writes stands.
    pub resolver: ResolverKind,
    /// Whether the item showed a value before.
    pub existed: bool,
    /// Whether the answer tells what the item then shows.
    pub tells_value: bool,
    /// The conflict that was settled, as it then is.
    pub settled: Option<Box<ConflictRecord>>,
}

impl Decided {
    /// What the item shows after it.
    pub fn shown(&self) -> Shown<'_> {
        self.resolver.resolver().shown(&self.state)
    }

    /// What is remembered of its answer where the client has named its request: all that it tells.
    pub(super) fn given(&self) -> GivenAnswer {
        let context = self.state.context().clone();
        GivenAnswer { existed: self.existed, context, told: self.told() }
    }

    fn told(&self) -> Told {
        if let Some(record) = &self.settled {
            let (item, record) = (self.item.clone(), (**record).clone());
            return Told::Settled(Box::new(GivenRecord { item, record }));
        }
        let shown = match self.shown() {
            Shown::Siblings(siblings) if self.tells_value => {
                return Told::Siblings(Box::new(siblings.to_register()));
            }
            Shown::Value(ShownValue::Clamped(nearest), _) if self.tells_value => {
                return Told::Clamped(nearest);
            }
            shown => shown.value().filter(|_| self.tells_value).map(ShownValue::to_json),
        };
        let conflicts = self.resolver.resolver().conflicts(&self.state);
        match (u64::try_from(conflicts).unwrap_or(u64::MAX), shown) {
            (0, None) => Told::Nothing,
            (0, Some(shown)) => Told::Shown(shown),
            (conflicts, shown) => Told::Contested { conflicts, shown },
        }
    }
}

/// Why a command was refused. Nothing was changed, now or later.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Refusal {
    /// The table does not exist, or no longer.
    #[error("there is no such table")]
    NoSuchTable,
    /// A different table has that name.
    #[error("a table of that name exists and is defined otherwise")]
    TableExists,
    /// The call needs a table with a home.
    #[error("only a leader_follower table has a home, and only a home answers `strong` reads")]
    NoHome,
    /// The cluster holds as many tables as it may.
    #[error("there are {max} tables, which is the most", max = crate::Catalog::TABLES_MAX)]
    TooManyTables,
    /// The item, or the table, is not as the client's condition says.
    #[error("it is not as the condition says")]
    VersionMismatch,
    /// Another request was done under that name.
    #[error("the idempotency key was given to another request")]
    RequestNameReused,
    /// There is no room to remember another named request.
    #[error("there is no room to remember more idempotency keys")]
    TooManyNamedRequests {
        /// How long it takes until there may be; 0 where that is not known.
        room_in_ms: u64,
    },
    /// A region of that name is a member, and is dialled elsewhere.
    #[error("a region of that name is a member and has another address")]
    MemberExists,
    /// No region of that name is or was a member.
    #[error("there is no such member")]
    NoSuchMember,
    /// The cluster has as many members as it may.
    #[error("there are {max} members, which is the most", max = crate::Membership::MEMBERS_MAX)]
    TooManyMembers,
    /// Without it nobody would be left.
    #[error("it is the only member")]
    LastMember,
    /// This region was removed: what it wrote would reach nobody.
    #[error("this region is no longer a member")]
    NotAMember,
    /// As many replicas are known here as may be, and this one, which has not written yet, is one more.
    #[error(
        "{max} replicas are known here, which is the most: as one more this region cannot write",
        max = crate::Streams::REPLICAS_MAX
    )]
    TooManyReplicas,
    /// The data type refuses the operation.
    #[error(transparent)]
    Operation(#[from] OperationError),
}

/// What joining a change came to.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct AppliedChange {
    /// False where the change had been applied before; then nothing else is set.
    pub is_new: bool,
    /// The items that changed, with their states after it.
    pub states: Vec<(ItemKey, ItemState)>,
    /// How many deltas belonged to tables that no longer exist.
    pub of_dropped_tables: usize,
    /// Why it was set aside, where it cannot be applied: it is to be journaled like any other, and
    /// has no effect.
    pub set_aside: Option<SetAside>,
}

/// Why a change of another replica was not applied.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum NotApplied<E> {
    /// Something before it, or that it depends on, is missing: the intake has erred.
    #[error("{dot} was handed over before what it depends on")]
    OutOfOrder {
        /// The change.
        dot: Dot,
    },
    /// It names a change of this very replica that this has not written: its author errs, or this
    /// replica has forgotten it.
    #[error("{dot} depends on change {seq} of this region, which has not written it")]
    OwnFuture {
        /// The change.
        dot: Dot,
        /// The sequence that it names.
        seq: u64,
    },
    /// Removals are forgotten here that its author had not applied: it would bring back what they
    /// removed. Only a region writes so that has itself forgotten what it had said to have.
    #[error(
        "{dot} was written by a region that had lost removals which all others have forgotten since"
    )]
    BeforeTheCut {
        /// The change.
        dot: Dot,
    },
    /// It cannot be applied, and as many are set aside as may be.
    #[error(
        "{dot} cannot be applied ({reason}), and {max} changes are set aside, which is the most"
    )]
    TooManyExceptions {
        /// The change.
        dot: Dot,
        /// Why it cannot be applied.
        reason: SetAside,
        /// How many may be set aside.
        max: usize,
    },
    /// A state could not be read.
    #[error("the present state could not be read")]
    State(#[source] E),
}
