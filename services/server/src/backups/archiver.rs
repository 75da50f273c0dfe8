//! The archiver adds a piece to the newest backups in each interval, and uploads it.
//!
//! ```text
//!   Monday    written ─ uploaded ──────────────────────────────── closed
//!   Tuesday                        begun ─ written ─ uploaded ─┴────────▶
//! ```
//!
//! An archive begins before its backup's state is written, and stays open until a newer backup is finished. So the
//! ranges overlap, and a long backup needs no long journal. At most three are open: those of the last finished
//! backup, of the newest written one, and of the one that is being written. The schedule names them after a start.

mod open_archive;
mod range;
mod rounds;
mod upload;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep_until};
use tombolo_region::{CompletedBackup, Region, RegionBackupError};
use tombolo_settings::Backup;

use self::open_archive::{ArchivePhase, ArchiveProgress, OpenArchive};
use self::range::BackupRange;
use super::series::{BackupSeries, ScheduledBackup};
use super::{Bucket, Repository, RetryTime};

/// The least time between the backups for two gaps. It grows fourfold with each further gap.
const FIRST_GAP_PAUSE: Duration = Duration::from_secs(5);
/// The longest such time. The schedule never pauses for longer. If no gap comes for as long again, the next one counts
/// as the first.
const LONGEST_GAP_PAUSE: Duration = Duration::from_mins(15);

/// The number of pieces after which the folders are listed again, because others may have removed files.
const PIECES_PER_LISTING: u32 = 360;

/// The archives of one space. Without `backup.archive_interval_s` it opens none.
#[derive(Debug)]
pub(super) struct Archiver {
    settings: Backup,
    directory: PathBuf,
    state: Mutex<ArchiverState>,
    /// Wakes the schedule, because an archive has ended.
    ended: Notify,
    /// Wakes the uploads.
    added: Notify,
    /// Wakes the report of the status.
    changed: Notify,
}

/// It lasts for as long as the region runs in this process.
#[derive(Debug, Default)]
struct ArchiverState {
    /// Oldest first. It is `None` until the schedule has read the directory.
    open: Option<Vec<Arc<OpenArchive>>>,
    /// The finished backups, by their folders.
    ranges: BTreeMap<String, BackupRange>,
    /// The time at which all `ranges` were last read from the repository.
    ranges_read_at: Option<Instant>,
    is_writing_failed: bool,
    is_upload_failed: bool,
    /// The time up to which all live archives had come when there last was one.
    current_ms: u64,
    gaps: GapReport,
}

#[derive(Debug, Default)]
struct GapReport {
    is_unrecorded: bool,
    /// True if the directory had no archive at the start, until the bucket has shown whether there was one.
    is_suspected: bool,
    /// The earliest time of the next backup for a gap, and the pause before it.
    next_backup: Option<(Instant, Duration)>,
}

impl GapReport {
    fn take(&mut self, now: Instant) -> bool {
        if self.is_unrecorded {
            let pause = match self.next_backup {
                Some((at, pause)) if now < at + LONGEST_GAP_PAUSE => {
                    LONGEST_GAP_PAUSE.min(4 * pause)
                }
                _ => FIRST_GAP_PAUSE,
            };
            self.next_backup = Some((now + pause, pause));
        }
        std::mem::take(&mut self.is_unrecorded)
    }
}

impl Archiver {
    pub(super) fn new(settings: &Backup) -> Self {
        Self {
            settings: settings.clone(),
            directory: settings.directory.path().map(Path::to_owned).unwrap_or_default(),
            state: Mutex::default(),
            ended: Notify::new(),
            added: Notify::new(),
            changed: Notify::new(),
        }
    }

    pub(super) fn is_on(&self) -> bool {
        !self.settings.archive_interval.is_zero()
    }

    fn open(&self) -> Vec<Arc<OpenArchive>> {
        self.state.lock().open.clone().unwrap_or_default()
    }

    /// Returns the folders that must not be pruned yet.
    pub(super) fn open_folders(&self) -> Vec<String> {
        self.open().iter().map(|archive| archive.folder.clone()).collect()
    }

