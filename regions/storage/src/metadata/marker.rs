//! A marker is an empty file, whose presence tells the next start a fact about the directory.

use crate::StorageError;
use crate::disk::Disk;
use crate::metadata::small_file;

/// A marker, by the name of its file.
#[derive(Clone, Copy, Debug)]
pub struct MarkerFile(&'static str);

impl MarkerFile {
    /// The directory may lack writes that its region has acknowledged.
    pub const AMNESIA: Self = Self("amnesia");

    /// The directory began empty, and its region must not serve data yet. The log fills it change by change, so after a
    /// crash only this marker tells it from a complete one.
    pub const EMPTY_START: Self = Self("empty-start");

    /// Returns true if the directory is marked.
    pub fn is_set(self, disk: &dyn Disk) -> Result<bool, StorageError> {
        disk.exists(self.0).map_err(StorageError::Disk)
    }

    /// Marks the directory; durable at return.
    pub fn set(self, disk: &dyn Disk) -> Result<(), StorageError> {
        small_file::ensure(disk, self.0, &[]).map_err(StorageError::Disk)
    }

    /// Removes the mark; durable at return.
    pub fn clear(self, disk: &dyn Disk) -> Result<(), StorageError> {
        small_file::remove(disk, self.0).map_err(StorageError::Disk)
    }
}
