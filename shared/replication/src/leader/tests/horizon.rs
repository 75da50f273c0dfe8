//! These tests check which tombstones a horizon collects and which changes it refuses.

use super::*;
use crate::AgreedHorizon;
use crate::leader::Condition;

/// Returns two regions that have collected the tombstone of `k`, with the table and the deletion.
fn after_collection() -> (Leader, Leader, TableId, Change) {
    let (mut a, mut b) = (leader("a"), leader("b"));
    let defined = define(&mut a, "notes", DataType::Register);
    let table = TableId(defined.dot);
    let written = a.decide(2, command(table, "k", put("1")), &[None]).unwrap();
    let deleted =
        a.decide(3, command(table, "k", Operation::Delete), &[Some(&written.items[0].state)]);
    let deleted = deleted.unwrap();
    let collected = a.decide_horizon(4, a.applied().clone(), None).unwrap().unwrap();
    for change in [&defined, &written.change, &deleted.change, &collected] {
        apply(&mut b, change, Some(&written.items[0].state));
    }
    assert_eq!((a.catalog(), b.catalog().horizon().len()), (b.catalog(), 1));
    // The item behaves as if it had never been written.
    let again =
        b.decide(5, command(table, "k", put("2")), &[Some(&deleted.items[0].state)]).unwrap();
    assert_eq!((again.items[0].existed, again.items[0].state.context().len()), (false, 1));
    apply(&mut a, &again.change, Some(&deleted.items[0].state));
    (a, b, table, deleted.change)
}

fn apply(leader: &mut Leader, change: &Change, state: Option<&ItemState>) -> AppliedChange {
    let state = state.cloned().map(Arc::new);
    leader.apply(change, |_| Ok::<_, Infallible>(state.clone())).unwrap()
}

#[test]
fn a_redelivered_removal_has_no_effect_after_collection() {
    let (_, mut b, table, deleted) = after_collection();
    let rewritten = b.decide(6, command(table, "k", put("3")), &[None]).unwrap();
    let late = apply(&mut b, &deleted, Some(&rewritten.items[0].state));
    assert_eq!(late, AppliedChange::default());
}

#[test]
fn an_author_behind_the_horizon_is_refused() {
    let (mut a, b, table, _) = after_collection();
    // This old copy of `b` has only the table's definition.
    let known = [(a.replica(), 1)].into_iter().collect();
    let old = Applier::resume(known, HybridTimestamp::ZERO, Catalog::clone(b.catalog()));
    let replica = ReplicaId { incarnation: Incarnation(2), ..b.replica() };
    let mut old = Leader::resume(replica, old);
    let late = old.decide(9, command(table, "k", put("4")), &[None]).unwrap().change;
    let refused = a.apply(&late, |_| Ok::<_, Infallible>(None));
    assert_eq!(refused, Err(ApplyError::BeforeHorizon { dot: late.dot }));
    assert!(!a.applied().contains(&late.dot));
}

#[test]
fn a_horizon_is_agreed_once_and_grows() {
    let (mut a, ..) = after_collection();
    let before = AgreedHorizon::clone(a.catalog().collected().unwrap());
    let change = a.decide_horizon(7, a.applied().clone(), None).unwrap().unwrap();
    assert!(
        change.dot.seq > before.by.seq && a.catalog().horizon().strictly_descends(&before.horizon)
    );
    // The only new change is the announcement of the last horizon.
    assert_eq!(a.decide_horizon(8, a.applied().clone(), None), Ok(None));
}

#[test]
fn a_conditional_write_succeeds_on_a_recreated_item() {
    let (mut a, mut b, table, _) = after_collection();
    let rewritten = b.decide(6, command(table, "k", put("3")), &[None]).unwrap();
    let shown = apply(&mut a, &rewritten.change, None).states.remove(0).1;
    let condition = Some(Condition::version(rewritten.items[0].state.context().clone()));
    let on_it = ItemCommand { condition, ..command(table, "k", put("4")) };
    assert!(a.decide(7, on_it, &[Some(&shown)]).is_ok());
}
