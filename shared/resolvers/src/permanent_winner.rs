//! A permanent winner outranks all writes ever made, and survives even if a later write replaces it.
//!
//! The winner is the maximum of a total order, so the choice is commutative, associative and idempotent. The
//! register keeps it beside the live writes.

use core::cmp::Ordering;

use tombolo_datatypes::{CellEntry, Delta, ItemState, Write, WriteId};

/// A total order of writes, in which the greater wins.
pub(crate) type WriteOrder = fn(&CellEntry<Write>, &CellEntry<Write>) -> Ordering;

pub(crate) fn winner(state: &ItemState, order: WriteOrder) -> Option<&CellEntry<Write>> {
    state.register()?.writes().max_by(|a, b| order(a, b))
}

/// Joins a delta and keeps the winner.
pub(crate) fn join(
    state: &mut ItemState,
    order: WriteOrder,
    written: WriteId,
    delta: &Delta,
) -> bool {
    let before = winner(state, order).cloned();
    let is_new = state.apply(written.dot, written.stamp, delta);
    if is_new {
        keep(state, order, &[before]);
    }
    is_new
}

/// Joins a state and keeps the greater of both winners.
pub(crate) fn join_states(state: &mut ItemState, order: WriteOrder, other: &ItemState) {
    let before = [winner(state, order).cloned(), winner(other, order).cloned()];
    state.join(other);
    keep(state, order, &before);
}

fn keep(state: &mut ItemState, order: WriteOrder, before: &[Option<CellEntry<Write>>]) {
    let Some(register) = state.register_mut() else { return };
    let all = register.live.iter().chain(before.iter().flatten());
    let greatest = all.max_by(|a, b| order(a, b)).cloned();
    register.keep(greatest);
}
