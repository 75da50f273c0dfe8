//! A stopped region and an earlier release report no capacity. These functions judge their disk and memory.

use tombolo_bodies::capacity::{CapacityBody, CapacityLevel, CapacityResourceBody, CapacityUnit};
use tombolo_bodies::region::ResourcesBody;

pub(crate) const DISK: &str = "disk";
pub(crate) const MEMORY: &str = "memory";

/// A disk whose region gives no level is nearly full if less than this part of it is free.
const FREE_DIVISOR: u64 = 10;

/// Returns the disk and the memory of a region that has not reported its capacity.
pub(crate) fn of_disk_and_memory(resources: &ResourcesBody) -> CapacityBody {
    let disk = resources.disk_free_bytes.zip(resources.disk_total_bytes);
    let disk = disk.map(|(free, total)| of_disk(free, total));
    let memory = resources.memory_bytes.zip(resources.memory_bytes_max);
    let memory = memory.map(|(used, limit)| of_memory(used, limit));
    CapacityBody { resources: disk.into_iter().chain(memory).collect(), ..CapacityBody::default() }
}

pub(crate) fn of_disk(free_bytes: u64, total_bytes: u64) -> CapacityResourceBody {
    CapacityResourceBody {
        name: DISK.into(),
        description: "the disk".into(),
        used: total_bytes.saturating_sub(free_bytes),
        limit: total_bytes,
        unit: CapacityUnit::Bytes,
        setting: None,
        remedy: "Enlarge the disk, or delete files outside the data directory; see \
                 docs/operating/disks.md#free-a-full-disk."
            .into(),
        level: if free_bytes < total_bytes / FREE_DIVISOR {
            CapacityLevel::Warning
        } else {
            CapacityLevel::Ok
        },
        growth_per_s: None,
        full_in_s: None,
        items: Vec::new(),
    }
}

fn of_memory(used: u64, limit: u64) -> CapacityResourceBody {
    CapacityResourceBody {
        name: MEMORY.into(),
        description: "the memory".into(),
        used,
        limit,
        unit: CapacityUnit::Bytes,
        setting: Some("region.memory_bytes_max".into()),
        remedy: "Reduce the load, or add memory and raise region.memory_bytes_max; see \
                 docs/operating/sizing.md."
            .into(),
        level: if used > limit { CapacityLevel::Warning } else { CapacityLevel::Ok },
        growth_per_s: None,
        full_in_s: None,
        items: Vec::new(),
    }
}
