//! A removal takes a copy of each write away, and may lower the quorums.
//!
//! For example, a `balanced` write is on three of five members. If two of them leave, a read of two among the remaining
//! three can miss it. So the present members first exchange their writes, and the removal holds only for the list that
//! they had. A member that is away delays no removal, but causes a warning.

use tokio::time::Instant;
use tombolo_causality::{Dot, RegionId};
use tombolo_replication::leader::CatalogCommand;
use tombolo_replication::{Preset, Quorum, majority};

use super::MemberCalls;
use crate::cluster::catalog_order::{Agreed, ConfirmationScope};
use crate::cluster::replicas::Replicas;
use crate::error::{ChangeWarning, MemberError, Unconfirmed};

impl MemberCalls {
    /// Copies the earlier writes, and proposes the removal of `region`. It repeats both if the list changes between.
    pub(crate) async fn agree_on_removal(
        &self,
        region: RegionId,
        is_lost: bool,
        replicas: &Replicas,
    ) -> Result<(Agreed, Option<ChangeWarning>), MemberError> {
        let order = &self.catalog_order;
        loop {
            let version = order.views.load().catalog().members().map_or((0, 0), |it| it.version());
            let members = order.membership.members();
            let count = members.members().len();
            let quorums = replicas.quorums();
            let relies_on_copies = !quorums.is_empty()
                || order
                    .views
                    .load()
                    .catalog()
                    .iter()
                    .any(|it| it.shape.strategy.survives_failover());
            let mut missing = Vec::new();
            if relies_on_copies && members.contains(region) && !members.is_joining(region) {
                missing = self.synchronize_present(replicas).await;
            }
            // If two members or fewer remain, a read asks them all, and so finds every write.
            let needs_majority =
                count > 3 && quorums.iter().any(|quorum| quorum.preset == Some(Preset::Balanced));
            if needs_majority && !missing.is_empty() && !is_lost {
                let spread = replicas.spread(majority, Instant::now() + order.wait).await;
                spread.map_err(|shortfall| MemberError::TooFewCopies {
                    regions: shortfall.causes.into_keys().collect(),
                })?;
            }
            let agreed = order.agree(CatalogCommand::Remove { region, version }).await?;
            if agreed == Agreed::Unchanged(None) {
                continue;
            }
            let warning = warning(&quorums, count, region, &missing);
            if warning.is_some() {
                tracing::warn!(%region, ?missing, "removed a region without every member; reads may be stale");
            }
            return Ok((agreed, warning));
        }
    }

    /// Waits until the remaining members have the removal `dot`, and the writes that still counted the removed one.
    pub(super) async fn confirm_removal(
        &self,
        dot: Dot,
        replicas: &Replicas,
    ) -> Result<Option<ChangeWarning>, MemberError> {
        let confirmed = self.catalog_order.confirm(dot, ConfirmationScope::Everywhere).await;
        if replicas.quorums().is_empty() {
            confirmed?;
            return Ok(None);
        }
        let warning = ChangeWarning::StaleReads;
        match confirmed {
            Ok(()) => Ok((!self.synchronize_present(replicas).await.is_empty()).then_some(warning)),
            Err(Unconfirmed::Pending(regions)) => Err(MemberError::Weakened { regions, warning }),
            Err(stopping) => Err(stopping.into()),
        }
    }

    /// Waits until the members that are present hold each other's changes. Returns the others, and those that are late.
    async fn synchronize_present(&self, replicas: &Replicas) -> Vec<RegionId> {
        let away = replicas.away();
        let still_away = || {
            let members = replicas.membership.members();
            away.iter().copied().filter(move |region| members.contains(*region))
        };
        let present = |members: usize| members.saturating_sub(still_away().count());
        match replicas.spread(present, Instant::now() + self.catalog_order.wait).await {
            Ok(()) => still_away().collect(),
            Err(shortfall) => shortfall.causes.into_keys().collect(),
        }
    }
}

/// Returns the warning for a removal of `region` from `members`, whose first wait had to do without the `missing` ones.
fn warning(
    quorums: &[Quorum],
    members: usize,
    region: RegionId,
    missing: &[RegionId],
) -> Option<ChangeWarning> {
    if missing.contains(&region) && quorums.iter().any(|quorum| quorum.among(members).w == 1) {
        return Some(ChangeWarning::UnshippedWrites);
    }
    let has_missed_another = missing.iter().any(|missing| *missing != region);
    (has_missed_another && !quorums.is_empty()).then_some(ChangeWarning::PastStaleReads)
}
