//! Recovery swaps a forked data directory for a new one.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fs, io};

use rustix::fs::{AtFlags, CWD, RenameFlags, StatxAttributes, StatxFlags, renameat_with, statx};
use tombolo_causality::{RegionId, ReplicaId};
use tombolo_settings::Settings;
use tombolo_storage::ReauthoredReader;
use tombolo_storage::disk::{Disk, DiskOpenError, RealDisk, SPACE_FOLDERS, sync_parent};

use super::rewrite::ForkedDisk;
use super::{ForkRecovery, ForkRecoveryError};
use crate::error::StartError;

/// The suffix of the new directory before the swap, and of the old one just after it.
const SWAP_SUFFIX: &str = "anew";

/// Recovers the region of `settings`, which must not be running. Skips the peers in `without`. Needs a tokio
/// runtime, and blocks it.
///
/// A failure before the swap changes nothing. After the swap, the old directory lies beside the new one.
pub async fn recover_fork(
    settings: &Settings,
    without: &[RegionId],
) -> Result<ForkRecovery, ForkRecoveryError> {
    let data_dir = &settings.region.data_dir;
    let disk: Arc<dyn Disk> = Arc::new(RealDisk::open(data_dir)?);
    let beside = beside(data_dir, SWAP_SUFFIX);
    // An earlier run has ended just after its swap.
    if has_spaces(&beside) {
        let moved = move_spaces(&beside, data_dir);
        moved.map_err(|source| ForkRecoveryError::Io { path: beside.clone(), source })?;
        return Err(ForkRecoveryError::LeftoverDirectory { path: beside });
    }
    let forked = ForkedDisk::find(&disk, settings, without).await?;

    if is_mount_point(data_dir) {
        return Err(ForkRecoveryError::MountPoint { path: data_dir.clone() });
    }
    if let Some(path) = space_folders(data_dir).into_iter().find(|path| is_mount_point(path)) {
        return Err(ForkRecoveryError::MountedSpaces { path });
    }
    if beside.exists() {
        return Err(ForkRecoveryError::LeftoverDirectory { path: beside });
    }
    let new_disk = RealDisk::open(&beside)?;
    let rewritten = forked.rewrite(&new_disk).inspect_err(|_| {
        // The new directory holds nothing that the old one lacks.
        fs::remove_dir_all(&beside).ok();
    })?;
    let old_directory = exchange(data_dir, &beside, forked.own)?;
    let catalog = forked.catalog();
    // The locks kept any region from starting on either directory until now.
    drop((new_disk, forked, disk));
    Ok(ForkRecovery { rewritten, catalog, old_directory })
}

/// Returns the other spaces to `data_dir` if its recovery has ended just after the swap. `disk` holds its lock.
pub(crate) fn finish_swap(data_dir: &Path, disk: &dyn Disk) -> Result<(), StartError> {
    let old = beside(data_dir, SWAP_SUFFIX);
    // Only a directory that a recovery has just made has the file of reauthored changes.
    if !has_spaces(&old) || ReauthoredReader::open(disk)?.is_none() {
        return Ok(());
    }
    let moved = move_spaces(&old, data_dir);
    moved.map_err(|source| DiskOpenError::Io { directory: old.clone(), source })?;
    tracing::warn!(
        old_directory = %old.display(),
        "`tombolo recover-fork` was interrupted before it listed the writes that it left out; moved the \
         other spaces back; see docs/operating/disks.md#recover-a-forked-history"
    );
    Ok(())
}

/// Returns true for a mount point, which cannot be swapped.
fn is_mount_point(data_dir: &Path) -> bool {
    let found = statx(CWD, data_dir, AtFlags::SYMLINK_NOFOLLOW, StatxFlags::empty());
    found.is_ok_and(|found| found.stx_attributes.contains(StatxAttributes::MOUNT_ROOT))
}

/// Returns the path of `data_dir` with a suffix.
fn beside(data_dir: &Path, suffix: &str) -> PathBuf {
    // Strip a trailing slash, which would put the result inside `data_dir`.
    let mut name = data_dir.components().collect::<PathBuf>().into_os_string();
    name.push(format!(".{suffix}"));
    name.into()
}

