//! A table's home may move between two slices of a batch, and a planned move should fail no entry.
//!
//! So the region that got the request sends the remaining entries again. Under an idempotency key it sends all entries
//! of their tables, because records are found by their places. The records then answer the earlier ones.

use core::iter::zip;
use std::collections::BTreeSet;

use tokio::time::Instant;
use tombolo_replication::request::{
    EntryResult, ErrorCode, ItemWrite, RequestOutcome, WriteOptions,
};
use tombolo_storage::View;

use crate::client::home::{MOVING, survives_failover};
use crate::client::{Client, find_table};

/// The moves that one batch follows.
const MOVES_PER_BATCH: usize = 3;

pub(super) fn is_moved(result: &EntryResult) -> bool {
    // A failure from another region has only its code and its text.
    result.as_ref().is_err_and(|failure| {
        failure.code == ErrorCode::HomeUnavailable && failure.detail.contains(MOVING)
    })
}

fn is_unapplied(result: &EntryResult) -> bool {
    result.as_ref().is_err_and(|failure| failure.outcome == RequestOutcome::NotApplied)
}

/// True if the result of a resent entry replaces its `earlier` one.
fn supersedes(later: &EntryResult, earlier: &EntryResult) -> bool {
    if !is_unapplied(later) {
        return earlier.is_err();
    }
    // A region that cannot serve the entry does not know whether another attempt has applied it.
    let is_unserved = later.as_ref().is_err_and(|failure| failure.code.status() >= 500);
    is_moved(earlier) && (is_unapplied(earlier) || !is_unserved)
}

/// Returns the places of the entries that a move has refused, unless a later entry of their table may be applied.
fn moved_entries(writes: &[ItemWrite], results: &[EntryResult]) -> Vec<usize> {
    let mut written_tables = BTreeSet::new();
    let mut moved = Vec::new();
    for (place, (write, result)) in zip(writes, results).enumerate().rev() {
        if !is_unapplied(result) && !is_moved(result) {
            written_tables.insert(&write.table);
        } else if is_moved(result) && !written_tables.contains(&write.table) {
            moved.push(place);
        }
    }
    moved.reverse();
    moved
}

impl Client<'_> {
    /// Writes the entries that a move has refused, and replaces their `results`.
    pub(super) async fn follow_moves(
        &mut self,
        writes: &[ItemWrite],
        options: &WriteOptions,
        results: &mut [EntryResult],
    ) {
        for _ in 0..MOVES_PER_BATCH {
            let mut places = moved_entries(writes, results);
            if places.is_empty() {
                return;
            }
            if options.identity.is_some() {
                let tables: BTreeSet<_> =
                    places.iter().map(|place| &*writes[*place].table).collect();
                if !self.await_records(&tables, Instant::now() + options.guarantees.timeout).await {
                    return;
                }
                places = (0..writes.len())
                    .filter(|place| tables.contains(&*writes[*place].table))
                    .collect();
            }
            let resent: Vec<_> = places.iter().map(|place| writes[*place].clone()).collect();
            let later = self.route_batch(&resent, options).await;
            let later = later.unwrap_or_else(|error| vec![Err(error.failure()); resent.len()]);
            for (place, later) in zip(places, later) {
                let earlier = &mut results[place];
                if supersedes(&later, earlier) {
                    *earlier = later;
                }
            }
        }
    }

    /// Returns true once the next home of `tables` has the record of each earlier slice that stays in effect.
    async fn await_records(&self, tables: &BTreeSet<&str>, deadline: Instant) -> bool {
        // A failover of such a table voids what the next home lacks.
        if tables.iter().all(|name| self.table(name).is_ok_and(|table| survives_failover(&table))) {
            return true;
        }
        // This region may not have learned of the move yet.
        let catalog_order = self.region.cluster().catalog_order();
        let knows_homes = catalog_order.read_index(deadline - Instant::now()).await.is_ok();
        let replicas = self.region.peers().replicas();
        let written = self.context.session.written();
        let has_records = |view: &View, name: &str| {
            let home = find_table(view, name).ok().and_then(|table| table.shape.strategy.home());
            match home.filter(|_| knows_homes) {
                Some(home) => {
                    view.vector().descends(written)
                        && replicas.holders(view, written).contains(&home)
                }
                None => self.region.peers().applied_everywhere().descends(written),
            }
        };
        let find = |view: &View| tables.iter().all(|name| has_records(view, name)).then_some(());
        replicas.until(deadline, find).await.is_some()
    }
}
