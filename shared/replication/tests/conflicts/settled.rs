//! These tests check how conflicts are restored, dismissed, undone and pruned.

use tombolo_datatypes::{DataType, ItemLimits, Operation, OperationError, Outcome, Verdict};
use tombolo_resolvers::{ResolverKind, Shown, ShownValue};

use crate::pair::{Pair, add, element, pair, put, remove, settle};

/// Returns a register in which 1 has lost to 2.
fn register(limits: ItemLimits) -> Pair {
    let mut pair = pair(DataType::Register, ResolverKind::LastWriteWins, limits);
    pair.contend(put("1"), put("2"));
    pair
}

fn state(lost: &str, kept: &str, outcome: &'static str) -> (String, String, &'static str) {
    (lost.to_owned(), kept.to_owned(), outcome)
}

#[test]
fn what_was_settled_stays_in_the_log_and_is_open_again_once_that_is_undone() {
    let mut pair = register(ItemLimits::default());
    let opened = pair.records();
    pair.settle_first(Verdict::Dismiss);
    assert_eq!(pair.states(), [state("1", "2", "dismissed")]);
    pair.settle_first(Verdict::Undo);
    assert_eq!(pair.records(), opened);
    pair.settle_first(Verdict::Restore);
    assert_eq!(pair.states(), [state("1", "1", "restored")]);
    pair.settle_first(Verdict::Undo);
    assert_eq!(pair.records(), opened, "the same write stands again");
}

#[test]
fn what_is_settled_is_not_settled_again_and_what_is_open_not_undone() {
    let mut pair = register(ItemLimits::default());
    assert_eq!(pair.refused(Verdict::Undo), OperationError::NotSettled.into());
    for (verdict, outcome) in
        [(Verdict::Restore, Outcome::Restored), (Verdict::Dismiss, Outcome::Dismissed)]
    {
        pair.settle_first(verdict);
        for again in [Verdict::Restore, Verdict::Dismiss] {
            assert_eq!(pair.refused(again), OperationError::AlreadySettled { outcome }.into());
        }
        pair.settle_first(Verdict::Undo);
    }
}

#[test]
fn what_was_written_on_top_of_a_restored_value_stands_when_that_is_undone() {
    let mut pair = register(ItemLimits::default());
    pair.settle_first(Verdict::Restore);
    pair.at_a(put("3"));
    assert_eq!(pair.states(), [state("1", "3", "restored")]);
    pair.settle_first(Verdict::Undo);
    assert_eq!(pair.states(), [state("1", "3", "open")]);
}

#[test]
fn of_undoing_and_writing_at_the_same_time_the_write_stands() {
    let mut pair = register(ItemLimits::default());
    pair.settle_first(Verdict::Restore);
    let undo = settle(&pair.records()[0], Verdict::Undo);
    pair.contend(undo, put("3"));
    assert_eq!(pair.states(), [state("1", "3", "open")], "what it covered is replaced as well");
}

#[test]
fn of_restoring_and_dismissing_at_the_same_time_the_restored_value_stands_until_that_is_undone() {
    let mut flag = pair(DataType::Flag, ResolverKind::EnableWins, ItemLimits::default());
    flag.contend(Operation::Switch(true), Operation::Switch(false));
    let mut set = pair(DataType::Set, ResolverKind::AddWins, ItemLimits::default());
    set.contend(add("1"), remove("1"));
    let register = register(ItemLimits::default());
    for (mut pair, lost, stood) in [(register, "1", "2"), (flag, "false", "true"), (set, "-", "1")]
    {
        for dismissed_later_ms in [0, 2] {
            let opened = pair.records();
            pair.b.now_ms = pair.a.now_ms + dismissed_later_ms;
            let (restore, dismiss) =
                (settle(&opened[0], Verdict::Restore), settle(&opened[0], Verdict::Dismiss));
            pair.contend(restore, dismiss);
            assert_eq!(pair.states(), [state(lost, lost, "restored")]);
            let outcome = Outcome::Restored;
            let again = pair.refused(Verdict::Dismiss);
            assert_eq!(again, OperationError::AlreadySettled { outcome }.into());
            pair.settle_first(Verdict::Undo);
            assert_eq!(pair.states(), [state(lost, stood, "open")]);
            assert_eq!(pair.records(), opened);
            pair.a.now_ms += 10;
        }
    }
}

#[test]
fn what_was_restored_and_dismissed_at_the_same_time_is_undone_after_other_writes_to_the_item_too() {
    let mut pair = pair(DataType::Set, ResolverKind::AddWins, ItemLimits::default());
    pair.contend(add("1"), remove("1"));
    let opened = pair.states();
    pair.b.now_ms += 1;
    let record = pair.records().remove(0);
    pair.contend(settle(&record, Verdict::Restore), settle(&record, Verdict::Dismiss));
    pair.at_a(add("2"));
    pair.settle_first(Verdict::Undo);
    assert_eq!(pair.states(), opened);
}

