//! The schedule writes a regular backup when the last one is an interval old, and an extra one when the newest backup
//! has an old list of spaces, or no archive that goes on. It uploads each, and prunes older ones.
//!
//! Its only state is the backup directory. Each round does whatever is missing there, so a restart or a
//! retry repeats no finished step, and a long downtime causes one backup. A region that was down
//! during a change of a space finds the old list there when it returns.

mod archiving;
mod unrelated;

use std::convert::Infallible;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use std::{fs, future};

use anyhow::Context as _;
use tokio::sync::{Semaphore, watch};
use tokio::time::{sleep, timeout};
use tombolo_region::{RecordedBy, Region, RegionBackupError};
use tombolo_replication::space::Residency;
use tombolo_settings::Backup;
use tombolo_settings::Settings;
use tombolo_storage::backup::{LastBackups, create_space_root};
use tombolo_storage::{lower_thread_priority, with_causes};

use super::archiver::Archiver;
use super::background::detached;
use super::client::StopSignal;
use super::series::{BackupKind, BackupSeries, ExtraRetention, ScheduledBackup, sort_by_age};
use super::{BackupFault, Bucket, LocalRepository, Repository as _, RetryTime};

/// The pause after a failure. It doubles with each further one.
const FIRST_RETRY: Duration = Duration::from_secs(1);
/// The longest pause between rounds. It also bounds the effect of a step of the clock.
const PAUSE_MAX: Duration = Duration::from_mins(15);
/// The time that a stop gives an upload to abort itself.
const ABORT_TIME_MAX: Duration = Duration::from_secs(2);
/// The time for which a backup waits for the end of a change of a space. A region that is down can delay that end for
/// ever, so a longer change gets one backup now and one at its end.
const CHANGE_WAIT: Duration = Duration::from_secs(10);

/// The file in a local backup that marks all its steps as done. It holds the URL of the upload, if any.
const FINISHED: &str = "finished";

#[derive(Clone, Debug)]
pub(crate) struct Schedule {
    settings: Backup,
    directory: PathBuf,
    series: BackupSeries,
    archiver: Arc<Archiver>,
    /// Has one permit, which the thread of an upload holds. It may outlive [`Self::run`].
    upload: Arc<Semaphore>,
}

/// A backup that is complete in the directory.
struct WrittenBackup {
    folder: String,
    kind: BackupKind,
    taken_at_ms: u64,
    /// Its list of spaces, if it has a readable one.
    residency: Option<Residency>,
}

impl Schedule {
    /// Checks the credentials, without calling the bucket.
    pub(crate) fn new(settings: &Settings) -> anyhow::Result<Self> {
        let Settings { backup, cluster, region, .. } = settings;
        if let Some(url) = &backup.s3_url {
            Bucket::open(url, backup, log_wait).context("cannot use backup.s3_url")?;
        }
        let archiver = Arc::new(Archiver::new(backup));
        // With an archive, an extra backup alone restores the times up to the next one.
        let extras = if archiver.is_on() {
            ExtraRetention::LikeRegular
        } else {
            ExtraRetention::UntilSuperseded
        };
        Ok(Self {
            settings: backup.clone(),
            directory: backup.directory.path().map(Path::to_owned).unwrap_or_default(),
            series: BackupSeries::new(
                cluster.id.as_str(),
                region.name.as_str(),
                backup.keep,
                extras,
            ),
            archiver,
            upload: Arc::new(Semaphore::new(1)),
        })
    }

    /// Runs until it is dropped.
    pub(crate) async fn run(&self, region: &Region) -> Infallible {
        if self.settings.interval.is_zero() {
            return future::pending().await;
        }
        tokio::select! {
            biased;
            never = self.archiver.run(region) => never,
            never = self.take_backups(region) => never,
        }
    }

    async fn take_backups(&self, region: &Region) -> Infallible {
        let mut retry = FIRST_RETRY;
        let mut residency = Residency::default();
        loop {
            residency = after_change(region, &residency).await;
            let pause = match self.round(region).await {
                Ok(regular_at_ms) => {
                    retry = FIRST_RETRY;
                    time_left(regular_at_ms, self.settings.interval, region.data().clock_ms())
                        .min(unrelated::pause_max(region))
                }
                Err(error) if error.downcast_ref().is_some_and(RegionBackupError::is_transient) => {
                    FIRST_RETRY
                }
                Err(error) => {
                    let pause = retry;
                    let error = with_causes(&*error);
                    tracing::error!(error, retry_in = ?pause, "scheduled backup failed");
                    let now_ms = region.data().now_ms();
                    self.record(region, move |last| last.failed_at_ms = now_ms).await;
                    retry = next_retry(retry, self.settings.interval);
                    pause
                }
            };
            tokio::select! {
                () = sleep(pause) => {}
                () = self.archiver.await_end() => {}
                () = region.maintenance().await_other_residency(&residency) => retry = FIRST_RETRY,
            }
        }
    }

