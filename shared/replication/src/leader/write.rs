//! The leader turns a command into one change.
//!
//! It prepares each item, and any of them may refuse. Only then does it allocate the dot, so a refused command
//! leaves no trace.

use core::iter::zip;
use std::collections::BTreeSet;
use std::sync::Arc;

use tombolo_causality::Epoch;
use tombolo_datatypes::{Delta, ItemState, Operation, OperationError, Settlement};
use tombolo_resolvers::{ResolverKind, VisibleItem, WriteId};

use super::{
    Condition, Decided, DecidedItem, ItemCommand, Leader, PerItem, WriteCommand, WriteRefusal,
    condition, prune,
};
use crate::tentative::{self, Tentative};
use crate::{Body, Change, ItemDelta, ItemKey, Strategy, TableDefinition, conflicts};

/// The size that one of several items adds to a change beside its key and delta, its recorded version included.
const ITEM_BYTES: usize = 256;

/// An operation that its item accepts.
pub(super) struct Prepared {
    item: ItemKey,
    /// The state before the operation.
    pub(super) state: ItemState,
    pub(super) delta: Delta,
    pub(super) resolver: ResolverKind,
    existed: bool,
    is_put: bool,
    pub(super) returns_value: bool,
    settlement: Option<Settlement>,
}

impl Leader {
    /// Returns true if the command's table has a home, and this replica does not serve it in the command's
    /// epoch.
    pub fn is_fenced(&self, command: &WriteCommand) -> bool {
        command.table().ok().and_then(|id| self.catalog().by_id(&id)).is_some_and(|table| {
            let epoch = table.shape.strategy.home().map(|_| table.reign.epoch);
            !table.is_writable_by(self.replica) || epoch != command.commit_point.map(|it| it.epoch)
        })
    }

    /// Decides a command. `states` has the current state of each of its items. The caller has ruled out
    /// [`Self::is_fenced`].
    pub fn decide(
        &mut self,
        now_ms: u64,
        command: impl Into<WriteCommand>,
        states: &[Option<&ItemState>],
    ) -> Result<Decided, WriteRefusal> {
        if !self.is_member() {
            return Err(WriteRefusal::NotAMember);
        }
        let command = command.into();
        let table = self.table_of(&command)?;
        let epoch = Epoch { reign: table.reign.epoch, claim: command.claim };
        let tentative = self.tentative(table, &command)?;
        let WriteCommand { items, request, returns, span, .. } = command;
        let mut prepared = PerItem::new();
        for (item, state) in zip(items, states) {
            prepared.push(self.prepare(item, *state, request.is_some())?);
        }
        self.check_size(&prepared)?;
        if request.is_some() {
            self.check_recordable(&prepared)?;
        }

        let latest = prepared.iter().filter_map(|it| it.state.latest_stamp());
        let floor = latest.map(|stamp| stamp.in_epoch(epoch)).max();
        let floor = floor.unwrap_or_default().in_epoch(epoch);
        let mut written = self.allocate_dot(now_ms, Some(floor))?;
        if epoch.claim > 0 {
            written.stamp = written.stamp.marked_by_term();
            self.applier.observe(written.stamp);
        }
        let (mut deltas, mut items) = (Vec::with_capacity(prepared.len()), PerItem::new());
        for prepared in prepared {
            let (delta, item) = self.join_prepared(prepared, written, tentative);
            deltas.push(delta);
            items.push(item);
        }
        let change = Change { span, tentative, ..self.change(written, Body::Items(deltas)) };
        let mut decided = Decided { change, items };
        if let Some(identity) = request {
            self.record(&mut decided, identity.request, returns);
        }
        Ok(decided)
    }

    /// Returns the table whose epoch and strategy govern the change, after checking that they fit all items.
    fn table_of(&self, command: &WriteCommand) -> Result<&TableDefinition, WriteRefusal> {
        let find = |id| self.catalog().by_id(&id).ok_or(WriteRefusal::NoSuchTable);
        let first = find(command.table()?)?;
        match command.items.len() {
            1 => return Ok(first),
            count if count > Change::ITEMS_MAX => return Err(WriteRefusal::ItemCount { count }),
            _ => {}
        }
        let is_plain = |table: &TableDefinition| {
            table.shape.strategy == Strategy::MultiLeader && table.reign.epoch == 0
        };
        let mut seen = BTreeSet::new();
        for ItemCommand { item, .. } in &command.items {
            if item.table != first.id && !(is_plain(first) && is_plain(find(item.table)?)) {
                return Err(WriteRefusal::MixedTables);
            }
            if !seen.insert(item) {
                return Err(WriteRefusal::DuplicateItem { key: item.key.clone() });
            }
        }
        Ok(first)
    }

