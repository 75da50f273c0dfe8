//! The run marker distinguishes a machine outage from a killed process.
//!
//! A killed process loses no written data, so its successor can start at once. After a power cut, data
//! survives only if the disk honoured its syncs, so the state needs an integrity check. The marker holds the
//! boot id under which the region ran, and a clean shutdown removes it.
//!
//! On a full disk a region starts without the marker and writes nothing new until it can [mark](mark_running)
//! the directory.

use std::io;
use std::sync::Arc;

use crate::StorageError;
use crate::disk::Disk;
use crate::disk::exhausted::is_full;
use crate::metadata::small_file;

const MARKER: &str = "running";

/// Returns true if the machine may have rebooted without a clean shutdown of the region. Stays true until a
/// region runs again.
pub(crate) fn has_occurred(disk: &dyn Disk) -> io::Result<bool> {
    let before = small_file::read(disk, MARKER)?;
    let now = disk.boot_id();
    Ok(before.is_some_and(|before| now.as_deref() != str::from_utf8(&before).ok()))
}

/// Writes the run marker; durable at return.
pub fn mark_running(disk: &dyn Disk) -> Result<(), StorageError> {
    small_file::replace(disk, MARKER, &marker_content(disk)).map_err(StorageError::Disk)
}

fn marker_content(disk: &dyn Disk) -> Vec<u8> {
    disk.boot_id().unwrap_or_default().into_bytes()
}

/// The marker of a running region. Dropping this value leaves the file in place.
#[derive(Clone, Debug)]
pub(crate) struct RunMarker {
    disk: Arc<dyn Disk>,
    is_marked: bool,
}

impl RunMarker {
    /// Marks the directory. Call it after the integrity check, so that an interrupted check is repeated.
    pub(crate) fn create(disk: &Arc<dyn Disk>) -> io::Result<Self> {
        let is_marked = match small_file::ensure(&**disk, MARKER, &marker_content(&**disk)) {
            Ok(()) => true,
            Err(error) if is_full(&error) => false,
            Err(error) => return Err(error),
        };
        Ok(Self { disk: Arc::clone(disk), is_marked })
    }

    /// Returns false if the disk was too full for the marker.
    pub(crate) fn is_marked(&self) -> bool {
        self.is_marked
    }

    /// Removes the marker after the state has closed cleanly.
    pub(crate) fn clear(self) {
        if let Err(error) = small_file::remove(&*self.disk, MARKER) {
            tracing::debug!(%error, "cannot record a clean stop; the next start checks the state");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::RealDisk;

    #[test]
    fn a_power_cut_is_an_outage_and_a_kill_is_not() {
        let folder = tempfile::tempdir().unwrap();
        let disk: Arc<dyn Disk> = Arc::new(RealDisk::open(folder.path()).unwrap());
        let had_outage = || has_occurred(&*disk).unwrap();
        assert!(!had_outage(), "nobody ran there before");
        drop(RunMarker::create(&disk).unwrap());
        assert!(!had_outage(), "it was killed");
        small_file::replace(&*disk, MARKER, b"another start of the machine").unwrap();
        assert!(had_outage());
        assert!(had_outage(), "who was killed while it looked looks again");
        RunMarker::create(&disk).unwrap().clear();
        assert!(!had_outage(), "it has stopped in good order");
    }
}
