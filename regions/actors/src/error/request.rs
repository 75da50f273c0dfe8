//! A client gets these errors when a request on items fails.

use std::collections::BTreeMap;

use tombolo_causality::RegionId;
use tombolo_protocol::EncodeError;
use tombolo_replication::access::Denial;
use tombolo_replication::leader::WriteRefusal;
use tombolo_replication::request::{CostlyFilter, ENTRIES_MAX, ErrorCode, Failure, Shortfall};
use tombolo_replication::{TableName, TableNameError};
use tombolo_storage::StorageError;

use super::{RouteError, SubmitError, TableError};

/// The cause that errors give for a region behind a paused link.
pub(crate) const LINK_PAUSED: &str = "the link is paused";
/// The cause that errors give for a region that does not keep up.
pub(crate) const LAGGING: &str = "a backlog of changes to or from it would stop the table";
/// The cause that errors give for a home that runs, but lacks the followers for a `strong` read.
pub const UNREPLICATED: &str = "its latest write is not replicated";

/// The reason why a change of a table's home or strategy could not complete.
#[derive(Clone, Debug, thiserror::Error)]
pub enum Obstacle {
    /// The new home cannot take part.
    #[error("target region {0} is unavailable: {1}")]
    Target(RegionId, String),
    /// The former home of a planned move cannot take part.
    #[error("region {0} is unavailable for the change: {1}")]
    Home(RegionId, String),
    /// Too few regions are left for the takeover, or for the requests after it.
    #[error("quorum not reached: {0}")]
    Quorum(Shortfall),
}

impl From<Obstacle> for RequestError {
    fn from(obstacle: Obstacle) -> Self {
        match obstacle {
            Obstacle::Target(target, cause) => Self::TargetUnavailable { target, cause },
            Obstacle::Home(home, cause) => Self::HomeUnavailable { home, cause },
            Obstacle::Quorum(shortfall) => Self::QuorumUnavailable(shortfall),
        }
    }
}

