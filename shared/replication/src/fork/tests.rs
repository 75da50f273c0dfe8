//! These tests check the exact outputs of fork recovery.

mod redis;

use std::sync::Arc;

use tombolo_causality::{Dot, HybridTimestamp, ReplicaId, VersionVector};
use tombolo_datatypes::{
    CounterDelta, DataType, Delta, DeltaBody, ItemState, JsonText, Operation, RegisterDelta, Tally,
    Write,
};
use tombolo_resolvers::{ResolverKind, VisibleItem, VisibleValue};

use super::*;
use crate::fixtures::replica_id;
use crate::leader::{Applier, ItemCommand, Leader};
use crate::tentative::Tentative;
use crate::{
    Body, Catalog, Change, Consistency, ItemDelta, ItemKey, Key, RunningHash, Strategy, TableId,
    TableName, TableShape,
};

fn from() -> ReplicaId {
    replica_id("b", 1)
}

fn successor() -> ReplicaId {
    replica_id("b", 2)
}

fn reauthorer(common: u64, has_full_history: bool) -> Reauthorer {
    Reauthorer::new([(from(), ForkedReplica { common, successor: successor(), has_full_history })])
}

fn table() -> TableId {
    TableId(Dot::new(replica_id("a", 1), 1))
}

fn item() -> ItemKey {
    ItemKey { table: table(), key: Key::new("k").unwrap() }
}

fn vector(entries: &[(ReplicaId, u64)]) -> Arc<VersionVector> {
    Arc::new(entries.iter().copied().collect())
}

fn change(seq: u64, deps: &[(ReplicaId, u64)], body: Body) -> Change {
    Change {
        dot: Dot::new(from(), seq),
        stamp: HybridTimestamp::new(1_000 + seq, 0),
        deps: vector(deps),
        horizon: Arc::default(),
        body,
        idempotency: None,
        span: None,
        tentative: None,
    }
}

fn written(ctx: Vec<Dot>, body: DeltaBody) -> Body {
    let ItemKey { table, key } = item();
    Body::Items(vec![ItemDelta { table, key, delta: Delta::new(ctx, body) }])
}

fn register(value: i64) -> DeltaBody {
    DeltaBody::Register(RegisterDelta(Some(Write::from(Some(JsonText::from(value))))))
}

fn adjusted(up: u128) -> DeltaBody {
    DeltaBody::Counter(CounterDelta::Adjusted(Tally { up, ..Tally::default() }))
}

#[test]
fn binary_search_finds_the_last_common_change() {
    let hash = |nth: u64, branch: u8| Some(RunningHash([u8::try_from(nth).unwrap() ^ branch; 16]));
    for common in 0..20 {
        let mut search = CommonPoint::before(20);
        let mut probes = 0;
        let found = loop {
            match search.step() {
                SearchStep::Probe(seq) => {
                    let branch = if seq > common { 128 } else { 0 };
                    search.record(seq, hash(seq, 0), hash(seq, branch));
                    probes += 1;
                }
                step => break step,
            }
        };
        assert_eq!(found, SearchStep::Found(common));
        assert!(probes <= 5, "{probes}");
    }
}

/// The peer's log begins at 10.
#[test]
fn a_common_point_in_a_truncated_log_is_not_guessed() {
    let search = |common: u64| {
        let mut search = CommonPoint::before(20);
        loop {
            match search.step() {
                SearchStep::Probe(seq) => {
                    let ours = Some(RunningHash([1; 16]));
                    let theirs = RunningHash([if seq > common { 2 } else { 1 }; 16]);
                    search.record(seq, ours, (seq >= 10).then_some(theirs));
                }
                step => return step,
            }
        }
    };
    assert_eq!(search(15), SearchStep::Found(15));
    assert_eq!(search(10), SearchStep::Found(10));
    assert_eq!(search(9), SearchStep::Unavailable { from: 0, to: 9 });
    assert_eq!(search(3), SearchStep::Unavailable { from: 0, to: 9 });
}

