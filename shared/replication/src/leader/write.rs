//! The leader turns a command into one change.
//!
//! It prepares each item, and any of them may refuse. Only then does it allocate the dot, so a refused command
//! leaves no trace.

use core::iter::zip;
use std::sync::Arc;

use tombolo_causality::{Epoch, HybridTimestamp};
use tombolo_datatypes::{ItemLimits, ItemState, Operation, OperationError};
use tombolo_resolvers::{VisibleItem, WriteId};

use super::batch::Unrecorded;
use super::claim::marked_by_term;
use super::item_write::{ALWAYS_FITTING_BYTES, Prepared};
use super::{
    Decided, DecidedItem, Effect, ItemCommand, Leader, PerItem, TurnLimits, WriteCommand,
    WriteRefusal,
};
use crate::tentative::{self, CommitPoint, Tentative, TentativeItem};
use crate::{Body, Change, ItemDelta, TableDefinition, conflicts};

/// The size that one of several items adds to a change beside its key and delta, its recorded version included.
pub(super) const ITEM_BYTES: usize = 256;

/// The size that a key of Redis commands adds to a change beside its name and delta. Redis commands record no versions.
pub(super) const DRAFTED_ITEM_BYTES: usize = 64;

/// A `RENAME` adds the deletion of its source to the largest copy. The room for the smallest batch holds that in a frame.
const RENAMING_BYTES: usize = 3 << 10;

/// One entry of a command that has yet to get its dot.
pub(super) enum PreparedEntry {
    /// A write, and the amount that it adds to a counter.
    Write(Prepared, i64),
    /// A check, or a refused entry of a batch.
    Unwritten(DecidedItem),
}

impl PreparedEntry {
    pub(super) fn prepared(&self) -> Option<&Prepared> {
        match self {
            Self::Write(prepared, _) => Some(prepared),
            Self::Unwritten(_) => None,
        }
    }

    pub(super) fn unwritten(self) -> Option<DecidedItem> {
        match self {
            Self::Write(..) => None,
            Self::Unwritten(item) => Some(item),
        }
    }

    /// Estimates from above what it adds to a change.
    pub(super) fn bytes(&self) -> usize {
        ITEM_BYTES + self.content_bytes()
    }

    fn content_bytes(&self) -> usize {
        match self {
            Self::Write(it, _) => it.item.key.as_str().len() + it.delta_bytes,
            Self::Unwritten(it) => it.effect.refusal().map_or(0, |it| it.detail.len()),
        }
    }
}

impl Leader {
    /// Returns true if a table of the command has a home, and this replica does not serve it in the command's
    /// epoch.
    pub fn is_fenced(&self, command: &WriteCommand) -> bool {
        command
            .tables()
            .filter_map(|id| self.catalog().by_id(&id))
            .any(|table| self.is_fenced_from(table, command.commit_point))
    }

    /// Does [`Self::is_fenced`] for one table.
    pub fn is_fenced_from(&self, table: &TableDefinition, point: Option<CommitPoint>) -> bool {
        let epoch = table.shape.strategy.home().map(|_| table.reign.epoch);
        !table.is_writable_by(self.replica) || epoch != point.map(|it| it.epoch)
    }

    /// Decides a command that writes at least one item. `states` has the current state of each of its items. The
    /// caller has ruled out [`Self::is_fenced`].
    pub fn decide(
        &mut self,
        now_ms: u64,
        command: impl Into<WriteCommand>,
        states: &[Option<&ItemState>],
    ) -> Result<Decided, WriteRefusal> {
        let mut command = command.into();
        let entries = self.entries(&mut command, states)?;
        self.conclude(now_ms, &command, entries)
    }

