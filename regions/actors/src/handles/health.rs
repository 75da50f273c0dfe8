//! A region tells here whether it can serve, and why not: its lease, its disk, a state transfer or a failed task.

use core::time::Duration;
use std::sync::Arc;

use tokio::time::Instant;
use tombolo_replication::anomaly::Anomaly;
use tombolo_storage::{Exhausted, Lease};

use crate::boot::actors::Actors;
use crate::boot::start_record;
use crate::error::{Impairment, RouteError, SubmitError};
use crate::host::clock::instant;

/// A follower takes requests for this long after it began its last successful poll.
pub(crate) const POLL_AGE_MAX: Duration = Duration::from_millis(500);

/// A region's ability to serve.
#[derive(Clone, Copy, Debug)]
pub struct Health<'a>(pub(super) &'a Actors);

impl<'a> Health<'a> {
    /// The lease, if the region's storage is a database.
    pub fn lease(self) -> Option<&'a Arc<Lease>> {
        self.0.replicas.health.lease.as_ref()
    }

    /// The time for which the leader has worked. It excludes the journal's syncs, which fill the rest at any steady load.
    pub fn leader_time(self) -> Duration {
        self.0.replicas.health.leader_time.total(instant())
    }

    /// The time for which the materializer has worked. It excludes the slices between layers, which can wait.
    pub fn materializer_time(self) -> Duration {
        self.0.replicas.health.materializer_time.total(instant())
    }

    /// The start time, in ms since 1970.
    pub fn started_at_ms(self) -> u64 {
        self.0.started_at_ms
    }

    /// Waits up to `replication.identity_check_ms` until a peer holds the record of this start. A server calls it
    /// before it lets clients in.
    pub async fn await_start_holder(self) {
        if let Some(id) = self.0.confirmed_start {
            start_record::await_holder(self.0, id).await;
        }
    }

    /// Returns true if the region accepts commands.
    pub fn is_ready(self) -> bool {
        let lacks_tokens =
            self.0.settings().security.tokens && !self.0.access().has_current_tokens();
        self.0.leader.connected()
            && !self.0.supervisor.has_failed()
            && !self.is_copying()
            && !self.0.replicas.is_about_to_count()
            && self.0.cluster().is_member()
            && !lacks_tokens
            && self.impairment().is_none()
    }

    /// Returns the reason why the region cannot be a home, if any.
    pub fn impairment(self) -> Option<Impairment> {
        self.0.replicas.health.impairment()
    }

    /// Returns true while views may be incomplete. They must not be served to clients then.
    #[inline]
    pub fn is_catching_up(self) -> bool {
        self.awaits_data() || self.is_copying()
    }

    /// Returns true if a failover has voided writes that the region had committed. It then serves no data, until it
    /// starts on an empty directory.
    #[inline]
    pub fn is_voided(self) -> bool {
        self.0.replicas.health.is_voided()
    }

    /// Returns true until the region has applied all writes that `tombolo recover-fork` has saved.
    pub fn is_recovery_pending(self) -> bool {
        self.0.transfer.is_recovery_pending()
    }

    /// Returns true during a state transfer.
    #[inline]
    pub fn is_copying(self) -> bool {
        self.0.transfer.is_running()
    }

    /// Returns true if the region began empty, and has neither a peer's data nor heard every member.
    ///
    /// It still accepts commands, so that founders can start one by one. But `/readyz` fails, because it serves no data.
    #[inline]
    pub fn awaits_data(self) -> bool {
        self.0.replicas.awaits_data()
    }

    /// Returns true if the region refuses writes because its disk is full.
    pub fn is_storage_full(self) -> bool {
        self.0.disk_space.exhausted() == Some(Exhausted::Space)
    }

    /// Waits until the disk fails or an essential task ends, also by a stop, and returns the name of the part.
    /// The process must then exit, and recovers at its next start.
    pub async fn failed(self) -> &'static str {
        self.0.supervisor.failed().await
    }

    /// Returns the region's last anomalies, oldest first. A node without the lease has none.
    pub fn anomalies(self) -> Vec<Anomaly> {
        self.0.anomalies.load().current(self.0.views.load().catalog())
    }

    /// Returns true if `anomaly` was found within the life of a key. A correction still has its key then.
    pub fn is_recent(self, anomaly: &Anomaly) -> bool {
        let age = Duration::from_millis(self.0.clock.now_ms().saturating_sub(anomaly.found_at_ms));
        age < self.0.settings.requests.idempotency_ttl
    }

    /// Returns true on a node without the lease.
    #[inline]
    pub fn is_follower(self) -> bool {
        self.0.current_until.is_some()
    }

    /// Returns true if no other node can be writing. That is always so without a database.
    pub fn holds_lease(self) -> bool {
        !self.is_follower() && self.lease().is_none_or(|lease| lease.check().is_ok())
    }

    /// Returns false if this is a follower that may lack revocations, or has stopped following.
    pub fn is_current(self) -> bool {
        self.0.current_until.as_ref().is_none_or(|until| Instant::now() < *until.borrow())
    }

    /// Refuses a step that waits or needs the links, if this is a follower.
    pub fn require_links(self) -> Result<(), RouteError> {
        if self.is_follower() { Err(RouteError::Stale) } else { Ok(()) }
    }

    /// Refuses a request during a lapse of the lease, and where [`Self::check_data`] does.
    #[inline]
    pub fn check_caught_up(self) -> Result<(), SubmitError> {
        self.0.replicas.health.check_lease()?;
        self.check_data()
    }

    /// Refuses a request while the region catches up, or once it is voided.
    #[inline]
    pub fn check_data(self) -> Result<(), SubmitError> {
        if self.is_voided() { Err(SubmitError::Voided) } else { self.check_complete() }
    }

    /// Refuses a request while the region catches up.
    #[inline]
    pub fn check_complete(self) -> Result<(), SubmitError> {
        if self.awaits_data() {
            Err(SubmitError::Empty)
        } else if self.is_copying() {
            Err(SubmitError::CatchingUp)
        } else {
            Ok(())
        }
    }

    /// Refuses a write while the storage is [exhausted](Exhausted), as by a full disk, or while writes are stopped.
    pub fn check_writable(self) -> Result<(), SubmitError> {
        let write_stop = || self.0.replicas.health.write_stop().map(SubmitError::WritesStopped);
        self.0.disk_space.exhausted().map(SubmitError::from).or_else(write_stop).map_or(Ok(()), Err)
    }
}
