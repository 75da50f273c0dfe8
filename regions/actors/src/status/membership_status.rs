//! The membership status records whether this region is still a member.
//!
//! A region learns of its removal by applying it, or from a member's refusal if it was away. The directory
//! stores this for good and stays readable. To rejoin, the region needs an empty directory.

use std::sync::{Arc, OnceLock};

use tombolo_causality::RegionId;
use tombolo_storage::Removal;
use tombolo_storage::disk::Disk;

use crate::status::membership_view::MembershipView;

#[derive(Debug)]
pub(crate) struct MembershipStatus {
    own: RegionId,
    disk: Arc<dyn Disk>,
    membership: Arc<MembershipView>,
    reported_by: OnceLock<RegionId>,
}

impl MembershipStatus {
    /// Restores the status of the last run.
    pub(crate) fn new(
        own: RegionId,
        disk: Arc<dyn Disk>,
        membership: Arc<MembershipView>,
        removal: Option<Removal>,
    ) -> Self {
        let reported_by = removal.map_or_else(OnceLock::new, |removal| removal.told_by.into());
        Self { own, disk, membership, reported_by }
    }

    pub(crate) fn is_reported_removed(&self) -> bool {
        self.reported_by.get().is_some()
    }

    pub(crate) fn is_member(&self) -> bool {
        !self.is_reported_removed() && self.membership.members().contains(self.own)
    }

    /// Records a member's report that this region was removed.
    pub(crate) fn record_removal(&self, told_by: RegionId) {
        if self.is_reported_removed() {
            return;
        }
        tracing::error!(
            %told_by,
            "this region was removed from the cluster and refuses writes; to rejoin, keep this data \
             directory and start on an empty one"
        );
        let removal = Removal { told_by };
        if let Err(error) = removal.write(&*self.disk) {
            // The next connection reports it again.
            tracing::warn!(%error, "cannot save the notice of this region's removal");
        }
        self.reported_by.get_or_init(|| told_by);
    }
}
