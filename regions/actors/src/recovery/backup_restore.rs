//! A restore creates a data directory from a backup, before a region starts on it.

use std::path::Path;

use tombolo_storage::Identity;
use tombolo_storage::backup::{self, BackupManifest, RestoreError, RestoreOptions};
use tombolo_topology::Settings;

use crate::error::StartError;
use crate::host::data_directory::{new_incarnation, store_options};

/// The reason why a restore failed.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum RegionRestoreError {
    /// The backup or the destination is unusable.
    #[error(transparent)]
    Restore(#[from] RestoreError),
    /// A prerequisite of startup is missing.
    #[error(transparent)]
    Start(#[from] StartError),
}

/// Restores the backup in `from` to the empty or missing directory `to`, under a new incarnation. Blocks
/// until it is durable.
///
/// The directory belongs to the region of `settings`, or else to the backup's. The flag allows a backup of
/// another region or cluster.
pub fn restore(
    from: &Path,
    to: &Path,
    settings: Option<&Settings>,
    allows_foreign: bool,
) -> Result<(BackupManifest, Identity), RegionRestoreError> {
    let region = settings.map(|settings| {
        let Settings { cluster, region, .. } = settings;
        (cluster.id.as_str().to_owned(), region.name)
    });
    let manifest = BackupManifest::read(from)?;
    let by_default = Settings::for_region(manifest.author.region, to);
    let store = store_options(settings.unwrap_or(&by_default))?;
    let options = RestoreOptions { region, allows_foreign, incarnation: new_incarnation()?, store };
    Ok(backup::restore(from, to, &options)?)
}
