//! This module groups error codes by call. A sample of each gets its status from the [table](crate::problem).

use std::collections::BTreeMap;

use actix_web::http::Method;
use tombolo_actors::{
    MemberError, RegionBackupError, RequestError, RouteError, Shortfall, SubmitError, TableError,
    TokenError, VerifyError,
};
use tombolo_causality::RegionId;
use tombolo_datatypes::{DataType, JsonText, OperationError, Outcome};
use tombolo_protocol::{EncodeError, SessionTokenError};
use tombolo_replication::TableName;
use tombolo_replication::access::Denial;
use tombolo_replication::leader::WriteRefusal;
use tombolo_replication::request::ErrorCode;
use tombolo_storage::backup::BackupTargetError;
use tombolo_storage::database::DatabaseError;

use crate::http::percent::{Plus, decode};
use crate::http::route::Route;
use crate::problem::{BadCredential, Limit, Problem, ProblemEntry};

type Codes = &'static [&'static str];

pub(super) const ADMIN_CALL: Codes = &["foreign_host"];
/// The error of any call that a web page makes.
pub(super) const PAGE_CALL: Codes = &["foreign_origin"];
/// The errors of any call that may need a token.
pub(super) const GUARDED_CALL: Codes = &[
    "unauthenticated",
    "forbidden",
    "rate_limited",
    "too_many_connections",
    "catching_up",
    "jwks_unavailable",
];
/// The errors of any call, since each may carry a session token.
pub(super) const EVERY_CALL: Codes = &["bad_session_token", "bad_parameter", "tls_required"];
/// The errors of any call that needs the region's data.
pub(super) const DATA_CALL: Codes = &["catching_up", "overloaded", "storage_unavailable"];
pub(super) const V1_CALL: Codes = &["unknown_parameter"];
pub(super) const TABLE_PATH: Codes = &["bad_path", "bad_table_name", "no_such_table"];
pub(super) const TABLE_QUERY: Codes =
    &["bad_table_name", "no_such_table", "stopping", "storage_unreadable"];
pub(super) const ITEM_KEY: Codes = &["bad_key"];
pub(super) const GUARANTEES: Codes = &["bad_parameter", "strong_needs_home"];
pub(super) const CONCERN: Codes = &["write_concern_too_large"];
pub(super) const UNMET: Codes = &["write_concern_unmet"];
/// The errors if no reachable region can give the guarantees.
pub(super) const BEHIND: Codes = &[
    "stale_replica",
    "home_unavailable",
    "quorum_unavailable",
    "read_quorum_too_large",
    "overloaded",
    "stopping",
];
pub(super) const UNANSWERED: Codes = &["forward_unanswered"];
/// The errors of conditions and idempotency keys.
pub(super) const CONDITIONS: Codes =
    &["bad_header", "version_mismatch", "idempotency_key_reused", "too_many_idempotency_keys"];
pub(super) const READ_ITEM: Codes = &["no_such_item", "storage_unreadable", "version_unwritable"];
pub(super) const READ_ROWS: Codes = &["storage_unreadable", "version_unwritable"];
pub(super) const JSON_BODY: Codes = &[
    "unsupported_media_type",
    "value_too_large",
    "body_timeout",
    "body_incomplete",
    "malformed_json",
];
pub(super) const SOURCE_BODY: Codes = &[
    "unsupported_media_type",
    "value_too_large",
    "body_timeout",
    "body_incomplete",
    "bad_resolver",
];
pub(super) const WRITE_ITEM: Codes = &[
    "claim_undecided",
    "strategy_mismatch",
    "upgrade_needed",
    "not_a_member",
    "overloaded",
    "storage_full",
    "clock_ahead",
    "starting",
    "stopping",
    "storage_unreadable",
    "storage_failed",
    "version_unwritable",
];
pub(super) const PUT_ITEM: Codes = &[
    "wrong_type_operation",
    "wrong_value",
    "already_written",
    "too_many_siblings",
    "counter_overflow",
    "expiry_unsupported",
];
pub(super) const PATCH_ITEM: Codes = &[
    "bad_patch",
    "bad_pointer",
    "wrong_type_operation",
    "wrong_value",
    "counter_overflow",
    "below_floor",
    "allowance_exhausted",
    "no_such_item",
    "expiry_unsupported",
];
/// The errors of a body with entries.
pub(super) const ENTRIES: Codes = &[
    "bad_entry",
    "unknown_member",
    "too_many_entries",
    "bad_key",
    "bad_table_name",
    "no_such_table",
];
pub(super) const DEFINE: Codes = &[
    "bad_path",
    "bad_table_name",
    "bad_definition",
    "not_supported_yet",
    "unknown_member",
    "resolver_mismatch",
    "no_such_resolver",
    "fields_mismatch",
    "schema_mismatch",
    "bad_pointer",
    "expiry_unsupported",
    "regions_mismatch",
    "strategy_mismatch",
    "upgrade_needed",
    "table_exists",
    "too_many_tables",
];
pub(super) const ALTER: Codes = &[
    "bad_definition",
    "not_supported_yet",
    "unknown_member",
    "fixed_member",
    "no_such_resolver",
    "schema_mismatch",
    "bad_pointer",
    "expiry_unsupported",
    "regions_mismatch",
    "strategy_mismatch",
    "upgrade_needed",
    "home_unavailable",
    "quorum_unavailable",
];
pub(super) const BACK_UP: Codes = &[
    "bad_backup",
    "backups_not_configured",
    "backup_path_refused",
    "backup_path_taken",
    "backup_running",
    "backup_failed",
    "storage_full",
    "stopping",
];
pub(super) const TABLE_CHANGE: Codes = &[
    "definition_pending",
    "not_a_member",
    "settings_differ",
    "overloaded",
    "storage_full",
    "clock_ahead",
    "starting",
    "stopping",
    "storage_failed",
];
pub(super) const MEMBERS: Codes = &[
    "membership_pending",
    "not_a_member",
    "settings_differ",
    "catching_up",
    "overloaded",
    "storage_full",
    "clock_ahead",
    "starting",
    "stopping",
    "storage_failed",
];
pub(super) const ADD_MEMBER: Codes =
    &["bad_member", "unknown_member", "member_exists", "too_many_members"];
