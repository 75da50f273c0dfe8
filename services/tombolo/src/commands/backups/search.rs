//! A search lists the backups that a restore to a time may use. It never guesses which cluster is meant.

use std::collections::BTreeSet;
use std::path::PathBuf;

use anyhow::anyhow;
use tombolo_api::rfc3339;
use tombolo_server::backups::{BackupFault, FolderPieces, Repository, RetryTime, ScheduledName};
use tombolo_storage::backup::BackupManifest;

use crate::cli::Restore;
use crate::commands::backups::choice::Wanted;
use crate::commands::backups::source::{self, note_skipped};
use crate::commands::backups::{placement, spaces};
use crate::failure::CliError;
use crate::output::{plain, print_note};

/// A backup with its archive.
pub(super) struct FoundBackup<'a> {
    /// Its name in the repository.
    pub(super) folder: String,
    /// Its directory or URL, as the operator knows it.
    pub(super) location: PathBuf,
    pub(super) manifest: BackupManifest,
    pub(super) pieces: FolderPieces<'a>,
}

impl FoundBackup<'_> {
    /// Returns the latest time that it restores.
    pub(super) fn until_ms(&self) -> u64 {
        self.manifest.until_ms(self.pieces.chain())
    }
}

pub(super) struct Search<'a> {
    pub(super) arguments: &'a Restore,
    pub(super) wanted: Wanted<'a>,
    pub(super) until_ms: u64,
    pub(super) repository: &'a dyn Repository,
    /// The folder of the backup that --from names. The others then only add to it.
    named: Option<String>,
    /// The backups of the wanted cluster and space, oldest first.
    backups: Vec<FoundBackup<'a>>,
}

/// Returns the folder to search, and the name of the backup in it if `wanted` names one.
pub(super) fn locate(wanted: Wanted<'_>) -> Result<(PathBuf, Option<String>), CliError> {
    let from = wanted.from;
    if source::is_missing(from) {
        return Err(no_backups(wanted));
    }
    match source::repository(from, wanted.settings)?.manifest("", RetryTime::Long) {
        Ok(_) => {
            let (root, name) =
                placement::split(from)?.unwrap_or_else(|| (from.to_owned(), String::new()));
            Ok((root, Some(name)))
        }
        Err(BackupFault::Unfinished) => Ok((from.to_owned(), None)),
        Err(fault) => Err(CliError::Repository(anyhow!("cannot use {}: {fault}", from.display()))),
    }
}

fn no_backups(wanted: Wanted<'_>) -> CliError {
    let owner = format!("space {} of this cluster", wanted.space.unwrap_or_default());
    CliError::NoBackups { location: wanted.from.to_owned(), owner }
}

/// Returns `cluster` without the id of a space.
fn plain_cluster(cluster: &str) -> &str {
    cluster.split_once('+').map_or(cluster, |(cluster, _)| cluster)
}

impl<'a> Search<'a> {
    pub(super) fn new(
        arguments: &'a Restore,
        wanted: Wanted<'a>,
        until_ms: u64,
        repository: &'a dyn Repository,
        named: Option<String>,
    ) -> Result<Self, CliError> {
        let mut search =
            Self { arguments, wanted, until_ms, repository, named, backups: Vec::new() };
        let mut has_unreadable = false;
        for folder in search.folders()? {
            match search.read(&folder) {
                Ok(backup) => search.backups.extend(backup),
                Err(BackupFault::Unfinished) => {}
                Err(outage @ BackupFault::Unavailable { .. }) => {
                    let advice = "that backup may be needed, so try again";
                    return Err(CliError::Repository(anyhow!("{outage}; {advice}")));
                }
                // The neighbours of a named backup may be any directories.
                Err(_)
                    if search.is_neighbour(&folder) && ScheduledName::parse(&folder).is_none() => {}
                Err(fault) => {
                    note_skipped(&folder, &fault);
                    has_unreadable = true;
                }
            }
        }
        search.backups.sort_by_key(|backup| backup.manifest.taken_at_ms);
        search.keep_one_cluster()?;
        if search.candidates().next().is_some() {
            Ok(search)
        } else if has_unreadable {
            let from = wanted.from.display();
            Err(CliError::Repository(anyhow!("{from} holds no readable backup")))
        } else {
            Err(no_backups(wanted))
        }
    }

    fn is_neighbour(&self, folder: &str) -> bool {
        self.named.as_ref().is_some_and(|named| named != folder)
    }

    fn folders(&self) -> Result<BTreeSet<String>, CliError> {
        let listed = match self.repository.folders(RetryTime::Long) {
            Ok(folders) => folders,
            Err(error) if self.named.is_some() => {
                print_note(&plain(&format!("warning: cannot look for later backups: {error:#}")));
                Vec::new()
            }
            Err(error) => return Err(CliError::Repository(error)),
        };
        Ok(listed.into_iter().chain(self.named.clone()).collect())
    }

