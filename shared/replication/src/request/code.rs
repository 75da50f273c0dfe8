//! An error code names the kind of a failure. Programs rely on codes, so none is ever renamed.

mod declare;
mod table;

use tombolo_datatypes::{OperationError, RevisionError};

pub use self::table::ErrorCode;
use super::RequestOutcome;
use crate::leader::{FunctionRefusal, WriteRefusal};
use crate::quota::StorageRefusal;

/// HTTP's status for a request that cannot be served now.
const SERVICE_UNAVAILABLE: u16 = 503;

/// The part of a row of the [table] that answers need.
struct CodeRow {
    name: &'static str,
    statuses: &'static [u16],
    outcomes: &'static [RequestOutcome],
    persistence: Persistence,
    title: &'static str,
    remedy: &'static str,
}

/// The prospect of repeating the exact request.
#[derive(PartialEq, Eq)]
enum Persistence {
    /// A retry is safe, and may succeed.
    Transient,
    /// A retry would fail again, or might take effect twice.
    Final,
}

/// The manual's text on a code, in Markdown.
#[derive(Debug)]
pub struct CodeExplanation {
    /// The heading under which the code is listed.
    pub section: &'static str,
    /// The cause of the error.
    pub meaning: &'static str,
    /// The advice and the links that follow the [remedy](ErrorCode::remedy). It may be empty.
    pub see: &'static str,
}

impl ErrorCode {
    /// Returns the code of that name. A later release may have more, which count as `refused`.
    pub fn named(name: &str) -> Self {
        Self::ALL.iter().copied().find(|code| code.name() == name).unwrap_or(Self::Refused)
    }

    /// Returns the word that clients get.
    pub const fn name(self) -> &'static str {
        self.row().name
    }

    /// Returns the code in words.
    pub fn title(self) -> &'static str {
        self.row().title
    }

    /// Returns what to do, in plain text. A code has none if its details say enough.
    pub fn remedy(self) -> Option<&'static str> {
        Some(self.row().remedy).filter(|remedy| !remedy.is_empty())
    }

    /// Returns the usual HTTP status.
    pub fn status(self) -> u16 {
        self.statuses()[0]
    }

    /// Returns every HTTP status with which the code is sent.
    pub fn statuses(self) -> &'static [u16] {
        self.row().statuses
    }

    /// Returns the usual outcome.
    pub(super) fn outcome(self) -> RequestOutcome {
        self.outcomes()[0]
    }

    /// Returns every outcome with which the code is sent.
    pub fn outcomes(self) -> &'static [RequestOutcome] {
        self.row().outcomes
    }

    /// Returns the manual's text.
    pub fn explanation(self) -> &'static CodeExplanation {
        &table::EXPLANATIONS[self as usize]
    }

    /// Returns true if the region cannot serve the request now. Another region may.
    pub fn is_unavailable(self) -> bool {
        self.status() == SERVICE_UNAVAILABLE
    }

    pub(super) fn is_transient(self) -> bool {
        self.row().persistence == Persistence::Transient
    }

    const fn row(self) -> &'static CodeRow {
        &table::ROWS[self as usize]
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
            R::Space(refusal) => refusal.code(),
            R::NoHome => Self::StrongNeedsHome,
            R::TableExists => Self::TableExists,
            R::TooManyTables => Self::TooManyTables,
            R::VersionMismatch | R::MembersChanged => Self::VersionMismatch,
            R::IdempotencyKeyReused => Self::IdempotencyKeyReused,
            R::MemberExists => Self::MemberExists,
            R::NoSuchMember => Self::NoSuchMember,
            R::TooManyMembers => Self::TooManyMembers,
            R::LastMember => Self::LastMember,
            R::UpgradeNeeded { .. } => Self::UpgradeNeeded,
            R::NotAMember => Self::NotAMember,
            R::AtEntry { refusal, .. } => Self::from(&**refusal),
            R::TooManyReplicas | R::ItemCount { .. } | R::TooManyKeys { .. } => Self::Refused,
            R::DuplicateItem { .. } => Self::DuplicateKey,
            R::ExpiryUnsupported { .. } => Self::ExpiryUnsupported,
            R::Rule(_) => Self::RuleViolated,
            R::Storage(StorageRefusal::Quota { .. }) => Self::QuotaExceeded,
            R::Storage(StorageRefusal::DiskReserve) => Self::StorageFull,
            R::Storage(StorageRefusal::TableFull) => Self::TableFull,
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
            E::Revision(RevisionError::AwaitsCollection { .. }) => Self::Overloaded,
            E::AlreadyWritten | E::Revision(RevisionError::Unchanged) => Self::AlreadyWritten,
            E::WrongValue { .. }
            | E::CreatedBelowFloor { .. }
            | E::Edit(_)
            | E::WrongFieldValue { .. }
            | E::Revision(_)
            | E::Patch(_) => Self::WrongValue,
            E::ItemTooLarge { .. }
            | E::OutOfRoom { .. }
            | E::PartTooLarge { .. }
            | E::CollectionTooLarge { .. }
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
            E::TooManyRestores { .. } => Self::TooManyRestores,
            E::WouldLoseAgain { .. } => Self::WouldLoseAgain,
        }
    }
}