#[test]
fn a_reauthored_write_keeps_its_stamp_value_and_context() {
    let mut rewriter = reauthorer(3, true);
    let a = replica_id("a", 1);
    assert_eq!(rewriter.reauthor(&change(3, &[(a, 1)], written(vec![], register(1)))), None);
    let ctx = vec![Dot::new(a, 7), Dot::new(from(), 3), Dot::new(from(), 4)];
    let reauthored = rewriter.reauthor(&change(5, &[(a, 7)], written(ctx, register(2))));
    let ctx = vec![Dot::new(a, 7), Dot::new(from(), 3), Dot::new(successor(), 1)];
    let expected = Change {
        dot: Dot::new(successor(), 2),
        // The shared history is now another stream, so it becomes a dependency.
        deps: vector(&[(a, 7), (from(), 3)]),
        ..change(5, &[], written(ctx, register(2)))
    };
    assert_eq!(reauthored, Some(ReauthoredChange { change: expected, left_over: vec![] }));
}

#[test]
fn a_counter_counts_what_was_added_since() {
    let mut rewriter = reauthorer(2, false);
    let mut body = |seq, delta| {
        let reauthored = rewriter.reauthor(&change(seq, &[], written(vec![], delta)));
        reauthored.map(|reauthored| (reauthored.change.body, reauthored.left_over))
    };
    assert_eq!(body(2, adjusted(40)), None);
    assert_eq!(body(3, adjusted(42)), Some((written(vec![], adjusted(2)), vec![])));
    assert_eq!(body(4, adjusted(47)), Some((written(vec![], adjusted(7)), vec![])));
    let total = |up| Tally { up, ..Tally::default() };
    let reset = |seen: &[(ReplicaId, u128)]| {
        let seen = seen.iter().map(|(replica, up)| (*replica, total(*up)));
        DeltaBody::Counter(CounterDelta::Reset(seen.collect()))
    };
    let a = replica_id("a", 1);
    let renamed = reset(&[(a, 9), (from(), 40), (successor(), 7)]);
    let reauthored = body(5, reset(&[(a, 9), (from(), 47)]));
    assert_eq!(reauthored, Some((written(vec![], renamed), vec![])));
}

#[test]
fn leftovers_are_reported_and_keep_their_sequence() {
    let mut rewriter = reauthorer(2, false);
    let nothing = || Body::Stub(Vec::new());
    let mut left = |seq, body| {
        let reauthored = rewriter.reauthor(&change(seq, &[], body)).unwrap();
        assert_eq!(reauthored.change.dot, Dot::new(successor(), seq - 2));
        assert_eq!(reauthored.change.body, nothing());
        reauthored.left_over
    };
    let listed = |seq, item, cause| [LeftOver { dot: Dot::new(from(), seq), item, cause }];
    assert_eq!(left(3, Body::Drop(table())), listed(3, None, LeftOverCause::Table));
    // Its total at the common point may have been anything.
    let unknown = LeftOverCause::Total(Tally { up: 5, ..Tally::default() });
    assert_eq!(left(4, written(vec![], adjusted(5))), listed(4, Some(item()), unknown));
    let table = TableId(Dot::new(from(), 3));
    let key = item().key;
    let delta = Delta::new(vec![], register(1));
    let of_table = left(5, Body::Items(vec![ItemDelta { table, key: key.clone(), delta }]));
    assert_eq!(of_table, listed(5, Some(ItemKey { table, key }), LeftOverCause::OfTable));
    assert_eq!(left(6, Body::Members(Box::default())), listed(6, None, LeftOverCause::Members));
}

/// Reauthors a change that must have no effect, and returns the causes.
fn causes(rewriter: &mut Reauthorer, change: &Change) -> Vec<LeftOverCause> {
    let reauthored = rewriter.reauthor(change).unwrap();
    assert_eq!(reauthored.change.body, Body::Stub(Vec::new()));
    reauthored.left_over.iter().map(|left| left.cause).collect()
}

#[test]
fn a_change_is_left_over_whole_and_so_are_later_writes_to_its_items() {
    let entry = |table, total| ItemDelta {
        table,
        key: item().key,
        delta: Delta::new(vec![], adjusted(total)),
    };
    let mut rewriter = reauthorer(2, true);
    let unknown_table = TableId(Dot::new(from(), 3));
    let both = change(4, &[], Body::Items(vec![entry(table(), 5), entry(unknown_table, 1)]));
    assert_eq!(causes(&mut rewriter, &both), [LeftOverCause::SameChange, LeftOverCause::OfTable]);
    // This total includes the 5 that are left over.
    let later = change(5, &[], Body::Items(vec![entry(table(), 6)]));
    assert_eq!(causes(&mut rewriter, &later), [LeftOverCause::EarlierWrite]);
}

