//! An empty file marks a directory that may lack writes which its region has acknowledged.

use crate::StorageError;
use crate::disk::Disk;
use crate::records::small_file;

const FILE: &str = "amnesia";

/// The marker of a directory that may have lost acknowledged writes.
#[derive(Clone, Copy, Debug)]
pub struct Amnesia;

impl Amnesia {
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