    fn archive(&self, region: &Region, folder: &str) -> Arc<OpenArchive> {
        let progress = ArchiveProgress {
            opened_ms: region.data().clock_ms(),
            uploaded_ms: self.settings.s3_url.is_some().then_some(0),
            ..ArchiveProgress::default()
        };
        Arc::new(OpenArchive::new(folder.to_owned(), self.directory.join(folder), progress))
    }

    /// Returns true until [`Self::resume`] is called.
    pub(super) fn awaits_resume(&self) -> bool {
        self.is_on() && self.state.lock().open.is_none()
    }

    /// Opens the archives of the last finished backup and of the newest one, and adds what they lack.
    pub(super) async fn resume(
        self: &Arc<Self>,
        region: &Region,
        finished: Option<&ScheduledBackup>,
        newest: Option<&ScheduledBackup>,
    ) {
        let backups = finished.into_iter().chain(newest.filter(|_| newest != finished));
        let open = backups.map(|backup| {
            let archive = self.archive(region, &backup.folder);
            let mut progress = archive.progress();
            progress.phase = ArchivePhase::Running;
            progress.taken_at_ms = backup.taken_at_ms;
            progress.is_finished = finished == Some(backup);
            drop(progress);
            archive
        });
        self.state.lock().open = Some(open.collect());
        self.add_pieces(region).await;
        let is_continued = self.open().iter().any(|archive| archive.progress().is_live());
        let gaps = &mut self.state.lock().gaps;
        gaps.is_suspected = !is_continued && !gaps.is_unrecorded;
    }

    /// Writes a backup whose archive gets pieces from its start.
    pub(super) async fn back_up(
        self: &Arc<Self>,
        region: &Region,
        folder: &str,
    ) -> Result<CompletedBackup, RegionBackupError> {
        let archive = self.archive(region, folder);
        // The journal is held from now on, which is before the backup picks its view.
        self.state.lock().open.get_or_insert_default().push(Arc::clone(&archive));
        let begun = Arc::clone(&archive);
        let on_begun = move |disk, first| begun.begin(disk, first);
        let written =
            region.maintenance().back_up_with_archive(archive.path.clone(), on_begun).await;
        let is_new = |other: &OpenArchive| std::ptr::eq(other, &raw const *archive);
        if written.is_ok() {
            // The older archives must reach the time of this backup.
            self.add_pieces(region).await;
            // Only the newest backup is uploaded, so an older one that is unfinished stays so.
            self.close(|other| !is_new(other) && !other.progress().is_finished);
        } else {
            // The backup has removed its files. If a piece was being written then, the next sweep removes it.
            self.close(is_new);
        }
        written
    }

    /// Uploads the last pieces of the older archives and closes them, because the backup `folder` is finished. Blocks.
    pub(super) fn hand_over(&self, folder: &str, bucket: Option<&Bucket>) {
        let Some(newest) = self.open().into_iter().find(|it| it.folder == folder) else { return };
        if let Some(bucket) = bucket {
            self.note_upload(&self.upload(bucket));
        }
        newest.progress().is_finished = true;
        let taken_at_ms = newest.progress().taken_at_ms;
        for older in self.open().iter().filter(|it| it.folder != folder) {
            let mut progress = older.progress();
            if progress.until_ms() < taken_at_ms {
                progress.end(Some("its last pieces have failed".to_owned()));
            }
        }
        self.review();
        for older in self.close(|other| other.folder != folder) {
            older.await_unlocked();
        }
    }

    fn close(&self, is_over: impl Fn(&OpenArchive) -> bool) -> Vec<Arc<OpenArchive>> {
        let closed: Vec<_> = match &mut self.state.lock().open {
            Some(open) => open.extract_if(.., |archive| is_over(archive)).collect(),
            None => Vec::new(),
        };
        for archive in &closed {
            archive.close();
        }
        self.changed.notify_one();
        closed
    }

