//! A region's storage is its data directory, or a database whose lease this node holds.

use std::sync::Arc;

use tombolo_storage::disk::Disk;
use tombolo_storage::{Lease, RecordDisk, StorageError};

use crate::host::reads::in_background;

#[derive(Debug)]
pub(crate) struct Storage {
    /// The place of the small files.
    pub(super) disk: Arc<dyn Disk>,
    /// This machine's data directory, where an operator leaves tokens.
    pub(super) directory: Arc<dyn Disk>,
    pub(super) lease: Option<Arc<Lease>>,
}

impl Storage {
    pub(crate) fn local(disk: Arc<dyn Disk>) -> Self {
        Self { directory: Arc::clone(&disk), disk, lease: None }
    }

    pub(crate) async fn leased(lease: Arc<Lease>) -> Result<Self, StorageError> {
        in_background(|| {
            Ok(Self {
                disk: Arc::new(RecordDisk::open(&lease)?),
                directory: Arc::clone(lease.directory()),
                lease: Some(lease),
            })
        })
        .await
    }
}