#[test]
fn a_tentative_change_is_only_listed() {
    let mut write = change(3, &[], written(vec![], register(1)));
    write.tentative = Some(Tentative::new(0));
    assert_eq!(causes(&mut reauthorer(2, true), &write), [LeftOverCause::Tentative]);
}

#[test]
fn no_reauthored_change_depends_on_an_omitted_one() {
    let other = replica_id("c", 1);
    let mut rewriter = reauthorer(2, true);
    let refused =
        Change { dot: Dot::new(other, 4), ..change(1, &[], written(vec![], register(1))) };
    let cause = LeftOverCause::OtherRegion;
    let listed = LeftOver { dot: refused.dot, item: Some(item()), cause };
    assert_eq!(rewriter.omit(&refused, cause), [listed]);

    let replacing = change(3, &[(other, 4)], written(vec![refused.dot], register(2)));
    assert_eq!(causes(&mut rewriter, &replacing), [LeftOverCause::EarlierWrite]);
    let key = Key::new("another").unwrap();
    let write = ItemDelta { table: table(), key, delta: Delta::new(vec![], register(3)) };
    let unrelated = change(4, &[(other, 4)], Body::Items(vec![write]));
    let reauthored = rewriter.reauthor(&unrelated).unwrap().change;
    assert_eq!(reauthored.body, unrelated.body);
    assert_eq!(reauthored.deps, vector(&[(from(), 2), (other, 3)]));
}

#[test]
fn later_incarnations_are_reauthored_too() {
    let (later, of_later) = (replica_id("b", 3), replica_id("b", 4));
    let forked_at =
        |common, heir| ForkedReplica { common, successor: heir, has_full_history: true };
    let incarnations = [(from(), forked_at(3, successor())), (later, forked_at(1, of_later))];
    let mut reauthorer = Reauthorer::new(incarnations);
    assert_eq!(reauthorer.reauthor(&change(3, &[], written(vec![], adjusted(40)))), None);
    reauthorer.reauthor(&change(4, &[], written(vec![], adjusted(42)))).unwrap();
    let ctx = vec![Dot::new(from(), 3), Dot::new(from(), 4), Dot::new(later, 1)];
    let mut before = change(2, &[(from(), 4)], written(ctx, register(1)));
    before.dot = Dot::new(later, 2);
    let after = reauthorer.reauthor(&before).unwrap();
    let ctx = vec![Dot::new(from(), 3), Dot::new(successor(), 1), Dot::new(later, 1)];
    let expected = Change {
        dot: Dot::new(of_later, 1),
        deps: vector(&[(from(), 3), (successor(), 1), (later, 1)]),
        ..change(2, &[], written(ctx, register(1)))
    };
    assert_eq!(after, ReauthoredChange { change: expected, left_over: vec![] });
    let total = |up| Tally { up, ..Tally::default() };
    let reset = |seen: &[(ReplicaId, u128)]| {
        let seen = seen.iter().map(|(replica, up)| (*replica, total(*up)));
        written(vec![], DeltaBody::Counter(CounterDelta::Reset(seen.collect())))
    };
    before.body = reset(&[(from(), 42), (later, 5)]);
    let after = reauthorer.reauthor(&before).unwrap();
    assert_eq!(after.change.body, reset(&[(from(), 40), (successor(), 2), (of_later, 5)]));
}

#[test]
fn reauthored_vectors_cover_both_incarnations() {
    let mut rewriter = reauthorer(3, true);
    let a = replica_id("a", 1);
    let mut before = change(6, &[(a, 2)], written(vec![], register(1)));
    before.horizon = vector(&[(a, 1), (from(), 5)]);
    let after = rewriter.reauthor(&before).unwrap().change;
    assert_eq!(after.horizon, vector(&[(a, 1), (from(), 3), (successor(), 2)]));
    before.horizon = vector(&[(from(), 2)]);
    assert_eq!(rewriter.reauthor(&before).unwrap().change.horizon, vector(&[(from(), 2)]));
}

