//! A join repairs lost writes and refuses impossible states.

use std::sync::Arc;

use tombolo_causality::{HybridTimestamp, Incarnation};
use tombolo_datatypes::{DataType, Element, JsonText, Operation};
use tombolo_resolvers::ResolverKind;

use super::*;
use crate::fixtures::region;
use crate::leader::{Applier, Decided, ItemCommand};
use crate::{
    Catalog, Change, Consistency, Exceptions, Key, QuarantineReason, Strategy, TableId, TableName,
    TableShape,
};

/// Region `a` with a table, and region `b` that has applied all that `a` has.
fn two_regions() -> (Leader, Leader, ItemKey) {
    two_regions_with(ResolverKind::LastWriteWins)
}

fn two_regions_with(resolver: ResolverKind) -> (Leader, Leader, ItemKey) {
    let [mut a, mut b] = ["a", "b"].map(|name| {
        let nothing =
            Applier::resume(VersionVector::new(), HybridTimestamp::ZERO, Catalog::default());
        Leader::resume(ReplicaId::new(region(name), Incarnation(1)), nothing)
    });
    let is_set = resolver == ResolverKind::AddWins;
    let data_type = if is_set { DataType::Set } else { DataType::Register };
    let strategy = Strategy::MultiLeader;
    let consistency = Consistency::Eventual;
    let shape = TableShape { data_type, resolver, strategy, consistency, schema: Arc::default() };
    let change = a.define(1_000, &TableName::new("notes").unwrap(), &shape).unwrap().unwrap();
    apply(&mut b, &change);
    let item = ItemKey { table: TableId(change.dot), key: Key::new("k").unwrap() };
    (a, b, item)
}

fn apply(leader: &mut Leader, change: &Change) {
    let state = |_: &ItemKey| Ok::<_, core::convert::Infallible>(None::<Arc<ItemState>>);
    leader.apply(change, state).unwrap();
}

fn put(leader: &mut Leader, item: &ItemKey, value: i64) -> (Change, ItemState) {
    let command = ItemCommand::new(item.clone(), Operation::Put(JsonText::from(value)));
    let decided = leader.decide(2_000, command, &[None]).unwrap();
    let state = state_of(&decided);
    (decided.change, state)
}

fn state_of(decided: &Decided) -> ItemState {
    ItemState::clone(&decided.items[0].state)
}

fn authority(ours: &str, theirs: &str) -> MergeAuthority {
    let (ours, theirs) = (vec![region(ours)], vec![region(theirs)]);
    MergeAuthority { ours, theirs, ..MergeAuthority::default() }
}

#[test]
fn a_join_restores_an_applied_write_that_was_lost() {
    let (mut a, mut b, item) = two_regions();
    let (change, state) = put(&mut a, &item, 1);
    let merge_authority = authority("b", "a");
    // The write would be visible before its causes until the log delivers it.
    assert_eq!(
        b.join(&item, None, &state, &merge_authority, JoinScope::Applied),
        Err(StateJoinError::Ahead)
    );
    apply(&mut b, &change);
    assert_eq!(
        b.join(&item, None, &state, &merge_authority, JoinScope::Applied),
        Ok(Some(state.clone()))
    );
    assert_eq!(b.join(&item, Some(&state), &state, &merge_authority, JoinScope::Applied), Ok(None));
}

#[test]
fn impossible_states_are_refused() {
    let (mut a, mut b, item) = two_regions();
    let (change, state) = put(&mut a, &item, 1);
    apply(&mut b, &change);
    let refused = |item: &ItemKey, state: &ItemState| {
        b.join(item, None, state, &authority("b", "a"), JoinScope::Applied).unwrap_err()
    };
    let error = refused(&item, &ItemState::new(DataType::Flag));
    assert_eq!((error, error.is_refused()), (StateJoinError::WrongType, true));
    let table = TableId(Dot::new(a.replica(), 9));
    let error = refused(&ItemKey { table, ..item.clone() }, &state);
    assert_eq!((error, error.is_refused()), (StateJoinError::NoSuchTable, false));

    // The same change gets a stamp later than any applied one.
    let mut late = ItemState::new(DataType::Register);
    let crate::Body::Items(items) = &change.body else { unreachable!("a put writes items") };
    late.apply(change.dot, HybridTimestamp::new(9_000, 0), &items[0].delta);
    let error = refused(&item, &late);
    assert_eq!((error, error.is_refused()), (StateJoinError::UnknownStamp, true));
}

