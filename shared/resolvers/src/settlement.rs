//! A settlement dismisses a lost write, restores it, or undoes either.
//!
//! The settled write goes out of effect but stays live, as does the winner that a restore covers. An undo
//! reinstates both. If the restored value was overwritten since, an undo only reopens the conflict.

use core::cmp::Reverse;

use tombolo_causality::{Dot, HybridTimestamp, ReplicaId};
use tombolo_datatypes::{
    DecidedWrite, Delta, ItemLimits, ItemState, Operation, OperationError, Outcome, SettleAction,
    Settlement, WriteId,
};

use crate::{LostWrite, Resolver, Terms};

pub(crate) fn settle(
    resolver: &dyn Resolver,
    state: &ItemState,
    author: ReplicaId,
    settlement: &Settlement,
    limits: &ItemLimits,
) -> Result<Delta, OperationError> {
    let Settlement { element, dot, action } = settlement;
    let element = element.as_ref();
    let found = resolver
        .all_conflicts(state)
        .into_iter()
        .find(|record| record.lost.written.dot == *dot && record.element == element);
    let found = found.ok_or(OperationError::NoSuchConflict)?;
    let (mut delta, outcome) = match (action, found.outcome) {
        (SettleAction::Dismiss, Outcome::Open) => (empty_delta(state)?, Outcome::Dismissed),
        (SettleAction::Restore, Outcome::Open) => {
            (restore(resolver, state, author, &found, limits)?, Outcome::Restored)
        }
        (SettleAction::Undo, Outcome::Open) => return Err(OperationError::NotSettled),
        (SettleAction::Undo, _) => (undo(resolver, state, author, &found)?, Outcome::Open),
        (_, outcome) => return Err(OperationError::AlreadySettled { outcome }),
    };
    delta.settle(element, *dot, outcome);
    Ok(delta)
}

/// Extends `delta` to replace every write covered by one that it replaces.
pub(crate) fn supersede_covered(state: &ItemState, delta: &mut Delta) {
    if !state.has_decisions() {
        return;
    }
    let mut decisions = state.decisions();
    decisions.retain(|decision| decision.settled.outcome == Outcome::Covered);
    // A covering write is later than the covered one, so one pass from the latest follows every chain.
    decisions.sort_by_key(|decision| Reverse(decision.settled.by));
    for DecidedWrite { element, written, settled, .. } in decisions {
        if delta.superseded(element).binary_search(&settled.by.dot).is_ok() {
            delta.supersede(element, written.dot);
        }
    }
}

/// Writes `lost` again and marks the previous winners as covered.
fn restore(
    resolver: &dyn Resolver,
    state: &ItemState,
    author: ReplicaId,
    lost: &LostWrite<'_>,
    limits: &ItemLimits,
) -> Result<Delta, OperationError> {
    let cell = state.cell(lost.element);
    let operation = cell.and_then(|cell| cell.operation(lost.element, &lost.lost.written.dot));
    // A document finds the write by its dot.
    let operation = operation.unwrap_or_else(|| {
        let element = lost.element.cloned();
        let dot = lost.lost.written.dot;
        Operation::Settle(Settlement { element, dot, action: SettleAction::Restore })
    });
    let mut delta = match resolver.write(state, author, operation, Terms::default(), limits) {
        // The lost write was a deletion, and the item is already gone.
        Err(OperationError::NoSuchItem) => return empty_delta(state),
        delta => delta?,
    };
    for dot in delta.superseded(lost.element).to_vec() {
        if state.outcome(lost.element, &dot) == Some(Outcome::Open) {
            delta.settle(lost.element, dot, Outcome::Covered);
        }
    }
    let (after, written) = dry_run(resolver, state, author, &delta);
    match resolver.open_conflicts(&after).into_iter().find(|lost| lost.lost.written == written) {
        Some(lost) => Err(OperationError::WouldLoseAgain { reason: lost.reason.name() }),
        None => Ok(delta),
    }
}

/// Removes the restoring writes of `record` that are still in effect, and reinstates those that they cover.
fn undo(
    resolver: &dyn Resolver,
    state: &ItemState,
    author: ReplicaId,
    record: &LostWrite<'_>,
) -> Result<Delta, OperationError> {
    let mut delta = empty_delta(state)?;
    let element = record.element;
    let mut restoring = state.restorations();
    restoring.retain(|restoration| {
        let is_match = restoration.element == element && restoration.lost == record.lost.written;
        is_match && state.outcome(element, &restoration.by.dot) == Some(Outcome::Open)
    });
    let restoring: Vec<_> = restoring.into_iter().map(|restoration| restoration.by).collect();
    if restoring.is_empty() {
        return Ok(delta);
    }
    for by in &restoring {
        delta.supersede(element, by.dot);
    }
    for decision in state.decisions() {
        let is_covered = decision.settled.outcome == Outcome::Covered;
        if is_covered && decision.element == element && restoring.contains(&decision.settled.by) {
            delta.settle(element, decision.written.dot, Outcome::Open);
        }
    }
    let (after, _) = dry_run(resolver, state, author, &delta);
    // A permanent winner survives being replaced. Elements are exempt: their dot also keeps the set alive.
    let winners = resolver.replaces(&after);
    if element.is_none() && restoring.iter().any(|by| winners.contains(&by.dot)) {
        return Err(OperationError::NotUndoable);
    }
    Ok(delta)
}

fn empty_delta(state: &ItemState) -> Result<Delta, OperationError> {
    Delta::empty(state.data_type()).ok_or(OperationError::NoSuchConflict)
}

/// Applies `delta` to a copy of `state` as the latest possible change. Returns the copy and that change.
fn dry_run(
    resolver: &dyn Resolver,
    state: &ItemState,
    author: ReplicaId,
    delta: &Delta,
) -> (ItemState, WriteId) {
    let latest = HybridTimestamp::MAX;
    let written = WriteId { stamp: latest, dot: Dot::new(author, u64::MAX) };
    let mut after = state.clone();
    resolver.join(&mut after, written, delta);
    (after, written)
}
