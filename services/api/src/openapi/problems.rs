//! This module groups error codes by call. Their rows supply the statuses and the titles.

use std::collections::BTreeMap;

use tombolo_replication::request::ErrorCode as Code;

use crate::http::route::{ListenerKind, Property, Route, Rule, Verb};

type Codes = &'static [Code];

/// The errors of any call that may need a token.
const GUARDED_CALL: Codes = &[
    Code::Unauthenticated,
    Code::Forbidden,
    Code::RateLimited,
    Code::TooManyConnections,
    Code::CatchingUp,
    Code::JwksUnavailable,
];
pub(super) const TABLE_PATH: Codes = &[Code::BadPath, Code::BadTableName, Code::NoSuchTable];
pub(super) const TABLE_QUERY: Codes =
    &[Code::BadTableName, Code::NoSuchTable, Code::Stopping, Code::StorageUnreadable];
pub(super) const ITEM_KEY: Codes = &[Code::BadKey];
pub(super) const GUARANTEES: Codes = &[Code::BadParameter, Code::StrongNeedsHome];
pub(super) const CONCERN: Codes = &[Code::WriteConcernTooLarge];
pub(super) const UNMET: Codes = &[Code::WriteConcernUnmet];
/// The errors if no reachable region can give the guarantees.
pub(super) const BEHIND: Codes = &[
    Code::StaleReplica,
    Code::HomeUnavailable,
    Code::QuorumUnavailable,
    Code::ReadQuorumTooLarge,
    Code::Overloaded,
    Code::Stopping,
];
pub(super) const UNANSWERED: Codes = &[Code::ForwardUnanswered];
/// The errors of conditions and idempotency keys.
pub(super) const CONDITIONS: Codes = &[
    Code::BadHeader,
    Code::VersionMismatch,
    Code::IdempotencyKeyReused,
    Code::TooManyIdempotencyKeys,
];
pub(super) const READ_ITEM: Codes =
    &[Code::NoSuchItem, Code::StorageUnreadable, Code::VersionUnwritable];
pub(super) const READ_ROWS: Codes = &[Code::StorageUnreadable, Code::VersionUnwritable];
pub(super) const JSON_BODY: Codes = &[
    Code::UnsupportedMediaType,
    Code::ValueTooLarge,
    Code::BodyTimeout,
    Code::BodyIncomplete,
    Code::MalformedJson,
];
pub(super) const SOURCE_BODY: Codes = &[
    Code::UnsupportedMediaType,
    Code::ValueTooLarge,
    Code::BodyTimeout,
    Code::BodyIncomplete,
    Code::BadResolver,
];
pub(super) const WRITE_ITEM: Codes = &[
    Code::RuleViolated,
    Code::QuotaExceeded,
    Code::TableFull,
    Code::ClaimUndecided,
    Code::StrategyMismatch,
    Code::UpgradeNeeded,
    Code::NotAMember,
    Code::Overloaded,
    Code::NotReady,
    Code::StorageFull,
    Code::ClockAhead,
    Code::Starting,
    Code::Stopping,
    Code::StorageUnreadable,
    Code::StorageFailed,
    Code::VersionUnwritable,
];
pub(super) const PUT_ITEM: Codes = &[
    Code::WrongTypeOperation,
    Code::WrongValue,
    Code::AlreadyWritten,
    Code::TooManySiblings,
    Code::CounterOverflow,
    Code::ExpiryUnsupported,
];
pub(super) const PATCH_ITEM: Codes = &[
    Code::BadPatch,
    Code::BadPointer,
    Code::WrongTypeOperation,
    Code::WrongValue,
    Code::CounterOverflow,
    Code::BelowFloor,
    Code::AllowanceExhausted,
    Code::NoSuchItem,
    Code::ExpiryUnsupported,
];
/// The errors of a body with entries.
pub(super) const ENTRIES: Codes = &[
    Code::BadEntry,
    Code::UnknownMember,
    Code::TooManyEntries,
    Code::BadKey,
    Code::BadTableName,
    Code::NoSuchTable,
];
pub(super) const DEFINE: Codes = &[
    Code::BadPath,
    Code::BadTableName,
    Code::BadDefinition,
    Code::NotSupportedYet,
    Code::UnknownMember,
    Code::ResolverMismatch,
    Code::NoSuchResolver,
    Code::FieldsMismatch,
    Code::SchemaMismatch,
    Code::BadPointer,
    Code::ExpiryUnsupported,
    Code::RegionsMismatch,
    Code::StrategyMismatch,
    Code::UpgradeNeeded,
    Code::TableExists,
    Code::TooManyTables,
];
pub(super) const ALTER: Codes = &[
    Code::BadDefinition,
    Code::NotSupportedYet,
    Code::UnknownMember,
    Code::FixedMember,
    Code::NoSuchResolver,
    Code::SchemaMismatch,
    Code::BadPointer,
    Code::ExpiryUnsupported,
    Code::RegionsMismatch,
    Code::StrategyMismatch,
    Code::UpgradeNeeded,
    Code::HomeUnavailable,
    Code::QuorumUnavailable,
];
pub(super) const BACK_UP: Codes = &[
    Code::BadBackup,
    Code::BackupsNotConfigured,
    Code::BackupPathRefused,
    Code::BackupPathTaken,
    Code::BackupRunning,
    Code::BackupFailed,
    Code::StorageFull,
    Code::Stopping,
];
pub(super) const TABLE_CHANGE: Codes = &[
    Code::DefinitionPending,
    Code::NotAMember,
    Code::SettingsDiffer,
    Code::Overloaded,
    Code::NotReady,
    Code::StorageFull,
    Code::ClockAhead,
    Code::Starting,
    Code::Stopping,
    Code::StorageFailed,
];
pub(super) const MEMBERS: Codes = &[
    Code::MembershipPending,
    Code::NotAMember,
    Code::SettingsDiffer,
    Code::CatchingUp,
    Code::Overloaded,
    Code::StorageFull,
    Code::ClockAhead,
    Code::Starting,
    Code::Stopping,
    Code::StorageFailed,
];
pub(super) const ADD_MEMBER: Codes =
    &[Code::BadMember, Code::UnknownMember, Code::MemberExists, Code::TooManyMembers];
