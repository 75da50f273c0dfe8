//! These methods query the agreement: whether it has begun, who leads, and whether a majority confirms that.

use core::time::Duration;
use std::sync::Arc;

use tokio::time::timeout;
use tombolo_agreement::{ConfirmedRead, Leadership, Status};
use tombolo_causality::{RegionId, VersionVector};

use super::{CatalogOrder, OrderError};
use crate::cluster::agreement::AgreementInput;
use crate::error::{MemberError, SubmitError, TableError};

/// No majority of the voters has answered in time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("no majority of the voters answered in time")]
pub struct NoMajority;

impl CatalogOrder {
    /// Returns the last known leader, which may have been deposed.
    pub fn leadership(&self) -> Option<Leadership> {
        self.agreement.status.borrow().leadership
    }

    /// The number of voters; 0 until agreement has begun.
    pub(crate) fn voters(&self) -> usize {
        let status = self.agreement.status.borrow();
        status.snapshot.as_ref().map_or(0, |snapshot| snapshot.voters().count())
    }

    /// Returns once a majority has confirmed the leader since the call began, and this region has applied
    /// every catalog change agreed before that.
    pub async fn read_index(&self, wait: Duration) -> Result<Leadership, NoMajority> {
        let confirmed = timeout(wait, self.confirm_leader()).await.ok().and_then(Result::ok);
        confirmed.map(|confirmed| confirmed.leadership).ok_or(NoMajority)
    }

    pub(super) async fn confirm_leader(&self) -> Result<ConfirmedRead, SubmitError> {
        let read = self.agreement.begin_read();
        let confirmed = self.until(|status| status.confirmed.clone().filter(|it| it.read >= read));
        let confirmed = confirmed.await?;
        self.until_applied(&confirmed.frontier).await?;
        Ok(confirmed)
    }

    /// Returns true once the Raft group has been founded.
    pub(crate) fn has_begun(&self) -> bool {
        self.agreement.status.borrow().term > 0 || self.membership.has_agreed()
    }

    /// Waits until the Raft group is founded. That takes every member that is not declared lost, because a silent
    /// one may hold catalog changes from before the group.
    pub(crate) async fn await_group(&self) -> Result<(), OrderError> {
        let unfounded = || {
            let may_be_founded = !self.has_begun() && self.check_membership().is_ok();
            may_be_founded.then(|| {
                let status = self.agreement.status();
                OrderError::Unsettled([&status.silent[..], &status.unready].concat())
            })
        };
        self.until_none(unfounded, self.wait).await?;
        if self.has_begun() { Ok(()) } else { self.check_membership().map_err(OrderError::Refused) }
    }

    /// Succeeds once the Raft group is founded, and otherwise gives a client the reason.
    pub async fn require_group(&self) -> Result<(), TableError> {
        Ok(self.await_group().await?)
    }

    /// Founds a group of the reachable regions, unless a majority answers in time. Returns the regions left
    /// out.
    pub(crate) async fn promote(
        &self,
        majority_timeout: Duration,
    ) -> Result<Vec<RegionId>, MemberError> {
        self.check_writable().await?;
        // A sole voter that waits for a member confirms reads, but takes no proposals.
        let works = async || {
            self.until(|status| status.stream).await?;
            self.confirm_leader().await
        };
        if let Ok(confirmed) = timeout(majority_timeout, works()).await {
            confirmed?;
            return Ok(Vec::new());
        }
        let silent = self.agreement.status().silent.clone();
        // A region can run although it does not vote.
        let runs = |region: &RegionId| {
            self.agreement.transport.is_too_old(*region)
                || self.links.get(region).is_some_and(|link| link.is_peer_running())
        };
        let alive: Vec<_> = silent.iter().copied().filter(runs).collect();
        if !alive.is_empty() {
            return Err(MemberError::StillConnected { regions: alive });
        }
        for region in &silent {
            self.agreement.send(AgreementInput::DeclareLost(*region)).await?;
        }
        let confirmed = timeout(self.wait, works()).await;
        for region in &silent {
            self.agreement.send(AgreementInput::WithdrawLoss(*region)).await?;
        }
        confirmed.map_err(|_| MemberError::NotPromoted)??;
        Ok(silent)
    }

    /// Waits until `find` finds something in the status.
    pub(super) async fn until<T>(
        &self,
        find: impl Fn(&Status) -> Option<T>,
    ) -> Result<T, SubmitError> {
        let mut status = self.agreement.status.clone();
        loop {
            let now = Arc::clone(&status.borrow_and_update());
            if let Some(found) = find(&now) {
                return Ok(found);
            }
            status.changed().await.map_err(|_| SubmitError::Stopping)?;
        }
    }

    pub(super) async fn until_applied(&self, changes: &VersionVector) -> Result<(), SubmitError> {
        let mut published = self.published.clone();
        while !self.views.load().vector().descends(changes) {
            published.changed().await.map_err(|_| SubmitError::Stopping)?;
        }
        Ok(())
    }
}
