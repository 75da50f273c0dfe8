//! The membership status records whether this region is still a member.
//!
//! A region learns of its removal by applying it, or from a member's refusal if it was away. The directory
//! stores this for good and stays readable. To rejoin, the region needs an empty directory.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use tombolo_causality::{RegionId, ReplicaId};
use tombolo_storage::Removal;
use tombolo_storage::disk::Disk;

use crate::status::loss_status::LossStatus;
use crate::status::membership_view::MembershipView;

#[derive(Debug)]
pub(crate) struct MembershipStatus {
    own: RegionId,
    disk: Arc<dyn Disk>,
    membership: Arc<MembershipView>,
    reported_by: OnceLock<RegionId>,
    has_stopped_writes: AtomicBool,
    yields_lead: AtomicBool,
    pub(crate) losses: Arc<LossStatus>,
}

impl MembershipStatus {
    /// Restores the status of the last run.
    pub(crate) fn new(
        own: ReplicaId,
        disk: Arc<dyn Disk>,
        membership: Arc<MembershipView>,
        removal: Option<Removal>,
    ) -> Self {
        let reported_by = removal.map_or_else(OnceLock::new, |removal| removal.told_by.into());
        Self {
            own: own.region,
            losses: Arc::new(LossStatus::new(own, Arc::clone(&disk))),
            disk,
            membership,
            reported_by,
            has_stopped_writes: false.into(),
            yields_lead: false.into(),
        }
    }

    pub(crate) fn is_reported_removed(&self) -> bool {
        self.reported_by.get().is_some()
    }

    pub(crate) fn is_member(&self) -> bool {
        !self.is_reported_removed() && self.membership.members().contains(self.own)
    }

    /// Makes the leader refuse all further writes to items, because the region leaves its space.
    pub(crate) fn stop_writes(&self) {
        self.has_stopped_writes.store(true, Ordering::Release);
    }

    pub(crate) fn resume_writes(&self) {
        self.has_stopped_writes.store(false, Ordering::Release);
    }

    pub(crate) fn has_stopped_writes(&self) -> bool {
        self.has_stopped_writes.load(Ordering::Acquire)
    }

    pub(crate) fn set_yields_lead(&self, yields: bool) {
        self.yields_lead.store(yields, Ordering::Relaxed);
    }

    /// Returns true if another member should lead the agreement. A removed leader may first have to give one a vote.
    pub(crate) fn yields_lead(&self) -> bool {
        self.yields_lead.load(Ordering::Relaxed) && self.is_member()
    }

    /// Records a member's report that this region was removed.
    pub(crate) fn record_removal(&self, told_by: RegionId) {
        if self.is_reported_removed() {
            return;
        }
        if !self.has_stopped_writes() {
            tracing::error!(
                %told_by,
                "this region was removed from the cluster and refuses writes; to rejoin, keep this data \
                 directory and start on an empty one"
            );
        }
        let removal = Removal { told_by };
        if let Err(error) = removal.write(&*self.disk) {
            // The next connection reports it again.
            tracing::warn!(%error, "cannot save the notice of this region's removal");
        }
        self.reported_by.get_or_init(|| told_by);
    }
}
