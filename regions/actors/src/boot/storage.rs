//! A region's storage is its data directory, or a database whose lease this node holds.

use std::sync::Arc;

use tombolo_settings::Settings;
use tombolo_storage::disk::{Disk, RealDisk};
use tombolo_storage::{Candidate, Lease, MetadataDisk, StorageError};

use super::retry_while_exhausted;
use crate::error::StartError;
use crate::host::reads::in_background;
use crate::recovery::forks::finish_swap;

/// The place of a region's data.
#[derive(Debug)]
pub struct Storage {
    /// The place of the small files.
    pub(super) disk: Arc<dyn Disk>,
    /// This machine's data directory, where an operator leaves tokens.
    pub(super) directory: Arc<dyn Disk>,
    pub(super) lease: Option<Arc<Lease>>,
}

impl Storage {
    /// Opens and locks the region's data directory.
    pub async fn in_directory(settings: &Settings) -> Result<Self, StartError> {
        let disk = retry_while_exhausted(async || Ok(RealDisk::open(&settings.region.data_dir)?));
        let disk = disk.await?;
        Candidate::refuse_directory(&disk)?;
        finish_swap(&settings.region.data_dir, &disk)?;
        Ok(Self::local(Arc::new(disk)))
    }

    /// Keeps everything on `disk`.
    pub fn local(disk: Arc<dyn Disk>) -> Self {
        Self { directory: Arc::clone(&disk), disk, lease: None }
    }

    /// Opens the database of `lease`.
    pub async fn leased(lease: Arc<Lease>) -> Result<Self, StorageError> {
        in_background(|| {
            Ok(Self {
                disk: Arc::new(MetadataDisk::open(&lease)?),
                directory: Arc::clone(lease.directory()),
                lease: Some(lease),
            })
        })
        .await
    }
}
