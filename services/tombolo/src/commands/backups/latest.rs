//! `restore --latest` takes the newest backup that can be read. It never guesses whose backup is meant.
//!
//! An older backup lacks writes. So it replaces a newer one only if that is known to be unreadable, and the
//! command then fails after the restore. An outage says nothing about a backup: the command waits, and then fails.

mod running;

use std::collections::BTreeSet;
use std::path::Path;

use anyhow::anyhow;
use tombolo_region::RegionRestoreError;
use tombolo_replication::space::SpaceName;
use tombolo_server::backups::{BackupFault, DownloadError, Repository, RetryTime, ScheduledName};
use tombolo_settings::Settings;
use tombolo_storage::backup::RestoreError;
use tombolo_storage::with_causes;

pub(super) use self::running::RunningCluster;
use super::choice::{ChosenBackup, Wanted};
use super::source::{self, note_skipped};
use super::spaces::is_space;
use crate::cli::Restore;
use crate::failure::CliError;
use crate::output::{plain, print_note};

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Candidate {
    taken_at_ms: u64,
    folder: String,
}

struct LatestSearch<'a> {
    arguments: &'a Restore,
    repository: &'a dyn Repository,
    /// The owner that the settings name.
    wanted: Option<String>,
    /// The start of the owner of each space in the wanted cluster, if the space's id is unknown.
    wanted_prefix: Option<String>,
    space: Option<SpaceName>,
    running: &'a RunningCluster,
    candidates: BTreeSet<Candidate>,
    /// The owners that may be meant, with those whose backups cannot be read.
    owners: BTreeSet<String>,
    /// The folders whose manifests an outage has hidden so far.
    unanswered: Vec<(String, BackupFault)>,
    /// The folders without a manifest. Some stores list pruned ones for ever, so only newer ones cause a warning.
    unfinished: Vec<String>,
    /// The folders whose manifests cannot be read.
    unreadable: Vec<String>,
}

/// Calls `fetch` with one backup after the other, newest first, until one can be read.
pub(super) fn choose(
    arguments: &Restore,
    wanted: Wanted<'_>,
    fetch: impl Fn(&Path) -> Result<ChosenBackup, CliError>,
) -> Result<ChosenBackup, CliError> {
    let repository = source::repository(&arguments.from, wanted.settings)?;
    let mut search = LatestSearch::new(arguments, wanted, &*repository)?;
    // Each of these is newer than all remaining candidates.
    let mut failed = Vec::new();
    while let Some(Candidate { taken_at_ms, folder }) = search.take_newest()? {
        if !(failed.is_empty() && search.unreadable.is_empty()) {
            print_note(&plain(&format!("taking {folder}, the newest of the other backups")));
        }
        let error = match fetch(&arguments.from.join(&folder)) {
            Ok(mut backup) => {
                for (folder, fault) in &search.unanswered {
                    note_skipped(folder, fault);
                }
                let may_be_newer = |folder: &&String| {
                    ScheduledName::parse(folder).is_none_or(|name| !name.is_before(taken_at_ms))
                };
                let newer = search.unreadable.iter().filter(may_be_newer).chain(&failed);
                let unreadable: Vec<_> = newer.map(|folder| plain(folder)).collect();
                if !unreadable.is_empty() {
                    backup.shortfall =
                        Some(CliError::OlderBackup { restored: plain(&folder), unreadable });
                }
                return Ok(backup);
            }
            Err(error) => error,
        };
        let Some(cause) = unreadable_because(&error) else { return Err(error) };
        // A bucket that has begun to refuse everything is no fault of this backup.
        repository.folders(RetryTime::Long).map_err(CliError::Repository)?;
        note_skipped(&folder, &BackupFault::Unreadable { cause });
        failed.push(folder);
    }
    let location = arguments.from.clone();
    let any = wanted.space.map_or("any region".to_owned(), |space| format!("space {space}"));
    let owner = search.wanted.unwrap_or(any);
    if !(failed.is_empty() && search.unreadable.is_empty()) {
        let location = location.display();
        return Err(CliError::Repository(anyhow!(
            "{location} holds no readable backup of {owner}"
        )));
    }
    Err(CliError::NoBackups { location, owner })
}

/// Returns the cause of a failed restore, if it lies in the backup. A restore finds those before its first write.
pub(super) fn unreadable_because(error: &CliError) -> Option<String> {
    match error {
        CliError::NoManifest { .. } => Some(BackupFault::Unfinished.to_string()),
        CliError::Repository(error) => match error.downcast_ref()? {
            DownloadError::Backup(BackupFault::Unreadable { cause }) => Some(cause.clone()),
            _ => None,
        },
        CliError::Restore { source, .. } => {
            let RegionRestoreError::Restore(error) = &**source else { return None };
            let is_unreadable = match error {
                RestoreError::Unreadable(cause) => !BackupFault::is_outage(cause),
                other => matches!(other, RestoreError::Damaged | RestoreError::Tokens(_)),
            };
            is_unreadable.then(|| with_causes(error))
        }
        _ => None,
    }
}

/// Every region of a space has all its data, so the region matters only to a directory that keeps its name.
fn owner(arguments: &Restore, cluster: &str, region: &str) -> String {
    if arguments.table.is_some() || arguments.foreign {
        format!("cluster {cluster:?}")
    } else {
        format!("{region} in cluster {cluster:?}")
    }
}

