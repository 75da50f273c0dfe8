//! A backup copies one view into a directory of its own.
//!
//! ```text
//!   View ─ items, idempotency records, checkpoint ─▶ state.redb ─▶ synced ─▶ manifest
//! ```
//!
//! A view is immutable, so the copy is consistent while writes continue. The copy is a fresh state file
//! without a journal: after a restore, peers supply the later changes. The manifest describes and checksums
//! the copy. It is written last, so a directory without a manifest is not a backup.
//!
//! A backup deliberately has no identity. [`restore`] starts a new incarnation, because peers may have seen
//! later writes of the old one.

pub mod archive;
mod last_backups;
mod lineage;
mod loading;
mod manifest;
mod permissions;
mod placement;
mod restoring;
mod target;

use std::io;

use tombolo_causality::{ReplicaId, VersionVector};
use tombolo_replication::Digester;
pub use tombolo_replication::clock_skew::is_in_future;
use tombolo_replication::state_transfer::RecordPosition;
use tombolo_replication::tentative::CommittedWrites;

pub use self::last_backups::LastBackups;
pub use self::lineage::Lineage;
pub use self::loading::load;
pub use self::manifest::{BackupManifest, ManifestError};
pub use self::permissions::make_backups_private;
pub use self::placement::BackupPlacement;
pub(crate) use self::restoring::is_half_restored;
pub use self::restoring::{
    RestoreError, RestoreOptions, check_vacant, restore, restore_disk, verify,
};
pub use self::target::{BackupTarget, BackupTargetError, create_space_root, directories_below};
use crate::disk::Disk;
use crate::layer::weight;
use crate::state::{BulkRow, FILE, OpenMode, StateCheckpoint, StateDatabase};
use crate::view::ListingLimits;
use crate::{CollectionCache, StorageError, View};

/// The file that completes a backup.
pub const MANIFEST_FILE: &str = manifest::FILE;
/// The file with a backup's list of spaces. Backups of earlier releases lack it.
pub const PLACEMENT_FILE: &str = placement::FILE;
/// The file with a backup's data.
pub const STATE_FILE: &str = FILE;
/// The file with a backup's tokens. Not every backup has one.
pub const TOKEN_FILE: &str = crate::metadata::token_file::FILE;

/// The approximate memory of the items that are written together.
const CHUNK_BYTES: usize = 4 << 20;

/// The page cache size for a state file that is written only once.
const CACHE_BYTES: usize = 8 << 20;

/// The limits for one batch of idempotency records.
const REQUEST_LIMITS: ListingLimits =
    ListingLimits { items_max: 16_384, bytes_max: CHUNK_BYTES, row_bytes_max: usize::MAX };

/// A failure to write a backup. The partial copy has no manifest.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum BackupWriteError {
    /// The destination disk is full.
    #[error("not enough disk space for the backup")]
    Full,
    /// Reading the region or writing the backup failed.
    #[error(transparent)]
    Storage(#[from] StorageError),
    /// The caller cancelled the backup.
    #[error("the backup was cancelled")]
    Cancelled,
}

impl BackupWriteError {
    /// Tells a full disk from other errors.
    pub fn from_storage(error: StorageError) -> Self {
        if error.is_full_disk() { Self::Full } else { Self::Storage(error) }
    }
}

/// Returns the start of the names of a region's scheduled backups. Their time follows it.
pub fn scheduled_prefix(cluster: &str, region: &str) -> String {
    format!("scheduled.{cluster}.{region}.")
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
    should_continue: &dyn Fn() -> bool,
) -> Result<BackupManifest, BackupWriteError> {
    let result = write(view, disk, (cluster, author, taken_at_ms), should_continue);
    result.map_err(|error| match error {
        BackupWriteError::Storage(error) => BackupWriteError::from_storage(error),
        error => error,
    })
}

