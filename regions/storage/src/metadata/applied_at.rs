//! This file records when changes were applied, so that retention periods survive a restart.
//!
//! Without the file, as after an upgrade or a restore, a region counts from its start.

use tombolo_protocol::{decode_timeline, encode_timeline};
use tombolo_replication::Timeline;

use crate::StorageError;
use crate::disk::Disk;
use crate::metadata::small_file;

const FILE: &str = "applied_at";

/// Reads the timeline. A missing file yields an empty one.
pub fn read(disk: &dyn Disk) -> Result<Timeline, StorageError> {
    let Some(bytes) = small_file::read(disk, FILE).map_err(StorageError::Disk)? else {
        return Ok(Timeline::default());
    };
    decode_timeline(&bytes).map_err(|source| StorageError::Decode { what: "timeline", source })
}

/// Writes the timeline; durable at return.
pub fn write(disk: &dyn Disk, timeline: &Timeline) -> Result<(), StorageError> {
    small_file::replace(disk, FILE, &encode_timeline(timeline)?).map_err(StorageError::Disk)
}

#[cfg(test)]
mod tests {
    use tombolo_causality::{Incarnation, RegionId, ReplicaId};
    use tombolo_replication::TimelineMark;
    use tombolo_replication::clock_skew::Clocks;

    use super::*;
    use crate::disk::RealDisk;

    #[test]
    fn the_next_process_knows_when_changes_were_applied() {
        let folder = tempfile::tempdir().unwrap();
        let disk = RealDisk::open(folder.path()).unwrap();
        assert_eq!(read(&disk).unwrap(), Timeline::default());
        let region = RegionId::new("a").unwrap();
        let mark = |at_ms, seq| TimelineMark {
            clocks: Clocks::new([(region, at_ms)], true),
            applied: [(ReplicaId::new(region, Incarnation(1)), seq)].into_iter().collect(),
        };
        let timeline = Timeline::from_marks(vec![mark(1, 5), mark(9, 7)]);
        write(&disk, &timeline).unwrap();
        assert_eq!(read(&disk).unwrap(), timeline);
        small_file::replace(&disk, FILE, b"\x02").unwrap();
        assert!(read(&disk).is_err());
    }
}
