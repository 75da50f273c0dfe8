//! A node's directory holds no items, but it shows that the region has existed in a database.
//!
//! Without it, a restarted node could not tell an emptied database from a new one.

use serde::{Deserialize, Serialize};

use crate::disk::Disk;
use crate::metadata::small_file;
use crate::{Candidate, StorageError};

const FILE: &str = "known-region";

/// The region in which a node has worked.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KnownRegion {
    /// The database's time of the latest founding that the node has accepted, or 0 if none was recorded.
    pub founded_at_ms: i64,
}

impl KnownRegion {
    /// Returns `None` if the node of `directory` has never found its region.
    pub fn read(directory: &dyn Disk) -> Result<Option<Self>, StorageError> {
        if let Some(known) = small_file::read_toml(directory, FILE, "file")? {
            return Ok(Some(known));
        }
        // Earlier releases have left only this trace.
        let has_seen_lease = Candidate::saved_revision(directory)? > 0;
        Ok(has_seen_lease.then_some(Self { founded_at_ms: 0 }))
    }

    /// Writes the file; durable at return.
    pub fn write(self, directory: &dyn Disk) -> Result<(), StorageError> {
        small_file::replace_toml(directory, FILE, &self)
    }
}
