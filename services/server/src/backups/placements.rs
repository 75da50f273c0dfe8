//! A restore compares its backup's list of spaces with those of the other backups in its folder.

use std::collections::BTreeMap;
use std::io;

use tombolo_storage::backup::{BackupManifest, BackupPlacement};
use tombolo_storage::with_causes;

use super::failure::BucketError;
use super::{BackupFault, Repository, RetryTime, ScheduledName};

/// Reads the placements of the cluster and the history of `restored`, by their folders.
///
/// `report` gets each scheduled backup of that cluster whose placement cannot be read. Other folders may hold anything.
///
/// # Errors
/// [`BackupFault::Unreadable`] if the repository forbids a listing, and [`BackupFault::Unavailable`] if an outage
/// may hide a newer list.
pub fn read_placements(
    repository: &dyn Repository,
    restored: &BackupManifest,
    report: &dyn Fn(&str, &BackupFault),
) -> Result<BTreeMap<String, BackupPlacement>, BackupFault> {
    let mut placements = BTreeMap::new();
    for folder in repository.folders(RetryTime::Long).map_err(|error| listing_fault(&error))? {
        let name = ScheduledName::parse(&folder);
        if name.is_some_and(|name| name.cluster != restored.cluster) {
            continue;
        }
        let is_older = name.is_some_and(|name| name.is_before(restored.taken_at_ms));
        let time = if is_older { RetryTime::Brief } else { RetryTime::Long };
        match repository.placement(&folder, time) {
            Ok(Some(placement)) if placement.cluster == restored.cluster => {
                if !is_unrelated(repository, &folder, &placement, restored) {
                    placements.insert(folder, placement);
                }
            }
            Err(outage @ BackupFault::Unavailable { .. }) if !is_older => return Err(outage),
            Err(fault) if name.is_some() => report(&folder, &fault),
            Ok(_) | Err(_) => {}
        }
    }
    Ok(placements)
}

/// Returns true if the backup in `folder` is known to be of another history, as after a start on an empty volume.
fn is_unrelated(
    repository: &dyn Repository,
    folder: &str,
    placement: &BackupPlacement,
    restored: &BackupManifest,
) -> bool {
    let own = restored.lineage();
    // Nothing shows the descendants of a backup without changes.
    if restored.vector.is_empty() || own.contains(placement.author) {
        return false;
    }
    let manifest = repository.manifest(folder, RetryTime::Brief);
    manifest.is_ok_and(|other| !own.is_related_to(&other.lineage()))
}

fn listing_fault(error: &anyhow::Error) -> BackupFault {
    let is_refused = error.downcast_ref().is_some_and(BucketError::concerns_object)
        || error.downcast_ref::<io::Error>().is_some_and(|error| !BackupFault::is_outage(error));
    let cause = with_causes(&**error);
    if is_refused { BackupFault::Unreadable { cause } } else { BackupFault::Unavailable { cause } }
}
