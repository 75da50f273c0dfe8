//! This module confines backups to the root directory that the operator has configured.
//!
//! A requested path must not escape through `..` or a symbolic link, and must not overwrite existing files.
//! Missing parent directories are created, and removed again if the backup fails.
//!
//! The check does not defend against links created while a backup starts: write access to the root is
//! trusted.

use std::ffi::OsStr;
use std::path::{Component, Path, PathBuf};
use std::{fs, io};

use super::{archive, manifest, placement};
use crate::disk::exhausted::is_full;
use crate::disk::{
    DiskOpenError, LOCK_NAME, RealDisk, SPACE_FOLDERS, create_directory, sync_parent,
};
use crate::metadata::token_file;
use crate::state;

/// A new or empty directory for one backup.
#[derive(Debug)]
pub struct BackupTarget {
    directory: PathBuf,
    /// The directories created for it, outermost first.
    created: Vec<PathBuf>,
}

/// The reason that a path cannot hold a backup.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum BackupTargetError {
    /// The path is outside the backup root, or escapes from it.
    #[error("the backup path {:?} must be inside {}: {detail}", excerpt(path), root.display())]
    Outside {
        /// The requested path.
        path: PathBuf,
        /// The backup root.
        root: PathBuf,
        /// The rule that the path breaks.
        detail: &'static str,
    },
    /// The directory exists and is not empty.
    #[error("the backup path {:?} already exists and is not empty", excerpt(path))]
    NotEmpty {
        /// The requested path.
        path: PathBuf,
    },
    /// A file system call failed.
    #[error("cannot create the backup directory {:?}: {source}", excerpt(path))]
    Io {
        /// The affected path.
        path: PathBuf,
        /// The underlying error.
        source: io::Error,
    },
}

impl BackupTargetError {
    /// Returns true if the disk is full.
    pub fn is_full_disk(&self) -> bool {
        matches!(self, Self::Io { source, .. } if is_full(source))
    }
}

impl BackupTarget {
    /// Creates the directory `path` below the existing `root`; durable at return.
    pub fn create(root: &Path, path: &Path) -> Result<Self, BackupTargetError> {
        let outside = |detail| BackupTargetError::Outside {
            path: path.to_owned(),
            root: root.to_owned(),
            detail,
        };
        if !path.is_absolute() {
            return Err(outside("the path is not absolute"));
        }
        let below =
            path.strip_prefix(root).map_err(|_| outside("see the setting backup.directory"))?;
        let names: Option<Vec<&OsStr>> = below.components().map(normal_name).collect();
        let names = names.ok_or_else(|| outside("the path contains `..`"))?;
        if names.is_empty() {
            return Err(outside("the path is that directory itself"));
        }
        let directory = create_space_root(root).and_then(|()| root.canonicalize());
        let directory =
            directory.map_err(|source| BackupTargetError::Io { path: root.to_owned(), source })?;
        let mut target = Self { directory, created: Vec::new() };
        for name in names {
            target.directory.push(name);
            match target.ensure_directory() {
                Ok(true) => {}
                Ok(false) => {
                    target.remove_created();
                    return Err(outside("a part of the path is a file or a symbolic link"));
                }
                Err(source) => {
                    let path = target.directory.clone();
                    target.remove_created();
                    return Err(BackupTargetError::Io { path, source });
                }
            }
        }
        match target.is_empty() {
            Ok(true) => Ok(target),
            Ok(false) => Err(BackupTargetError::NotEmpty { path: path.to_owned() }),
            Err(source) => Err(BackupTargetError::Io { path: path.to_owned(), source }),
        }
    }

