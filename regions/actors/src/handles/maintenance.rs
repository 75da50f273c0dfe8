//! Operators and the server look after a region's storage here: its backups, its journal and its caches.

use core::convert::Infallible;
use core::time::Duration;
use std::path::PathBuf;
use std::sync::Arc;

use tokio::time::sleep;
use tombolo_replication::space::Residency;
use tombolo_settings::CacheSizes;
use tombolo_storage::View;
use tombolo_storage::backup::archive::{Archive, ArchivePoint};
use tombolo_storage::backup::{LastBackups, Lineage};
use tombolo_storage::disk::Disk;
use tombolo_storage::journal::{JournalPosition, JournalReader};

use crate::boot::actors::Actors;
use crate::leader::{ResizeOverlay, SealForPins, SealForReplay};
use crate::recovery::backups::{
    ArchiveRequest, BackupContent, CompletedBackup, RecordedBy, RegionBackupError,
};
use crate::status::archive_status::ArchiveStatus;

/// Replaying takes about a tenth of the CPU time of writing.
const SEAL_INTERVAL: Duration = Duration::from_secs(10);
/// A shorter journal is not worth a commit of the state.
const SHORT_JOURNAL_BYTES: usize = 512 << 10;

/// The upkeep of a region's storage.
#[derive(Clone, Copy, Debug)]
pub struct Maintenance<'a>(pub(super) &'a Actors);

impl<'a> Maintenance<'a> {
    /// Fits the overlay to the number of spaces, and returns the sizes of all caches. A busy leader ignores it, so the
    /// caller repeats it.
    pub fn fit_overlay(self) -> CacheSizes {
        let sizes = self.0.process().cache_sizes(self.0.settings());
        self.0.leader.try_send(ResizeOverlay(sizes)).ok();
        sizes
    }

    /// Begins to store the large items that were written, so that they can be evicted. A busy leader ignores it, so
    /// the caller repeats it while items are pinned.
    pub fn store_pinned_items(self) {
        self.0.leader.try_send(SealForPins).ok();
    }

    /// Begins to store the active layer in the state file, unless it is empty.
    pub async fn seal_layer(self) {
        // The supervisor reports a leader that has ended.
        self.0.leader.send(SealForReplay(1)).await.ok();
    }

