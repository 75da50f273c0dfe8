//! A counter's delta holds its author's running total, and not the amount of the increment.
//!
//! With totals of 10 and then 15, the second write added 5. The earlier total is usually in the journal. If the
//! journal has released it, the cluster still has it, because it is the last one that was shipped.

mod last_totals;

use tombolo_causality::Dot;
use tombolo_datatypes::{ItemState, Tally};
use tombolo_replication::{ItemDelta, ItemKey};
use tombolo_storage::View;

use self::last_totals::{LastTotal, LastTotals};
use crate::unshipped::coverage::ExportCoverage;
use crate::unshipped::{CounterTotals, LivingCluster, UnshippedError, delta};

/// Finds the amounts of increments. It must see the journal's writes in order.
pub(crate) struct Amounts<'a> {
    view: &'a View,
    coverage: &'a ExportCoverage,
    cluster: &'a mut dyn LivingCluster,
    last_totals: LastTotals,
}

impl<'a> Amounts<'a> {
    pub(crate) fn new(
        view: &'a View,
        coverage: &'a ExportCoverage,
        cluster: &'a mut dyn LivingCluster,
    ) -> Self {
        Self { view, coverage, cluster, last_totals: LastTotals::new(coverage.running_totals) }
    }

    /// Records a write. Returns its amount if it is an unshipped increment, and the amount is `stated` or can be
    /// found.
    pub(crate) fn record(
        &mut self,
        dot: Dot,
        item: &ItemDelta,
        stated: Option<i64>,
    ) -> Result<Option<i64>, UnshippedError> {
        let Some(total) = item.delta.tally(dot) else { return Ok(None) };
        let name = format!("{} {} {}", dot.replica, item.table, item.key.as_str());
        let last = self.last_totals.replace(&name, LastTotal { seq: dot.seq, net: total.net() });
        let last = last.map_err(UnshippedError::Temporary)?;
        if stated.is_some() || self.coverage.is_shipped(&dot) {
            return Ok(stated);
        }
        let journaled_since = self.coverage.journaled_since(&dot).unwrap_or(dot.seq);
        let creates_counter = item.delta.ctx.is_empty();
        let before = match last {
            _ if total.restarted_at == dot.seq || creates_counter => Some(0),
            Some(last) if last.seq >= journaled_since => Some(last.net),
            _ if journaled_since == 1 => Some(0),
            _ if self.coverage.reaches_released(&dot) => None,
            _ => self.shipped_total(dot, item, total)?,
        };
        Ok(before.and_then(|before| i64::try_from(total.net().checked_sub(before)?).ok()))
    }

    /// Returns the author's total in the cluster, which precedes `total`.
    fn shipped_total(
        &mut self,
        dot: Dot,
        item: &ItemDelta,
        total: Tally,
    ) -> Result<Option<i128>, UnshippedError> {
        let Some(table) = self.view.catalog().by_id(&item.table) else { return Ok(None) };
        let totals = self.cluster.totals(table.name.as_str(), item.key.as_str());
        // A deletion in the cluster leaves 0 or nothing, whatever the total was.
        let shown = totals.and_then(|totals| totals.get(&dot.replica).copied());
        let Some(shown) = shown.filter(|shown| *shown != 0) else { return Ok(None) };
        // The cluster shows only the part that no earlier deletion has seen.
        let state = self.view.get(&ItemKey { table: item.table, key: item.key.clone() })?;
        let deleted = state.and_then(|state| delta::deleted_part(&state, &dot.replica));
        let deleted = deleted.filter(|deleted| {
            deleted.restarted_at == total.restarted_at && !total.since(*deleted).is_zero()
        });
        Ok(shown.checked_add(deleted.map_or(0, Tally::net)))
    }
}

/// Returns the amount by which the unshipped authors of a counter are ahead of the cluster's `totals`.
/// Returns `None` if the cluster may have deleted the shipped part of a total.
pub(crate) fn missing_amount(
    state: &ItemState,
    coverage: &ExportCoverage,
    totals: &CounterTotals,
) -> Option<i128> {
    let mut missing: i128 = 0;
    for (replica, share) in state.shares().unwrap_or_default() {
        let last_write = Dot::new(replica, state.context().get(&replica));
        if !coverage.is_shipped(&last_write) {
            let shipped = totals.get(&replica).copied().unwrap_or(0);
            let start = delta::start_of_total(state, replica);
            if shipped == 0 && start.is_some_and(|start| coverage.is_shipped(&start)) {
                return None;
            }
            missing = missing.saturating_add(share.saturating_sub(shipped));
        }
    }
    Some(missing)
}
