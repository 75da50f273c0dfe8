//! Pruning leaves the backups of another history alone. The region names them until the operator has dealt with them,
//! because it may be running without its data.

use std::time::Duration;

use tombolo_region::Region;
use tombolo_storage::backup::Lineage;
use tombolo_storage::with_causes;

use super::{PAUSE_MAX, Schedule, log_wait};
use crate::backups::client::StopSignal;
use crate::backups::{Bucket, LocalRepository};

/// The most backups in a report. The oldest come first.
const REPORTED_BACKUPS_MAX: usize = 100;
/// The time within which the region notices that they are gone.
const RECHECK_PAUSE: Duration = Duration::from_mins(1);

/// Returns the longest pause before the schedule's next round.
pub(super) fn pause_max(region: &Region) -> Duration {
    if region.maintenance().unrelated_backups().is_empty() { PAUSE_MAX } else { RECHECK_PAUSE }
}

impl Schedule {
    /// Looks for backups of another history, and logs them if they have changed.
    pub(super) async fn report_unrelated(&self, region: &Region, stop: StopSignal) {
        let Some(own) = region.maintenance().lineage() else { return };
        match self.in_background(move |schedule| schedule.find_unrelated(&own, stop)).await {
            Ok(found) => {
                if !found.is_empty() && found != region.maintenance().unrelated_backups() {
                    tracing::warn!(
                        backups = found.join(", "),
                        "these backups belong to another history, and are never pruned; see \
                         docs/operating/restore.md#after-an-empty-start"
                    );
                }
                region.maintenance().report_unrelated_backups(found);
            }
            Err(error) => tracing::warn!(
                error = with_causes(&*error),
                "cannot look for backups of another history"
            ),
        }
    }

    /// Returns their URLs and paths. Blocks.
    fn find_unrelated(&self, own: &Lineage, stop: StopSignal) -> anyhow::Result<Vec<String>> {
        let mut found = Vec::new();
        if let Some(url) = &self.settings.s3_url {
            let bucket = Bucket::open(url, &self.settings, log_wait)?.until(stop);
            let prefix = url.to_string();
            let prefix = prefix.trim_end_matches('/');
            let folders = self.series.unrelated(&bucket, own)?;
            found.extend(folders.iter().map(|folder| format!("{prefix}/{folder}")));
        }
        let folders = self.series.unrelated(&LocalRepository(&self.directory), own)?;
        found.extend(folders.iter().map(|it| self.directory.join(it).display().to_string()));
        found.truncate(REPORTED_BACKUPS_MAX);
        Ok(found)
    }
}