    /// Waits briefly until the upload that [`Self::run`] has left behind is aborted.
    pub(crate) async fn stopped(&self) {
        if timeout(ABORT_TIME_MAX, self.upload.acquire()).await.is_err() {
            tracing::warn!(
                "stopping during a backup's upload; the next start resumes or aborts it"
            );
        }
    }

    /// Ensures that a recent backup with the present list is finished. Returns the time of the last regular one.
    async fn round(&self, region: &Region) -> anyhow::Result<u64> {
        // A node that regains the lease may still be aborting its last upload.
        let permit = Arc::clone(&self.upload).acquire_owned().await?;
        let (newest, regular_at_ms) = self.ensure_written(region).await?;
        let WrittenBackup { folder, kind, residency, .. } = newest;
        let (_running, stop) = watch::channel(());
        let finished = folder.clone();
        let stop_reading = stop.clone();
        let finish = move |schedule: &Self| {
            let _permit = permit;
            schedule.finish(&finished, stop)
        };
        let is_new = self.in_background(finish).await?;
        self.report_unrelated(region, stop_reading.clone()).await;
        if is_new {
            match kind {
                BackupKind::Regular => tracing::info!(folder, "scheduled backup finished"),
                BackupKind::Extra => tracing::info!(folder, "extra backup finished"),
            }
            let now_ms = region.data().now_ms();
            self.record(region, move |last| {
                last.succeeded_at_ms = now_ms;
                last.residency = residency;
            })
            .await;
        } else if region.maintenance().last_backups().residency != residency {
            // A restore has emptied the data directory, or another node has taken the backup.
            self.record(region, move |last| last.residency = residency).await;
        }
        if self.archiver.is_on() && (is_new || self.archiver.lacks_ranges()) {
            self.read_ranges(stop_reading).await;
        }
        Ok(regular_at_ms)
    }

    /// Writes a backup if one is due. Returns the newest backup, and the time of the last regular one.
    async fn ensure_written(&self, region: &Region) -> anyhow::Result<(WrittenBackup, u64)> {
        let mut backups = self.in_background(Self::sweep).await?;
        backups.retain(|backup| backup.is_readable);
        sort_by_age(&mut backups, region.data().clock_ms());
        self.check_archives(region, &backups).await?;
        let now_ms = region.data().clock_ms();
        backups.retain(|backup| backup.taken_at_ms <= now_ms);
        let regular = backups.iter().rfind(|backup| backup.kind == BackupKind::Regular);
        let is_recent = |at_ms: &u64| !time_left(*at_ms, self.settings.interval, now_ms).is_zero();
        let regular_at_ms = regular.map(|backup| backup.taken_at_ms).filter(is_recent);
        let (Some(regular_at_ms), Some(newest)) = (regular_at_ms, backups.pop()) else {
            let regular = self.write(region, BackupKind::Regular).await?;
            let taken_at_ms = regular.taken_at_ms;
            return Ok((regular, taken_at_ms));
        };
        let mut newest = self.in_background(move |schedule| Ok(schedule.read(newest))).await?;
        if region.maintenance().residency().outdates(newest.residency.as_ref(), region.name())
            || self.archiver.needs_backup(&newest.folder)
        {
            newest = self.write(region, BackupKind::Extra).await?;
        }
        Ok((newest, regular_at_ms))
    }

    async fn write(&self, region: &Region, kind: BackupKind) -> anyhow::Result<WrittenBackup> {
        let folder = self.series.folder_at(region.data().clock_ms(), kind);
        let written = if self.archiver.is_on() {
            self.archiver.back_up(region, &folder).await?
        } else {
            region.maintenance().back_up(self.directory.join(&folder), RecordedBy::Caller).await?
        };
        let taken_at_ms = written.manifest.taken_at_ms;
        Ok(WrittenBackup { folder, kind, taken_at_ms, residency: Some(written.residency) })
    }

    fn read(&self, backup: ScheduledBackup) -> WrittenBackup {
        let ScheduledBackup { folder, kind, taken_at_ms, .. } = backup;
        let placement = LocalRepository(&self.directory).placement(&folder, RetryTime::Brief);
        let placement = placement.unwrap_or_else(|error| {
            tracing::warn!(folder, %error, "cannot read a backup's list of spaces");
            None
        });
        WrittenBackup { folder, kind, taken_at_ms, residency: placement.map(|it| it.residency) }
    }

    fn sweep(&self) -> anyhow::Result<Vec<ScheduledBackup>> {
        let directory = &self.directory;
        create_space_root(directory)
            .with_context(|| format!("cannot create {}", directory.display()))?;
        self.series.sweep(&LocalRepository(directory))
    }

