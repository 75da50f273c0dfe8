//! A repository holds backups, each in a folder of its own. All calls block.

use std::path::Path;
use std::{fs, io};

use anyhow::Context as _;
use tombolo_storage::backup::{BackupManifest, MANIFEST_FILE, ManifestError, RestoreError};

/// The manifest of a folder. An unfinished backup has none.
pub type FoundManifest = Option<Result<BackupManifest, ManifestError>>;

/// A directory or a bucket.
pub trait Repository {
    /// Lists the names of the folders.
    fn folders(&self) -> anyhow::Result<Vec<String>>;

    /// Reads the manifest of a folder.
    fn manifest(&self, folder: &str) -> anyhow::Result<FoundManifest>;

    /// Removes a backup, its manifest first.
    fn remove(&self, folder: &str) -> anyhow::Result<()>;
}

/// A repository on this machine. It ignores symbolic links.
#[derive(Debug)]
pub struct LocalRepository<'a>(pub &'a Path);

impl Repository for LocalRepository<'_> {
    fn folders(&self) -> anyhow::Result<Vec<String>> {
        let failed = || format!("cannot list {}", self.0.display());
        let mut names = Vec::new();
        for entry in fs::read_dir(self.0).with_context(failed)? {
            let entry = entry.with_context(failed)?;
            if entry.file_type().with_context(failed)?.is_dir() && entry.file_name() != "lost+found"
            {
                names.extend(entry.file_name().into_string());
            }
        }
        Ok(names)
    }

    fn manifest(&self, folder: &str) -> anyhow::Result<FoundManifest> {
        match BackupManifest::read(&self.0.join(folder)) {
            Ok(manifest) => Ok(Some(Ok(manifest))),
            Err(RestoreError::Manifest(error)) => Ok(Some(Err(error))),
            Err(RestoreError::NoBackup { source, .. })
                if source.kind() == io::ErrorKind::NotFound =>
            {
                Ok(None)
            }
            Err(error) => Err(error.into()),
        }
    }

    fn remove(&self, folder: &str) -> anyhow::Result<()> {
        let path = self.0.join(folder);
        let removed = match fs::remove_file(path.join(MANIFEST_FILE)) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
            _ => fs::remove_dir_all(&path),
        };
        removed.with_context(|| format!("cannot remove {}", path.display()))
    }
}
