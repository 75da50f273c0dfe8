//! A restore compares its backup's list of spaces with those of the other backups in its folder.

use std::collections::BTreeMap;
use std::io;

use tombolo_storage::backup::{BackupManifest, BackupPlacement};
use tombolo_storage::with_causes;

use super::failure::BucketError;
use super::{BackupFault, Repository, RetryTime, ScheduledName};

/// Reads the placements of the cluster of `restored`, by their folders.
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
                placements.insert(folder, placement);
            }
            Err(outage @ BackupFault::Unavailable { .. }) if !is_older => return Err(outage),
            Err(fault) if name.is_some() => report(&folder, &fault),
            Ok(_) | Err(_) => {}
        }
    }
    Ok(placements)
}

fn listing_fault(error: &anyhow::Error) -> BackupFault {
    let is_refused = error.downcast_ref().is_some_and(BucketError::concerns_object)
        || error.downcast_ref::<io::Error>().is_some_and(|error| !BackupFault::is_outage(error));
    let cause = with_causes(&**error);
    if is_refused { BackupFault::Unreadable { cause } } else { BackupFault::Unavailable { cause } }
}
