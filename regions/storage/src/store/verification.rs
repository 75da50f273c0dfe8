//! A verification reads a whole store, also the parts that a start skips.

use std::sync::Arc;

use super::{OverflowPolicy, Store, StoreOptions};
use crate::backup::is_half_restored;
use crate::disk::Disk;
use crate::journal::Journal;
use crate::state::{self, OpenMode, StateDatabase, catch_damage};
use crate::{StorageError, View};

impl Store {
    /// Checks every page of the state and every frame of the journal, and returns the view after replay.
    ///
    /// It recovers from a crash as a start does. A [`CopyOnWriteDisk`](crate::disk::CopyOnWriteDisk) keeps
    /// those writes from the files.
    pub fn verify(disk: &Arc<dyn Disk>, options: &StoreOptions) -> Result<Arc<View>, StorageError> {
        refuse_half_restored(&**disk)?;
        let mut state =
            StateDatabase::open(&**disk, OpenMode::Existing, (options.cache_bytes, false))?;
        state.check_integrity()?;
        state.close()?;
        let store = catch_damage(|| {
            Self::open_files(disk, OpenMode::Existing, options, OverflowPolicy::Keep)
        })?;
        for frame in store.reader.frames(store.reader.first()) {
            frame?;
        }
        Ok(store.overlay.views().load_full())
    }

    /// Checks that a directory without an identity holds no part of a store.
    pub fn check_absent(disk: &dyn Disk) -> Result<(), StorageError> {
        refuse_half_restored(disk)?;
        let is_absent =
            Journal::is_absent(disk).and_then(|it| Ok(it && !disk.exists(state::FILE)?));
        if is_absent.map_err(StorageError::Disk)? {
            Ok(())
        } else {
            Err(StorageError::Lost { what: "identity" })
        }
    }
}

pub(super) fn refuse_half_restored(disk: &dyn Disk) -> Result<(), StorageError> {
    if is_half_restored(disk).map_err(StorageError::Disk)? {
        Err(StorageError::HalfRestored)
    } else {
        Ok(())
    }
}
