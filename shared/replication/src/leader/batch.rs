//! The leader decides a batch's entries of one table in sub-batches. Each sub-batch is at most one change.
//!
//! A change costs a stamp, dependencies and a hash in every region, so a batch should make few. A sub-batch ends before
//! a key that it has written, before an item of another epoch, at the size limit, and with its [slice](super::slice).
//!
//! Its idempotency record lies under the place of its first entry, and tells where the next begins. A retry thus
//! divides the batch as the first attempt did, even if the items or the strategies have changed. For the same reason, a
//! sub-batch with an idempotency key and without a write goes on in the next slice, and only the last can lack a
//! record.

use std::sync::Arc;

use tombolo_causality::Epoch;
use tombolo_datatypes::{ItemState, OperationError};

use super::item_write::Prepared;
use super::write::PreparedEntry;
use super::{
    Decided, DecidedItem, Effect, ItemCommand, Leader, PerItem, WriteCommand, WriteRefusal,
};
use crate::idempotency::{BatchPlace, LedgerRecord, RecordedResponse, RequestIdentity};
use crate::request::{Failure, Returns};
use crate::tentative::CommitPoint;
use crate::{ItemKey, TableId};

/// The entries of one table in a batch.
#[derive(Debug)]
pub struct BatchEntries {
    /// The command, without its items. Its identity is that of the current sub-batch.
    command: WriteCommand,
    identity: Option<RequestIdentity>,
    items: PerItem<ItemCommand>,
    /// The number of decided entries.
    decided: usize,
    /// The last decided entries, which have written nothing and await the record of their sub-batch.
    unrecorded: Unrecorded,
    /// The place after the last entry of the slice.
    slice_end: usize,
    /// For each entry, the place of the first entry on its item.
    firsts: Vec<usize>,
    /// The latest state of each item of the slice, at the place of its first entry.
    states: Vec<Option<Arc<ItemState>>>,
    is_read: Vec<bool>,
}

/// The responses to entries of earlier slices, with which a record begins.
#[derive(Debug, Default)]
pub(super) struct Unrecorded {
    pub(super) responses: Vec<RecordedResponse>,
    /// The size that `responses` add to a change.
    pub(super) bytes: usize,
}

/// Consecutive entries of a batch, each accepted or refused.
#[derive(Debug)]
pub enum SubBatch {
    /// Some entries are written. The caller stages the change.
    Written(Box<Decided>),
    /// All entries are checks, or are refused.
    Unwritten(PerItem<DecidedItem>),
}

impl BatchEntries {
    /// Begins `command`, whose items are of one table and may repeat.
    pub(super) fn new(mut command: WriteCommand) -> Self {
        let items = core::mem::take(&mut command.items);
        let key = |at: &usize| items[*at].item.key.as_str();
        let mut by_key: Vec<usize> = (0..items.len()).collect();
        by_key.sort_by_key(key);
        let mut firsts = vec![0; items.len()];
        for same in by_key.chunk_by(|one, other| key(one) == key(other)) {
            for at in same {
                firsts[*at] = same[0];
            }
        }
        Self {
            identity: command.request,
            command,
            decided: 0,
            unrecorded: Unrecorded::default(),
            slice_end: 0,
            firsts,
            states: vec![None; items.len()],
            is_read: vec![false; items.len()],
            items,
        }
    }

    /// Returns the terms of all entries, as a command without items.
    pub fn command(&self) -> &WriteCommand {
        &self.command
    }

    /// Sets the time of the next slice, in ms since 1970.
    pub fn set_clock(&mut self, clock_ms: u64) {
        self.command.clock_ms = clock_ms;
    }

    /// Sets the home's commit point for the next slice.
    pub fn set_commit_point(&mut self, point: CommitPoint) {
        self.command.commit_point = Some(point);
    }

    /// Returns the table, unless no entry is left.
    pub fn table(&self) -> Option<TableId> {
        self.remaining().first().map(|entry| entry.item.table)
    }

    /// Returns true if no entry is left.
    pub fn is_done(&self) -> bool {
        self.decided == self.items.len()
    }

    /// Returns true if the slice has entries left.
    pub fn has_slice(&self) -> bool {
        self.decided < self.slice_end
    }

    /// Gives up the entries that are left.
    pub fn abandon(&mut self) {
        self.decided = self.items.len();
    }

    /// Returns the place of the next sub-batch's first entry.
    pub fn sub_batch_start(&self) -> usize {
        self.decided - self.unrecorded.responses.len()
    }