#[test]
fn the_author_wins_a_dispute() {
    let (mut a, mut b, item) = two_regions();
    let (change, right) = put(&mut a, &item, 1);
    apply(&mut b, &change);
    let mut wrong = ItemState::new(DataType::Register);
    let crate::Body::Items(items) = &change.body else { unreachable!("a put writes items") };
    let mut delta = items[0].delta.clone();
    delta.body = tombolo_datatypes::DeltaBody::Register(tombolo_datatypes::RegisterDelta(Some(
        Some(JsonText::from(2)).into(),
    )));
    wrong.apply(change.dot, change.stamp, &delta);
    let joined = b.join(&item, Some(&wrong), &right, &authority("b", "a"), JoinScope::Applied);
    assert_eq!(joined, Ok(Some(right.clone())));
    assert_eq!(
        a.join(&item, Some(&right), &wrong, &authority("a", "b"), JoinScope::Applied),
        Ok(None)
    );
    // The dispute stays open if neither side, or both, has the author's authority.
    for merge_authority in [authority("b", "c"), authority("a", "a"), MergeAuthority::default()] {
        let joined = a.join(&item, Some(&right), &wrong, &merge_authority, JoinScope::Applied);
        assert_eq!(joined, Err(StateJoinError::Disputed), "{merge_authority:?}");
    }
}

#[test]
fn two_agreeing_regions_outvote_the_author() {
    let write = Dot::new(ReplicaId::new(region("b"), Incarnation(1)), 1);
    let side = |ours: &[&str], theirs: &[&str]| {
        let [ours, theirs] = [ours, theirs].map(|names| names.iter().map(|n| region(n)).collect());
        MergeAuthority { ours, theirs, ..MergeAuthority::default() }.side(&write.replica)
    };
    assert_eq!(side(&["a"], &["b"]), Some(Side::Theirs));
    assert_eq!(side(&["a", "c"], &["b"]), Some(Side::Ours));
    assert_eq!(side(&["b"], &["a", "c"]), Some(Side::Theirs), "the author sees it as well");
    assert_eq!(side(&["a", "c"], &["d"]), Some(Side::Ours));
    // An empty authority wins nothing, and equal authorities settle nothing.
    assert_eq!(side(&[], &["b"]), Some(Side::Theirs));
    assert_eq!((side(&[], &["a"]), side(&["b"], &["b"])), (None, None));
}

#[test]
fn a_join_does_not_bypass_the_quarantine() {
    let (mut a, b, item) = two_regions();
    let (before, _) = put(&mut a, &item, 1);
    let (change, state) = put(&mut a, &item, 2);
    let exceptions: Exceptions = [(change.dot, QuarantineReason::Unseen)].into_iter().collect();
    let b = |applied: u64| {
        let vector = [(a.replica(), applied)].into_iter().collect();
        let applier = Applier::resume(vector, change.stamp, Catalog::clone(b.catalog()));
        Leader::resume(b.replica(), applier.with_exceptions(exceptions.clone()))
    };
    let b = b(change.dot.seq);
    for scope in [JoinScope::Applied, JoinScope::Ahead] {
        let joined = b.join(&item, None, &state, &authority("b", "a"), scope);
        assert_eq!(joined, Err(StateJoinError::Quarantined));
        // A peer that also quarantined the change has none of its effects.
        let same = MergeAuthority { quarantined: vec![change.dot], ..authority("b", "c") };
        assert_eq!(b.join(&item, None, &state, &same, scope), Ok(Some(state.clone())));
        // States from before the change are still joined.
        let mut earlier = ItemState::new(DataType::Register);
        let crate::Body::Items(items) = &before.body else { unreachable!("a put") };
        earlier.apply(before.dot, before.stamp, &items[0].delta);
        let joined = b.join(&item, None, &earlier, &authority("b", "a"), scope);
        assert_eq!(joined, Ok(Some(earlier)));
    }
    assert!(!StateJoinError::Quarantined.is_refused());
}

/// The recipient was offline and still holds the tombstone, which the new write does not name.
#[test]
fn a_write_wins_over_a_tombstone_that_the_donor_collected() {
    for resolver in [ResolverKind::LastWriteWins, ResolverKind::Max] {
        let (mut a, mut b, item) = two_regions_with(resolver);
        let (change, written) = put(&mut a, &item, 1);
        apply(&mut b, &change);
        let delete = ItemCommand::new(item.clone(), Operation::Delete);
        let deleted = a.decide(3_000, delete, &[Some(&written)]).unwrap();
        apply(&mut b, &deleted.change);
        let horizon = a.applied().clone();
        a.decide_horizon(4_000, horizon.clone(), None).unwrap().unwrap();
        let rewritten = ItemCommand::new(item.clone(), Operation::Put(JsonText::from(0)));
        let rewritten =
            state_of(&a.decide(5_000, rewritten, &[Some(&deleted.items[0].state)]).unwrap());
        let merge_authority =
            MergeAuthority { horizon: a.catalog().horizon().clone(), ..authority("b", "a") };
        let joined = b.join(
            &item,
            Some(&deleted.items[0].state),
            &rewritten,
            &merge_authority,
            JoinScope::Ahead,
        );
        assert_eq!(joined, Ok(Some(rewritten)), "{resolver}");
    }
}

