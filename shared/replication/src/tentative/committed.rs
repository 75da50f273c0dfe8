//! A cut may void a write that a region has committed. That region can no longer undo it, and must notice.
//!
//! Say that the home `a` commits `a:7`, because its follower `b` holds it. Then `b` is put back to a snapshot, takes
//! over without `a`, and cuts at `a:6`. All regions end with equal vectors, but only `a` shows `a:7`.
//!
//! So a region keeps the joined context of each table's committed rows. A new cut below it makes the region *voided*,
//! for as long as it keeps its data. Crashes alone cause no such cut. The rows are the evidence, and not the commit
//! points of changes, because a horizon, a refused command and a state transfer commit writes too.
//!
//! A voided region serves nothing and sends no row, but ships its log, so that its peers can list the void writes. Even
//! the new home can be voided, by changes that arrive before its opening is agreed; its tables then fail over again. An
//! operator must replace the directory. Healing by itself would need a state transfer that replaces rows, and a rule
//! for the case that every region is voided.

use std::collections::BTreeMap;

use tombolo_causality::{Dot, ReplicaId, VersionVector};
use tombolo_datatypes::ItemState;

use crate::{Catalog, Reign, TableId};

/// The writes that a region can no longer undo, in the tables that have a home.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct CommittedWrites {
    /// The writes of each table.
    pub tables: BTreeMap<TableId, CommittedRows>,
    /// Set once a cut has voided a committed write: the time of the latest change by then, in ms since 1970.
    pub voided_after_ms: Option<u64>,
}

/// The committed writes of one table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CommittedRows {
    /// The first epoch whose cut is still to be checked.
    pub epoch: u32,
    /// The joined context of the rows, without their tentative writes.
    pub context: VersionVector,
}

impl CommittedWrites {
    /// The first protocol in which a region stops because a cut has voided its committed writes.
    pub const PROTOCOL_MIN: u8 = 7;

    /// Adds the committed part of `state`, which is a row of `table`.
    pub fn record(&mut self, catalog: &Catalog, table: TableId, state: &ItemState) {
        self.add(catalog, table, state.committed().context());
    }

    fn add(&mut self, catalog: &Catalog, table: TableId, context: &VersionVector) {
        let Some(holder) = catalog.by_id(&table).and_then(|it| it.reign.holder) else { return };
        let empty = || CommittedRows { epoch: holder.epoch, context: VersionVector::new() };
        self.tables.entry(table).or_insert_with(empty).context.join(context);
    }

    /// Checks the new cuts of `catalog`, in a region that has `applied` these changes, the latest at `latest_ms`.
    /// Returns false if it must be called again after further changes.
    ///
    /// The check of a table waits while a state transfer has put its rows ahead of `applied`. A write beyond the cut may
    /// then belong to a later reign of the same replica, which `catalog` does not show yet.
    pub fn check_cuts(
        &mut self,
        catalog: &Catalog,
        applied: &VersionVector,
        latest_ms: u64,
    ) -> bool {
        let mut is_voided = false;
        let mut is_complete = true;
        self.tables.retain(|table, rows| {
            let Some(reign) = catalog.by_id(table).map(|table| &table.reign) else { return false };
            let Some(holder) = reign.holder else { return false };
            if applied.descends(&rows.context) {
                is_voided |= reign.cuts_into(rows.epoch, &rows.context);
                rows.epoch = holder.epoch;
            }
            is_complete &= rows.epoch == holder.epoch;
            true
        });
        if is_voided && catalog.gate().allows(Self::PROTOCOL_MIN) {
            self.voided_after_ms.get_or_insert(latest_ms);
        }
        is_complete
    }

    /// Adds what `other` knows, whose cuts are checked.
    pub fn join(&mut self, catalog: &Catalog, other: &Self) {
        for (table, rows) in &other.tables {
            self.add(catalog, *table, &rows.context);
        }
        self.voided_after_ms = self.voided_after_ms.or(other.voided_after_ms);
    }
}

impl Catalog {
    /// Returns true if `state` has committed a void write, and comes from a peer that may lack the cut of `table`.
    ///
    /// `applied` is the peer's vector. A peer without the cut has yet to stop. A peer with the cut only sends such rows
    /// if they are older than [`CommittedWrites::PROTOCOL_MIN`]. They are accepted, or a region could lack any donor.
    pub fn is_voided_row(
        &self,
        table: &TableId,
        state: &ItemState,
        applied: &VersionVector,
    ) -> bool {
        let Some(table) = self.by_id(table) else { return false };
        let committed = state.committed();
        // A deletion may leave no stamp.
        let epoch = || committed.latest_stamp().map_or(0, |stamp| stamp.epoch().reign);
        self.gate().allows(CommittedWrites::PROTOCOL_MIN)
            && !applied.contains(&table.last_changed_by())
            && table.reign.cuts_into(epoch(), committed.context())
    }
}

impl Reign {
    /// Returns true if `context` goes beyond a cut of `first_epoch` or later, after which its replica could not write.
    fn cuts_into(&self, first_epoch: u32, context: &VersionVector) -> bool {
        let Some(holder) = self.holder else { return false };
        let last_end = |replica: ReplicaId| self.ends.iter().rfind(|end| end.replica == replica);
        let mut of_former = context.iter().filter(|(replica, _)| *replica != holder.replica);
        of_former.any(|(replica, seq)| {
            last_end(replica)
                .is_some_and(|end| end.epoch >= first_epoch && end.voids(Dot::new(replica, seq)))
        })
    }
}
