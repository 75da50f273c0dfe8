//! The error table maps every problem to its status, code and outcome.

mod request;

use actix_web::http::StatusCode;
use tombolo_actors::{
    MemberError, PauseError, RegionBackupError, ResyncError, RouteError, SubmitError, TableError,
    VerifyError,
};
use tombolo_datatypes::OperationError;
use tombolo_replication::leader::WriteRefusal;
use tombolo_storage::backup::BackupTargetError;

use super::Problem;

/// One row of the error table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ProblemEntry {
    pub(crate) status: StatusCode,
    /// The stable code, in snake case.
    pub(crate) code: &'static str,
    /// The code in words.
    pub(crate) title: &'static str,
    pub(crate) retry: Retry,
    pub(crate) outcome: ProblemOutcome,
}

/// The advice on repeating the exact request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Retry {
    /// A retry would fail again, or might take effect twice.
    No,
    /// A retry is safe at once.
    Yes,
    /// A retry is safe after `Retry-After`.
    Later,
}

/// The effect of a failed request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ProblemOutcome {
    /// It has no effect, now or later.
    NotApplied,
    /// It is durable in one region.
    AppliedLocally,
    /// It may have been done, or may be done later.
    Unknown,
}

impl ProblemOutcome {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::NotApplied => "not_applied",
            Self::AppliedLocally => "applied_locally",
            Self::Unknown => "unknown",
        }
    }
}

/// Describes a permanent error without effect.
const fn refused(status: StatusCode, code: &'static str, title: &'static str) -> ProblemEntry {
    ProblemEntry { status, code, title, retry: Retry::No, outcome: ProblemOutcome::NotApplied }
}

/// Describes a temporary error without effect.
const fn unavailable(code: &'static str, title: &'static str) -> ProblemEntry {
    let status = StatusCode::SERVICE_UNAVAILABLE;
    ProblemEntry { status, code, title, retry: Retry::Later, outcome: ProblemOutcome::NotApplied }
}

const OVERLOADED: ProblemEntry = unavailable("overloaded", "The region is overloaded");
const STORAGE_FULL: ProblemEntry = ProblemEntry {
    status: StatusCode::INSUFFICIENT_STORAGE,
    ..unavailable("storage_full", "The region's disk is full")
};
const CLOCK_AHEAD: ProblemEntry =
    unavailable("clock_ahead", "The region's clock is far ahead of most others'");
const STARTING: ProblemEntry = unavailable("starting", "The region is starting");
const CATCHING_UP: ProblemEntry =
    unavailable("catching_up", "The region catches up with the others");
const STOPPING: ProblemEntry = unavailable("stopping", "The region is stopping");
const NO_SUCH_TABLE: ProblemEntry =
    refused(StatusCode::NOT_FOUND, "no_such_table", "No such table");
const NO_SUCH_ITEM: ProblemEntry = refused(StatusCode::NOT_FOUND, "no_such_item", "No such item");
const NO_SUCH_CONFLICT: ProblemEntry =
    refused(StatusCode::NOT_FOUND, "no_such_conflict", "No such conflict");
const TOO_LARGE: ProblemEntry =
    refused(StatusCode::PAYLOAD_TOO_LARGE, "value_too_large", "The value is too large");
const NO_SUCH_PEER: ProblemEntry = refused(StatusCode::NOT_FOUND, "no_such_peer", "No such peer");
const NOT_A_MEMBER: ProblemEntry =
    refused(StatusCode::CONFLICT, "not_a_member", "The region was removed from its cluster");
const NO_SUCH_MEMBER: ProblemEntry =
    refused(StatusCode::NOT_FOUND, "no_such_member", "No such member");
const BAD_KEY: ProblemEntry = refused(StatusCode::BAD_REQUEST, "bad_key", "Not a key");
const TABLE_EXISTS: ProblemEntry =
    refused(StatusCode::CONFLICT, "table_exists", "The table exists and is defined otherwise");
const TOO_MANY_TABLES: ProblemEntry =
    refused(StatusCode::UNPROCESSABLE_ENTITY, "too_many_tables", "Too many tables");
const VERSION_MISMATCH: ProblemEntry =
    refused(StatusCode::PRECONDITION_FAILED, "version_mismatch", "It is not as it was");
