//! A start stores what it knows of a loss, before a new incarnation hides the evidence.

use tombolo_replication::{LossCause, StartFindings};
use tombolo_storage::Store;

use super::retry_while_exhausted;
use crate::error::StartError;
use crate::peers::links::Links;
use crate::status::membership_status::MembershipStatus;

/// Notes the `findings`. A directory from a backup counts as restored, whatever else they say.
pub(super) async fn note(
    mut findings: StartFindings,
    store: &Store,
    links: &Links,
    status: &MembershipStatus,
) -> Result<(), StartError> {
    let losses = &status.losses;
    retry_while_exhausted(async || Ok(losses.load()?)).await?;
    if store.is_restored() {
        findings.cause = Some(LossCause::Restored);
    }
    let view = store.overlay.views().load_full();
    losses.unrecorded().start(findings, view.catalog().losses(), view.vector(), losses.now_ms());
    if links.count() == 0 {
        losses.unrecorded().suspicion = None;
    }
    if !status.is_member() {
        losses.unrecorded().excuse(findings.running.region);
    }
    match losses.store().await {
        // A region starts on a full disk too, and its recorder tries again.
        Err(error) if error.exhausted().is_none() => Err(error.into()),
        Ok(()) | Err(_) => Ok(()),
    }
}
