//! Alarms on a region's disk space and memory, before either runs out.

use super::Alarm;
use crate::cluster::model::Region;
use crate::format::bytes;

/// A disk is nearly full if less than this part of it is free, as in `tombolo doctor`.
const FREE_DIVISOR: u64 = 10;

pub(super) fn alarms(name: &str, region: &Region) -> Vec<Alarm> {
    let Some(resources) = &region.resources else { return Vec::new() };
    let disk = resources.disk_free_bytes.zip(resources.disk_total_bytes);
    let disk = disk.filter(|&(free, total)| free < total / FREE_DIVISOR && !region.storage_full);
    let disk = disk.map(|(free, total)| Alarm {
        id: format!("space-{name}"),
        title: format!("The disk of {name} is nearly full"),
        why: format!("{} of {} is free.", bytes(free), bytes(total)),
        effect: format!("No effect yet. Once it is full, writes in {name} fail with 507."),
        advice: "Enlarge the disk, or delete files outside the data directory.".into(),
        ..Alarm::default()
    });
    let memory = resources.memory_bytes.zip(resources.memory_bytes_max);
    let memory = memory.filter(|(used, bound)| used > bound).map(|(used, bound)| Alarm {
        id: format!("memory-{name}"),
        title: format!("The memory of {name} is above its bound"),
        why: format!("It uses {}, and its bound is {}.", bytes(used), bytes(bound)),
        effect: format!("The kernel may kill {name} if its machine or container runs out."),
        advice: "Reduce its load, or add memory and raise region.memory_bytes_max.".into(),
        ..Alarm::default()
    });
    disk.into_iter().chain(memory).collect()
}
