//! These resources belong to the machine: disks, memory and file descriptors.

use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use rustix::process::{self, getrlimit};
use tombolo_region::Region;
use tombolo_storage::backup::{STATE_FILE, scheduled_prefix};
use tombolo_storage::disk::DiskCapacity;

use super::resource::{Fills, Resource};

pub(super) const OPEN_FILES: &str = "open_files";
/// The files of a space's storage, threads and backups, without those of its links.
pub(crate) const FILES_PER_SPACE: u64 = 40;

/// The shares of the caches and queues come close to the bound.
const MEMORY_WARNING_PERCENT: u64 = 90;
/// The unit of a file's allocated blocks.
const BLOCK_BYTES: u64 = 512;

/// The space of a file system, without the blocks that it reserves.
#[derive(Clone, Copy, Debug)]
pub(crate) struct FileSystem {
    pub(crate) free_bytes: u64,
    pub(crate) total_bytes: u64,
    used_inodes: u64,
    /// It is 0 if the file system has no such limit.
    total_inodes: u64,
}

impl FileSystem {
    /// Returns `None` if the operating system does not say.
    pub(crate) fn of(path: &Path) -> Option<Self> {
        let found = rustix::fs::statvfs(path).ok()?;
        let DiskCapacity { total_bytes, free_bytes } = DiskCapacity::from(&found);
        Some(Self {
            free_bytes,
            total_bytes,
            used_inodes: found.f_files.saturating_sub(found.f_ffree),
            total_inodes: found.f_files,
        })
    }

    fn used_bytes(self) -> u64 {
        self.total_bytes - self.free_bytes
    }
}

/// Reads the resources that take one system call.
pub(super) fn resources(region: &Region) -> Vec<Resource> {
    let settings = region.settings();
    let mut resources = Vec::new();
    // A database does not tell the size of its disk.
    if settings.storage.url.is_none()
        && let Some(disk) = FileSystem::of(&settings.region.data_dir)
    {
        resources.extend([
            Resource::bytes(
                "disk",
                "the disk",
                "Free space or enlarge the file system, and bring back or remove a member that is away. \
                 Never delete files of the data directory.",
            )
            .fills(Fills::WithTime)
            .at(disk.used_bytes(), disk.total_bytes),
            Resource::count(
                "disk_inodes",
                "the disk's inodes",
                "Delete other programs' files, or move the data directory to a file system of its own.",
            )
            .at(disk.used_inodes, disk.total_inodes),
        ]);
    }
    resources.extend(resident_bytes().map(|resident| {
        Resource::bytes(
            "memory",
            "the memory",
            "Remove the settings that the log names as too large at the start, or give the region more memory.",
        )
        .set_by("region.memory_bytes_max")
        .warns_at_percent(MEMORY_WARNING_PERCENT)
        .at(resident, settings.region.memory_bytes_max)
    }));
    resources
}

/// Reads the resources that take a look at a directory. It blocks.
pub(super) fn slow_resources(region: &Region) -> Vec<Resource> {
    open_files().into_iter().chain(backup_space(region)).collect()
}

pub(crate) fn open_files() -> Option<Resource> {
    const DIRECTORY: &str = "/proc/self/fd";
    let limit = getrlimit(process::Resource::Nofile).current?;
    // Since Linux 6.2 the directory's size is the number of its entries.
    let open = match fs::metadata(DIRECTORY).ok()?.len() {
        0 => fs::read_dir(DIRECTORY).ok()?.count() as u64,
        open => open,
    };
    let resource = Resource::count(
        OPEN_FILES,
        "the open files",
        "Raise the limit with LimitNOFILE= in the systemd unit, or with ulimit -Hn, and restart the region.",
    );
    Some(resource.at(open, limit))
}

/// Counts the backups that are still to come as used. A schedule writes one more than it keeps, and then prunes.
fn backup_space(region: &Region) -> Option<Resource> {
    let settings = region.settings();
    let directory = settings.backup.directory.path()?;
    let disk = FileSystem::of(directory)?;
    let prefix = scheduled_prefix(settings.cluster.id.as_str(), region.name().as_str());
    let mut scheduled: Vec<_> = (fs::read_dir(directory).ok()?.flatten())
        .filter(|entry| entry.file_name().as_encoded_bytes().starts_with(prefix.as_bytes()))
        .map(|entry| entry.path())
        .collect();
    scheduled.sort_unstable();
    // The newest backup is the only measure of a region in a database.
    let newest_bytes = scheduled.last().map_or(0, |newest| state_bytes(newest));
    let own_bytes =
        state_bytes(&settings.region.data_dir) + region.data().view().overlay_bytes() as u64;
    let to_come = if settings.backup.interval.is_zero() {
        1
    } else {
        // The name of an extra backup has a suffix, and it does not count towards `keep`.
        let regular = scheduled.iter().filter(|path| path.to_string_lossy().ends_with('Z'));
        (settings.backup.keep + 1).saturating_sub(regular.count()) as u64
    };
    let archived_bytes = region.maintenance().archive_status().map_or(0, |status| status.bytes);
    let mean_archive_bytes = archived_bytes / scheduled.len().max(1) as u64;
    let needed_bytes = to_come.saturating_mul(newest_bytes.max(own_bytes) + mean_archive_bytes);
    let resource = Resource::bytes(
        "backup_space",
        "the backup disk, with planned backups",
        "Enlarge the file system of backup.directory, or move manual backups away. With a schedule, a lower \
         backup.keep helps too.",
    );
    Some(
        resource
            .set_by("backup.keep")
            .at(disk.used_bytes().saturating_add(needed_bytes), disk.total_bytes),
    )
}

/// Returns the space that the state file in `directory` takes, or 0 without one.
fn state_bytes(directory: &Path) -> u64 {
    fs::metadata(directory.join(STATE_FILE)).map_or(0, |file| file.blocks() * BLOCK_BYTES)
}

/// Returns the resident memory, unless `/proc` is missing.
pub fn resident_bytes() -> Option<u64> {
    let status = fs::read_to_string("/proc/self/status").ok()?;
    let size = status.lines().find_map(|line| line.strip_prefix("VmRSS:"))?;
    Some(size.split_whitespace().next()?.parse::<u64>().ok()? << 10)
}
