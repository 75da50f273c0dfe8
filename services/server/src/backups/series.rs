//! A series is the scheduled backups of one region: `scheduled.CLUSTER.REGION.20300109T120000Z`.
//!
//! The interval causes the *regular* ones. An event, such as a change of a space, causes an *extra* one. Its name ends
//! in `.extra-` and the milliseconds, because several may fall into one second.
//!
//! Only folders with such a name are ever removed. Names of clusters and regions have no dots, so series can
//! share a repository with each other and with manual backups. A backup displaces only those of its own
//! [history](Lineage).

use anyhow::Context as _;
use tombolo_storage::backup::{Lineage, is_in_future, scheduled_prefix};
use tombolo_storage::with_causes;

use super::relation::{Relation, relations};
use super::{BackupFault, Repository, RetryTime};

/// The form of the time in a name, with zeros for digits.
const TIME: &str = "00000000T000000Z";
/// The form of the time in the name of an extra backup.
const EXTRA_TIME: &str = "00000000T000000Z.extra-000";

/// The cause of a scheduled backup.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum BackupKind {
    /// The interval has passed.
    Regular,
    /// An event has outdated the newest backup. It does not count towards `keep`, and moves no regular one.
    Extra,
}

/// The rule by which pruning removes an extra backup.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ExtraRetention {
    /// It goes once a newer readable backup exists.
    UntilSuperseded,
    /// It stays as long as the regular backup before it.
    LikeRegular,
}

#[derive(Clone, Debug)]
pub(super) struct BackupSeries {
    prefix: String,
    keep: usize,
    extras: ExtraRetention,
}

/// A backup of a series, with a valid manifest.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ScheduledBackup {
    pub(super) taken_at_ms: u64,
    pub(super) folder: String,
    pub(super) kind: BackupKind,
    /// False if one of its other files is missing, cut, archived or forbidden.
    pub(super) is_readable: bool,
    lineage: Lineage,
}

/// Puts the oldest backup first. One that is dated after `now_ms` counts as older than all others.
pub(super) fn sort_by_age(backups: &mut [ScheduledBackup], now_ms: u64) {
    backups.sort_by_key(|backup| (!is_in_future(backup.taken_at_ms, now_ms), backup.taken_at_ms));
}

/// The parts of a scheduled backup's name. They tell something about a backup whose manifest cannot be read.
#[derive(Clone, Copy, Debug)]
pub struct ScheduledName<'a> {
    /// The cluster of the region.
    pub cluster: &'a str,
    /// The region that took it.
    pub region: &'a str,
    time: &'a str,
    kind: BackupKind,
}

impl<'a> ScheduledName<'a> {
    /// Returns `None` for a name that no schedule gives.
    pub fn parse(folder: &'a str) -> Option<Self> {
        let mut parts = folder.split('.').skip(1);
        let cluster = parts.next()?;
        let region = parts.next()?;
        let time = folder.strip_prefix(&scheduled_prefix(cluster, region))?;
        let kind = match time.replace(|c: char| c.is_ascii_digit(), "0").as_str() {
            TIME => BackupKind::Regular,
            EXTRA_TIME => BackupKind::Extra,
            _ => return None,
        };
        Some(Self { cluster, region, time: &time[..TIME.len()], kind })
    }

    /// Returns true if the backup began in an earlier second than `time_ms`.
    pub fn is_before(&self, time_ms: u64) -> bool {
        self.time < time_in_name(time_ms).as_str()
    }
}

fn time_in_name(time_ms: u64) -> String {
    let time = tombolo_api::rfc3339(time_ms).replace(['-', ':'], "");
    format!("{}Z", &time[..TIME.len() - 1])
}

impl BackupSeries {
    pub(super) fn new(cluster: &str, region: &str, keep: usize, extras: ExtraRetention) -> Self {
        Self { prefix: scheduled_prefix(cluster, region), keep, extras }
    }

    pub(super) fn folder_at(&self, time_ms: u64, kind: BackupKind) -> String {
        let regular = format!("{}{}", self.prefix, time_in_name(time_ms));
        match kind {
            BackupKind::Regular => regular,
            BackupKind::Extra => format!("{regular}.extra-{:03}", time_ms % 1_000),
        }
    }

