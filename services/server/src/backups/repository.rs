//! A repository holds backups, each in a folder of its own. All calls block.

use std::fs::{self, File};
use std::io;
use std::path::Path;

use anyhow::Context as _;
use tombolo_storage::backup::archive::{PieceFile, PieceName};
use tombolo_storage::backup::{
    BackupManifest, BackupPlacement, MANIFEST_FILE, ManifestError, PLACEMENT_FILE, RestoreError,
    STATE_FILE, TOKEN_FILE,
};

use super::RetryTime;
use super::pieces::{self, PieceSizes};

/// The reason why a folder gives no backup.
#[derive(Debug, thiserror::Error)]
pub enum BackupFault {
    /// It is being written or removed, or that was interrupted.
    #[error("it has no manifest")]
    Unfinished,
    /// It is damaged, archived, forbidden, or of a newer release.
    #[error("{cause}")]
    Unreadable {
        /// The file and what is wrong with it.
        cause: String,
    },
    /// The repository has not answered, so the backup may be intact.
    #[error("{cause}")]
    Unavailable {
        /// The last failure.
        cause: String,
    },
}

impl BackupFault {
    /// Returns true if `error` comes from a network file system that does not answer.
    pub fn is_outage(error: &io::Error) -> bool {
        use io::ErrorKind::{HostUnreachable, NotConnected, StaleNetworkFileHandle, TimedOut};
        matches!(error.kind(), HostUnreachable | NotConnected | StaleNetworkFileHandle | TimedOut)
    }

    fn of_file(path: &Path, error: &io::Error) -> Self {
        let cause = format!("cannot read {}: {error}", path.display());
        if Self::is_outage(error) {
            Self::Unavailable { cause }
        } else {
            Self::Unreadable { cause }
        }
    }
}

impl From<ManifestError> for BackupFault {
    fn from(error: ManifestError) -> Self {
        Self::Unreadable { cause: format!("invalid manifest: {error}") }
    }
}

pub(super) fn check_length(manifest: &BackupManifest, bytes: u64) -> Result<(), BackupFault> {
    let expected = manifest.state_bytes;
    if bytes != expected {
        let cause = format!("the state file is corrupt: it has {bytes} bytes, not {expected}");
        return Err(BackupFault::Unreadable { cause });
    }
    Ok(())
}

/// A directory or a bucket. Only a bucket repeats what has failed.
pub trait Repository {
    /// Lists the names of the folders, sorted. So all commands agree on the order of backups with the same time.
    fn folders(&self, time: RetryTime) -> anyhow::Result<Vec<String>>;

    /// Reads the manifest of a folder.
    fn manifest(&self, folder: &str, time: RetryTime) -> Result<BackupManifest, BackupFault>;

    /// Reads the placement of a folder, if it has one.
    fn placement(
        &self,
        folder: &str,
        time: RetryTime,
    ) -> Result<Option<BackupPlacement>, BackupFault>;

    /// Reads the file of tokens of a folder, if it has one.
    fn tokens(&self, folder: &str) -> Result<Option<Vec<u8>>, BackupFault>;

    /// Lists the pieces of a folder's archive.
    fn pieces(&self, folder: &str, time: RetryTime) -> Result<PieceSizes, BackupFault>;

    /// Opens a piece that was listed with the length `bytes`. Fails with `NotFound` if it is gone.
    fn open_piece(&self, folder: &str, name: PieceName, bytes: u64) -> io::Result<PieceFile>;

    /// Opens the first of the listed `pieces`, and as many of the next as it can fetch at the same time.
    fn open_batch(&self, folder: &str, pieces: &[(PieceName, u64)]) -> Vec<io::Result<PieceFile>> {
        pieces.iter().take(1).map(|(name, bytes)| self.open_piece(folder, *name, *bytes)).collect()
    }

    /// Checks that the other files can be read, and the state file's length. Only a restore checks their content.
    fn check_files(&self, folder: &str, manifest: &BackupManifest) -> Result<(), BackupFault>;

    /// Fails if `fault` is an outage of the whole repository, which would also meet every further backup.
    fn rule_out_outage(&self, fault: &BackupFault) -> anyhow::Result<()> {
        if let BackupFault::Unavailable { .. } = fault {
            self.folders(RetryTime::Brief)?;
        }
        Ok(())
    }

    /// Removes a backup, its manifest first.
    fn remove(&self, folder: &str) -> anyhow::Result<()>;
}

/// A repository on this machine. It ignores symbolic links.
#[derive(Debug)]
pub struct LocalRepository<'a>(pub &'a Path);

impl Repository for LocalRepository<'_> {
    fn folders(&self, _: RetryTime) -> anyhow::Result<Vec<String>> {
        let failed = || format!("cannot list {}", self.0.display());
        let mut names = Vec::new();
        for entry in fs::read_dir(self.0).with_context(failed)? {
            let entry = entry.with_context(failed)?;
            if entry.file_type().with_context(failed)?.is_dir() && entry.file_name() != "lost+found"
            {
                names.extend(entry.file_name().into_string());
            }
        }
        names.sort_unstable();
        Ok(names)
    }

    fn manifest(&self, folder: &str, _: RetryTime) -> Result<BackupManifest, BackupFault> {
        BackupManifest::read(&self.0.join(folder)).map_err(|error| match error {
            RestoreError::NoBackup { source, .. } if source.kind() == io::ErrorKind::NotFound => {
                BackupFault::Unfinished
            }
            RestoreError::NoBackup { path, source } => {
                BackupFault::of_file(&path.join(MANIFEST_FILE), &source)
            }
            RestoreError::Manifest(error) => error.into(),
            other => BackupFault::Unreadable { cause: other.to_string() },
        })
    }

    fn check_files(&self, folder: &str, manifest: &BackupManifest) -> Result<(), BackupFault> {
        let tokens = self.0.join(folder).join(TOKEN_FILE);
        if let Err(error) = File::open(&tokens)
            && error.kind() != io::ErrorKind::NotFound
        {
            return Err(BackupFault::of_file(&tokens, &error));
        }
        let path = self.0.join(folder).join(STATE_FILE);
        let state = File::open(&path).and_then(|file| file.metadata());
        check_length(manifest, state.map_err(|error| BackupFault::of_file(&path, &error))?.len())
    }

    fn placement(
        &self,
        folder: &str,
        _: RetryTime,
    ) -> Result<Option<BackupPlacement>, BackupFault> {
        let path = self.0.join(folder);
        BackupPlacement::read(&path)
            .map_err(|error| BackupFault::of_file(&path.join(PLACEMENT_FILE), &error))
    }

    fn tokens(&self, folder: &str) -> Result<Option<Vec<u8>>, BackupFault> {
        let path = self.0.join(folder).join(TOKEN_FILE);
        match fs::read(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            read => read.map(Some).map_err(|error| BackupFault::of_file(&path, &error)),
        }
    }

    fn pieces(&self, folder: &str, _: RetryTime) -> Result<PieceSizes, BackupFault> {
        let path = self.0.join(folder);
        pieces::list_directory(&path).map_err(|error| match error.kind() {
            io::ErrorKind::NotFound => BackupFault::Unfinished,
            _ => BackupFault::of_file(&path, &error),
        })
    }

    fn open_piece(&self, folder: &str, name: PieceName, _: u64) -> io::Result<PieceFile> {
        Ok(Box::new(File::open(self.0.join(folder).join(name.to_string()))?))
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
