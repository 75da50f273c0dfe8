//! A cut may void a write that a region has committed. That region can no longer undo it, and must notice.
//!
//! Say that the home `a` commits `a:7`, because its follower `b` holds it. Then `b` is put back to a snapshot, takes
//! over without `a`, and cuts at `a:6`. All regions end with equal vectors, but only `a` shows `a:7`.
//!
//! So a region keeps the joined context of its committed rows, for each reign that has not ended. A cut below it makes
//! the region *voided*, for as long as it keeps its data. Crashes alone cause no such cut.
//!
//! The rows are the evidence, and not the commit points of changes, because a horizon, a refused command and a state
//! transfer commit writes too. A row counts for the reign of its latest write. A state transfer may bring a row of a
//! later reign of the same replica before the cut of the earlier one.

use std::collections::BTreeMap;

use tombolo_causality::{Dot, VersionVector};
use tombolo_datatypes::ItemState;

use crate::{Catalog, Reign, TableId};

/// The writes that a region can no longer undo, and that a cut could still void.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct CommittedWrites {
    /// The joined context of the committed rows, by their table and the epoch of their latest write.
    pub by_reign: BTreeMap<(TableId, u32), VersionVector>,
    /// Set once a cut has voided one of them: the time of the latest change by then, in ms since 1970.
    pub voided_after_ms: Option<u64>,
}

impl CommittedWrites {
    /// The first protocol in which a region stops because a cut has voided its committed writes.
    pub const PROTOCOL_MIN: u8 = 7;

    /// Adds the committed part of `state`, which is a row of `table`.
    pub fn record(&mut self, catalog: &Catalog, table: TableId, state: &ItemState) {
        let Some((epoch, context)) = committed_part(state) else { return };
        if catalog.by_id(&table).is_some_and(|table| !table.reign.has_ended(epoch)) {
            self.by_reign.entry((table, epoch)).or_default().join(context);
        }
    }

    /// Checks the reigns that have ended in `catalog` against their cuts, and forgets them. `latest_ms` is the time of
    /// the region's latest change.
    pub fn follow(&mut self, catalog: &Catalog, latest_ms: u64) {
        let mut is_voided = false;
        self.by_reign.retain(|(table, epoch), context| {
            let Some(table) = catalog.by_id(table) else { return false };
            is_voided |= table.reign.cuts_into(*epoch, context);
            !table.reign.has_ended(*epoch)
        });
        if is_voided && catalog.gate().allows(Self::PROTOCOL_MIN) {
            self.voided_after_ms.get_or_insert(latest_ms);
        }
    }

    /// Adds all that `other` knows. Call [`Self::follow`] afterwards.
    pub fn join(&mut self, other: &Self) {
        for (reign, context) in &other.by_reign {
            self.by_reign.entry(*reign).or_default().join(context);
        }
        self.voided_after_ms = self.voided_after_ms.or(other.voided_after_ms);
    }
}

impl Catalog {
    /// Returns true if `state` has committed a void write, and comes from a peer that may lack the cut of `table`.
    ///
    /// That peer, which has `applied` these changes, has yet to stop. One that has the cut and still sends rows holds
    /// them from before [`CommittedWrites::PROTOCOL_MIN`]. To refuse those could leave a region without any donor.
    pub fn is_voided_row(
        &self,
        table: &TableId,
        state: &ItemState,
        applied: &VersionVector,
    ) -> bool {
        let Some(table) = self.by_id(table) else { return false };
        self.gate().allows(CommittedWrites::PROTOCOL_MIN)
            && !applied.contains(&table.last_changed_by())
            && committed_part(state)
                .is_some_and(|(epoch, context)| table.reign.cuts_into(epoch, context))
    }
}

impl Reign {
    /// Returns true if `context` goes beyond the cut of `epoch`.
    fn cuts_into(&self, epoch: u32, context: &VersionVector) -> bool {
        context.iter().any(|(replica, seq)| self.has_voided(epoch, Dot::new(replica, seq)))
    }
}

/// Returns the epoch of the latest committed write and the committed context, if a home has made that write.
fn committed_part(state: &ItemState) -> Option<(u32, &VersionVector)> {
    let committed = state.committed();
    let epoch = committed.latest_stamp()?.epoch().reign;
    (epoch > 0).then(|| (epoch, committed.context()))
}
