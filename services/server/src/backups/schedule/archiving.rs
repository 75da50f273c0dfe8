//! The schedule knows the backups. So it tells the archiver where to go on, and records the gaps that it answers.

use std::time::Duration;

use tokio::time::{Instant, sleep};
use tombolo_region::Region;
use tombolo_storage::with_causes;

use super::{Schedule, log_wait};
use crate::backups::client::StopSignal;
use crate::backups::series::ScheduledBackup;
use crate::backups::{Bucket, LocalRepository};

/// The time for which the first piece after a start waits for the other members. One of them may be down.
const CLOCKS_WAIT: Duration = Duration::from_secs(3);
const CLOCKS_POLL: Duration = Duration::from_millis(20);

/// Waits briefly until all members have answered. Before that, no majority can outvote a wrong clock. With a clock that
/// is behind, a restore to a time before a mistake would give a state from after it.
async fn await_clocks(region: &Region) {
    let deadline = Instant::now() + CLOCKS_WAIT;
    while region.peers().complete_until_ms() == 0 && Instant::now() < deadline {
        sleep(CLOCKS_POLL).await;
    }
}

impl Schedule {
    /// Archives the changes up to a stop. It takes at most a few seconds, and [`Self::run`] must still be running.
    pub(crate) async fn add_last_pieces(&self, region: &Region) {
        self.archiver.add_last_pieces(region).await;
    }

    /// Resumes the archives after a start, and records a gap. `backups` are the readable ones, oldest first.
    pub(super) async fn check_archives(
        &self,
        region: &Region,
        backups: &[ScheduledBackup],
    ) -> anyhow::Result<()> {
        if self.archiver.awaits_resume() {
            await_clocks(region).await;
            let all = backups.to_vec();
            let find = move |schedule: &Self| {
                Ok(all.into_iter().rfind(|it| schedule.is_finished(&it.folder)))
            };
            let finished = self.in_background(find).await?;
            self.archiver.resume(region, finished.as_ref(), backups.last()).await;
        }
        if self.archiver.take_gap() {
            let now_ms = region.data().now_ms();
            // Only a new backup clears a failure.
            let is_failure = backups.last().is_none_or(|it| self.archiver.needs_backup(&it.folder));
            self.record(region, move |last| {
                last.gap_at_ms = Some(now_ms);
                if is_failure {
                    last.failed_at_ms = now_ms;
                }
            })
            .await;
        }
        Ok(())
    }

    /// Finds the times that the finished backups restore. No backup may be running.
    pub(super) async fn read_ranges(&self, stop: StopSignal) {
        let read = self.in_background(move |schedule| {
            let Self { settings, directory, series, archiver, .. } = schedule;
            let Some(url) = &settings.s3_url else {
                return archiver.read_ranges(series, &LocalRepository(directory));
            };
            let bucket = Bucket::open(url, settings, log_wait)?.until(stop);
            archiver.read_ranges(series, &bucket)
        });
        if let Err(error) = read.await {
            tracing::warn!(
                error = with_causes(&*error),
                "cannot list the archives of older backups"
            );
        }
    }
}