#[test]
fn a_restoration_upon_another_is_undone_step_by_step() {
    let mut pair = register(ItemLimits::default());
    pair.contend(put("3"), put("4"));
    let [first, second] = <[_; 2]>::try_from(pair.records()).unwrap();
    let opened = pair.records();
    pair.at_a(settle(&first, Verdict::Restore));
    pair.at_a(settle(&second, Verdict::Restore));
    assert_eq!(pair.states(), [state("1", "3", "restored"), state("3", "3", "restored")]);
    pair.at_a(settle(&second, Verdict::Undo));
    assert_eq!(pair.states(), [state("1", "1", "restored"), state("3", "1", "open")]);
    pair.at_a(settle(&first, Verdict::Undo));
    assert_eq!(pair.records(), opened);
}

#[test]
fn a_restored_deletion_is_taken_back_as_well() {
    let mut pair = pair(DataType::Register, ResolverKind::LastWriteWins, ItemLimits::default());
    pair.at_a(put("1"));
    pair.b.now_ms += 1;
    pair.contend(Operation::Delete, put("2"));
    assert_eq!(pair.states(), [state("-", "2", "open")]);
    pair.settle_first(Verdict::Restore);
    assert_eq!(pair.states(), [state("-", "-", "restored")]);
    assert_eq!(pair.a.digest().1, 0, "it is deleted");
    pair.settle_first(Verdict::Undo);
    assert_eq!(pair.states(), [state("-", "2", "open")]);
}

#[test]
fn what_stands_for_ever_is_not_undone() {
    let mut pair = pair(DataType::Register, ResolverKind::Max, ItemLimits::default());
    pair.at_a(put("5"));
    pair.contend(Operation::Delete, put("9"));
    pair.at_a(put("1"));
    assert_eq!(pair.states(), [state("9", "1", "open")], "9 is of a generation before");
    pair.settle_first(Verdict::Restore);
    // A write with the winning value is no conflict. It is listed only because it was settled.
    assert_eq!(pair.states(), [state("9", "9", "restored")]);
    assert_eq!(pair.refused(Verdict::Undo), OperationError::NotUndoable.into());
}

#[test]
fn flags_and_elements_are_restored_and_that_is_undone() {
    let mut flag = pair(DataType::Flag, ResolverKind::EnableWins, ItemLimits::default());
    flag.contend(Operation::Switch(true), Operation::Switch(false));
    let mut set = pair(DataType::Set, ResolverKind::RemoveWins, ItemLimits::default());
    set.at_a(add("1"));
    set.contend(add("1"), remove("1"));
    for (mut pair, lost, stood) in [(flag, "false", "true"), (set, "1", "-")] {
        let opened = pair.records();
        pair.settle_first(Verdict::Restore);
        assert_eq!(pair.states(), [state(lost, lost, "restored")]);
        pair.settle_first(Verdict::Undo);
        assert_eq!((pair.states(), pair.records()), (vec![state(lost, stood, "open")], opened));
    }
}

/// The next write must not resurrect the element.
#[test]
fn what_undoing_brings_forth_in_a_set_that_is_deleted_meanwhile_is_gone_with_it() {
    for next in [add("2"), put("[2]")] {
        let mut pair = pair(DataType::Set, ResolverKind::AddWins, ItemLimits::default());
        pair.contend(add("1"), remove("1"));
        pair.settle_first(Verdict::Restore);
        let undo = settle(&pair.records()[0], Verdict::Undo);
        pair.contend(undo, Operation::Delete);
        pair.at_a(next);
        for region in [&pair.a, &pair.b] {
            let shown = pair.resolver.resolver().shown(&region.states[&pair.item]);
            let Shown::Value(ShownValue::Set(set), _) = shown else { panic!("it exists") };
            assert_eq!(set.elements().cloned().collect::<Vec<_>>(), [element("2")]);
        }
    }
}

#[test]
fn what_was_settled_is_let_go_before_what_is_open() {
    let limits = ItemLimits { conflicts_max: 2, ..ItemLimits::default() };
    let mut pair = pair(DataType::Register, ResolverKind::LastWriteWins, limits);
    for value in ["1", "2"] {
        pair.contend(put(value), put(value));
    }
    let last = pair.records().pop().unwrap();
    pair.at_a(settle(&last, Verdict::Restore));
    assert_eq!(pair.states(), [state("1", "2", "open"), state("2", "2", "restored")]);
    pair.contend(put("3"), put("3"));
    pair.at_a(put("4"));
    assert_eq!(pair.states(), [state("1", "4", "open"), state("3", "4", "open")]);
    assert_eq!(pair.a.states[&pair.item].marks(), [], "nor is what it covered kept");
}

