//! A region knows whether it can take writes, and why not.
//!
//! Deliberately absent: test writes. A hanging disk shows only once a commit waits for it.

use core::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use core::time::Duration;
use std::sync::Arc;

use arc_swap::ArcSwap;
use tombolo_storage::database::DatabaseError;
use tombolo_storage::{DiskSpace, Exhausted, Lease, View};

use crate::error::Impairment;
use crate::host::busy_time::BusyTime;
use crate::host::clock::{monotonic_ms, ms};
use crate::status::outage_limit::OutageLimit;
use crate::status::refusals::Refusals;

/// The mark of a journal that commits nothing at present.
const IDLE: u64 = u64::MAX;

#[derive(Debug)]
pub(crate) struct RegionHealth {
    disk_space: Arc<DiskSpace>,
    views: Arc<ArcSwap<View>>,
    /// The lease, if the storage is a database.
    pub(crate) lease: Option<Arc<Lease>>,
    stall_ms: u64,
    /// The start of the running commit, in monotonic ms.
    committing_since_ms: AtomicU64,
    is_stopping: AtomicBool,
    has_given_up_lead: AtomicBool,
    pub(crate) refusals: Refusals,
    pub(crate) outage_limit: OutageLimit,
    pub(crate) leader_time: Arc<BusyTime>,
    pub(crate) materializer_time: Arc<BusyTime>,
}

impl RegionHealth {
    pub(crate) fn new(
        disk_space: &Arc<DiskSpace>,
        views: &Arc<ArcSwap<View>>,
        lease: Option<Arc<Lease>>,
        stall: Duration,
        refusals: Refusals,
        outage_limit: OutageLimit,
    ) -> Self {
        let disk_space = Arc::clone(disk_space);
        let stall_ms = ms(stall);
        Self {
            disk_space,
            views: Arc::clone(views),
            stall_ms,
            lease,
            committing_since_ms: IDLE.into(),
            is_stopping: false.into(),
            has_given_up_lead: false.into(),
            refusals,
            outage_limit,
            leader_time: Arc::default(),
            materializer_time: Arc::default(),
        }
    }

    /// Fails if another node may have taken over.
    pub(crate) fn check_lease(&self) -> Result<(), DatabaseError> {
        self.lease.as_deref().map_or(Ok(()), Lease::check)
    }

    pub(crate) fn begin_commit(&self) {
        self.committing_since_ms.fetch_min(monotonic_ms(), Ordering::Relaxed);
    }

    pub(crate) fn end_commit(&self) {
        self.committing_since_ms.store(IDLE, Ordering::Relaxed);
    }

    pub(crate) fn begin_stop(&self) {
        self.is_stopping.store(true, Ordering::Relaxed);
    }

    /// The last step of a stop: the region no longer wants to lead the agreement.
    pub(crate) fn give_up_lead(&self) {
        self.has_given_up_lead.store(true, Ordering::Relaxed);
    }

    pub(crate) fn has_given_up_lead(&self) -> bool {
        self.has_given_up_lead.load(Ordering::Relaxed)
    }

    pub(crate) fn is_stalled(&self) -> bool {
        let since_ms = self.committing_since_ms.load(Ordering::Relaxed);
        monotonic_ms().saturating_sub(since_ms) > self.stall_ms || self.check_lease().is_err()
    }

    /// Returns true while the storage hangs, or lacks space or file descriptors.
    pub(crate) fn is_storage_impaired(&self) -> bool {
        self.is_stalled() || self.disk_space.exhausted().is_some()
    }

    /// Returns true if a failover has [voided](tombolo_replication::tentative::CommittedWrites) writes that the region
    /// had committed. That never ends, so a check after a read covers the view of that read.
    pub(crate) fn is_voided(&self) -> bool {
        #[cfg(feature = "planted-bugs")]
        if crate::planted::ignores_low_cuts() {
            return false;
        }
        self.views.load().voided_after_ms().is_some()
    }

    pub(crate) fn impairment(&self) -> Option<Impairment> {
        match self.disk_space.exhausted() {
            _ if self.is_stalled() => Some(Impairment::DiskStalled),
            Some(Exhausted::Space) => Some(Impairment::DiskFull),
            Some(Exhausted::Descriptors) => Some(Impairment::OutOfDescriptors),
            None if self.is_stopping.load(Ordering::Relaxed) => Some(Impairment::Stopping),
            None => self.write_stop(),
        }
    }

    /// Returns the reason why the region makes no changes although its storage works, if any. It still applies its
    /// peers' changes, votes and changes members, because the removal of a member may be the remedy.
    pub(crate) fn write_stop(&self) -> Option<Impairment> {
        self.is_voided().then_some(Impairment::Voided).or_else(|| self.record_stop())
    }

    /// Works like [`Self::write_stop`], for the records of starts and losses. A voided region still writes those.
    pub(crate) fn record_stop(&self) -> Option<Impairment> {
        if self.refusals.has_any() {
            return Some(Impairment::WritesRefused);
        }
        self.outage_limit.is_exceeded().then_some(Impairment::TooManyIncarnations)
    }
}
