//! A `PUT` of 80,000 fields is one change, which takes a good part of a second to build. Other writers must not wait.
//!
//! So another thread *prepares* it on a copy of the leader: it checks the conditions, builds the deltas, and joins them
//! under a provisional dot. The result depends only on the catalog, the items' states and their expiry. If those are
//! unchanged, the leader gives the change its dot. Otherwise the preparation is dropped, and has had no effect.
//!
//! The leader still hashes, journals and indexes the change. It also joins a local write into a revision tree or a
//! text, because those keep the ids of writes outside their cells. The limit of a change's size bounds that work.

use core::fmt;
use core::iter::zip;
use std::sync::Arc;

use tombolo_causality::{Dot, Epoch, HybridTimestamp, ReplicaId, VersionVector};
use tombolo_datatypes::{Delta, ItemState, Operation, WriteId};

use super::expiry::has_wholly_expired;
use super::item_write::Prepared;
use super::write::PreparedEntry;
use super::{
    AppliedChange, BatchEntries, Decided, DecidedItem, Effect, ItemCommand, Leader, PerItem,
    SubBatch, WriteCommand, WriteRefusal,
};
use crate::idempotency::RecordedResponse;
use crate::tentative::{self, TentativeItem};
use crate::{Catalog, Change, ItemKey, TableDefinition, TableId};

type States = [Option<Arc<ItemState>>];

/// A copy of the leader for another thread. Nothing that it does takes effect.
#[derive(Debug)]
pub struct Preparer(Leader);

/// The catalog and the states on which something was prepared.
#[derive(Debug)]
struct Premises {
    catalog: Arc<Catalog>,
    states: Vec<Option<Arc<ItemState>>>,
}

/// A command or a sub-batch that lacks only its dot.
pub struct Preparation {
    premises: Premises,
    /// The table of each state.
    tables: Vec<TableId>,
    clock_ms: u64,
    /// True if the entries are the deletions of expired items, which must precede the write.
    deletes_expired: bool,
    entries: Result<PerItem<PreparedEntry>, WriteRefusal>,
}

/// A remote change that is joined into its items.
#[derive(Debug)]
pub struct JoinedChange {
    premises: Premises,
    applied: AppliedChange,
}

/// An item's state after a write with a provisional id.
pub(super) struct JoinedItem {
    pub(super) state: ItemState,
    pub(super) provisional: WriteId,
    /// The response for the idempotency record, if it has the item's value.
    pub(super) response: Option<RecordedResponse>,
}

impl Premises {
    fn hold(&self, leader: &Leader, states: &States) -> bool {
        // Comparing the states is cheap: identical `Arc`s are equal by pointer. Only an item that was decoded again is
        // compared by value.
        Arc::ptr_eq(&self.catalog, leader.catalog()) && self.states == states
    }
}

impl Preparation {
    /// True if `leader` would decide the same on `states` at `clock_ms`. A lifetime counts from the preparation.
    pub fn is_current(&self, leader: &Leader, states: &States, clock_ms: u64) -> bool {
        let catalog = leader.catalog();
        let expires_alike = |(table, state): (&TableId, &Option<Arc<ItemState>>)| {
            let Some(state) = state.as_deref().filter(|state| state.may_expire()) else {
                return true;
            };
            let Some(table) = catalog.by_id(table) else { return true };
            let expiry_at = |clock_ms| {
                let now_ms = catalog.expiry_ms(clock_ms);
                (
                    table.shape.resolver.resolver().is_expired(state, now_ms),
                    has_wholly_expired(state, now_ms),
                )
            };
            expiry_at(self.clock_ms) == expiry_at(clock_ms)
        };
        self.premises.hold(leader, states) && zip(&self.tables, states).all(expires_alike)
    }

    /// True if it only [deletes expired items](Leader::finish_deletions). The write itself is decided afterwards.
    pub fn deletes_expired(&self) -> bool {
        self.deletes_expired
    }

    /// Returns the deltas of the change, in their order.
    pub fn deltas(&self) -> Vec<(&ItemKey, &Delta)> {
        let writes = self.entries.iter().flatten().filter_map(PreparedEntry::prepared);
        writes.map(|write| (&write.item, &write.delta)).collect()
    }
}

impl JoinedChange {
    /// True if `leader` would get the same from `states`.
    pub fn is_current(&self, leader: &Leader, states: &States) -> bool {
        self.premises.hold(leader, states)
    }
}