impl<'a> LatestSearch<'a> {
    fn new(
        arguments: &'a Restore,
        Wanted { settings, space, cluster, running, .. }: Wanted<'a>,
        repository: &'a dyn Repository,
    ) -> Result<Self, CliError> {
        // The region may be running during the restore of a table, so the id of a space is unknown.
        let is_known = space.is_none() || arguments.table.is_none();
        let wanted = settings.filter(|_| is_known && !arguments.foreign).map(|settings| {
            owner(arguments, settings.cluster.id.as_str(), settings.region.name.as_str())
        });
        let wanted = wanted.or_else(|| cluster.map(|cluster| owner(arguments, cluster, "")));
        let cluster =
            settings.map(|settings| settings.cluster.id.as_str()).or(running.id.as_deref());
        let wanted_prefix = cluster.filter(|_| !is_known && !arguments.foreign).map(|id| {
            format!("cluster \"{}+", id.split_once('+').map_or(id, |(cluster, _)| cluster))
        });
        let mut search = Self {
            arguments,
            repository,
            wanted,
            wanted_prefix,
            space,
            running,
            candidates: BTreeSet::new(),
            owners: BTreeSet::new(),
            unanswered: Vec::new(),
            unfinished: Vec::new(),
            unreadable: Vec::new(),
        };
        for folder in repository.folders(RetryTime::Long).map_err(CliError::Repository)? {
            if let Err(outage) = search.read(&folder, RetryTime::Brief) {
                // Wait here for a bucket that is down, and not at each of its backups.
                repository.folders(RetryTime::Long).map_err(CliError::Repository)?;
                search.unanswered.push((folder, outage));
            }
        }
        Ok(search)
    }

    /// Reads one manifest. Fails only for an outage.
    fn read(&mut self, folder: &str, time: RetryTime) -> Result<(), BackupFault> {
        let name = ScheduledName::parse(folder);
        let named_owner = name.map(|name| owner(self.arguments, name.cluster, name.region));
        let is_of_another = named_owner.as_ref().is_some_and(|owner| !self.wants(owner));
        match self.repository.manifest(folder, time) {
            Ok(manifest) => {
                let owner =
                    owner(self.arguments, &manifest.cluster, manifest.author.region.as_str());
                if self.wants(&owner) && !self.is_of_other_space(folder, &manifest.cluster, time)? {
                    let taken_at_ms = manifest.taken_at_ms;
                    self.candidates.insert(Candidate { taken_at_ms, folder: folder.to_owned() });
                    self.owners.insert(owner);
                }
            }
            // This may be any folder, or the running backup of another region.
            Err(BackupFault::Unfinished) if name.is_none() || is_of_another => {}
            Err(BackupFault::Unfinished) => self.unfinished.push(folder.to_owned()),
            Err(fault) if is_of_another => note_skipped(folder, &fault),
            Err(fault) => {
                self.owners.extend(named_owner);
                if let BackupFault::Unavailable { .. } = fault {
                    return Err(fault);
                }
                note_skipped(folder, &fault);
                self.unreadable.push(folder.to_owned());
            }
        }
        Ok(())
    }

    fn wants(&self, owner: &str) -> bool {
        self.wanted.as_deref().is_none_or(|wanted| wanted == owner)
            && self.wanted_prefix.as_deref().is_none_or(|prefix| owner.starts_with(prefix))
            && is_space(owner) == self.space.is_some()
    }

    /// Returns true if a backup of `cluster` is known to hold a space of another name. Fails only for an outage.
    fn is_of_other_space(
        &self,
        folder: &str,
        cluster: &str,
        time: RetryTime,
    ) -> Result<bool, BackupFault> {
        let (Some(space), Some((_, id))) = (self.space, cluster.split_once('+')) else {
            return Ok(false);
        };
        if self.wanted.is_some() {
            return Ok(false);
        }
        if let Some(name) = self.running.names.get(id) {
            return Ok(name != space.as_str());
        }
        match self.repository.placement(folder, time) {
            Ok(Some(placement)) => Ok(placement.residency.space != space),
            Err(outage @ BackupFault::Unavailable { .. }) => Err(outage),
            // Only the name of a folder `spaces/NAME` is left as a sign.
            Ok(None) | Err(_) => {
                let from = &self.arguments.from;
                let is_named =
                    from.parent().is_some_and(|it| it.ends_with(Settings::SPACES_FOLDER));
                Ok(is_named && !from.ends_with(space.as_str()))
            }
        }
    }

    fn may_be_newest(&self, folder: &str) -> bool {
        let known = ScheduledName::parse(folder).zip(self.candidates.last());
        known.is_none_or(|(name, newest)| !name.is_before(newest.taken_at_ms))
    }

    fn take_newest(&mut self) -> Result<Option<Candidate>, CliError> {
        while let Some(index) =
            self.unanswered.iter().rposition(|(folder, _)| self.may_be_newest(folder))
        {
            let (folder, _) = self.unanswered.remove(index);
            self.read(&folder, RetryTime::Long).map_err(|outage| {
                let advice = "it may be the newest backup, so try again, or name another one without --latest";
                CliError::Repository(anyhow!("{outage}; {advice}"))
            })?;
        }
        for folder in std::mem::take(&mut self.unfinished) {
            if self.may_be_newest(&folder) {
                note_skipped(&folder, &BackupFault::Unfinished);
            } else {
                self.unfinished.push(folder);
            }
        }
        if self.owners.len() > 1 {
            let owners = Vec::from_iter(self.owners.clone()).join(" and of ");
            let from = self.arguments.from.display();
            let is_table_of_space = self.space.is_some() && self.arguments.table.is_some();
            let advice = if is_table_of_space { " without --latest" } else { ", or pass --config" };
            let detail = format!("{from} holds backups of {owners}; name one backup{advice}");
            return Err(CliError::Usage { detail });
        }
        Ok(self.candidates.pop_last())
    }
}
