//! A settlement dismisses a lost write, restores it, or undoes either.
//!
//! The settled write goes out of effect but stays live, as does the winner that a restore covers. An undo
//! reinstates both. If the restored value was overwritten since, the newer write still wins and only the
//! conflict reopens.

use core::cmp::Reverse;

use tombolo_causality::{Dot, HybridTimestamp, ReplicaId};
use tombolo_datatypes::{
    Delta, ItemLimits, ItemState, Mark, Operation, OperationError, Outcome, Settlement, Verdict,
    Written,
};

use crate::{Lost, Resolver, ShownValue};

/// Computes the delta for `settlement`.
pub(crate) fn settle(
    resolver: &dyn Resolver,
    state: &ItemState,
    author: ReplicaId,
    settlement: &Settlement,
    limits: &ItemLimits,
) -> Result<Delta, OperationError> {
    let Settlement { element, dot, verdict } = settlement;
    let element = element.as_ref();
    let found = resolver
        .records(state)
        .into_iter()
        .find(|record| record.lost.written.dot == *dot && record.element == element);
    let found = found.ok_or(OperationError::NoSuchConflict)?;
    let (mut delta, outcome) = match (verdict, found.outcome) {
        (Verdict::Dismiss, Outcome::Open) => (ending(state)?, Outcome::Dismissed),
        (Verdict::Restore, Outcome::Open) => {
            (restored(resolver, state, author, &found, limits)?, Outcome::Restored)
        }
        (Verdict::Undo, Outcome::Open) => return Err(OperationError::NotSettled),
        (Verdict::Undo, _) => (taken_back(resolver, state, author, &found)?, Outcome::Open),
        (_, outcome) => return Err(OperationError::AlreadySettled { outcome }),
    };
    delta.settle(element, *dot, outcome);
    Ok(delta)
}

/// Extends `delta` to replace every write covered by one that it replaces.
pub(crate) fn end_what_goes_with(state: &ItemState, delta: &mut Delta) {
    let mut marks = state.marks();
    marks.retain(|mark| mark.settled.outcome == Outcome::Covered);
    // A covering write is later than the covered one, so one pass from the latest follows every chain.
    marks.sort_by_key(|mark| Reverse(mark.settled.by));
    for Mark { element, written, settled, .. } in marks {
        if delta.ended(element).binary_search(&settled.by.dot).is_ok() {
            delta.end(element, written.dot);
        }
    }
}

/// Writes `lost` again and marks the previous winners as covered.
fn restored(
    resolver: &dyn Resolver,
    state: &ItemState,
    author: ReplicaId,
    lost: &Lost<'_>,
    limits: &ItemLimits,
) -> Result<Delta, OperationError> {
    let mut delta = match resolver.write(state, author, again(lost), None, limits) {
        // The lost write was a deletion, and the item is already gone.
        Err(OperationError::NoSuchItem) => return ending(state),
        delta => delta?,
    };
    for dot in delta.ended(lost.element).to_vec() {
        if state.outcome(lost.element, &dot) == Some(Outcome::Open) {
            delta.settle(lost.element, dot, Outcome::Covered);
        }
    }
    let (after, written) = tried(resolver, state, author, &delta);
    match resolver.lost(&after).into_iter().find(|lost| lost.lost.written == written) {
        Some(lost) => Err(OperationError::WouldLoseAgain { reason: lost.reason.name() }),
        None => Ok(delta),
    }
}

/// Undoes the settlement of `record`: removes any restoring writes still in effect, and reinstates the writes
/// that they cover.
fn taken_back(
    resolver: &dyn Resolver,
    state: &ItemState,
    author: ReplicaId,
    record: &Lost<'_>,
) -> Result<Delta, OperationError> {
    let mut delta = ending(state)?;
    let element = record.element;
    let mut restoring = state.restorations();
    restoring.retain(|restoration| {
        let is_of_it = restoration.element == element && restoration.lost == record.lost.written;
        is_of_it && state.outcome(element, &restoration.by.dot) == Some(Outcome::Open)
    });
    let restoring: Vec<_> = restoring.into_iter().map(|restoration| restoration.by).collect();
    if restoring.is_empty() {
        return Ok(delta);
    }
    for by in &restoring {
        delta.end(element, by.dot);
    }
    for mark in state.marks() {
        let is_covered = mark.settled.outcome == Outcome::Covered;
        if is_covered && mark.element == element && restoring.contains(&mark.settled.by) {
            delta.settle(element, mark.written.dot, Outcome::Open);
        }
    }
    let (after, _) = tried(resolver, state, author, &delta);
    // A permanent winner survives being replaced. Set elements are exempt from this check, because their dot
    // also keeps the set alive.
    let stands = resolver.replaces(&after);
    if element.is_none() && restoring.iter().any(|by| stands.contains(&by.dot)) {
        return Err(OperationError::NotUndoable);
    }
    Ok(delta)
}

/// Returns a delta that writes nothing.
fn ending(state: &ItemState) -> Result<Delta, OperationError> {
    Delta::ending(state.data_type()).ok_or(OperationError::NoSuchConflict)
}

/// Returns the operation that repeats a lost write.
fn again(lost: &Lost<'_>) -> Operation {
    match (lost.element, lost.lost.value) {
        (Some(element), Some(_)) => {
            Operation::Elements { added: vec![element.clone()], removed: Vec::new() }
        }
        (Some(element), None) => {
            Operation::Elements { added: Vec::new(), removed: vec![element.clone()] }
        }
        (None, Some(ShownValue::Json(value))) => Operation::Put(value.clone()),
        (None, Some(ShownValue::Boolean(to))) => Operation::Switch(to),
        // Counters and sets as a whole never lose.
        (None, _) => Operation::Delete,
    }
}

/// Applies `delta` to a copy of `state` as the latest possible change. Returns the copy and that change.
fn tried(
    resolver: &dyn Resolver,
    state: &ItemState,
    author: ReplicaId,
    delta: &Delta,
) -> (ItemState, Written) {
    let latest = HybridTimestamp::MAX;
    let written = Written { stamp: latest, dot: Dot::new(author, u64::MAX) };
    let mut after = state.clone();
    resolver.join(&mut after, written, delta);
    (after, written)
}