    /// Returns the identity of the next sub-batch. Another attempt may have decided that, also since the last slice.
    pub fn next_identity(&self) -> Option<RequestIdentity> {
        let identity = self.identity.filter(|_| !self.is_done())?;
        Some(identity.of_sub_batch(self.sub_batch_start()))
    }

    /// Returns the place of the next sub-batch, if the entries have a key and can be divided.
    fn next_place(&self) -> Option<BatchPlace> {
        let identity = self.identity.filter(|_| self.items.len() > 1)?;
        Some(BatchPlace { batch: identity.request.key, start: self.sub_batch_start() })
    }

    /// Passes the entries that the next sub-batch's `record` answers, and returns their items. The record replaces
    /// all results from [`Self::sub_batch_start`] on.
    pub fn repeat(&mut self, record: &LedgerRecord) -> Vec<ItemKey> {
        self.decided = self.sub_batch_start();
        self.unrecorded = Unrecorded::default();
        let entries = self.remaining().iter().take(record.responses().len().max(1));
        let items: Vec<_> = entries.map(|entry| entry.item.clone()).collect();
        self.decided += items.len();
        self.clear_slice();
        items
    }

    /// Returns the state of each entry that the slice has left.
    pub fn slice_states(&self) -> PerItem<Option<Arc<ItemState>>> {
        (self.decided..self.slice_end).map(|at| self.states[self.firsts[at]].clone()).collect()
    }

    pub(super) fn remaining(&self) -> &[ItemCommand] {
        &self.items[self.decided..]
    }

    pub(super) fn clear_slice(&mut self) {
        self.slice_end = self.decided;
        self.states.fill(None);
        self.is_read.fill(false);
    }

    pub(super) fn can_extend_slice(&self) -> bool {
        self.slice_end < self.items.len()
    }

    /// Reads the item of the entry after the slice. Returns false if the slice has that item already.
    pub(super) fn read_candidate<E>(
        &mut self,
        read: impl FnOnce(&ItemKey) -> Result<Option<Arc<ItemState>>, E>,
    ) -> Result<bool, E> {
        let first = self.firsts[self.slice_end];
        if self.is_read[first] {
            return Ok(false);
        }
        self.states[first] = read(&self.items[first].item)?;
        self.is_read[first] = true;
        Ok(true)
    }

    pub(super) fn candidate(&self) -> (&ItemCommand, Option<&ItemState>) {
        (&self.items[self.slice_end], self.state(self.slice_end))
    }

    pub(super) fn extend_slice(&mut self) {
        self.slice_end += 1;
    }

    fn state(&self, at: usize) -> Option<&ItemState> {
        self.states[self.firsts[at]].as_deref()
    }

    /// Adopts the states that `decided` has written. Its items are those of the entries from `at` on.
    fn learn(&mut self, at: usize, decided: &Decided) {
        for (first, item) in self.firsts[at..].iter().zip(&decided.items) {
            if item.effect == Effect::Written {
                self.states[*first] = Some(Arc::clone(&item.state));
            }
        }
    }
}

impl Leader {
    /// Decides the next sub-batch of the slice. After an error, the entries from that sub-batch on are undecided.
    ///
    /// The caller has ruled out [`Self::is_fenced`], and a record of [`BatchEntries::next_identity`]. It first stages the
    /// `deletions` of expired items, also after an error.
    pub fn decide_sub_batch(
        &mut self,
        now_ms: u64,
        batch: &mut BatchEntries,
        deletions: &mut Vec<Decided>,
    ) -> Result<SubBatch, WriteRefusal> {
        let entries = self.take_entries(now_ms, batch, deletions)?;
        self.conclude_sub_batch(now_ms, batch, entries)
    }

    pub(super) fn conclude_sub_batch(
        &mut self,
        now_ms: u64,
        batch: &mut BatchEntries,
        entries: PerItem<PreparedEntry>,
    ) -> Result<SubBatch, WriteRefusal> {
        batch.command.request = batch.next_identity();
        let place = batch.next_place();
        let first = batch.decided;
        batch.decided += entries.len();
        assert!(batch.decided <= batch.slice_end, "a sub-batch lies within its slice");
        if entries.iter().all(|entry| entry.prepared().is_none()) {
            let bytes: usize = entries.iter().map(PreparedEntry::bytes).sum();
            let items: PerItem<_> =
                entries.into_iter().filter_map(PreparedEntry::unwritten).collect();
            if batch.next_identity().is_some() {
                let responses = items.iter().map(|item| item.recorded(Returns::Version, 0));
                batch.unrecorded.responses.extend(responses);
                batch.unrecorded.bytes += bytes;
            }
            return Ok(SubBatch::Unwritten(items));
        }
        let earlier = core::mem::take(&mut batch.unrecorded);
        let mut decided = self.conclude_after(now_ms, &batch.command, earlier, entries)?;
        if let Some((record, place)) = decided.change.idempotency.as_mut().zip(place)
            && self.catalog().gate().allows(BatchPlace::PROTOCOL_MIN)
        {
            record.set_place(place);
        }
        if batch.has_slice() {
            batch.learn(first, &decided);
        }
        Ok(SubBatch::Written(Box::new(decided)))
    }

