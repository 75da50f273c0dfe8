//! Each resolver must match a simple model that sees the whole causal history. The regions collect
//! tombstones, and the model never does.

use std::collections::BTreeSet;

use proptest::prelude::*;
use tombolo_causality::Dot;
use tombolo_datatypes::{
    CounterDelta, DataType, Delta, DeltaBody, Element, ItemState, JsonText, Operation, Outcome,
    Presence, SettleAction, Settlement, TypeState, Write,
};
use tombolo_resolvers::{ResolverKind, VisibleItem, VisibleValue, WriteId};

use crate::deliver;
use crate::history::{Change, ELEMENTS, Step, all_changes, run, steps_with_gc};

/// Returns the state after all changes of a history.
fn outcome(data_type: DataType, kind: ResolverKind, changes: &[Change]) -> ItemState {
    deliver(kind, &ItemState::new(data_type), changes, &[0])
}

fn written(change: &Change) -> Option<&Write> {
    match &change.delta.body {
        DeltaBody::Register(delta) => delta.0.as_ref(),
        _ => None,
    }
}

/// Returns the value that a change wrote to a register.
fn number(change: &Change) -> Option<i64> {
    let value = written(change)?.value.as_ref()?;
    Some(value.as_str().parse().unwrap())
}

fn deletes(change: &Change) -> bool {
    written(change).is_some_and(|write| write.value.is_none())
}

fn sees(later: &Change, earlier: &Change) -> bool {
    later.deps.contains(&earlier.written.dot)
}

fn visible_number(kind: ResolverKind, state: &ItemState) -> Option<i64> {
    crate::bugs::number(kind, state).map(|text| text.parse().unwrap())
}

fn is_dismissal(change: &Change) -> bool {
    match &change.delta.body {
        DeltaBody::Flag(delta) => delta.0.is_none() && change.operation != Operation::Delete,
        _ => false,
    }
}

/// Returns the latest decision about a write, with the deciding change.
fn last_decided(
    changes: &[Change],
    element: Option<&Element>,
    dot: &Dot,
) -> Option<(WriteId, Outcome)> {
    let decided = changes.iter().filter_map(|change| {
        let decisions = change.delta.decisions.as_ref()?;
        let outcome = decisions.outcomes.get(dot).filter(|_| decisions.element.as_ref() == element);
        Some((change.written, *outcome?))
    });
    decided.max()
}

fn outcome_of(changes: &[Change], element: Option<&Element>, dot: &Dot) -> Outcome {
    last_decided(changes, element, dot).map_or(Outcome::Open, |(_, outcome)| outcome)
}

/// Returns the writes that count as restored despite a concurrent decision, because their restoring write is
/// in effect. Among equal values, the one settled first counts.
fn concurrently_restored(changes: &[Change]) -> BTreeSet<Dot> {
    let writes = || changes.iter().filter(|c| written(c).is_some());
    let left: Vec<_> = writes().filter(|c| !is_replaced(changes, &c.written.dot)).collect();
    let decided: Vec<_> = left
        .iter()
        .filter_map(|c| Some((*c, last_decided(changes, None, &c.written.dot)?)))
        .collect();
    let has_left = |by: &Change, outcome| decided.iter().any(|(_, d)| *d == (by.written, outcome));
    let restoring = left.iter().filter(|by| {
        outcome_of(changes, None, &by.written.dot) == Outcome::Open
            && has_left(by, Outcome::Covered)
            && !has_left(by, Outcome::Restored)
    });
    let restored = restoring.filter_map(|by| {
        let candidates = decided.iter().filter(|(lost, (decider, outcome))| {
            lost.written < by.written
                && *decider > by.written
                && *outcome != Outcome::Covered
                && number(lost) == number(by)
        });
        candidates.min_by_key(|(_, decided)| *decided).map(|(lost, _)| lost.written.dot)
    });
    restored.collect()
}

fn undoes(change: &Change) -> bool {
    let undoes = |settlement: &Settlement| settlement.action == SettleAction::Undo;
    matches!(&change.operation, Operation::Settle(settlement) if undoes(settlement))
}

