//! These rows give each of a region's error codes its status and title.

use actix_web::http::StatusCode;
use tombolo_replication::request::{ErrorCode, Failure};

use super::{ProblemEntry, Retry};

pub(super) fn entry(failure: &Failure) -> ProblemEntry {
    let (status, title) = row(failure.code);
    let retry = match status {
        _ if !failure.is_retryable => Retry::No,
        StatusCode::SERVICE_UNAVAILABLE
        | StatusCode::INSUFFICIENT_STORAGE
        | StatusCode::TOO_MANY_REQUESTS => Retry::Later,
        _ => Retry::Yes,
    };
    ProblemEntry { status, code: failure.code.name(), title, retry, outcome: failure.outcome }
}

/// Returns the entry of `code` with its usual outcome.
pub(super) fn usual(code: ErrorCode) -> ProblemEntry {
    entry(&Failure::new(code, String::new()))
}

fn row(code: ErrorCode) -> (StatusCode, &'static str) {
    use {ErrorCode as C, StatusCode as S};
    let unavailable = |title| (S::SERVICE_UNAVAILABLE, title);
    let unfit = |title| (S::UNPROCESSABLE_ENTITY, title);
    match code {
        C::AllowanceExhausted => (S::CONFLICT, "The reachable shares are too small"),
        C::AlreadySettled => (S::CONFLICT, "The conflict is already settled"),
        C::AlreadyWritten => (S::CONFLICT, "The item exists and cannot be overwritten"),
        C::BadCursor => (S::BAD_REQUEST, "Invalid cursor"),
        C::BadParameter => (S::BAD_REQUEST, "Invalid parameter"),
        C::BadPointer => unfit("Invalid JSON pointer"),
        C::BadPosition => (S::BAD_REQUEST, "Invalid position"),
        C::BadTableName => (S::BAD_REQUEST, "Invalid table name"),
        C::BelowFloor => (S::CONFLICT, "The counter would go below its floor"),
        C::CatchingUp => unavailable("The region is copying a snapshot"),
        C::ClaimUndecided => unavailable("No majority can check the global condition"),
        C::ClockAhead => unavailable("The region's clock is too far ahead"),
        C::CounterOverflow => unfit("Counter overflow"),
        C::DefinitionPending => unavailable("The table change is not confirmed by every region"),
        C::DuplicateKey => unfit("The transaction names an item twice"),
        C::ExpiryUnsupported => unfit("The table's items cannot expire"),
        C::Forbidden => (S::FORBIDDEN, "The token does not allow this"),
        C::ForwardUnanswered => (S::GATEWAY_TIMEOUT, "The forwarded request was not answered"),
        C::HomeUnavailable => unavailable("The table's home region is unavailable"),
        C::IdempotencyKeyReused => unfit("The idempotency key was used for a different request"),
        C::Immutable => unfit("Items of a `first_write_wins` table cannot be deleted"),
        C::IndexBuilding => unavailable("The index is being built"),
        C::LastMember => (S::CONFLICT, "The last member cannot be removed"),
        C::MemberExists => (S::CONFLICT, "The member exists with a different address"),
        C::NoSuchConflict => (S::NOT_FOUND, "Conflict not found"),
        C::NoSuchIndex => (S::NOT_FOUND, "Index not found"),
        C::NoSuchItem => (S::NOT_FOUND, "Item not found"),
        C::NoSuchMember => (S::NOT_FOUND, "Member not found"),
        C::NoSuchResolver => unfit("Resolver not found"),
        C::NoSuchTable => (S::NOT_FOUND, "Table not found"),
        C::NotAMember => (S::CONFLICT, "The region was removed from its cluster"),
        C::NotSettled => (S::CONFLICT, "The conflict is not settled"),
        C::NotUndoable => unfit("The restore cannot be undone"),
        C::Overloaded => unavailable("The region is overloaded"),
        C::PositionExpired => (S::GONE, "The changes since that position are no longer kept"),
        C::QuorumUnavailable => unavailable("Quorum not reached"),
        C::Refused => unfit("Refused"),
        C::ResolverInUse => (S::CONFLICT, "A table uses the resolver"),
        C::SettingsDiffer => (S::CONFLICT, "The regions' cluster settings differ"),
        C::StaleReplica => unavailable("The region's data is too stale for the request"),
        C::Starting => unavailable("The region is starting"),
        C::Stopping => unavailable("The region is stopping"),
        C::StorageFailed => (S::INTERNAL_SERVER_ERROR, "Storage error; the outcome is unknown"),
        C::StorageFull => (S::INSUFFICIENT_STORAGE, "The region's disk is full"),
        C::StorageUnavailable => unavailable("The region's database is unavailable"),
        C::StorageUnreadable => (S::INTERNAL_SERVER_ERROR, "Stored data cannot be read"),
        C::StrategyMismatch => unfit("Invalid strategy for this request"),
        C::StrongNeedsHome => unfit("The table has no home region"),
        C::TableExists => (S::CONFLICT, "The table exists with a different definition"),
        C::TooManyIdempotencyKeys => (S::TOO_MANY_REQUESTS, "Too many idempotency keys"),
        C::TooManyMembers => unfit("Too many members"),
        C::TooManyResolvers => unfit("Too many resolvers"),
        C::TooManySiblings => (S::CONFLICT, "Too many siblings"),
        C::TooManyTables => unfit("Too many tables"),
        C::Unauthenticated => (S::UNAUTHORIZED, "A valid token is needed"),
        C::UpgradeNeeded => unavailable("A member runs an earlier release"),
        C::ValueTooLarge => (S::PAYLOAD_TOO_LARGE, "The value is too large"),
        C::VersionMismatch => (S::PRECONDITION_FAILED, "Precondition failed"),
        C::WouldLoseAgain => unfit("The restored value would lose the conflict again"),
        C::WriteConcernUnmet => (S::GATEWAY_TIMEOUT, "Too few regions confirmed the write in time"),
        C::WrongTypeOperation => unfit("The table's type does not support the operation"),
        C::WrongValue => unfit("Invalid value for the table's type"),
    }
}
