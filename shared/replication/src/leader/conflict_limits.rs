//! Pruning bounds the conflicts that an item keeps.
//!
//! A writer that sees too many losing writes, or expired ones, replaces them in its own delta, settled ones
//! first. Pruning is thus part of the log: equal vectors have equal conflicts, and no losing write is dropped
//! unseen. The delta names each dot, because a set's loser can win again later, and a cutoff would then make the
//! order of arrival show. An item that nobody writes gets a [change of its own](super::Pruning).
//!
//! A covered write is pruned with the restoration that covers it, or once a later write prevents an undo from
//! uncovering it. Until then a restored write is exempt from all limits. Another region may be undoing the
//! restoration, and a concurrent undo and prune would leave neither value. So the count limit refuses a further restore.

use core::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use tombolo_causality::{CollectFew as _, Dot, VersionVector};
use tombolo_datatypes::{
    DecidedWrite, Delta, Element, ItemLimits, ItemState, OperationError, Outcome, Restoration,
};
use tombolo_resolvers::{LostWrite, Resolver, VisibleValue};

use crate::TableShape;

/// The overhead of a losing write.
const WRITE_BYTES: usize = 64;

/// The maximum number of writes that one delta prunes. The next delta continues.
const PRUNED_WRITES_MAX: usize = 1_000;

/// The amount by which pruning may grow a delta beyond the value size limit.
const MARGIN_BYTES: usize = 16 << 10;

/// The changes that have been in this region for a whole retention of conflicts.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ExpiredConflicts {
    by_default: VersionVector,
    by_retention_s: BTreeMap<u64, VersionVector>,
    /// An empty vector, for a retention that a table has just got. That retention has expired nothing yet.
    nothing: VersionVector,
}

impl ExpiredConflicts {
    /// Takes the changes that have outlived the region's retention, and those for each retention of a table.
    pub fn new(by_default: VersionVector, by_retention_s: BTreeMap<u64, VersionVector>) -> Self {
        Self { by_default, by_retention_s, nothing: VersionVector::new() }
    }

    /// Returns the changes that have outlived the retention of a table.
    pub fn of(&self, table: &TableShape) -> &VersionVector {
        match table.schema.conflict_retention_s {
            Some(seconds) => self.by_retention_s.get(&seconds).unwrap_or(&self.nothing),
            None => &self.by_default,
        }
    }
}

/// Refuses a `delta` that restores a write, if `state` would then have too many restorations that can be undone.
pub(super) fn check_restore(
    state: &ItemState,
    delta: &Delta,
    limits: &ItemLimits,
) -> Result<(), OperationError> {
    let Some(restored) = restored_by(delta) else { return Ok(()) };
    let restorations = state.restorations();
    let undoable = restorations.iter().filter(|it| is_undoable(state, delta, it));
    let writes = undoable.map(|it| (it.element, it.lost.dot)).chain([restored]);
    // The fields of one write to a document count once.
    let has_fields = state.data_type().has_fields();
    let counted: BTreeSet<_> =
        writes.map(|(element, dot)| (element.filter(|_| !has_fields), dot)).collect_few();
    if counted.len() > limits.conflicts_max {
        return Err(OperationError::TooManyRestores { max: limits.conflicts_max });
    }
    Ok(())
}

/// Returns the lost write that `delta` restores.
fn restored_by(delta: &Delta) -> Option<(Option<&Element>, Dot)> {
    let decisions = delta.decisions.as_deref()?;
    let (dot, _) = decisions.outcomes.iter().find(|(_, it)| **it == Outcome::Restored)?;
    Some((decisions.element.as_ref(), *dot))
}

/// Extends `delta` to prune the conflicts of `state` that exceed `limits` or lie in `expired`.
pub(super) fn prune_conflicts(
    resolver: &dyn Resolver,
    state: &ItemState,
    delta: &mut Delta,
    expired: &VersionVector,
    limits: &ItemLimits,
) {
    // Devices hold the losing writes of a synced item too, and would send a pruned one again.
    if !state.is_contested() || state.data_type().is_synced() {
        return;
    }
    let marks = state.decisions();
    let restorations = state.restorations();
    let excess_in = |leaves_max| {
        let records = resolver.some_conflicts(state, leaves_max);
        excess(records, state, (&marks, &restorations), delta, expired, limits)
    };
    let pruned = if resolver.conflict_count(state) <= limits.conflicts_max {
        excess_in(usize::MAX)
    } else if keeps_all(state, &marks, expired, limits) {
        Vec::new()
    } else {
        // An excess among some conflicts is one among all, so most writes need not visit them all.
        let some = excess_in(limits.conflicts_max.saturating_add(PRUNED_WRITES_MAX));
        if some.is_empty() { excess_in(usize::MAX) } else { some }
    };
    let mut budget = PruneBudget::beside(delta, limits);
    for lost in pruned.iter().rev() {
        budget.prune(delta, lost.element, lost.lost.written.dot);
    }
    prune_covered(state, (&marks, &restorations), delta, expired, &mut budget);
}