/// True if an undo removed the change's write, which then counts as never made.
fn is_undone(changes: &[Change], element: Option<&Element>, change: &Change) -> bool {
    let removes_it = |undo: &&Change| undo.delta.superseded(element).contains(&change.written.dot);
    changes.iter().filter(|change| undoes(change)).any(|undo| removes_it(&undo))
}

fn is_in_effect(changes: &[Change], element: Option<&Element>, change: &Change) -> bool {
    outcome_of(changes, element, &change.written.dot) == Outcome::Open
        && !is_undone(changes, element, change)
}

fn is_replaced(changes: &[Change], dot: &Dot) -> bool {
    changes.iter().any(|other| other.delta.ctx.contains(dot))
}

fn touches(change: &Change, element: &Element, presence: Presence) -> bool {
    let DeltaBody::Set(delta) = &change.delta.body else { return false };
    delta.touched.get(element).is_some_and(|touch| touch.content == Some(presence))
}

fn listed(value: &JsonText) -> BTreeSet<Element> {
    value.elements().unwrap().iter().filter_map(Element::new).collect()
}

fn model_set(changes: &[Change], wins: Presence) -> Option<Vec<Element>> {
    let deletes = changes.iter().filter(|change| change.operation == Operation::Delete);
    let writes = changes
        .iter()
        .filter(|change| matches!(&change.delta.body, DeltaBody::Set(delta) if delta.exists));
    let exists = writes.clone().any(|write| deletes.clone().all(|delete| !sees(delete, write)));
    let all: BTreeSet<&Element> = changes
        .iter()
        .flat_map(|change| match &change.delta.body {
            DeltaBody::Set(delta) => delta.touched.keys().collect::<Vec<_>>(),
            _ => vec![],
        })
        .collect();
    let present = all.into_iter().filter(|element| {
        let of = |presence| {
            let touching = changes.iter().filter(move |c| touches(c, element, presence));
            touching.filter(|change| !is_undone(changes, Some(element), change))
        };
        let in_effect = |presence| of(presence).filter(|c| is_in_effect(changes, Some(element), c));
        match wins {
            Presence::Added => in_effect(Presence::Added)
                .any(|add| of(Presence::Removed).all(|remove| !sees(remove, add))),
            Presence::Removed => {
                of(Presence::Added).next().is_some()
                    && in_effect(Presence::Removed)
                        .all(|remove| of(Presence::Added).any(|add| sees(add, remove)))
            }
        }
    });
    exists.then(|| Element::distinct(present.cloned()).into_iter().collect())
}

/// Models `add_wins` from operations alone, ignoring spellings: an add counts unless a removal observed it.
fn model_numbers(changes: &[Change]) -> BTreeSet<Element> {
    let writes_presence = |change: &Change, element: &Element, presence: Presence| {
        let is_among = |elements: &[Element]| elements.iter().any(|other| other.is_same(element));
        match (&change.operation, presence) {
            (Operation::Elements { added, .. }, Presence::Added) => is_among(added),
            (Operation::Elements { removed, .. }, Presence::Removed) => is_among(removed),
            (Operation::Put(value), _) => {
                let is_listed = element.find_same(&listed(value)).is_some();
                is_listed == (presence == Presence::Added)
            }
            (Operation::Delete, Presence::Removed) => true,
            _ => false,
        }
    };
    let present = ELEMENTS.into_iter().map(Element::from_checked).filter(|element| {
        let of = |presence| {
            changes.iter().filter(move |change| writes_presence(change, element, presence))
        };
        of(Presence::Added).any(|add| of(Presence::Removed).all(|remove| !sees(remove, add)))
    });
    Element::distinct(present)
}

