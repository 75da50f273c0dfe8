//! This module gives every problem its [code](Code). The code's row supplies the status, the title and the outcome.

use actix_web::http::StatusCode;
use tombolo_region::{
    MemberError, PauseError, RegionBackupError, ResyncError, TokenError, VerifyError,
};
use tombolo_replication::request::{ErrorCode as Code, Failure, RequestOutcome};
use tombolo_storage::backup::BackupTargetError;

use super::{Problem, ReachedLimit};

/// The row of a problem's code, with the status and the outcome that this problem has.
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

impl Problem {
    pub(crate) fn entry(&self) -> ProblemEntry {
        if let Self::AtEntry { problem, .. } = self {
            return problem.entry();
        }
        let failure = self.failure().unwrap_or_else(|| Failure::new(self.code(), String::new()));
        let code = failure.code;
        let status = match self {
            // This resolver is named by the path, and not by a table's definition.
            Self::NoSuchResolver { .. } => StatusCode::NOT_FOUND,
            _ => StatusCode::from_u16(code.status()).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR),
        };
        let outcome = match self {
            Self::Member(MemberError::Pending { .. }) => RequestOutcome::AppliedLocally,
            Self::Member(
                MemberError::SequencerUnreachable { .. }
                | MemberError::Undecided { .. }
                | MemberError::NotPromoted,
            ) => RequestOutcome::Unknown,
            _ => failure.outcome,
        };
        let retry = match status {
            _ if !failure.is_retryable => Retry::No,
            StatusCode::SERVICE_UNAVAILABLE
            | StatusCode::INSUFFICIENT_STORAGE
            | StatusCode::TOO_MANY_REQUESTS => Retry::Later,
            _ => Retry::Yes,
        };
        ProblemEntry { status, code: code.name(), title: code.title(), retry, outcome }
    }

    pub(super) fn code(&self) -> Code {
        match self {
            Self::NoSuchRoute { .. } | Self::AdminPath { .. } => Code::NoSuchRoute,
            Self::PathTooLong { .. } => Code::PathTooLong,
            Self::MethodNotAllowed { .. } => Code::MethodNotAllowed,
            Self::BadEncoding { .. } => Code::BadPath,
            Self::UnreadableKey(_) | Self::BadKey(_) | Self::NoKey => Code::BadKey,
            Self::BadParameter { .. } => Code::BadParameter,
            Self::UnknownParameter { .. } => Code::UnknownParameter,
            Self::BadHeader { .. } => Code::BadHeader,
            Self::BadPosition(_) => Code::BadPosition,
            Self::BadCursor(_) => Code::BadCursor,
            Self::NotSupportedYet { .. } => Code::NotSupportedYet,
            Self::StrongNeedsHome => Code::StrongNeedsHome,
            Self::MediaType { .. } | Self::ContentEncoding | Self::UnknownCompression => {
                Code::UnsupportedMediaType
            }
            Self::TooLarge { .. } | Self::ValueTooLarge { .. } => Code::ValueTooLarge,
            Self::BadEntry { .. } => Code::BadEntry,
            Self::TooManyEntries { .. } => Code::TooManyEntries,
            Self::AtEntry { problem, .. } | Self::Advised { problem, .. } => problem.code(),
            Self::HeadTimeout { .. } => Code::HeadTimeout,
            Self::BodyTimeout { .. } => Code::BodyTimeout,
            Self::BodyIncomplete | Self::BrokenGzip(_) => Code::BodyIncomplete,
            Self::Json(_) | Self::BodyEncoding { .. } => Code::MalformedJson,
            Self::BadPatch { .. } => Code::BadPatch,
            Self::WrongOperation { .. } => Code::WrongTypeOperation,
            Self::NumberTooLarge => Code::CounterOverflow,
            Self::BadDefinition { .. } => Code::BadDefinition,
            Self::UnknownMember { .. } => Code::UnknownMember,
            Self::FixedMember { .. } => Code::FixedMember,
            Self::ResolverMismatch { .. } => Code::ResolverMismatch,
            Self::BadResolver { .. } => Code::BadResolver,
            Self::NoSuchResolver { .. } => Code::NoSuchResolver,
            Self::FieldsMismatch { .. } => Code::FieldsMismatch,
            Self::SchemaMismatch { .. } => Code::SchemaMismatch,
            Self::RegionsMismatch { .. } => Code::RegionsMismatch,
            Self::BadBackup { .. } => Code::BadBackup,
            Self::NoSuchItem => Code::NoSuchItem,
            Self::NoSuchConflict => Code::NoSuchConflict,
            Self::NoSuchPeer { .. } | Self::Resync(ResyncError::UnknownPeer(_)) => Code::NoSuchPeer,
            Self::RemoteAction { .. } => Code::Forbidden,
            Self::ForeignHost { .. } => Code::ForeignHost,
            Self::ForeignOrigin { .. } | Self::UnlistedOrigin { .. } => Code::ForeignOrigin,
            Self::TlsRequired => Code::TlsRequired,
            Self::Unauthenticated(_) => Code::Unauthenticated,
            Self::Limited { limit: ReachedLimit::Connections(_), .. } => Code::TooManyConnections,
            Self::Limited { .. } => Code::RateLimited,
            Self::TokensStale => Code::StorageUnavailable,
            Self::TokensOutdated => Code::CatchingUp,
            Self::KeysUnavailable => Code::JwksUnavailable,
            Self::BadTokenRequest { .. } => Code::BadTokenRequest,
            Self::NoSuchToken => Code::NoSuchToken,
            Self::Token(error) => token_code(error),
            Self::BadSession(_) => Code::BadSessionToken,
            Self::WriteConcernTooLarge { .. } => Code::WriteConcernTooLarge,
            Self::ReadQuorumTooLarge { .. } => Code::ReadQuorumTooLarge,
            Self::StrategyMismatch { .. } => Code::StrategyMismatch,
            Self::BadHome { .. } | Self::BadFailover { .. } => Code::BadHome,
            Self::Request(error) | Self::Redefinition { error, .. } => error.failure().code,
            Self::NotReady { .. } | Self::NodeNotReady { .. } => Code::NotReady,
            Self::Takeover | Self::Misrelayed | Self::HolderUnreachable { .. } => Code::Starting,
            Self::HolderUnanswered { .. } => Code::ForwardUnanswered,
            Self::NoSuchSpace { .. } => Code::NoSuchSpace,
            Self::SpaceUnavailable { .. } => Code::SpaceUnavailable,
            Self::OutsideSpace { .. } => Code::OutsideSpace,
            Self::Stopping => Code::Stopping,
            Self::Verify(error) | Self::Resync(ResyncError::Verify(error)) => verify_code(*error),
            Self::Backup(error) => backup_code(error),
            Self::Unreadable(error) if error.database().is_some() => Code::StorageUnavailable,
            Self::Unreadable(_) => Code::StorageUnreadable,
            Self::Version(_) => Code::VersionUnwritable,
            Self::Pause(error) => pause_code(error),
            Self::Submit(error) => error.failure().code,
            Self::Table(error) => error.failure().code,
            Self::NoSuchMember { .. } => Code::NoSuchMember,
            Self::BadMember { .. } => Code::BadMember,
            Self::Member(error) => member_code(error),
        }
    }
}

