//! A restore creates a data directory from a backup, before a region starts on it.

use std::path::Path;
use std::sync::Arc;

use tokio::time::timeout;
use tombolo_replication::space::SpaceId;
use tombolo_settings::Settings;
use tombolo_storage::backup::{self, BackupManifest, RestoreError, RestoreOptions};
use tombolo_storage::database::Database;
use tombolo_storage::disk::{Disk, RealDisk};
use tombolo_storage::{Identity, OpenMode, StorageError, Store};

use crate::error::StartError;
use crate::host;
use crate::host::data_directory::{new_incarnation, store_options};
use crate::host::node::{self, Node};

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

/// The treatment of a backup of another region or cluster.
#[derive(Clone, Copy, Debug)]
pub enum ForeignBackup<'a> {
    /// The restore fails.
    Refuse,
    /// It is restored.
    Accept {
        /// The spaces that stay listed in another cluster. Each begins in the restored region alone.
        spaces: &'a [SpaceId],
    },
}

/// Restores the backup in `from` to the empty or missing directory `to`, under a new incarnation. Blocks
/// until it is durable.
///
/// The directory belongs to the region of `settings`, or else to the backup's.
pub fn restore(
    from: &Path,
    to: &Path,
    settings: Option<&Settings>,
    foreign: ForeignBackup<'_>,
) -> Result<(BackupManifest, Identity), RegionRestoreError> {
    let region = settings.map(|settings| {
        let Settings { cluster, region, .. } = settings;
        (cluster.id.as_str().to_owned(), region.name)
    });
    let manifest = BackupManifest::read(from)?;
    let by_default = Settings::for_region(manifest.author.region, to);
    let store = store_options(settings.unwrap_or(&by_default))?;
    let (allows_foreign, spaces) = match foreign {
        ForeignBackup::Refuse => (false, Vec::new()),
        ForeignBackup::Accept { spaces } => (true, spaces.to_vec()),
    };
    let incarnation = new_incarnation()?;
    let options = RestoreOptions { region, allows_foreign, spaces, incarnation, store };
    Ok(backup::restore(from, to, &options)?)
}

/// Works like [`restore`], into a `database` that does not have the region. It unpacks the backup in the empty
/// directory `scratch` first. Runs in an actix system.
pub async fn restore_to_database(
    from: &Path,
    scratch: &Path,
    database: Arc<dyn Database>,
    settings: &Settings,
    foreign: ForeignBackup<'_>,
) -> Result<(BackupManifest, Identity), RegionRestoreError> {
    // Fail before the long work if the database is out of reach.
    database.lease().map_err(|error| StartError::from(StorageError::from(error)))?;
    let open =
        |name| Ok::<Arc<dyn Disk>, RestoreError>(Arc::new(RealDisk::open(scratch.join(name))?));
    let (manifest, identity) = restore(from, &scratch.join("region"), Some(settings), foreign)?;
    let restored = open("region")?;
    let options = store_options(settings)?;
    let node = Node::new(database, open("node")?, settings)?;
    let lease = timeout(3 * settings.storage.lease, node.acquire()).await;
    let lease = lease.map_err(|_| RestoreError::DatabaseInUse)??;
    let held = Arc::clone(&lease);
    let load = move || backup::load(&restored, &manifest, &held, &options).map(|()| manifest);
    let loaded = host::blocking(load).await;
    node::release(lease).await;
    match loaded.map_err(|_| StartError::Thread)? {
        // No data directory is at fault.
        Err(RestoreError::Storage(error)) => Err(StartError::from(error).into()),
        loaded => Ok((loaded?, identity)),
    }
}

/// Opens a verified copy of the backup in `from`, made in the empty directory `scratch`. Opening a state
/// file writes to it, so the backup itself is never opened.
pub fn open_backup(from: &Path, scratch: &Path) -> Result<Store, RegionRestoreError> {
    let mut settings = Settings::for_region(BackupManifest::read(from)?.author.region, scratch);
    // The copy takes no writes, so it needs only the smallest journal.
    settings.journal.segment_bytes = 128 << 10;
    restore(from, scratch, Some(&settings), ForeignBackup::Accept { spaces: &[] })?;
    let options = store_options(&settings)?;
    let disk: Arc<dyn Disk> = Arc::new(RealDisk::open(scratch).map_err(RestoreError::from)?);
    Ok(Store::open(&disk, OpenMode::Existing, &options).map_err(RestoreError::from)?)
}