    /// Takes the items out of `command` and prepares them. If they do not fit the change, it shortens their removals.
    pub(super) fn entries(
        &self,
        command: &mut WriteCommand,
        states: &[Option<&ItemState>],
    ) -> Result<PerItem<PreparedEntry>, WriteRefusal> {
        if !self.is_member() {
            return Err(WriteRefusal::NotAMember);
        }
        command.governing_table(self.catalog())?;
        let members_epoch = self.catalog().members().map_or(0, |members| members.epoch());
        if command.members_epoch.is_some_and(|epoch| epoch != members_epoch) {
            return Err(WriteRefusal::MembersChanged);
        }
        let items = core::mem::take(&mut command.items);
        assert_eq!(items.len(), states.len(), "each item of a command comes with its state");
        let removes_leaves = |(item, state): (&ItemCommand, Option<&ItemState>)| {
            state.is_some_and(|state| item.operation.removes_leaves_of(state))
        };
        if items.len() > 1 && zip(&items, states.iter().copied()).any(removes_leaves) {
            return match self.fitting_entries(items.clone(), command, states) {
                Err(WriteRefusal::Operation(OperationError::TooLarge { .. })) => {
                    let limits = self.limits.with_short_removals();
                    self.scratch().with_limits(limits).fitting_entries(items, command, states)
                }
                entries => entries,
            };
        }
        self.fitting_entries(items, command, states)
    }

    /// Prepares the items of `command`. It stops at the first that does not fit the change.
    fn fitting_entries(
        &self,
        items: PerItem<ItemCommand>,
        command: &WriteCommand,
        states: &[Option<&ItemState>],
    ) -> Result<PerItem<PreparedEntry>, WriteRefusal> {
        let count = items.len();
        let mut entries = PerItem::with_capacity(count);
        let is_drafted =
            command.request.is_none() && items.iter().all(|item| item.operation.is_drafted());
        let bytes_max = if is_drafted { self.drafted_bytes_max() } else { self.change_bytes_max() };
        let item_bytes = if is_drafted { DRAFTED_ITEM_BYTES } else { ITEM_BYTES };
        // One item has its own limits.
        let mut room = if count > 1 { bytes_max } else { usize::MAX };
        for (index, (item, state)) in zip(items, states).enumerate() {
            let entry =
                self.entry(item, *state, command, room).map_err(|refusal| match refusal {
                    WriteRefusal::Operation(OperationError::TooLarge { .. }) if count > 1 => {
                        OperationError::TooLarge { bytes_max }.into()
                    }
                    refusal => refusal.among(index, count),
                })?;
            if count > 1 {
                room = room
                    .checked_sub(item_bytes + entry.content_bytes())
                    .ok_or(OperationError::TooLarge { bytes_max })?;
            }
            entries.push(entry);
        }
        Ok(entries)
    }

    /// Prepares or checks one item of `command`. It changes nothing, and may stop once the delta exceeds `room` bytes.
    pub(super) fn entry(
        &self,
        item: ItemCommand,
        state: Option<&ItemState>,
        command: &WriteCommand,
        room: usize,
    ) -> Result<PreparedEntry, WriteRefusal> {
        let increment = match item.operation {
            Operation::Check => return self.check(item, state, command.clock_ms),
            Operation::Increment(by) => by,
            _ => 0,
        };
        let prepared = match &command.user {
            Some(user) => self.build_user_delta(user, item, state, command, room),
            None => self.build_delta(item, state, command, room),
        }?;
        Ok(PreparedEntry::Write(prepared, increment))
    }

    /// Makes one change of `entries`. `command` supplies all but the items.
    pub(super) fn conclude(
        &mut self,
        now_ms: u64,
        command: &WriteCommand,
        entries: PerItem<PreparedEntry>,
    ) -> Result<Decided, WriteRefusal> {
        self.conclude_after(now_ms, command, Unrecorded::default(), entries)
    }