    /// Returns the mark for `command` if a failover may void it.
    fn tentative(
        &self,
        table: &TableDefinition,
        command: &WriteCommand,
    ) -> Result<Option<Tentative>, WriteRefusal> {
        let is_allowed = self.catalog().gate().allows(Tentative::PROTOCOL_MIN);
        let survives_failover = table.reign.holder.is_some_and(|holder| holder.survives_failover);
        let Some(point) = command.commit_point.filter(|_| survives_failover && is_allowed) else {
            return Ok(None);
        };
        let mut increments = command
            .items
            .iter()
            .map(|item| if let Operation::Increment(by) = item.operation { by } else { 0 });
        let increment = increments.next().unwrap_or(0);
        if increments.any(|by| by != increment) {
            return Err(WriteRefusal::MixedIncrements);
        }
        // The write builds on collected tombstones, so no undo log may hold them as tentative.
        let committed = point.seq.max(self.applier.horizon().get(&self.replica));
        Ok(Some(Tentative { committed, increment }))
    }

    /// Checks the condition and computes the delta. It changes nothing.
    fn prepare(
        &self,
        ItemCommand { item, operation, condition }: ItemCommand,
        state: Option<&ItemState>,
        is_idempotent: bool,
    ) -> Result<Prepared, WriteRefusal> {
        let shape = &self.catalog().by_id(&item.table).ok_or(WriteRefusal::NoSuchTable)?.shape;
        let resolver = shape.resolver.resolver();
        let mut state = state.map_or_else(|| ItemState::new(shape.data_type), ItemState::clone);
        let horizon = self.catalog().horizon_in(&item.table);
        state.collect_tombstones(horizon);
        let existed = resolver.visible(&state).exists();
        let settlement = match &operation {
            Operation::Settle(settlement) => Some(settlement.clone()),
            _ => None,
        };
        // A deleted item can still have conflicts, and settling them may be conditional on its version.
        let has_version =
            existed || settlement.is_some() && matches!(condition, Some(Condition::Versions(_)));
        let is_present = |version: &_| state.has_version(version, horizon);
        let present = (state.context(), &is_present as condition::IsPresent<'_>);
        let version = condition::check(condition, shape.resolver, present, has_version)?;
        let is_put = matches!(operation, Operation::Put(_));
        let returns_value = match operation {
            Operation::Put(_) => shape.resolver.ranks_values(),
            Operation::Delete | Operation::Settle(_) => false,
            _ => true,
        };

        let mut limits = self.item_limits();
        if is_idempotent {
            // The remaining siblings are recorded with the response, which is part of the change.
            limits.conflict_bytes_max = limits.conflict_bytes_max.min(limits.value_bytes_max);
        }
        let mut delta =
            resolver.operate(&state, self.replica, operation, version.as_ref(), &limits)?;
        prune::prune_conflicts(resolver, &state, &mut delta, &self.expired_conflicts, &self.limits);
        if self.applier.horizon().get(&self.replica) > 0 {
            delta.restart_unknown_tally(&state, &self.replica);
        }
        if delta.longest_dot_list() > Delta::REPLACED_MAX {
            return Err(OperationError::TooManyReplaced { max: Delta::REPLACED_MAX }.into());
        }
        let resolver = shape.resolver;
        Ok(Prepared { item, state, delta, resolver, existed, is_put, returns_value, settlement })
    }

    /// Refuses several items that together may not fit into a frame. One item has its own limits.
    fn check_size(&self, prepared: &[Prepared]) -> Result<(), OperationError> {
        let bytes =
            prepared.iter().map(|it| ITEM_BYTES + it.item.key.as_str().len() + it.delta.bytes());
        let bytes_max = self.change_bytes_max();
        if prepared.len() > 1 && bytes.sum::<usize>() > bytes_max {
            return Err(OperationError::TooLarge { bytes_max });
        }
        Ok(())
    }

    /// Returns the size up to which every region accepts a change, whatever its item limit.
    pub(super) fn change_bytes_max(&self) -> usize {
        self.limits.without_large_items().change_bytes_max
    }

    fn join_prepared(
        &self,
        prepared: Prepared,
        written: WriteId,
        tentative: Option<Tentative>,
    ) -> (ItemDelta, DecidedItem) {
        let Prepared { item, mut state, delta, resolver, existed, .. } = prepared;
        let before = prepared.settlement.map(|settlement| (settlement, state.clone()));
        let horizon = self.catalog().horizon_in(&item.table);
        tentative::join(resolver.resolver(), &mut state, (written, &delta), tentative, horizon);
        // The returned version covers all siblings, so the client must see them before it writes on that
        // version.
        let returns_value = prepared.returns_value
            || prepared.is_put
                && matches!(resolver.resolver().visible(&state), VisibleItem::Siblings(_));
        let settled = before.and_then(|(settlement, before)| {
            conflicts::settled(&item, (&before, &state), resolver, &settlement)
        });
        let delta = ItemDelta { table: item.table, key: item.key.clone(), delta };
        let state = Arc::new(state);
        (delta, DecidedItem { item, state, resolver, existed, returns_value, settled })
    }
}