/// Extends `delta` to prune the covered writes that no undo can uncover, and no conflict.
pub(super) fn prune_only_covered(
    state: &ItemState,
    delta: &mut Delta,
    expired: &VersionVector,
    limits: &ItemLimits,
) {
    let mut budget = PruneBudget::beside(delta, limits);
    prune_covered(state, (&state.decisions(), &state.restorations()), delta, expired, &mut budget);
}

/// Returns the `records` that exceed `limits` or lie in `expired`. The last one should go first.
fn excess<'a>(
    mut records: Vec<LostWrite<'a>>,
    state: &ItemState,
    (marks, restorations): (&[DecidedWrite<'_>], &[Restoration<'_>]),
    delta: &Delta,
    expired: &VersionVector,
    limits: &ItemLimits,
) -> Vec<LostWrite<'a>> {
    records.sort_by_key(|lost| {
        Reverse((lost.outcome == Outcome::Open, lost.lost.written, lost.element))
    });
    let mut kept = 0;
    let mut bytes = 0;
    let mut last_kept = None;
    let (_, pruned): (Vec<_>, Vec<_>) = records.into_iter().partition(|lost| {
        let is_recent = !expired.contains(&lost.lost.written.dot);
        let fits = |bytes: usize| kept == 0 || bytes <= limits.conflict_bytes_max;
        bytes +=
            if is_recent { weight(lost) + weight_covered(lost, marks, restorations) } else { 0 };
        let may_be_undone = may_be_undone(state, delta, lost, restorations);
        // The fields of one write to a document count once, so that a large write stays restorable.
        let is_counted = state.data_type().has_fields() && last_kept == Some(lost.lost.written);
        let stays = may_be_undone
            || (is_counted || kept < limits.conflicts_max) && is_recent && fits(bytes);
        if stays && !is_counted {
            (kept, last_kept) = (kept + 1, Some(lost.lost.written));
        }
        stays
    });
    pruned
}

