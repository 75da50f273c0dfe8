//! A running region writes backups, one at a time.
//!
//! A low-priority thread copies the view that was current when the backup began. It continues if the caller
//! leaves, and aborts only if the region stops. An incomplete backup is removed, and never has a manifest.

use core::sync::atomic::{AtomicBool, Ordering};
use core::time::Duration;
use std::path::PathBuf;
use std::sync::Arc;
use std::{io, thread};

use parking_lot::{Mutex, MutexGuard};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot};
use tombolo_causality::ReplicaId;
use tombolo_protocol::TokenFile;
use tombolo_replication::space::Residency;
use tombolo_storage::backup::archive::{Archive, ArchiveError, ArchivePoint};
use tombolo_storage::backup::{
    self, BackupManifest, BackupPlacement, BackupTarget, BackupTargetError, BackupWriteError,
    LastBackups,
};
use tombolo_storage::disk::Disk;
use tombolo_storage::{
    Exhausted, StorageError, View, in_current_space, lower_thread_priority, token_file, with_causes,
};

use crate::error::Impairment;
use crate::host::clock::{instant, wall_ms};
use crate::status::archive_status::ArchiveStatus;

const RUNS_MAX: u32 = 1;

/// A complete, durable backup.
#[derive(Clone, Debug)]
pub struct CompletedBackup {
    /// The backup's directory.
    pub path: PathBuf,
    /// The description of its content.
    pub manifest: BackupManifest,
    /// Its list of spaces.
    pub residency: Residency,
    /// The time taken to write it.
    pub duration: Duration,
}

/// The reason why no backup was written.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum RegionBackupError {
    /// The region has no directory for backups.
    #[error("backups are disabled; set backup.directory")]
    NotConfigured,
    /// The destination cannot be used.
    #[error(transparent)]
    Place(BackupTargetError),
    /// Another backup is running.
    #[error("another backup is running")]
    Running,
    /// The region may lack a part of its data.
    #[error("the region is catching up with its peers; retry later or use another region")]
    CatchingUp,
    /// A failover has voided writes that the region had committed, so it takes no scheduled backup.
    #[error("the region takes no scheduled backups: {}", Impairment::Voided)]
    Voided,
    /// The destination's disk is full.
    #[error("not enough disk space for the backup {:?}", path.display())]
    Full {
        /// The backup's directory.
        path: PathBuf,
    },
    /// Reading the region or writing the backup failed.
    #[error("the backup failed: {detail}")]
    Failed {
        /// The cause.
        detail: String,
    },
    /// The region is stopping.
    #[error("the region is stopping")]
    Stopping,
}

impl RegionBackupError {
    /// Returns true if the region was busy or stopping, and nothing is wrong with its backups.
    pub fn is_transient(&self) -> bool {
        matches!(self, Self::Running | Self::CatchingUp | Self::Stopping)
    }
}

/// The party that records a backup's outcome in [`LastBackups`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RecordedBy {
    /// The region, once the backup is written.
    Region,
    /// The caller, for whom writing is only the first step.
    Caller,
}

/// The moment of a region that a backup copies.
pub(crate) struct BackupContent {
    pub(crate) view: Arc<View>,
    /// A time of the majority's clock, read after the view.
    pub(crate) taken_at_ms: u64,
    pub(crate) tokens: TokenFile,
    pub(crate) residency: Residency,
}

/// The request to begin a backup's archive before its state is written.
pub(crate) struct ArchiveRequest {
    pub(crate) point: ArchivePoint,
    /// Gets the backup's locked folder and the archive.
    pub(crate) on_begun: Box<dyn FnOnce(Arc<dyn Disk>, Archive) + Send>,
}

impl ArchiveRequest {
    fn begin(self, disk: &Arc<dyn Disk>) -> Result<(), StorageError> {
        let archive =
            Archive::begin(Arc::clone(disk), self.point).map_err(|error| match error {
                ArchiveError::Disk(error) => StorageError::Disk(error),
                error => StorageError::Disk(io::Error::other(error)),
            })?;
        (self.on_begun)(Arc::clone(disk), archive);
        Ok(())
    }
}

/// The handle that starts and stops backups. Cloning shares it.
#[derive(Clone, Debug)]
pub(crate) struct Backups(Arc<BackupState>);

#[derive(Debug)]
struct BackupState {
    cluster: String,
    author: ReplicaId,
    root: Option<PathBuf>,
    permits: Arc<Semaphore>,
    is_stopping: AtomicBool,
    archive: Mutex<Option<ArchiveStatus>>,
    unrelated: Mutex<Vec<String>>,
    last: Mutex<LastBackups>,
    /// The data directory, which keeps `last`. This lock orders the writers of its file, so that no reader waits for a sync.
    disk: Mutex<Arc<dyn Disk>>,
}