const IDEMPOTENCY_KEY_REUSED: ProblemEntry = refused(
    StatusCode::UNPROCESSABLE_ENTITY,
    "idempotency_key_reused",
    "The idempotency key was given to another request",
);
const TOO_MANY_IDEMPOTENCY_KEYS: ProblemEntry = ProblemEntry {
    status: StatusCode::TOO_MANY_REQUESTS,
    ..unavailable("too_many_idempotency_keys", "No room for another idempotency key")
};
const WRONG_OPERATION: ProblemEntry = refused(
    StatusCode::UNPROCESSABLE_ENTITY,
    "wrong_type_operation",
    "The table's type has no such operation",
);
const COUNTER_OVERFLOW: ProblemEntry = refused(
    StatusCode::UNPROCESSABLE_ENTITY,
    "counter_overflow",
    "The counter would leave its range",
);
/// The error precedes any change, so a retry is safe.
const UNREADABLE: ProblemEntry = ProblemEntry {
    status: StatusCode::INTERNAL_SERVER_ERROR,
    code: "storage_unreadable",
    title: "What is stored cannot be read",
    retry: Retry::Yes,
    outcome: ProblemOutcome::NotApplied,
};
const WRITE_UNKNOWN: ProblemEntry = ProblemEntry {
    status: StatusCode::INTERNAL_SERVER_ERROR,
    code: "storage_failed",
    title: "What was asked may or may not have been done",
    retry: Retry::No,
    outcome: ProblemOutcome::Unknown,
};

impl Problem {
    pub(crate) fn entry(&self) -> ProblemEntry {
        use StatusCode as S;
        let unfit = |code, title| refused(S::UNPROCESSABLE_ENTITY, code, title);
        let malformed = |code, title| refused(S::BAD_REQUEST, code, title);
        match self {
            Self::NoSuchRoute { .. } => refused(S::NOT_FOUND, "no_such_route", "No such resource"),
            Self::PathTooLong { .. } => {
                refused(S::URI_TOO_LONG, "path_too_long", "The path is too long")
            }
            Self::MethodNotAllowed { .. } => {
                refused(S::METHOD_NOT_ALLOWED, "method_not_allowed", "Method not allowed")
            }
            Self::BadEncoding { .. } => malformed("bad_path", "Not a path"),
            Self::UnreadableKey(_) | Self::BadKey(_) | Self::NoKey => BAD_KEY,
            Self::BadTableName(_) => malformed("bad_table_name", "Not a table's name"),
            Self::BadParameter { .. } => malformed("bad_parameter", "A parameter cannot be read"),
            Self::UnknownParameter { .. } => malformed("unknown_parameter", "No such parameter"),
            Self::BadHeader { .. } => malformed("bad_header", "A header cannot be read"),
            Self::BadCursor(_) | Self::ForeignCursor => {
                malformed("bad_cursor", "Not a cursor of this listing")
            }
            Self::NotSupportedYet { .. } => unfit("not_supported_yet", "Not in this version"),
            Self::StrongNeedsHome => request::NO_HOME,
            Self::MediaType { .. } | Self::ContentEncoding => refused(
                S::UNSUPPORTED_MEDIA_TYPE,
                "unsupported_media_type",
                "The body is not declared as JSON",
            ),
            Self::TooLarge { .. } => TOO_LARGE,
            Self::BodyTimeout { .. } => ProblemEntry {
                retry: Retry::Yes,
                ..refused(S::REQUEST_TIMEOUT, "body_timeout", "The body took too long")
            },
            Self::BodyIncomplete => ProblemEntry {
                retry: Retry::Yes,
                ..malformed("body_incomplete", "The body did not arrive whole")
            },
            Self::Json(_) | Self::BodyEncoding { .. } => {
                malformed("malformed_json", "The body is not JSON")
            }
            Self::BadPatch { .. } => malformed("bad_patch", "Not a patch"),
            Self::WrongOperation { .. } => WRONG_OPERATION,
            Self::NumberTooLarge => COUNTER_OVERFLOW,
            Self::BadDefinition { .. } => malformed("bad_definition", "Not a table's definition"),
            Self::UnknownMember { .. } => unfit("unknown_member", "Unknown member"),
            Self::FixedMember { .. } => unfit("fixed_member", "That of a table never changes"),
            Self::ResolverMismatch { .. } => {
                unfit("resolver_mismatch", "The resolver does not fit the type")
            }
            Self::FieldsMismatch { .. } => unfit("fields_mismatch", "The type has no fields"),
            Self::RegionsMismatch { .. } => unfit("regions_mismatch", "The regions do not fit"),
            Self::BadBackup { .. } => malformed("bad_backup", "Not a backup that can be asked for"),
            Self::NoSuchTable { .. } => NO_SUCH_TABLE,
            Self::NoSuchItem => NO_SUCH_ITEM,
            Self::NoSuchConflict => NO_SUCH_CONFLICT,
            Self::NoSuchPeer { .. } | Self::Resync(ResyncError::UnknownPeer(_)) => NO_SUCH_PEER,
            Self::ForeignHost { .. } => refused(S::FORBIDDEN, "foreign_host", "Foreign host"),
            Self::ForeignOrigin { .. } => refused(S::FORBIDDEN, "foreign_origin", "Foreign origin"),
            Self::BadSession(_) => malformed("bad_session_token", "Not a session of this cluster"),
            Self::WriteConcernTooLarge { .. } => {
                unfit("write_concern_too_large", "There are not so many regions")
            }
            Self::ReadQuorumTooLarge { .. } => {
                unfit("read_quorum_too_large", "There are not so many regions")
            }
            Self::StrategyMismatch { .. } => request::STRATEGY_MISMATCH,
            Self::BadHome { .. } | Self::BadFailover { .. } => {
                malformed("bad_home", "Not a move of a home")
            }
            Self::Request(error) => request::entry(error),
            Self::NotReady { .. } => unavailable("not_ready", "The region is not ready"),
            Self::Stopping => STOPPING,
            Self::Verify(error) | Self::Resync(ResyncError::Verify(error)) => verify(*error),
            Self::Backup(error) => backup(error),
            Self::Unreadable(_) => UNREADABLE,
            Self::Version(_) => ProblemEntry { code: "version_unwritable", ..WRITE_UNKNOWN },
            Self::Pause(error) => pause(error),
            Self::Submit(error) => submit(error),
            Self::Table(error) => table(error),
            Self::NoSuchMember { .. } => NO_SUCH_MEMBER,
            Self::BadMember { .. } => malformed("bad_member", "Not a member"),
            Self::Member(error) => member(error),
        }
    }
}