pub(super) const REMOVE_MEMBER: Codes =
    &["bad_path", "no_such_member", "last_member", "asked_to_leave"];
pub(super) const LINK_ACTION: &[Codes] =
    &[&["bad_path", "no_such_peer", "stopping", "storage_failed"]];

/// Groups `codes` by status, and describes each status.
pub(super) fn by_status(
    route: Route,
    codes: impl Iterator<Item = &'static str>,
) -> BTreeMap<u16, String> {
    let mut grouped = BTreeMap::<u16, Vec<String>>::new();
    let mut entries = entries();
    // An unknown resolver is 404 in a path, and 422 in a table's definition.
    let fits = |it: &ProblemEntry| (it.status == 404) == (route == Route::Resolver);
    entries.retain(|it| it.code != ErrorCode::NoSuchResolver.name() || fits(it));
    for code in codes {
        let Some(entry) = entries.iter().find(|entry| entry.code == code) else { continue };
        let words = grouped.entry(entry.status.as_u16()).or_default();
        let word = format!("`{code}`: {}", entry.title);
        if !words.contains(&word) {
            words.push(word);
        }
    }
    grouped.into_iter().map(|(status, words)| (status, words.join("; ") + ".")).collect()
}

pub(super) fn entries() -> Vec<ProblemEntry> {
    let samples =
        [request_samples(), submit_samples(), strategy_samples(), access_samples(), item_samples()];
    samples.iter().flatten().map(Problem::entry).collect()
}

fn request_samples() -> Vec<Problem> {
    let region = RegionId::new("us-east").ok();
    let malformed = [
        decode("%", Plus::Literal)
            .err()
            .map(|source| Problem::BadEncoding { what: "none", source }),
        TableName::new("").err().map(Problem::from),
        JsonText::parse(b"").err().map(Problem::from),
        region.map(|region| Problem::NotReady { region, cause: None }),
        region.map(|region| RequestError::ForwardUnanswered { region }.into()),
        region.map(|home| RequestError::HomeUnavailable { home, cause: String::new() }.into()),
        region.map(|region| Problem::Submit(SubmitError::SettingsDiffer { region })),
    ];
    let data_type = DataType::Register;
    let mut samples = vec![
        Problem::NoSuchRoute { escaped: None },
        Problem::PathTooLong { bytes_max: 0 },
        Problem::MethodNotAllowed { method: Method::POST, allow: "none", escaped: None },
        Problem::NoKey,
        Problem::BadParameter { name: "none", detail: String::new() },
        Problem::UnknownParameter { name: String::new(), read: Vec::new() },
        Problem::NotSupportedYet { what: String::new() },
        Problem::StrongNeedsHome,
        Problem::MediaType { expected: "none" },
        Problem::TooLarge { bytes_max: 0 },
        Problem::BodyTimeout { timeout: core::time::Duration::ZERO },
        Problem::BodyIncomplete,
        Problem::BadPatch { detail: String::new() },
        Problem::WrongOperation { data_type, operation: String::new() },
        Problem::NumberTooLarge,
        Problem::BadDefinition { detail: String::new() },
        Problem::UnknownMember { name: String::new() },
        Problem::FixedMember { name: "none" },
        Problem::ResolverMismatch { data_type: "none", resolver: String::new(), fitting: &[] },
        Problem::BadResolver { detail: String::new(), line: None },
        Problem::NoSuchResolver { name: String::new() },
        Problem::FieldsMismatch { data_type: "none" },
        Problem::SchemaMismatch { detail: String::new() },
        Problem::RegionsMismatch { detail: String::new() },
        RequestError::NoSuchTable { name: String::new() }.into(),
        Problem::NoSuchItem,
        Problem::NoSuchPeer { name: String::new() },
        Problem::ForeignHost { host: String::new() },
        Problem::ForeignOrigin { origin: String::new() },
        Problem::Verify(VerifyError::Running),
        Problem::Verify(VerifyError::CatchingUp),
        Problem::BadBackup { detail: String::new() },
        Problem::Backup(RegionBackupError::NotConfigured),
        Problem::Backup(RegionBackupError::Place(BackupTargetError::NotEmpty { path: "".into() })),
        Problem::Backup(RegionBackupError::Place(BackupTargetError::Outside {
            path: "".into(),
            root: "".into(),
            detail: "none",
        })),
        Problem::Backup(RegionBackupError::Running),
        Problem::Backup(RegionBackupError::Failed { detail: String::new() }),
        Problem::Version(EncodeError::Compression),
        Problem::BadHeader { name: String::new(), detail: String::new() },
        RequestError::ForeignCursor.into(),
        Problem::NoSuchConflict,
        Problem::BadSession(SessionTokenError::Damaged),
        Problem::WriteConcernTooLarge { w: 0, regions: 0 },
        Problem::Table(TableError::Pending { regions: Vec::new() }),
        Problem::NoSuchMember { name: String::new() },
        Problem::BadMember { detail: String::new() },
        Problem::Member(MemberError::Pending { regions: Vec::new() }),
        Problem::Member(MemberError::SelfRemoval),
    ];
    samples.extend(malformed.into_iter().flatten());
    samples
}

