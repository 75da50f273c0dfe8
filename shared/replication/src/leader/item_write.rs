//! The leader computes one item's write: it checks the condition and builds the delta.

use std::sync::Arc;

use tombolo_causality::{Dot, HybridTimestamp, VersionVector};
use tombolo_datatypes::{
    Delta, ItemLimits, ItemState, Operation, OperationError, Settlement, WriteId,
};
use tombolo_resolvers::{ResolverKind, Terms};

use super::expiry::is_obstacle;
use super::judgement::Judgement;
use super::preparation::JoinedItem;
use super::user_terms::QuotaCharge;
use super::{
    Condition, ItemCommand, Leader, UserTerms, WriteCommand, WriteRefusal, condition,
    conflict_limits,
};
use crate::gate::delta_protocol_min;
use crate::{Gate, ItemKey, TableShape};

/// The size of a delta that fits a frame under any settings.
pub(super) const ALWAYS_FITTING_BYTES: usize = 1 << 20;

/// An operation that its item accepts.
pub(super) struct Prepared {
    pub(super) item: ItemKey,
    /// A copy of the state before the operation. The join changes it in place.
    pub(super) state: Arc<ItemState>,
    pub(super) delta: Delta,
    pub(super) delta_bytes: usize,
    pub(super) resolver: ResolverKind,
    pub(super) existed: bool,
    pub(super) is_put: bool,
    pub(super) returns_value: bool,
    pub(super) settlement: Option<Box<Settlement>>,
    /// The state after the operation, if another thread has joined it.
    pub(super) joined: Option<Box<JoinedItem>>,
    pub(super) charge: Option<Box<QuotaCharge>>,
}

impl Leader {
    /// Works like [`Self::build_delta`], within the terms of a user.
    pub(super) fn build_user_delta(
        &self,
        user: &UserTerms,
        entry: ItemCommand,
        state: Option<&ItemState>,
        command: &WriteCommand,
        room_bytes: usize,
    ) -> Result<Prepared, WriteRefusal> {
        let table = self.catalog().by_id(&entry.item.table).ok_or(WriteRefusal::NoSuchTable)?;
        let blank = ItemState::new(table.shape.data_type);
        user.check_room(table, &entry.item.key, &entry.operation, state.unwrap_or(&blank))?;
        let judgement = Judgement::of(command, table, &entry);
        let write = self.build_delta(entry, state, command, room_bytes)?;
        if let Some(judgement) = judgement {
            let last =
                WriteId { stamp: HybridTimestamp::MAX, dot: Dot::new(self.replica, u64::MAX) };
            judgement.check(&write, self.provisional_id(table, &write, command).unwrap_or(last))?;
        }
        let now_ms = self.catalog().expiry_ms(command.clock_ms);
        Ok(Prepared { charge: user.charge(table, &write.item.key, &write.state, now_ms), ..write })
    }