    /// The disk of the journal and the state. That of a database tells no capacity.
    pub fn disk(self) -> &'a Arc<dyn Disk> {
        &self.0.disk
    }

    /// Backs up the current view to `path`, below the configured directory. Returns once the backup is
    /// durable. It continues if the caller leaves.
    pub async fn back_up(
        self,
        path: PathBuf,
        recorded_by: RecordedBy,
    ) -> Result<CompletedBackup, RegionBackupError> {
        let (content, _) = self.backup_content(recorded_by)?;
        self.0.backups.write(path, content, None, recorded_by).await
    }

    /// Works like [`Self::back_up`], but first begins the backup's archive. The backup's thread passes the locked
    /// folder and the archive to `on_begun`. The caller records the outcome.
    pub async fn back_up_with_archive(
        self,
        path: PathBuf,
        on_begun: impl FnOnce(Arc<dyn Disk>, Archive) + Send + 'static,
    ) -> Result<CompletedBackup, RegionBackupError> {
        let (content, point) = self.backup_content(RecordedBy::Caller)?;
        let archive = ArchiveRequest { point, on_begun: Box::new(on_begun) };
        self.0.backups.write(path, content, Some(archive), RecordedBy::Caller).await
    }

    /// Backups and pieces share one clock. Otherwise a slow clock would date a backup before changes that it holds.
    ///
    /// A voided region takes only the backups that an operator asks for. Scheduled ones would displace better ones.
    fn backup_content(
        self,
        recorded_by: RecordedBy,
    ) -> Result<(BackupContent, ArchivePoint), RegionBackupError> {
        let (view, point) = self.backup_point().ok_or(RegionBackupError::CatchingUp)?;
        if matches!(recorded_by, RecordedBy::Caller) && self.0.health().is_voided() {
            return Err(RegionBackupError::Voided);
        }
        let residency = self.residency_in(&view);
        let tokens = self.0.tokens.file();
        Ok((BackupContent { view, taken_at_ms: point.time_ms(), tokens, residency }, point))
    }

    /// Returns the current view, and the point at which an archive can begin or a piece can end. Returns `None` while
    /// the region may lack a part of its data, and once it is voided.
    pub fn archive_point(self) -> Option<(Arc<View>, ArchivePoint)> {
        self.backup_point().filter(|_| !self.0.health().is_voided())
    }

    fn backup_point(self) -> Option<(Arc<View>, ArchivePoint)> {
        let data = self.0.data();
        // The links also count the changes of any newer view, so they are asked before the view is loaded.
        let heard = self.0.peers().heard_until_ms(&data.view(), data.clock_ms());
        // The wait of an empty region may end, and a state transfer may begin, while the view is loaded.
        self.0.health().check_complete().ok()?;
        let view = data.view();
        self.0.health().check_complete().ok()?;
        let point = ArchivePoint::new(&view, self.0.replica(), data.clock_ms(), heard);
        Some((view, point))
    }

    /// Keeps the journal from `position` on for the archive, within the journal's limit.
    pub fn keep_journal_from(self, position: JournalPosition) {
        self.0.archive.set(position.segment);
    }

    /// Publishes the state of the archive.
    pub fn report_archive(self, status: ArchiveStatus) {
        *self.0.backups.archive_status() = Some(status);
    }

    /// Returns the state of the archive, if this process keeps one.
    pub fn archive_status(self) -> Option<ArchiveStatus> {
        self.0.backups.archive_status().clone()
    }

    /// Returns the lineage of the region's data. Returns `None` while the region may lack a part of it.
    pub fn lineage(self) -> Option<Lineage> {
        Some(Lineage::new(self.0.replica(), self.0.data().complete_view().ok()?.vector()))
    }

    /// Publishes the paths and URLs of the scheduled backups that belong to another history.
    pub fn report_unrelated_backups(self, locations: Vec<String>) {
        *self.0.backups.unrelated() = locations;
    }

    /// Returns the paths and URLs of the scheduled backups that belong to another history.
    pub fn unrelated_backups(self) -> Vec<String> {
        self.0.backups.unrelated().clone()
    }

    /// Returns the list of spaces that a backup would get now.
    pub fn residency(self) -> Residency {
        self.residency_in(&self.0.data().view())
    }

    /// Waits until [`Self::residency`] differs from `seen`.
    pub async fn await_other_residency(self, seen: &Residency) {
        let spaces = &self.0.process().spaces;
        let mut catalogs = self.0.membership.watch_catalog();
        let mut known = spaces.get();
        while self.residency() == *seen {
            tokio::select! {
                biased;
                next = spaces.after(&known) => known = next,
                Ok(()) = catalogs.changed() => {}
            }
        }
    }

    fn residency_in(self, view: &View) -> Residency {
        let Some(own) = self.0.settings().space else {
            return Residency::of_default(view.catalog().spaces());
        };
        let list = self.0.process().spaces.get().list.clone().unwrap_or_default();
        let epoch = view.catalog().members().map_or(0, |members| members.epoch());
        Residency::of_space(&list, own.name, own.id, epoch)
    }

    /// Changes the outcomes of the latest backups. Blocks until they are durable.
    pub fn record_backup(self, change: impl FnOnce(&mut LastBackups)) {
        self.0.backups.record(change);
    }

    /// Returns the outcomes of the latest successful and failed backups.
    pub fn last_backups(self) -> LastBackups {
        self.0.backups.last()
    }

    /// A reader of the retained journal.
    pub fn journal(self) -> &'a JournalReader {
        &self.0.journal
    }

    /// Stops waiting for disk space. Call it before stopping a server that waits for this region's answers.
    /// Unwritten data is either in the journal or unacknowledged.
    pub fn stop_waiting_for_space(self) {
        self.0.disk_space.disable_waiting();
    }

    /// Bounds the journal that the next holder must replay, until the future is dropped.
    ///
    /// The node that takes a space over is busy with its own, so the replay of a full layer can take many seconds. If
    /// the holder also seals by time, a slow machine leaves a short journal, and a fast one keeps large layers.
    pub async fn keep_replay_short(self) -> Infallible {
        loop {
            sleep(SEAL_INTERVAL).await;
            // The supervisor reports a leader that has ended.
            self.0.leader.send(SealForReplay(SHORT_JOURNAL_BYTES)).await.ok();
        }
    }
}
