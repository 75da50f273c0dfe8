//! A database holds one region's storage for all of its nodes: ordered areas of keys, behind a fence.
//!
//! An engine implements [`Database`], and knows nothing of journals or items. Every call blocks, makes one attempt
//! and ends in bounded time. It may come from any thread, also from one that runs tokio. The caller repeats a failed
//! write, and an earlier attempt may still arrive afterwards. So every write is idempotent and conditional.

pub mod contract;
pub(crate) mod lease;
mod memory;
pub(crate) mod pages;
pub(crate) mod registry;

use core::fmt::Debug;
use core::ops::Range;
use std::io;
use std::sync::Arc;

pub use self::memory::MemoryDatabase;

/// An ordered map of byte strings. It has a revision, which starts at 0 and counts its commits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Area {
    /// The rows that nodes [announce](Database::announce). Its commits renew the lease.
    Nodes,
    /// The journal's frames and segment heads.
    Journal,
    /// The small files, such as the identity and the voter's state.
    Metadata,
    /// The items, their indexes and the checkpoint.
    State,
}

impl Area {
    /// All areas.
    pub const ALL: [Self; 4] = [Self::Nodes, Self::Journal, Self::Metadata, Self::State];
}

/// A key with its value.
pub type KeyValue = (Vec<u8>, Vec<u8>);

/// The stored lease. A new region has the default.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StoredLease {
    /// The holder's random id, or 0 if the lease is free.
    pub holder: u64,
    /// The revision of [`Area::Nodes`].
    pub revision: u64,
}

/// The condition of every write. It holds until the write has committed.
#[derive(Clone, Copy, Debug)]
pub struct Fence<'a> {
    /// The id that must hold the lease.
    pub holder: u64,
    /// Unless it is empty, the journal must have this key or a greater one. A restored database may not.
    pub journal_key: &'a [u8],
}

/// The edits of one commit, in the order in which they apply.
#[derive(Clone, Debug, Default)]
pub struct WriteSet {
    /// The ranges of keys to remove.
    pub cleared: Vec<Range<Vec<u8>>>,
    /// The keys to remove.
    pub removed: Vec<Vec<u8>>,
    /// The entries to insert or replace. Their keys are distinct.
    pub written: Vec<KeyValue>,
}

impl WriteSet {
    pub(crate) fn is_empty(&self) -> bool {
        self.cleared.is_empty() && self.removed.is_empty() && self.written.is_empty()
    }
}

/// The entries that a read asks for.
#[derive(Clone, Copy, Debug)]
pub enum Selection<'a> {
    /// The entries with these keys, which are distinct and ascend.
    Keys(&'a [Vec<u8>]),
    /// The first entries of a range.
    Range {
        /// The least key.
        start: &'a [u8],
        /// The key after the range.
        end: &'a [u8],
        /// True if the greatest key comes first.
        is_descending: bool,
        /// The most entries.
        limit: usize,
    },
}

/// The result of a read.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Page {
    /// The revision of the area in which the entries were found.
    pub revision: u64,
    /// The entries, in the order of the selection.
    pub entries: Vec<KeyValue>,
}

/// The read side of a database.
pub trait DatabaseReader: Send + Sync + Debug {
    /// Reads from one state of `area`. The page ends with the entry that brings its values to `bytes_max`.
    fn read(
        &self,
        area: Area,
        selection: Selection<'_>,
        bytes_max: usize,
    ) -> Result<Page, DatabaseError>;
}

/// One region's part of a database. Reads see all finished writes. A write is atomic, and durable at return.
pub trait Database: DatabaseReader {
    /// Reads the lease.
    fn lease(&self) -> Result<StoredLease, DatabaseError>;

    /// Gives the lease to `holder` and adds 1 to its revision. It is fenced unless the lease equals `expected`.
    ///
    /// At return, each write of an earlier holder is visible or will never be. A frozen holder cannot delay it.
    fn transfer(&self, expected: StoredLease, holder: u64) -> Result<(), DatabaseError>;

    /// Inserts or replaces `entries` in the journal, and leaves its revision.
    fn append(&self, fence: Fence<'_>, entries: &[KeyValue]) -> Result<(), DatabaseError>;

    /// Applies `writes` and sets the revision. It is fenced unless `area` is at `revision` or at the one before.
    fn commit(
        &self,
        fence: Fence<'_>,
        area: Area,
        revision: u64,
        writes: &WriteSet,
    ) -> Result<(), DatabaseError>;

    /// Writes or removes an entry of [`Area::Nodes`]. It needs no lease, and leaves the revision.
    fn announce(&self, key: &[u8], value: Option<&[u8]>) -> Result<(), DatabaseError>;

    /// Returns a reader of the database as it is now. Once a read has failed, all later ones may.
    ///
    /// Each read asks the server, and fails if that has restarted or was restored since.
    fn pin(&self) -> Result<Box<dyn DatabaseReader>, DatabaseError>;

    /// Returns a pin of the last second or so, possibly the same as before. The spaces of a node share its session.
    fn shared_pin(&self) -> Result<Arc<dyn DatabaseReader>, DatabaseError> {
        self.pin().map(Arc::from)
    }

    /// Closes idle connections, and opens spare ones. An announcement does the same.
    fn resize_pool(&self) {}

    /// Counts this node's connections, without blocking.
    fn connections(&self) -> ConnectionCounts {
        ConnectionCounts::default()
    }

    /// Reads the use of the server's transaction ids, if they can run out.
    fn transaction_ids(&self) -> Result<Option<TransactionIds>, DatabaseError> {
        Ok(None)
    }
}

/// The connections of one node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ConnectionCounts {
    /// The number of connections that are free.
    pub idle: usize,
    /// The number of connections that serve a call.
    pub busy: usize,
    /// The number of connections that keep a pin.
    pub pinned: usize,
    /// The calls that wait for one.
    pub waiting_calls: usize,
}

/// Each write takes a transaction id, and only the server's vacuum frees them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TransactionIds {
    /// The number of transaction ids that vacuum has not freed yet.
    pub used: u64,
    /// The number at which the server refuses writes.
    pub limit: u64,
}

/// A failed call of a database.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DatabaseError {
    /// A repetition may succeed. The outcome of a write is unknown.
    #[error("the database is unavailable: {0}")]
    Unavailable(String),
    /// The database has no space. Nothing was written.
    #[error("the database is full: {0}")]
    Full(String),
    /// An operator must act, for example on a wrong password or a newer schema.
    #[error("the database is unusable: {0}")]
    Refused(String),
    /// The write's condition does not hold. This attempt wrote nothing.
    #[error("another node has taken the lease, or the database was restored")]
    Fenced,
}

impl From<DatabaseError> for io::Error {
    fn from(error: DatabaseError) -> Self {
        let is_full = matches!(error, DatabaseError::Full(_));
        Self::new(if is_full { io::ErrorKind::StorageFull } else { io::ErrorKind::Other }, error)
    }
}
