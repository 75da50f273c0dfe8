//! This file records that the region was removed from its cluster, so that a restart does not forget it.

use serde::{Deserialize, Serialize};
use tombolo_causality::RegionId;

use crate::StorageError;
use crate::disk::Disk;
use crate::metadata::small_file;

const FILE: &str = "removed";

/// The notice that this directory's region was removed from its cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Removal {
    /// The member that reported the removal.
    pub told_by: RegionId,
}

impl Removal {
    /// Reads the notice, or returns `None` if there is none.
    pub fn read(disk: &dyn Disk) -> Result<Option<Self>, StorageError> {
        small_file::read_toml(disk, FILE, "invalid removal notice")
    }

    /// Writes the notice; durable at return.
    pub fn write(&self, disk: &dyn Disk) -> Result<(), StorageError> {
        small_file::replace_toml(disk, FILE, self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::RealDisk;

    #[test]
    fn a_removal_round_trips() {
        let folder = tempfile::tempdir().unwrap();
        let disk = RealDisk::open(folder.path()).unwrap();
        assert_eq!(Removal::read(&disk).unwrap(), None);
        let removal = Removal { told_by: RegionId::new("eu-west").unwrap() };
        removal.write(&disk).unwrap();
        assert_eq!(Removal::read(&disk).unwrap(), Some(removal));
    }
}