    /// Does [`Self::conclude`] for a sub-batch that has begun with `earlier` entries.
    pub(super) fn conclude_after(
        &mut self,
        now_ms: u64,
        command: &WriteCommand,
        earlier: Unrecorded,
        entries: PerItem<PreparedEntry>,
    ) -> Result<Decided, WriteRefusal> {
        let writes = entries.iter().filter_map(PreparedEntry::prepared);
        let first = writes.clone().next().ok_or(WriteRefusal::ItemCount { count: 0 })?;
        let table = self.catalog().by_id(&first.item.table).ok_or(WriteRefusal::NoSuchTable)?;
        let epoch = Epoch { reign: table.reign.epoch, claim: command.claim };
        let committed = self.committed_seq(table, command);
        let recorded =
            command.request.map(|it| (it, entries.iter().map(PreparedEntry::bytes).sum()));

        let mut floor = HybridTimestamp::ZERO.in_epoch(epoch);
        for stamp in writes.filter_map(|write| write.stamp_floor(command)) {
            floor = floor.time().max(stamp.time()).in_epoch(floor.epoch().max(stamp.epoch()));
        }
        let mut written = self.allocate_dot(now_ms, Some(floor))?;
        if epoch.claim > 0 {
            written.stamp = marked_by_term(written.stamp, written.stamp.epoch().claim);
            self.applier.observe(written.stamp);
        }
        // A wrong clock may have given an item the last of all stamps, whose successor is the same.
        assert!(written.stamp >= floor.next(), "a change is stamped later than its items");
        let (mut deltas, mut items) =
            (Vec::with_capacity(entries.len()), PerItem::with_capacity(entries.len()));
        let mut tentative = committed.map(Tentative::new);
        let mut rendered = Vec::new();
        for entry in entries {
            items.push(match entry {
                PreparedEntry::Unwritten(item) => item,
                PreparedEntry::Write(mut prepared, increment) => {
                    let response =
                        prepared.joined.as_mut().and_then(|joined| joined.response.take());
                    rendered.extend(response.map(|response| (items.len(), response)));
                    let mark = tentative.as_mut().map(|it| it.add(deltas.len(), increment));
                    let (delta, item) = self.join_prepared(prepared, written, mark);
                    deltas.push(delta);
                    item
                }
            });
        }
        let change = self.change(written, Body::Items(deltas));
        self.applier.note_stamp(change.latest_time());
        let mut decided =
            Decided { change: Change { span: command.span, tentative, ..change }, items };
        if let Some((identity, entry_bytes)) = recorded {
            self.record(&mut decided, identity, command.returns, entry_bytes, earlier, rendered);
        }
        Ok(decided)
    }

    /// Returns the size up to which every region accepts a change, whatever its item limit.
    pub(super) fn change_bytes_max(&self) -> usize {
        ItemLimits::CHANGE_VALUES_MAX * self.limits.value_bytes_max
    }

    /// Returns the size of a change of Redis commands. Several keys get the room that one key has.
    pub(super) fn drafted_bytes_max(&self) -> usize {
        self.limits.change_bytes_max.max(ALWAYS_FITTING_BYTES) + RENAMING_BYTES
    }

    /// Returns the sequence up to which this home's writes are committed, if `command` writes `table` tentatively.
    pub(super) fn committed_seq(
        &self,
        table: &TableDefinition,
        command: &WriteCommand,
    ) -> Option<u64> {
        let is_tentative = table.reign.holder.is_some_and(|holder| holder.survives_failover);
        let point = command.commit_point.filter(|_| is_tentative)?;
        // The write builds on collected tombstones, so no undo log may hold them as tentative.
        Some(point.seq.max(self.applier.horizon().get(&self.replica)))
    }

    fn join_prepared(
        &self,
        prepared: Prepared,
        written: WriteId,
        tentative: Option<TentativeItem>,
    ) -> (ItemDelta, DecidedItem) {
        let Prepared { item, mut state, delta, resolver, existed, .. } = prepared;
        let before = prepared.settlement.map(|settlement| (settlement, Arc::clone(&state)));
        let horizon = self.catalog().horizon_in(&item.table);
        let join = |state: &mut Arc<ItemState>| {
            let state = Arc::make_mut(state);
            tentative::join(resolver.resolver(), state, (written, &delta), tentative, horizon)
        };
        let renamed = prepared
            .joined
            .and_then(|joined| joined.state.rename_write(&delta, joined.provisional, written));
        if let Some(renamed) = renamed {
            debug_assert!(
                delta.work() > TurnLimits::DEFAULT.small || join(&mut state) && *state == renamed
            );
            state = Arc::new(renamed);
        } else {
            join(&mut state);
        }
        if let Some(charge) = prepared.charge {
            charge.count(&item, &state);
        }
        // The returned version covers all siblings, so the client must see them before it writes on that
        // version.
        let returns_value = prepared.returns_value
            || prepared.is_put
                && matches!(resolver.resolver().visible(&state), VisibleItem::Siblings(_));
        let settled = before.and_then(|(settlement, before)| {
            conflicts::settled(&item, (&before, &state), resolver, &settlement)
        });
        let delta = ItemDelta { table: item.table, key: item.key.clone(), delta };
        let effect = Effect::Written;
        (delta, DecidedItem { item, effect, state, resolver, existed, returns_value, settled })
    }
}
