//! A restore refuses a backup if another one in its folder shows that a space's regions have changed since.
//!
//! The restored list of spaces would send data back to a region that has left. A backup that lacks a newer space is
//! refused too: tables may have moved into that space, and the restore would return them to all regions.
//!
//! The check sees only that folder, and `backup.directory` if the folder lies below it. It asks no region, because all
//! of them may be lost.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use anyhow::anyhow;
use tombolo_causality::RegionId;
use tombolo_replication::space::{Residency, SpaceName};
use tombolo_server::backups::{BackupFault, read_placements};
use tombolo_settings::Settings;
use tombolo_storage::backup::BackupPlacement;

use super::choice::ChosenBackup;
use super::source;
use super::spaces::is_space;
use crate::cli::Restore;
use crate::failure::CliError;
use crate::output::{plain, print_note};

/// Checks `backup` against the other backups of its history. It writes nothing.
pub(super) fn check(
    backup: &ChosenBackup,
    arguments: &Restore,
    settings: Option<&Settings>,
) -> Result<(), CliError> {
    if arguments.old_placement || arguments.table.is_some() {
        return Ok(());
    }
    // Another cluster takes neither the backup's list nor its members.
    if settings.is_some_and(|settings| settings.cluster.id.as_str() != backup.manifest.cluster) {
        return Ok(());
    }
    let Some((parent, folder)) = split(&backup.location)? else { return Ok(()) };
    check_in(&parent, Some(&folder), backup, settings)?;
    // A backup may be named `2030/monday`, while the schedule writes the newer lists to the top.
    let top = settings.and_then(|settings| settings.backup.directory.path()?.canonicalize().ok());
    match top.filter(|top| parent != *top && parent.starts_with(top)) {
        Some(top) => check_in(&top, None, backup, settings),
        None => Ok(()),
    }
}

/// Compares the backup with those in `parent`. If it is one of them, `folder` is its name.
fn check_in(
    parent: &Path,
    folder: Option<&str>,
    backup: &ChosenBackup,
    settings: Option<&Settings>,
) -> Result<(), CliError> {
    let ChosenBackup { location, manifest, catalog, .. } = backup;
    // The data of `default` has its list, with the changes that a replay has added.
    let stored =
        (!is_space(&manifest.cluster)).then(|| BackupPlacement::of_default(manifest, catalog));
    let repository = source::repository(parent, settings)?;
    let placements = match read_placements(&*repository, manifest, &note_unknown) {
        Ok(placements) => placements,
        Err(BackupFault::Unreadable { cause }) => {
            if stored.is_none_or(|own| !own.residency.spaces.is_empty()) {
                print_note(&plain(&format!(
                    "warning: cannot look for a newer list of spaces: {cause}; \
                     check `tombolo spaces` after the start"
                )));
            }
            return Ok(());
        }
        Err(outage) => {
            let advice =
                "a newer list of spaces may be hidden, so try again, or pass --old-placement";
            return Err(CliError::Repository(anyhow!("{outage}; {advice}")));
        }
    };
    let own = stored.or_else(|| placements.get(folder?).cloned());
    let others: Vec<_> = placements.into_values().collect();
    match own.as_ref().and_then(|own| Some((own, own.successor(&others)?))) {
        Some((own, newer)) => compare(location, &own.residency, newer),
        None => Ok(()),
    }
}

/// Returns the folder that holds the backup, and the backup's name there. The top of a bucket has none.
pub(super) fn split(from: &Path) -> Result<Option<(PathBuf, String)>, CliError> {
    if let Some(url) = from.to_str().filter(|text| text.contains("://")) {
        let parts = url.trim_end_matches('/').rsplit_once('/');
        let parts = parts.filter(|(parent, _)| parent.contains("://"));
        return Ok(parts.map(|(parent, name)| (parent.into(), name.to_owned())));
    }
    let path = from
        .canonicalize()
        .map_err(|source| CliError::Input { what: from.display().to_string(), source })?;
    let parts = path.parent().zip(path.file_name());
    Ok(parts.map(|(parent, name)| (parent.to_owned(), name.to_string_lossy().into_owned())))
}

pub(super) fn note_unknown(folder: &str, fault: &BackupFault) {
    print_note(&plain(&format!("warning: the list of spaces in {folder} is unknown: {fault}")));
}

pub(super) fn compare(
    from: &Path,
    own: &Residency,
    newer: &BackupPlacement,
) -> Result<(), CliError> {
    let change = |name| {
        let before = regions(own, name);
        let after = regions(&newer.residency, name);
        format!("space {name} was {before}, and is now {after}")
    };
    let changes: Vec<_> = own.moved_in(&newer.residency).into_iter().map(change).collect();
    if !changes.is_empty() {
        return Err(CliError::OldPlacement {
            from: from.to_owned(),
            region: newer.author.region.to_string(),
            taken_at: tombolo_api::rfc3339(newer.taken_at_ms),
            changes,
        });
    }
    for space in own.spaces.iter().filter(|space| !space.refuses_outside) {
        let name = space.name;
        if own.space.is_default()
            && newer.residency.named(name).is_some_and(|it| it.refuses_outside)
        {
            print_note(&format!(
                "warning: outsiders relay the space {name} in this backup, but refuse it in a newer one; \
                 run `tombolo spaces alter {name} --outside refuse` after the start"
            ));
        }
    }
    Ok(())
}

fn regions(list: &Residency, name: SpaceName) -> String {
    let names = |regions: &BTreeSet<RegionId>| {
        regions.iter().map(RegionId::as_str).collect::<Vec<_>>().join(",")
    };
    match list.named(name) {
        None => "absent".to_owned(),
        Some(space) if space.leaving.is_empty() => format!("in {}", names(&space.regions)),
        Some(space) => {
            format!("in {} with {} leaving", names(&space.regions), names(&space.leaving))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_folder_of_a_backup_in_a_bucket_is_its_prefix() {
        let parts = |url: &str| split(Path::new(url)).unwrap();
        assert_eq!(parts("s3://b/shop/monday/"), Some(("s3://b/shop".into(), "monday".into())));
        assert_eq!(parts("s3://b/monday"), Some(("s3://b".into(), "monday".into())));
        assert_eq!(parts("s3://b/"), None);
    }
}
