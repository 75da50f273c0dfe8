//! These tests check how conflicts are restored, dismissed, undone and pruned.

use tombolo_datatypes::{
    DataType, Element, ItemLimits, Operation, OperationError, Outcome, SettleAction,
};
use tombolo_resolvers::{ResolverKind, VisibleItem, VisibleValue};

use super::pair::{Pair, add, element, pair, put, remove, settle};

/// Returns a register in which 1 has lost to 2.
fn register(limits: ItemLimits) -> Pair {
    let mut pair = pair(DataType::Register, ResolverKind::LastWriteWins, limits);
    pair.contend(put("1"), put("2"));
    pair
}

fn state(lost: &str, kept: &str, outcome: &'static str) -> (String, String, &'static str) {
    (lost.to_owned(), kept.to_owned(), outcome)
}

/// Returns the elements of the set, which are the same in both regions.
fn elements(pair: &Pair) -> Vec<Element> {
    let [of_a, of_b] = [&pair.a, &pair.b].map(|region| {
        let visible = pair.resolver.resolver().visible(&region.states[&pair.item]);
        let VisibleItem::Value(VisibleValue::Set(set), _) = visible else { return Vec::new() };
        set.elements().cloned().collect::<Vec<_>>()
    });
    assert_eq!(of_a, of_b);
    of_a
}

#[test]
fn a_settled_conflict_stays_listed_and_undo_reopens_it() {
    let mut pair = register(ItemLimits::default());
    let opened = pair.records();
    pair.settle_first(SettleAction::Dismiss);
    assert_eq!(pair.states(), [state("1", "2", "dismissed")]);
    pair.settle_first(SettleAction::Undo);
    assert_eq!(pair.records(), opened);
    pair.settle_first(SettleAction::Restore);
    assert_eq!(pair.states(), [state("1", "1", "restored")]);
    pair.settle_first(SettleAction::Undo);
    assert_eq!(pair.records(), opened, "the same write stands again");
}

#[test]
fn settling_twice_and_undoing_an_open_conflict_are_refused() {
    let mut pair = register(ItemLimits::default());
    assert_eq!(pair.refused(SettleAction::Undo), OperationError::NotSettled.into());
    for (action, outcome) in
        [(SettleAction::Restore, Outcome::Restored), (SettleAction::Dismiss, Outcome::Dismissed)]
    {
        pair.settle_first(action);
        for again in [SettleAction::Restore, SettleAction::Dismiss] {
            assert_eq!(pair.refused(again), OperationError::AlreadySettled { outcome }.into());
        }
        pair.settle_first(SettleAction::Undo);
    }
}

#[test]
fn undo_preserves_a_later_write() {
    let mut pair = register(ItemLimits::default());
    pair.settle_first(SettleAction::Restore);
    pair.at_a(put("3"));
    assert_eq!(pair.states(), [state("1", "3", "restored")]);
    pair.settle_first(SettleAction::Undo);
    assert_eq!(pair.states(), [state("1", "3", "open")]);
}

#[test]
fn a_write_wins_over_a_concurrent_undo() {
    let mut pair = register(ItemLimits::default());
    pair.settle_first(SettleAction::Restore);
    let undo = settle(&pair.records()[0], SettleAction::Undo);
    pair.contend(undo, put("3"));
    assert_eq!(pair.states(), [state("1", "3", "open")], "what it covered is replaced as well");
}

