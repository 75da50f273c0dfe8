//! This file records that members refuse the region's writes, so that a restart does not forget it.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use tombolo_causality::RegionId;

use crate::StorageError;
use crate::disk::Disk;
use crate::metadata::small_file;

const FILE: &str = "refused_writes";

/// The notice that members refuse this directory's writes, as forked or as behind the collection horizon.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RefusedWrites {
    /// The members that refuse this directory's writes.
    pub by: BTreeSet<RegionId>,
}

impl RefusedWrites {
    /// Reads the notice, or returns `None` if there is none.
    pub fn read(disk: &dyn Disk) -> Result<Option<Self>, StorageError> {
        small_file::read_toml(disk, FILE, "invalid notice of refused writes")
    }

    /// Writes the notice, or removes it if it names no member; durable at return.
    pub fn write(&self, disk: &dyn Disk) -> Result<(), StorageError> {
        if self.by.is_empty() {
            return small_file::remove(disk, FILE).map_err(StorageError::Disk);
        }
        small_file::replace_toml(disk, FILE, self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::RealDisk;

    #[test]
    fn a_notice_lasts_until_it_names_no_member() {
        let folder = tempfile::tempdir().unwrap();
        let disk = RealDisk::open(folder.path()).unwrap();
        let refused = RefusedWrites { by: [RegionId::new("eu-west").unwrap()].into() };
        refused.write(&disk).unwrap();
        let text = std::fs::read_to_string(folder.path().join(FILE)).unwrap();
        assert_eq!(text, "by = [\"eu-west\"]\n");
        assert_eq!(RefusedWrites::read(&disk).unwrap(), Some(refused));
        RefusedWrites { by: BTreeSet::new() }.write(&disk).unwrap();
        assert_eq!(RefusedWrites::read(&disk).unwrap(), None);
    }
}
