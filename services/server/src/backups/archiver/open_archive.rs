//! An open archive is one that still gets pieces, or has some to upload.
//!
//! Writing and uploading have a lock each, so that a slow bucket delays no local piece. Both block. The lock of
//! [`ArchiveProgress`] is never held during I/O.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};
use std::{fs, io};

use anyhow::Context as _;
use parking_lot::{Mutex, MutexGuard};
use tombolo_region::Region;
use tombolo_storage::backup::archive::{Archive, ArchiveError, ArchiveGap, PieceName};
use tombolo_storage::backup::{MANIFEST_FILE, STATE_FILE, is_in_future};
use tombolo_storage::disk::{Disk, DiskOpenError, RealDisk};
use tombolo_storage::journal::JournalPosition;

use super::upload::UploadedPieces;
use super::{PIECES_PER_LISTING, range};
use crate::backups::pieces::list_directory;

/// The time for which the last holder of the lease may keep the folder locked. A frozen one never releases it.
const LOCK_WAIT: Duration = Duration::from_secs(30);

#[derive(Debug)]
pub(super) struct OpenArchive {
    pub(super) folder: String,
    pub(super) path: PathBuf,
    opened_at: Instant,
    writer: Mutex<Option<FolderWriter>>,
    /// It is `None` until the bucket is listed, and again after a failure.
    pub(super) uploaded: Mutex<Option<UploadedPieces>>,
    progress: Mutex<ArchiveProgress>,
}

#[derive(Debug)]
struct FolderWriter {
    /// Holds the folder's lock.
    disk: Arc<dyn Disk>,
    /// It is `None` after a failure or when a listing is due, and is then read from the folder again.
    archive: Option<Archive>,
    /// The number of pieces that it has added.
    added: u32,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum ArchivePhase {
    /// Its backup has not written the first piece yet.
    #[default]
    Beginning,
    /// It gets pieces.
    Running,
    /// It cannot go on, but its pieces are still uploaded.
    Ended,
    /// Nothing touches its folder any more.
    Closed,
}

/// Times are in ms since 1970.
#[derive(Debug, Default)]
pub(super) struct ArchiveProgress {
    pub(super) phase: ArchivePhase,
    pub(super) taken_at_ms: u64,
    pub(super) opened_ms: u64,
    /// True once its backup is complete, also in the bucket.
    pub(super) is_finished: bool,
    /// True if its backup has gone from the bucket, or without a bucket from the directory. It restores nothing then.
    pub(super) is_lost: bool,
    /// True once its backup has turned out to be dated in the future.
    pub(super) is_misdated: bool,
    /// The durable pieces. Each has its number as its index.
    pub(super) pieces: Vec<PieceName>,
    pub(super) bytes: u64,
    /// The position from which it needs the journal, once that is known.
    pub(super) journal_end: Option<JournalPosition>,
    /// The end of the uploaded pieces, or `None` without a bucket.
    pub(super) uploaded_ms: Option<u64>,
    /// The cause of its end, until the archiver has reported it.
    pub(super) gap: Option<String>,
}

impl ArchiveProgress {
    /// Returns the time up to which it survives the loss of the data directory, or with a bucket that of the machine.
    pub(super) fn until_ms(&self) -> u64 {
        self.uploaded_ms.unwrap_or_else(|| self.pieces.last().map_or(0, |last| last.closed_ms))
    }

    pub(super) fn is_live(&self) -> bool {
        matches!(self.phase, ArchivePhase::Beginning | ArchivePhase::Running)
    }

    /// Returns true the first time that its backup lies in the future. No restore to the present could begin with it.
    pub(super) fn notice_wrong_date(&mut self, now_ms: u64) -> bool {
        let is_new = !self.is_misdated && is_in_future(self.taken_at_ms, now_ms);
        self.is_misdated |= is_new;
        is_new
    }

    pub(super) fn end(&mut self, gap: Option<String>) {
        if self.is_live() {
            self.phase = ArchivePhase::Ended;
            self.gap = gap;
        }
    }

    fn add(&mut self, archive: &Archive, bytes: u64) {
        if self.phase == ArchivePhase::Running {
            self.pieces.pop_if(|last| last.is_empty());
            self.pieces.push(archive.last());
            self.bytes += bytes;
            self.journal_end = Some(archive.journal_end());
        }
    }
}

impl OpenArchive {
    pub(super) fn new(folder: String, path: PathBuf, progress: ArchiveProgress) -> Self {
        Self {
            folder,
            path,
            opened_at: Instant::now(),
            writer: Mutex::default(),
            uploaded: Mutex::default(),
            progress: Mutex::new(progress),
        }
    }

    pub(super) fn progress(&self) -> MutexGuard<'_, ArchiveProgress> {
        self.progress.lock()
    }

    /// Takes over the archive that a new backup has begun.
    pub(super) fn begin(&self, disk: Arc<dyn Disk>, archive: Archive) {
        let mut writer = self.writer.lock();
        let mut progress = self.progress();
        if progress.phase == ArchivePhase::Beginning {
            progress.phase = ArchivePhase::Running;
            progress.taken_at_ms = archive.last().closed_ms;
            progress.add(&archive, 0);
            *writer = Some(FolderWriter { disk, archive: Some(archive), added: 0 });
        }
    }