impl Preparer {
    /// Returns the author of the prepared change, and the dependencies that it would have now.
    pub fn origin(&self) -> (ReplicaId, Arc<VersionVector>) {
        (self.0.replica, Arc::clone(&self.0.deps))
    }

    /// Prepares `command` on the `states` of its items.
    pub fn command(self, mut command: WriteCommand, states: &States) -> Preparation {
        let items = keys_of(&command.items);
        let mut unexpired = states.to_vec();
        let mut deletions = Vec::new();
        let deleted = self.0.scratch().delete_expired(0, &command, &mut unexpired, &mut deletions);
        let entries = deleted.and_then(|()| {
            let unexpired: Vec<_> = unexpired.iter().map(Option::as_deref).collect();
            self.0.entries(&mut command, &unexpired)
        });
        self.complete(&command, &items, states, entries, &deletions)
    }

    /// Prepares the next sub-batch of a slice. The slice must be planned again before it is decided.
    pub fn sub_batch(self, batch: &mut BatchEntries) -> Preparation {
        let states = batch.slice_states();
        let mut deletions = Vec::new();
        let entries = self.0.scratch().take_entries(0, batch, &mut deletions);
        let items = keys_of(&batch.remaining()[..states.len()]);
        self.complete(batch.command(), &items, &states, entries, &deletions)
    }

    /// Joins a remote change into the `states` of its items. Returns `None` if it is rejected, quarantined or known.
    pub fn remote(mut self, change: &Change, states: &States) -> Option<JoinedChange> {
        let premises = self.premises(states);
        let mut items = zip(change.deltas(), states);
        let read = |item: &ItemKey| {
            let found = items.find(|(delta, _)| delta.table == item.table && delta.key == item.key);
            found.map(|(_, state)| state.clone()).ok_or(())
        };
        let applied = self.0.apply(change, read).ok()?;
        (applied.is_new && applied.quarantined.is_none())
            .then_some(JoinedChange { premises, applied })
    }

    fn premises(&self, states: &States) -> Premises {
        Premises { catalog: Arc::clone(self.0.catalog()), states: states.to_vec() }
    }

    fn complete(
        &self,
        command: &WriteCommand,
        items: &[ItemKey],
        states: &States,
        mut entries: Result<PerItem<PreparedEntry>, WriteRefusal>,
        deletions: &[Decided],
    ) -> Preparation {
        let deletes_expired = !deletions.is_empty();
        if deletes_expired {
            // The entries depend on deletions that have only provisional dots. So prepare only the deletions; the write
            // is decided afterwards.
            let is_deleted =
                |item: &ItemKey| deletions.iter().any(|deletion| deletion.items[0].item == *item);
            let expired = zip(items, states).filter(|(item, _)| is_deleted(item));
            let deleted = expired.map(|(item, state)| {
                let deletion = ItemCommand::new(item.clone(), Operation::Delete);
                self.0.entry(deletion, state.as_deref(), &deletion_terms(command), usize::MAX)
            });
            entries = deleted.collect();
        }
        if let Ok(entries) = &mut entries {
            self.join_all(entries, command);
        }
        Preparation {
            premises: self.premises(states),
            tables: items.iter().map(|item| item.table).collect(),
            clock_ms: command.clock_ms,
            deletes_expired,
            entries,
        }
    }

    fn join_all(&self, entries: &mut [PreparedEntry], command: &WriteCommand) {
        let entry_bytes = entries.iter().map(PreparedEntry::bytes).sum();
        let mut room = self.0.recording_room(entry_bytes);
        for entry in entries {
            let PreparedEntry::Write(write, _) = entry else { continue };
            let Some(mut joined) = self.join(write, command) else { continue };
            if command.request.is_some() && write.returns_value {
                let item = DecidedItem {
                    item: write.item.clone(),
                    effect: Effect::Written,
                    state: Arc::new(joined.state.clone()),
                    resolver: write.resolver,
                    existed: write.existed,
                    returns_value: true,
                    settled: None,
                };
                room -= joined.response.insert(item.recorded(command.returns, room)).value_bytes();
            }
            write.joined = Some(Box::new(joined));
        }
    }

