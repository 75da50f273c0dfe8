//! A problem explains why a request failed.
//!
//! [`table`] maps each variant to its status and code, and [`reply`] writes the response.

mod reply;
mod table;

use core::time::Duration;

use actix_web::http::Method;
use tombolo_actors::{
    Impairment, MemberError, PauseError, RegionBackupError, RequestError, ResyncError, SubmitError,
    TableError, VerifyError,
};
use tombolo_causality::RegionId;
use tombolo_datatypes::{DataType, JsonError};
use tombolo_protocol::{DecodeError, EncodeError, SessionTokenError};
use tombolo_replication::{KeyError, TableNameError};
use tombolo_storage::StorageError;

pub(crate) use self::reply::ProblemBody;
pub(crate) use self::table::ProblemEntry;
use crate::http::percent::PercentError;

/// An error of this crate, or one passed up from the region.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Problem {
    #[error("no resource has this path{}", slash_hint(escaped.as_deref()))]
    NoSuchRoute {
        /// The end of the path with its key's slashes escaped, if the key has any.
        escaped: Option<String>,
    },
    #[error("the path is longer than {bytes_max} bytes")]
    PathTooLong { bytes_max: usize },
    #[error(
        "{} is not among what this resource takes: {allow}{}",
        excerpt(method.as_str()),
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
    #[error("the {what} cannot be read: {source}")]
    BadEncoding { what: &'static str, source: PercentError },
    /// The key has invalid percent-encoding.
    #[error("the key cannot be read: {0}")]
    UnreadableKey(#[source] PercentError),
    #[error(transparent)]
    BadKey(#[from] KeyError),
    #[error("the parameter `key` is missing")]
    NoKey,
    #[error(transparent)]
    BadTableName(#[from] TableNameError),
    #[error("the parameter `{name}` cannot be read: {detail}")]
    BadParameter { name: &'static str, detail: String },
    #[error("this call has no parameter {name:?}; it reads {}", read.join(", "))]
    UnknownParameter {
        name: String,
        /// The parameters of this call.
        read: Vec<&'static str>,
    },
    #[error("the header `{name}` cannot be read: {detail}")]
    BadHeader { name: String, detail: String },
    /// The cursor is malformed or damaged.
    #[error("the cursor cannot be read: {0}")]
    BadCursor(#[source] DecodeError),
    #[error("the cursor is of another listing")]
    ForeignCursor,
    /// A part of the contract that this version does not have.
    #[error("this version does not have it yet: {what}")]
    NotSupportedYet { what: String },
    /// A linearizable read of a table without a home.
    #[error("`strong` is answered by a table's home, and only a leader_follower table has one")]
    StrongNeedsHome,
    #[error("send the header Content-Type: {expected}")]
    MediaType { expected: &'static str },
    /// The body is compressed.
    #[error("send the body as it is, without the header Content-Encoding")]
    ContentEncoding,
    #[error("the body is longer than {bytes_max} bytes")]
    TooLarge { bytes_max: usize },
    #[error("the body did not arrive within {timeout:?}")]
    BodyTimeout { timeout: Duration },
    /// The body ended before its declared length, or its chunks are malformed.
    #[error("the body ended early or is malformed")]
    BodyIncomplete,
    #[error("the body is not JSON as it is taken here: {0}")]
    Json(#[from] JsonError),
    #[error("the body is {encoding}; send it as UTF-8")]
    BodyEncoding { encoding: &'static str },
    #[error("the patch is not taken: {detail}")]
    BadPatch { detail: String },
    #[error("a {data_type} takes no {operation}")]
    WrongOperation { data_type: DataType, operation: String },
    /// An operand larger than any counter.
    #[error("a counter holds ±(2^53 - 1), and the number leads out of it from wherever it stands")]
    NumberTooLarge,
    /// A definition is malformed or has an unknown word.
    #[error("the definition is not taken: {detail}")]
    BadDefinition { detail: String },
    #[error("what is asked for has no member {name:?}")]
    UnknownMember { name: String },
    /// A PATCH names an immutable member of a definition.
    #[error("{name:?} of a table never changes")]
    FixedMember { name: &'static str },
    /// A resolver of another data type.
    #[error("a {data_type} is not resolved by {resolver:?} but by {}", fitting.join(", "))]
    ResolverMismatch {
        data_type: &'static str,
        resolver: String,
        /// The data type's resolvers.
        fitting: &'static [&'static str],
    },
    #[error("a {data_type} has no fields")]
    FieldsMismatch { data_type: &'static str },
    /// Regions that are not those of this cluster.
    #[error("the regions do not fit: {detail}")]
    RegionsMismatch { detail: String },
    #[error("the body is to be {{\"path\":\"/…\"}}: {detail}")]
    BadBackup { detail: String },
    #[error("there is no table {name:?}")]
    NoSuchTable { name: String },
    /// The item has no visible value.
    #[error("there is no such item")]
    NoSuchItem,
    #[error("there is no such conflict")]
    NoSuchConflict,
    /// No region can have that name.
    #[error("{name:?} is not a peer of this region")]
    NoSuchPeer { name: String },
    /// No region can have that name.
    #[error("{name:?} is not a member and never was")]
    NoSuchMember { name: String },
    #[error("the member is not taken: {detail}")]
    BadMember { detail: String },
    /// The `Host` header does not name this listener.
    #[error("this listener is not {host:?}; an operator's calls name it by its own address")]
    ForeignHost { host: String },
    #[error("the request comes from a page of {origin:?}")]
    ForeignOrigin { origin: String },
    /// The token of a session was not issued here, or is damaged.
    #[error(transparent)]
    BadSession(#[from] SessionTokenError),
    #[error("w={w} regions, and there are {regions}")]
    WriteConcernTooLarge { w: u64, regions: usize },
    #[error("r={r} regions, and there are {regions}")]
    ReadQuorumTooLarge { r: u64, regions: usize },
    #[error("the strategy does not fit: {detail}")]
    StrategyMismatch { detail: String },
    #[error("send {{\"region\":\"…\",\"kind\":\"planned\"}} or \"unplanned\": {detail}")]
    BadHome { detail: String },
    #[error("send {{\"from\":\"…\",\"to\":\"…\"}}: {detail}")]
    BadFailover { detail: String },
    /// A request did not get its guarantees.
    #[error(transparent)]
    Request(RequestError),
    #[error("the region {region} takes no commands{}", cause.map(|it| format!(": {it}")).unwrap_or_default())]
    NotReady { region: RegionId, cause: Option<Impairment> },
    #[error("the region is stopping")]
    Stopping,
    #[error("what is stored cannot be read: {0}")]
    Unreadable(#[from] StorageError),
    /// The item's version could not be encoded. The request may have taken effect.
    #[error("the item's version cannot be written: {0}")]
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

/// Returns the hint on escaping a key's slashes, to be appended to an error.
fn slash_hint(escaped: Option<&str>) -> String {
    let written = |path| format!("; a slash in a key is written %2F: {}", excerpt(path));
    escaped.map(written).unwrap_or_default()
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