/// A region that has applied nothing but the definition of one table.
fn region(replica: ReplicaId, data_type: DataType) -> Leader {
    let nothing = Applier::resume(VersionVector::new(), HybridTimestamp::ZERO, Catalog::default());
    let mut sequencer = Leader::resume(replica_id("a", 1), nothing.clone());
    let resolver = ResolverKind::for_type(data_type)[0];
    let strategy = Strategy::MultiLeader;
    let consistency = Consistency::Eventual;
    let shape = TableShape { data_type, resolver, strategy, consistency, schema: Arc::default() };
    let defined = sequencer.define(1, &TableName::new("t").unwrap(), &shape).unwrap().unwrap();
    let mut leader = Leader::resume(replica, nothing);
    apply(&mut leader, &mut None, &defined);
    leader
}

fn apply(leader: &mut Leader, state: &mut Option<ItemState>, change: &Change) {
    let before = state.clone().map(Arc::new);
    let applied = leader.apply(change, |_| Ok::<_, core::convert::Infallible>(before.clone()));
    let applied = applied.unwrap();
    assert_eq!((applied.is_new, applied.quarantined), (true, None));
    if let Some((_, after)) = applied.states.into_iter().next() {
        *state = Some(after);
    }
}

/// Builds two histories that diverge after the operations in `common`.
fn forked(
    data_type: DataType,
    common: &[Operation],
    branches: [&[Operation]; 2],
) -> [Vec<Change>; 2] {
    branches.map(|branch| {
        let mut leader = region(from(), data_type);
        let mut state = None;
        let all = common.iter().chain(branch).zip(1_000..);
        let changes = all.map(|(operation, now_ms)| {
            let command = ItemCommand::new(item(), operation.clone());
            let decided = leader.decide(now_ms, command, &[state.as_ref()]).unwrap();
            state = Some(ItemState::clone(&decided.items[0].state));
            decided.change
        });
        changes.collect()
    })
}

/// Returns a peer's state after it applies one history and the reauthored other.
fn merged(data_type: DataType, common: u64, [theirs, ours]: &[Vec<Change>; 2]) -> ItemState {
    let mut rewriter = reauthorer(common, true);
    let reauthored: Vec<_> = ours.iter().filter_map(|change| rewriter.reauthor(change)).collect();
    assert!(reauthored.iter().all(|reauthored| reauthored.left_over.is_empty()));
    let reauthored = || reauthored.iter().map(|reauthored| &reauthored.change);
    let mut leader = region(replica_id("c", 1), data_type);
    let mut state = None;
    theirs.iter().chain(reauthored()).for_each(|change| apply(&mut leader, &mut state, change));
    // The order of arrival does not matter.
    let (common, theirs) = theirs.split_at(usize::try_from(common).unwrap());
    let mut leader = region(replica_id("d", 1), data_type);
    let mut other = None;
    let order = common.iter().chain(reauthored()).chain(theirs);
    order.for_each(|change| apply(&mut leader, &mut other, change));
    assert_eq!(state, other);
    state.unwrap()
}

#[test]
fn increments_of_both_histories_count_once() {
    let add = |by| Operation::Increment(by);
    let common = [add(100), add(-1)];
    let histories = forked(DataType::Counter, &common, [&[add(10), add(20)], &[add(3), add(-5)]]);
    let state = merged(DataType::Counter, 2, &histories);
    let visible = ResolverKind::for_type(DataType::Counter)[0].resolver().visible(&state);
    assert!(matches!(visible, VisibleItem::Value(VisibleValue::Integer(127), _)), "{visible:?}");
}

#[test]
fn writes_of_both_histories_conflict() {
    let put = |value: i64| Operation::Put(JsonText::from(value));
    let histories = forked(DataType::Register, &[put(1)], [&[put(2)], &[put(3), put(4)]]);
    let state = merged(DataType::Register, 1, &histories);
    let resolver = ResolverKind::for_type(DataType::Register)[0].resolver();
    let lost = resolver.open_conflicts(&state);
    let VisibleItem::Value(VisibleValue::Json(winner), _) = resolver.visible(&state) else {
        panic!("{state:?}")
    };
    assert_eq!((winner.as_str(), lost.len()), ("4", 1));
}
