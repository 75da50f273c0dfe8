//! A problem explains why a request failed.
//!
//! [`codes`] maps each variant to its code, [`detail`] words it, [`remedy`] says what to do, and [`reply`] writes the
//! response.

mod access;
mod codes;
mod detail;
mod remedy;
mod reply;
mod shortage;

use core::time::Duration;
use std::borrow::Cow;
use std::collections::BTreeMap;

use actix_web::http::Method;
use tombolo_bodies::problem::DifferenceBody;
use tombolo_causality::RegionId;
use tombolo_datatypes::{DataType, JsonError};
use tombolo_protocol::{DecodeError, EncodeError, SessionTokenError};
use tombolo_region::{
    Impairment, MemberError, PauseError, RegionBackupError, RequestError, ResyncError, SubmitError,
    TableError, TokenError, VerifyError,
};
use tombolo_replication::access::Denial;
use tombolo_replication::request::{ErrorCode, Failure};
use tombolo_replication::space::SpaceName;
use tombolo_replication::{KeyError, TableNameError};
use tombolo_storage::StorageError;

pub(crate) use self::access::{AccessRefusal, BadCredential, ReachedLimit};
pub(crate) use self::detail::{Expected, Subject};
pub use self::shortage::Shortage;
use crate::http::percent::PercentError;