/// True if the summary of a document shows that it has no excess. Only a document keeps many conflicts for long.
fn keeps_all(
    state: &ItemState,
    marks: &[DecidedWrite<'_>],
    expired: &VersionVector,
    limits: &ItemLimits,
) -> bool {
    let Some(open) = state.open_conflicts() else { return false };
    let settled_bytes: usize = marks.iter().map(|mark| WRITE_BYTES + mark.value_bytes).sum();
    let bytes = WRITE_BYTES * open.count() + open.value_bytes() + settled_bytes;
    let settled: BTreeSet<_> = marks.iter().map(|mark| mark.written.dot).collect_few();
    let dismissed = marks.iter().filter(|mark| mark.settled.outcome == Outcome::Dismissed);
    let mut changes = open.changes().chain(dismissed.map(|mark| &mark.written.dot));
    bytes <= limits.conflict_bytes_max
        && open.change_count() + settled.len() <= limits.conflicts_max
        && !changes.any(|dot| expired.contains(dot))
}

/// Extends `delta` to prune all conflicts of `state` but the restored ones, until it has `bytes_max` bytes.
pub(super) fn prune_all(
    resolver: &dyn Resolver,
    state: &ItemState,
    delta: &mut Delta,
    bytes_max: usize,
) {
    let restorations = state.restorations();
    let bytes = bytes_max.saturating_sub(delta.bytes());
    let mut budget = PruneBudget { bytes, writes: usize::MAX };
    for lost in resolver.all_conflicts(state) {
        if !may_be_undone(state, delta, &lost, &restorations) {
            budget.prune(delta, lost.element, lost.lost.written.dot);
        }
    }
    prune_covered(state, (&state.decisions(), &restorations), delta, state.context(), &mut budget);
}

/// Returns true if `delta` restores `lost`, or leaves an earlier restoration of it that can be undone.
fn may_be_undone(
    state: &ItemState,
    delta: &Delta,
    lost: &LostWrite<'_>,
    restorations: &[Restoration<'_>],
) -> bool {
    restored_by(delta) == Some((lost.element, lost.lost.written.dot))
        || restorations.iter().any(|it| restores(it, lost) && is_undoable(state, delta, it))
}

/// Returns true if the restoring write survives `delta`, in effect or covered by a later restoration.
fn is_undoable(state: &ItemState, delta: &Delta, restoration: &Restoration<'_>) -> bool {
    let Restoration { element, by, .. } = *restoration;
    state.outcome(element, &by.dot).is_some()
        && delta.superseded(element).binary_search(&by.dot).is_err()
}

fn restores(restoration: &Restoration<'_>, lost: &LostWrite<'_>) -> bool {
    restoration.element == lost.element && restoration.lost == lost.lost.written
}

struct PruneBudget {
    bytes: usize,
    writes: usize,
}

impl PruneBudget {
    /// Returns the room that a client's `delta` leaves.
    fn beside(delta: &Delta, limits: &ItemLimits) -> Self {
        let bytes = limits.value_bytes_max.saturating_sub(delta.bytes()) + MARGIN_BYTES;
        let writes = Delta::REPLACED_MAX.saturating_sub(delta.longest_dot_list());
        Self { bytes, writes: writes.min(PRUNED_WRITES_MAX) }
    }

    /// Makes `delta` replace a write, if the budget allows.
    fn prune(&mut self, delta: &mut Delta, element: Option<&Element>, dot: Dot) {
        if delta.superseded(element).len() >= Delta::REPLACED_MAX {
            return;
        }
        let bytes = self.bytes.checked_sub(Delta::supersede_bytes(element));
        if let (Some(bytes), Some(writes)) = (bytes, self.writes.checked_sub(1)) {
            (self.bytes, self.writes) = (bytes, writes);
            delta.supersede(element, dot);
        }
    }
}

/// Prunes the covered writes that no remaining undo could uncover.
fn prune_covered(
    state: &ItemState,
    (marks, restorations): (&[DecidedWrite<'_>], &[Restoration<'_>]),
    delta: &mut Delta,
    expired: &VersionVector,
    budget: &mut PruneBudget,
) {
    let is_left = |restoration: &&Restoration<'_>| {
        let superseded = delta.superseded(restoration.element);
        superseded.binary_search(&restoration.lost.dot).is_err()
    };
    let restored: BTreeSet<_> = restorations
        .iter()
        .filter(is_left)
        .map(|restoration| (restoration.element, restoration.by))
        .collect_few();
    let mut covered: Vec<_> =
        marks.iter().filter(|mark| mark.settled.outcome == Outcome::Covered).collect();
    // A covering write is newer than the write that it covers, so it is pruned first.
    covered.sort_by_key(|mark| Reverse(mark.settled.by));
    for mark in covered {
        let element = mark.element;
        let by = mark.settled.by;
        let survives = state.outcome(element, &by.dot).is_some()
            && delta.superseded(element).binary_search(&by.dot).is_err();
        let is_uncovered = delta.decisions.as_ref().is_some_and(|settling| {
            settling.element.as_ref() == element
                && settling.outcomes.get(&mark.written.dot) == Some(&Outcome::Open)
        });
        // The restored write may have been pruned concurrently with its restoration. Its region can still undo that.
        let may_be_uncovered =
            survives && (restored.contains(&(element, by)) || !expired.contains(&by.dot));
        if !is_uncovered && !may_be_uncovered {
            budget.prune(delta, element, mark.written.dot);
        }
    }
}

fn weight(lost: &LostWrite<'_>) -> usize {
    WRITE_BYTES + lost.lost.value.map_or(0, VisibleValue::own_bytes)
}

/// Returns the size of the writes that are kept only to undo the restoration of `lost`.
fn weight_covered(
    lost: &LostWrite<'_>,
    marks: &[DecidedWrite<'_>],
    restorations: &[Restoration<'_>],
) -> usize {
    let restoring = restorations.iter().filter(|restoration| restores(restoration, lost));
    let restoring: Vec<_> = restoring.map(|restoration| restoration.by).collect();
    let covered = marks.iter().filter(|mark| {
        mark.element == lost.element
            && mark.settled.outcome == Outcome::Covered
            && restoring.contains(&mark.settled.by)
    });
    covered.map(|mark| WRITE_BYTES + mark.value_bytes).sum()
}