    /// Returns `None` for a backup of another space.
    fn read(&self, folder: &str) -> Result<Option<FoundBackup<'a>>, BackupFault> {
        let manifest = self.repository.manifest(folder, RetryTime::Long)?;
        if self.named.is_none() && !self.is_of_space(folder, &manifest.cluster)? {
            return Ok(None);
        }
        let pieces = FolderPieces::list(self.repository, folder).map_err(|error| {
            let cause = format!("cannot read its archive: {error}");
            if BackupFault::is_outage(&error) {
                BackupFault::Unavailable { cause }
            } else {
                BackupFault::Unreadable { cause }
            }
        })?;
        let from = self.wanted.from;
        let location = match &self.named {
            None => from.join(folder),
            Some(named) if named == folder => from.to_owned(),
            Some(_) => from.with_file_name(folder),
        };
        Ok(Some(FoundBackup { folder: folder.to_owned(), location, manifest, pieces }))
    }

    fn is_of_space(&self, folder: &str, cluster: &str) -> Result<bool, BackupFault> {
        if let Some(wanted) = self.wanted.cluster {
            return Ok(cluster == wanted);
        }
        let Some(name) = self.wanted.space else { return Ok(!spaces::is_space(cluster)) };
        let Some((_, id)) = cluster.split_once('+') else { return Ok(false) };
        // A table or a foreign backup may come from an earlier space of that name.
        let needs_id = self.arguments.table.is_none() && !self.arguments.foreign;
        let stored = self.wanted.settings.and_then(|settings| settings.space);
        if let Some(stored) = stored.filter(|_| needs_id) {
            return Ok(id == stored.id.to_string());
        }
        let placement = self.repository.placement(folder, RetryTime::Long)?;
        Ok(placement.is_none_or(|placement| placement.residency.space == name))
    }

    fn keep_one_cluster(&mut self) -> Result<(), CliError> {
        let Some(cluster) = self.meant_cluster()?.map(str::to_owned) else { return Ok(()) };
        self.backups.retain(|backup| plain_cluster(&backup.manifest.cluster) == cluster);
        Ok(())
    }

    /// Returns `None` if all backups are later than the time.
    fn meant_cluster(&self) -> Result<Option<&str>, CliError> {
        let Wanted { from, settings, running, .. } = self.wanted;
        let early = self.candidates().filter(|it| it.manifest.taken_at_ms <= self.until_ms);
        let clusters: BTreeSet<_> = early.map(|it| plain_cluster(&it.manifest.cluster)).collect();
        let own = settings.map(|settings| settings.cluster.id.as_str()).or(running.id.as_deref());
        let own =
            own.map(plain_cluster).filter(|_| self.named.is_none() && !self.arguments.foreign);
        // A whole restore refuses another cluster's backup later, and says why.
        if own.is_some_and(|own| self.arguments.table.is_some() || clusters.contains(own)) {
            return Ok(own);
        }
        if clusters.len() > 1 {
            let clusters = Vec::from_iter(clusters).join(" and ");
            let advice = if settings.is_none() { ", or pass --config" } else { "" };
            let detail = format!(
                "{} holds backups of the clusters {clusters}; name one backup{advice}",
                from.display()
            );
            return Err(CliError::Usage { detail: plain(&detail) });
        }
        Ok(clusters.first().copied())
    }

    /// Returns the backups that the restore may begin with, oldest first.
    pub(super) fn candidates(&self) -> impl DoubleEndedIterator<Item = &FoundBackup<'a>> {
        self.backups.iter().filter(|backup| !self.is_neighbour(&backup.folder))
    }

    /// Returns the candidates whose range has the time, newest first.
    pub(super) fn covering(&self) -> impl Iterator<Item = &FoundBackup<'a>> {
        let newest_first = self.candidates().rev();
        newest_first.filter(|it| (it.manifest.taken_at_ms..=it.until_ms()).contains(&self.until_ms))
    }

    /// Returns the backups of the cluster and the space of `base`, oldest first.
    pub(super) fn beside<'s>(
        &'s self,
        base: &'s FoundBackup<'_>,
    ) -> impl Iterator<Item = &'s FoundBackup<'s>> {
        let backups: &'s [FoundBackup<'s>] = &self.backups;
        let cluster = &base.manifest.cluster;
        backups.iter().filter(move |backup| backup.manifest.cluster == *cluster)
    }

    /// Returns `base`, and then the later backups of its region that have an archive.
    pub(super) fn series<'s>(
        &'s self,
        base: &'s FoundBackup<'_>,
    ) -> impl Iterator<Item = &'s FoundBackup<'s>> {
        let base: &'s FoundBackup<'s> = base;
        let later = self.beside(base).filter(move |backup| {
            backup.manifest.author.region == base.manifest.author.region
                && backup.manifest.taken_at_ms > base.manifest.taken_at_ms
                && !backup.pieces.chain().is_empty()
        });
        std::iter::once(base).chain(later)
    }
}

/// Returns the times that `backups` restore, with a line break before each range. The oldest must come first.
pub(super) fn describe<'a, 'b: 'a>(backups: impl Iterator<Item = &'a FoundBackup<'b>>) -> String {
    let mut ranges = Vec::<(u64, u64)>::new();
    for backup in backups {
        let from_ms = backup.manifest.taken_at_ms;
        match ranges.last_mut() {
            Some((_, end_ms)) if from_ms <= *end_ms + 1 => *end_ms = backup.until_ms().max(*end_ms),
            _ => ranges.push((from_ms, backup.until_ms())),
        }
    }
    let line = |(from_ms, until_ms): (u64, u64)| {
        if from_ms == until_ms {
            format!("\n  only {}, without an archive", rfc3339(from_ms))
        } else {
            format!("\n  {} to {}", rfc3339(from_ms), rfc3339(until_ms))
        }
    };
    ranges.into_iter().map(line).collect()
}
