//! An error code names the kind of a failure. Programs rely on codes, so none is ever renamed.

use tombolo_datatypes::{OperationError, RevisionError};

use super::RequestOutcome;
use crate::leader::{FunctionRefusal, WriteRefusal};

macro_rules! error_codes {
    ($($variant:ident = $name:literal,)*) => {
        /// The kind of a region's failure, in every protocol.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum ErrorCode {
            $(#[doc = concat!("`", $name, "`")] $variant,)*
        }

        impl ErrorCode {
            /// All codes.
            pub const ALL: &[Self] = &[$(Self::$variant,)*];

            /// Returns the word that clients get.
            pub const fn name(self) -> &'static str {
                match self {
                    $(Self::$variant => $name,)*
                }
            }
        }
    };
}

error_codes! {
    AllowanceExhausted = "allowance_exhausted",
    AlreadySettled = "already_settled",
    AlreadyWritten = "already_written",
    BadCursor = "bad_cursor",
    BadParameter = "bad_parameter",
    BadPointer = "bad_pointer",
    BadPosition = "bad_position",
    BadTableName = "bad_table_name",
    BelowFloor = "below_floor",
    CatchingUp = "catching_up",
    ClaimUndecided = "claim_undecided",
    ClockAhead = "clock_ahead",
    CounterOverflow = "counter_overflow",
    DefinitionPending = "definition_pending",
    DuplicateKey = "duplicate_key",
    ExpiryUnsupported = "expiry_unsupported",
    Forbidden = "forbidden",
    ForwardUnanswered = "forward_unanswered",
    HomeUnavailable = "home_unavailable",
    IdempotencyKeyReused = "idempotency_key_reused",
    Immutable = "immutable",
    IndexBuilding = "index_building",
    LastMember = "last_member",
    MemberExists = "member_exists",
    NoSuchConflict = "no_such_conflict",
    NoSuchIndex = "no_such_index",
    NoSuchItem = "no_such_item",
    NoSuchMember = "no_such_member",
    NoSuchResolver = "no_such_resolver",
    NoSuchTable = "no_such_table",
    NotAMember = "not_a_member",
    NotSettled = "not_settled",
    NotUndoable = "not_undoable",
    Overloaded = "overloaded",
    PositionExpired = "position_expired",
    QuorumUnavailable = "quorum_unavailable",
    Refused = "refused",
    ResolverInUse = "resolver_in_use",
    SettingsDiffer = "settings_differ",
    StaleReplica = "stale_replica",
    Starting = "starting",
    Stopping = "stopping",
    StorageFailed = "storage_failed",
    StorageFull = "storage_full",
    StorageUnavailable = "storage_unavailable",
    StorageUnreadable = "storage_unreadable",
    StrategyMismatch = "strategy_mismatch",
    StrongNeedsHome = "strong_needs_home",
    TableExists = "table_exists",
    TooManyIdempotencyKeys = "too_many_idempotency_keys",
    TooManyMembers = "too_many_members",
    TooManyResolvers = "too_many_resolvers",
    TooManySiblings = "too_many_siblings",
    TooManyTables = "too_many_tables",
    Unauthenticated = "unauthenticated",
    UpgradeNeeded = "upgrade_needed",
    ValueTooLarge = "value_too_large",
    VersionMismatch = "version_mismatch",
    WouldLoseAgain = "would_lose_again",
    WriteConcernUnmet = "write_concern_unmet",
    WrongTypeOperation = "wrong_type_operation",
    WrongValue = "wrong_value",
}

impl ErrorCode {
    /// Returns the code of that name. A later release may have more, which count as `refused`.
    pub fn named(name: &str) -> Self {
        Self::ALL.iter().copied().find(|code| code.name() == name).unwrap_or(Self::Refused)
    }

    /// Returns true if the region cannot serve the request now. Another region may.
    pub fn is_unavailable(self) -> bool {
        matches!(
            self,
            Self::CatchingUp
                | Self::ClaimUndecided
                | Self::ClockAhead
                | Self::DefinitionPending
                | Self::HomeUnavailable
                | Self::IndexBuilding
                | Self::Overloaded
                | Self::QuorumUnavailable
                | Self::StaleReplica
                | Self::Starting
                | Self::Stopping
                | Self::StorageUnavailable
                | Self::UpgradeNeeded
        )
    }

