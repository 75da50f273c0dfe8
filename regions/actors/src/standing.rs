//! The membership status records whether this region is still a member.
//!
//! A region learns of its removal by applying it, or from a member's refusal if it was away. The directory
//! stores this for good and stays readable. To rejoin, the region needs an empty directory.

use std::sync::{Arc, OnceLock};

use tombolo_causality::RegionId;
use tombolo_storage::disk::Disk;
use tombolo_storage::{Removal, StorageError};

use crate::roster::Roster;

/// This region's own membership.
#[derive(Debug)]
pub(crate) struct Standing {
    own: RegionId,
    disk: Arc<dyn Disk>,
    roster: Arc<Roster>,
    told_by: OnceLock<RegionId>,
}

impl Standing {
    /// Restores the status of the last run.
    pub(crate) fn new(
        own: RegionId,
        disk: Arc<dyn Disk>,
        roster: Arc<Roster>,
        removal: Option<Removal>,
    ) -> Self {
        let told_by = removal.map_or_else(OnceLock::new, |removal| removal.told_by.into());
        Self { own, disk, roster, told_by }
    }

    /// Returns true if a member has reported this region's removal.
    pub(crate) fn is_told(&self) -> bool {
        self.told_by.get().is_some()
    }

    pub(crate) fn is_member(&self) -> bool {
        !self.is_told() && self.roster.members().contains(self.own)
    }

    /// Records a member's report that this region was removed.
    pub(crate) fn tell(&self, told_by: RegionId) {
        if self.is_told() {
            return;
        }
        tracing::error!(
            %told_by,
            "this region was removed from the cluster, or was and was added again: it takes no \
             writes; to take part again it begins in a new data directory, and this one is kept"
        );
        if let Err(error) = self.remember(told_by) {
            // The next connection reports it again.
            tracing::warn!(%error, "that it was removed could not be remembered");
        }
        self.told_by.get_or_init(|| told_by);
    }

    fn remember(&self, told_by: RegionId) -> Result<(), StorageError> {
        Removal { told_by }.write(&*self.disk)
    }
}
