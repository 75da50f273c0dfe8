//! A backup copies one view into a directory of its own.
//!
//! ```text
//!   View ─ items, answers, tables, position ─▶ state.redb ─▶ synced ─▶ manifest
//! ```
//!
//! A view is immutable, so the copy is consistent while writes continue. The copy is a fresh state file
//! without a journal: after a restore, peers supply the later changes. The manifest describes and checksums
//! the copy. It is written last, so a directory without a manifest is not a backup.
//!
//! A backup deliberately has no identity. [`restore`] starts a new incarnation, because peers may have seen
//! later writes of the old one.

mod existing;
mod manifest;
mod place;
mod restoring;

use std::io;

use tombolo_causality::{ReplicaId, VersionVector};
use tombolo_replication::catch_up::RequestPlace;
use tombolo_replication::{Digester, ItemKey};

pub use self::existing::close_backups_to_others;
pub use self::manifest::{Manifest, ManifestError};
pub use self::place::{Place, PlaceError};
pub(crate) use self::restoring::is_half_restored;
pub use self::restoring::{RestoreError, Restoring, restore, restore_disk};
use crate::disk::Disk;
use crate::item_bytes::item_bytes;
use crate::layer::weight;
use crate::state::{Begun, FILE, Materialized, Row, State};
use crate::view::ListingLimits;
use crate::{KeyRange, StorageError, View};

/// The approximate size of one write transaction. Items are never split.
const PIECE_BYTES: usize = 4 << 20;

/// The page cache size for a state file that is written only once.
const CACHE_BYTES: usize = 8 << 20;

/// The limits for one batch of idempotency records.
const ANSWERS: ListingLimits =
    ListingLimits { items_max: 1_024, bytes_max: PIECE_BYTES, row_bytes_max: usize::MAX };

/// A failure to write a backup. The partial copy has no manifest.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum BackupError {
    /// The destination disk is full.
    #[error("there is no room for the backup")]
    Full,
    /// Reading the region or writing the backup failed.
    #[error(transparent)]
    Storage(#[from] StorageError),
    /// The caller cancelled the backup.
    #[error("the backup was broken off")]
    BrokenOff,
}

/// Writes a backup of `view` into the empty directory `disk`; durable at return. The manifest records
/// `author` and the wall-clock time `taken_at_ms`.
///
/// Calls `should_continue` between chunks. Reads all data and blocks, so it must not run on a serving thread.
/// After an error the caller must remove the partial copy.
pub fn back_up(
    view: &View,
    disk: &dyn Disk,
    (cluster, author, taken_at_ms): (&str, ReplicaId, u64),
    goes_on: &dyn Fn() -> bool,
) -> Result<Manifest, BackupError> {
    let result = write(view, disk, (cluster, author, taken_at_ms), goes_on);
    result.map_err(|error| match error {
        BackupError::Storage(error) if error.is_full_disk() => BackupError::Full,
        error => error,
    })
}

fn write(
    view: &View,
    disk: &dyn Disk,
    (cluster, author, taken_at_ms): (&str, ReplicaId, u64),
    goes_on: &dyn Fn() -> bool,
) -> Result<Manifest, BackupError> {
    let go_on = || if goes_on() { Ok(()) } else { Err(BackupError::BrokenOff) };
    let state = State::open(disk, Begun::Now, (CACHE_BYTES, false))?;
    let mut digester = Digester::default();
    copy_items(view, &state, &mut digester, &go_on)?;
    copy_requests(view, &state, &go_on)?;
    state.conclude(&Materialized {
        position: (**view.position()).clone(),
        catalog: (**view.catalog()).clone(),
        exceptions: view.exceptions().clone(),
        joined: VersionVector::new(),
        replay_from: None,
    })?;
    // Closing writes to the file, so close it before hashing it.
    state.close()?;
    let file = disk.open(FILE).map_err(StorageError::Disk)?;
    file.sync_data().map_err(StorageError::Disk)?;
    let (state_bytes, state_hash) = manifest::hash(&*file, &go_on)?;
    let manifest = Manifest {
        cluster: cluster.to_owned(),
        author,
        taken_at_ms,
        vector: (**view.vector()).clone(),
        items: digester.items(),
        digest: digester.finish(),
        state_bytes,
        state_hash,
    };
    go_on()?;
    manifest.write(disk).map_err(StorageError::Disk)?;
    Ok(manifest)
}

/// Copies all items, visiting tables in digest order.
fn copy_items(
    view: &View,
    state: &State,
    digester: &mut Digester,
    go_on: &dyn Fn() -> Result<(), BackupError>,
) -> Result<(), BackupError> {
    let mut tables: Vec<_> = view.catalog().iter().collect();
    tables.sort_unstable_by_key(|definition| definition.id);
    let (mut rows, mut bytes) = (Vec::<Row>::new(), 0);
    for definition in tables {
        let (table, forgets) = (definition.id, definition.forgets_removals());
        for entry in view.scan(&table, &KeyRange::all())? {
            let (key, item) = entry?;
            let key = item_bytes(&ItemKey { table, key });
            digester.add(&key, &item);
            bytes += key.len() + weight(&item);
            let remembers_removals = forgets && item.remembers_removals();
            rows.push((key, item, remembers_removals));
            if bytes >= PIECE_BYTES {
                go_on()?;
                state.add_rows(&rows)?;
                rows.clear();
                bytes = 0;
            }
        }
    }
    Ok(state.add_rows(&rows)?)
}

fn copy_requests(
    view: &View,
    state: &State,
    go_on: &dyn Fn() -> Result<(), BackupError>,
) -> Result<(), BackupError> {
    let mut after = None;
    loop {
        go_on()?;
        let (records, is_last) = view.requests(after, ANSWERS)?;
        state.add_requests(&records)?;
        match records.last() {
            Some(last) if !is_last => after = Some(RequestPlace::of(last)),
            _ => return Ok(()),
        }
    }
}

impl From<io::Error> for BackupError {
    fn from(error: io::Error) -> Self {
        Self::Storage(StorageError::Disk(error))
    }
}

#[cfg(test)]
mod tests;