    /// Adds the changes since the last piece. A gap is no error: it ends the archive.
    pub(super) fn add_piece(&self, region: &Region) -> anyhow::Result<()> {
        let mut writer = self.writer.lock();
        let is_running = self.progress().phase == ArchivePhase::Running;
        let added = if is_running { self.write(&mut writer, region) } else { Ok(()) };
        drop(writer);
        self.unlock_if_over();
        match added {
            Err(ArchiveError::Gap(gap)) => {
                self.progress().end(Some(gap.to_string()));
                self.unlock_if_over();
                Ok(())
            }
            added => {
                added.with_context(|| format!("cannot add a piece to {}", self.path.display()))
            }
        }
    }

    fn write(
        &self,
        writer: &mut Option<FolderWriter>,
        region: &Region,
    ) -> Result<(), ArchiveError> {
        if let Some(missing) = self.missing_part()? {
            let mut progress = self.progress();
            progress.is_lost = progress.uploaded_ms.is_none();
            progress.end(Some(format!("the backup's {missing} has disappeared")));
            return Ok(());
        }
        if writer.is_none() {
            *writer =
                self.lock_folder()?.map(|disk| FolderWriter { disk, archive: None, added: 0 });
        }
        let Some(writer) = writer else { return Ok(()) };
        if writer.archive.is_none() {
            writer.archive = self.resume(&writer.disk)?;
        }
        // The point is read under the writer's lock, so it never precedes the last piece.
        let point = region.maintenance().archive_point().map(|(_, point)| point);
        let Some(point) = point else { return Ok(()) };
        let Some(archive) = writer.archive.take() else { return Ok(()) };
        let archive = archive.add_piece(region.maintenance().journal(), point)?;
        let name = archive.last();
        let bytes =
            if name.is_empty() { 0 } else { fs::metadata(self.path.join(name.to_string()))?.len() };
        self.progress().add(&archive, bytes);
        writer.added += 1;
        writer.archive = Some(archive).filter(|_| !writer.added.is_multiple_of(PIECES_PER_LISTING));
        Ok(())
    }

    /// Names the part of the local backup that is gone, if there is one.
    fn missing_part(&self) -> io::Result<Option<&'static str>> {
        if !self.path.try_exists()? {
            return Ok(Some("folder"));
        }
        let is_finished = self.progress().is_finished;
        for file in [MANIFEST_FILE, STATE_FILE] {
            if is_finished && !self.path.join(file).try_exists()? {
                return Ok(Some(file));
            }
        }
        Ok(None)
    }

    /// Returns `None` while another process has the lock.
    fn lock_folder(&self) -> io::Result<Option<Arc<dyn Disk>>> {
        match RealDisk::open(&self.path) {
            Ok(disk) => Ok(Some(Arc::new(disk))),
            Err(DiskOpenError::Locked { .. }) => {
                if self.opened_at.elapsed() > LOCK_WAIT {
                    self.progress().end(Some("another process keeps the folder locked".to_owned()));
                }
                Ok(None)
            }
            Err(error) => Err(io::Error::other(error)),
        }
    }

    /// Returns `None` for a backup that was taken while the archive was off.
    fn resume(&self, disk: &Arc<dyn Disk>) -> Result<Option<Archive>, ArchiveError> {
        let archive = Archive::resume(Arc::clone(disk));
        let found = list_directory(&self.path)?;
        let mut progress = self.progress();
        let had_pieces = !(found.is_empty() && progress.pieces.is_empty());
        // A damaged archive counts up to its first missing piece.
        if progress.is_live() {
            progress.pieces = range::chain(&found);
            progress.bytes = range::bytes(&found);
        }
        let archive = archive?;
        match &archive {
            Some(archive) => progress.journal_end = Some(archive.journal_end()),
            None if had_pieces => return Err(ArchiveGap::Damaged.into()),
            None => progress.end(None),
        }
        Ok(archive)
    }

    /// Stops all work on the folder, without waiting. A piece that is being written is completed.
    pub(super) fn close(&self) {
        self.progress().phase = ArchivePhase::Closed;
        self.unlock_if_over();
    }

    /// Waits until a closed archive's folder is unlocked, so that it can be removed.
    pub(super) fn await_unlocked(&self) {
        *self.writer.lock() = None;
    }

    /// A writer that holds its lock now calls this too, once it is done.
    fn unlock_if_over(&self) {
        let is_live = self.progress().is_live();
        if !is_live && let Some(mut writer) = self.writer.try_lock() {
            *writer = None;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_backup_from_the_future_is_noticed_once() {
        let mut progress = ArchiveProgress { taken_at_ms: 900_000, ..ArchiveProgress::default() };
        let noticed = [900_000, 100, 200].map(|now_ms| progress.notice_wrong_date(now_ms));
        assert_eq!(noticed, [false, true, false]);
    }
}
