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
const CLOCK_AHEAD: ProblemEntry = unavailable("clock_ahead", "The region's clock is too far ahead");
const STARTING: ProblemEntry = unavailable("starting", "The region is starting");
const CATCHING_UP: ProblemEntry = unavailable("catching_up", "The region is copying a snapshot");
const STOPPING: ProblemEntry = unavailable("stopping", "The region is stopping");
const NO_SUCH_TABLE: ProblemEntry =
    refused(StatusCode::NOT_FOUND, "no_such_table", "Table not found");
const NO_SUCH_ITEM: ProblemEntry = refused(StatusCode::NOT_FOUND, "no_such_item", "Item not found");
const NO_SUCH_CONFLICT: ProblemEntry =
    refused(StatusCode::NOT_FOUND, "no_such_conflict", "Conflict not found");
const TOO_LARGE: ProblemEntry =
    refused(StatusCode::PAYLOAD_TOO_LARGE, "value_too_large", "The value is too large");
const NO_SUCH_PEER: ProblemEntry = refused(StatusCode::NOT_FOUND, "no_such_peer", "Peer not found");
const UPGRADE_NEEDED: ProblemEntry =
    unavailable("upgrade_needed", "A member runs an earlier release");
const NOT_A_MEMBER: ProblemEntry =
    refused(StatusCode::CONFLICT, "not_a_member", "The region was removed from its cluster");
const NO_SUCH_MEMBER: ProblemEntry =
    refused(StatusCode::NOT_FOUND, "no_such_member", "Member not found");
const BAD_KEY: ProblemEntry = refused(StatusCode::BAD_REQUEST, "bad_key", "Invalid key");
const TABLE_EXISTS: ProblemEntry =
    refused(StatusCode::CONFLICT, "table_exists", "The table exists with a different definition");
const TOO_MANY_TABLES: ProblemEntry =
    refused(StatusCode::UNPROCESSABLE_ENTITY, "too_many_tables", "Too many tables");
const VERSION_MISMATCH: ProblemEntry =
    refused(StatusCode::PRECONDITION_FAILED, "version_mismatch", "Precondition failed");
const IDEMPOTENCY_KEY_REUSED: ProblemEntry = refused(
    StatusCode::UNPROCESSABLE_ENTITY,
    "idempotency_key_reused",
    "The idempotency key was used for a different request",
);
const TOO_MANY_IDEMPOTENCY_KEYS: ProblemEntry = ProblemEntry {
    status: StatusCode::TOO_MANY_REQUESTS,
    ..unavailable("too_many_idempotency_keys", "Too many idempotency keys")
};
const WRONG_OPERATION: ProblemEntry = refused(
    StatusCode::UNPROCESSABLE_ENTITY,
    "wrong_type_operation",
    "The table's type does not support the operation",
);
const COUNTER_OVERFLOW: ProblemEntry =
    refused(StatusCode::UNPROCESSABLE_ENTITY, "counter_overflow", "Counter overflow");
/// The error precedes any change, so a retry is safe.
const UNREADABLE: ProblemEntry = ProblemEntry {
    status: StatusCode::INTERNAL_SERVER_ERROR,
    code: "storage_unreadable",
    title: "Stored data cannot be read",
    retry: Retry::Yes,
    outcome: ProblemOutcome::NotApplied,
};
const WRITE_UNKNOWN: ProblemEntry = ProblemEntry {
    status: StatusCode::INTERNAL_SERVER_ERROR,
    code: "storage_failed",
    title: "Storage error; the outcome is unknown",
    retry: Retry::No,
    outcome: ProblemOutcome::Unknown,
};

