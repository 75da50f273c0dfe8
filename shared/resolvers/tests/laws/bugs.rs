//! Each test guards against a merge bug known from other systems.

use tombolo_datatypes::{DataType, Element, ItemState, JsonText, Operation, TypeState};
use tombolo_resolvers::{ResolverKind, VisibleItem, VisibleValue};

use crate::history::{Change, Region, region};
use crate::joined;

pub(crate) fn pair(data_type: DataType, kind: ResolverKind) -> (Region, Region) {
    (region(0, data_type, kind), region(1, data_type, kind))
}

pub(crate) fn add(text: &str) -> Operation {
    Operation::Elements { added: vec![element(text)], removed: vec![] }
}

pub(crate) fn remove(text: &str) -> Operation {
    Operation::Elements { added: vec![], removed: vec![element(text)] }
}

fn element(text: &str) -> Element {
    Element::new(&JsonText::parse(text.as_bytes()).unwrap()).unwrap()
}

fn put(number: i64) -> Operation {
    Operation::Put(JsonText::from(number))
}

pub(crate) fn perform(region: &mut Region, operation: Operation) -> Change {
    region.operate(operation, false).unwrap()
}

pub(crate) fn elements(kind: ResolverKind, state: &ItemState) -> Vec<String> {
    let VisibleItem::Value(VisibleValue::Set(set), _) = kind.resolver().visible(state) else {
        return vec!["(no set)".to_owned()];
    };
    set.elements().map(|element| element.text().as_str().to_owned()).collect()
}

pub(crate) fn number(kind: ResolverKind, state: &ItemState) -> Option<String> {
    match kind.resolver().visible(state) {
        VisibleItem::Value(VisibleValue::Json(value), _) => Some(value.as_str().to_owned()),
        _ => None,
    }
}

/// Bug 2.
#[test]
fn a_late_tombstone_does_not_delete_a_rewritten_key() {
    for kind in [ResolverKind::LastWriteWins, ResolverKind::Siblings, ResolverKind::Max] {
        let (mut a, mut b) = pair(DataType::Register, kind);
        let first = perform(&mut a, put(1));
        b.receive(&first);
        let deleted = perform(&mut a, Operation::Delete);
        let again = perform(&mut a, put(2));
        b.receive(&deleted);
        b.receive(&again);
        // Deliver the same tombstone again.
        assert!(!kind.resolver().join(&mut b.state, deleted.written, &deleted.delta));
        assert_eq!(number(kind, &b.state).as_deref(), Some("2"), "{kind}");
    }
}

/// Bug 2 with collection. The leader must ensure that no tombstone is delivered twice.
#[test]
fn a_rewritten_key_converges_with_or_without_collection() {
    for kind in [ResolverKind::LastWriteWins, ResolverKind::Siblings, ResolverKind::Max] {
        let (mut a, mut b) = pair(DataType::Register, kind);
        b.receive(&perform(&mut a, put(1)));
        b.receive(&perform(&mut a, Operation::Delete));
        // Only one region has collected the item. A lower value than before wins in both.
        a.horizon = a.applied.clone();
        assert!(!a.state.clone().collect_tombstones(&a.horizon), "nothing is left");
        let one = perform(&mut a, put(0));
        let other = perform(&mut b, put(-1));
        b.receive(&one);
        a.receive(&other);
        assert_eq!(kind.resolver().visible(&a.state), kind.resolver().visible(&b.state), "{kind}");
        assert_eq!(a.state.normalized(&a.horizon), b.state.normalized(&a.horizon), "{kind}");
        assert_eq!(
            kind.resolver().all_conflicts(&a.state),
            kind.resolver().all_conflicts(&b.state),
            "{kind}"
        );
    }
}

/// Bug 1 with collection: only one region has collected the totals.
#[test]
fn a_counter_collected_in_one_region_stays_exact() {
    let (mut a, mut b) = pair(DataType::Counter, ResolverKind::Merge);
    b.receive(&perform(&mut a, Operation::Increment(5)));
    a.receive(&perform(&mut b, Operation::Delete));
    let horizon = a.applied.clone();
    // `b` increments before it learns the horizon, so it keeps the old totals.
    let added = perform(&mut b, Operation::Increment(2));
    a.horizon.clone_from(&horizon);
    let restarted = perform(&mut a, Operation::Increment(1));
    assert_eq!(sum(&a.state), 1);
    a.receive(&added);
    b.receive(&restarted);
    assert_eq!((sum(&a.state), sum(&b.state)), (3, 3));
    a.receive(&perform(&mut b, Operation::Delete));
    b.receive(&perform(&mut a, Operation::Increment(4)));
    assert_eq!((sum(&a.state), sum(&b.state)), (4, 4));
}

