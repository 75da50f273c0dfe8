//! These parts of the fixture put a store into a database in memory, under a clock that tests move.

use core::cell::Cell;
use core::time::Duration;
use std::sync::Arc;
use std::time::Instant;

use tempfile::TempDir;

use super::{TestStore, replica, store_options};
use crate::database::Database;
use crate::disk::RealDisk;
use crate::journal::{JournalOptions, SEGMENT_BYTES_MIN};
use crate::{
    Candidate, Identity, Lease, LeaseOptions, MetadataDisk, OpenMode, OverlayOptions, Store,
    StoreOptions,
};

pub(crate) const LEASE: LeaseOptions = LeaseOptions {
    duration: Duration::from_secs(8),
    now: || NOW.get(),
    pause: |_, time| pass(time),
};

thread_local! {
    static NOW: Cell<Instant> = Cell::new(Instant::now());
}

pub(crate) fn pass(time: Duration) {
    NOW.set(NOW.get() + time);
}

pub(crate) fn candidate(database: &Arc<impl Database + 'static>, directory: &TempDir) -> Candidate {
    Candidate::new(database.clone(), Arc::new(RealDisk::open(directory.path()).unwrap()), LEASE)
        .unwrap()
}

/// Waits until the holder's lease has expired, and takes it as a new node.
pub(crate) fn take_over(database: &Arc<impl Database + 'static>) -> Arc<Lease> {
    let mut candidate = candidate(database, &TempDir::new().unwrap());
    let id = database.lease().unwrap().revision + 1;
    candidate.poll(id).unwrap().unwrap_or_else(|| {
        pass(LEASE.duration);
        candidate.poll(id).unwrap().unwrap()
    })
}

/// Returns options with short segments, and a cache of a few rows.
pub(crate) fn small_options(overlay: OverlayOptions) -> StoreOptions {
    let journal = JournalOptions {
        segment_bytes: SEGMENT_BYTES_MIN,
        newest_bytes_max: 0,
        ..JournalOptions::new(7)
    };
    StoreOptions { cache_bytes: 8 << 10, ..store_options(journal, overlay) }
}

impl TestStore {
    pub(crate) fn leased(lease: &Arc<Lease>, overlay: OverlayOptions) -> Self {
        let metadata = MetadataDisk::open(lease).unwrap();
        let mode =
            Identity::read(&metadata).unwrap().map_or(OpenMode::Create, |_| OpenMode::Existing);
        let store = Store::open_leased(lease, &metadata, mode, &small_options(overlay)).unwrap();
        Identity { cluster: "test".to_owned(), replica: replica("here") }.write(&metadata).unwrap();
        Self::from_store(store, Arc::new(metadata), TempDir::new().unwrap())
    }
}
