//! Pauses are stored before they take effect, so an acknowledged pause survives a restart.

use tombolo_storage::disk::Disk;
use tombolo_storage::{PausedLinks, StorageError};

use super::{Link, Links};

impl Links {
    /// Pauses or resumes `link` durably. A removed link leaves the file.
    pub(crate) fn store_pause(
        &self,
        link: &Link,
        paused: bool,
        disk: &dyn Disk,
    ) -> Result<(), StorageError> {
        let _file = self.pause_file.lock();
        let links = self.all().into_iter();
        let links = links.filter(|it| if it.peer == link.peer { paused } else { it.is_paused() });
        PausedLinks(links.map(|it| it.peer).collect()).write(disk)?;
        link.set_paused(paused);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use tombolo_causality::RegionId;
    use tombolo_storage::disk::RealDisk;

    use super::*;

    #[test]
    fn concurrent_pauses_are_all_stored() {
        let directory = tempfile::tempdir().unwrap();
        let disk = RealDisk::open(directory.path()).unwrap();
        let [own, peers @ ..] = ["a", "b", "c", "d", "e"].map(|name| RegionId::new(name).unwrap());
        let links = Links::plain(own);
        let added = peers.map(|peer| links.add(peer, (peer.to_string(), 1), None, false));
        std::thread::scope(|scope| {
            for link in &added {
                scope.spawn(|| links.store_pause(link, true, &disk).unwrap());
            }
        });
        assert_eq!(PausedLinks::read(&disk).unwrap(), PausedLinks(peers.into()));
    }
}