#[test]
fn a_restore_wins_over_a_concurrent_dismissal_until_undone() {
    let mut flag = pair(DataType::Flag, ResolverKind::EnableWins, ItemLimits::default());
    flag.contend(Operation::Switch(true), Operation::Switch(false));
    let mut set = pair(DataType::Set, ResolverKind::AddWins, ItemLimits::default());
    set.contend(add("1"), remove("1"));
    let register = register(ItemLimits::default());
    for (mut pair, lost, winner) in [(register, "1", "2"), (flag, "false", "true"), (set, "-", "1")]
    {
        for dismissed_later_ms in [0, 2] {
            let opened = pair.records();
            pair.b.now_ms = pair.a.now_ms + dismissed_later_ms;
            let restore = settle(&opened[0], SettleAction::Restore);
            let dismiss = settle(&opened[0], SettleAction::Dismiss);
            pair.contend(restore, dismiss);
            assert_eq!(pair.states(), [state(lost, lost, "restored")]);
            let outcome = Outcome::Restored;
            let again = pair.refused(SettleAction::Dismiss);
            assert_eq!(again, OperationError::AlreadySettled { outcome }.into());
            pair.settle_first(SettleAction::Undo);
            assert_eq!(pair.states(), [state(lost, winner, "open")]);
            assert_eq!(pair.records(), opened);
            pair.a.now_ms += 10;
        }
    }
}

#[test]
fn concurrent_settlements_can_be_undone_after_other_writes() {
    let mut pair = pair(DataType::Set, ResolverKind::AddWins, ItemLimits::default());
    pair.contend(add("1"), remove("1"));
    let opened = pair.states();
    pair.b.now_ms += 1;
    let record = pair.records().remove(0);
    pair.contend(settle(&record, SettleAction::Restore), settle(&record, SettleAction::Dismiss));
    pair.at_a(add("2"));
    pair.settle_first(SettleAction::Undo);
    assert_eq!(pair.states(), opened);
}

#[test]
fn a_restoration_upon_another_is_undone_step_by_step() {
    let mut pair = register(ItemLimits::default());
    pair.contend(put("3"), put("4"));
    let [first, second] = <[_; 2]>::try_from(pair.records()).unwrap();
    let opened = pair.records();
    pair.at_a(settle(&first, SettleAction::Restore));
    pair.at_a(settle(&second, SettleAction::Restore));
    assert_eq!(pair.states(), [state("1", "3", "restored"), state("3", "3", "restored")]);
    pair.at_a(settle(&second, SettleAction::Undo));
    assert_eq!(pair.states(), [state("1", "1", "restored"), state("3", "1", "open")]);
    pair.at_a(settle(&first, SettleAction::Undo));
    assert_eq!(pair.records(), opened);
}

#[test]
fn a_restored_deletion_can_be_undone() {
    let mut pair = pair(DataType::Register, ResolverKind::LastWriteWins, ItemLimits::default());
    pair.at_a(put("1"));
    pair.b.now_ms += 1;
    pair.contend(Operation::Delete, put("2"));
    assert_eq!(pair.states(), [state("-", "2", "open")]);
    pair.settle_first(SettleAction::Restore);
    assert_eq!(pair.states(), [state("-", "-", "restored")]);
    assert_eq!(pair.a.digest().1, 0, "it is deleted");
    pair.settle_first(SettleAction::Undo);
    assert_eq!(pair.states(), [state("-", "2", "open")]);
}

#[test]
fn a_restore_under_max_cannot_be_undone() {
    let mut pair = pair(DataType::Register, ResolverKind::Max, ItemLimits::default());
    pair.at_a(put("5"));
    pair.contend(Operation::Delete, put("9"));
    pair.at_a(put("1"));
    assert_eq!(pair.states(), [state("9", "1", "open")], "9 is of a generation before");
    pair.settle_first(SettleAction::Restore);
    // A write with the winning value is no conflict. It is listed only because it was settled.
    assert_eq!(pair.states(), [state("9", "9", "restored")]);
    assert_eq!(pair.refused(SettleAction::Undo), OperationError::NotUndoable.into());
}

