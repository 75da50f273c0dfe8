//! The leader decides a batch's entries of one table in runs. Each run is at most one change.
//!
//! A run ends before a key that it has written, before an item of another epoch, and at the size limit. Under an
//! idempotency key it never ends early without a write, so only the last run can lack a change and its record.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tombolo_causality::Epoch;
use tombolo_datatypes::{ItemState, OperationError};

use super::write::Entry;
use super::{
    Decided, DecidedItem, Effect, ItemCommand, Leader, PerItem, WriteCommand, WriteRefusal,
};
use crate::idempotency::{LedgerRecord, RequestIdentity};
use crate::request::Failure;
use crate::{ItemKey, Key};

/// The entries of one table that a batch has yet to decide.
#[derive(Debug)]
pub struct Batch {
    /// The command, without its items. Its identity is that of the current run.
    command: WriteCommand,
    identity: Option<RequestIdentity>,
    items: PerItem<ItemCommand>,
    /// The number of decided entries.
    decided: usize,
    /// The latest state of each item that has one.
    states: BTreeMap<Key, Arc<ItemState>>,
}

/// Consecutive entries of a batch, each accepted or refused.
#[derive(Debug)]
pub enum Run {
    /// Some entries are written. The caller stages the change.
    Written(Box<Decided>),
    /// All entries are checks, or are refused.
    Unwritten(PerItem<DecidedItem>),
    /// An earlier request with the same idempotency key has decided the entries on these items.
    Repeated(Vec<ItemKey>, Arc<LedgerRecord>),
}

impl Batch {
    /// Begins `command`, whose items are of one table and may repeat. `states` has the current state of each.
    pub fn new(mut command: WriteCommand, states: PerItem<Option<Arc<ItemState>>>) -> Self {
        let items = core::mem::take(&mut command.items);
        let keys = items.iter().map(|it| it.item.key.clone());
        let states = keys.zip(states).filter_map(|(key, state)| Some((key, state?))).collect();
        Self { identity: command.request, command, items, decided: 0, states }
    }

    /// Returns true if every entry is decided.
    pub fn is_done(&self) -> bool {
        self.decided == self.items.len()
    }

    fn learn(&mut self, decided: &Decided) {
        self.states.extend(decided.states().into_iter().map(|(item, state)| (item.key, state)));
    }
}

impl Leader {
    /// Decides the next run of `batch`. After an error, the entries from that run on are undecided.
    ///
    /// The caller has ruled out [`Self::is_fenced`]. It first stages the `deletions` of expired items, also after
    /// an error.
    pub fn decide_run(
        &mut self,
        now_ms: u64,
        batch: &mut Batch,
        deletions: &mut Vec<Decided>,
    ) -> Result<Run, WriteRefusal> {
        if !self.is_member() {
            return Err(WriteRefusal::NotAMember);
        }
        batch.command.request = batch.identity.map(|it| it.of_run(batch.decided));
        if let Some(request) = &batch.command.request
            && let Some(record) = self.repeated(request)?
        {
            let items = batch.items[batch.decided..].iter().take(record.responses().len().max(1));
            let items: Vec<_> = items.map(|it| it.item.clone()).collect();
            batch.decided += items.len();
            return Ok(Run::Repeated(items, record));
        }
        let entries = self.take_entries(now_ms, batch, deletions)?;
        batch.decided += entries.len();
        if entries.iter().all(|entry| entry.prepared().is_none()) {
            return Ok(Run::Unwritten(entries.into_iter().filter_map(Entry::unwritten).collect()));
        }
        let decided = self.conclude(now_ms, &batch.command, entries)?;
        if !batch.is_done() {
            batch.learn(&decided);
        }
        Ok(Run::Written(Box::new(decided)))
    }

    /// Prepares as many of the next entries as one change holds.
    fn take_entries(
        &mut self,
        now_ms: u64,
        batch: &mut Batch,
        deletions: &mut Vec<Decided>,
    ) -> Result<PerItem<Entry>, WriteRefusal> {
        let (mut entries, mut written) = (PerItem::new(), BTreeSet::new());
        let (mut bytes, mut epoch, bytes_max) = (0, None, self.change_bytes_max());
        for at in batch.decided..batch.items.len() {
            let item = batch.items[at].item.clone();
            if written.contains(&item.key) {
                break;
            }
            let mut entry = match self.batch_entry(now_ms, batch, at, deletions) {
                Ok(entry) => entry,
                Err(refusal) => self.refused(batch, at, &refusal)?,
            };
            if at > batch.decided && bytes + entry.bytes() > bytes_max {
                if !written.is_empty() || batch.identity.is_none() {
                    break;
                } else if entry.prepared().is_some() {
                    let refusal = OperationError::TooLarge { bytes_max }.into();
                    entry = self.refused(batch, at, &refusal)?;
                }
            }
            if let Some(prepared) = entry.prepared() {
                // A change takes the highest epoch of its items, and a claim's must not pass to the others.
                let own = Some(self.epoch_of(&item, &prepared.state));
                if epoch.is_some() && epoch != own {
                    break;
                }
                epoch = own;
                written.insert(item.key);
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
        batch: &mut Batch,
        at: usize,
        deletions: &mut Vec<Decided>,
    ) -> Result<Entry, WriteRefusal> {
        let item = batch.items[at].clone();
        let mut state = [batch.states.get(&item.item.key).cloned()];
        if state.iter().flatten().any(|state| !state.deadlines().is_empty()) {
            let alone = WriteCommand { items: [item.clone()].into(), ..batch.command.clone() };
            let before = deletions.len();
            self.delete_expired(now_ms, &alone, &mut state, deletions)?;
            deletions[before..].iter().for_each(|deletion| batch.learn(deletion));
        }
        self.entry(item, state[0].as_deref(), &batch.command)
    }

    fn refused(
        &self,
        batch: &Batch,
        at: usize,
        refusal: &WriteRefusal,
    ) -> Result<Entry, WriteRefusal> {
        let item = batch.items[at].item.clone();
        let state = batch.states.get(&item.key).map(|state| &**state);
        let effect = Effect::Refused(Box::new(Failure::new(refusal.into(), refusal.to_string())));
        self.unwritten(item, state, batch.command.clock_ms, effect).map(Entry::Unwritten)
    }

    /// Returns the epoch that a write of `item` alone would have.
    fn epoch_of(&self, item: &ItemKey, state: &ItemState) -> Epoch {
        let reign = self.catalog().by_id(&item.table).map_or(0, |table| table.reign.epoch);
        state.latest_stamp().unwrap_or_default().epoch().max(Epoch { reign, claim: 0 })
    }
}
