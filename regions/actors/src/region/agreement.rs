//! Operators inspect the agreement and promote surviving regions.

use tokio::time::Instant;
use tombolo_agreement::Leadership;
use tombolo_causality::{RegionId, VersionVector};
use tombolo_storage::View;

use super::Region;
use crate::cluster::agreement::AgreementReport;
use crate::error::Shortfall;
use crate::error::{MemberError, SubmitError};
use crate::host::supervisor::spawn;

impl Region {
    /// Returns the agreement's status as this region knows it.
    pub fn agreement(&self) -> AgreementReport {
        let catalog_order = &self.0.members.catalog_order;
        AgreementReport {
            has_begun: catalog_order.has_begun(),
            upgrade_needed: catalog_order.outdated(),
            ..AgreementReport::new(&catalog_order.agreement)
        }
    }

    /// Lets the reachable regions agree without the others, unless a majority answers. The caller vouches
    /// that the others are down. Returns those others, which stay members.
    pub async fn promote(&self) -> Result<Vec<RegionId>, MemberError> {
        let catalog_order = self.0.members.catalog_order.clone();
        // Long enough for an election.
        let majority_timeout = 3 * self.settings().replication.silence_max;
        // It runs to its end even if the caller goes away, so that no region stays declared lost.
        let promoted = spawn(async move { catalog_order.promote(majority_timeout).await });
        promoted.await.map_err(|_| SubmitError::Stopping)?
    }

    /// Waits until `copies` members hold `changes`, and a majority confirms that this region still leads.
    pub(crate) async fn confirm_claim(
        &self,
        changes: &VersionVector,
        copies: usize,
        leadership: Leadership,
        deadline: Instant,
    ) -> Result<Vec<RegionId>, Shortfall> {
        let replicas = &self.0.replicas;
        let holders = |view: &View| replicas.holders(view, changes);
        let is_held = |view: &View| Some(holders(view)).filter(|holders| holders.len() >= copies);
        let Some(holders) = replicas.until(deadline, is_held).await else {
            return Err(replicas.shortfall(copies, holders(&self.view())));
        };
        let confirmed = self.0.tables.catalog_order.read_index(deadline - Instant::now()).await;
        if confirmed.is_ok_and(|confirmed| confirmed == leadership) {
            return Ok(holders);
        }
        let mut shortfall = replicas.shortfall(copies, holders);
        let cause = "no majority confirms it as the Raft leader";
        shortfall.causes.insert(leadership.leader, cause.to_owned());
        Err(shortfall)
    }
}