#[test]
fn flags_and_elements_are_restored_and_that_is_undone() {
    let mut flag = pair(DataType::Flag, ResolverKind::EnableWins, ItemLimits::default());
    flag.contend(Operation::Switch(true), Operation::Switch(false));
    let mut set = pair(DataType::Set, ResolverKind::RemoveWins, ItemLimits::default());
    set.at_a(add("1"));
    set.contend(add("1"), remove("1"));
    for (mut pair, lost, winner) in [(flag, "false", "true"), (set, "1", "-")] {
        let opened = pair.records();
        pair.settle_first(SettleAction::Restore);
        assert_eq!(pair.states(), [state(lost, lost, "restored")]);
        pair.settle_first(SettleAction::Undo);
        assert_eq!((pair.states(), pair.records()), (vec![state(lost, winner, "open")], opened));
    }
}

/// The next write must not resurrect the element.
#[test]
fn deleting_a_set_removes_a_concurrently_uncovered_element() {
    for next in [add("2"), put("[2]")] {
        let mut pair = pair(DataType::Set, ResolverKind::AddWins, ItemLimits::default());
        pair.contend(add("1"), remove("1"));
        pair.settle_first(SettleAction::Restore);
        let undo = settle(&pair.records()[0], SettleAction::Undo);
        pair.contend(undo, Operation::Delete);
        pair.at_a(next);
        assert_eq!(elements(&pair), [element("2")]);
    }
}

#[test]
fn settled_conflicts_are_pruned_before_open_ones() {
    let limits = ItemLimits { conflicts_max: 2, ..ItemLimits::default() };
    let mut pair = pair(DataType::Register, ResolverKind::LastWriteWins, limits);
    for value in ["1", "2"] {
        pair.contend(put(value), put(value));
    }
    let last = pair.records().pop().unwrap();
    pair.at_a(settle(&last, SettleAction::Restore));
    assert_eq!(pair.states(), [state("1", "2", "open"), state("2", "2", "restored")]);
    pair.contend(put("3"), put("3"));
    pair.at_a(put("4"));
    assert_eq!(pair.states(), [state("1", "4", "open"), state("3", "4", "open")]);
    assert_eq!(pair.a.states[&pair.item].decisions(), [], "nor is what it covered kept");
}

#[test]
fn covered_values_count_towards_the_size_limit() {
    let limits = ItemLimits { conflict_bytes_max: 1_000, ..ItemLimits::default() };
    let mut pair = pair(DataType::Register, ResolverKind::LastWriteWins, limits);
    pair.contend(put("1"), put("2"));
    pair.contend(put("3"), put("4"));
    pair.at_a(put(&format!("\"{}\"", "x".repeat(1_500))));
    pair.settle_first(SettleAction::Restore);
    let record = pair.records().pop().unwrap();
    pair.at_a(settle(&record, SettleAction::Dismiss));
    let lost = |pair: &Pair| pair.states().into_iter().map(|(lost, ..)| lost).collect::<Vec<_>>();
    assert_eq!(lost(&pair), ["1", "3"], "what stands may be taken back");
    pair.at_a(put("5"));
    assert_eq!(lost(&pair), ["3"], "with what it covers 1 is too long");
}

/// One region must not prune a covered value while the other undoes the restoration.
#[test]
fn an_undoable_restore_is_kept_until_overwritten() {
    let mut pair = register(ItemLimits::default());
    pair.contend(put("3"), put("4"));
    let [first, second] = <[_; 2]>::try_from(pair.records()).unwrap();
    pair.at_a(settle(&second, SettleAction::Restore));
    pair.a.expire_conflicts();
    pair.b.expire_conflicts();
    pair.contend(settle(&second, SettleAction::Undo), settle(&first, SettleAction::Dismiss));
    assert_eq!(pair.records(), []);
    for region in [&pair.a, &pair.b] {
        let visible = pair.resolver.resolver().visible(&region.states[&pair.item]);
        assert_eq!(visible.value().map(|value| value.to_json().as_str().to_owned()).unwrap(), "4");
    }
}

