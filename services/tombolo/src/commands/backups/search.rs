//! A search lists the backups that `--latest` or `--until` may use. It never guesses whose backup is meant, or which
//! history.
//!
//! Dates order the backups, because after a restore to an earlier time the abandoned ones have more changes. An outage
//! says nothing about a backup: if that one may be needed, the search waits, and then fails.

mod found;
mod owner;
mod running;

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::SystemTime;

use anyhow::anyhow;
use tombolo_api::rfc3339;
use tombolo_server::backups::{BackupFault, Repository, RetryTime, ScheduledName};
use tombolo_storage::backup::Lineage;

pub(super) use self::found::FoundBackup;
use self::owner::WantedOwner;
pub(super) use self::running::RunningCluster;
use super::choice::Wanted;
use super::placement;
use super::source::{self, note_skipped};
use crate::cli::Restore;
use crate::failure::CliError;
use crate::output::{plain, print_note};

pub(super) struct Search<'a> {
    pub(super) arguments: &'a Restore,
    pub(super) wanted: Wanted<'a>,
    pub(super) repository: &'a dyn Repository,
    /// This machine's time, in ms since 1970.
    pub(super) now_ms: u64,
    owner: WantedOwner<'a>,
    /// The folder of the backup that --from names. The others then only add to it.
    named: Option<String>,
    /// The backups of the wanted owner, oldest first.
    backups: Vec<FoundBackup<'a>>,
    /// The folders that may be the wanted owner's, but give no backup.
    skipped: Vec<(String, BackupFault)>,
}

/// Returns the folder to search, and the name of the backup in it if `wanted` names one.
pub(super) fn locate(
    arguments: &Restore,
    wanted: Wanted<'_>,
) -> Result<(PathBuf, Option<String>), CliError> {
    let from = wanted.from;
    if arguments.until.is_some() && source::is_missing(from) {
        let owner = WantedOwner::new(arguments, wanted).to_string();
        return Err(CliError::NoBackups { location: from.to_owned(), owner });
    }
    let repository = source::repository(from, wanted.settings)?;
    let has_folders = || repository.folders(RetryTime::Long).is_ok_and(|it| !it.is_empty());
    match repository.manifest("", RetryTime::Long) {
        Ok(_) => {
            let (root, name) =
                placement::split(from)?.unwrap_or_else(|| (from.to_owned(), String::new()));
            Ok((root, Some(name)))
        }
        Err(BackupFault::Unfinished) => Ok((from.to_owned(), None)),
        // Some stores refuse a missing object.
        Err(BackupFault::Unreadable { .. }) if has_folders() => Ok((from.to_owned(), None)),
        Err(fault) => Err(CliError::Repository(anyhow!("cannot use {}: {fault}", from.display()))),
    }
}

impl<'a> Search<'a> {
    /// Reads the manifests and lists the archives. Call [`Self::complete`] before each choice.
    pub(super) fn new(
        arguments: &'a Restore,
        wanted: Wanted<'a>,
        repository: &'a dyn Repository,
        named: Option<String>,
    ) -> Result<Self, CliError> {
        let now = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
        let mut search = Self {
            arguments,
            wanted,
            repository,
            now_ms: u64::try_from(now.as_millis()).unwrap_or(u64::MAX),
            owner: WantedOwner::new(arguments, wanted),
            named,
            backups: Vec::new(),
            skipped: Vec::new(),
        };
        for folder in search.folders()? {
            if let Err(outage) = search.add(&folder, RetryTime::Brief) {
                // Wait here for a bucket that is down, and not at each of its backups.
                search.rule_out_outage()?;
                search.skipped.push((folder, outage));
            }
        }
        Ok(search)
    }

    fn folders(&self) -> Result<BTreeSet<String>, CliError> {
        let listed = match &self.named {
            None => self.repository.folders(RetryTime::Long).map_err(CliError::Repository)?,
            // Only a restore to a time needs the neighbours of a named backup.
            Some(_) if self.arguments.latest => Vec::new(),
            Some(_) => self.repository.folders(RetryTime::Long).unwrap_or_else(|error| {
                print_note(&plain(&format!("warning: cannot look for later backups: {error:#}")));
                Vec::new()
            }),
        };
        Ok(listed.into_iter().chain(self.named.clone()).collect())
    }

    /// Fails if the repository has begun to refuse everything. That is no fault of one backup.
    pub(super) fn rule_out_outage(&self) -> Result<(), CliError> {
        if self.named.is_none() {
            self.repository.folders(RetryTime::Long).map_err(CliError::Repository)?;
        }
        Ok(())
    }

