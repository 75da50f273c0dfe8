//! These tests check the conflict records and digests of two regions that write concurrently.

mod pair;
mod revisions;
mod settled;

use tombolo_datatypes::{DataType, ItemLimits, Operation, SettleAction};
use tombolo_resolvers::{ResolverKind, VisibleItem, VisibleValue};

use self::pair::{add, element, pair, put, remove, settle, summary};

#[test]
fn a_register_that_lost_is_recorded_restored_and_dismissed() {
    let mut pair = pair(DataType::Register, ResolverKind::LastWriteWins, ItemLimits::default());
    pair.contend(put("1"), put("2"));
    assert_eq!(pair.summary(), [summary("", Some("1"), Some("2"))]);
    let record = pair.records().remove(0);
    pair.at_a(settle(&record, SettleAction::Restore));
    assert_eq!(pair.summary(), []);
    pair.contend(put("3"), Operation::Delete);
    let [(_, lost, kept)] = &*pair.summary() else { panic!("one conflict") };
    assert!(lost.is_none() != kept.is_none(), "one is a deletion");
    let record = pair.records().pop().unwrap();
    pair.at_a(settle(&record, SettleAction::Dismiss));
    assert_eq!(pair.summary(), []);
}

#[test]
fn only_a_conditional_write_replaces_losing_writes() {
    let cases = [
        (DataType::Register, ResolverKind::LastWriteWins, put("1"), put("2"), put("3")),
        (DataType::Flag, ResolverKind::EnableWins, put("true"), put("false"), put("true")),
        (DataType::Set, ResolverKind::AddWins, add("1"), remove("1"), add("1")),
        (DataType::Set, ResolverKind::RemoveWins, add("1"), remove("1"), remove("1")),
    ];
    for (data_type, resolver, one, other, then) in cases {
        let mut pair = pair(data_type, resolver, ItemLimits::default());
        pair.contend(one, other);
        pair.at_a(then.clone());
        assert_eq!(pair.summary().len(), 1, "{resolver}: what has lost was not shown");
        pair.at_a_conditionally(then);
        assert_eq!(pair.summary(), [], "{resolver}");
    }
}

#[test]
fn conflict_ids_are_stable() {
    let mut pair = pair(DataType::Register, ResolverKind::LastWriteWins, ItemLimits::default());
    pair.contend(put("1"), put("2"));
    assert_eq!(pair.records()[0].id.to_string(), ID);
}

/// Clients store conflict ids, so this value must never change.
const ID: &str = "716d97e91452ffc167a72f7e1bb42cf5";

#[test]
fn a_set_records_conflicts_by_element() {
    let mut adding = pair(DataType::Set, ResolverKind::AddWins, ItemLimits::default());
    adding.at_a(add("\"a/b\""));
    adding.contend(add("\"a/b\""), remove("\"a/b\""));
    assert_eq!(adding.summary(), [summary("/\"a~1b\"", None, Some("\"a/b\""))]);

    let mut removing = pair(DataType::Set, ResolverKind::RemoveWins, ItemLimits::default());
    removing.at_a(add("1"));
    removing.contend(add("1"), remove("1"));
    assert_eq!(removing.summary(), [summary("/1", Some("1"), None)]);
    let record = removing.records().remove(0);
    removing.at_a(settle(&record, SettleAction::Restore));
    assert_eq!(removing.summary(), []);
    let state = &removing.b.states[&removing.item];
    let VisibleItem::Value(VisibleValue::Set(set), _) = removing.resolver.resolver().visible(state)
    else {
        panic!("the set exists");
    };
    assert_eq!(set.elements().cloned().collect::<Vec<_>>(), [element("1")]);
}

#[test]
fn a_flag_records_the_losing_write() {
    for (resolver, wins) in [(ResolverKind::EnableWins, true), (ResolverKind::DisableWins, false)] {
        let mut pair = pair(DataType::Flag, resolver, ItemLimits::default());
        pair.contend(Operation::Switch(true), Operation::Switch(false));
        let lost = (!wins).to_string();
        let kept = wins.to_string();
        assert_eq!(pair.summary(), [summary("", Some(&lost), Some(&kept))]);
        pair.at_a(Operation::Delete);
        assert_eq!(pair.summary(), []);
        assert_eq!(pair.a.digest().1, 0, "nothing is left of it");
    }
}

#[test]
fn the_next_write_prunes_excess_conflicts() {
    let limits = ItemLimits { conflicts_max: 2, ..ItemLimits::default() };
    let mut pair = pair(DataType::Register, ResolverKind::LastWriteWins, limits);
    for value in ["1", "2", "3", "4"] {
        pair.contend(put(value), put(value));
    }
    // The last round adds a conflict that neither writer has seen.
    assert_eq!(pair.records().len(), 3);
    pair.at_a(put("5"));
    let lost: Vec<_> = pair.summary().into_iter().map(|(_, lost, _)| lost.unwrap()).collect();
    assert_eq!(lost, ["3", "4"]);
}

#[test]
fn oversized_and_expired_conflicts_are_pruned() {
    let limits = ItemLimits { conflict_bytes_max: 2_000, ..ItemLimits::default() };
    let mut long = pair(DataType::Register, ResolverKind::LastWriteWins, limits);
    let text = format!("\"{}\"", "x".repeat(1_500));
    for _ in 0..3 {
        long.contend(put(&text), put("1"));
        long.contend(put("1"), put(&text));
    }
    long.at_a(put("2"));
    let bytes: usize =
        long.summary().into_iter().map(|(_, lost, _)| lost.unwrap().len() + 64).sum();
    assert!(bytes <= 2_000, "{bytes}");
    assert!(!long.summary().is_empty());

    let mut old = pair(DataType::Register, ResolverKind::LastWriteWins, ItemLimits::default());
    old.a.expire_conflicts();
    old.contend(put("1"), put("2"));
    old.at_a(put("3"));
    assert_eq!(old.summary().len(), 1);
    old.a.expire_conflicts();
    old.at_a(put("4"));
    assert_eq!(old.summary(), []);
}

/// A stamp from a clock that is a month behind does not make a conflict old.
#[test]
fn an_old_stamp_does_not_expire_a_conflict() {
    let mut pair = pair(DataType::Register, ResolverKind::LastWriteWins, ItemLimits::default());
    pair.a.now_ms += 40 * 86_400_000;
    pair.contend(put("1"), put("2"));
    pair.at_a(put("3"));
    assert_eq!(pair.summary(), [summary("", Some("2"), Some("3"))]);
}

#[test]
fn a_digest_covers_live_data_but_no_tombstones() {
    let mut pair = pair(DataType::Set, ResolverKind::AddWins, ItemLimits::default());
    pair.at_a(add("1"));
    let before = pair.a.digest();
    pair.at_a(remove("2"));
    let after = pair.a.digest();
    // A different change now keeps the set in existence.
    assert_ne!(before.0, after.0);
    assert_eq!(after.1, 1);
    pair.at_a(Operation::Delete);
    assert_eq!(pair.a.digest().1, 0, "two removings are remembered");
    assert_eq!(pair.a.digest(), pair.b.digest());
}
