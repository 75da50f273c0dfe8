//! The recipient and its replay share the spool through this handle, which keeps file access off their thread.

use std::sync::Arc;

use parking_lot::Mutex;
use tombolo_storage::disk::Disk;
use tombolo_storage::{DiskSpace, Spool};

use super::recipient::Stopped;
use crate::host;
use crate::status::transfer_status::TransferStatus;

/// The place and the limits of a region's spool.
#[derive(Debug)]
pub(crate) struct SpoolOptions {
    /// This machine's data directory, also if the state is in a database.
    pub(crate) directory: Arc<dyn Disk>,
    /// The space of the journal and the state, if they share that directory.
    pub(crate) disk_space: Option<Arc<DiskSpace>>,
    pub(crate) bytes_max: u64,
    /// The size of the changes that a replay has in memory.
    pub(crate) window_bytes: usize,
}

/// The spool of one attempt. Cloning shares it.
#[derive(Clone)]
pub(super) struct SharedSpool {
    spool: Arc<Mutex<Spool>>,
    status: Arc<TransferStatus>,
}

impl SharedSpool {
    pub(super) fn new(options: &SpoolOptions, status: &Arc<TransferStatus>) -> Self {
        let spool = Spool::new(Arc::clone(&options.directory), options.bytes_max);
        Self { spool: Arc::new(spool.into()), status: Arc::clone(status) }
    }

    /// Runs `work` on a blocking thread, and reports the spool's new size.
    pub(super) async fn with<T: Send + 'static>(
        &self,
        work: impl FnOnce(&mut Spool) -> T + Send + 'static,
    ) -> Result<T, Stopped> {
        let Self { spool, status } = self.clone();
        let done = host::blocking(move || {
            let mut spool = spool.lock();
            let output = work(&mut spool);
            status.set_spool_bytes(spool.bytes());
            output
        });
        done.await.map_err(|_| Stopped)
    }
}
