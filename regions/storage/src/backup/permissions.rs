//! This module restricts existing backups to their owner.
//!
//! Earlier releases left their permissions to the umask. The backup root and everything else in it belong to
//! the operator and keep their permissions.

use std::path::{Path, PathBuf};
use std::{fs, io};

use super::manifest;
use crate::disk::make_private;
use crate::state;

/// The most directories visited, which bounds the cost of a very large backup root.
const DIRECTORIES_MAX: usize = 10_000;

/// Removes group and other permissions from the backups below `root`. Blocks.
pub fn make_backups_private(root: &Path) {
    let mut found = Vec::from([root.to_owned()]);
    for _ in 0..DIRECTORIES_MAX {
        let Some(directory) = found.pop() else { return };
        if is_backup(&directory) {
            let files = [manifest::FILE, state::FILE].map(|name| directory.join(name));
            make_private(files.iter().chain([&directory]));
            continue;
        }
        match directories_in(&directory) {
            Ok(directories) => found.extend(directories),
            Err(error) => {
                let directory = directory.display();
                tracing::warn!(%directory, %error, "cannot restrict the permissions of backups");
            }
        }
    }
    tracing::warn!(root = %root.display(), "too many backups to restrict the permissions of all");
}

fn is_backup(directory: &Path) -> bool {
    [manifest::FILE, state::FILE].iter().all(|name| directory.join(name).is_file())
}

/// Lists subdirectories without following symbolic links.
fn directories_in(directory: &Path) -> io::Result<Vec<PathBuf>> {
    let mut directories = Vec::new();
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        if entry.file_type()?.is_dir() {
            directories.push(entry.path());
        }
    }
    Ok(directories)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    #[test]
    fn only_backups_are_made_private() {
        let root = tempfile::tempdir().unwrap();
        let (backup, other) = (root.path().join("daily/one"), root.path().join("daily/other"));
        for directory in [&backup, &other] {
            fs::create_dir_all(directory).unwrap();
            fs::write(directory.join(state::FILE), "").unwrap();
        }
        let script = backup.join("verify.sh");
        for file in [&backup.join(manifest::FILE), &script] {
            fs::write(file, "").unwrap();
        }
        let (state, others_state) = (backup.join(state::FILE), other.join(state::FILE));
        let paths = [backup, state, script, other, others_state];
        for path in &paths {
            fs::set_permissions(path, fs::Permissions::from_mode(0o755)).unwrap();
        }
        make_backups_private(root.path());
        let mode = |path: &PathBuf| fs::metadata(path).unwrap().permissions().mode() & 0o777;
        assert_eq!(paths.each_ref().map(mode), [0o700, 0o700, 0o755, 0o755, 0o755]);
    }
}
