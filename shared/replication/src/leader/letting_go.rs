//! Pruning bounds the conflicts that an item keeps.
//!
//! A writer that sees too many losing writes, or expired ones, replaces them in its own delta, settled ones
//! first. Pruning is thus part of the log: equal vectors have equal conflicts, and no losing write is dropped
//! unseen.
//!
//! A covered write is pruned with the restoration that covers it, or once a later write prevents an undo from
//! uncovering it. Until then a restored write is exempt from the age and size limits, because another region
//! may be undoing the restoration.
//!
//! In a register or flag it is also exempt from the count limit unless the delta writes the item: a
//! concurrent undo and prune would leave neither value. Such a delta adds no conflicts.

use core::cmp::Reverse;
use std::collections::BTreeSet;

use tombolo_causality::{Dot, VersionVector};
use tombolo_datatypes::{
    Delta, DeltaBody, Element, FlagDelta, ItemLimits, ItemState, Mark, Outcome, RegisterDelta,
    Restoration,
};
use tombolo_resolvers::{Lost, Resolver, ShownValue};

/// The overhead of a losing write.
const WRITE_BYTES: usize = 64;

/// The maximum number of writes that one delta prunes. The next delta continues.
const AT_ONCE_MAX: usize = 1_000;

/// The amount by which pruning may grow a delta beyond the value size limit.
const MARGIN_BYTES: usize = 16 << 10;

/// Extends `delta` to prune the conflicts of `state` that exceed `limits` or lie in `old`.
pub(super) fn let_go(
    resolver: &dyn Resolver,
    state: &ItemState,
    delta: &mut Delta,
    old: &VersionVector,
    limits: &ItemLimits,
) {
    if !state.is_contested() {
        return;
    }
    let (marks, restorations) = (state.marks(), state.restorations());
    let mut records = resolver.records(state);
    records.sort_by_key(|lost| {
        Reverse((lost.outcome == Outcome::Open, lost.lost.written, lost.element))
    });
    let writes_item = writes_item(delta);
    let (mut kept, mut bytes) = (0, 0);
    let (_, gone): (Vec<_>, Vec<_>) = records.into_iter().partition(|lost| {
        let is_recent = !old.contains(&lost.lost.written.dot);
        let has_room = |bytes: usize| kept == 0 || bytes <= limits.conflict_bytes_max;
        bytes +=
            if is_recent { weight(lost) + weight_covered(lost, &marks, &restorations) } else { 0 };
        let may_be_undone = may_be_undone(state, delta, lost, &restorations);
        let stays = may_be_undone && lost.element.is_none() && !writes_item
            || kept < limits.conflicts_max && (is_recent && has_room(bytes) || may_be_undone);
        kept += usize::from(stays);
        stays
    });
    let mut room = Room {
        bytes: limits.value_bytes_max.saturating_sub(delta.bytes()) + MARGIN_BYTES,
        writes: AT_ONCE_MAX.min(Delta::REPLACED_MAX.saturating_sub(delta.most_named())),
    };
    for lost in gone.iter().rev() {
        room.end(delta, lost.element, lost.lost.written.dot);
    }
    uncover(state, (&marks, &restorations), delta, &mut room);
}

/// Returns true if `delta` writes a register or flag. Such a write survives any concurrent undo.
fn writes_item(delta: &Delta) -> bool {
    match &delta.body {
        DeltaBody::Register(RegisterDelta(write)) => write.is_some(),
        DeltaBody::Flag(FlagDelta(to)) => to.is_some(),
        DeltaBody::Counter(_) | DeltaBody::Set(_) => false,
    }
}

/// Returns true if the write that restored `lost` survives `delta`, in effect or covered by a later
/// restoration.
fn may_be_undone(
    state: &ItemState,
    delta: &Delta,
    lost: &Lost<'_>,
    restorations: &[Restoration<'_>],
) -> bool {
    let is_left = |dot: &Dot| {
        state.outcome(lost.element, dot).is_some()
            && delta.ended(lost.element).binary_search(dot).is_err()
    };
    restorations.iter().any(|restoration| is_of(restoration, lost) && is_left(&restoration.by.dot))
}

fn is_of(restoration: &Restoration<'_>, lost: &Lost<'_>) -> bool {
    restoration.element == lost.element && restoration.lost == lost.lost.written
}

/// The remaining pruning budget of a delta.
struct Room {
    bytes: usize,
    writes: usize,
}

impl Room {
    /// Makes `delta` replace a write, if the budget allows.
    fn end(&mut self, delta: &mut Delta, element: Option<&Element>, dot: Dot) {
        let bytes = self.bytes.checked_sub(Delta::end_bytes(element));
        if let (Some(bytes), Some(writes)) = (bytes, self.writes.checked_sub(1)) {
            (self.bytes, self.writes) = (bytes, writes);
            delta.end(element, dot);
        }
    }
}

/// Prunes the covered writes that no remaining undo could uncover.
fn uncover(
    state: &ItemState,
    (marks, restorations): (&[Mark<'_>], &[Restoration<'_>]),
    delta: &mut Delta,
    room: &mut Room,
) {
    let is_left = |restoration: &&Restoration<'_>| {
        let ended = delta.ended(restoration.element);
        ended.binary_search(&restoration.lost.dot).is_err()
    };
    let restored: BTreeSet<_> = restorations
        .iter()
        .filter(is_left)
        .map(|restoration| (restoration.element, restoration.by))
        .collect();
    let mut covered: Vec<_> =
        marks.iter().filter(|mark| mark.settled.outcome == Outcome::Covered).collect();
    // A covering write is newer than the write that it covers, so it is pruned first.
    covered.sort_by_key(|mark| Reverse(mark.settled.by));
    for mark in covered {
        let (element, by) = (mark.element, mark.settled.by);
        let is_there = state.outcome(element, &by.dot).is_some()
            && delta.ended(element).binary_search(&by.dot).is_err();
        let comes_forth = delta.settling.as_ref().is_some_and(|settling| {
            settling.element.as_ref() == element
                && settling.outcomes.get(&mark.written.dot) == Some(&Outcome::Open)
        });
        let may_come_forth = is_there && restored.contains(&(element, by));
        if !comes_forth && !may_come_forth {
            room.end(delta, element, mark.written.dot);
        }
    }
}

fn weight(lost: &Lost<'_>) -> usize {
    let value = match lost.lost.value {
        Some(ShownValue::Json(text)) => text.as_str().len(),
        _ => 0,
    };
    WRITE_BYTES + value
}

/// Returns the size of the writes that are kept only to undo the restoration of `lost`.
fn weight_covered(lost: &Lost<'_>, marks: &[Mark<'_>], restorations: &[Restoration<'_>]) -> usize {
    let restoring = restorations.iter().filter(|restoration| is_of(restoration, lost));
    let restoring: Vec<_> = restoring.map(|restoration| restoration.by).collect();
    let covered = marks.iter().filter(|mark| {
        mark.element == lost.element
            && mark.settled.outcome == Outcome::Covered
            && restoring.contains(&mark.settled.by)
    });
    covered.map(|mark| WRITE_BYTES + mark.value_bytes).sum()
}
