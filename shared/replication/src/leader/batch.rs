//! The leader decides a batch's entries of one table in sub-batches. Each sub-batch is at most one change.
//!
//! A sub-batch ends before a key that it has written, before an item of another epoch, and at the size limit. Under an
//! idempotency key it never ends early without a write, so only the last sub-batch can lack a change and its record.

use std::sync::Arc;

use tombolo_causality::Epoch;
use tombolo_datatypes::{ItemState, OperationError};

use super::write::PreparedEntry;
use super::{
    Decided, DecidedItem, Effect, ItemCommand, Leader, PerItem, WriteCommand, WriteRefusal,
};
use crate::ItemKey;
use crate::idempotency::{LedgerRecord, RequestIdentity};
use crate::request::Failure;

/// The entries of one table that a batch has yet to decide.
#[derive(Debug)]
pub struct BatchEntries {
    /// The command, without its items. Its identity is that of the current sub-batch.
    command: WriteCommand,
    identity: Option<RequestIdentity>,
    /// True once a sub-batch had no record. No earlier attempt has reached the later ones then.
    is_new: bool,
    items: PerItem<ItemCommand>,
    /// The number of decided entries.
    decided: usize,
    /// For each entry, the place of the first entry on its item.
    firsts: Vec<usize>,
    /// The latest state of each item, at the place of its first entry.
    states: PerItem<Option<Arc<ItemState>>>,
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
    /// Begins `command`, whose items are of one table and may repeat. `states` has the current state of each.
    pub fn new(mut command: WriteCommand, states: PerItem<Option<Arc<ItemState>>>) -> Self {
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
            is_new: false,
            command,
            items,
            decided: 0,
            firsts,
            states,
        }
    }

    /// Returns true if every entry is decided.
    pub fn is_done(&self) -> bool {
        self.decided == self.items.len()
    }

    /// Returns the identity of the next sub-batch, if an earlier attempt may have decided that.
    pub fn next_identity(&self) -> Option<RequestIdentity> {
        self.identity.filter(|_| !self.is_new).map(|identity| identity.of_sub_batch(self.decided))
    }

    /// Passes the entries that the next sub-batch's `record` answers, and returns their items.
    pub fn repeat(&mut self, record: &LedgerRecord) -> Vec<ItemKey> {
        let entries = self.items[self.decided..].iter().take(record.responses().len().max(1));
        let items: Vec<_> = entries.map(|entry| entry.item.clone()).collect();
        self.decided += items.len();
        items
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
    /// Decides the next sub-batch of `batch`. After an error, the entries from that sub-batch on are undecided.
    ///
    /// The caller has ruled out [`Self::is_fenced`], and a record of [`BatchEntries::next_identity`]. It first stages the
    /// `deletions` of expired items, also after an error.
    pub fn decide_sub_batch(
        &mut self,
        now_ms: u64,
        batch: &mut BatchEntries,
        deletions: &mut Vec<Decided>,
    ) -> Result<SubBatch, WriteRefusal> {
        if !self.is_member() {
            return Err(WriteRefusal::NotAMember);
        }
        batch.command.request = batch.identity.map(|it| it.of_sub_batch(batch.decided));
        batch.is_new = true;
        let entries = self.take_entries(now_ms, batch, deletions)?;
        batch.decided += entries.len();
        if entries.iter().all(|entry| entry.prepared().is_none()) {
            return Ok(SubBatch::Unwritten(
                entries.into_iter().filter_map(PreparedEntry::unwritten).collect(),
            ));
        }
        let decided = self.conclude(now_ms, &batch.command, entries)?;
        if !batch.is_done() {
            batch.learn(batch.decided - decided.items.len(), &decided);
        }
        Ok(SubBatch::Written(Box::new(decided)))
    }

    /// Prepares as many of the next entries as one change holds.
    fn take_entries(
        &mut self,
        now_ms: u64,
        batch: &mut BatchEntries,
        deletions: &mut Vec<Decided>,
    ) -> Result<PerItem<PreparedEntry>, WriteRefusal> {
        // Only the first sub-batch is likely to take all entries.
        let mut entries =
            PerItem::with_capacity(if batch.decided == 0 { batch.items.len() } else { 0 });
        let mut is_written = vec![false; batch.items.len()];
        let mut bytes = 0;
        let mut epoch = None;
        let bytes_max = self.change_bytes_max();
        for at in batch.decided..batch.items.len() {
            if is_written[batch.firsts[at]] {
                break;
            }
            let mut entry = match self.batch_entry(now_ms, batch, at, deletions) {
                Ok(entry) => entry,
                Err(refusal) => self.refused(batch, at, &refusal)?,
            };
            if at > batch.decided && bytes + entry.bytes() > bytes_max {
                if is_written.contains(&true) || batch.identity.is_none() {
                    break;
                } else if entry.prepared().is_some() {
                    let refusal = OperationError::TooLarge { bytes_max }.into();
                    entry = self.refused(batch, at, &refusal)?;
                }
            }
            if let Some(prepared) = entry.prepared() {
                // A change takes the highest epoch of its items, and a claim's must not pass to the others.
                let own = Some(self.epoch_of(&prepared.item, &prepared.state));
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
        deletions: &mut Vec<Decided>,
    ) -> Result<PreparedEntry, WriteRefusal> {
        let item = batch.items[at].clone();
        if batch.state(at).is_none_or(|state| !state.may_expire()) {
            return self.entry(item, batch.state(at), &batch.command);
        }
        let alone = WriteCommand { items: [item.clone()].into(), ..batch.command.clone() };
        let mut state = [batch.states[batch.firsts[at]].clone()];
        let before = deletions.len();
        self.delete_expired(now_ms, &alone, &mut state, deletions)?;
        deletions[before..].iter().for_each(|deletion| batch.learn(at, deletion));
        self.entry(item, state[0].as_deref(), &batch.command)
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

    /// Returns the epoch that a write of `item` alone would have.
    fn epoch_of(&self, item: &ItemKey, state: &ItemState) -> Epoch {
        let reign = self.catalog().by_id(&item.table).map_or(0, |table| table.reign.epoch);
        state.latest_stamp().unwrap_or_default().epoch().max(Epoch { reign, claim: 0 })
    }
}
