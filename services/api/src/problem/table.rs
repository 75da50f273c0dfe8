//! The error table maps every problem to its status, code and outcome.

mod request;

use actix_web::http::StatusCode;
use tombolo_actors::{
    MemberError, PauseError, RegionBackupError, ResyncError, TokenError, VerifyError,
};
use tombolo_replication::request::{ErrorCode, RequestOutcome};
use tombolo_storage::backup::BackupTargetError;

use self::request::{entry, usual};
use super::{Limit, Problem};

/// One row of the error table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ProblemEntry {
    pub(crate) status: StatusCode,
    /// The stable code, in snake case.
    pub(crate) code: &'static str,
    /// The code in words.
    pub(crate) title: &'static str,
    pub(crate) retry: Retry,
    pub(crate) outcome: RequestOutcome,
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

impl ProblemEntry {
    pub(crate) fn is_retryable(self) -> bool {
        self.retry != Retry::No
    }
}

/// Describes a permanent error without effect.
const fn refused(status: StatusCode, code: &'static str, title: &'static str) -> ProblemEntry {
    ProblemEntry { status, code, title, retry: Retry::No, outcome: RequestOutcome::NotApplied }
}

/// Describes a temporary error without effect.
const fn unavailable(code: &'static str, title: &'static str) -> ProblemEntry {
    let status = StatusCode::SERVICE_UNAVAILABLE;
    ProblemEntry { status, code, title, retry: Retry::Later, outcome: RequestOutcome::NotApplied }
}

const NO_SUCH_PEER: ProblemEntry = refused(StatusCode::NOT_FOUND, "no_such_peer", "Peer not found");

impl Problem {
    #[expect(clippy::too_many_lines, reason = "it is one table, with a row for each problem")]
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
            Self::UnreadableKey(_) | Self::BadKey(_) | Self::NoKey => {
                malformed("bad_key", "Invalid key")
            }
            Self::BadParameter { .. } => malformed("bad_parameter", "Invalid parameter"),
            Self::UnknownParameter { .. } => malformed("unknown_parameter", "Unknown parameter"),
            Self::BadHeader { .. } => malformed("bad_header", "Invalid header"),
            Self::BadPosition(_) => usual(ErrorCode::BadPosition),
            Self::BadCursor(_) => usual(ErrorCode::BadCursor),
            Self::NotSupportedYet { .. } => {
                unfit("not_supported_yet", "Not supported in this release")
            }
            Self::StrongNeedsHome => usual(ErrorCode::StrongNeedsHome),
            Self::MediaType { .. } | Self::ContentEncoding => refused(
                S::UNSUPPORTED_MEDIA_TYPE,
                "unsupported_media_type",
                "Unsupported media type",
            ),
            Self::TooLarge { .. } | Self::ValueTooLarge { .. } => usual(ErrorCode::ValueTooLarge),
            Self::BadEntry { .. } => malformed("bad_entry", "Invalid entry"),
            Self::TooManyEntries { .. } => unfit("too_many_entries", "Too many entries"),
            Self::AtEntry { problem, .. } => problem.entry(),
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
            Self::WrongOperation { .. } => usual(ErrorCode::WrongTypeOperation),
            Self::NumberTooLarge => usual(ErrorCode::CounterOverflow),
            Self::BadDefinition { .. } => malformed("bad_definition", "Invalid table definition"),
            Self::UnknownMember { .. } => unfit("unknown_member", "Unknown field"),
            Self::FixedMember { .. } => unfit("fixed_member", "The field cannot be changed"),
            Self::ResolverMismatch { .. } => {
                unfit("resolver_mismatch", "The table's type does not support the resolver")
            }
            Self::BadResolver { .. } => unfit("bad_resolver", "Invalid resolver"),
            Self::NoSuchResolver { .. } => {
                ProblemEntry { status: S::NOT_FOUND, ..usual(ErrorCode::NoSuchResolver) }
            }
            Self::FieldsMismatch { .. } => {
                unfit("fields_mismatch", "The table's type does not support fields")
            }
            Self::SchemaMismatch { .. } => {
                unfit("schema_mismatch", "The table cannot have these fields or indexes")
            }
            Self::RegionsMismatch { .. } => unfit("regions_mismatch", "Invalid regions"),
            Self::BadBackup { .. } => malformed("bad_backup", "Invalid backup request"),
            Self::NoSuchItem => usual(ErrorCode::NoSuchItem),
            Self::NoSuchConflict => usual(ErrorCode::NoSuchConflict),
            Self::NoSuchPeer { .. } | Self::Resync(ResyncError::UnknownPeer(_)) => NO_SUCH_PEER,
            Self::RemoteAction { .. } => usual(ErrorCode::Forbidden),
            Self::ForeignHost { .. } => refused(S::FORBIDDEN, "foreign_host", "Host not allowed"),
            Self::ForeignOrigin { .. } | Self::UnlistedOrigin { .. } => {
                refused(S::FORBIDDEN, "foreign_origin", "Origin not allowed")
            }
            Self::TlsRequired => malformed("tls_required", "The port needs TLS"),
            Self::Unauthenticated(_) => usual(ErrorCode::Unauthenticated),
            Self::Limited { limit, .. } => limited(*limit),
            Self::TokensOutdated => usual(ErrorCode::CatchingUp),
            Self::KeysUnavailable => {
                unavailable("jwks_unavailable", "The identity provider's keys are unavailable")
            }
            Self::BadTokenRequest { .. } => malformed("bad_token_request", "Invalid token request"),
            Self::NoSuchToken => refused(S::NOT_FOUND, "no_such_token", "Token not found"),
            Self::Token(error) => token(error),
            Self::BadSession(_) => malformed("bad_session_token", "Invalid session token"),
            Self::WriteConcernTooLarge { .. } => {
                unfit("write_concern_too_large", "More regions requested than the cluster has")
            }
            Self::ReadQuorumTooLarge { .. } => {
                unfit("read_quorum_too_large", "More regions requested than the cluster has")
            }
            Self::StrategyMismatch { .. } => usual(ErrorCode::StrategyMismatch),
            Self::BadHome { .. } | Self::BadFailover { .. } => {
                malformed("bad_home", "Invalid failover request")
            }
            Self::Request(error) => entry(&error.failure()),
            Self::NotReady { .. } | Self::NodeNotReady { .. } => {
                unavailable("not_ready", "The region is not ready")
            }
            Self::Takeover | Self::Misrelayed | Self::HolderUnreachable { .. } => {
                usual(ErrorCode::Starting)
            }
            Self::HolderUnanswered { .. } => usual(ErrorCode::ForwardUnanswered),
            Self::Stopping => usual(ErrorCode::Stopping),
            Self::Verify(error) | Self::Resync(ResyncError::Verify(error)) => verify(*error),
            Self::Backup(error) => backup(error),
            Self::Unreadable(error) if error.database().is_some() => {
                usual(ErrorCode::StorageUnavailable)
            }
            Self::Unreadable(_) => usual(ErrorCode::StorageUnreadable),
            Self::Version(_) => {
                ProblemEntry { code: "version_unwritable", ..usual(ErrorCode::StorageFailed) }
            }
            Self::Pause(error) => pause(error),
            Self::Submit(error) => entry(&error.failure()),
            Self::Table(error) => entry(&error.failure()),
            Self::NoSuchMember { .. } => usual(ErrorCode::NoSuchMember),
            Self::BadMember { .. } => malformed("bad_member", "Invalid member"),
            Self::Member(error) => member(error),
        }
    }
}