/// The reason why a read or a write did not get its guarantees.
#[derive(Debug, thiserror::Error)]
pub enum RequestError {
    /// The region needs a token, and the client has no principal. Nothing was done.
    #[error("the request has no token")]
    Unauthenticated,
    /// The principal's grant does not cover the request. Nothing was done.
    #[error(transparent)]
    Forbidden(#[from] Denial),
    /// No reachable region is fresh enough. Nothing was done.
    #[error(transparent)]
    Route(#[from] RouteError),
    /// The leader refused the write, or failed.
    #[error(transparent)]
    Submit(#[from] SubmitError),
    /// The cluster could not agree, or needs an upgrade.
    #[error(transparent)]
    Table(#[from] TableError),
    /// The item could not be read. Nothing was done.
    #[error("cannot read stored data: {0}")]
    Unreadable(#[from] StorageError),
    /// The table does not support the request. Nothing was done.
    #[error("{0}")]
    Unsupported(&'static str),
    /// The home cannot be reached, or does not serve yet. Nothing was done.
    #[error("home region {home} is {}: {cause}", home_state(cause))]
    HomeUnavailable {
        /// The home, as far as this region knows.
        home: RegionId,
        /// The cause in words.
        cause: String,
    },
    /// The region that should become a table's home cannot take part. Nothing was done.
    #[error(
        "target region {target} is {}: {cause}; {}, or choose another",
        home_state(cause),
        if cause == LAGGING { "wait until it has caught up" } else { "bring it back" }
    )]
    TargetUnavailable {
        /// The region.
        target: RegionId,
        /// The cause in words.
        cause: String,
    },
    /// A read quorum was not met. Nothing was done.
    #[error("quorum not reached: {0}")]
    QuorumUnavailable(Shortfall),
    /// A region that a global claim needs does not answer. Nothing was done.
    #[error("cannot check `scope=global`: {0}")]
    ClaimUndecided(String),
    /// Every region has answered, and a bounded counter has too little. Nothing was done.
    #[error("the decrement would take the counter below its floor{}", amounts(*value_and_floor))]
    BelowFloor {
        /// The counter's value and floor, if the client may read them.
        value_and_floor: Option<(i128, i64)>,
    },
    /// A decrement needs shares of a bounded counter that are out of reach. Nothing was done.
    #[error("{}", exhausted(shares.as_ref(), silent))]
    AllowanceExhausted {
        /// The last known share of each region, if the client may read them.
        shares: Option<BTreeMap<RegionId, i64>>,
        /// The regions that did not answer.
        silent: Vec<RegionId>,
    },
    /// The write is durable here, but too few regions are known to hold it. A failover may void it.
    #[error("too few regions confirmed the write: {shortfall}")]
    ConcernUnmet {
        /// The regions that hold it, and why others do not.
        shortfall: Shortfall,
        /// True if a read may or may not return the write: a quorum decides, or a failover stranded it.
        is_leaderless: bool,
        /// True if the write has an idempotency key, which makes a retry safe.
        is_idempotent: bool,
    },
    /// Another region must answer, and the request exceeds a limit of forwarding. Nothing was done.
    #[error("cannot forward the request: {0}")]
    Unforwardable(EncodeError),
    /// A forwarded write got no answer. It may have been done.
    #[error("the request was forwarded to {region}, which did not answer; the outcome is unknown")]
    ForwardUnanswered {
        /// The region that was asked.
        region: RegionId,
    },
    /// No table has that name. Nothing was done.
    #[error("table {name:?} not found")]
    NoSuchTable {
        /// The name, which is valid.
        name: String,
    },
    /// No table can have that name. Nothing was done.
    #[error(transparent)]
    BadTableName(#[from] TableNameError),
    /// The cursor comes from a scan of another table. Nothing was done.
    #[error("the cursor belongs to another listing; repeat the parameters of the first page")]
    ForeignCursor,
    /// The change feed cannot continue from the position. Nothing was done.
    #[error("the position has expired: {0}; scan again")]
    PositionExpired(&'static str),
    /// The items of the feed's next change do not fit a page. Nothing was done.
    #[error(
        "the next change exceeds {bytes_max} bytes; read it as a stream, or with a longer prefix"
    )]
    ChangeTooLarge {
        /// The largest change of a page.
        bytes_max: usize,
    },
    /// A filter needs too many steps for one item. Nothing was done.
    #[error(transparent)]
    CostlyFilter(#[from] CostlyFilter),
    /// An index cannot answer the query. Nothing was done.
    #[error(transparent)]
    Index(#[from] IndexError),
    /// The request has more entries than one may have. Nothing was done.
    #[error("a request may have {ENTRIES_MAX} entries, not {count}")]
    TooManyEntries {
        /// The number of its entries.
        count: usize,
    },
    /// The values of a read do not fit into one response.
    #[error("the values exceed {bytes_max} bytes; read fewer items at once")]
    ReadTooLarge {
        /// The limit.
        bytes_max: usize,
    },
    /// One of several entries was refused.
    #[error("entry {index}: {error}")]
    AtEntry {
        /// The entry's place, from 0.
        index: usize,
        /// The refusal.
        error: Box<Self>,
    },
    /// The request was forwarded, and failed in the other region. Or it is an entry's failure.
    #[error(transparent)]
    Remote(Box<Failure>),
    /// Another region has answered the request's HTTP form. The caller passes the reply on.
    #[error("another region answered the request in HTTP")]
    Relayed(Box<ForwardReply>),
}

impl RequestError {
    /// Names the entry that the error concerns.
    #[must_use]
    pub fn at_entry(self, index: usize) -> Self {
        Self::AtEntry { index, error: Box::new(self) }
    }

    /// Names the entry at `index`, if there are several among `count`.
    #[must_use]
    pub fn among(self, index: usize, count: usize) -> Self {
        if count > 1 { self.at_entry(index) } else { self }
    }

    /// Returns the leader's refusal, whichever entry it concerns.
    pub fn refusal(&self) -> Option<&WriteRefusal> {
        match self {
            Self::AtEntry { error, .. } => error.refusal(),
            Self::Submit(SubmitError::Refused(refusal)) => Some(refusal),
            _ => None,
        }
    }

    /// Returns true if the error is about an entry's table, key, condition or operation.
    pub fn concerns_item(&self) -> bool {
        matches!(
            self,
            Self::Forbidden(_)
                | Self::BelowFloor { .. }
                | Self::AllowanceExhausted { .. }
                | Self::NoSuchTable { .. }
                | Self::BadTableName(_)
                | Self::Submit(SubmitError::Refused(
                    WriteRefusal::NoSuchTable
                        | WriteRefusal::VersionMismatch
                        | WriteRefusal::ExpiryUnsupported { .. }
                        | WriteRefusal::Rule(_)
                        | WriteRefusal::Storage(_)
                        | WriteRefusal::Operation(_)
                ))
        )
    }
}

fn amounts(value_and_floor: Option<(i128, i64)>) -> String {
    value_and_floor
        .map(|(value, floor)| format!(" of {floor}; its value is {value}"))
        .unwrap_or_default()
}

fn exhausted(shares: Option<&BTreeMap<RegionId, i64>>, silent: &[RegionId]) -> String {
    let names: Vec<_> = silent.iter().map(RegionId::as_str).collect();
    let cause = match names.join(", ") {
        names if names.is_empty() => "the shares did not arrive within timeout_ms".to_owned(),
        names => format!("the reachable shares are too small, and {names} did not answer"),
    };
    let held =
        shares.into_iter().flatten().map(|(region, share)| format!("{region} holds {share}"));
    match held.collect::<Vec<_>>().join(", ") {
        held if held.is_empty() => cause,
        held => format!("{cause}; {held}"),
    }
}

/// Tells a home behind a paused link from one that may be reachable and cannot serve.
fn home_state(cause: &str) -> &'static str {
    if cause.starts_with(LINK_PAUSED) {
        "unreachable"
    } else if cause == LAGGING {
        "lagging"
    } else if cause.starts_with(UNREPLICATED)
        || cause == SubmitError::TooManyUnconfirmed.to_string()
    {
        "waiting for its followers"
    } else {
        "unavailable"
    }
}

/// The reason why a query of an index was refused.
#[derive(Debug, thiserror::Error)]
pub enum IndexError {
    /// The table has no index of that name.
    #[error("index {name:?} not found in table {:?}", table.as_str())]
    NotFound {
        /// The table.
        table: TableName,
        /// The start of the name.
        name: String,
    },
    /// This region has not finished building the index.
    #[error("index {name:?} is still being built in this region")]
    Building {
        /// The index's name.
        name: String,
    },
    /// The query constrains more fields than the index has.
    #[error("`equal`, `from` and `to` cover more fields than the {fields} of index {name:?}")]
    TooManyValues {
        /// The index's name.
        name: String,
        /// The number of its fields.
        fields: usize,
    },
    /// The query has not reached an entry of the token's keys in time.
    #[error(
        "the range has too many entries outside the token's `key_prefix`; narrow it with `equal`, `from` or `to`"
    )]
    TooBroad,
}

impl IndexError {
    pub(super) fn code(&self) -> ErrorCode {
        match self {
            Self::NotFound { .. } => ErrorCode::NoSuchIndex,
            Self::Building { .. } => ErrorCode::IndexBuilding,
            Self::TooManyValues { .. } | Self::TooBroad => ErrorCode::BadParameter,
        }
    }
}

/// The reply of a peer that answered in this region's place.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ForwardReply {
    /// The HTTP status.
    pub status: u16,
    /// The headers.
    pub headers: Vec<(String, String)>,
    /// The body.
    pub body: Vec<u8>,
}

impl ForwardReply {
    /// Creates a reply that has only a status.
    pub fn without_content(status: u16) -> Self {
        Self { status, headers: Vec::new(), body: Vec::new() }
    }
}
