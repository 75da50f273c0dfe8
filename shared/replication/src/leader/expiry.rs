//! The leader gives writes their deadlines, and deletes an expired item before it writes it again.
//!
//! The deletion is an ordinary change, so applying a change never reads a clock. It removes all that collection
//! would, so regions agree whether or not they have collected the item. It cannot be part of the write's change,
//! because a dot names only one delta of an item.

use std::sync::Arc;

use tombolo_datatypes::{
    Delta, ItemLimits, ItemState, Operation, OperationError, SettleAction, Settlement,
};
use tombolo_resolvers::Resolver;

use super::{Decided, ItemCommand, Leader, WriteCommand, WriteRefusal};
use crate::request::Ttl;
use crate::{Gate, TableShape};

impl Leader {
    /// Deletes the expired items that `command` writes, each by a change of its own, and updates their `states`.
    /// The caller stages the `deletions`, also after an error, and then decides the command.
    ///
    /// If an item would refuse the command, nothing is deleted, and the expired items get no state.
    pub fn delete_expired(
        &mut self,
        now_ms: u64,
        command: &WriteCommand,
        states: &mut [Option<Arc<ItemState>>],
        deletions: &mut Vec<Decided>,
    ) -> Result<(), WriteRefusal> {
        let WriteCommand { items, commit_point, clock_ms, .. } = command;
        let mut expired = Vec::new();
        for (at, (item, state)) in items.iter().zip(&mut *states).enumerate() {
            if let Some(state) = state.take_if(|state| self.must_delete(item, state, *clock_ms)) {
                expired.push((at, state));
            }
        }
        let accepts = |(item, state): (&ItemCommand, &Option<Arc<ItemState>>)| {
            self.accepts(item, state.as_deref(), command)
        };
        if expired.is_empty() || !items.iter().zip(&*states).all(accepts) {
            return Ok(());
        }
        for (at, state) in expired {
            let deletion = ItemCommand::new(items[at].item.clone(), Operation::Delete);
            let deletion = WriteCommand {
                commit_point: *commit_point,
                clock_ms: *clock_ms,
                ..deletion.into()
            };
            let decided = self.decide(now_ms, deletion, &[Some(&state)]);
            let decided = decided.map_err(|refusal| of_expired(refusal).among(at, items.len()))?;
            states[at] = decided.items.first().map(|it| Arc::clone(&it.state));
            deletions.push(decided);
        }
        Ok(())
    }

    fn accepts(&self, item: &ItemCommand, state: Option<&ItemState>, of: &WriteCommand) -> bool {
        self.entry(item.clone(), state, of, usize::MAX).is_ok()
    }

    /// Returns true if `state` has expired, and holds more than tombstones.
    pub(super) fn must_delete(
        &self,
        command: &ItemCommand,
        state: &ItemState,
        clock_ms: u64,
    ) -> bool {
        if command.operation.handles_expiry() || !state.may_expire() {
            return false;
        }
        let catalog = self.catalog();
        let Some(table) = catalog.by_id(&command.item.table) else { return false };
        let resolver = table.shape.resolver.resolver();
        let now_ms = catalog.expiry_ms(clock_ms);
        !catalog.horizon_in(&table.id).has_expired(state)
            && is_obstacle(resolver, state, &command.operation, now_ms)
    }

    /// Computes the deletion of an expired item. Its conflicts stay as long as any of its writes is unexpired.
    pub(super) fn expired_deletion(
        &self,
        resolver: &dyn Resolver,
        state: &ItemState,
        now_ms: u64,
    ) -> Result<Delta, OperationError> {
        let limits = ItemLimits { siblings_max: usize::MAX, ..self.limits };
        let mut delta = if resolver.visible(state).exists() {
            resolver.operate(state, self.replica, Operation::Delete, None, &limits)?
        } else {
            Delta::empty(state.data_type()).ok_or(OperationError::NoSuchItem)?
        };
        delta.mark_as_expiry();
        if has_wholly_expired(state, now_ms) {
            let lost = resolver.all_conflicts(state).into_iter();
            let lost = lost.map(|it| (it.element, it.lost.written.dot));
            let settled = state.decisions().into_iter().map(|it| (it.element, it.written.dot));
            lost.chain(settled).for_each(|(path, dot)| delta.supersede(path, dot));
            state.supersede_hidden(&mut delta);
        }
        Ok(delta)
    }