#[test]
fn the_count_limit_spares_a_restore_until_overwritten() {
    let flag = pair(DataType::Flag, ResolverKind::EnableWins, ItemLimits::default());
    let register = pair(DataType::Register, ResolverKind::LastWriteWins, ItemLimits::default());
    for (mut pair, lost, winner) in [(flag, "false", "true"), (register, "1", "2")] {
        for _ in 0..3 {
            pair.contend(put(lost), put(winner));
        }
        let last = pair.records().pop().unwrap();
        pair.at_a(settle(&last, SettleAction::Dismiss));
        let first = pair.records().remove(0);
        pair.at_a(settle(&first, SettleAction::Restore));
        let few = ItemLimits { conflicts_max: 1, ..ItemLimits::default() };
        let mut pair = Pair { a: pair.a.with_limits(few), ..pair };
        pair.contend(settle(&last, SettleAction::Undo), settle(&first, SettleAction::Undo));
        let visible = pair.resolver.resolver().visible(&pair.b.states[&pair.item]);
        assert_eq!(visible.value().unwrap().to_json().as_str(), winner);
    }
}

/// The later restoration covers the earlier one.
#[test]
fn stacked_restores_do_not_expire() {
    let mut pair = register(ItemLimits::default());
    pair.contend(put("3"), put("4"));
    pair.contend(put("5"), put("6"));
    let [first, second, third] = <[_; 3]>::try_from(pair.records()).unwrap();
    pair.at_a(settle(&first, SettleAction::Restore));
    pair.at_a(settle(&second, SettleAction::Restore));
    pair.a.expire_conflicts();
    let undone = [second, first].map(|r| pair.b.write(&pair.item, settle(&r, SettleAction::Undo)));
    let dismissed = pair.a.write(&pair.item, settle(&third, SettleAction::Dismiss));
    for change in &undone {
        pair.a.apply(change);
    }
    pair.b.apply(&dismissed);
    assert_eq!(pair.states(), [state("1", "6", "open"), state("3", "6", "open")]);
}

/// Otherwise a set would keep any number of restored conflicts, each until its element is written again.
#[test]
fn restored_set_conflicts_obey_the_count_limit() {
    let limits = ItemLimits { conflicts_max: 2, ..ItemLimits::default() };
    let mut pair = pair(DataType::Set, ResolverKind::AddWins, limits);
    pair.contend(add("1"), remove("1"));
    for value in ["2", "3"] {
        pair.contend(add(value), remove(value));
        let open = pair.records().pop().unwrap();
        pair.at_a(settle(&open, SettleAction::Restore));
    }
    let refusal = OperationError::TooManyRestores { max: 2 };
    assert_eq!(pair.refused(SettleAction::Restore), refusal.into());
    pair.at_a(remove("3"));
    pair.settle_first(SettleAction::Restore);
    assert_eq!(elements(&pair), []);
}

#[test]
fn an_undo_brings_an_element_back_while_another_region_prunes() {
    let limits = ItemLimits { conflicts_max: 1, ..ItemLimits::default() };
    let mut pair = pair(DataType::Set, ResolverKind::AddWins, limits);
    pair.contend(add("1"), remove("1"));
    pair.a.expire_conflicts();
    pair.settle_first(SettleAction::Restore);
    pair.contend(add("2"), remove("2"));
    let undo = settle(&pair.records()[0], SettleAction::Undo);
    pair.contend(undo, add("3"));
    assert_eq!(elements(&pair), ["1", "2", "3"].map(element));
}

#[test]
fn a_covered_element_outlasts_a_conflict_that_was_pruned_during_its_restore() {
    let mut pair = pair(DataType::Set, ResolverKind::AddWins, ItemLimits::default());
    pair.contend(add("1"), remove("1"));
    let lost = pair.records().remove(0);
    pair.b.expire_conflicts();
    let first = pair.b.write(&pair.item, add("2"));
    pair.at_a(settle(&lost, SettleAction::Restore));
    let second = pair.b.write(&pair.item, add("3"));
    pair.at_a(settle(&lost, SettleAction::Undo));
    pair.a.apply(&first);
    pair.a.apply(&second);
    assert_eq!(elements(&pair), ["1", "2", "3"].map(element));
}