fn pause(error: &PauseError) -> ProblemEntry {
    match error {
        PauseError::UnknownPeer(_) => NO_SUCH_PEER,
        PauseError::Stopping => STOPPING,
        _ => WRITE_UNKNOWN,
    }
}

fn verify(error: VerifyError) -> ProblemEntry {
    match error {
        VerifyError::Running => ProblemEntry {
            retry: Retry::Yes,
            ..refused(
                StatusCode::CONFLICT,
                "verify_running",
                "The regions are being compared already",
            )
        },
        VerifyError::CatchingUp => CATCHING_UP,
        // No other error has any effect either.
        _ => STOPPING,
    }
}

fn backup(error: &RegionBackupError) -> ProblemEntry {
    let unfit = |code, title| refused(StatusCode::UNPROCESSABLE_ENTITY, code, title);
    let conflict = |code, title| refused(StatusCode::CONFLICT, code, title);
    match error {
        RegionBackupError::NotConfigured => {
            unfit("backups_not_configured", "The region has no directory for backups")
        }
        RegionBackupError::Place(BackupTargetError::NotEmpty { .. }) => {
            conflict("backup_path_taken", "Something is there already")
        }
        RegionBackupError::Place(_) => {
            unfit("backup_path_refused", "Not a directory that can be written to")
        }
        RegionBackupError::Running => ProblemEntry {
            retry: Retry::Yes,
            ..conflict("backup_running", "A backup is being written already")
        },
        RegionBackupError::CatchingUp => CATCHING_UP,
        RegionBackupError::Full { .. } => STORAGE_FULL,
        RegionBackupError::Stopping => STOPPING,
        // A failed backup leaves no files.
        _ => ProblemEntry {
            code: "backup_failed",
            title: "The backup was not written",
            ..UNREADABLE
        },
    }
}

fn submit(error: &SubmitError) -> ProblemEntry {
    match error {
        SubmitError::Overloaded => OVERLOADED,
        SubmitError::StorageFull => STORAGE_FULL,
        SubmitError::ClockAhead => CLOCK_AHEAD,
        SubmitError::Starting => STARTING,
        SubmitError::CatchingUp => CATCHING_UP,
        SubmitError::NotAMember => NOT_A_MEMBER,
        SubmitError::SettingsDiffer { .. } => refused(
            StatusCode::CONFLICT,
            "settings_differ",
            "By the regions' settings more than one orders tables",
        ),
        SubmitError::Stopping => STOPPING,
        SubmitError::Refused(refusal) => refusal_entry(refusal),
        SubmitError::Unreadable { .. } => UNREADABLE,
        // Any other error may have taken effect.
        _ => WRITE_UNKNOWN,
    }
}

fn route(error: RouteError) -> ProblemEntry {
    match error {
        RouteError::Overloaded => OVERLOADED,
        RouteError::Stopping => STOPPING,
        // No other error has any effect either.
        _ => unavailable("stale_replica", "The region is behind what the request asks for"),
    }
}