impl Backups {
    pub(crate) fn new(
        cluster: &str,
        author: ReplicaId,
        root: Option<PathBuf>,
        disk: &Arc<dyn Disk>,
    ) -> Self {
        let last = root.as_ref().map_or(Ok(LastBackups::default()), |_| LastBackups::read(&**disk));
        let last = last.unwrap_or_else(|error| {
            tracing::warn!(%error, "cannot read the times of the last backups");
            LastBackups::default()
        });
        Self(Arc::new(BackupState {
            cluster: cluster.to_owned(),
            author,
            root,
            permits: Arc::new(Semaphore::new(RUNS_MAX as usize)),
            is_stopping: AtomicBool::new(false),
            archive: Mutex::default(),
            unrelated: Mutex::default(),
            last: Mutex::new(last),
            disk: Mutex::new(Arc::clone(disk)),
        }))
    }

    /// Makes existing backups unreadable for other users, on a separate thread.
    pub(crate) fn restrict_permissions(&self) {
        let Some(root) = self.0.root.clone() else { return };
        let work = move || {
            lower_thread_priority("backup permission check");
            backup::make_backups_private(&root);
        };
        let started =
            thread::Builder::new().name("backup".to_owned()).spawn(in_current_space(work));
        if let Err(error) = started {
            tracing::warn!(
                %error,
                "cannot restrict the permissions of existing backups; other users may be able to read them"
            );
        }
    }

    pub(crate) fn archive_status(&self) -> MutexGuard<'_, Option<ArchiveStatus>> {
        self.0.archive.lock()
    }

    pub(crate) fn unrelated(&self) -> MutexGuard<'_, Vec<String>> {
        self.0.unrelated.lock()
    }

    pub(crate) fn last(&self) -> LastBackups {
        self.0.last.lock().clone()
    }

    /// Changes the outcomes of the latest backups. Blocks until they are durable.
    pub(crate) fn record(&self, change: impl FnOnce(&mut LastBackups)) {
        let disk = self.0.disk.lock();
        let mut last = self.last();
        change(&mut last);
        if let Err(error) = last.write(&**disk) {
            tracing::warn!(%error, "cannot store the times of the last backups; a restart forgets them");
        }
        *self.0.last.lock() = last;
    }

    fn report(&self, written: &Result<CompletedBackup, RegionBackupError>) {
        match written {
            Ok(CompletedBackup { path, manifest, residency, duration }) => {
                self.record(|last| {
                    last.succeeded_at_ms = wall_ms();
                    last.residency = Some(residency.clone());
                });
                let bytes = manifest.state_bytes;
                let items = manifest.items;
                tracing::info!(path = %path.display(), bytes, items, ?duration, "backup finished");
            }
            // The backup never began, so it does not count as failed.
            Err(RegionBackupError::Place(error)) => tracing::warn!(%error, "backup refused"),
            Err(error) => {
                self.record(|last| last.failed_at_ms = wall_ms());
                tracing::error!(%error, "backup failed");
            }
        }
    }

    /// Writes a backup of `content` to `path`. Returns once it is durable.
    pub(crate) async fn write(
        &self,
        path: PathBuf,
        content: BackupContent,
        archive: Option<ArchiveRequest>,
        recorded_by: RecordedBy,
    ) -> Result<CompletedBackup, RegionBackupError> {
        let permit = self.try_acquire()?;
        if self.0.root.is_none() {
            return Err(RegionBackupError::NotConfigured);
        }
        let (reply, written) = oneshot::channel();
        let backups = self.clone();
        let work = move || {
            lower_thread_priority("backup writer");
            let written = backups.0.write(path, content, archive);
            if recorded_by == RecordedBy::Region {
                backups.report(&written);
            }
            drop(permit);
            // The caller may have left.
            reply.send(written).ok();
        };
        let started =
            thread::Builder::new().name("backup".to_owned()).spawn(in_current_space(work));
        started.map_err(|error| failed(&error))?;
        written.await.unwrap_or(Err(RegionBackupError::Stopping))
    }

    fn try_acquire(&self) -> Result<OwnedSemaphorePermit, RegionBackupError> {
        Arc::clone(&self.0.permits).try_acquire_owned().map_err(|_| RegionBackupError::Running)
    }

    /// Aborts the running backup and waits for it to end. Later backups abort too.
    pub(crate) async fn stop(&self) {
        self.0.is_stopping.store(true, Ordering::Relaxed);
        // The semaphore is never closed.
        self.0.permits.acquire_many(RUNS_MAX).await.ok();
    }
}

