//! Each error of a request maps to one failure: its code, its outcome, and whether to retry.

use tombolo_replication::request::{ErrorCode, Failure, RequestOutcome};

use super::{RequestError, RouteError, SubmitError, TableError};

impl RequestError {
    /// Describes the error for a client of any protocol.
    pub fn failure(&self) -> Failure {
        let plain = |code| Failure::new(code, self.to_string());
        match self {
            Self::Unauthenticated => plain(ErrorCode::Unauthenticated),
            Self::Forbidden(_) => plain(ErrorCode::Forbidden),
            Self::Route(RouteError::Overloaded) => plain(ErrorCode::Overloaded),
            Self::Route(RouteError::Share(_)) => plain(ErrorCode::RateLimited),
            Self::Route(RouteError::Stopping) => plain(ErrorCode::Stopping),
            Self::Route(RouteError::Stale | RouteError::TooOld { .. }) => {
                plain(ErrorCode::StaleReplica)
            }
            Self::Submit(error) => error.failure(),
            Self::Table(error) => error.failure(),
            Self::Unreadable(error) if error.database().is_some() => {
                plain(ErrorCode::StorageUnavailable)
            }
            Self::Unreadable(_) => plain(ErrorCode::StorageUnreadable),
            Self::Unsupported(_) => plain(ErrorCode::StrategyMismatch),
            Self::HomeUnavailable { home, .. } | Self::TargetUnavailable { target: home, .. } => {
                Failure { regions: Some(vec![*home]), ..plain(ErrorCode::HomeUnavailable) }
            }
            Self::QuorumUnavailable(shortfall) => Failure {
                shortfall: Some(shortfall.clone()),
                ..plain(ErrorCode::QuorumUnavailable)
            },
            Self::ClaimUndecided(_) => plain(ErrorCode::ClaimUndecided),
            Self::BelowFloor { .. } => plain(ErrorCode::BelowFloor),
            Self::AllowanceExhausted { shares, silent } => Failure {
                regions: Some(silent.clone()),
                shares: shares.clone(),
                ..plain(ErrorCode::AllowanceExhausted)
            },
            Self::ConcernUnmet { shortfall, is_leaderless, is_idempotent } => Failure {
                outcome: if *is_leaderless {
                    RequestOutcome::Unknown
                } else {
                    RequestOutcome::AppliedLocally
                },
                is_retryable: *is_idempotent,
                shortfall: Some(shortfall.clone()),
                ..plain(ErrorCode::WriteConcernUnmet)
            },
            Self::TooManyEntries { .. } => plain(ErrorCode::Refused),
            Self::Unforwardable(_) | Self::ChangeTooLarge { .. } | Self::ReadTooLarge { .. } => {
                plain(ErrorCode::ValueTooLarge)
            }
            Self::ForwardUnanswered { .. } | Self::Relayed(_) => {
                plain(ErrorCode::ForwardUnanswered)
            }
            Self::NoSuchTable { .. } => plain(ErrorCode::NoSuchTable),
            Self::BadTableName(_) => plain(ErrorCode::BadTableName),
            Self::PositionExpired(_) => plain(ErrorCode::PositionExpired),
            Self::Index(error) => plain(error.code()),
            Self::CostlyFilter(_) => plain(ErrorCode::FilterTooCostly),
            Self::ForeignCursor => plain(ErrorCode::BadCursor),
            Self::AtEntry { index, error } => Failure { index: Some(*index), ..error.failure() },
            Self::Remote(failure) => (**failure).clone(),
        }
    }
}

impl SubmitError {
    /// Describes the error for a client of any protocol.
    pub fn failure(&self) -> Failure {
        let code = match self {
            Self::Overloaded => ErrorCode::Overloaded,
            Self::Share(_) => ErrorCode::RateLimited,
            Self::StorageFull => ErrorCode::StorageFull,
            Self::WritesStopped(_) | Self::Voided => ErrorCode::NotReady,
            Self::Database(_) | Self::NotNoted { .. } => ErrorCode::StorageUnavailable,
            Self::ClockAhead => ErrorCode::ClockAhead,
            Self::Starting => ErrorCode::Starting,
            Self::CatchingUp | Self::Empty => ErrorCode::CatchingUp,
            Self::NotAMember => ErrorCode::NotAMember,
            Self::SettingsDiffer { .. } => ErrorCode::SettingsDiffer,
            Self::Stopping | Self::Leaving => ErrorCode::Stopping,
            Self::Refused(refusal) => refusal.into(),
            Self::ItemsTooLarge(_) => ErrorCode::ValueTooLarge,
            Self::Unreadable { .. } | Self::TextExceedsMemory { .. } => {
                ErrorCode::StorageUnreadable
            }
            // The client retries the first two itself, so no caller gets them.
            Self::NotHome | Self::TooManyUnconfirmed | Self::Unknown => ErrorCode::StorageFailed,
        };
        Failure::new(code, self.to_string())
    }
}

impl TableError {
    /// Describes the error for a client of any protocol.
    pub fn failure(&self) -> Failure {
        use RequestOutcome::{AppliedLocally, NotApplied, Unknown};
        let waiting = |code, outcome, regions| Failure {
            outcome,
            regions: Some(regions),
            ..Failure::new(code, self.to_string())
        };
        let pending = ErrorCode::DefinitionPending;
        match self {
            Self::Gone => Failure::new(ErrorCode::NoSuchTable, self.to_string()),
            Self::Obstructed(obstacle) => RequestError::from(obstacle.clone()).failure(),
            Self::UpgradeNeeded { regions } => {
                waiting(ErrorCode::UpgradeNeeded, NotApplied, regions.clone())
            }
            Self::Pending { regions } | Self::Weakened { regions, .. } => {
                waiting(pending, AppliedLocally, regions.clone())
            }
            Self::Unsettled { regions } => waiting(pending, NotApplied, regions.clone()),
            Self::Undecided { regions } | Self::Unfinished { regions } => {
                waiting(pending, Unknown, regions.clone())
            }
            Self::Overtaken => waiting(pending, Unknown, Vec::new()),
            Self::SequencerUnreachable { region } => waiting(pending, Unknown, vec![*region]),
            Self::Submit(error) => error.failure(),
        }
    }
}
