//! This module restricts Tombolo's files and directories to their owner.
//!
//! New ones are private regardless of the umask. Those from earlier releases lose their group and other
//! permissions when the directory is opened. If that fails, the region logs a warning and continues.
//!
//! All other files belong to the user and keep their permissions. So does an existing data directory, which
//! may be a home directory or hold the program.

use std::fs::{self, DirBuilder, File, OpenOptions, Permissions};
use std::io;
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt, PermissionsExt};
use std::path::Path;

const DIRECTORY_MODE: u32 = 0o700;
const FILE_MODE: u32 = 0o600;
const NON_OWNER_BITS: u32 = 0o077;

/// The names that earlier releases created with the umask. The list is final: newer files start out private.
const LEGACY_NAMES: [&str; 12] = [
    ".lock",
    "applied_at",
    "catching_up",
    "identity",
    "journal",
    "last_level",
    "paused_links",
    "reauthored",
    "removed",
    "running",
    "state.redb",
    "suspect",
];

pub(crate) fn create_directory(path: &Path) -> io::Result<()> {
    DirBuilder::new().mode(DIRECTORY_MODE).create(path)
}

pub(super) fn create_directories(path: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(DIRECTORY_MODE).create(path)
}

pub(super) fn file_options() -> OpenOptions {
    let mut options = File::options();
    options.write(true).mode(FILE_MODE);
    options
}

pub(super) fn make_data_private(directory: &Path) {
    make_private(LEGACY_NAMES.iter().map(|name| directory.join(name)));
}

/// Removes group and other permissions from paths that Tombolo created. Skips missing paths and symbolic
/// links. Continues after errors and logs the last one.
pub(crate) fn make_private(paths: impl IntoIterator<Item = impl AsRef<Path>>) {
    let mut failed = None;
    for path in paths {
        match restrict_to_owner(path.as_ref()) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => failed = Some((path, error)),
            _ => {}
        }
    }
    if let Some((path, error)) = failed {
        let path = path.as_ref().display();
        tracing::warn!(%path, %error, "cannot restrict a path's permissions; other users may read it");
    }
}

fn restrict_to_owner(path: &Path) -> io::Result<()> {
    let found = fs::symlink_metadata(path)?;
    let mode = found.permissions().mode();
    if found.is_symlink() || mode & NON_OWNER_BITS == 0 {
        return Ok(());
    }
    fs::set_permissions(path, Permissions::from_mode(mode & !NON_OWNER_BITS))
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use super::*;
    use crate::disk::{Disk, RealDisk};

    fn mode(path: &Path) -> u32 {
        fs::metadata(path).unwrap().permissions().mode() & 0o7777
    }

    #[test]
    fn new_files_and_directories_are_private() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("above/data");
        let disk = RealDisk::open(&path).unwrap();
        disk.create_folder("folder").unwrap();
        disk.create("folder/file").unwrap();
        for (name, expected) in [
            ("..", 0o700),
            ("", 0o700),
            (".lock", 0o600),
            ("folder", 0o700),
            ("folder/file", 0o600),
        ] {
            assert_eq!(mode(&path.join(name)), expected, "{name:?}");
        }
    }

    /// The user also keeps the program in the data directory.
    #[test]
    fn legacy_files_become_private_and_user_files_do_not() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("opt");
        let other = directory.path().join("other");
        for entry in [&path, &path.join("journal"), &path.join("bin")] {
            fs::create_dir(entry).unwrap();
        }
        let files = ["state.redb", "identity", "tombolo", "bin/tool"].map(|name| path.join(name));
        for file in files.iter().chain([&other]) {
            fs::write(file, "").unwrap();
        }
        symlink(&other, path.join("removed")).unwrap();
        let names = ["", "journal", "state.redb", "identity", "tombolo", "bin", "bin/tool"];
        for entry in names.map(|name| path.join(name)).iter().chain([&other]) {
            fs::set_permissions(entry, Permissions::from_mode(0o755)).unwrap();
        }

        let disk = RealDisk::open(&path).unwrap();
        disk.create_folder("journal").unwrap();
        assert_eq!(
            names.map(|name| mode(&path.join(name))),
            [0o755, 0o700, 0o700, 0o700, 0o755, 0o755, 0o755]
        );
        assert_eq!(mode(&other), 0o755);
    }
}
