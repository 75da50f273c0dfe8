//! Operators follow the state transfers of this region and of its peers.

use tombolo_causality::RegionId;
use tombolo_replication::state_transfer::TransferProgress;

use super::Region;
use crate::host::clock::ms;

impl Region {
    /// Returns the progress of the state transfer that `region` receives. A peer's is known only while it is
    /// reachable.
    pub fn transfer_progress(&self, region: RegionId) -> Option<TransferProgress> {
        if region == self.name() {
            return self.0.transfer.progress();
        }
        let link = self.0.links.get(&region)?;
        let progress = link.progress().transfer;
        progress.filter(|_| link.is_usable(ms(self.0.settings.replication.silence_max)))
    }

    /// Returns the disk space that the spool of this region's state transfer takes.
    pub fn spool_bytes(&self) -> u64 {
        self.0.transfer.spool_bytes()
    }

    /// Returns the number of copies of a peer's state that this process has begun.
    pub fn state_copies(&self) -> u64 {
        self.0.transfer.copies()
    }
}