    /// Returns true if `settlement` writes no value, and every member reads a delta that keeps the deadlines.
    pub(super) fn keeps_deadlines(
        &self,
        shape: &TableShape,
        settlement: Option<&Settlement>,
    ) -> bool {
        settlement.is_some_and(|it| it.action != SettleAction::Restore)
            && can_keep_deadlines(self.catalog().gate(), shape)
    }

    /// Returns the deadline of a write on `state`. A settlement repeats it, unless it [keeps](Self::keeps_deadlines) it.
    pub(super) fn deadline(
        shape: &TableShape,
        state: &ItemState,
        (operation, ttl): (&Operation, Ttl),
        now_ms: u64,
    ) -> Result<Option<u64>, WriteRefusal> {
        let resolver = shape.resolver.resolver();
        let ttl_ms = match (operation, ttl) {
            _ if operation.handles_expiry() => return Ok(None),
            (Operation::Check, _) | (_, Ttl::Never) => return Ok(None),
            (
                Operation::Delete
                | Operation::Settle(Settlement { action: SettleAction::Restore, .. }),
                _,
            ) => return Ok(state.collectable_at()),
            (Operation::Settle(_), _) => return Ok(resolver.deadline(state)),
            (_, Ttl::After(_) | Ttl::At(_)) if !shape.allows_expiry() => {
                return Err(WriteRefusal::ExpiryUnsupported { kind: shape.kind() });
            }
            (_, Ttl::After(ttl_ms)) => Some(ttl_ms),
            (_, Ttl::At(at_ms)) => Some(at_ms.saturating_sub(now_ms)),
            (Operation::Put(_), Ttl::Unnamed) => shape.schema.ttl_ms,
            (_, Ttl::Unnamed) if resolver.visible(state).exists() => {
                return Ok(resolver.deadline(state));
            }
            (_, Ttl::Unnamed) => shape.schema.ttl_ms,
        };
        Ok(ttl_ms.map(|ttl_ms| now_ms.saturating_add(ttl_ms.min(Ttl::MS_MAX))))
    }
}

/// Returns true if the items of `shape` can expire, and every member reads a delta that keeps their deadlines.
pub(super) fn can_keep_deadlines(gate: Gate, shape: &TableShape) -> bool {
    shape.allows_expiry() && gate.allows(Delta::KEPT_DEADLINES_PROTOCOL_MIN)
}

/// Returns true if `operation` must not build on `state`, because values or conflicts in it have expired.
pub(super) fn is_obstacle(
    resolver: &dyn Resolver,
    state: &ItemState,
    operation: &Operation,
    now_ms: u64,
) -> bool {
    let hides_value = || resolver.is_expired(state, now_ms) && resolver.visible(state).exists();
    match operation {
        _ if operation.handles_expiry() => false,
        Operation::Check => false,
        Operation::Settle(_) => has_wholly_expired(state, now_ms),
        _ if has_wholly_expired(state, now_ms) => {
            hides_value() || !resolver.all_conflicts(state).is_empty()
        }
        _ => hides_value(),
    }
}

/// Rewords the refusal of an expired item's deletion, which no smaller write avoids.
fn of_expired(refusal: WriteRefusal) -> WriteRefusal {
    match refusal {
        WriteRefusal::Operation(OperationError::TooLarge { .. }) => {
            OperationError::ExpiredTooLarge.into()
        }
        other => other,
    }
}

pub(super) fn has_wholly_expired(state: &ItemState, now_ms: u64) -> bool {
    state.collectable_at().is_some_and(|at_ms| at_ms <= now_ms)
}