impl Problem {
    pub(crate) fn entry(&self) -> ProblemEntry {
        use StatusCode as S;
        let unfit = |code, title| refused(S::UNPROCESSABLE_ENTITY, code, title);
        let malformed = |code, title| refused(S::BAD_REQUEST, code, title);
        match self {
            Self::NoSuchRoute { .. } => refused(S::NOT_FOUND, "no_such_route", "Unknown path"),
            Self::PathTooLong { .. } => {
                refused(S::URI_TOO_LONG, "path_too_long", "The path is too long")
            }
            Self::MethodNotAllowed { .. } => {
                refused(S::METHOD_NOT_ALLOWED, "method_not_allowed", "Method not allowed")
            }
            Self::BadEncoding { .. } => malformed("bad_path", "Invalid path"),
            Self::UnreadableKey(_) | Self::BadKey(_) | Self::NoKey => BAD_KEY,
            Self::BadTableName(_) => malformed("bad_table_name", "Invalid table name"),
            Self::BadParameter { .. } => malformed("bad_parameter", "Invalid parameter"),
            Self::UnknownParameter { .. } => malformed("unknown_parameter", "Unknown parameter"),
            Self::BadHeader { .. } => malformed("bad_header", "Invalid header"),
            Self::BadCursor(_) | Self::ForeignCursor => malformed("bad_cursor", "Invalid cursor"),
            Self::NotSupportedYet { .. } => {
                unfit("not_supported_yet", "Not supported in this release")
            }
            Self::StrongNeedsHome => request::NO_HOME,
            Self::MediaType { .. } | Self::ContentEncoding => refused(
                S::UNSUPPORTED_MEDIA_TYPE,
                "unsupported_media_type",
                "Unsupported media type",
            ),
            Self::TooLarge { .. } => TOO_LARGE,
            Self::BodyTimeout { .. } => ProblemEntry {
                retry: Retry::Yes,
                ..refused(S::REQUEST_TIMEOUT, "body_timeout", "Timed out reading the body")
            },
            Self::BodyIncomplete => ProblemEntry {
                retry: Retry::Yes,
                ..malformed("body_incomplete", "Incomplete body")
            },
            Self::Json(_) | Self::BodyEncoding { .. } => {
                malformed("malformed_json", "Invalid JSON")
            }
            Self::BadPatch { .. } => malformed("bad_patch", "Invalid patch"),
            Self::WrongOperation { .. } => WRONG_OPERATION,
            Self::NumberTooLarge => COUNTER_OVERFLOW,
            Self::BadDefinition { .. } => malformed("bad_definition", "Invalid table definition"),
            Self::UnknownMember { .. } => unfit("unknown_member", "Unknown field"),
            Self::FixedMember { .. } => unfit("fixed_member", "The field cannot be changed"),
            Self::ResolverMismatch { .. } => {
                unfit("resolver_mismatch", "The table's type does not support the resolver")
            }
            Self::FieldsMismatch { .. } => {
                unfit("fields_mismatch", "The table's type does not support fields")
            }
            Self::RegionsMismatch { .. } => unfit("regions_mismatch", "Invalid regions"),
            Self::BadBackup { .. } => malformed("bad_backup", "Invalid backup request"),
            Self::NoSuchTable { .. } => NO_SUCH_TABLE,
            Self::NoSuchItem => NO_SUCH_ITEM,
            Self::NoSuchConflict => NO_SUCH_CONFLICT,
            Self::NoSuchPeer { .. } | Self::Resync(ResyncError::UnknownPeer(_)) => NO_SUCH_PEER,
            Self::ForeignHost { .. } => refused(S::FORBIDDEN, "foreign_host", "Host not allowed"),
            Self::ForeignOrigin { .. } => {
                refused(S::FORBIDDEN, "foreign_origin", "Origin not allowed")
            }
            Self::BadSession(_) => malformed("bad_session_token", "Invalid session token"),
            Self::WriteConcernTooLarge { .. } => {
                unfit("write_concern_too_large", "More regions requested than the cluster has")
            }
            Self::ReadQuorumTooLarge { .. } => {
                unfit("read_quorum_too_large", "More regions requested than the cluster has")
            }
            Self::StrategyMismatch { .. } => request::STRATEGY_MISMATCH,
            Self::BadHome { .. } | Self::BadFailover { .. } => {
                malformed("bad_home", "Invalid failover request")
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
            Self::BadMember { .. } => malformed("bad_member", "Invalid member"),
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
            ..refused(StatusCode::CONFLICT, "verify_running", "Another verification is running")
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
            unfit("backups_not_configured", "Backups are not configured")
        }
        RegionBackupError::Place(BackupTargetError::NotEmpty { .. }) => {
            conflict("backup_path_taken", "The backup directory is not empty")
        }
        RegionBackupError::Place(_) => unfit("backup_path_refused", "Invalid backup path"),
        RegionBackupError::Running => ProblemEntry {
            retry: Retry::Yes,
            ..conflict("backup_running", "Another backup is running")
        },
        RegionBackupError::CatchingUp => CATCHING_UP,
        RegionBackupError::Full { .. } => STORAGE_FULL,
        RegionBackupError::Stopping => STOPPING,
        // A failed backup leaves no files.
        _ => ProblemEntry { code: "backup_failed", title: "The backup failed", ..UNREADABLE },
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
        SubmitError::SettingsDiffer { .. } => {
            refused(StatusCode::CONFLICT, "settings_differ", "The regions' cluster settings differ")
        }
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
        _ => unavailable("stale_replica", "The region's data is too stale for the request"),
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
            "The member exists with a different address",
        ),
        WriteRefusal::NoSuchMember => NO_SUCH_MEMBER,
        WriteRefusal::TooManyMembers => {
            refused(StatusCode::UNPROCESSABLE_ENTITY, "too_many_members", "Too many members")
        }
        WriteRefusal::LastMember => {
            refused(StatusCode::CONFLICT, "last_member", "The last member cannot be removed")
        }
        WriteRefusal::UpgradeNeeded { .. } => UPGRADE_NEEDED,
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
        E::WrongValue { .. } => unfit("wrong_value", "Invalid value for the table's type"),
        E::TooLarge { .. } => TOO_LARGE,
        E::Immutable => unfit("immutable", "Items of a `first_write_wins` table cannot be deleted"),
        E::AlreadyWritten => conflict("already_written", "The item already has its first write"),
        E::TooManySiblings { .. } | E::TooManyReplaced { .. } | E::SiblingsTooLong { .. } => {
            conflict("too_many_siblings", "Too many siblings")
        }
        E::NoSuchConflict => NO_SUCH_CONFLICT,
        E::AlreadySettled { .. } => conflict("already_settled", "The conflict is already settled"),
        E::NotSettled => conflict("not_settled", "The conflict is not settled"),
        E::NotUndoable => unfit("not_undoable", "The restore cannot be undone"),
        E::WouldLoseAgain { .. } => {
            unfit("would_lose_again", "The restored value would lose again")
        }
        _ => unfit("refused", "Refused"),
    }
}

fn table(error: &TableError) -> ProblemEntry {
    let pending = |outcome| ProblemEntry {
        outcome,
        ..unavailable("definition_pending", "The table change is not confirmed by every region")
    };
    match error {
        TableError::Gone => NO_SUCH_TABLE,
        TableError::UpgradeNeeded { .. } => UPGRADE_NEEDED,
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
        ..unavailable(
            "membership_pending",
            "The membership change is not confirmed by every member",
        )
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
        MemberError::SelfRemoval => {
            refused(StatusCode::CONFLICT, "asked_to_leave", "A region cannot remove itself")
        }
        MemberError::Submit(error) => submit(error),
        _ => WRITE_UNKNOWN,
    }
}

#[cfg(test)]
mod tests;
