//! A restore creates a data directory from a backup, before a region starts on it.

use std::path::Path;

use tombolo_storage::Identity;
use tombolo_storage::backup::{self, Manifest, RestoreError, Restoring};
use tombolo_topology::Settings;

use crate::data_directory::{mint, store_options};
use crate::error::StartError;

/// The reason why a restore failed.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum NotRestored {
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
    takes_foreign: bool,
) -> Result<(Manifest, Identity), NotRestored> {
    let region = settings.map(|settings| {
        let Settings { cluster, region, .. } = settings;
        (cluster.id.as_str().to_owned(), region.name)
    });
    let manifest = Manifest::read(from)?;
    let by_default = Settings::for_region(manifest.author.region, to);
    let store = store_options(settings.unwrap_or(&by_default))?;
    let restoring = Restoring { region, takes_foreign, incarnation: mint()?, store };
    Ok(backup::restore(from, to, &restoring)?)
}
