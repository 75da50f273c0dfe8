//! Three loops run beside the schedule: one adds pieces, one uploads them, and one reports the status.
//!
//! None waits for another, so a dead bucket stops no local piece, and a dead disk hides no alert. Unlike a backup,
//! the archive must keep up with the writes, so its threads keep their priority.

use std::convert::Infallible;
use std::future;
use std::sync::{Arc, mpsc};
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{MissedTickBehavior, interval, sleep, timeout};
use tombolo_region::{ArchiveStatus, Region};
use tombolo_settings::S3Url;
use tombolo_storage::with_causes;

use super::open_archive::{ArchivePhase, OpenArchive};
use super::{Archiver, ArchiverState, range};
use crate::backups::Bucket;
use crate::backups::background::detached;
use crate::backups::client::StopSignal;

/// An archive is stalled once its end is two intervals and this time old.
const STALL_GRACE: Duration = Duration::from_mins(1);
/// The time that a stop gives the last pieces and their upload.
const LAST_PIECE_WAIT: Duration = Duration::from_secs(2);

/// Closes all archives when the region stops or loses its lease, so that another node can lock their folders.
struct CloseOnDrop<'a>(&'a Archiver);

impl Drop for CloseOnDrop<'_> {
    fn drop(&mut self) {
        self.0.close(|_| true);
        *self.0.state.lock() = ArchiverState::default();
    }
}

/// Does `work` for each archive, even if it fails for one. Returns the first failure.
fn try_all(
    open: &[Arc<OpenArchive>],
    work: impl Fn(&OpenArchive) -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    let results: Vec<_> = open.iter().map(|archive| work(archive)).collect();
    results.into_iter().collect()
}

impl Archiver {
    /// Runs until it is dropped.
    pub(in crate::backups) async fn run(self: &Arc<Self>, region: &Region) -> Infallible {
        if !self.is_on() {
            return future::pending().await;
        }
        let _close = CloseOnDrop(self);
        self.state.lock().current_ms = region.data().clock_ms();
        tokio::select! {
            never = self.keep_adding(region) => never,
            never = self.keep_uploading() => never,
            never = self.keep_reporting(region) => never,
        }
    }

    /// Archives the changes up to a stop, if that takes little time. The next start adds the rest.
    pub(in crate::backups) async fn add_last_pieces(self: &Arc<Self>, region: &Region) {
        if self.open().is_empty() {
            return;
        }
        let (_running, stop) = watch::channel(());
        let work = async {
            self.add_pieces(region).await;
            let Some(url) = self.settings.s3_url.clone() else { return Ok(()) };
            let archiver = Arc::clone(self);
            detached(move || archiver.upload_to(&url, &stop, &mut None)).await
        };
        if !matches!(timeout(LAST_PIECE_WAIT, work).await, Ok(Ok(()))) {
            tracing::warn!(
                "stopping before the last changes are archived; the next start adds them"
            );
        }
    }

    async fn keep_adding(self: &Arc<Self>, region: &Region) -> Infallible {
        let mut ticks = interval(self.settings.archive_interval);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        ticks.reset();
        loop {
            ticks.tick().await;
            self.add_pieces(region).await;
        }
    }

    /// Adds a piece to each open archive, and releases the journal that none needs any more.
    pub(super) async fn add_pieces(self: &Arc<Self>, region: &Region) {
        let open = self.open();
        let had_live = open.last().is_some_and(|newest| newest.progress().is_live());
        let newest = open.last().cloned();
        let owned = region.clone();
        let add = move || try_all(&open, |archive| archive.add_piece(&owned));
        let added = detached(add).await.and_then(|added| added);
        if let Err(error) = &added {
            tracing::error!(error = with_causes(&**error), "cannot write the archive");
        }
        self.state.lock().is_writing_failed = added.is_err();
        self.hold_journal(region);
        self.review();
        // The archive of a failed backup is closed instead, and must not cut short the pause before the retry.
        let needs_backup = |newest: Arc<OpenArchive>| {
            let mut progress = newest.progress();
            progress.phase == ArchivePhase::Ended
                || progress.notice_wrong_date(region.data().clock_ms())
        };
        if had_live && newest.is_some_and(needs_backup) {
            self.ended.notify_one();
        }
        self.added.notify_one();
    }

