//! Operators inspect the agreement and promote surviving regions.

use tombolo_causality::RegionId;

use super::Region;
use crate::cluster::agreement::AgreementReport;
use crate::error::{MemberError, SubmitError};
use crate::host::supervisor::spawn;

impl Region {
    /// Returns the agreement's status as this region knows it.
    pub fn agreement(&self) -> AgreementReport {
        let catalog_order = &self.0.members.catalog_order;
        AgreementReport {
            has_begun: catalog_order.has_begun(),
            upgrade_needed: catalog_order.outdated(),
            ..AgreementReport::new(&catalog_order.agreement.status(), self.settings())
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
}
