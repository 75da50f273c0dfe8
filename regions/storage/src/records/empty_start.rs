//! An empty file marks a directory that began empty, and may hold only a part of its cluster's data.
//!
//! The log fills such a directory change by change. After a crash, only this marker tells it from a complete one.

use crate::StorageError;
use crate::disk::Disk;
use crate::records::small_file;

const FILE: &str = "empty-start";

/// The marker of a directory whose region must not serve data yet.
#[derive(Clone, Copy, Debug)]
pub struct EmptyStart;

impl EmptyStart {
    /// Returns true if the directory is marked.
    pub fn is_marked(disk: &dyn Disk) -> Result<bool, StorageError> {
        disk.exists(FILE).map_err(StorageError::Disk)
    }

    /// Marks the directory; durable at return.
    pub fn mark(disk: &dyn Disk) -> Result<(), StorageError> {
        small_file::ensure(disk, FILE, &[]).map_err(StorageError::Disk)
    }

    /// Removes the mark; durable at return.
    pub fn clear(disk: &dyn Disk) -> Result<(), StorageError> {
        small_file::remove(disk, FILE).map_err(StorageError::Disk)
    }
}
