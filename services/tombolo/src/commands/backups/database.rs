//! Restores a region into the database of its settings. The backup is unpacked below the data directory.

use std::fs;
use std::path::Path;
use std::sync::Arc;

use tempfile::TempDir;
use tombolo_postgres::Postgres;
use tombolo_region::{RegionRestoreError, StartError, restore_to_database};
use tombolo_settings::Settings;
use tombolo_storage::backup::{BackupManifest, RestoreError};
use tombolo_storage::{Identity, StorageError};

pub(super) fn restore(
    from: &Path,
    settings: &Settings,
    allows_foreign: bool,
) -> Result<(BackupManifest, Identity), RegionRestoreError> {
    // A wrong path must leave no schema, which would be in the way of pg_restore.
    BackupManifest::read(from)?;
    let database = Postgres::open_or_create(settings)
        .map_err(|error| StartError::from(StorageError::from(error)))?;
    let directory = &settings.region.data_dir;
    let scratch =
        fs::create_dir_all(directory).and_then(|()| TempDir::with_prefix_in("restore-", directory));
    let scratch = scratch.map_err(|error| RestoreError::from(StorageError::Disk(error)))?;
    actix::System::new().block_on(restore_to_database(
        from,
        scratch.path(),
        Arc::new(database),
        settings,
        allows_foreign,
    ))
}