pub(super) const REMOVE_MEMBER: Codes =
    &[Code::BadPath, Code::NoSuchMember, Code::LastMember, Code::AskedToLeave, Code::SpaceConflict];
pub(super) const LINK_ACTION: Codes =
    &[Code::BadPath, Code::NoSuchPeer, Code::Stopping, Code::StorageFailed];

/// Returns the errors that follow from a route's row, whatever its handler does.
pub(super) fn implied(route: Route, verb: Verb, listener: ListenerKind) -> Vec<Code> {
    let may_need_token = route.rule(verb) != Some(Rule::Open);
    // Every call may carry a session token.
    let mut codes = vec![Code::BadSessionToken, Code::BadParameter, Code::TlsRequired];
    if route.refuses_unknown_parameters() {
        codes.push(Code::UnknownParameter);
    }
    if may_need_token && listener == ListenerKind::Admin {
        codes.push(Code::ForeignHost);
    }
    codes.push(Code::ForeignOrigin);
    if may_need_token {
        codes.extend(GUARDED_CALL);
    }
    if route.has(Property::NeedsData) {
        codes.extend([Code::CatchingUp, Code::Overloaded, Code::StorageUnavailable]);
    }
    if route != Route::Live {
        codes.push(Code::SpaceUnavailable);
    }
    // Any node may have to relay the call.
    if !matches!(route, Route::Live | Route::Ready) {
        codes.extend([Code::Starting, Code::StorageUnavailable]);
    }
    if !route.is_read(verb) {
        codes.push(Code::ForwardUnanswered);
    }
    codes
}

/// Groups `codes` by status, and describes each status.
pub(super) fn by_status(route: Route, codes: impl Iterator<Item = Code>) -> BTreeMap<u16, String> {
    let mut grouped = BTreeMap::<u16, Vec<String>>::new();
    for code in codes {
        // An unknown resolver is 404 in a path, and 422 in a table's definition.
        let is_in_path = code == Code::NoSuchResolver && route == Route::Resolver;
        let status = if is_in_path { 404 } else { code.status() };
        let words = grouped.entry(status).or_default();
        let word = format!("`{}`: {}", code.name(), code.title());
        if !words.contains(&word) {
            words.push(word);
        }
    }
    grouped.into_iter().map(|(status, words)| (status, words.join("; ") + ".")).collect()
}
