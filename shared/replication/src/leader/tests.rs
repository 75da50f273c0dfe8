//! These tests check the exact outputs of the leader.

mod anomalies;
mod batches;
mod claim_terms;
mod claims;
mod definitions;
mod documents;
mod expiry;
mod functions;
mod horizon;
mod item_stamps;
mod members;
mod preparations;
mod redis_limits;
mod several;
mod tables;
mod users;

use core::convert::Infallible;

use tombolo_causality::{Dot, HybridTimestamp, Incarnation};
use tombolo_datatypes::{
    DataType, Delta, DeltaBody, JsonText, Operation, OperationError, RegisterDelta,
};
use tombolo_resolvers::{ResolverKind, VisibleItem, VisibleValue};

use super::*;
use crate::fixtures::replica;
use crate::idempotency::{IdempotencyKeyHash, IdempotentRequest, RecordedBody, RequestHash};
use crate::{
    Consistency, Exceptions, ItemDelta, Key, QuarantineReason, Strategy, TableDefinition, TableId,
    TableName, TableShape,
};

fn leader(region: &str) -> Leader {
    let nothing = Applier::resume(VersionVector::new(), HybridTimestamp::ZERO, Catalog::default());
    Leader::resume(replica(region), nothing)
}

fn shape(data_type: DataType) -> TableShape {
    TableShape {
        data_type,
        resolver: ResolverKind::for_type(data_type)[0],
        strategy: Strategy::MultiLeader,
        consistency: Consistency::Eventual,
        schema: Arc::default(),
    }
}

fn define(leader: &mut Leader, name: &str, data_type: DataType) -> Change {
    let name = TableName::new(name).unwrap();
    leader.define(1_000, &name, &shape(data_type)).unwrap().unwrap()
}

fn definition(seq: u64, name: &str) -> TableDefinition {
    let id = TableId(Dot::new(replica("a"), seq));
    let name = TableName::new(name).unwrap();
    TableDefinition::new(id, name, shape(DataType::Flag))
}

fn command(table: TableId, key: &str, operation: Operation) -> ItemCommand {
    ItemCommand::new(ItemKey { table, key: Key::new(key).unwrap() }, operation)
}

fn visible(decided: &Decided) -> VisibleItem<'_> {
    decided.items[0].resolver.resolver().visible(&decided.items[0].state)
}

fn put(text: &str) -> Operation {
    Operation::Put(JsonText::parse(text.as_bytes()).unwrap())
}

fn no_state(_: &ItemKey) -> Result<Option<Arc<ItemState>>, Infallible> {
    Ok(None)
}

#[test]
fn a_put_replaces_the_visible_write_in_one_change() {
    let mut a = leader("a");
    let table = TableId(define(&mut a, "users", DataType::Register).dot);
    let first = a.decide(1_000, command(table, "alice", put("1")), &[None]).unwrap();
    let second =
        a.decide(1_000, command(table, "alice", put("2")), &[Some(&first.items[0].state)]).unwrap();
    let value = JsonText::parse(b"2").unwrap();
    assert_eq!(
        second.change,
        Change {
            dot: Dot::new(replica("a"), 3),
            stamp: HybridTimestamp::new(1_000, 2),
            deps: Arc::default(),
            horizon: Arc::default(),
            body: Body::Items(vec![ItemDelta {
                table,
                key: Key::new("alice").unwrap(),
                delta: Delta::new(
                    vec![first.change.dot],
                    DeltaBody::Register(RegisterDelta(Some(Some(value.clone()).into()))),
                ),
            }]),
            idempotency: None,
            span: None,
            tentative: None,
        }
    );
    assert!(!first.items[0].existed && second.items[0].existed);
    assert!(
        matches!(visible(&second), VisibleItem::Value(VisibleValue::Json(v), _) if *v == value)
    );
}

#[test]
fn a_refused_command_uses_no_dot() {
    let mut a = leader("a");
    let table = TableId(define(&mut a, "hits", DataType::Counter).dot);
    let before = a.applied().clone();
    let refused = a.decide(1_000, command(table, "k", put("1")), &[None]);
    assert!(matches!(refused, Err(WriteRefusal::Operation(OperationError::Unsupported { .. }))));
    let refused = a.decide(1_000, command(table, "k", Operation::Delete), &[None]);
    assert_eq!(refused, Err(WriteRefusal::Operation(OperationError::NoSuchItem)));
    let unknown = TableId(Dot::new(replica("z"), 1));
    assert_eq!(
        a.decide(1_000, command(unknown, "k", put("1")), &[None]),
        Err(WriteRefusal::NoSuchTable)
    );
    assert_eq!(*a.applied(), before);
}