    /// Reads one folder. Fails only for an outage.
    fn add(&mut self, folder: &str, time: RetryTime) -> Result<(), BackupFault> {
        let name = ScheduledName::parse(folder);
        let is_of_another = self.named.is_none()
            && name.is_some_and(|name| !self.owner.matches(name.cluster, name.region));
        match self.read(folder, time) {
            Ok(None) => {}
            Ok(Some(backup)) => {
                if backup.is_in_future {
                    print_note(&plain(&format!(
                        "warning: {folder} ends in the future, at {}; a clock is wrong, so other backups come first",
                        rfc3339(backup.end_ms)
                    )));
                }
                self.backups.push(backup);
            }
            // This may be any folder, or the running backup of another region.
            Err(BackupFault::Unfinished) if name.is_none() || is_of_another => {}
            Err(fault) if is_of_another => note_skipped(folder, &fault),
            Err(outage @ BackupFault::Unavailable { .. }) => return Err(outage),
            // The neighbours of a named backup may be any directories.
            Err(_) if name.is_none() && self.is_neighbour(folder) => {}
            Err(fault) => {
                if let BackupFault::Unreadable { .. } = fault {
                    note_skipped(folder, &fault);
                }
                self.skipped.push((folder.to_owned(), fault));
            }
        }
        Ok(())
    }