fn limited(limit: Limit) -> ProblemEntry {
    let (code, title) = match limit {
        Limit::Requests(_) | Limit::Entries(_) | Limit::Logins => {
            ("rate_limited", "Too many requests")
        }
        Limit::Connections(_) => ("too_many_connections", "Too many connections"),
    };
    ProblemEntry { status: StatusCode::TOO_MANY_REQUESTS, ..unavailable(code, title) }
}

fn token(error: &TokenError) -> ProblemEntry {
    match error {
        TokenError::UpgradeNeeded { .. } => usual(ErrorCode::UpgradeNeeded),
        TokenError::TooMany => {
            refused(StatusCode::UNPROCESSABLE_ENTITY, "too_many_tokens", "Too many tokens")
        }
        TokenError::NotIssued(error) => entry(&error.failure()),
        TokenError::NotStored | TokenError::Random(_) => usual(ErrorCode::StorageFailed),
    }
}

fn pause(error: &PauseError) -> ProblemEntry {
    match error {
        PauseError::UnknownPeer(_) => NO_SUCH_PEER,
        PauseError::Stopping => usual(ErrorCode::Stopping),
        _ => usual(ErrorCode::StorageFailed),
    }
}

fn verify(error: VerifyError) -> ProblemEntry {
    match error {
        VerifyError::Running => ProblemEntry {
            retry: Retry::Yes,
            ..refused(StatusCode::CONFLICT, "verify_running", "Another verification is running")
        },
        VerifyError::CatchingUp => usual(ErrorCode::CatchingUp),
        // No other error has any effect either.
        _ => usual(ErrorCode::Stopping),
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
        RegionBackupError::CatchingUp => usual(ErrorCode::CatchingUp),
        RegionBackupError::Full { .. } => usual(ErrorCode::StorageFull),
        RegionBackupError::Stopping => usual(ErrorCode::Stopping),
        // A failed backup leaves no files.
        _ => ProblemEntry {
            code: "backup_failed",
            title: "The backup failed",
            ..usual(ErrorCode::StorageUnreadable)
        },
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
        MemberError::Pending { .. } => pending(RequestOutcome::AppliedLocally),
        MemberError::RemovalPending { .. }
        | MemberError::Unsettled { .. }
        | MemberError::StillConnected { .. }
        | MemberError::TooFewCopies { .. }
        | MemberError::SequencerUnsettled { .. } => pending(RequestOutcome::NotApplied),
        MemberError::SequencerUnreachable { .. }
        | MemberError::Undecided { .. }
        | MemberError::NotPromoted => pending(RequestOutcome::Unknown),
        MemberError::SelfRemoval => {
            refused(StatusCode::CONFLICT, "asked_to_leave", "A region cannot remove itself")
        }
        MemberError::Submit(error) => entry(&error.failure()),
        _ => usual(ErrorCode::StorageFailed),
    }
}

#[cfg(test)]
mod tests;
