//! Startup tolerates a full disk and exhausted file descriptors.
//!
//! A region on a full disk opens if it can read all its data. It refuses writes until it has stored its
//! identity. If it cannot open yet, it retries and answers 503 `starting`, because exiting would not help.

use core::time::Duration;
use std::sync::Arc;

use tokio::time::sleep;
use tombolo_storage::disk::Disk;
use tombolo_storage::{DiskSpace, Identity, SPACE_RETRY_INTERVAL, StorageError, mark_running};

use crate::error::StartError;
use crate::host::Thread;

/// The pause between attempts to open the directory. Each attempt reads the whole journal.
const RETRY_INTERVAL: Duration = Duration::from_secs(2);

/// Repeats `attempt` while it fails on an exhausted resource.
pub(crate) async fn retry_while_exhausted<T>(
    mut attempt: impl AsyncFnMut() -> Result<T, StartError>,
) -> Result<T, StartError> {
    let mut logged = None;
    loop {
        let error = match attempt().await {
            Ok(done) => return Ok(done),
            Err(error) => error,
        };
        let Some(exhausted) = error.exhausted() else { return Err(error) };
        if logged != Some(exhausted) {
            logged = Some(exhausted);
            let reason = &error as &dyn std::error::Error;
            tracing::error!(reason, "{exhausted}; waiting to start");
        }
        sleep(RETRY_INTERVAL).await;
    }
}

/// The identity that a region must store before it writes anything new.
#[derive(Clone, Debug)]
pub(super) struct PendingIdentity {
    pub(super) identity: Identity,
    /// True if the directory is already marked as running.
    pub(super) is_marked: bool,
}

impl PendingIdentity {
    /// Writes the identity. If a resource is exhausted, retries on `thread` and refuses writes until it
    /// succeeds.
    pub(super) fn write(
        self,
        disk: &Arc<dyn Disk>,
        disk_space: &Arc<DiskSpace>,
        thread: &Thread,
    ) -> Result<(), StorageError> {
        let written = self.identity.ensure(&**disk).and_then(|()| self.mark(&**disk));
        let exhausted = match written {
            Ok(()) => return Ok(()),
            Err(error) => error.exhausted().ok_or(error)?,
        };
        let disk = Arc::clone(disk);
        let shortage = disk_space.shortage(exhausted);
        let writing = async move {
            while let Err(error) = self.identity.write(&*disk).and_then(|()| self.mark(&*disk)) {
                if error.exhausted().is_none() {
                    tracing::error!(%error, "cannot write the identity file; refusing writes");
                }
                sleep(SPACE_RETRY_INTERVAL).await;
            }
            drop(shortage);
        };
        thread.run(move || writing);
        Ok(())
    }

    fn mark(&self, disk: &dyn Disk) -> Result<(), StorageError> {
        if self.is_marked { Ok(()) } else { mark_running(disk) }
    }
}