    /// Prepares as many of the slice's next entries as one change holds.
    pub(super) fn take_entries(
        &mut self,
        now_ms: u64,
        batch: &mut BatchEntries,
        deletions: &mut Vec<Decided>,
    ) -> Result<PerItem<PreparedEntry>, WriteRefusal> {
        if !self.is_member() {
            return Err(WriteRefusal::NotAMember);
        }
        // Only the first sub-batch is likely to take all entries.
        let mut entries =
            PerItem::with_capacity(if batch.decided == 0 { batch.slice_end } else { 0 });
        let mut is_written = vec![false; batch.items.len()];
        let mut bytes = batch.unrecorded.bytes;
        let mut epoch = None;
        let bytes_max = self.change_bytes_max();
        for at in batch.decided..batch.slice_end {
            if is_written[batch.firsts[at]] {
                break;
            }
            // One item has its own limits.
            let is_first = at == batch.sub_batch_start();
            let room = if is_first { usize::MAX } else { bytes_max.saturating_sub(bytes) };
            let entry = match self.batch_entry(now_ms, batch, at, room, deletions) {
                Ok(entry) if entry.prepared().is_some() && entry.bytes() > room => None,
                Err(WriteRefusal::Operation(OperationError::TooLarge { .. })) if !is_first => None,
                Ok(entry) => Some(entry),
                Err(refusal) => Some(self.refused(batch, at, &refusal)?),
            };
            let may_end = epoch.is_some() || batch.identity.is_none();
            let entry = match entry {
                Some(entry) if !may_end || entry.bytes() <= room => entry,
                _ if may_end => break,
                _ => self.refused(batch, at, &OperationError::TooLarge { bytes_max }.into())?,
            };
            if let Some(prepared) = entry.prepared() {
                // A change takes the highest epoch that its items need. End the sub-batch where that differs, so that
                // other items do not inherit it.
                let own = Some(self.epoch_of(prepared, &batch.command));
                if epoch.is_some() && epoch != own {
                    break;
                }
                epoch = own;
                is_written[batch.firsts[at]] = true;
            }
            bytes += entry.bytes();
            entries.push(entry);
        }
        Ok(entries)
    }

    /// Prepares the entry `at`, after the deletion of its item if that has expired.
    fn batch_entry(
        &mut self,
        now_ms: u64,
        batch: &mut BatchEntries,
        at: usize,
        room: usize,
        deletions: &mut Vec<Decided>,
    ) -> Result<PreparedEntry, WriteRefusal> {
        let item = batch.items[at].clone();
        if batch.state(at).is_none_or(|state| !state.may_expire()) {
            return self.entry(item, batch.state(at), &batch.command, room);
        }
        let alone = WriteCommand { items: [item.clone()].into(), ..batch.command.clone() };
        let mut state = [batch.states[batch.firsts[at]].clone()];
        let before = deletions.len();
        self.delete_expired(now_ms, &alone, &mut state, deletions)?;
        deletions[before..].iter().for_each(|deletion| batch.learn(at, deletion));
        self.entry(item, state[0].as_deref(), &batch.command, room)
    }

    fn refused(
        &self,
        batch: &BatchEntries,
        at: usize,
        refusal: &WriteRefusal,
    ) -> Result<PreparedEntry, WriteRefusal> {
        let item = batch.items[at].item.clone();
        let state = batch.state(at);
        let effect = Effect::Refused(Box::new(Failure::new(refusal.into(), refusal.to_string())));
        self.unwritten(item, state, batch.command.clock_ms, effect).map(PreparedEntry::Unwritten)
    }

    /// Returns the epoch of a change that has only this write.
    fn epoch_of(&self, write: &Prepared, command: &WriteCommand) -> Epoch {
        let reign = self.catalog().by_id(&write.item.table).map_or(0, |table| table.reign.epoch);
        write.stamp_floor(command).unwrap_or_default().epoch().max(Epoch { reign, claim: 0 })
    }
}