    /// Creates the current directory if it is missing. Returns false if the path is not a directory.
    fn ensure_directory(&mut self) -> io::Result<bool> {
        match fs::symlink_metadata(&self.directory) {
            Ok(found) => Ok(found.is_dir()),
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                create_directory(&self.directory)?;
                self.created.push(self.directory.clone());
                sync_parent(&self.directory)?;
                Ok(true)
            }
            Err(error) => Err(error),
        }
    }

    /// Ignores a lock file left by a previous owner.
    fn is_empty(&self) -> io::Result<bool> {
        for entry in fs::read_dir(&self.directory)? {
            if entry?.file_name() != LOCK_NAME {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Opens and locks the directory. If another process holds the lock, its files stay untouched.
    pub fn open(&self) -> Result<RealDisk, DiskOpenError> {
        RealDisk::open(&self.directory).inspect_err(|_| self.remove_created())
    }

    /// Removes the backup's files and the directories created for it, as far as possible.
    pub fn remove(&self) {
        let replaced = [manifest::FILE, token_file::FILE, placement::FILE];
        let replaced = replaced.into_iter().flat_map(|it| [it.to_owned(), format!("{it}.next")]);
        let files = fs::read_dir(&self.directory).into_iter().flatten().flatten();
        let names = files.filter_map(|file| file.file_name().into_string().ok());
        let pieces = names.filter(|name| name.starts_with(archive::FILE_PREFIX));
        for name in replaced.chain(pieces).chain([state::FILE, LOCK_NAME].map(str::to_owned)) {
            if let Err(error) = fs::remove_file(self.directory.join(&name))
                && error.kind() != io::ErrorKind::NotFound
            {
                tracing::warn!(%error, name, "cannot remove a file of an unfinished backup");
            }
        }
        self.remove_created();
    }

    fn remove_created(&self) {
        for created in self.created.iter().rev() {
            // Another backup may have been created in this directory meanwhile.
            if fs::remove_dir(created).is_err() {
                break;
            }
        }
    }
}

/// Creates `root` if it is `DIRECTORY/spaces/NAME`. It never creates `DIRECTORY`, whose volume may not be mounted.
pub fn create_space_root(root: &Path) -> io::Result<()> {
    let [copies, _] = SPACE_FOLDERS;
    let Some(spaces) = root.parent().filter(|parent| parent.ends_with(copies)) else {
        return Ok(());
    };
    for directory in [spaces, root] {
        match create_directory(directory) {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
            created => created.and_then(|()| sync_parent(directory))?,
        }
    }
    Ok(())
}

/// Returns `root` and all directories below it, which are the places of its backups. It follows no link.
///
/// The schedule may prune a directory meanwhile, so a missing one is no error.
pub fn directories_below(root: &Path) -> io::Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    let mut unvisited = vec![root.to_owned()];
    while let Some(directory) = unvisited.pop() {
        let entries = match fs::read_dir(&directory) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
            entries => entries?,
        };
        for entry in entries {
            let path = entry?.path();
            if path.is_dir() && !path.is_symlink() && !path.ends_with("lost+found") {
                unvisited.push(path);
            }
        }
        found.push(directory);
    }
    Ok(found)
}

/// Shortens a requested path for a message.
fn excerpt(path: &Path) -> String {
    path.to_string_lossy().chars().take(256).collect()
}

fn normal_name(component: Component<'_>) -> Option<&OsStr> {
    match component {
        Component::Normal(name) => Some(name),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use super::*;

    #[test]
    fn parent_directories_are_created_and_removed() {
        let root = tempfile::tempdir().unwrap();
        fs::create_dir(root.path().join("here")).unwrap();
        let path = root.path().join("here/2026/11");
        let target = BackupTarget::create(root.path(), &path).unwrap();
        assert!(path.is_dir());
        drop(target.open().unwrap());
        fs::write(path.join("changes.00000000.1.empty"), "").unwrap();
        target.remove();
        assert!(root.path().join("here").is_dir());
        assert!(!root.path().join("here/2026").exists());
    }

    #[test]
    fn paths_outside_the_backup_root_are_refused() {
        let root = tempfile::tempdir().unwrap();
        let other = tempfile::tempdir().unwrap();
        symlink(other.path(), root.path().join("link")).unwrap();
        fs::write(root.path().join("file"), "").unwrap();
        let within = |name: &str| root.path().join(name);
        for path in [
            PathBuf::from("relative"),
            other.path().join("x"),
            root.path().to_owned(),
            within("../x"),
            within("a/../../x"),
            within("link"),
            within("link/x"),
            within("file"),
            within("file/x"),
        ] {
            let refused = BackupTarget::create(root.path(), &path);
            assert!(
                matches!(refused, Err(BackupTargetError::Outside { .. })),
                "{}",
                path.display()
            );
        }
        assert_eq!(fs::read_dir(other.path()).unwrap().count(), 0);
        assert!(!within("a").exists());
    }

    #[test]
    fn existing_files_are_not_overwritten() {
        let root = tempfile::tempdir().unwrap();
        let path = root.path().join("backup");
        fs::create_dir(&path).unwrap();
        BackupTarget::create(root.path(), &path).unwrap();
        fs::write(path.join("anything"), "").unwrap();
        assert!(matches!(
            BackupTarget::create(root.path(), &path),
            Err(BackupTargetError::NotEmpty { .. })
        ));
        assert!(path.join("anything").exists());
    }
}