    /// Joins a write under the earliest id that it can get.
    fn join(&self, write: &Prepared, command: &WriteCommand) -> Option<JoinedItem> {
        let leader = &self.0;
        if !write.delta.may_be_provisional() {
            return None;
        }
        let table = leader.catalog().by_id(&write.item.table)?;
        let provisional = leader.provisional_id(table, write, command)?;
        let mark = leader
            .committed_seq(table, command)
            .map(|committed| TentativeItem { committed, increment: 0 });
        let horizon = leader.catalog().horizon_in(&table.id);
        let mut state = ItemState::clone(&write.state);
        tentative::join(
            write.resolver.resolver(),
            &mut state,
            (provisional, &write.delta),
            mark,
            horizon,
        )
        .then_some(JoinedItem { state, provisional, response: None })
    }
}

impl Leader {
    /// Returns a copy that prepares one change.
    pub fn preparer(&self) -> Preparer {
        Preparer(self.scratch())
    }

    /// Returns a throwaway copy, which can allocate dots without effect.
    pub(super) fn scratch(&self) -> Self {
        Self {
            applier: self.applier.scratch(),
            deps: Arc::clone(&self.deps),
            horizon: Arc::clone(&self.horizon),
            expired_conflicts: self.expired_conflicts.clone(),
            full_tables: self.full_tables.clone(),
            ..*self
        }
    }

    /// Returns the earliest id that `write` can get, unless its item has the last of all stamps.
    pub(super) fn provisional_id(
        &self,
        table: &TableDefinition,
        write: &Prepared,
        command: &WriteCommand,
    ) -> Option<WriteId> {
        let epoch = Epoch { reign: table.reign.epoch, claim: command.claim };
        let latest = write.state.latest_stamp().unwrap_or_default().in_epoch(epoch);
        let stamp =
            HybridTimestamp::from_bits(latest.to_bits().checked_add(1)?).in_epoch(latest.epoch());
        let dot = Dot::new(self.replica, self.applied().get(&self.replica) + 1);
        Some(write.delta.write_id(WriteId { stamp, dot }))
    }

    /// Does [`Self::decide`] with the [current](Preparation::is_current) preparation of `command`.
    pub fn finish(
        &mut self,
        now_ms: u64,
        command: &WriteCommand,
        preparation: Preparation,
    ) -> Result<Decided, WriteRefusal> {
        self.conclude(now_ms, command, preparation.entries?)
    }

    /// Does [`Self::decide_sub_batch`] with its current preparation.
    pub fn finish_sub_batch(
        &mut self,
        now_ms: u64,
        batch: &mut BatchEntries,
        preparation: Preparation,
    ) -> Result<SubBatch, WriteRefusal> {
        self.conclude_sub_batch(now_ms, batch, preparation.entries?)
    }

    /// Does [`Self::apply`] with the current result of [`Preparer::remote`].
    ///
    /// # Panics
    /// Panics if the change does not continue its stream.
    pub fn finish_remote(&mut self, change: &Change, joined: JoinedChange) -> AppliedChange {
        // The other checks of `apply` hold for good, because the applied vector only grows.
        let last = self.applied().get(&change.dot.replica);
        if change.dot.seq <= last {
            return AppliedChange::default();
        }
        assert_eq!(change.dot.seq, last + 1, "a stream is applied without gaps");
        self.applier.learn(change);
        self.depend_on(change.dot);
        joined.applied
    }

    /// Does [`Self::delete_expired`] with a current preparation. The caller stages the `deletions`, also after an error.
    pub fn finish_deletions(
        &mut self,
        now_ms: u64,
        command: &WriteCommand,
        preparation: Preparation,
        deletions: &mut Vec<Decided>,
    ) -> Result<(), WriteRefusal> {
        for entry in preparation.entries? {
            deletions.push(self.conclude(now_ms, &deletion_terms(command), [entry].into())?);
        }
        Ok(())
    }
}

fn keys_of(entries: &[ItemCommand]) -> Vec<ItemKey> {
    entries.iter().map(|entry| entry.item.clone()).collect()
}

/// Returns the terms on which the expired items of `command` are deleted.
fn deletion_terms(command: &WriteCommand) -> WriteCommand {
    WriteCommand {
        commit_point: command.commit_point,
        clock_ms: command.clock_ms,
        ..WriteCommand::default()
    }
}

impl fmt::Debug for Preparation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Preparation").field("tables", &self.tables).finish_non_exhaustive()
    }
}