fn write(
    view: &View,
    disk: &dyn Disk,
    (cluster, author, taken_at_ms): (&str, ReplicaId, u64),
    should_continue: &dyn Fn() -> bool,
) -> Result<BackupManifest, BackupWriteError> {
    let check_cancelled =
        || if should_continue() { Ok(()) } else { Err(BackupWriteError::Cancelled) };
    let collections = CollectionCache::disabled(view.snapshot.collections().page_bytes());
    let state = StateDatabase::open(disk, OpenMode::Create, (CACHE_BYTES, false))?
        .with_collections(collections);
    let mut digester = Digester::default();
    let committed = copy_items(view, &state, &mut digester, &check_cancelled)?;
    copy_requests(view, &state, &check_cancelled)?;
    copy_void_writes(view, &state, &check_cancelled)?;
    state.finish_load(&StateCheckpoint {
        position: (**view.position()).clone(),
        catalog: (**view.catalog()).clone(),
        exceptions: view.exceptions().clone(),
        joined: VersionVector::new(),
        committed,
        replay_from: None,
    })?;
    // Closing writes to the file, so close it before hashing it.
    state.close()?;
    let file = disk.open(FILE).map_err(StorageError::Disk)?;
    file.sync_data().map_err(StorageError::Disk)?;
    let (state_bytes, state_hash) = manifest::hash(&*file, &check_cancelled)?;
    let manifest = BackupManifest {
        cluster: cluster.to_owned(),
        author,
        taken_at_ms,
        vector: (**view.vector()).clone(),
        items: digester.items(),
        digest: digester.finish(),
        state_bytes,
        state_hash,
    };
    check_cancelled()?;
    manifest.write(disk).map_err(StorageError::Disk)?;
    Ok(manifest)
}

/// Copies all items, visiting tables in digest order. Returns their committed writes.
fn copy_items(
    view: &View,
    state: &StateDatabase,
    digester: &mut Digester,
    check_cancelled: &dyn Fn() -> Result<(), BackupWriteError>,
) -> Result<CommittedWrites, BackupWriteError> {
    let voided_after_ms = view.voided_after_ms();
    let mut committed = CommittedWrites { voided_after_ms, ..CommittedWrites::default() };
    let mut tables: Vec<_> = view.catalog().iter().collect();
    tables.sort_unstable_by_key(|definition| definition.id);
    let mut rows = Vec::<BulkRow>::new();
    let mut bytes = 0;
    for definition in tables {
        let table = definition.id;
        let collects = definition.collects_tombstones();
        for entry in view.uncollected(&table)? {
            let (key, item) = entry?;
            digester.add(&key, &item);
            committed.record(view.catalog(), table, &item);
            bytes += key.len() + weight(&item);
            let has_tombstones = collects && item.may_have_tombstones();
            rows.push((key, item, has_tombstones));
            if bytes >= CHUNK_BYTES {
                check_cancelled()?;
                state.add_rows(&rows)?;
                rows.clear();
                bytes = 0;
            }
        }
    }
    state.add_rows(&rows)?;
    Ok(committed)
}

fn copy_requests(
    view: &View,
    state: &StateDatabase,
    check_cancelled: &dyn Fn() -> Result<(), BackupWriteError>,
) -> Result<(), BackupWriteError> {
    let mut after = None;
    loop {
        check_cancelled()?;
        let (records, is_last) = view.requests(after, REQUEST_LIMITS)?;
        state.add_requests(&records)?;
        match records.last() {
            Some(last) if !is_last => after = Some(RecordPosition::of(last)),
            _ => return Ok(()),
        }
    }
}

fn copy_void_writes(
    view: &View,
    state: &StateDatabase,
    check_cancelled: &dyn Fn() -> Result<(), BackupWriteError>,
) -> Result<(), BackupWriteError> {
    let mut chunk = Vec::new();
    let mut bytes = 0;
    for table in view.catalog().iter() {
        for void in view.void_writes(&table.id)? {
            let void = void?;
            bytes += size_of_val(&*void.write) + void.write.delta.bytes();
            chunk.push(void);
            if bytes >= CHUNK_BYTES {
                check_cancelled()?;
                state.add_void(&core::mem::take(&mut chunk), view.catalog())?;
                bytes = 0;
            }
        }
    }
    Ok(state.add_void(&chunk, view.catalog())?)
}

impl From<io::Error> for BackupWriteError {
    fn from(error: io::Error) -> Self {
        Self::Storage(StorageError::Disk(error))
    }
}

#[cfg(test)]
mod tests;
