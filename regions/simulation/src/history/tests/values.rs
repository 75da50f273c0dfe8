//! The checks find invented, refused, superseded, deleted and lost values for every kind of item.

use super::*;

/// Returns the violations of a read that has seen all writes of `begin` and returns `shown`.
fn read(begin: impl Fn() -> HistoryBuilder, shown: &[&str]) -> Vec<Promise> {
    begin().read(9, "z", shown, &[("a", 9), ("b", 9), ("c", 9)]).found()
}

/// Writes 1 and 2 concurrently, and 3 on top of 1.
fn three(resolver: ResolverKind) -> HistoryBuilder {
    HistoryBuilder::new(resolver)
        .write(1, put("1"), ("a", 1), &[])
        .write(2, put("2"), ("b", 1), &[])
        .write(1, put("3"), ("a", 2), &[("a", 1)])
}

#[test]
fn a_register_returns_an_unreplaced_write() {
    let begin = || three(ResolverKind::LastWriteWins);
    assert_eq!(read(begin, &["3"]), []);
    assert_eq!(read(begin, &["2"]), []);
    assert_eq!(read(begin, &["1"]), [Promise::NothingReplaced]);
    assert_eq!(read(begin, &["4"]), [Promise::NothingInvented]);
    assert_eq!(read(begin, &[]), [Promise::NothingLost]);
    let refused = || begin().refused(3, "c", put("4"));
    assert_eq!(read(refused, &["4"]), [Promise::NothingRefused]);
    let unknown = || begin().not_answered(3, "c", put("4"));
    assert_eq!(read(unknown, &["4"]), []);
    assert_eq!(read(unknown, &[]), [Promise::NothingLost]);
    let beside = begin().read(3, "c", &["2"], &[("a", 2)]);
    assert_eq!(beside.found(), [Promise::NothingReplaced]);
}

#[test]
fn a_deleted_value_does_not_come_back() {
    for resolver in [ResolverKind::LastWriteWins, ResolverKind::Siblings, ResolverKind::Max] {
        let begin =
            || three(resolver).write(2, RecordedRequest::Delete, ("b", 2), &[("b", 1), ("a", 2)]);
        assert_eq!(read(begin, &[]), [], "{resolver}");
        assert_eq!(read(begin, &["3"]), [Promise::NothingDeleted], "{resolver}");
        // This write is concurrent with the deletion.
        let again = || begin().write(3, put("4"), ("c", 1), &[]);
        assert_eq!(read(again, &["4"]), [], "{resolver}");
    }
    let unknown =
        || three(ResolverKind::LastWriteWins).not_answered(2, "b", RecordedRequest::Delete);
    assert_eq!(read(unknown, &[]), []);
}

#[test]
fn siblings_are_all_shown() {
    let begin = || three(ResolverKind::Siblings);
    assert_eq!(read(begin, &["2", "3"]), []);
    assert_eq!(read(begin, &["3"]), [Promise::NothingLost]);
    assert_eq!(read(begin, &["1", "2", "3"]), [Promise::NothingReplaced]);
    // A conditional write replaces only its version, even if it saw more.
    let named = || {
        let script = begin().write(2, put("4"), ("b", 2), &[("a", 2), ("b", 1)]);
        script.but(|last| last.condition = Some(RecordedCondition::Version(version(&[("b", 1)]))))
    };
    assert_eq!(read(named, &["3", "4"]), []);
}

#[test]
fn first_and_extreme_values_always_win() {
    let first = || three(ResolverKind::FirstWriteWins);
    assert_eq!(read(first, &["1"]), []);
    assert_eq!(read(first, &["3"]), [Promise::NothingReplaced]);
    let largest = || three(ResolverKind::Max);
    assert_eq!(read(largest, &["3"]), []);
    assert_eq!(read(largest, &["2"]), [Promise::NothingReplaced]);
    let smallest = || three(ResolverKind::Min);
    assert_eq!(read(smallest, &["1"]), []);
    assert_eq!(read(smallest, &["2"]), [Promise::NothingReplaced]);
}

#[test]
fn a_settlement_excuses_only_written_values() {
    let settled = || {
        let begin = three(ResolverKind::LastWriteWins);
        begin.write(2, RecordedRequest::Settle, ("b", 2), &[("a", 2), ("b", 1)])
    };
    assert_eq!(read(settled, &["1"]), []);
    assert_eq!(read(settled, &["4"]), [Promise::NothingInvented]);
}