fn refusal_entry(refusal: &WriteRefusal) -> ProblemEntry {
    match refusal {
        WriteRefusal::NoSuchTable => NO_SUCH_TABLE,
        WriteRefusal::NoHome => request::NO_HOME,
        WriteRefusal::TableExists => TABLE_EXISTS,
        WriteRefusal::TooManyTables => TOO_MANY_TABLES,
        WriteRefusal::VersionMismatch => VERSION_MISMATCH,
        WriteRefusal::IdempotencyKeyReused => IDEMPOTENCY_KEY_REUSED,
        WriteRefusal::TooManyIdempotencyKeys { .. } => TOO_MANY_IDEMPOTENCY_KEYS,
        WriteRefusal::MemberExists => refused(
            StatusCode::CONFLICT,
            "member_exists",
            "The region is a member and has another address",
        ),
        WriteRefusal::NoSuchMember => NO_SUCH_MEMBER,
        WriteRefusal::TooManyMembers => {
            refused(StatusCode::UNPROCESSABLE_ENTITY, "too_many_members", "Too many members")
        }
        WriteRefusal::LastMember => {
            refused(StatusCode::CONFLICT, "last_member", "It is the only member")
        }
        WriteRefusal::NotAMember => NOT_A_MEMBER,
        WriteRefusal::Operation(error) => operation(error),
        _ => refused(StatusCode::UNPROCESSABLE_ENTITY, "refused", "Refused"),
    }
}

fn operation(error: &OperationError) -> ProblemEntry {
    use OperationError as E;
    let unfit = |code, title| refused(StatusCode::UNPROCESSABLE_ENTITY, code, title);
    let conflict = |code, title| refused(StatusCode::CONFLICT, code, title);
    match error {
        E::NoSuchItem => NO_SUCH_ITEM,
        E::CounterOverflow { .. } => COUNTER_OVERFLOW,
        E::Unsupported { .. } => WRONG_OPERATION,
        E::WrongValue { .. } => unfit("wrong_value", "The table's type holds no such value"),
        E::TooLarge { .. } => TOO_LARGE,
        E::Immutable => unfit("immutable", "What is written stands for ever"),
        E::AlreadyWritten => conflict("already_written", "The item is already written"),
        E::TooManySiblings { .. } | E::TooManyReplaced { .. } | E::SiblingsTooLong { .. } => {
            conflict("too_many_siblings", "Too many siblings")
        }
        E::NoSuchConflict => NO_SUCH_CONFLICT,
        E::AlreadySettled { .. } => conflict("already_settled", "The conflict is settled already"),
        E::NotSettled => conflict("not_settled", "The conflict is open"),
        E::NotUndoable => unfit("not_undoable", "What was restored stands for ever"),
        E::WouldLoseAgain { .. } => unfit("would_lose_again", "It would lose again"),
        _ => unfit("refused", "Refused"),
    }
}

fn table(error: &TableError) -> ProblemEntry {
    let pending = |outcome| ProblemEntry {
        outcome,
        ..unavailable("definition_pending", "Not every region has confirmed the definition")
    };
    match error {
        TableError::Gone => NO_SUCH_TABLE,
        TableError::UpgradeNeeded { .. } => {
            unavailable("upgrade_needed", "A member runs an earlier release")
        }
        TableError::Pending { .. } => pending(ProblemOutcome::AppliedLocally),
        TableError::Unsettled { .. } => pending(ProblemOutcome::NotApplied),
        TableError::SequencerUnreachable { .. } | TableError::Undecided { .. } => {
            pending(ProblemOutcome::Unknown)
        }
        TableError::Submit(error) => submit(error),
        _ => WRITE_UNKNOWN,
    }
}

fn member(error: &MemberError) -> ProblemEntry {
    let pending = |outcome| ProblemEntry {
        outcome,
        ..unavailable("membership_pending", "Not every member has confirmed it")
    };
    match error {
        MemberError::Pending { .. } => pending(ProblemOutcome::AppliedLocally),
        MemberError::RemovalPending { .. }
        | MemberError::Unsettled { .. }
        | MemberError::StillConnected { .. }
        | MemberError::TooFewCopies { .. }
        | MemberError::SequencerUnsettled { .. } => pending(ProblemOutcome::NotApplied),
        MemberError::SequencerUnreachable { .. }
        | MemberError::Undecided { .. }
        | MemberError::NotPromoted => pending(ProblemOutcome::Unknown),
        MemberError::SelfRemoval => refused(
            StatusCode::CONFLICT,
            "asked_to_leave",
            "Only a member that stays can be asked to remove another",
        ),
        MemberError::Submit(error) => submit(error),
        _ => WRITE_UNKNOWN,
    }
}

#[cfg(test)]
mod tests;
