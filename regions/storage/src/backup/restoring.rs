//! A restore builds a data directory from a backup.
//!
//! ```text
//!   verified ─▶ marked ─▶ state.redb ─▶ journal ─▶ identity ─▶ opened and compared ─▶ unmarked
//! ```
//!
//! The whole backup is verified against its manifest before the first write. A marker keeps regions from
//! starting on the directory, so a crash cannot leave a partial restore that passes for a complete one. The
//! marker is removed once the store opens and matches the manifest exactly. A second restore replaces a marked one.
//!
//! The region continues under a new incarnation. Peers may hold writes that the old incarnation made after
//! the backup; the region pulls them back like any other stream.

use std::fs::{self, File};
use std::io::{self, Read as _};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use tombolo_causality::{Incarnation, RegionId, ReplicaId};
use tombolo_protocol::{TokenFile, encode_position};
use tombolo_replication::Catalog;
use tombolo_replication::space::SpaceId;

use super::manifest::{self, BackupManifest, ManifestError};
use crate::disk::{
    AtPath as _, CopyOnWriteDisk, Disk, DiskFile, DiskOpenError, LOCK_NAME, RealDisk, SPACE_FOLDERS,
};
use crate::journal::{Journal, OpenError, segment};
use crate::metadata::{identity, small_file, token_file};
use crate::state::{FILE, OpenMode, StateDatabase};
use crate::{Identity, StorageError, Store, StoreOptions};

pub(super) const MARKER: &str = "restoring";

const MANIFEST_BYTES_MAX: u64 = 64 << 10;

const CHUNK_BYTES: usize = 1 << 20;

/// The identity and the store options of a restored region.
#[derive(Clone, Debug)]
pub struct RestoreOptions {
    /// The cluster and the region. `None` uses those of the backup.
    pub region: Option<(String, RegionId)>,
    /// True if the backup may come from another region or cluster.
    pub allows_foreign: bool,
    /// The spaces that stay listed in another cluster. Each begins in this region alone.
    pub spaces: Vec<SpaceId>,
    /// The new incarnation.
    pub incarnation: Incarnation,
    /// The options for opening the restored store.
    pub store: StoreOptions,
}