#[test]
fn what_is_covered_counts_by_its_length() {
    let limits = ItemLimits { conflict_bytes_max: 1_000, ..ItemLimits::default() };
    let mut pair = pair(DataType::Register, ResolverKind::LastWriteWins, limits);
    pair.contend(put("1"), put("2"));
    pair.contend(put("3"), put("4"));
    pair.at_a(put(&format!("\"{}\"", "x".repeat(1_500))));
    pair.settle_first(Verdict::Restore);
    let record = pair.records().pop().unwrap();
    pair.at_a(settle(&record, Verdict::Dismiss));
    let lost = |pair: &Pair| pair.states().into_iter().map(|(lost, ..)| lost).collect::<Vec<_>>();
    assert_eq!(lost(&pair), ["1", "3"], "what stands may be taken back");
    pair.at_a(put("5"));
    assert_eq!(lost(&pair), ["3"], "with what it covers 1 is too long");
}

/// One region must not prune a covered value while the other undoes the restoration.
#[test]
fn what_may_be_undone_is_not_let_go_before_somebody_writes_on_top() {
    let mut pair = register(ItemLimits::default());
    pair.contend(put("3"), put("4"));
    let [first, second] = <[_; 2]>::try_from(pair.records()).unwrap();
    pair.at_a(settle(&second, Verdict::Restore));
    pair.a.ages();
    pair.b.ages();
    pair.contend(settle(&second, Verdict::Undo), settle(&first, Verdict::Dismiss));
    assert_eq!(pair.records(), []);
    for region in [&pair.a, &pair.b] {
        let shown = pair.resolver.resolver().shown(&region.states[&pair.item]);
        assert_eq!(shown.value().map(|value| value.to_json().as_str().to_owned()).unwrap(), "4");
    }
}

#[test]
fn what_is_restored_is_not_let_go_where_nothing_is_written_on_top_however_many_conflicts_there_are()
{
    let flag = pair(DataType::Flag, ResolverKind::EnableWins, ItemLimits::default());
    let register = pair(DataType::Register, ResolverKind::LastWriteWins, ItemLimits::default());
    for (mut pair, lost, stood) in [(flag, "false", "true"), (register, "1", "2")] {
        for _ in 0..3 {
            pair.contend(put(lost), put(stood));
        }
        let last = pair.records().pop().unwrap();
        pair.at_a(settle(&last, Verdict::Dismiss));
        let first = pair.records().remove(0);
        pair.at_a(settle(&first, Verdict::Restore));
        let few = ItemLimits { conflicts_max: 1, ..ItemLimits::default() };
        let mut pair = Pair { a: pair.a.with_limits(few), ..pair };
        pair.contend(settle(&last, Verdict::Undo), settle(&first, Verdict::Undo));
        let shown = pair.resolver.resolver().shown(&pair.b.states[&pair.item]);
        assert_eq!(shown.value().unwrap().to_json().as_str(), stood);
    }
}

/// The later restoration covers the earlier one.
#[test]
fn what_may_be_undone_in_two_steps_is_not_let_go_for_its_age() {
    let mut pair = register(ItemLimits::default());
    pair.contend(put("3"), put("4"));
    pair.contend(put("5"), put("6"));
    let [first, second, third] = <[_; 3]>::try_from(pair.records()).unwrap();
    pair.at_a(settle(&first, Verdict::Restore));
    pair.at_a(settle(&second, Verdict::Restore));
    pair.a.ages();
    let undone = [second, first].map(|r| pair.b.write(&pair.item, settle(&r, Verdict::Undo)));
    let dismissed = pair.a.write(&pair.item, settle(&third, Verdict::Dismiss));
    for change in &undone {
        pair.a.take(change);
    }
    pair.b.take(&dismissed);
    assert_eq!(pair.states(), [state("1", "6", "open"), state("3", "6", "open")]);
}

/// Otherwise a set would keep each restored conflict until its element is written again.
#[test]
fn no_more_restored_ones_are_kept_than_others() {
    let limits = ItemLimits { conflicts_max: 2, ..ItemLimits::default() };
    let mut pair = pair(DataType::Set, ResolverKind::AddWins, limits);
    for value in ["1", "2", "3", "4"] {
        pair.contend(add(value), remove(value));
        let open = pair.records().into_iter().find(|record| record.outcome == Outcome::Open);
        pair.at_a(settle(&open.unwrap(), Verdict::Restore));
    }
    pair.at_a(add("5"));
    assert_eq!(pair.states(), [state("-", "-", "restored"), state("-", "-", "restored")]);
}