#[test]
fn a_counter_sums_acknowledged_and_some_unanswered_increments() {
    let begin = || {
        HistoryBuilder::new(ResolverKind::Merge)
            .write(1, RecordedRequest::Increment(5), ("a", 1), &[])
            .write(2, RecordedRequest::Increment(20), ("b", 1), &[])
            .refused(2, "b", RecordedRequest::Increment(100))
    };
    assert_eq!(read(begin, &["25"]), []);
    for wrong in ["5", "45", "125"] {
        assert_eq!(read(begin, &[wrong]), [Promise::NothingInvented], "{wrong}");
    }
    assert_eq!(read(begin, &[]), [Promise::NothingLost]);
    // An increment that has not arrived does not count.
    assert_eq!(begin().read(3, "c", &["5"], &[("a", 1)]).found(), []);
    let unknown = || begin().not_answered(3, "c", RecordedRequest::Increment(-2));
    assert_eq!(read(unknown, &["25"]), []);
    assert_eq!(read(unknown, &["23"]), []);
    assert_eq!(read(unknown, &["24"]), [Promise::NothingInvented]);
    // A deletion removes the increments that it saw.
    let deleted = || begin().write(1, RecordedRequest::Delete, ("a", 2), &[("a", 1)]);
    assert_eq!(read(deleted, &["20"]), []);
    assert_eq!(read(deleted, &["25"]), [Promise::NothingInvented]);
    let gone = || deleted().write(1, RecordedRequest::Delete, ("a", 3), &[("a", 2), ("b", 1)]);
    assert_eq!(read(gone, &[]), []);
    assert_eq!(read(gone, &["25"]), [Promise::NothingDeleted]);
}

fn touch(added: &[&str], removed: &[&str]) -> RecordedRequest {
    let texts = |from: &[&str]| from.iter().map(|text| (*text).to_owned()).collect();
    RecordedRequest::Elements { added: texts(added), removed: texts(removed) }
}

#[test]
fn an_element_is_there_by_the_rule_of_its_set() {
    // Add 1 and 2. Then one client removes 1 while another adds it again.
    let begin = |resolver| {
        HistoryBuilder::new(resolver)
            .write(1, touch(&["1", "2"], &[]), ("a", 1), &[])
            .write(1, touch(&[], &["1"]), ("a", 2), &[("a", 1)])
            .write(2, touch(&["1"], &[]), ("b", 1), &[("a", 1)])
    };
    for (resolver, right, wrong, promise) in [
        (ResolverKind::AddWins, "[1,2]", "[2]", Promise::NothingLost),
        (ResolverKind::RemoveWins, "[2]", "[1,2]", Promise::NothingDeleted),
    ] {
        let begin = || begin(resolver);
        assert_eq!(read(begin, &[right]), []);
        assert_eq!(read(begin, &[wrong]), [promise]);
        assert_eq!(read(begin, &["[1,2,3]"]).len(), 1);
        assert_eq!(read(begin, &[]), [Promise::NothingLost]);
        // A put removes the visible elements that it does not list.
        let whole = || begin().write(1, put("[3]"), ("a", 3), &[("a", 2), ("b", 1)]);
        assert_eq!(read(whole, &["[3]"]), []);
        assert_eq!(read(whole, &["[2,3]"]), [Promise::NothingDeleted]);
        let gone = || begin().write(1, RecordedRequest::Delete, ("a", 3), &[("a", 2), ("b", 1)]);
        assert_eq!(read(gone, &[]), []);
        assert_eq!(read(gone, &["[]"]), [Promise::NothingDeleted]);
        let unknown = || begin().not_answered(1, "a", touch(&["3"], &["2"]));
        for shown in ["[1,2,3]", "[2,3]", "[1]", "[]", right] {
            let shows_1 = shown.contains('1') == (resolver == ResolverKind::AddWins);
            assert_eq!(read(unknown, &[shown]).is_empty(), shows_1, "{resolver} {shown}");
        }
    }
}

#[test]
fn a_flag_follows_the_winning_side() {
    for (resolver, right) in
        [(ResolverKind::EnableWins, "true"), (ResolverKind::DisableWins, "false")]
    {
        let begin = || {
            HistoryBuilder::new(resolver)
                .write(1, RecordedRequest::Switch(true), ("a", 1), &[])
                .write(2, RecordedRequest::Switch(false), ("b", 1), &[])
        };
        let wrong = if right == "true" { "false" } else { "true" };
        assert_eq!(read(begin, &[right]), []);
        assert_eq!(read(begin, &[wrong]), [Promise::NothingReplaced]);
        assert_eq!(read(begin, &[]), [Promise::NothingLost]);
        let later = || begin().write(1, put(wrong), ("a", 2), &[("a", 1), ("b", 1)]);
        assert_eq!(read(later, &[wrong]), []);
        let gone = || later().write(1, RecordedRequest::Delete, ("a", 3), &[("a", 2), ("b", 1)]);
        assert_eq!(read(gone, &[]), []);
        assert_eq!(read(gone, &[wrong]), [Promise::NothingDeleted]);
    }
}