fn token_code(error: &TokenError) -> Code {
    match error {
        TokenError::Gate(error) => error.failure().code,
        TokenError::TooMany => Code::TooManyTokens,
        TokenError::NotIssued(error) => error.failure().code,
        TokenError::NotStored | TokenError::Random(_) => Code::StorageFailed,
    }
}

fn pause_code(error: &PauseError) -> Code {
    match error {
        PauseError::UnknownPeer(_) => Code::NoSuchPeer,
        PauseError::Stopping => Code::Stopping,
        _ => Code::StorageFailed,
    }
}

fn verify_code(error: VerifyError) -> Code {
    match error {
        VerifyError::Running => Code::VerifyRunning,
        VerifyError::CatchingUp => Code::CatchingUp,
        VerifyError::Voided => Code::NotReady,
        // No other error has any effect either.
        _ => Code::Stopping,
    }
}

fn backup_code(error: &RegionBackupError) -> Code {
    match error {
        RegionBackupError::NotConfigured => Code::BackupsNotConfigured,
        RegionBackupError::Place(BackupTargetError::NotEmpty { .. }) => Code::BackupPathTaken,
        RegionBackupError::Place(_) => Code::BackupPathRefused,
        RegionBackupError::Running => Code::BackupRunning,
        RegionBackupError::CatchingUp => Code::CatchingUp,
        RegionBackupError::Full { .. } => Code::StorageFull,
        RegionBackupError::Stopping => Code::Stopping,
        // A failed backup leaves no files.
        _ => Code::BackupFailed,
    }
}

fn member_code(error: &MemberError) -> Code {
    match error {
        MemberError::Pending { .. }
        | MemberError::Weakened { .. }
        | MemberError::RemovalPending { .. }
        | MemberError::Unsettled { .. }
        | MemberError::StillConnected { .. }
        | MemberError::TooFewCopies { .. }
        | MemberError::SequencerUnreachable { .. }
        | MemberError::Undecided { .. }
        | MemberError::NotPromoted => Code::MembershipPending,
        MemberError::NotListed { .. } => Code::SpaceConflict,
        MemberError::SelfRemoval => Code::AskedToLeave,
        MemberError::Submit(error) => error.failure().code,
        _ => Code::StorageFailed,
    }
}

#[cfg(test)]
mod tests;
