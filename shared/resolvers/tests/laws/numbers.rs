//! A number is one value, however a client spells it.

use tombolo_datatypes::{DataType, ItemLimits, JsonText, Operation};
use tombolo_resolvers::ResolverKind;

use crate::bugs::{add, elements, number, pair, perform, remove};
use crate::history::{Change, Region};

const SETS: [ResolverKind; 2] = [ResolverKind::AddWins, ResolverKind::RemoveWins];

fn put(text: &str) -> Operation {
    Operation::Put(JsonText::parse(text.as_bytes()).unwrap())
}

fn conflicts(kind: ResolverKind, region: &Region) -> usize {
    kind.resolver().conflict_count(&region.state)
}

/// Writes in both regions concurrently, then exchanges the changes.
fn concurrently((a, one): (&mut Region, Operation), (b, other): (&mut Region, Operation)) {
    let (one, other) = (perform(a, one), perform(b, other));
    a.receive(&other);
    b.receive(&one);
    assert_eq!(a.state, b.state);
}

#[test]
fn a_number_can_be_removed_in_another_spelling() {
    for (added, removed) in [
        ("5.0", "5"),
        ("1e6", "1000000"),
        ("0.10", "0.1"),
        ("-0", "0"),
        ("1E+2", "100"),
        ("10e999999998", "1e999999999"),
        (&format!("1{}", "0".repeat(500)), "1e500"),
    ] {
        for kind in SETS {
            for (added, removed) in [(added, removed), (removed, added)] {
                let (mut a, _) = pair(DataType::Set, kind);
                perform(&mut a, add(added));
                assert_eq!(elements(kind, &a.state), [added], "the digits stay");
                perform(&mut a, remove(removed));
                assert_eq!(elements(kind, &a.state), [""; 0], "{kind}: {added} by {removed}");
                perform(&mut a, add(removed));
                assert_eq!(elements(kind, &a.state), [removed], "and these are new");
                assert_eq!(conflicts(kind, &a), 0);
            }
        }
    }
}

#[test]
fn a_number_keeps_its_spelling_until_the_set_is_replaced() {
    for kind in SETS {
        let (mut a, _) = pair(DataType::Set, kind);
        perform(&mut a, put("[5.0,6,5]"));
        assert_eq!(elements(kind, &a.state), ["5", "6"]);
        perform(&mut a, add("5.0"));
        assert_eq!(elements(kind, &a.state), ["5", "6"]);
        perform(&mut a, put("[50e-1,6]"));
        assert_eq!(elements(kind, &a.state), ["50e-1", "6"]);
        perform(&mut a, Operation::Delete);
        perform(&mut a, add("5"));
        assert_eq!(elements(kind, &a.state), ["5"]);
    }
}

#[test]
fn concurrently_added_spellings_act_as_one_element() {
    for kind in SETS {
        let (mut a, mut b) = pair(DataType::Set, kind);
        concurrently((&mut a, add("5.0")), (&mut b, add("5")));
        assert_eq!((elements(kind, &a.state), conflicts(kind, &a)), (vec!["5".to_owned()], 0));
        b.receive(&perform(&mut a, remove("5e0")));
        assert_eq!(elements(kind, &b.state), [""; 0], "{kind}");
    }
}

#[test]
fn a_concurrent_add_and_removal_conflict_across_spellings() {
    for (kind, left) in [(ResolverKind::AddWins, 1), (ResolverKind::RemoveWins, 0)] {
        for added in [add("5"), put("[5]")] {
            let (mut a, mut b) = pair(DataType::Set, kind);
            b.receive(&perform(&mut a, add("5.0")));
            concurrently((&mut a, remove("5")), (&mut b, added));
            assert_eq!(elements(kind, &a.state).len(), left, "{kind}");
            assert_eq!(conflicts(kind, &a), 1, "the other one is named as lost");
        }
    }
}

#[test]
fn a_respelled_number_survives_a_concurrent_add() {
    for kind in SETS {
        let (mut a, mut b) = pair(DataType::Set, kind);
        b.receive(&perform(&mut a, add("5.0")));
        concurrently((&mut a, put("[5]")), (&mut b, add("5.0")));
        assert_eq!(elements(kind, &a.state), ["5"], "{kind}");
    }
}

/// Writes like the first release, which treats each spelling as a separate element.
fn legacy_write(kind: ResolverKind, region: &mut Region, operation: Operation) -> Change {
    let basis = kind.resolver().basis(&region.state);
    let limits = ItemLimits::default();
    let delta = region.state.operate(region.replica, operation.clone(), basis, &limits).unwrap();
    region.write(operation, delta)
}

#[test]
fn legacy_spellings_act_as_one_element() {
    for kind in SETS {
        let (mut old, mut new) = pair(DataType::Set, kind);
        for text in ["5", "5.0", "5e0", "6"] {
            new.receive(&legacy_write(kind, &mut old, add(text)));
        }
        assert_eq!(old.state, new.state);
        assert_eq!(elements(kind, &new.state), ["5", "6"]);
        new.receive(&legacy_write(kind, &mut old, remove("5")));
        assert_eq!(elements(kind, &new.state), ["5.0", "6"], "it removed one of three");
        old.receive(&perform(&mut new, remove("5")));
        assert_eq!(elements(kind, &old.state), ["6"]);
        assert_eq!(old.state, new.state);
    }
}

#[test]
fn under_max_and_min_a_number_is_not_lost_to_itself() {
    for kind in [ResolverKind::Max, ResolverKind::Min] {
        for (one, other) in [
            ("5.0", "5"),
            ("1e6", "1000000"),
            ("-0", "0"),
            ("1e999999999", "10e999999998"),
            (r#"{"a":[1,2.0],"b":0}"#, r#"{"b":0,"a":[1.0,2]}"#),
        ] {
            let (mut a, mut b) = pair(DataType::Register, kind);
            concurrently((&mut a, put(one)), (&mut b, put(other)));
            assert_eq!(conflicts(kind, &a), 0, "{kind}: {one} {other}");
            let winner = number(kind, &a.state).unwrap();
            perform(&mut a, put(one));
            perform(&mut a, put(other));
            assert_eq!(conflicts(kind, &a), 0, "{kind}: {one} {other}");
            assert_eq!(number(kind, &a.state).unwrap(), winner);
        }
        let (mut a, mut b) = pair(DataType::Register, kind);
        concurrently((&mut a, put("9007199254740993")), (&mut b, put("9007199254740992.0")));
        assert_eq!(conflicts(kind, &a), 1, "these are one double, and two numbers");
    }
}
