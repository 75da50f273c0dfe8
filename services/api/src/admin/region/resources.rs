//! A region reports its load, and what it uses of its machine.

use serde::Serialize;
use tombolo_actors::Region;

use crate::telemetry::capacity::FileSystem;
use crate::telemetry::memory::resident_bytes;
use crate::telemetry::series::Load;

/// A figure is null if the operating system does not give it. Rates cover the latest 5 s, and are null before.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(super) struct Resources {
    /// The space that the region may still use on the file system of its data directory.
    #[cfg_attr(test, schema(required))]
    disk_free_bytes: Option<u64>,
    /// The used and the free space, without the blocks that the file system reserves.
    #[cfg_attr(test, schema(required))]
    disk_total_bytes: Option<u64>,
    journal_bytes: u64,
    journal_bytes_max: u64,
    /// The resident memory of its process.
    #[cfg_attr(test, schema(required))]
    memory_bytes: Option<u64>,
    /// The bound on that memory.
    #[cfg_attr(test, schema(required))]
    memory_bytes_max: Option<u64>,
    /// CPU time per second: 1 is one busy core.
    #[cfg_attr(test, schema(required))]
    cpu_cores: Option<f64>,
    /// Requests for tables and items, and Redis commands. Health checks and the console's calls do not count.
    #[cfg_attr(test, schema(required))]
    requests_per_s: Option<f64>,
    /// Those of them that got a status of 500 or above, or were refused for lack of room.
    #[cfg_attr(test, schema(required))]
    errors_per_s: Option<f64>,
}

impl Resources {
    pub(super) fn read(region: &Region, load: Option<Load>) -> Self {
        let settings = region.settings();
        let disk = FileSystem::of(&settings.region.data_dir);
        Self {
            disk_free_bytes: disk.map(|disk| disk.free_bytes),
            disk_total_bytes: disk.map(|disk| disk.total_bytes),
            journal_bytes: region.journal_kept_bytes(),
            journal_bytes_max: settings.journal.journal_bytes_max,
            memory_bytes: resident_bytes(),
            memory_bytes_max: settings.memory_bytes_max(),
            cpu_cores: load.map(|it| it.cpu_cores),
            requests_per_s: load.map(|it| it.requests_per_s),
            errors_per_s: load.map(|it| it.errors_per_s),
        }
    }
}