    /// Returns `None` if the series does not own `folder`.
    fn kind_of(&self, folder: &str) -> Option<BackupKind> {
        ScheduledName::parse(folder)
            .filter(|_| folder.starts_with(&self.prefix))
            .map(|name| name.kind)
    }

    /// Removes the interrupted backups, and returns those with a valid manifest. None may be running.
    pub(super) fn sweep(
        &self,
        repository: &dyn Repository,
    ) -> anyhow::Result<Vec<ScheduledBackup>> {
        let skip = |folder: &str, error: &BackupFault| {
            repository.rule_out_outage(error)?;
            tracing::warn!(folder, %error, "skipping a backup that cannot be read");
            anyhow::Ok(())
        };
        let mut backups = Vec::new();
        let mut unfinished = Vec::new();
        for folder in repository.folders(RetryTime::Brief)? {
            let Some(kind) = self.kind_of(&folder) else { continue };
            match repository.manifest(&folder, RetryTime::Brief) {
                Ok(manifest) => {
                    let checked = repository.check_files(&folder, &manifest);
                    let is_readable = checked.is_ok();
                    if let Err(fault) = checked {
                        skip(&folder, &fault)?;
                        // It may be intact, so it must not be pruned as a damaged one.
                        if let BackupFault::Unavailable { .. } = fault {
                            continue;
                        }
                    }
                    let taken_at_ms = manifest.taken_at_ms;
                    let lineage = manifest.lineage();
                    backups.push(ScheduledBackup {
                        taken_at_ms,
                        folder,
                        kind,
                        is_readable,
                        lineage,
                    });
                }
                Err(BackupFault::Unfinished) => unfinished.push(folder),
                // It stays, because it may be archived on purpose, or a newer release may have written it.
                Err(fault) => skip(&folder, &fault)?,
            }
        }
        if !unfinished.is_empty() {
            // A proxy that has lost its route answers 404 too. So look twice, with a successful listing in between.
            repository.folders(RetryTime::Brief)?;
        }
        for folder in unfinished {
            if let Err(BackupFault::Unfinished) = repository.manifest(&folder, RetryTime::Brief) {
                remove(repository, &folder);
            }
        }
        Ok(backups)
    }

    /// Removes the surplus backups, but for those in `spared`. Keeps all unless `current` is readable.
    pub(super) fn prune(
        &self,
        repository: &dyn Repository,
        current: &str,
        spared: &[String],
    ) -> anyhow::Result<()> {
        let mut backups = self.sweep(repository)?;
        let newest = backups.iter().find(|backup| backup.folder == current && backup.is_readable);
        let ScheduledBackup { taken_at_ms, lineage, .. } = newest
            .with_context(|| format!("the backup {current} has disappeared or cannot be read"))?
            .clone();
        let folders = backups.iter().map(|backup| backup.folder.clone());
        let relations = relations(repository, folders, &lineage)?;
        backups.retain(|backup| relations.get(&backup.folder) == Some(&Relation::Related));
        sort_by_age(&mut backups, taken_at_ms);
        // It is the newest, even if the clock has stepped back.
        backups.sort_by_key(|backup| backup.folder == current);
        for folder in self.surplus(&backups) {
            if !spared.iter().any(|it| it == folder) {
                remove(repository, folder);
            }
        }
        Ok(())
    }

    /// Returns the folders of the backups that belong to another history than `own`, oldest first.
    pub(super) fn unrelated(
        &self,
        repository: &dyn Repository,
        own: &Lineage,
    ) -> anyhow::Result<Vec<String>> {
        let folders = repository.folders(RetryTime::Brief)?.into_iter();
        let relations =
            relations(repository, folders.filter(|it| self.kind_of(it).is_some()), own)?;
        // A new cluster's first backup may be empty.
        let rest = relations.into_iter().skip_while(|(_, relation)| *relation == Relation::Empty);
        Ok(rest.filter(|(_, it)| *it != Relation::Related).map(|(folder, _)| folder).collect())
    }