    /// Checks the condition and computes the delta. It changes nothing.
    pub(super) fn build_delta(
        &self,
        ItemCommand { item, operation, condition, ttl }: ItemCommand,
        state: Option<&ItemState>,
        command: &WriteCommand,
        room_bytes: usize,
    ) -> Result<Prepared, WriteRefusal> {
        let table = self.catalog().by_id(&item.table).ok_or(WriteRefusal::NoSuchTable)?;
        let shape = &table.shape;
        let data_type = shape.data_type;
        data_type.check_key(item.key.as_str(), &operation)?;
        self.check_lengths(&operation)?;
        if command.claim > 0 && data_type.is_synced() {
            return Err(WriteRefusal::SyncedType { data_type, feature: "global claims" });
        }
        let resolver = shape.resolver.resolver();
        let mut state = state.map_or_else(|| ItemState::new(data_type), ItemState::clone);
        let horizon = self.catalog().horizon_if(table.collects_tombstones());
        state.collect_for_decision(horizon);
        let now_ms = self.catalog().expiry_ms(command.clock_ms);
        let existed = resolver.exists_at(&state, now_ms);
        let settlement = match &operation {
            Operation::Settle(settlement) => Some(Box::new(settlement.clone())),
            _ => None,
        };
        // A deleted item can still have conflicts, and settling them may be conditional on its version.
        let has_version =
            existed || settlement.is_some() && matches!(condition, Some(Condition::Versions(_)));
        let condition =
            condition.map(|named| self.without_undone_versions(named, &table.reign, &state));
        let is_present = |version: &_| state.has_version(version, horizon);
        let present = (state.context(), &is_present as condition::IsPresent<'_>);
        let version = condition::check(condition, shape.resolver, present, has_version)?;
        self.check_table_room(table, &operation, &state)?;
        let is_put = matches!(operation, Operation::Put(_) | Operation::Load(_));
        let returns_value = match operation {
            Operation::Put(_) => shape.resolver.ranks_values() || data_type.has_floor(),
            Operation::Load(_) | Operation::Delete | Operation::Settle(_) => false,
            _ => true,
        };

        let mut limits = ItemLimits { room_bytes, ..self.limits };
        if command.request.is_some() {
            // The remaining siblings are recorded with the response, which is part of the change.
            limits.conflict_bytes_max = limits.conflict_bytes_max.min(limits.value_bytes_max);
        }
        let deadline = Self::deadline(shape, &state, (&operation, ttl), now_ms)?;
        let mut delta = if operation == Operation::Delete
            && is_obstacle(resolver, &state, &operation, now_ms)
        {
            self.expired_deletion(resolver, &state, now_ms)?
        } else {
            let version = version.as_ref();
            let fields = Some(&shape.schema.fields);
            let terms = Terms { version, fields, is_claim: command.claim > 0 };
            resolver.operate_on(&state, self.replica, operation, terms, &limits)?
        };
        if self.keeps_deadlines(shape, settlement.as_deref()) {
            delta.keep_deadlines(VersionVector::new());
        } else if let Some(at_ms) = deadline {
            delta.set_deadline(&state, at_ms);
        }
        check_gate(self.catalog().gate(), &delta)?;
        // A data type limits what it writes. Replacing lost and hidden writes adds to that, and they have no limit.
        let mut delta_bytes = delta.bytes();
        if delta_bytes > limits.change_bytes_max.max(ALWAYS_FITTING_BYTES) {
            return Err(OperationError::TooLarge { bytes_max: limits.change_bytes_max }.into());
        }
        if state.is_contested() {
            self.limit_conflicts(shape, &state, settlement.as_deref(), &mut delta)?;
            delta_bytes = delta.bytes();
        }
        if self.applier.horizon().get(&self.replica) > 0 {
            delta.restart_unknown_tally(&state, &self.replica);
        }
        if delta.longest_dot_list() > Delta::REPLACED_MAX {
            return Err(OperationError::TooManyReplaced { max: Delta::REPLACED_MAX }.into());
        }
        if state.content_bytes() + delta_bytes > limits.item_bytes_max {
            state.limit_growth(
                self.replica,
                &mut delta,
                resolver.winning_side(),
                &horizon,
                &limits,
            )?;
            delta_bytes = delta.bytes();
        }
        if state.has_due_leaves(&horizon) {
            state.collect_for(&delta, horizon);
        }
        self.inherit_rank(&mut delta, &state, table.reign.epoch, command);
        let resolver = shape.resolver;
        Ok(Prepared {
            item,
            state: Arc::new(state),
            delta,
            delta_bytes,
            resolver,
            existed,
            is_put,
            returns_value,
            settlement,
            joined: None,
            charge: None,
        })
    }

    /// Refuses a string that an older member could not return, copy or export.
    fn check_lengths(&self, operation: &Operation) -> Result<(), WriteRefusal> {
        let protocol_min = ItemLimits::LONG_STRINGS_PROTOCOL_MIN;
        let bytes_max = self.limits.value_bytes_max.max(ALWAYS_FITTING_BYTES);
        if self.catalog().gate().allows(protocol_min)
            || operation.longest_drafted_bytes() <= bytes_max
        {
            return Ok(());
        }
        Err(WriteRefusal::UpgradeNeeded { protocol_min })
    }

    /// Extends `delta` to prune the excess conflicts of `state`, or refuses a restore for which there is no room.
    fn limit_conflicts(
        &self,
        shape: &TableShape,
        state: &ItemState,
        settlement: Option<&Settlement>,
        delta: &mut Delta,
    ) -> Result<(), OperationError> {
        conflict_limits::check_restore(state, delta, &self.limits)?;
        let expired = self.expired_conflicts.of(shape);
        if self.keeps_deadlines(shape, settlement) {
            // It adds no conflict, and a deadline may depend on a losing write.
            conflict_limits::prune_only_covered(state, delta, expired, &self.limits);
        } else {
            let resolver = shape.resolver.resolver();
            conflict_limits::prune_conflicts(resolver, state, delta, expired, &self.limits);
        }
        Ok(())
    }
}

fn check_gate(gate: Gate, delta: &Delta) -> Result<(), WriteRefusal> {
    if gate.allows(Gate::NEWEST) {
        return Ok(());
    }
    let protocol_min = delta_protocol_min(delta);
    if !gate.allows(protocol_min) {
        return Err(WriteRefusal::UpgradeNeeded { protocol_min });
    }
    Ok(())
}