/// Swaps the two directories atomically and renames the old one. Returns its path once that is durable.
fn exchange(data_dir: &Path, new: &Path, own: ReplicaId) -> Result<PathBuf, ForkRecoveryError> {
    let failed = |path: &Path| {
        let path = path.to_owned();
        move |source: io::Error| ForkRecoveryError::Io { path, source }
    };
    let exchanged = renameat_with(CWD, new, CWD, data_dir, RenameFlags::EXCHANGE);
    exchanged.map_err(|error| failed(data_dir)(error.into()))?;
    move_spaces(new, data_dir).map_err(failed(new))?;
    let old_directory = beside(data_dir, &format!("forked-{}", own.incarnation));
    fs::rename(new, &old_directory).map_err(failed(&old_directory))?;
    sync_parent(data_dir).map_err(failed(data_dir))?;
    Ok(old_directory)
}

fn space_folders(directory: &Path) -> [PathBuf; 2] {
    SPACE_FOLDERS.map(|folder| directory.join(folder))
}

fn has_spaces(directory: &Path) -> bool {
    space_folders(directory).iter().any(|path| path.exists())
}

/// Returns the other spaces to the data directory, because they have histories of their own. It replaces no data.
fn move_spaces(old: &Path, data_dir: &Path) -> io::Result<()> {
    for (from, to) in space_folders(old).into_iter().zip(space_folders(data_dir)) {
        if from.exists() {
            fs::rename(&from, &to)?;
            sync_parent(&to)?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use tombolo_storage::ReauthoredWriter;

    use super::*;

    #[test]
    fn a_directory_beside_another_is_not_within_it() {
        for data_dir in ["/var/region", "/var/region/", "/var//region/."] {
            assert_eq!(beside(Path::new(data_dir), "anew"), Path::new("/var/region.anew"));
        }
    }

    #[test]
    fn the_other_spaces_stay_in_the_data_directory() {
        let folder = tempfile::tempdir().unwrap();
        let [data_dir, new] = ["data", "new"].map(|name| folder.path().join(name));
        for path in [data_dir.join("spaces/1"), data_dir.join("journal"), new.clone()] {
            fs::create_dir_all(path).unwrap();
        }
        let old = exchange(&data_dir, &new, "a:0000000000000001:0".parse().unwrap()).unwrap();
        assert!(data_dir.join("spaces/1").exists() && !old.join("spaces").exists());
        assert!(old.join("journal").exists());
    }

    #[test]
    fn an_interrupted_move_is_finished_and_replaces_no_data() {
        let folder = tempfile::tempdir().unwrap();
        let [data_dir, old] = ["data", "old"].map(|name| folder.path().join(name));
        fs::create_dir_all(data_dir.join("spaces/1")).unwrap();
        fs::create_dir_all(old.join("witnesses/2")).unwrap();
        move_spaces(&old, &data_dir).unwrap();
        assert!(data_dir.join("witnesses/2").exists());

        fs::create_dir_all(old.join("spaces/3")).unwrap();
        move_spaces(&old, &data_dir).unwrap_err();
        assert!(data_dir.join("spaces/1").exists() && old.join("spaces/3").exists());
    }

    #[test]
    fn only_a_recovered_directory_takes_the_spaces_beside_it_at_a_start() {
        let folder = tempfile::tempdir().unwrap();
        let data_dir = folder.path().join("data");
        fs::create_dir_all(folder.path().join("data.anew/spaces/1")).unwrap();
        let disk = RealDisk::open(&data_dir).unwrap();
        finish_swap(&data_dir, &disk).unwrap();
        assert!(!data_dir.join("spaces").exists());

        ReauthoredWriter::create(&disk).unwrap().end(&disk).unwrap();
        finish_swap(&data_dir, &disk).unwrap();
        assert!(data_dir.join("spaces/1").exists());
    }

    #[test]
    fn a_mount_point_is_detected() {
        let directory = tempfile::tempdir().unwrap();
        let inner = directory.path().join("inner");
        fs::create_dir(&inner).unwrap();
        assert!(!is_mount_point(&inner) && is_mount_point(Path::new("/proc")));
    }
}
