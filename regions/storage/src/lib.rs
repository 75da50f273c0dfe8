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

pub mod backup;
mod collections;
mod current_space;
pub mod database;
mod detector;
pub mod disk;
mod error;
pub mod journal;
mod keys;
mod layer;
mod log;
mod materializer;
mod metadata;
mod overlay;
mod state;
mod store;
#[cfg(test)]
mod test_store;
mod threads;
mod transfer;
mod view;

pub use collections::{CachePool, CollectionCache, CollectionUse, Found, ItemPin, Unloaded};
pub use current_space::{current_space, in_current_space, in_space, set_current_space};
pub use database::lease::{Candidate, Lease, LeaseOptions};
pub use database::registry::{NodeEntry, NodeSpaces, Registry, SpaceLease, SpaceReport};
pub use detector::Detector;
pub use disk::MetadataDisk;
pub use disk::exhausted::Exhausted;
pub use disk::space::{DiskShortage, DiskSpace, SPACE_RETRY_INTERVAL};
pub use error::{StorageError, with_causes};
pub use keys::key_range::KeyRange;
pub use log::{
    ConsecutiveChanges, FeedRead, FeedReader, LogCursor, LogRead, LogReader, LogWriter,
    RetainedChange,
};
pub use materializer::{MaterializedLayer, Materializer, SealedLayer};
pub use metadata::decider_file::DeciderFile;
pub use metadata::identity::Identity;
pub use metadata::known_region::KnownRegion;
pub use metadata::last_caught_up::LastCaughtUp;
pub use metadata::marker::MarkerFile;
pub use metadata::outage::mark_running;
pub use metadata::paused_links::PausedLinks;
pub use metadata::pending_transfer::PendingTransfer;
pub use metadata::reauthored::{ReauthoredReader, ReauthoredWriter};
pub use metadata::refused_writes::RefusedWrites;
pub use metadata::removal::Removal;
pub use metadata::{applied_at, audit, loss_evidence, token_file, voter_state};
pub use overlay::{
    AtomicTransitions, ChangeAnnotation, ChangedItems, CommitGroup, GroupTransitions, ItemLookup,
    Load, LoadError, Loaded, Needed, Overlay, ResizeCause, ResizedKey, RetiredLayer, Transition,
    TransitionListener, TransitionSlot,
};
pub use state::redb_backend::{RedbBackend, WriteBufferOptions};
pub use state::{DatabaseReads, OpenMode};
pub use store::{Followed, Follower, OverlayOptions, Store, StoreOptions};
pub use threads::{allow_database_reads, lower_thread_priority, name_thread, start_freeing_thread};
pub use transfer::importer::large_join::{JoinedState, LargeJoin};
pub use transfer::importer::{Imported, StateImportError, StateImporter};
pub use transfer::spool::{Spool, SpoolError};
pub use view::read_alarm::ReadAlarm;
pub use view::{
    ContestedItem, DeadlineEntry, DeadlinePage, Fetch, IndexProgress, IndexRow, LISTED_ITEM_BYTES,
    LargestItems, ListingLimits, OfferAnswered, Prefetched, RequestPage, StatePage, View,
    WalkedRow,
};