fn sum(state: &ItemState) -> i128 {
    match state.value() {
        TypeState::Counter(counter) => counter.sum(),
        _ => unreachable!("a counter"),
    }
}

/// Bug 3.
#[test]
fn an_element_present_on_both_sides_survives_the_merge() {
    let kind = ResolverKind::AddWins;
    let (mut a, mut b) = pair(DataType::Set, kind);
    b.receive(&perform(&mut a, add("1")));
    // Both add the element again, each replacing the original dot.
    perform(&mut a, add("1"));
    perform(&mut b, add("1"));
    for state in [joined(kind, &a.state, &b.state), joined(kind, &b.state, &a.state)] {
        assert_eq!(elements(kind, &state), ["1"]);
    }
}

/// Bug 4.
#[test]
fn joining_equal_contexts_changes_nothing() {
    let kind = ResolverKind::AddWins;
    let (mut a, mut b) = pair(DataType::Set, kind);
    b.receive(&perform(&mut a, add("1")));
    assert_eq!(joined(kind, &a.state, &b.state), a.state);
    b.receive(&perform(&mut a, remove("1")));
    assert_eq!(a.state, b.state);
    assert_eq!(joined(kind, &a.state, &b.state), a.state);
    assert_eq!(elements(kind, &a.state), [""; 0]);
}

/// Bug 5.
#[test]
fn every_element_is_merged_by_the_contexts_before_the_merge() {
    let kind = ResolverKind::AddWins;
    let (mut a, mut b) = pair(DataType::Set, kind);
    b.receive(&perform(&mut a, Operation::Put(JsonText::parse(b"[1,2,3]").unwrap())));
    perform(&mut a, remove("1"));
    perform(&mut b, remove("3"));
    perform(&mut b, add("4"));
    let merged = joined(kind, &a.state, &b.state);
    assert_eq!(elements(kind, &merged), ["2", "4"]);
    assert_eq!(merged, joined(kind, &b.state, &a.state));
}

/// Bug 6.
#[test]
fn equality_does_not_depend_on_the_order_of_arrival() {
    let kind = ResolverKind::Siblings;
    let (mut a, mut b) = pair(DataType::Register, kind);
    let (one, other) = (perform(&mut a, put(1)), perform(&mut b, put(2)));
    a.receive(&other);
    b.receive(&one);
    assert_eq!(a.state, b.state);
    assert_eq!(format!("{:?}", a.state), format!("{:?}", b.state));
}

/// Bug 7.
#[test]
fn on_equal_stamps_all_regions_show_the_same_write() {
    for kind in [ResolverKind::LastWriteWins, ResolverKind::FirstWriteWins] {
        let (mut a, mut b) = pair(DataType::Register, kind);
        let (one, other) = (perform(&mut a, put(1)), perform(&mut b, put(2)));
        assert_eq!(one.written.stamp, other.written.stamp);
        a.receive(&other);
        b.receive(&one);
        let winner = if kind == ResolverKind::LastWriteWins { "2" } else { "1" };
        for region in [&a, &b] {
            assert_eq!(number(kind, &region.state).as_deref(), Some(winner), "{kind}");
        }
    }
}

/// Bug 21.
#[test]
fn a_lost_write_stays_in_the_log_until_explicitly_replaced() {
    let kind = ResolverKind::LastWriteWins;
    let (mut a, mut b) = pair(DataType::Register, kind);
    b.wall_ms += 1;
    let (lost, winner) = (perform(&mut a, put(1)), perform(&mut b, put(2)));
    a.receive(&winner);
    b.receive(&lost);
    // An ordinary overwrite does not remove the lost write.
    b.receive(&perform(&mut a, put(3)));
    for region in [&a, &b] {
        let log = kind.resolver().open_conflicts(&region.state);
        assert_eq!(log.len(), 1);
        assert_eq!(log[0].lost.written, lost.written);
        assert_eq!(number(kind, &region.state).as_deref(), Some("3"));
    }
    let settled = a.operate(put(4), true).unwrap();
    b.receive(&settled);
    assert_eq!(kind.resolver().open_conflicts(&b.state), []);
}