fn item_samples() -> Vec<Problem> {
    let codes = [
        ErrorCode::AllowanceExhausted,
        ErrorCode::BelowFloor,
        ErrorCode::BadPointer,
        ErrorCode::DuplicateKey,
        ErrorCode::ExpiryUnsupported,
        ErrorCode::IndexBuilding,
        ErrorCode::NoSuchIndex,
        ErrorCode::NoSuchResolver,
        ErrorCode::ResolverInUse,
        ErrorCode::TooManyResolvers,
        ErrorCode::BadPosition,
        ErrorCode::PositionExpired,
    ];
    let failure = |code| Problem::coded(code, String::new());
    let entries = [Problem::BadEntry { detail: String::new() }, Problem::TooManyEntries { max: 0 }];
    codes.into_iter().map(failure).chain(entries).collect()
}

fn access_samples() -> Vec<Problem> {
    let limited = |limit| Problem::Limited { limit, retry_after: core::time::Duration::ZERO };
    vec![
        Problem::TlsRequired,
        BadCredential::Missing.into(),
        Denial::Table.into(),
        limited(Limit::Logins),
        limited(Limit::Connections(0)),
        Problem::KeysUnavailable,
        Problem::BadTokenRequest { detail: String::new() },
        Problem::NoSuchToken,
        TokenError::TooMany.into(),
    ]
}

fn strategy_samples() -> Vec<Problem> {
    let shortfall = Shortfall::default();
    vec![
        Problem::ReadQuorumTooLarge { r: 0, regions: 0 },
        Problem::StrategyMismatch { detail: String::new() },
        Problem::BadHome { detail: String::new() },
        Problem::Table(TableError::UpgradeNeeded { regions: Vec::new() }),
        RequestError::Route(RouteError::Stale).into(),
        RequestError::ClaimUndecided(String::new()).into(),
        RequestError::QuorumUnavailable(shortfall.clone()).into(),
        RequestError::ConcernUnmet { shortfall, is_leaderless: false, is_idempotent: false }.into(),
    ]
}

fn submit_samples() -> Vec<Problem> {
    let operations = [
        OperationError::WrongValue { data_type: DataType::Register },
        OperationError::Immutable,
        OperationError::AlreadyWritten,
        OperationError::TooManySiblings { max: 0 },
        OperationError::WouldLoseAgain { reason: "none" },
        OperationError::AlreadySettled { outcome: Outcome::Restored },
        OperationError::NotSettled,
        OperationError::NotUndoable,
    ];
    let refusals = [
        WriteRefusal::TableExists,
        WriteRefusal::VersionMismatch,
        WriteRefusal::IdempotencyKeyReused,
        WriteRefusal::TooManyIdempotencyKeys { retry_after_ms: 0 },
        WriteRefusal::TooManyTables,
        WriteRefusal::MemberExists,
        WriteRefusal::TooManyMembers,
        WriteRefusal::LastMember,
    ];
    let errors = [
        SubmitError::Overloaded,
        SubmitError::StorageFull,
        SubmitError::Database(DatabaseError::Fenced),
        SubmitError::ClockAhead,
        SubmitError::Starting,
        SubmitError::Stopping,
        SubmitError::Unreadable { detail: String::new() },
        SubmitError::Unknown,
        SubmitError::NotAMember,
    ];
    let refusals = refusals.into_iter().chain(operations.map(WriteRefusal::Operation));
    errors.into_iter().chain(refusals.map(SubmitError::Refused)).map(Problem::Submit).collect()
}
