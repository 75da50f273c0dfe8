//! A start stores what it knows of a loss, before a new incarnation hides the evidence.

use std::sync::Arc;

use tombolo_replication::{LossTracker, StartFindings, StartRole};
use tombolo_storage::disk::Disk;
use tombolo_storage::{MarkerFile, Store};

use super::retry_while_exhausted;
use crate::error::StartError;
use crate::peers::links::Links;
use crate::status::loss_status::LossStatus;
use crate::status::membership_status::MembershipStatus;

pub(super) fn role(status: &MembershipStatus, links: &Links) -> StartRole {
    match links.count() {
        _ if !status.is_member() => StartRole::Removed,
        0 => StartRole::Alone,
        _ => StartRole::Member,
    }
}

/// Starts the tracker with the `findings`, and stores its evidence.
pub(super) async fn start_tracker(
    findings: StartFindings,
    store: &Store,
    disk: &dyn Disk,
    losses: &Arc<LossStatus>,
) -> Result<(), StartError> {
    let evidence = retry_while_exhausted(async || Ok(losses.load()?)).await?;
    let is_marked = evidence.has_amnesia;
    let has_amnesia = losses.consult(&store.overlay.views(), |tracker, context| {
        *tracker = LossTracker::start(evidence, findings, context);
        tracker.evidence().has_amnesia
    });
    if has_amnesia && !is_marked {
        retry_while_exhausted(async || Ok(MarkerFile::AMNESIA.set(disk)?)).await?;
    }
    match losses.store().await {
        // A region starts on a full disk too, and its recorder tries again.
        Err(error) if error.exhausted().is_none() => Err(error.into()),
        Ok(()) | Err(_) => Ok(()),
    }
}
