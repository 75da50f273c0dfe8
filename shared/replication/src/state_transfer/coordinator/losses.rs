//! The coordinator decides when missing changes are lost for good.
//!
//! Changes that the parts have seen may be lost with the donor's disk before any log delivers them. The merged states
//! are then their only trace, and may hold half a transaction. Merged rows cannot be rolled back. So the region
//! continues with those states and records a loss with the cause `partial`, and its peers get the states from it.

use tombolo_causality::VersionVector;

use super::{TransferAction, TransferContext, TransferCoordinator, TransferGoal};

/// The time for which no peer must have a change before it counts as lost. Changes in flight arrive by then.
const LOST_MS_MIN: u64 = 10_000;

impl TransferCoordinator {
    /// Returns true if a peer that has applied `visible` can replace earlier donors.
    ///
    /// A peer that lags behind them may still hold tombstones that they have collected, and those would
    /// conflict with later writes. Their horizon is known here only after adoption. If no peer is that far
    /// any more, any peer qualifies.
    pub(super) fn can_replace_donor(
        &mut self,
        context: &TransferContext<'_>,
        goal: &TransferGoal,
        visible: &VersionVector,
    ) -> bool {
        if self.has_adopted || visible.descends(&goal.seen.streams.vector()) {
            return true;
        }
        if !context.is_lost(&goal.seen) {
            self.lost_since_ms = None;
            return false;
        }
        context.now_ms >= *self.lost_since_ms.get_or_insert(context.now_ms) + LOST_MS_MIN
    }

    /// Handles a goal that is not yet visible. A peer's state replaces a truncated log. Changes that no peer
    /// has are given up only after merging every peer's state, because each may hold other parts of them.
    pub(super) fn recover_missing(
        &mut self,
        context: &TransferContext<'_>,
        goal: TransferGoal,
        out: &mut Vec<TransferAction>,
    ) {
        if self.is_merging {
            return;
        }
        if let Some(from) = self.truncations.required_donor(context) {
            return self.begin(context, from, goal, out);
        }
        let lost = context.lost(&goal.seen);
        if lost.streams.iter().len() == 0 {
            (self.lost_since_ms, self.merged_donors) = (None, None);
            return;
        }
        if context.now_ms < *self.lost_since_ms.get_or_insert(context.now_ms) + LOST_MS_MIN {
            return;
        }
        let merged_donors = self.merged_donors.get_or_insert_default();
        if let Some(peer) = context.peers.iter().find(|peer| !merged_donors.contains(&peer.region))
        {
            return self.begin(context, peer.region, goal, out);
        }
        self.is_merging = true;
        out.push(TransferAction::GiveUp(lost));
    }
}
