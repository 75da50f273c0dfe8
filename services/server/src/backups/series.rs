//! A series is the scheduled backups of one region: `scheduled.CLUSTER.REGION.20300109T120000Z`.
//!
//! Only folders with such a name are ever removed. Names of clusters and regions have no dots, so series can
//! share a repository with each other and with manual backups.

use tombolo_storage::backup::scheduled_prefix;
use tombolo_storage::with_causes;

use super::Repository;

/// The form of the time in a name, with zeros for digits.
const TIME: &str = "00000000T000000Z";

#[derive(Clone, Debug)]
pub(super) struct BackupSeries {
    prefix: String,
}

/// A complete backup of a series.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct ScheduledBackup {
    pub(super) taken_at_ms: u64,
    pub(super) folder: String,
}

impl BackupSeries {
    pub(super) fn new(cluster: &str, region: &str) -> Self {
        Self { prefix: scheduled_prefix(cluster, region) }
    }

    pub(super) fn folder_at(&self, time_ms: u64) -> String {
        let time = tombolo_api::rfc3339(time_ms).replace(['-', ':'], "");
        format!("{}{}Z", self.prefix, &time[..TIME.len() - 1])
    }

    fn owns(&self, folder: &str) -> bool {
        folder.strip_prefix(&self.prefix).is_some_and(|time| {
            time.chars().map(|c| if c.is_ascii_digit() { '0' } else { c }).eq(TIME.chars())
        })
    }

    /// Removes the interrupted backups, and returns the complete ones, oldest first. None may be running.
    pub(super) fn sweep(
        &self,
        repository: &dyn Repository,
    ) -> anyhow::Result<Vec<ScheduledBackup>> {
        let mut complete = Vec::new();
        for folder in repository.folders()?.into_iter().filter(|folder| self.owns(folder)) {
            match repository.manifest(&folder)? {
                Some(Ok(it)) => {
                    complete.push(ScheduledBackup { taken_at_ms: it.taken_at_ms, folder });
                }
                // A newer release may have written it.
                Some(Err(error)) => {
                    tracing::warn!(folder, %error, "ignoring a backup with an invalid manifest");
                }
                None => remove(repository, &folder),
            }
        }
        complete.sort_unstable();
        Ok(complete)
    }

    /// Keeps the backup `current` and the newest others, `keep` in all. Keeps all unless `current` is complete.
    pub(super) fn prune(
        &self,
        repository: &dyn Repository,
        current: &str,
        keep: usize,
    ) -> anyhow::Result<()> {
        let backups = self.sweep(repository)?;
        anyhow::ensure!(
            backups.iter().any(|it| it.folder == current),
            "the backup {current} has disappeared"
        );
        let others = backups.iter().rev().filter(|it| it.folder != current);
        others.skip(keep.saturating_sub(1)).for_each(|it| remove(repository, &it.folder));
        Ok(())
    }
}

/// A bucket may forbid deletions, which must not stop new backups.
fn remove(repository: &dyn Repository, folder: &str) {
    if let Err(error) = repository.remove(folder) {
        tracing::warn!(folder, error = with_causes(&*error), "cannot prune a backup");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_series_owns_only_the_names_that_it_gives() {
        let series = BackupSeries::new("shop", "us");
        let own = series.folder_at(86_401_999);
        assert_eq!(own, "scheduled.shop.us.19700102T000001Z");
        assert!(series.owns(&own));
        for other in [
            BackupSeries::new("shop", "us-east").folder_at(0),
            BackupSeries::new("test", "us").folder_at(0),
            format!("{own}.kept"),
            "monday".to_owned(),
        ] {
            assert!(!series.owns(&other), "{other}");
        }
    }
}