    /// Returns `None` for a backup of another owner.
    fn read(&self, folder: &str, time: RetryTime) -> Result<Option<FoundBackup<'a>>, BackupFault> {
        let manifest = self.repository.manifest(folder, time)?;
        if self.named.is_none() && !self.owner.owns(self.repository, folder, &manifest, time)? {
            return Ok(None);
        }
        let from = self.wanted.from;
        let location = match &self.named {
            None => from.join(folder),
            Some(named) if named == folder => from.to_owned(),
            Some(_) => from.with_file_name(folder),
        };
        FoundBackup::read(self, folder, location, manifest).map(Some)
    }

    /// Waits for the backups that an outage hides, if they may be needed. Then keeps those of one owner.
    pub(super) fn complete(&mut self) -> Result<(), CliError> {
        while let Some(index) = self.skipped.iter().rposition(|(folder, fault)| {
            matches!(fault, BackupFault::Unavailable { .. }) && !self.is_superseded(folder)
        }) {
            let (folder, _) = self.skipped.remove(index);
            self.add(&folder, RetryTime::Long).map_err(|outage| {
                let advice =
                    "that backup may be needed, so try again, or name another one with --from";
                CliError::Repository(anyhow!("{outage}; {advice}"))
            })?;
        }
        self.backups.sort_by_key(|backup| (backup.manifest.taken_at_ms, backup.folder.clone()));
        if self.named.is_none() {
            let unread =
                self.skipped.iter().filter(|(_, it)| !matches!(it, BackupFault::Unfinished));
            let unread = unread.filter_map(|(folder, _)| ScheduledName::parse(folder));
            self.owner.keep_one(&mut self.backups, unread)?;
        }
        Ok(())
    }

    /// Returns true if the name of `folder` shows that a later backup has taken its place.
    pub(super) fn is_superseded(&self, folder: &str) -> bool {
        let name = ScheduledName::parse(folder).filter(|_| self.named.as_deref() != Some(folder));
        let Some(name) = name else { return false };
        self.backups.iter().filter(|it| !it.has_failed && !it.is_in_future).any(|later| {
            let taken_at_ms = later.manifest.taken_at_ms;
            // An archive goes on until its own schedule has finished another backup.
            let ends_archive = ScheduledName::parse(&later.folder)
                .is_some_and(|it| (it.cluster, it.region) == (name.cluster, name.region));
            name.is_before(taken_at_ms)
                && self.arguments.until.is_none_or(|until_ms| taken_at_ms <= until_ms)
                && (ends_archive || !self.arguments.replays())
        })
    }

    fn is_neighbour(&self, folder: &str) -> bool {
        self.named.as_ref().is_some_and(|named| named != folder)
    }

    /// Returns the backups that the restore may begin with, oldest first.
    pub(super) fn candidates(&self) -> impl Iterator<Item = &FoundBackup<'a>> {
        self.backups.iter().filter(|it| !it.has_failed && !self.is_neighbour(&it.folder))
    }

    /// Returns the candidates by the ends of their ranges, latest first. Those that end in the future come last.
    pub(super) fn newest_first(&self) -> Vec<&FoundBackup<'a>> {
        let mut backups: Vec<_> = self.candidates().collect();
        backups.reverse();
        backups.sort_by_key(|backup| (backup.is_in_future, Reverse(backup.end_ms)));
        backups
    }

    /// Returns the backups whose restore has failed.
    pub(super) fn failed(&self) -> impl Iterator<Item = &FoundBackup<'a>> {
        self.backups.iter().filter(|backup| backup.has_failed)
    }

    /// Returns the folders that may be the wanted owner's, but give no backup.
    pub(super) fn skipped(&self) -> &[(String, BackupFault)] {
        &self.skipped
    }

    /// Warns that a file of the backup in `folder` cannot be read. It is no candidate any more.
    pub(super) fn discard(&mut self, folder: &str, cause: String) -> Result<(), CliError> {
        self.rule_out_outage()?;
        note_skipped(folder, &BackupFault::Unreadable { cause });
        for backup in &mut self.backups {
            backup.has_failed |= backup.folder == folder;
        }
        Ok(())
    }

    /// Warns of the skipped folders that had no warning yet. Some stores list pruned ones for ever, so those get none.
    pub(super) fn note_rest(&self) {
        for (folder, fault) in &self.skipped {
            let is_due = match fault {
                BackupFault::Unavailable { .. } => true,
                BackupFault::Unfinished => self.may_be_newest(folder),
                BackupFault::Unreadable { .. } => false,
            };
            if is_due {
                note_skipped(folder, fault);
            }
        }
    }

    fn may_be_newest(&self, folder: &str) -> bool {
        let newest_ms = self.candidates().map(|backup| backup.manifest.taken_at_ms).max();
        ScheduledName::parse(folder).zip(newest_ms).is_none_or(|(name, ms)| !name.is_before(ms))
    }

    /// Returns the failure of a search that has no candidate left.
    pub(super) fn nothing_found(&self) -> CliError {
        self.note_rest();
        let is_unreadable = |(_, fault): &(_, _)| matches!(fault, &BackupFault::Unreadable { .. });
        let location = self.wanted.from.to_owned();
        let owner = self.owner.to_string();
        if self.failed().next().is_none() && !self.skipped.iter().any(is_unreadable) {
            return CliError::NoBackups { location, owner };
        }
        CliError::Repository(anyhow!("{} holds no readable backup of {owner}", location.display()))
    }

    fn history(&self, backup: &FoundBackup<'_>) -> Lineage {
        backup.lineage.clone().with_relatives(self.backups.iter().map(|it| &it.lineage))
    }

    /// Refuses to choose among backups of unrelated histories. An older backup without any change hides nothing.
    pub(super) fn check_one_history(
        &self,
        newest_first: &[&FoundBackup<'_>],
    ) -> Result<(), CliError> {
        let mut histories = Vec::<Lineage>::new();
        let mut newest = Vec::new();
        for backup in newest_first {
            let is_known = histories.iter().any(|history| history.is_related_to(&backup.lineage));
            if histories.is_empty() || !is_known && !backup.is_empty() {
                histories.push(self.history(backup));
                newest.push(plain(&format!(
                    "{}: up to {}, changes: {}{}",
                    backup.location.display(),
                    rfc3339(backup.end_ms),
                    backup.changes,
                    if backup.is_damaged { " or more, in a damaged archive" } else { "" }
                )));
            }
        }
        if newest.len() > 1 {
            return Err(CliError::SeveralHistories {
                location: self.wanted.from.to_owned(),
                newest,
            });
        }
        Ok(())
    }

    /// Returns the backups of the cluster, the space and the history of `base`, oldest first.
    pub(super) fn beside<'s>(
        &'s self,
        base: &'s FoundBackup<'_>,
    ) -> impl Iterator<Item = &'s FoundBackup<'s>> {
        let backups: &'s [FoundBackup<'s>] = &self.backups;
        let cluster = &base.manifest.cluster;
        let history = self.history(base);
        backups.iter().filter(move |backup| {
            backup.manifest.cluster == *cluster && history.is_related_to(&backup.lineage)
        })
    }

    /// Returns `base`, and then the later backups of its region that have an archive.
    pub(super) fn series<'s>(
        &'s self,
        base: &'s FoundBackup<'_>,
    ) -> impl Iterator<Item = &'s FoundBackup<'s>> {
        let base: &'s FoundBackup<'s> = base;
        let later = self.beside(base).filter(move |backup| {
            backup.region() == base.region()
                && backup.manifest.taken_at_ms > base.manifest.taken_at_ms
                && !backup.pieces.chain().is_empty()
        });
        std::iter::once(base).chain(later)
    }
}