/// An error of this crate, or one passed up from the region.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Problem {
    #[error("unknown path; /docs lists the API{}", slash_hint(escaped.as_deref()))]
    NoSuchRoute {
        /// The end of the path with its key's slashes escaped, if the key has any.
        escaped: Option<String>,
    },
    /// Only the admin listener serves the path.
    #[error("{} is not on the API listener", excerpt(path))]
    AdminPath { path: String },
    #[error("the path is longer than {bytes_max} bytes")]
    PathTooLong { bytes_max: usize },
    #[error(
        "{} is not allowed; use {}{}",
        excerpt(method.as_str()),
        alternatives(allow),
        slash_hint(escaped.as_deref())
    )]
    MethodNotAllowed {
        method: Method,
        /// The `Allow` header.
        allow: &'static str,
        /// The end of the path with its key's slashes escaped, if the key has any.
        escaped: Option<String>,
    },
    /// A name in the path has invalid percent-encoding.
    #[error("invalid {what} in the path: {source}")]
    BadEncoding { what: &'static str, source: PercentError },
    /// The key has invalid percent-encoding.
    #[error("invalid key: {0}")]
    UnreadableKey(#[source] PercentError),
    #[error(transparent)]
    BadKey(#[from] KeyError),
    #[error("the parameter `key` is missing")]
    NoKey,
    #[error("invalid parameter `{name}`: {detail}")]
    BadParameter { name: &'static str, detail: String },
    #[error("unknown parameter {name:?}; this call accepts {}", read.join(", "))]
    UnknownParameter {
        name: String,
        /// The parameters of this call.
        read: Vec<&'static str>,
    },
    #[error("invalid header `{name}`: {detail}")]
    BadHeader { name: String, detail: String },
    /// The cursor is malformed or damaged.
    #[error("invalid cursor: {0}")]
    BadCursor(#[source] DecodeError),
    /// The position is not one that a scan or the feed returns.
    #[error("invalid position: {0}; send `now`, or a position from a scan or the feed")]
    BadPosition(#[source] DecodeError),
    /// A part of the contract that this version does not have.
    #[error("this release does not support {what}")]
    NotSupportedYet { what: String },
    /// A linearizable read of a table without a home.
    #[error("the table has no home region; `strong` needs a leader_follower table")]
    StrongNeedsHome,
    #[error("unsupported media type; send Content-Type: {expected}")]
    MediaType { expected: &'static str },
    /// The body is compressed.
    #[error("compressed bodies are not supported; remove the Content-Encoding header")]
    ContentEncoding,
    #[error("the Content-Encoding is not supported; send the body with gzip, or uncompressed")]
    UnknownCompression,
    #[error("the body's gzip data is cut off or damaged: {0}")]
    BrokenGzip(std::io::Error),
    #[error("the body is longer than {bytes_max} bytes")]
    TooLarge { bytes_max: usize },
    /// The value or the patch of an entry is too large.
    #[error("the value is longer than {bytes_max} bytes")]
    ValueTooLarge { bytes_max: usize },
    /// The list of a call on several items, or one of its entries, is malformed.
    #[error("{detail}")]
    BadEntry { detail: String },
    #[error("a request takes at most {max} entries")]
    TooManyEntries { max: usize },
    /// One entry of a call on several items has a problem.
    #[error("entry {index}: {detail}")]
    AtEntry {
        /// The entry's position, from 0.
        index: usize,
        /// The detail of `problem`, which names the entry's item.
        detail: String,
        problem: Box<Self>,
    },
    #[error("the request line and headers did not arrive within {timeout:?}")]
    HeadTimeout { timeout: Duration },
    #[error("the body did not arrive within {timeout:?}")]
    BodyTimeout { timeout: Duration },
    /// The body ended before its declared length, or its chunks are malformed.
    #[error("the body is truncated, or its chunked encoding is malformed")]
    BodyIncomplete,
    #[error("invalid JSON in the body: {0}")]
    Json(#[from] JsonError),
    #[error("the body is {encoding}; send it as UTF-8")]
    BodyEncoding { encoding: &'static str },
    #[error("invalid patch: {detail}")]
    BadPatch { detail: String },
    #[error("a {} does not support {operation}", data_type.noun())]
    WrongOperation { data_type: DataType, operation: String },
    /// An operand larger than any counter.
    #[error("the amount exceeds a counter's range of ±(2^53 - 1)")]
    NumberTooLarge,
    /// A definition is malformed or has an unknown word.
    #[error("invalid table definition: {detail}")]
    BadDefinition { detail: String },
    #[error("unknown field {name:?}")]
    UnknownMember { name: String },
    /// A PATCH names an immutable member of a definition.
    #[error("a table's {name} cannot be changed")]
    FixedMember { name: &'static str },
    /// The name or the source of a custom resolver is invalid.
    #[error("{detail}")]
    BadResolver { detail: String, line: Option<u32> },
    #[error("resolver {name:?} not found; GET /v1/resolvers lists them")]
    NoSuchResolver { name: String },
    /// A resolver of another data type.
    #[error("a {data_type} table does not support resolver {resolver:?}; use one of {}", fitting.join(", "))]
    ResolverMismatch {
        data_type: &'static str,
        resolver: String,
        /// The data type's resolvers.
        fitting: &'static [&'static str],
    },
    #[error("a {data_type} table does not support `fields`")]
    FieldsMismatch { data_type: &'static str },
    /// Indexes on a type that has none, or a schema beyond its limits.
    #[error("{detail}")]
    SchemaMismatch { detail: String },
    /// Regions that are not those of this cluster.
    #[error("{detail}")]
    RegionsMismatch { detail: String },
    #[error("invalid backup request: {detail}; send {{\"path\":\"/…\"}}")]
    BadBackup { detail: String },
    /// The item has no visible value.
    #[error("item not found")]
    NoSuchItem,
    #[error("conflict not found")]
    NoSuchConflict,
    /// No region can have that name.
    #[error("region {name:?} is not a peer of this region")]
    NoSuchPeer { name: String },
    /// No region can have that name.
    #[error("region {name:?} is not a member of this cluster")]
    NoSuchMember { name: String },
    #[error("invalid member: {detail}")]
    BadMember { detail: String },
    /// The `Host` header does not name this listener.
    #[error(
        "the admin listener does not accept host {host:?}; use its own address, or add the name to \
         admin.hosts_allowed"
    )]
    ForeignHost { host: String },
    #[error(
        "the admin listener refuses cross-origin requests from {origin:?}; if that page is its \
         console, add the name to admin.hosts_allowed"
    )]
    ForeignOrigin { origin: String },
    #[error("the origin {origin:?} is not in http.cors_allow_origins")]
    UnlistedOrigin { origin: String },
    #[error("{region} refuses actions from this console: {reason}")]
    RemoteAction { region: RegionId, reason: &'static str },
    #[error("this port needs TLS; use https")]
    TlsRequired,
    #[error(transparent)]
    Unauthenticated(#[from] BadCredential),
    #[error("{limit}")]
    Limited { limit: ReachedLimit, retry_after: Duration },
    #[error(
        "the region was restored, and honours tokens again once it has heard a peer's revocations"
    )]
    TokensOutdated,
    #[error("this node cannot check tokens now, because the space \"default\" is unavailable")]
    TokensStale,
    #[error("the region lacks the JWT's key, and cannot read the identity provider's keys now")]
    KeysUnavailable,
    #[error("invalid token request: {detail}")]
    BadTokenRequest { detail: String },
    #[error("no token has that id; GET /v1/tokens lists them")]
    NoSuchToken,
    #[error(transparent)]
    Token(TokenError),
    /// The token of a session was not issued here, or is damaged.
    #[error(transparent)]
    BadSession(#[from] SessionTokenError),
    #[error("w={w} exceeds the cluster's {}", count_of_regions(*regions))]
    WriteConcernTooLarge { w: u64, regions: usize },
    #[error("r={r} exceeds the cluster's {}", count_of_regions(*regions))]
    ReadQuorumTooLarge { r: u64, regions: usize },
    #[error("invalid strategy: {detail}")]
    StrategyMismatch { detail: String },
    #[error(
        "invalid failover request: {detail}; send {{\"region\":\"…\"}}, optionally with \"kind\": \
         \"planned\" or \"unplanned\""
    )]
    BadHome { detail: String },
    #[error("invalid failover request: {detail}; send {{\"from\":\"…\",\"to\":\"…\"}}")]
    BadFailover { detail: String },
    /// A request did not get its guarantees.
    #[error(transparent)]
    Request(RequestError),
    #[error("region {region} is not ready for writes{}", cause.map(|it| format!(": {it}")).unwrap_or_default())]
    NotReady { region: RegionId, cause: Option<Impairment> },
    #[error("this node is not ready: {cause}")]
    NodeNotReady { cause: String },
    #[error("a node is taking over the region's lease; retry later")]
    Takeover,
    #[error(
        "the request was relayed to a process that does not hold the lease; if this lasts, check storage.node_host"
    )]
    Misrelayed,
    #[error("space {name:?} does not exist; `tombolo spaces` lists and creates spaces")]
    NoSuchSpace { name: String },
    #[error("space \"{space}\" is unavailable: {cause}")]
    SpaceUnavailable { space: SpaceName, cause: String },
    #[error("node {node}, which holds the lease, is unreachable: {cause}")]
    HolderUnreachable { node: String, cause: String },
    #[error("node {node} did not answer the relayed request: {cause}; the outcome is unknown")]
    HolderUnanswered { node: String, cause: String },
    #[error("this region is outside the space {space}; call {}", members.join(" or "))]
    OutsideSpace { space: SpaceName, members: Vec<String>, urls: BTreeMap<String, String> },
    #[error("the region is stopping")]
    Stopping,
    #[error("cannot read stored data: {0}")]
    Unreadable(#[from] StorageError),
    /// The item's version could not be encoded. The request may have taken effect.
    #[error("cannot encode the item's version: {0}; the outcome is unknown")]
    Version(#[from] EncodeError),
    #[error(transparent)]
    Pause(#[from] PauseError),
    #[error(transparent)]
    Verify(#[from] VerifyError),
    #[error(transparent)]
    Resync(#[from] ResyncError),
    #[error(transparent)]
    Backup(#[from] RegionBackupError),
    #[error(transparent)]
    Submit(#[from] SubmitError),
    /// A membership change failed, or its outcome is unknown.
    #[error(transparent)]
    Member(#[from] MemberError),
    /// A change of a table failed, or its outcome is unknown.
    #[error(transparent)]
    Table(TableError),
    /// The definition of an existing table is refused.
    #[error("{error}")]
    Redefinition { error: RequestError, comparison: Box<TableComparison> },
    /// A problem in a request's form has a remedy of its own.
    #[error("{problem}")]
    Advised { problem: Box<Self>, remedy: Cow<'static, str> },
}

/// The differences between a table and a definition.
#[derive(Debug)]
pub(crate) struct TableComparison {
    pub(crate) differences: Vec<DifferenceBody>,
    /// The alteration that makes the safe changes, if there are any.
    pub(crate) patch: Option<serde_json::Value>,
    /// The table's entity tag, with its quotes.
    pub(crate) etag: String,
}

impl Problem {
    /// Creates a problem that needs no variant of its own.
    pub(crate) fn coded(code: ErrorCode, detail: String) -> Self {
        Failure::new(code, detail).into()
    }
}

impl From<Failure> for Problem {
    fn from(failure: Failure) -> Self {
        Self::Request(RequestError::Remote(Box::new(failure)))
    }
}

impl From<TableError> for Problem {
    fn from(error: TableError) -> Self {
        match error {
            TableError::Obstructed(obstacle) => Self::Request(obstacle.into()),
            error => Self::Table(error),
        }
    }
}

impl From<RequestError> for Problem {
    fn from(error: RequestError) -> Self {
        match error {
            RequestError::Submit(error) => Self::Submit(error),
            RequestError::Table(error) => error.into(),
            error => Self::Request(error),
        }
    }
}

impl From<TokenError> for Problem {
    fn from(error: TokenError) -> Self {
        match error {
            TokenError::Gate(error) => error.into(),
            error => Self::Token(error),
        }
    }
}

impl From<Denial> for Problem {
    fn from(denial: Denial) -> Self {
        Self::Request(denial.into())
    }
}

impl From<TableNameError> for Problem {
    fn from(error: TableNameError) -> Self {
        Self::Request(error.into())
    }
}

/// Returns the hint on escaping a key's slashes, to be appended to an error.
fn slash_hint(escaped: Option<&str>) -> String {
    let written = |path| format!("; write a slash in a key as %2F: {:?}", excerpt(path));
    escaped.map(written).unwrap_or_default()
}

/// Turns `GET, HEAD, PUT` into `GET, HEAD or PUT`.
fn alternatives(list: &str) -> String {
    list.rsplit_once(", ")
        .map_or_else(|| list.to_owned(), |(rest, last)| format!("{rest} or {last}"))
}

fn count_of_regions(count: usize) -> String {
    format!("{count} region{}", if count == 1 { "" } else { "s" })
}

/// Shortens a client's text for an error's detail.
pub(crate) fn excerpt(text: &str) -> String {
    const CHARS_MAX: usize = 80;
    match text.char_indices().nth(CHARS_MAX) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_excerpt_is_cut_between_characters() {
        assert_eq!(excerpt("short"), "short");
        assert_eq!(excerpt(&"é".repeat(80)), "é".repeat(80));
        assert_eq!(excerpt(&"é".repeat(81)), format!("{}…", "é".repeat(80)));
    }
}