    /// Returns true if the region's storage or its share is the obstacle, and may cease to be.
    pub(super) fn is_transient(self) -> bool {
        matches!(
            self,
            Self::AllowanceExhausted
                | Self::StorageFull
                | Self::StorageUnreadable
                | Self::TooManyIdempotencyKeys
        )
    }

    pub(super) fn outcome(self) -> RequestOutcome {
        match self {
            Self::ForwardUnanswered | Self::StorageFailed => RequestOutcome::Unknown,
            Self::WriteConcernUnmet => RequestOutcome::AppliedLocally,
            _ => RequestOutcome::NotApplied,
        }
    }
}

impl From<&WriteRefusal> for ErrorCode {
    fn from(refusal: &WriteRefusal) -> Self {
        use WriteRefusal as R;
        match refusal {
            R::NoSuchTable => Self::NoSuchTable,
            R::Group(_)
            | R::MixedTables { .. }
            | R::HomeUnsupported { .. }
            | R::SyncedType { .. } => Self::StrategyMismatch,
            R::Function(FunctionRefusal::Unknown(_)) => Self::NoSuchResolver,
            R::Function(FunctionRefusal::InUse(_)) => Self::ResolverInUse,
            R::Function(FunctionRefusal::TooMany) => Self::TooManyResolvers,
            R::NoHome => Self::StrongNeedsHome,
            R::TableExists => Self::TableExists,
            R::TooManyTables => Self::TooManyTables,
            R::VersionMismatch | R::MembersChanged => Self::VersionMismatch,
            R::IdempotencyKeyReused => Self::IdempotencyKeyReused,
            R::TooManyIdempotencyKeys { .. } => Self::TooManyIdempotencyKeys,
            R::MemberExists => Self::MemberExists,
            R::NoSuchMember => Self::NoSuchMember,
            R::TooManyMembers => Self::TooManyMembers,
            R::LastMember => Self::LastMember,
            R::UpgradeNeeded { .. } => Self::UpgradeNeeded,
            R::NotAMember => Self::NotAMember,
            R::AtEntry { refusal, .. } => Self::from(&**refusal),
            R::TooManyReplicas | R::ItemCount { .. } => Self::Refused,
            R::DuplicateItem { .. } => Self::DuplicateKey,
            R::ExpiryUnsupported { .. } => Self::ExpiryUnsupported,
            R::Operation(error) => error.into(),
        }
    }
}

impl From<&OperationError> for ErrorCode {
    fn from(error: &OperationError) -> Self {
        use OperationError as E;
        match error {
            E::NoSuchItem => Self::NoSuchItem,
            E::CounterOverflow { .. } | E::FieldOverflow { .. } => Self::CounterOverflow,
            E::ShareTooSmall => Self::AllowanceExhausted,
            E::NotActive => Self::ClaimUndecided,
            E::Unsupported { .. } | E::WrongField { .. } | E::CreationNotAlone => {
                Self::WrongTypeOperation
            }
            E::Patch(tombolo_datatypes::PatchError::BadPointer(_)) => Self::BadPointer,
            E::Revision(RevisionError::Conflict) => Self::VersionMismatch,
            E::AlreadyWritten | E::Revision(RevisionError::Unchanged) => Self::AlreadyWritten,
            E::WrongValue { .. }
            | E::CreatedBelowFloor { .. }
            | E::Edit(_)
            | E::WrongFieldValue { .. }
            | E::Revision(_)
            | E::Patch(_) => Self::WrongValue,
            E::ItemTooLarge { .. }
            | E::PartTooLarge { .. }
            | E::TextTooLarge { .. }
            | E::TooLarge { .. }
            | E::ExpiredTooLarge => Self::ValueTooLarge,
            E::Immutable => Self::Immutable,
            E::TooManySiblings { .. } | E::TooManyReplaced { .. } | E::SiblingsTooLong { .. } => {
                Self::TooManySiblings
            }
            E::NoSuchConflict => Self::NoSuchConflict,
            E::AlreadySettled { .. } => Self::AlreadySettled,
            E::NotSettled => Self::NotSettled,
            E::NotUndoable => Self::NotUndoable,
            E::WouldLoseAgain { .. } => Self::WouldLoseAgain,
        }
    }
}
