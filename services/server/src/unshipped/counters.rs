//! A counter's delta holds its author's running total, and not the amount of the increment.
//!
//! With totals of 10 and then 15, the second write added 5. The earlier total is usually in the journal. If the
//! journal has released it, the cluster still has it, because it is the last one that was shipped.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;

use tombolo_causality::Dot;
use tombolo_datatypes::{ItemState, Tally};
use tombolo_replication::{ItemDelta, ItemKey};
use tombolo_storage::View;

use crate::unshipped::coverage::ExportCoverage;
use crate::unshipped::{CounterTotals, LivingCluster, UnshippedError, delta};

const HASH_BYTES: usize = 16;
const SLOT_BYTES: usize = HASH_BYTES + size_of::<u64>() + size_of::<i128>();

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

/// A running total, and the change that wrote it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct LastTotal {
    seq: u64,
    net: i128,
}

/// A hash table in a temporary file keeps the last total of each counter, since a journal may name millions.
///
/// A slot has the hash of a name, a sequence and a total. The file is sparse, and a sequence of 0 marks a free slot.
#[derive(Debug)]
struct LastTotals {
    slots: u64,
    /// The temporary file, which is created when the first total is stored.
    file: Option<File>,
}

impl LastTotals {
    /// Creates a table with room for this many names.
    fn new(names: u64) -> Self {
        Self { slots: 2 * names + 1, file: None }
    }

    /// Stores `total` under `name`, and returns the total that it replaces.
    fn replace(&mut self, name: &str, total: LastTotal) -> io::Result<Option<LastTotal>> {
        let file = if let Some(file) = &self.file {
            file
        } else {
            let file = tempfile::tempfile()?;
            file.set_len(self.slots * SLOT_BYTES as u64)?;
            self.file.insert(file)
        };
        let hash: [u8; HASH_BYTES] = array(blake3::hash(name.as_bytes()).as_bytes());
        let first = u64::from_be_bytes(array(&hash)) % self.slots;
        for slot in (first..self.slots).chain(0..first) {
            let offset = slot * SLOT_BYTES as u64;
            let mut stored = [0; SLOT_BYTES];
            file.read_exact_at(&mut stored, offset)?;
            let (stored_hash, numbers) = stored.split_at(HASH_BYTES);
            let (seq, net) = numbers.split_at(size_of::<u64>());
            let last = LastTotal {
                seq: u64::from_be_bytes(array(seq)),
                net: i128::from_be_bytes(array(net)),
            };
            let is_free = last.seq == 0;
            if is_free || stored_hash == hash {
                let new = [&hash[..], &total.seq.to_be_bytes(), &total.net.to_be_bytes()].concat();
                file.write_all_at(&new, offset)?;
                return Ok((!is_free).then_some(last));
            }
        }
        Err(io::Error::other("the table of counters is full"))
    }
}

/// Returns the first `N` bytes.
fn array<const N: usize>(bytes: &[u8]) -> [u8; N] {
    core::array::from_fn(|at| bytes[at])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_name_gets_its_own_last_total_back() {
        let mut totals = LastTotals::new(500);
        let total = |nth: u64, round: u64| LastTotal { seq: round, net: -i128::from(nth * round) };
        for round in 1..=3 {
            for nth in 0..500 {
                let last = totals.replace(&nth.to_string(), total(nth, round)).unwrap();
                assert_eq!(last, (round > 1).then(|| total(nth, round - 1)));
            }
        }
    }
}