/// A failure to restore a backup.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum RestoreError {
    /// The manifest is missing or unreadable.
    #[error("{} is not a backup: cannot read its manifest: {source}", path.display())]
    NoBackup {
        /// The backup directory.
        path: PathBuf,
        /// The underlying error.
        source: io::Error,
    },
    /// The manifest is invalid.
    #[error("invalid backup manifest: {0}")]
    Manifest(#[from] ManifestError),
    /// The state file cannot be read.
    #[error("cannot read the backup's state file: {0}")]
    Unreadable(#[source] io::Error),
    /// The state file does not match the manifest.
    #[error("the backup's state file is corrupt: it does not match the manifest")]
    Damaged,
    /// The file of tokens cannot be read.
    #[error("cannot read the backup's tokens: {0}")]
    Tokens(#[source] StorageError),
    /// The backup belongs to another region or cluster.
    #[error("the backup belongs to {found}, not to {expected}")]
    Foreign {
        /// The backup's region and cluster.
        found: String,
        /// The requested region and cluster.
        expected: String,
    },
    /// The data directory is not empty.
    #[error("the data directory {} is not empty; restore into an empty one", path.display())]
    NotEmpty {
        /// The directory.
        path: PathBuf,
    },
    /// The database holds the region, or a node of it is running.
    #[error(
        "the database already has this region; stop its nodes, and restore into an empty database"
    )]
    DatabaseInUse,
    /// The data directory could not be opened, or another process holds its lock.
    #[error(transparent)]
    Directory(#[from] DiskOpenError),
    /// The data directory could not be written; it is marked as half restored.
    #[error("cannot write the data directory: {0}")]
    Storage(#[from] StorageError),
    /// The restored store opens, but its content does not match the manifest.
    #[error("the restored data does not match the backup's manifest")]
    ContentMismatch,
}

impl BackupManifest {
    /// Reads the manifest of the backup in `from`.
    pub fn read(from: &Path) -> Result<Self, RestoreError> {
        let no_backup = |source| RestoreError::NoBackup { path: from.to_owned(), source };
        let mut text = Vec::new();
        let file = File::open(from.join(manifest::FILE)).map_err(no_backup)?;
        file.take(MANIFEST_BYTES_MAX).read_to_end(&mut text).map_err(no_backup)?;
        Ok(Self::parse(&text)?)
    }

    /// Checks that `region` of `cluster` took this backup.
    pub fn check_owner(&self, cluster: &str, region: RegionId) -> Result<(), RestoreError> {
        if self.cluster == cluster && self.author.region == region {
            return Ok(());
        }
        Err(RestoreError::Foreign {
            found: format!("{} of cluster {}", self.author.region, self.cluster),
            expected: format!("{region} of cluster {cluster}"),
        })
    }
}

pub(crate) fn is_half_restored(disk: &dyn Disk) -> io::Result<bool> {
    disk.exists(MARKER)
}

/// Verifies the backup in `from`, and returns its manifest and its catalog. Blocks, and writes nothing.
pub fn verify(from: &Path) -> Result<(BackupManifest, Catalog), RestoreError> {
    let manifest = BackupManifest::read(from)?;
    open_verified(from, &manifest)?;
    let disk = CopyOnWriteDisk::unlocked(from);
    let state = StateDatabase::open(&disk, OpenMode::Existing, (super::CACHE_BYTES, false));
    let checkpoint = state.and_then(|state| state.checkpoint());
    let checkpoint =
        checkpoint.map_err(|error| RestoreError::Unreadable(io::Error::other(error)))?;
    Ok((manifest, checkpoint.catalog))
}

fn open_verified(
    from: &Path,
    manifest: &BackupManifest,
) -> Result<(File, TokenFile), RestoreError> {
    let path = from.join(FILE);
    let state = File::open(&path).at(&path).map_err(RestoreError::Unreadable)?;
    copy(&state, manifest, |_, _| Ok(()))?;
    Ok((state, token_file::read_backup(from).map_err(RestoreError::Tokens)?))
}

/// Checks that the directory `to` is missing, is empty, or holds an unfinished restore.
pub fn check_vacant(to: &Path) -> Result<(), RestoreError> {
    if is_empty(to)? || to.join(MARKER).exists() {
        Ok(())
    } else {
        Err(RestoreError::NotEmpty { path: to.to_owned() })
    }
}

/// Restores the backup in `from` into `to`, which must be [vacant](check_vacant); durable at return. Blocks, and
/// reads the backup twice.
pub fn restore(
    from: &Path,
    to: &Path,
    options: &RestoreOptions,
) -> Result<(BackupManifest, Identity), RestoreError> {
    let manifest = BackupManifest::read(from)?;
    let identity = identity(&manifest, options)?;
    check_vacant(to)?;
    let (state, tokens) = open_verified(from, &manifest)?;
    let disk: Arc<dyn Disk> = Arc::new(RealDisk::open(to)?);
    // Another process may have filled the directory before this one got its lock.
    check_vacant(to)?;
    mark_and_clear(to, &*disk).map_err(StorageError::Disk)?;
    install_tokens(tokens, &manifest, &identity, &*disk)?;
    install(&state, &manifest, &identity, &disk, options)?;
    Ok((manifest, identity))
}

/// Marks the directory, and removes the files of an unfinished restore.
fn mark_and_clear(directory: &Path, disk: &dyn Disk) -> io::Result<()> {
    small_file::replace(disk, MARKER, b"")?;
    for name in [identity::FILE, token_file::FILE, FILE] {
        small_file::remove(disk, name)?;
    }
    let journal = directory.join(segment::FOLDER);
    match fs::remove_dir_all(&journal).at(&journal) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}

/// Restores a backup from any disk to any empty disk.
pub fn restore_disk(
    from: &dyn Disk,
    to: &Arc<dyn Disk>,
    options: &RestoreOptions,
) -> Result<(BackupManifest, Identity), RestoreError> {
    let no_backup = |source| RestoreError::NoBackup { path: PathBuf::from("."), source };
    let text = small_file::read(from, manifest::FILE).map_err(no_backup)?;
    let manifest = BackupManifest::parse(&text.unwrap_or_default())?;
    let identity = identity(&manifest, options)?;
    if !to.list("").map_err(StorageError::Disk)?.is_empty() {
        return Err(RestoreError::NotEmpty { path: PathBuf::from(".") });
    }
    let state = from.open(FILE).map_err(RestoreError::Unreadable)?;
    copy(&state, &manifest, |_, _| Ok(()))?;
    let tokens = token_file::read(from).map_err(RestoreError::Tokens)?;
    install_tokens(tokens, &manifest, &identity, &**to)?;
    install(&state, &manifest, &identity, to, options)?;
    Ok((manifest, identity))
}

/// Marks the tokens as outdated, since some may have been revoked since. They grant nothing in another cluster.
/// An empty set is marked too, or another restored region would take it for current.
fn install_tokens(
    file: TokenFile,
    manifest: &BackupManifest,
    identity: &Identity,
    disk: &dyn Disk,
) -> Result<(), StorageError> {
    if identity.cluster != manifest.cluster {
        return Ok(());
    }
    token_file::write(disk, &TokenFile { is_outdated: true, ..file })
}

pub(super) trait RestoreSource {
    fn len_bytes(&self) -> io::Result<u64>;
    fn read_exact_at(&self, bytes: &mut [u8], offset: u64) -> io::Result<()>;
}

impl RestoreSource for File {
    fn len_bytes(&self) -> io::Result<u64> {
        Ok(self.metadata()?.len())
    }

    fn read_exact_at(&self, bytes: &mut [u8], offset: u64) -> io::Result<()> {
        FileExt::read_exact_at(self, bytes, offset)
    }
}

impl RestoreSource for Arc<dyn DiskFile> {
    fn len_bytes(&self) -> io::Result<u64> {
        (**self).len_bytes()
    }

    fn read_exact_at(&self, bytes: &mut [u8], offset: u64) -> io::Result<()> {
        (**self).read_exact_at(bytes, offset)
    }
}

fn identity(manifest: &BackupManifest, options: &RestoreOptions) -> Result<Identity, RestoreError> {
    let source = || (manifest.cluster.clone(), manifest.author.region);
    let (cluster, region) = options.region.clone().unwrap_or_else(source);
    if !options.allows_foreign {
        manifest.check_owner(&cluster, region)?;
    }
    Ok(Identity { cluster, replica: ReplicaId::new(region, options.incarnation) })
}

/// Ignores a previous owner's lock file, a mount point's `lost+found`, a half-written marker, and the other spaces.
fn is_empty(directory: &Path) -> Result<bool, DiskOpenError> {
    let failed = |source| DiskOpenError::Io { directory: directory.to_owned(), source };
    let entries = match fs::read_dir(directory) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(true),
        entries => entries.map_err(failed)?,
    };
    for entry in entries {
        let name = entry.map_err(failed)?.file_name();
        if name != LOCK_NAME
            && name != "lost+found"
            && name != *format!("{MARKER}.next")
            && SPACE_FOLDERS.iter().all(|folder| name != *folder)
        {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Passes the state file to a callback in chunks, and verifies it against the manifest.
fn copy(
    state: &dyn RestoreSource,
    manifest: &BackupManifest,
    mut on_chunk: impl FnMut(&[u8], u64) -> Result<(), StorageError>,
) -> Result<(), RestoreError> {
    let length = state.len_bytes().map_err(RestoreError::Unreadable)?;
    if length != manifest.state_bytes {
        return Err(RestoreError::Damaged);
    }
    let mut hasher = blake3::Hasher::new();
    let mut chunk = vec![0; CHUNK_BYTES];
    let mut at = 0;
    while at < length {
        let part = usize::try_from(length - at).unwrap_or(CHUNK_BYTES).min(CHUNK_BYTES);
        state.read_exact_at(&mut chunk[..part], at).map_err(RestoreError::Unreadable)?;
        hasher.update(&chunk[..part]);
        on_chunk(&chunk[..part], at)?;
        at += part as u64;
    }
    let is_intact = *hasher.finalize().as_bytes() == manifest.state_hash;
    if is_intact { Ok(()) } else { Err(RestoreError::Damaged) }
}

/// Copies the state file to `disk`, and verifies it.
pub(super) fn copy_state(
    state: &dyn RestoreSource,
    manifest: &BackupManifest,
    disk: &dyn Disk,
) -> Result<(), RestoreError> {
    let failed = StorageError::Disk;
    let file = disk.create(FILE).map_err(failed)?;
    copy(state, manifest, |chunk, at| file.write_all_at(chunk, at).map_err(failed))?;
    Ok(file.sync_data().map_err(failed)?)
}

pub(super) fn install(
    state: &dyn RestoreSource,
    manifest: &BackupManifest,
    identity: &Identity,
    disk: &Arc<dyn Disk>,
    options: &RestoreOptions,
) -> Result<(), RestoreError> {
    let failed = StorageError::Disk;
    small_file::replace(&**disk, MARKER, b"").map_err(failed)?;
    copy_state(state, manifest, &**disk)?;
    disk.sync_dir("").map_err(failed)?;
    create_journal(disk, manifest, identity, options)?;
    identity.write(&**disk)?;
    // Verify the result by opening it as a region would.
    let store = Store::open_restored(disk, &options.store)?;
    let view = store.overlay.views().load_full();
    let (digest, items) = view.digest(None)?;
    if (digest, items) != (manifest.digest, manifest.items) || **view.vector() != manifest.vector {
        return Err(RestoreError::ContentMismatch);
    }
    drop((view, store));
    small_file::remove(&**disk, MARKER).map_err(failed)?;
    Ok(())
}

/// Creates a journal that starts at the end of the state, so earlier changes count as released. A restore
/// into another cluster also clears the members, so that the settings define them.
fn create_journal(
    disk: &Arc<dyn Disk>,
    manifest: &BackupManifest,
    identity: &Identity,
    RestoreOptions { spaces, store: options, .. }: &RestoreOptions,
) -> Result<(), StorageError> {
    let state = StateDatabase::open(&**disk, OpenMode::Existing, (options.cache_bytes, false))?;
    let checkpoint = state.checkpoint()?;
    let head = encode_position(&checkpoint.position)?;
    if identity.cluster != manifest.cluster {
        let spaces = checkpoint.catalog.spaces_alone_in(identity.replica.region, spaces);
        state.clear_members(checkpoint, &spaces)?;
    }
    let opened: Result<_, OpenError> = Journal::open(Arc::clone(disk), &options.journal, || head);
    opened?;
    Ok(())
}
