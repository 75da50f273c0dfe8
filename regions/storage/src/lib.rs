//! This crate stores a region's journal, overlay, state and identity.
//!
//! ```text
//!  leader ─ stage ─▶ Overlay ─ group ─▶ Journal (append, one fdatasync) ─▶ publish ─▶ View
//!                       ▲                   │                                          │
//!                       └── Materializer ◀──┘ replay, shipping (LogReader)        every read
//! ```
//!
//! A change is durable once it is journaled and fdatasynced. All I/O goes through [`disk`], so tests can
//! substitute a simulated disk. redb's types stay inside this crate. A region may instead keep all of it in a
//! [`database`], under a [`Lease`].

mod amnesia;
pub mod applied_at;
pub mod audit;
pub mod backup;
mod byte_range;
pub mod database;
pub mod disk;
mod disk_space;
mod error;
mod exhausted;
#[cfg(test)]
mod failing_disk;
mod filter;
mod identity;
mod importer;
mod indexes;
mod item_bytes;
pub mod journal;
mod key_range;
mod last_caught_up;
mod layer;
mod lease;
mod log;
mod materializer;
mod merge;
mod outage;
mod overlay;
mod paused_links;
mod pending_transfer;
mod read_alarm;
mod read_cache;
mod readers;
mod reauthored;
mod redb_backend;
mod registry;
mod removal;
mod small_file;
mod spool;
mod state;
mod store;
mod suspect;
#[cfg(test)]
mod test_store;
mod threads;
pub mod token_file;
mod versions;
mod view;
pub mod voter_record;
mod write_cache;

pub use amnesia::Amnesia;
pub use disk::RecordDisk;
pub use disk_space::{DiskSpace, SPACE_RETRY_INTERVAL, Shortage};
pub use error::{StorageError, with_causes};
pub use exhausted::Exhausted;
pub use identity::Identity;
pub use importer::{Repaired, StateImportError, StateImporter};
pub use key_range::KeyRange;
pub use last_caught_up::LastCaughtUp;
pub use lease::{Candidate, Lease, LeaseOptions};
pub use log::{ChangeRun, FeedRead, FeedReader, LogRead, LogReader, LogWriter, RetainedChange};
pub use materializer::{MaterializedLayer, Materializer, SealedLayer};
pub use outage::mark_running;
pub use overlay::{CommitGroup, Overlay, RetiredLayer};
pub use paused_links::PausedLinks;
pub use pending_transfer::PendingTransfer;
pub use read_alarm::ReadAlarm;
pub use reauthored::{ReauthoredReader, ReauthoredWriter};
pub use redb_backend::{RedbBackend, WriteBufferOptions};
pub use registry::{NodeRecord, Registry};
pub use removal::Removal;
pub use spool::{Spool, SpoolError};
pub use state::{DatabaseReads, OpenMode, allow_database_reads};
pub use store::{Followed, Follower, OverlayOptions, Store, StoreOptions};
pub use threads::{lower_thread_priority, name_thread};
pub use view::{
    ContestedItem, Fetch, IndexProgress, IndexRow, ListingLimits, OfferAnswered, Prefetched,
    RequestPage, StatePage, View,
};
