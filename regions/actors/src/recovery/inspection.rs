//! An inspection opens a stopped region's directory as a start would, and reads all of it. It changes nothing.

use std::collections::BTreeSet;
use std::sync::Arc;

use tombolo_causality::RegionId;
use tombolo_settings::Settings;
use tombolo_storage::disk::{CopyOnWriteDisk, Disk};
use tombolo_storage::{Identity, PausedLinks, ReauthoredReader, Removal, Store, token_file};

use crate::error::StartError;
use crate::host::data_directory::{check_owner, store_options};

/// The state of an intact data directory.
#[derive(Debug)]
pub struct DirectoryReport {
    /// The region that owns it.
    pub region: RegionId,
    /// True if that region was removed from its cluster.
    pub is_removed: bool,
    /// The peers whose links an operator has paused.
    pub paused: BTreeSet<RegionId>,
    /// The number of quarantined changes.
    pub quarantined: usize,
}

/// Inspects a directory, which must belong to the region of `settings` if they are given. Returns `None` if it
/// has no store, as before the first start or in a witness.
pub fn inspect_directory(
    disk: CopyOnWriteDisk,
    settings: Option<&Settings>,
) -> Result<Option<DirectoryReport>, StartError> {
    let disk: Arc<dyn Disk> = Arc::new(disk);
    let Some(identity) = Identity::read(&*disk)? else {
        return Ok(Store::check_absent(&*disk).map(|()| None)?);
    };
    if let Some(settings) = settings {
        check_owner(&identity, settings)?;
        if settings.is_witness() {
            return Ok(None);
        }
    }
    let region = identity.replica.region;
    let options = store_options(settings.unwrap_or(&Settings::for_region(region, "")))?;
    let view = Store::verify(&disk, &options)?;
    token_file::read(&*disk)?;
    ReauthoredReader::open(&*disk)?;
    Ok(Some(DirectoryReport {
        region,
        is_removed: Removal::read(&*disk)?.is_some(),
        paused: PausedLinks::read(&*disk)?.0,
        quarantined: view.exceptions().iter().count(),
    }))
}