#[test]
fn a_counter_refuses_only_steps_away_from_its_range() {
    let mut a = leader("a");
    let defined = define(&mut a, "hits", DataType::Counter);
    let table = TableId(defined.dot);
    let max = tombolo_datatypes::CounterState::VALUE_MAX;
    let full = a.decide(1, command(table, "k", Operation::Increment(max)), &[None]).unwrap();
    let over =
        a.decide(1, command(table, "k", Operation::Increment(1)), &[Some(&full.items[0].state)]);
    let overflow = OperationError::CounterOverflow { by: 1 };
    assert_eq!(over, Err(WriteRefusal::Operation(overflow)));
    let less = command(table, "k", Operation::Increment(-1));
    assert!(a.decide(1, less, &[Some(&full.items[0].state)]).is_ok());

    // After a merge overflows the range, steps towards the range are accepted.
    let mut b = leader("b");
    b.apply(&defined, no_state).unwrap();
    let theirs = b.decide(1, command(table, "k", Operation::Increment(max)), &[None]).unwrap();
    let state = Arc::clone(&full.items[0].state);
    let applied = a.apply(&theirs.change, |_| Ok::<_, Infallible>(Some(Arc::clone(&state))));
    let (_, beyond) = &applied.unwrap().states[0];
    let mut is_accepted = |by| {
        let step = command(table, "k", Operation::Increment(by));
        a.decide(1, step, &[Some(beyond)]).is_ok()
    };
    assert_eq!([1, -1, -max].map(&mut is_accepted), [false, true, true]);

    // The recorded response reports the clamping too.
    let request =
        IdempotentRequest { key: IdempotencyKeyHash([1; 16]), hash: RequestHash([1; 16]) };
    let step = WriteCommand {
        request: Some(request.into()),
        ..WriteCommand::from(command(table, "k", Operation::Increment(-1)))
    };
    let response = a.decide(1, step, &[Some(beyond)]).unwrap().change.idempotency.unwrap().response;
    assert_eq!(response.body, RecordedBody::Clamped(max));
}

/// The returned version covers all siblings, so the next write would replace them unseen.
#[test]
fn a_write_that_leaves_siblings_returns_them_all() {
    let mut a = leader("a");
    let siblings = TableShape { resolver: ResolverKind::Siblings, ..shape(DataType::Register) };
    let defined = a.define(1_000, &TableName::new("notes").unwrap(), &siblings).unwrap().unwrap();
    let table = TableId(defined.dot);
    let first = a.decide(1, command(table, "k", put("0")), &[None]).unwrap();
    let on = |value, version: &VersionVector| {
        let condition = Some(Condition::version(version.clone()));
        ItemCommand { condition, ..command(table, "k", put(value)) }
    };
    let second = a
        .decide(2, on("1", first.items[0].state.context()), &[Some(&first.items[0].state)])
        .unwrap();
    let third = a
        .decide(3, on("2", first.items[0].state.context()), &[Some(&second.items[0].state)])
        .unwrap();
    assert_eq!(
        [&first, &second, &third].map(|done| done.items[0].returns_value),
        [false, false, true]
    );
    let VisibleItem::Siblings(both) = visible(&third) else { panic!("{third:?}") };
    let shown: Vec<_> = both.values().map(|(value, _)| value.as_str()).collect();
    assert_eq!(shown, ["1", "2"]);
}

/// Returns the lookup in a ledger that has the records of `changes`.
fn ledger_of<'a>(changes: impl IntoIterator<Item = &'a Change>) -> LedgerLookup {
    let records = changes.into_iter().filter_map(LedgerRecord::of).map(Arc::new).collect();
    LedgerLookup { records, ..LedgerLookup::default() }
}

