//! A batch of 600 wide documents takes seconds, but it is not atomic. So the leader decides it in *slices*, and other
//! writes come between them.
//!
//! A slice either fits a turn, or has distinct items of one table, which are prepared outside the leader. Between
//! slices a batch holds no item's state.

use std::sync::Arc;

use tombolo_datatypes::{ItemState, Work};

use super::{BatchEntries, ItemCommand, Leader, TurnLimits, WriteCommand};
use crate::ItemKey;

/// A slice may have twice as many entries as the previous one, plus this number.
const REACH_GROWTH: usize = 16;

/// The way in which a batch is decided.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Slicing {
    /// Other writes may come between its entries.
    ByWork,
    /// All entries form one slice, as the checks of a transaction must.
    Never,
}

/// A batch with its progress.
#[derive(Debug)]
pub struct SlicedBatch {
    /// The entries of each table.
    pub tables: Vec<BatchEntries>,
    slicing: Slicing,
    /// The most entries of the next slice. It bounds the items that are read ahead.
    reach: usize,
}

impl SlicedBatch {
    /// Begins a batch with one command for each table. Their items may repeat.
    pub fn new(commands: Vec<WriteCommand>, slicing: Slicing) -> Self {
        let tables = commands.into_iter().map(BatchEntries::new).collect();
        Self { tables, slicing, reach: usize::MAX }
    }

    /// Returns true if no entry is left.
    pub fn is_done(&self) -> bool {
        self.tables.iter().all(BatchEntries::is_done)
    }

    /// Returns the items that the next slice may read.
    pub fn next_items(&self) -> impl Iterator<Item = &ItemKey> {
        self.next_entries().map(|entry| &entry.item)
    }

    /// Returns the entries that the next slice may have.
    pub fn next_entries(&self) -> impl Iterator<Item = &ItemCommand> {
        self.tables.iter().flat_map(BatchEntries::remaining).take(self.reach)
    }

    /// True if other writes may come between its entries.
    pub fn is_sliced(&self) -> bool {
        self.slicing == Slicing::ByWork
    }

    /// Limits the next slice of a [sliced](Self::is_sliced) batch to `count` entries, or one.
    pub fn keep_first(&mut self, count: usize) {
        self.reach = self.reach.min(count.max(1));
    }

    /// Drops the states of the planned slice.
    pub fn release_states(&mut self) {
        self.tables.iter_mut().for_each(BatchEntries::clear_slice);
    }

    /// Ends a slice that is decided.
    pub fn end_slice(&mut self) {
        self.release_states();
        self.reach = self.reach.saturating_mul(2).saturating_add(REACH_GROWTH);
    }
}

impl Leader {
    /// Chooses the entries of the next slice, and returns their work. It calls `read` once for each item.
    ///
    /// A slice has at least one entry. If its work exceeds a turn, it lies in the first table that has entries left.
    pub fn plan_slice<E>(
        &self,
        batch: &mut SlicedBatch,
        limits: TurnLimits,
        mut read: impl FnMut(&ItemKey) -> Result<Option<Arc<ItemState>>, E>,
    ) -> Result<Work, E> {
        batch.release_states();
        let is_sliced = batch.slicing == Slicing::ByWork;
        let mut total = Work::NONE;
        let mut count = 0;
        // Only the entries of one change can be prepared together.
        let mut is_one_change = true;
        'tables: for entries in &mut batch.tables {
            is_one_change &= count == 0;
            while count < batch.reach && entries.can_extend_slice() {
                is_one_change &= entries.read_candidate(&mut read)?;
                let (entry, state) = entries.candidate();
                let work = self.entry_work(entry, state, entries.command());
                let work_max = if is_one_change { limits.slice } else { limits.turn };
                if is_sliced && count > 0 && total + work > work_max {
                    break 'tables;
                }
                entries.extend_slice();
                total += work;
                count += 1;
            }
        }
        if !batch.is_sliced() {
            return Ok(total.min(limits.turn));
        }
        batch.keep_first(count);
        Ok(total)
    }
}