    /// Returns true if only a new backup lets the archive go on, because that of `newest` has ended or never began.
    pub(super) fn needs_backup(&self, newest: &str) -> bool {
        self.is_on() && !self.open().iter().any(|it| it.folder == newest && it.progress().is_live())
    }

    /// Returns true if a gap has been found since the last call.
    pub(super) fn take_gap(&self) -> bool {
        self.review();
        let is_found = self.state.lock().gaps.take(Instant::now());
        self.changed.notify_one();
        is_found
    }

    /// Waits until an archive has ended, and a backup may follow.
    pub(super) async fn await_end(&self) {
        self.ended.notified().await;
        let next_backup = self.state.lock().gaps.next_backup;
        if let Some((at, _)) = next_backup {
            sleep_until(at).await;
        }
    }

    /// Returns true unless [`Self::read_ranges`] has succeeded recently.
    pub(super) fn lacks_ranges(&self) -> bool {
        let age_max = self.settings.archive_interval.saturating_mul(PIECES_PER_LISTING);
        self.state.lock().ranges_read_at.is_none_or(|read_at| read_at.elapsed() >= age_max)
    }

    /// Lists the pieces of all backups of `series`. Blocks.
    pub(super) fn read_ranges(
        &self,
        series: &BackupSeries,
        repository: &dyn Repository,
    ) -> anyhow::Result<()> {
        let mut ranges = BTreeMap::new();
        for backup in series.sweep(repository)?.into_iter().filter(|backup| backup.is_readable) {
            let pieces = repository.pieces(&backup.folder, RetryTime::Brief)?;
            let until_ms = range::chain(&pieces).last().map_or(0, |last| last.closed_ms);
            let range =
                BackupRange { from_ms: backup.taken_at_ms, until_ms, bytes: range::bytes(&pieces) };
            ranges.insert(backup.folder, range);
        }
        let mut state = self.state.lock();
        if std::mem::take(&mut state.gaps.is_suspected) && range::ends_with_gap(ranges.values()) {
            let cause = "the directory lacks the bucket's last archive";
            tracing::error!(cause, "the archive has a gap");
            state.gaps.is_unrecorded = true;
            self.ended.notify_one();
        }
        state.ranges = ranges;
        state.ranges_read_at = Some(Instant::now());
        drop(state);
        self.review();
        Ok(())
    }

    /// Collects the gaps and the ranges of the open archives.
    fn review(&self) {
        let mut state = self.state.lock();
        let open = state.open.clone().unwrap_or_default();
        let mut current_ms = Vec::new();
        for archive in open {
            let mut progress = archive.progress();
            if let Some(cause) = progress.gap.take() {
                tracing::error!(folder = archive.folder, cause, "the archive has a gap");
                state.gaps.is_unrecorded = true;
                self.ended.notify_one();
            }
            if progress.is_live() {
                current_ms.push(progress.until_ms().max(progress.opened_ms));
            }
            if progress.is_lost {
                state.ranges.remove(&archive.folder);
            } else if progress.is_finished && !progress.pieces.is_empty() {
                let from_ms = progress.taken_at_ms;
                let range =
                    BackupRange { from_ms, until_ms: progress.until_ms(), bytes: progress.bytes };
                let known = state.ranges.entry(archive.folder.clone()).or_insert(range);
                // The end is unknown until the bucket is listed.
                if range.until_ms > 0 {
                    *known = range;
                }
            }
        }
        if let Some(least_ms) = current_ms.into_iter().min() {
            state.current_ms = least_ms;
        }
        self.changed.notify_one();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn backups_for_gaps_slow_down_until_the_archive_is_stable() {
        let mut gaps = GapReport::default();
        let now = Instant::now();
        assert!(!gaps.take(now));
        let mut pause_s = |at| {
            gaps.is_unrecorded = true;
            assert!(gaps.take(at) && !gaps.take(at));
            gaps.next_backup.unwrap().1.as_secs()
        };
        assert_eq!([now; 7].map(&mut pause_s), [5, 20, 80, 320, 900, 900, 900]);
        assert_eq!(pause_s(now + 2 * LONGEST_GAP_PAUSE), 5);
    }
}