#[test]
fn a_change_is_applied_once_in_order_and_moves_the_clock() {
    let (mut a, mut b) = (leader("a"), leader("b"));
    let defined = define(&mut a, "users", DataType::Register);
    let table = TableId(defined.dot);
    let write = a.decide(9_000, command(table, "alice", put("1")), &[None]).unwrap();

    let early = b.apply(&write.change, no_state);
    assert_eq!(early, Err(ApplyError::OutOfOrder { dot: write.change.dot }));
    assert!(b.apply(&defined, no_state).unwrap().is_new);
    let applied = b.apply(&write.change, no_state).unwrap();
    assert_eq!(
        applied.states,
        vec![(write.items[0].item.clone(), ItemState::clone(&write.items[0].state))]
    );
    assert_eq!(b.apply(&write.change, no_state).unwrap(), AppliedChange::default());

    let next = b.decide(8_500, command(table, "bob", put("2")), &[None]).unwrap();
    assert!(next.change.stamp > write.change.stamp);
    assert_eq!(*next.change.deps, [(replica("a"), 2)].into_iter().collect());
}

/// A clock that is far ahead must block writes neither in its own region nor in others.
#[test]
fn a_future_stamp_is_overwritten_and_does_not_spread() {
    const MONTH_MS: u64 = 30 * 86_400_000;
    let (mut a, mut b) = (leader("a"), leader("b"));
    let defined = define(&mut a, "users", DataType::Register);
    let table = TableId(defined.dot);
    b.apply(&defined, no_state).unwrap();
    let ahead = a.decide(MONTH_MS, command(table, "alice", put("1")), &[None]).unwrap();
    b.apply(&ahead.change, no_state).unwrap();
    for (region, wall_ms) in [(&mut a, 9_000), (&mut b, 5_000)] {
        let on_top = command(table, "alice", put("2"));
        let on_top = region.decide(wall_ms, on_top, &[Some(&ahead.items[0].state)]).unwrap();
        assert!(on_top.change.stamp > ahead.change.stamp);
        assert_eq!(visible(&on_top).value().unwrap().to_json().as_str(), "2");
        let other = region.decide(wall_ms, command(table, "bob", put("3")), &[None]).unwrap();
        assert!(other.change.stamp.millis() <= wall_ms + 1_000);
    }
}

#[test]
fn a_dependency_on_an_unwritten_local_change_is_refused() {
    let (mut a, mut b) = (leader("a"), leader("b"));
    let defined = define(&mut a, "users", DataType::Register);
    let table = TableId(defined.dot);
    b.apply(&defined, no_state).unwrap();
    let sound = b.decide(1, command(table, "k", put("1")), &[None]).unwrap().change;
    let deps = Arc::new([(replica("a"), 2)].into_iter().collect());
    let forged = Change { deps, ..sound.clone() };
    let refused = ApplyError::OwnFuture { dot: forged.dot, seq: 2 };
    assert_eq!(a.apply(&forged, no_state), Err(refused));
    let next = a.decide(2, command(table, "k", put("2")), &[None]).unwrap().change;
    assert_eq!((next.dot.seq, next.deps.is_empty()), (2, true));
    assert!(a.apply(&sound, no_state).unwrap().is_new);
}

#[test]
fn deltas_of_a_dropped_table_are_counted_and_without_effect() {
    let (mut a, mut b) = (leader("a"), leader("b"));
    let defined = define(&mut a, "users", DataType::Register);
    b.apply(&defined, no_state).unwrap();
    let table = TableId(defined.dot);
    let late = b.decide(1, command(table, "alice", put("1")), &[None]).unwrap();
    a.drop_table(1, "users").unwrap();
    let applied = a.apply(&late.change, no_state).unwrap();
    assert_eq!((applied.is_new, applied.states.len(), applied.of_dropped_tables), (true, 0, 1));
}

/// Forges a change of `a` whose second delta is a counter's, in a table of registers.
fn forged(a: &mut Leader, table: TableId, keys: [&str; 2]) -> Change {
    let mut change = a.decide(1, command(table, keys[0], put("1")), &[None]).unwrap().change;
    let Body::Items(deltas) = &mut change.body else { unreachable!() };
    let mut second = deltas[0].clone();
    second.key = Key::new(keys[1]).unwrap();
    second.delta.body = DeltaBody::Counter(tombolo_datatypes::CounterDelta::Adjusted(
        tombolo_datatypes::Tally::default(),
    ));
    deltas.push(second);
    change
}