proptest! {
    #[test]
    fn every_write_wins_or_is_replaced_covered_or_listed_as_lost(
        steps in steps_with_gc(),
    ) {
        let data_type = DataType::Register;
        for kind in ResolverKind::for_type(data_type).iter().copied() {
            let changes = all_changes(&run(data_type, kind, &steps));
            let state = outcome(data_type, kind, &changes);
            let winners = kind.resolver().replaces(&state);
            let records = kind.resolver().all_conflicts(&state);
            let restored = concurrently_restored(&changes);
            for change in changes.iter().filter(|change| written(change).is_some()) {
                let dot = change.written.dot;
                let replaced = is_replaced(&changes, &dot);
                let outcome = outcome_of(&changes, None, &dot);
                let reported = records.iter().find(|record| record.lost.written == change.written);
                let reported = reported.map(|record| record.outcome);
                let winning = winners.contains(&dot);
                prop_assert!(!(reported.is_some() && winning));
                let expected = match outcome {
                    _ if replaced => None,
                    _ if restored.contains(&dot) => Some(Outcome::Restored),
                    Outcome::Open if winning => None,
                    Outcome::Covered => None,
                    outcome => Some(outcome),
                };
                prop_assert_eq!(reported, expected, "{} {}", kind, dot);
            }
        }
    }

    #[test]
    fn last_and_first_write_wins_match_the_model(
        steps in steps_with_gc(),
    ) {
        for kind in [ResolverKind::LastWriteWins, ResolverKind::FirstWriteWins] {
            let changes = all_changes(&run(DataType::Register, kind, &steps));
            let state = outcome(DataType::Register, kind, &changes);
            let writes = changes.iter().filter(|change| written(change).is_some());
            let winning = match kind {
                // Only writes that are neither replaced nor settled compete.
                ResolverKind::LastWriteWins => writes
                    .filter(|c| !is_replaced(&changes, &c.written.dot))
                    .filter(|c| is_in_effect(&changes, None, c))
                    .max_by_key(|change| change.written),
                _ => writes.min_by_key(|change| change.written),
            };
            prop_assert_eq!(visible_number(kind, &state), winning.and_then(number));
        }
    }

    #[test]
    fn siblings_are_the_values_that_no_later_write_observed(mut steps in steps_with_gc()) {
        let kind = ResolverKind::Siblings;
        // A write on an old version replaces less than its author has seen.
        steps.retain(|step| !matches!(step, Step::OperateOn(..)));
        let changes = all_changes(&run(DataType::Register, kind, &steps));
        let state = outcome(DataType::Register, kind, &changes);
        let unseen = changes.iter().filter(|c| !changes.iter().any(|later| sees(later, c)));
        let expected: BTreeSet<_> =
            unseen.filter_map(|c| Some((c.written, number(c)?))).collect();
        let visible: BTreeSet<(WriteId, i64)> = match kind.resolver().visible(&state) {
            VisibleItem::Absent => BTreeSet::new(),
            VisibleItem::Value(VisibleValue::Json(value), written) => {
                [(written, value.as_str().parse().unwrap())].into()
            }
            VisibleItem::Siblings(siblings) => siblings
                .values()
                .map(|(value, written)| (written, value.as_str().parse().unwrap()))
                .collect(),
            VisibleItem::Value(..) => unreachable!("a register shows JSON"),
        };
        prop_assert_eq!(visible, expected);
    }

    /// The last deletion opens the current generation, whose largest or smallest value wins.
    #[test]
    fn extremes_are_a_fold_over_the_present_generation(steps in steps_with_gc()) {
        for kind in [ResolverKind::Max, ResolverKind::Min] {
            let changes = all_changes(&run(DataType::Register, kind, &steps));
            let state = outcome(DataType::Register, kind, &changes);
            let deletes = || changes.iter().filter(|change| deletes(change));
            let present = deletes().map(|delete| delete.written).max();
            let values = changes.iter().filter(|change| {
                let seen = deletes().filter(|delete| sees(change, delete));
                seen.map(|delete| delete.written).max() == present
            });
            let values = values.filter_map(number);
            let extreme = if kind == ResolverKind::Max { values.max() } else { values.min() };
            prop_assert_eq!(visible_number(kind, &state), extreme, "{}", kind);
        }
    }

    #[test]
    fn sets_match_the_causal_model(steps in steps_with_gc()) {
        for (kind, wins) in
            [(ResolverKind::AddWins, Presence::Added), (ResolverKind::RemoveWins, Presence::Removed)]
        {
            let changes = all_changes(&run(DataType::Set, kind, &steps));
            // Concurrent writers may have seen a write that an undo reinstates. The model knows only when it
            // was first written.
            if changes.iter().any(undoes) {
                continue;
            }
            let state = outcome(DataType::Set, kind, &changes);
            let visible = match kind.resolver().visible(&state) {
                VisibleItem::Value(VisibleValue::Set(set), _) => Some(set.elements().cloned().collect()),
                _ => None,
            };
            prop_assert_eq!(visible, model_set(&changes, wins), "{}", kind);
        }
    }

    #[test]
    fn a_number_is_one_element_in_any_spelling(
        steps in steps_with_gc(),
    ) {
        let data_type = DataType::Set;
        let kind = ResolverKind::AddWins;
        let changes = all_changes(&run(data_type, kind, &steps));
        // A conflict is settled in the spelling in which it arose.
        if changes.iter().any(|change| matches!(change.operation, Operation::Settle(_))) {
            return Ok(());
        }
        if let VisibleItem::Value(VisibleValue::Set(set), _) =
            kind.resolver().visible(&outcome(data_type, kind, &changes))
        {
            let visible = set.elements().collect::<Vec<_>>().into_iter();
            let expected = model_numbers(&changes);
            prop_assert_eq!(visible.clone().count(), expected.len());
            for element in visible {
                prop_assert!(element.find_same(&expected).is_some(), "{:?}", element);
            }
        }
    }

    #[test]
    fn flags_match_the_causal_model(
        steps in steps_with_gc(),
    ) {
        for (kind, wins) in [(ResolverKind::EnableWins, true), (ResolverKind::DisableWins, false)] {
            let changes = all_changes(&run(DataType::Flag, kind, &steps));
            if changes.iter().any(undoes) {
                continue;
            }
            let state = outcome(DataType::Flag, kind, &changes);
            let switched = |c: &Change| match &c.delta.body {
                DeltaBody::Flag(delta) => delta.0,
                _ => None,
            };
            let others = || {
                let others = changes.iter().filter(|change| !is_dismissal(change));
                others.filter(|change| !is_undone(&changes, None, change))
            };
            let expected = changes.iter().any(|change| {
                switched(change) == Some(wins)
                    && is_in_effect(&changes, None, change)
                    && !others().any(|later| sees(later, change))
            });
            let visible = match kind.resolver().visible(&state) {
                VisibleItem::Value(VisibleValue::Boolean(value), _) => Some(value),
                _ => None,
            };
            prop_assert_eq!(visible == Some(wins), expected, "{}", kind);
        }
    }

    #[test]
    fn a_counter_sums_the_increments_that_no_delete_observed(steps in steps_with_gc()) {
        let data_type = DataType::Counter;
        let kind = ResolverKind::Merge;
        let changes = all_changes(&run(data_type, kind, &steps));
        let state = outcome(data_type, kind, &changes);
        let deletes: Vec<_> = changes.iter().filter(|c| is_reset(&c.delta)).collect();
        let mut expected = 0;
        for change in changes.iter().filter(|c| !is_reset(&c.delta)) {
            if !deletes.iter().any(|delete| sees(delete, change)) {
                expected += increment(&changes, change);
            }
        }
        let TypeState::Counter(counter) = state.value() else { unreachable!("a counter") };
        prop_assert_eq!(counter.sum(), expected);
        if expected != 0 {
            prop_assert!(matches!(kind.resolver().visible(&state), VisibleItem::Value(..)));
        }
    }
}

fn is_reset(delta: &Delta) -> bool {
    matches!(delta.body, DeltaBody::Counter(CounterDelta::Reset(_)))
}

/// Returns the amount by which `change` moved its author's total.
fn increment(changes: &[Change], change: &Change) -> i128 {
    if let DeltaBody::Counter(CounterDelta::Restarted(tally)) = &change.delta.body {
        return tally.net();
    }
    let net = |c: &Change| match &c.delta.body {
        DeltaBody::Counter(CounterDelta::Adjusted(tally) | CounterDelta::Restarted(tally)) => {
            tally.net()
        }
        _ => 0,
    };
    let dot = change.written.dot;
    let before = changes
        .iter()
        .filter(|c| c.written.dot.replica == dot.replica && c.written.dot.seq < dot.seq)
        .filter(|c| !is_reset(&c.delta))
        .max_by_key(|c| c.written.dot.seq);
    net(change) - before.map_or(0, net)
}