/// The rolled-back row holds only the removal. Its tombstone is collected there, so it looks replaced.
#[test]
fn a_rolled_back_row_does_not_erase_a_concurrent_removal() {
    let (mut a, mut b, item) = two_regions_with(ResolverKind::AddWins);
    let element = |value: i64| Element::new(&JsonText::from(value)).unwrap();
    let edit = |leader: &mut Leader, added, removed| {
        let command = ItemCommand::new(item.clone(), Operation::Elements { added, removed });
        leader.decide(2_000, command, &[None]).unwrap()
    };
    let removing = edit(&mut a, vec![element(1)], vec![element(2)]);
    let adding = edit(&mut b, vec![element(2)], vec![]).change;
    apply(&mut a, &adding);
    apply(&mut b, &removing.change);
    let mut whole = state_of(&removing);
    let crate::Body::Items(items) = &adding.body else { unreachable!("it writes items") };
    whole.apply(adding.dot, adding.stamp, &items[0].delta);
    let all = a.applied().clone();
    apply(&mut b, &a.decide_horizon(3_000, all.clone(), None).unwrap().unwrap());

    let mut rolled_back = state_of(&removing);
    assert!(rolled_back.collect_tombstones(&all));
    let joined =
        b.join(&item, Some(&whole), &rolled_back, &authority("b", "a"), JoinScope::Applied);
    assert_eq!(joined, Ok(None));
    let joined =
        a.join(&item, Some(&rolled_back), &whole, &authority("a", "b"), JoinScope::Applied);
    assert_eq!(joined, Ok(Some(whole)));
}

#[test]
fn a_lost_row_is_repaired_after_later_writes() {
    let (mut a, mut b, item) = two_regions_with(ResolverKind::AddWins);
    let element = |value: i64| Element::new(&JsonText::from(value)).unwrap();
    let add = |leader: &mut Leader, value, state: Option<&ItemState>| {
        let operation = Operation::Elements { added: vec![element(value)], removed: vec![] };
        leader.decide(2_000, ItemCommand::new(item.clone(), operation), &[state]).unwrap()
    };
    let first = add(&mut a, 1, None);
    let second = add(&mut a, 2, None);
    apply(&mut b, &first.change);
    apply(&mut b, &second.change);
    let mut whole = state_of(&first);
    let crate::Body::Items(items) = &second.change.body else { unreachable!("it writes items") };
    whole.apply(second.change.dot, second.change.stamp, &items[0].delta);
    let lost = state_of(&second);
    assert_eq!(lost.context(), whole.context());

    let join = |leader: &Leader, ours, theirs, our_authority: &[&str], their_authority: &[&str]| {
        let [our_authority, their_authority] = [our_authority, their_authority]
            .map(|names| names.iter().map(|name| region(name)).collect());
        let authority = MergeAuthority {
            ours: our_authority,
            theirs: their_authority,
            ..MergeAuthority::default()
        };
        leader.join(&item, Some(ours), theirs, &authority, JoinScope::Applied)
    };
    // Either of two regions may be the damaged one, so the write is kept.
    assert_eq!(join(&a, &lost, &whole, &["a"], &["b"]), Ok(Some(whole.clone())));
    assert_eq!(join(&b, &whole, &lost, &["b"], &["a"]), Ok(None));
    // The dispute stays open until other peers are compared. Then the majority wins.
    assert_eq!(join(&a, &lost, &whole, &["b"], &["b"]), Err(StateJoinError::Disputed));
    assert_eq!(join(&a, &lost, &whole, &["a"], &["b", "c"]), Ok(Some(whole.clone())));
    assert_eq!(join(&b, &whole, &lost, &["b"], &["a", "c"]), Ok(Some(lost.clone())));
    // A region that agrees with no peer accepts their writes and spreads none.
    assert_eq!(join(&a, &lost, &whole, &[], &["b"]), Ok(Some(whole.clone())));
    assert_eq!(join(&b, &whole, &lost, &["b"], &[]), Ok(None));
    assert_eq!(join(&a, &whole, &lost, &[], &["b"]), Err(StateJoinError::Disputed));
    assert_eq!(join(&b, &lost, &whole, &["b"], &[]), Err(StateJoinError::Disputed));
}

/// A state transfer joins states before their changes are applied, regardless of their stamps.
#[test]
fn a_transfer_joins_states_ahead_of_the_log() {
    let (mut a, b, item) = two_regions();
    let command = ItemCommand::new(item.clone(), Operation::Put(JsonText::from(1)));
    let state = state_of(&a.decide(30 * 86_400_000, command, &[None]).unwrap());
    let joined = b.join(&item, None, &state, &authority("b", "c"), JoinScope::Ahead);
    assert_eq!(joined, Ok(Some(state)));
}