#[test]
fn a_mistyped_delta_quarantines_its_whole_change() {
    let (mut a, mut b) = (leader("a"), leader("b"));
    let defined = define(&mut a, "users", DataType::Register);
    b.apply(&defined, no_state).unwrap();
    let forged = forged(&mut a, TableId(defined.dot), ["k", "l"]);
    let applied = b.apply(&forged, no_state).unwrap();
    let expected = AppliedChange {
        is_new: true,
        quarantined: Some(QuarantineReason::WrongType),
        ..AppliedChange::default()
    };
    assert_eq!(applied, expected);
    assert_eq!(b.apply(&forged, no_state).unwrap(), AppliedChange::default());

    // The stream and its dependants continue.
    let next = a.decide(2, command(TableId(defined.dot), "k", put("2")), &[None]).unwrap();
    let applied = b.apply(&next.change, no_state).unwrap();
    assert_eq!((applied.states.len(), applied.quarantined), (1, None));
    let later = b.decide(3, command(TableId(defined.dot), "m", put("3")), &[None]).unwrap();
    assert_eq!(*later.change.deps, [(replica("a"), 3)].into_iter().collect());
}

#[test]
fn a_definition_beyond_the_table_limit_is_quarantined() {
    let mut full = Catalog::default();
    for seq in 1..=10_000 {
        full.define(definition(seq, &format!("t{seq}")));
    }
    let applied = [(replica("a"), 10_000)].into_iter().collect();
    let mut b = Applier::resume(applied, HybridTimestamp::ZERO, full);
    let mut defined = |seq, name: &str| {
        let dot = Dot::new(replica("a"), seq);
        let change = Change {
            dot,
            stamp: HybridTimestamp::ZERO,
            deps: Arc::default(),
            horizon: Arc::default(),
            body: Body::Define(Box::new(definition(seq, name))),
            idempotency: None,
            span: None,
            tentative: None,
        };
        b.apply(&change, no_state).unwrap().quarantined
    };
    assert_eq!(defined(10_001, "one-more"), Some(QuarantineReason::TooManyTables));
    assert_eq!(defined(10_002, "t7"), Some(QuarantineReason::TooManyTables));
}

#[test]
fn a_full_quarantine_refuses_the_next_bad_change() {
    let (mut a, mut b) = (leader("a"), leader("b"));
    let defined = define(&mut a, "users", DataType::Register);
    b.apply(&defined, no_state).unwrap();
    let table = TableId(defined.dot);
    for _ in 0..Exceptions::CHANGES_MAX {
        let applied = b.apply(&forged(&mut a, table, ["k", "l"]), no_state).unwrap();
        assert!(applied.quarantined.is_some());
    }
    let before = b.applied().clone();
    let one_more = forged(&mut a, table, ["k", "l"]);
    let refused = ApplyError::TooManyExceptions {
        dot: one_more.dot,
        reason: QuarantineReason::WrongType,
        max: Exceptions::CHANGES_MAX,
    };
    assert_eq!(b.apply(&one_more, no_state), Err(refused));
    assert_eq!(b.applied(), &before);
}

/// Its effect would depend on arrival order, so regions would diverge.
#[test]
fn a_change_that_replaces_an_unseen_write_is_quarantined() {
    let (mut a, mut b, mut c) = (leader("a"), leader("b"), leader("c"));
    let defined = define(&mut a, "users", DataType::Register);
    let table = TableId(defined.dot);
    b.apply(&defined, no_state).unwrap();
    c.apply(&defined, no_state).unwrap();
    let unseen = b.decide(1, command(table, "k", put("1")), &[None]).unwrap().change;
    let mut forge = |ctx: Vec<Dot>, deps: &[(ReplicaId, u64)]| {
        let mut change = a.decide(1, command(table, "k", put("2")), &[None]).unwrap().change;
        let Body::Items(items) = &mut change.body else { unreachable!() };
        items[0].delta.ctx = ctx;
        change.deps = Arc::new(deps.iter().copied().collect());
        c.apply(&unseen, no_state).unwrap();
        c.apply(&change, no_state).unwrap().quarantined
    };
    assert_eq!(forge(vec![unseen.dot], &[]), Some(QuarantineReason::Unseen));
    assert_eq!(forge(vec![unseen.dot], &[(unseen.dot.replica, 1)]), None);
    // An author has seen only its earlier changes, and this is its fourth.
    assert_eq!(forge(vec![Dot::new(replica("a"), 4)], &[]), Some(QuarantineReason::Unseen));
    assert_eq!(forge(vec![Dot::new(replica("a"), 4)], &[]), None);
}
