//! This file records when the region was last caught up with each peer, so that a restart during a partition
//! does not reset the lag.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tombolo_causality::RegionId;

use crate::StorageError;
use crate::disk::Disk;
use crate::metadata::small_file;

const FILE: &str = "last_level";

/// The last time at which all of each peer's changes were visible here.
#[derive(Clone, Debug, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LastCaughtUp {
    /// The time for each peer, in Unix milliseconds.
    pub at_ms: BTreeMap<RegionId, u64>,
}

impl LastCaughtUp {
    /// Reads the times. A missing file yields an empty map.
    pub fn read(disk: &dyn Disk) -> Result<Self, StorageError> {
        let stored = small_file::read_toml(disk, FILE, "invalid replication lag file")?;
        Ok(stored.unwrap_or_default())
    }

    /// Writes the times; durable at return.
    pub fn write(&self, disk: &dyn Disk) -> Result<(), StorageError> {
        small_file::replace_toml(disk, FILE, self)
    }

    /// Returns an upper bound on the lag behind `peer`. Returns zero if no time is recorded or the clock has
    /// moved back past it.
    pub fn behind_ms(&self, peer: RegionId, now_ms: u64) -> u64 {
        self.at_ms.get(&peer).map_or(0, |at_ms| now_ms.saturating_sub(*at_ms))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::RealDisk;

    #[test]
    fn lag_survives_a_restart() {
        let folder = tempfile::tempdir().unwrap();
        let disk = RealDisk::open(folder.path()).unwrap();
        let [b, c] = ["b", "c"].map(|name| RegionId::new(name).unwrap());
        assert_eq!(LastCaughtUp::read(&disk).unwrap().behind_ms(b, 1_000), 0);
        for at_ms in [1_700_000_000_000, 1_800_000_000_000] {
            LastCaughtUp { at_ms: [(b, at_ms)].into() }.write(&disk).unwrap();
        }
        let read = LastCaughtUp::read(&disk).unwrap();
        assert_eq!(read.behind_ms(b, 1_800_000_060_000), 60_000);
        assert_eq!((read.behind_ms(b, 1_700_000_000_000), read.behind_ms(c, u64::MAX)), (0, 0));
    }
}
