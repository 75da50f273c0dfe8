//! A restore takes the data back in time, but not the decisions since then on members and residency.
//!
//! Only the backups in the folder tell of those decisions, because all regions may be lost.

use std::collections::BTreeSet;

use anyhow::anyhow;
use tombolo_replication::Catalog;
use tombolo_server::backups::{BackupFault, RetryTime};

use crate::commands::backups::choice::{AttemptError, ChosenBackup};
use crate::commands::backups::placement;
use crate::commands::backups::search::{FoundBackup, Search};
use crate::failure::CliError;
use crate::output::{plain, print_note};

/// Refuses a cluster that has had another member at the wanted time or since. That member would send the later
/// changes back. Without the `result` of the replay, it finds only the members that were certainly there.
pub(super) fn check_alone(
    search: &Search<'_>,
    base: &FoundBackup<'_>,
    until_ms: u64,
    result: Option<&ChosenBackup>,
) -> Result<(), AttemptError> {
    let since = || search.beside(base).filter(|backup| backup.end_ms >= until_ms);
    let mut regions: BTreeSet<_> = since().map(|backup| backup.manifest.author.region).collect();
    let members = result.and_then(|result| result.catalog.members());
    regions.extend(members.iter().flat_map(|members| members.listed()).map(|it| it.region));
    let removed = members.iter().flat_map(|members| members.removed());
    let removed: BTreeSet<_> = removed.map(|it| it.region).collect();
    for backup in search.series(base) {
        // An archive remembers a member that was removed before the time.
        for (member, heard_ms) in backup.archived().last_state()?.heard_ms {
            let has_stayed = result.is_some() && !removed.contains(&member);
            if has_stayed || heard_ms.max(backup.manifest.taken_at_ms) >= until_ms {
                regions.insert(member);
            }
        }
    }
    if let Some(result) = result {
        let later = since().flat_map(|backup| backup.manifest.vector.dots());
        let lacked = later.filter(|dot| !result.manifest.vector.contains(dot));
        regions.extend(lacked.map(|dot| dot.replica.region));
    }
    regions.remove(&base.manifest.author.region);
    if regions.is_empty() {
        return Ok(());
    }
    let cluster = plain(&base.manifest.cluster);
    let members = regions.iter().map(ToString::to_string).collect();
    Err(CliError::NeedsNewCluster { cluster, members }.into())
}

/// Refuses to return a space of `catalog` to a region that has left it since, and names those that were dropped.
pub(super) fn check_spaces(
    search: &Search<'_>,
    base: &FoundBackup<'_>,
    until_ms: u64,
    catalog: &Catalog,
) -> Result<(), CliError> {
    let spaces = catalog.spaces();
    let settings = search.wanted.settings.filter(|_| spaces.live().next().is_some());
    let Some(region) = settings.map(|settings| settings.region.name) else { return Ok(()) };
    let mut lists = Vec::new();
    for backup in search.beside(base).filter(|backup| backup.end_ms >= until_ms) {
        match search.repository.placement(&backup.folder, RetryTime::Long) {
            Ok(placement) => lists.extend(placement.map(|placement| placement.residency)),
            Err(outage @ BackupFault::Unavailable { .. }) => {
                let advice = "a newer list of spaces may be hidden, so try again";
                return Err(CliError::Repository(anyhow!("{outage}; {advice}")));
            }
            Err(fault) => placement::note_unknown(&backup.folder, &fault),
        }
    }
    lists.retain(|list| list.version >= spaces.version);
    lists.sort_by_key(|list| list.version);
    for space in spaces.live() {
        let id = space.id.to_string();
        let newest = lists.iter().flat_map(|list| &list.spaces).rfind(|it| it.id == id);
        let has_left = newest.is_some_and(|newest| !newest.regions.contains(&region));
        if has_left && space.is_run_by(region) && !search.arguments.old_placement {
            return Err(CliError::LeftSpace { region, space: space.name });
        }
        if lists.last().is_some_and(|list| list.spaces.iter().all(|it| it.id != id)) {
            print_note(&format!(
                "warning: the space {} was dropped after that time; it returns if a backup of it is left",
                space.name
            ));
        }
    }
    Ok(())
}