    /// Uploads a written backup and prunes the others. Returns false if that was done before.
    fn finish(&self, folder: &str, stop: StopSignal) -> anyhow::Result<bool> {
        let s3_url = &self.settings.s3_url;
        let local = self.directory.join(folder);
        let mark = local.join(FINISHED);
        if self.is_finished(folder) {
            return Ok(false);
        }
        // This comes first, so that an outage of the bucket does not fill the disk.
        let spared = self.archiver.open_folders();
        self.series.prune(&LocalRepository(&self.directory), folder, &spared)?;
        if let Some(url) = s3_url {
            // Opening it anew picks up rotated credentials.
            let mut bucket = Bucket::open(url, &self.settings, log_wait)?.until(stop);
            bucket.upload(&local, folder).with_context(|| format!("cannot upload to {url}"))?;
            if let Err(fault @ (BackupFault::Unfinished | BackupFault::Unreadable { .. })) =
                bucket.manifest(folder, RetryTime::Brief)
            {
                anyhow::bail!("cannot read the backup {folder} back from {url}: {fault}");
            }
            self.archiver.hand_over(folder, Some(&bucket));
            // The backup has arrived, and the next one prunes again.
            if let Err(error) = self.series.prune(&bucket, folder, &[]) {
                tracing::warn!(error = with_causes(&*error), "cannot prune the bucket");
            }
        } else {
            self.archiver.hand_over(folder, None);
        }
        if spared.iter().any(|open| open != folder) {
            self.series.prune(&LocalRepository(&self.directory), folder, &[])?;
        }
        fs::write(&mark, self.destination())
            .with_context(|| format!("cannot write {}", mark.display()))?;
        Ok(true)
    }

    fn destination(&self) -> String {
        self.settings.s3_url.as_ref().map(ToString::to_string).unwrap_or_default()
    }

    fn is_finished(&self, folder: &str) -> bool {
        let mark = self.directory.join(folder).join(FINISHED);
        fs::read_to_string(mark).is_ok_and(|marked| marked == self.destination())
    }

    /// Stores the outcome of a backup.
    async fn record(
        &self,
        region: &Region,
        change: impl FnOnce(&mut LastBackups) + Send + 'static,
    ) {
        let region = region.clone();
        let recorded = self.in_background(move |_| {
            region.maintenance().record_backup(change);
            Ok(())
        });
        if let Err(error) = recorded.await {
            tracing::error!(%error, "cannot record the outcome of a backup");
        }
    }

    /// Runs blocking work at a low priority.
    async fn in_background<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Self) -> anyhow::Result<T> + Send + 'static,
    ) -> anyhow::Result<T> {
        let schedule = self.clone();
        let work = move || {
            lower_thread_priority("backup schedule");
            work(&schedule)
        };
        detached(work).await?
    }
}

/// Waits up to [`CHANGE_WAIT`] for the end of each change that has begun since `earlier`. Returns the list.
async fn after_change(region: &Region, earlier: &Residency) -> Residency {
    let maintenance = region.maintenance();
    let wait = async {
        let mut residency = maintenance.residency();
        while residency.is_changing_since(earlier) {
            maintenance.await_other_residency(&residency).await;
            residency = maintenance.residency();
        }
        residency
    };
    timeout(CHANGE_WAIT, wait).await.unwrap_or_else(|_| maintenance.residency())
}

fn log_wait(error: &str) {
    tracing::warn!(error, "repeating a request to the bucket");
}

/// The time until a regular backup needs a successor. One from the future delays nothing: the clock was wrong.
fn time_left(taken_at_ms: u64, interval: Duration, now_ms: u64) -> Duration {
    let age = now_ms.checked_sub(taken_at_ms).map_or(interval, Duration::from_millis);
    interval.saturating_sub(age)
}

fn next_retry(pause: Duration, interval: Duration) -> Duration {
    (2 * pause).min(interval).min(PAUSE_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_backup_is_due_after_an_interval_or_a_step_back_of_the_clock() {
        let left = |now_ms| time_left(5_000, Duration::from_secs(10), now_ms).as_secs();
        assert_eq!([5_000, 8_000, 15_000, 900_000, 4_000].map(left), [10, 7, 0, 0, 0]);
    }

    #[test]
    fn retries_of_a_backup_slow_down_to_a_limit() {
        let day = Duration::from_hours(24);
        assert_eq!(next_retry(FIRST_RETRY, day), 2 * FIRST_RETRY);
        assert_eq!(next_retry(PAUSE_MAX, day), PAUSE_MAX);
        assert_eq!(next_retry(FIRST_RETRY, FIRST_RETRY), FIRST_RETRY);
    }
}