    /// Returns the backups that have `keep` newer regular ones, and the superseded extra ones. An unreadable backup
    /// never displaces a readable one.
    fn surplus<'a>(&self, oldest_first: &'a [ScheduledBackup]) -> Vec<&'a str> {
        let mut surplus = Vec::new();
        let mut newer_regular = 0;
        let mut newer_readable_regular = 0;
        let mut has_readable_successor = false;
        for backup in oldest_first.iter().rev() {
            let successors =
                if backup.is_readable { newer_readable_regular } else { newer_regular };
            let is_surplus = match (backup.kind, self.extras) {
                (BackupKind::Extra, ExtraRetention::UntilSuperseded) => has_readable_successor,
                _ => successors >= self.keep,
            };
            if is_surplus {
                surplus.push(backup.folder.as_str());
            }
            if backup.kind == BackupKind::Regular {
                newer_regular += 1;
                newer_readable_regular += usize::from(backup.is_readable);
            }
            has_readable_successor |= backup.is_readable;
        }
        surplus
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
    use tombolo_causality::{Incarnation, RegionId, ReplicaId, VersionVector};

    use super::*;

    fn series(cluster: &str, region: &str) -> BackupSeries {
        BackupSeries::new(cluster, region, 2, ExtraRetention::UntilSuperseded)
    }

    /// The names give the kinds, and tell which backups are bad.
    fn backup(name: &str, day: u64) -> ScheduledBackup {
        let author = ReplicaId::new(RegionId::new("us").unwrap(), Incarnation(1));
        ScheduledBackup {
            taken_at_ms: day * 86_400_000,
            folder: name.to_owned(),
            kind: if name.contains("extra") { BackupKind::Extra } else { BackupKind::Regular },
            is_readable: !name.contains("bad"),
            lineage: Lineage::new(author, &VersionVector::new()),
        }
    }

    fn surplus(extras: ExtraRetention, names: &[&str]) -> Vec<String> {
        let backups: Vec<_> = names.iter().map(|name| backup(name, 0)).collect();
        let series = BackupSeries { extras, ..series("shop", "us") };
        series.surplus(&backups).into_iter().map(str::to_owned).collect()
    }

    #[test]
    fn an_unreadable_backup_displaces_no_readable_one() {
        let names = ["good 1", "good 2", "bad 3", "good 4", "extra 5", "bad 6", "bad 7"];
        assert_eq!(surplus(ExtraRetention::UntilSuperseded, &names), ["bad 3", "good 1"]);
    }

    #[test]
    fn an_extra_backup_displaces_no_regular_one() {
        let names = ["1", "extra 2", "3", "extra 4", "5", "extra 6", "extra 7"];
        let superseded = ["extra 6", "extra 4", "extra 2", "1"];
        assert_eq!(surplus(ExtraRetention::UntilSuperseded, &names), superseded);
        assert_eq!(surplus(ExtraRetention::LikeRegular, &names), ["extra 2", "1"]);
    }

    #[test]
    fn a_backup_from_the_future_is_the_oldest() {
        let mut backups = [backup("second", 2), backup("future", 900), backup("first", 1)];
        let now_ms = backups[0].taken_at_ms;
        sort_by_age(&mut backups, now_ms);
        assert_eq!(backups.map(|backup| backup.folder), ["future", "first", "second"]);
    }

    #[test]
    fn a_series_owns_only_the_names_that_it_gives() {
        let shop = series("shop", "us");
        let own = shop.folder_at(86_401_099, BackupKind::Regular);
        assert_eq!(own, "scheduled.shop.us.19700102T000001Z");
        assert_eq!(shop.kind_of(&own), Some(BackupKind::Regular));
        let extra = shop.folder_at(86_401_099, BackupKind::Extra);
        assert_eq!(extra, format!("{own}.extra-099"));
        assert_eq!(shop.kind_of(&extra), Some(BackupKind::Extra));
        for other in [
            series("shop", "us-east").folder_at(0, BackupKind::Regular),
            series("test", "us").folder_at(0, BackupKind::Extra),
            format!("{own}.kept"),
            format!("{extra}.kept"),
            "monday".to_owned(),
        ] {
            assert_eq!(shop.kind_of(&other), None, "{other}");
        }
    }
}
