//! These tests check exact states before and after garbage collection.

use tombolo_causality::{Dot, HybridTimestamp, Incarnation, RegionId, ReplicaId};

use super::*;
use crate::{
    DataType, Delta, DeltaBody, Element, ElementDelta, JsonText, Outcome, Presence, RegisterDelta,
    SetDelta, TypeState,
};

fn replica(name: &str) -> ReplicaId {
    ReplicaId::new(RegionId::new(name).unwrap(), Incarnation(1))
}

fn dot(name: &str, seq: u64) -> Dot {
    Dot::new(replica(name), seq)
}

fn vector(entries: &[(&str, u64)]) -> VersionVector {
    entries.iter().map(|(name, seq)| (replica(name), *seq)).collect()
}

fn write(value: Option<i64>) -> DeltaBody {
    DeltaBody::Register(RegisterDelta(Some(value.map(JsonText::from).into())))
}

fn touch(element: i64, presence: Presence, replaced: &[Dot]) -> DeltaBody {
    let element = Element::new(&JsonText::from(element)).unwrap();
    let touch = ElementDelta { replaced: replaced.to_vec(), content: Some(presence) };
    DeltaBody::Set(SetDelta { touched: [(element, touch)].into(), exists: true })
}

/// Builds an item from changes, each with the dots that it replaces.
fn item(data_type: DataType, changes: &[(Dot, &[Dot], DeltaBody)]) -> ItemState {
    let mut state = ItemState::new(data_type);
    for (dot, ctx, body) in changes {
        let delta = Delta::new(ctx.to_vec(), body.clone());
        assert!(state.apply(*dot, HybridTimestamp::new(dot.seq, 0), &delta));
    }
    state
}

#[test]
fn a_deleted_item_is_collected_once_the_horizon_covers_its_context() {
    let (put, deleted) = (dot("a", 1), dot("b", 2));
    let state =
        item(DataType::Register, &[(put, &[], write(Some(1))), (deleted, &[put], write(None))]);
    for horizon in [vector(&[]), vector(&[("a", 9), ("b", 1)]), vector(&[("b", 9)])] {
        let mut left = state.clone();
        assert!(left.collect_tombstones(&horizon));
        assert_eq!(left, state);
    }
    let mut gone = state;
    assert!(!gone.collect_tombstones(&vector(&[("a", 1), ("b", 2)])));
    assert_eq!(gone, ItemState::new(DataType::Register));
}

#[test]
fn values_and_conflicts_are_never_collected() {
    let (put, deleted) = (dot("a", 1), dot("b", 2));
    let contested =
        item(DataType::Register, &[(put, &[], write(Some(1))), (deleted, &[], write(None))]);
    let alive = item(DataType::Register, &[(put, &[], write(Some(1)))]);
    for state in [contested, alive] {
        let mut left = state.clone();
        assert!(left.collect_tombstones(&vector(&[("a", 9), ("b", 9)])));
        assert_eq!(left, state);
    }
}

#[test]
fn a_live_set_drops_its_removed_elements() {
    let (one, two, three) = (dot("a", 1), dot("a", 2), dot("a", 3));
    let mut state = item(
        DataType::Set,
        &[
            (one, &[], touch(1, Presence::Added, &[])),
            (two, &[one], touch(2, Presence::Added, &[])),
            (three, &[two], touch(1, Presence::Removed, &[one])),
        ],
    );
    assert!(state.may_have_tombstones());
    assert!(state.collect_tombstones(&vector(&[("a", 2)])));
    assert_eq!(elements(&state), 2);
    assert!(state.collect_tombstones(&vector(&[("a", 3)])) && !state.may_have_tombstones());
    let TypeState::Set(set) = state.value() else { unreachable!("a set") };
    assert_eq!(set.elements.iter().map(|(e, _)| e.text().as_str()).collect::<Vec<_>>(), ["2"]);
}

/// Builds a set whose element is removed twice. The first removal is concurrent with an add, and `decided`
/// lists the decisions about it in order.
fn removed_twice(decided: &[(Dot, Outcome)]) -> ItemState {
    let element = Element::new(&JsonText::from(1)).unwrap();
    let (added, removed, again) = (dot("a", 1), dot("b", 1), dot("a", 2));
    let mut state = item(
        DataType::Set,
        &[
            (added, &[], touch(1, Presence::Added, &[])),
            (removed, &[], touch(1, Presence::Removed, &[])),
            (again, &[added], touch(1, Presence::Removed, &[added])),
        ],
    );
    for (by, outcome) in decided {
        let nothing = SetDelta { touched: [].into_iter().collect(), exists: false };
        let mut delta = Delta::new(Vec::new(), DeltaBody::Set(nothing));
        delta.settle(Some(&element), removed, *outcome);
        assert!(state.apply(*by, HybridTimestamp::new(by.seq, 0), &delta));
    }
    state
}

fn elements(state: &ItemState) -> usize {
    state.value().of::<crate::SetState>().unwrap().elements.len()
}