    fn hold_journal(&self, region: &Region) {
        // A backup that begins after this lock picks a later view.
        let state = self.state.lock();
        let Some(open) = &state.open else { return };
        let Some((_, now)) = region.maintenance().archive_point() else { return };
        let mut least = now.journal();
        for archive in open {
            let progress = archive.progress();
            match progress.journal_end {
                _ if !progress.is_live() => {}
                Some(end) => least = least.min(end),
                None => return,
            }
        }
        region.maintenance().keep_journal_from(least);
    }

    /// One thread keeps the bucket's client, and with it the connection and the credentials.
    async fn keep_uploading(self: &Arc<Self>) -> Infallible {
        let Some(url) = &self.settings.s3_url else { return future::pending().await };
        let (_running, stop) = watch::channel(());
        loop {
            let (wake, rounds) = mpsc::sync_channel(1);
            let archiver = Arc::clone(self);
            let url = url.clone();
            let stop = stop.clone();
            let upload = detached(move || {
                let mut bucket = None;
                while rounds.recv().is_ok() && stop.has_changed().is_ok() {
                    archiver.upload_to(&url, &stop, &mut bucket);
                }
            });
            tokio::pin!(upload);
            let ended = loop {
                tokio::select! {
                    ended = &mut upload => break ended,
                    // A full channel has a round waiting already.
                    () = self.added.notified() => wake.try_send(()).unwrap_or_default(),
                }
            };
            self.note_upload(&ended);
            sleep(self.settings.archive_interval).await;
        }
    }

    /// Opens `client` anew after a failure, which picks up rotated credentials.
    fn upload_to(&self, url: &S3Url, stop: &StopSignal, client: &mut Option<Bucket>) {
        let report = |error: &str| tracing::warn!(error, "repeating a request to the bucket");
        let open = || Ok(Bucket::open(url, &self.settings, report)?.until(stop.clone()));
        let uploaded = client.take().map_or_else(open, Ok).and_then(|bucket| {
            self.upload(&bucket)?;
            *client = Some(bucket);
            Ok(())
        });
        // A stop is no failure.
        if stop.has_changed().is_ok() {
            self.note_upload(&uploaded);
        }
    }

    /// Uploads the pieces of each open archive. Blocks.
    pub(super) fn upload(&self, bucket: &Bucket) -> anyhow::Result<()> {
        try_all(&self.open(), |archive| archive.upload(bucket))
    }

    pub(super) fn note_upload(&self, uploaded: &anyhow::Result<()>) {
        if let Err(error) = uploaded {
            tracing::error!(error = with_causes(&**error), "cannot upload the archive");
        }
        self.state.lock().is_upload_failed = uploaded.is_err();
        self.review();
    }

    async fn keep_reporting(&self, region: &Region) -> Infallible {
        loop {
            region.maintenance().report_archive(self.status(region.data().clock_ms()));
            self.changed.notified().await;
        }
    }

    fn status(&self, now_ms: u64) -> ArchiveStatus {
        let state = self.state.lock();
        let allowed = 2 * self.settings.archive_interval + STALL_GRACE;
        let is_failing =
            state.is_writing_failed || state.is_upload_failed || state.gaps.is_unrecorded;
        ArchiveStatus {
            range_ms: range::latest(state.ranges.values().copied(), now_ms),
            bytes: state.ranges.values().map(|range| range.bytes).sum(),
            stalled_from_ms: if is_failing {
                0
            } else {
                state.current_ms + 1_000 * allowed.as_secs()
            },
        }
    }
}