impl BackupState {
    fn write(
        &self,
        path: PathBuf,
        BackupContent { view, taken_at_ms, tokens, residency }: BackupContent,
        archive: Option<ArchiveRequest>,
    ) -> Result<CompletedBackup, RegionBackupError> {
        let Some(root) = &self.root else { return Err(RegionBackupError::NotConfigured) };
        let began = instant();
        let full = || RegionBackupError::Full { path: path.clone() };
        let target = BackupTarget::create(root, &path).map_err(|error| match error {
            error if error.is_full_disk() => full(),
            error => RegionBackupError::Place(error),
        })?;
        let disk = target.open().map_err(|error| match error.exhausted() {
            Some(Exhausted::Space) => full(),
            _ => failed(&error),
        })?;
        let disk: Arc<dyn Disk> = Arc::new(disk);
        let should_continue = || !self.is_stopping.load(Ordering::Relaxed);
        let source = (&*self.cluster, self.author, taken_at_ms);
        let placement = BackupPlacement {
            cluster: self.cluster.clone(),
            author: self.author,
            taken_at_ms,
            residency,
        };
        let small_files = token_file::write(&*disk, &tokens)
            .and_then(|()| placement.write(&*disk).map_err(StorageError::Disk))
            .and_then(|()| archive.map_or(Ok(()), |archive| archive.begin(&disk)))
            .map_err(BackupWriteError::from_storage);
        match small_files.and_then(|()| backup::back_up(&view, &*disk, source, &should_continue)) {
            Ok(manifest) => {
                let residency = placement.residency;
                Ok(CompletedBackup { path, manifest, residency, duration: began.elapsed() })
            }
            Err(error) => {
                target.remove();
                Err(match error {
                    BackupWriteError::Full => full(),
                    BackupWriteError::Cancelled => RegionBackupError::Stopping,
                    error => failed(&error),
                })
            }
        }
    }
}

fn failed(error: &(dyn std::error::Error + 'static)) -> RegionBackupError {
    RegionBackupError::Failed { detail: with_causes(error) }
}

#[cfg(test)]
mod tests {
    use tombolo_causality::{Incarnation, RegionId};
    use tombolo_settings::Settings;
    use tombolo_storage::disk::{DiskOpenError, RealDisk};
    use tombolo_storage::{OpenMode, Store};

    use super::*;
    use crate::host::data_directory::store_options;

    fn author() -> ReplicaId {
        ReplicaId::new(RegionId::new("us-east").unwrap(), Incarnation(1))
    }

    /// The process that holds the lock may be about to write there too.
    #[test]
    fn a_locked_destination_is_left_untouched() {
        let directory = tempfile::tempdir().unwrap();
        let (data, root) = (directory.path().join("data"), directory.path().join("backups"));
        let mut settings = Settings::for_region(author().region, &data);
        settings.journal.segment_bytes = 64 << 10;
        let disk: Arc<dyn Disk> = Arc::new(RealDisk::open(data).unwrap());
        let store =
            Store::open(&disk, OpenMode::Create, &store_options(&settings).unwrap()).unwrap();
        let view = store.overlay.views().load_full();

        let path = root.join("daily");
        let held = RealDisk::open(&path).unwrap();
        let backups = Backups::new("tombolo", author(), Some(root), &disk);
        let content = || BackupContent {
            view: Arc::clone(&view),
            taken_at_ms: 1,
            tokens: TokenFile::default(),
            residency: Residency::default(),
        };
        let refused = backups.0.write(path.clone(), content(), None);
        assert!(matches!(refused, Err(RegionBackupError::Failed { .. })), "{refused:?}");
        assert!(matches!(RealDisk::open(&path), Err(DiskOpenError::Locked { .. })));
        drop(held);
        backups.0.write(path, content(), None).unwrap();
    }

    #[test]
    fn one_backup_is_written_at_a_time() {
        let directory = tempfile::tempdir().unwrap();
        let disk: Arc<dyn Disk> = Arc::new(RealDisk::open(directory.path()).unwrap());
        let backups = Backups::new("tombolo", author(), None, &disk);
        let first = backups.try_acquire().unwrap();
        assert!(matches!(backups.try_acquire(), Err(RegionBackupError::Running)));
        drop(first);
        assert!(backups.try_acquire().is_ok());
    }
}