/// A region that missed the undo still holds the removal as dismissed and keeps it. It alone would see a
/// conflict with the next add.
#[test]
fn a_reopened_removal_is_kept_until_the_horizon_covers_the_undo() {
    let decided = [(dot("a", 3), Outcome::Dismissed), (dot("b", 4), Outcome::Open)];
    let mut state = removed_twice(&decided);
    assert!(state.collect_tombstones(&vector(&[("a", 9), ("b", 3)])));
    assert_eq!(elements(&state), 1);
    assert!(state.collect_tombstones(&vector(&[("a", 9), ("b", 4)])));
    assert_eq!(elements(&state), 0);
}

/// A region that dropped the conflict earlier collects the removal. The next add would be visible only there.
#[test]
fn a_covered_removal_is_collected() {
    let mut state = removed_twice(&[(dot("a", 3), Outcome::Covered)]);
    assert!(state.collect_tombstones(&vector(&[("a", 9), ("b", 9)])));
    assert_eq!(elements(&state), 0);
    let mut dismissed = removed_twice(&[(dot("a", 3), Outcome::Dismissed)]);
    assert!(dismissed.collect_tombstones(&vector(&[("a", 9), ("b", 9)])));
    assert_eq!(elements(&dismissed), 1, "a conflict is kept");
}

/// One of two regions had collected the item when it was rewritten.
#[test]
fn a_rewritten_item_matches_both_of_its_versions() {
    let (put, deleted, rewritten) = (dot("a", 1), dot("b", 2), dot("a", 7));
    let all = item(
        DataType::Register,
        &[
            (put, &[], write(Some(1))),
            (deleted, &[put], write(None)),
            (rewritten, &[deleted], write(Some(2))),
        ],
    );
    let less = item(DataType::Register, &[(rewritten, &[], write(Some(2)))]);
    let horizon = vector(&[("a", 6), ("b", 2)]);
    assert_ne!(all, less);
    assert_eq!(all.normalized(&horizon), less.normalized(&horizon));
    assert!(all.has_version(less.context(), &horizon) && less.has_version(all.context(), &horizon));
    for stale in [vector(&[("a", 1)]), vector(&[("a", 1), ("b", 2)]), vector(&[("a", 8)])] {
        assert!(
            !all.has_version(&stale, &horizon) && !less.has_version(&stale, &horizon),
            "{stale:?}"
        );
    }
    let nothing = vector(&[]);
    // Beyond the horizon, a version may lack only the changes that have left no write.
    assert!(all.has_version(less.context(), &nothing) && all.has_version(all.context(), &nothing));
    assert!(!less.has_version(all.context(), &nothing));
}

#[test]
fn a_stale_copy_drops_removed_writes_and_keeps_new_ones() {
    let (old, own) = (dot("a", 1), dot("b", 9));
    let copy = item(DataType::Register, &[(old, &[], write(Some(1))), (own, &[], write(Some(2)))]);
    let horizon = vector(&[("a", 5), ("b", 5)]);
    let live_dots = |state: &ItemState| {
        state.register().unwrap().live.all().map(|entry| entry.dot).collect::<Vec<_>>()
    };
    let mut without = copy.clone();
    without.drop_removed_writes(None, &horizon);
    assert_eq!(live_dots(&without), [own]);
    let theirs = item(DataType::Register, &[(old, &[], write(Some(1)))]);
    let mut with = copy;
    with.drop_removed_writes(Some(&theirs), &horizon);
    assert_eq!(live_dots(&with), [old, own]);
}

/// Both elements share a dot, so the survival of one proves nothing about the other.
#[test]
fn a_stale_copy_drops_only_the_removed_element_of_a_write() {
    let set = |elements: &[i64]| {
        let touched = elements.iter().map(|element| {
            let touch = ElementDelta { replaced: Vec::new(), content: Some(Presence::Added) };
            (Element::new(&JsonText::from(*element)).unwrap(), touch)
        });
        let delta = SetDelta { touched: touched.collect(), exists: true };
        item(DataType::Set, &[(dot("a", 1), &[], DeltaBody::Set(delta))])
    };
    let mut copy = set(&[1, 2]);
    let theirs = set(&[2]);
    copy.drop_removed_writes(Some(&theirs), &vector(&[("a", 5)]));
    assert_eq!(copy, theirs);
}

/// Otherwise a lagging region would collect the removal and then accept the concurrent add.
#[test]
fn a_tombstone_held_by_the_other_state_is_kept_for_the_join() {
    let (added, removed) = (touch(1, Presence::Added, &[]), touch(1, Presence::Removed, &[]));
    let behind = item(DataType::Set, &[(dot("b", 7), &[], removed.clone())]);
    let ahead = item(DataType::Set, &[(dot("a", 5), &[], added), (dot("b", 7), &[], removed)]);
    let horizon = vector(&[("b", 7)]);
    let mut kept = behind.clone();
    assert!(kept.collect_before_join(&ahead, &horizon));
    assert_eq!(kept, behind);
    let mut collected = behind.clone();
    assert!(collected.collect_before_join(&ItemState::new(DataType::Set), &horizon));
    assert_ne!(collected, behind);
}
