//! This module keeps an old copy of a directory from resurrecting deleted data in a state transfer.
//!
//! The copy may hold items whose tombstones all other regions have collected. The donor has applied every
//! change within its collection horizon, so a local write within that horizon that the donor lacks must have
//! been removed. This includes items that the donor does not list at all. A region that was merely offline is
//! unaffected, because it held the horizon back.
//!
//! The rule also applies in reverse if the donor is the old copy: a write within the recipient's horizon that
//! only the donor holds was removed.

use std::sync::Arc;

use tombolo_causality::VersionVector;
use tombolo_datatypes::ItemState;
use tombolo_replication::leader::Leader;
use tombolo_replication::reconciler::Span;
use tombolo_replication::state_transfer::{Donor, PartContent};
use tombolo_replication::{ItemKey, Key, TableId};

use super::StateImporter;
use crate::{ListingLimits, StorageError};

const CHUNK_LIMITS: ListingLimits =
    ListingLimits { items_max: 1_024, bytes_max: 1 << 20, row_bytes_max: usize::MAX };

impl StateImporter<'_> {
    /// Prunes one chunk of the items that `part` omits, as [`Self::import`] would, and advances the span of
    /// `donor`. Returns true if more remain.
    ///
    /// Any number of deleted items may lie between two listed ones, so the caller commits each chunk before
    /// it imports the part.
    pub fn prune_unlisted(
        &mut self,
        part: &PartContent,
        donor: &mut Donor,
    ) -> Result<bool, StorageError> {
        if let (PartContent::Items { table, horizon, items }, Some(span)) =
            (part, donor.span.take())
        {
            donor.span = self.prune_chunk(*table, (horizon, items), span)?;
        }
        Ok(donor.span.is_some())
    }

    /// Discards writes within `horizon` from the first items of `span` that are not in `items`, keeping their
    /// causal context. Returns the rest of the span.
    pub(super) fn prune_chunk(
        &mut self,
        table: TableId,
        (horizon, items): (&VersionVector, &[(Key, Arc<ItemState>)]),
        mut span: Span,
    ) -> Result<Option<Span>, StorageError> {
        if self.leader.applied().descends(horizon) {
            return Ok(None);
        }
        let view = self.overlay.views().load_full();
        // An unknown table has no local items.
        let Some((held, is_last)) = view.states(&span, CHUNK_LIMITS)? else { return Ok(None) };
        let last = held.last().filter(|_| !is_last);
        let rest = last.and_then(|(last, _)| span.split_after(last));
        let is_listed = |key: &Key| items.binary_search_by(|(listed, _)| listed.cmp(key)).is_ok();
        for (key, _) in held.into_iter().filter(|(key, _)| !is_listed(key)) {
            let item = ItemKey { table, key };
            let Some(ours) = self.overlay.latest(&item)? else { continue };
            let pruned = prune_item(self.leader, &table, (Arc::clone(&ours), None), horizon);
            if pruned != ours {
                self.overlay.stage_joined(&item, pruned)?;
            }
        }
        Ok(rest)
    }

    /// Returns the local collection horizon if this region has reached it and `donor` has not.
    pub(super) fn horizon_ahead_of(&self, donor: &Donor, table: &TableId) -> Option<VersionVector> {
        let horizon = self.leader.catalog().horizon_in(table).vector;
        let is_ahead = !donor.visible.descends(horizon) && self.leader.applied().descends(horizon);
        is_ahead.then(|| horizon.clone())
    }
}

/// Returns `ours` without the writes within `horizon` that `theirs` lacks.
pub(super) fn prune_item(
    leader: &Leader,
    table: &TableId,
    (ours, theirs): (Arc<ItemState>, Option<&ItemState>),
    horizon: &VersionVector,
) -> Arc<ItemState> {
    // The donor may have committed and collected a deletion that is still tentative here.
    let mut tentative = ours.undo_log().into_iter().flat_map(|undo| &undo.writes);
    let may_be_collected = tentative.any(|write| horizon.contains(&write.written.dot));
    if leader.applied().descends(horizon) && !may_be_collected {
        return ours;
    }
    Arc::new(leader.without_removed_writes(table, (&ours, theirs), horizon))
}
