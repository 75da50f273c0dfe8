//! A bounded counter keeps its floor in every reachable state, and matches a model of its changes.
//!
//! Any region may create, rewrite and activate a counter at any time, which is more than the Raft leader allows.

use proptest::prelude::*;
use tombolo_causality::{Incarnation, ReplicaId};
use tombolo_datatypes::{
    BoundedCounterDelta, BoundedCounterState, CounterId, DataType, DeltaBody, ItemState, JsonText,
    Operation, Side, Transfer,
};
use tombolo_resolvers::ResolverKind;

use crate::history::{Change, Region, all_changes, region, run, steps, steps_with_gc};
use crate::{deliver, joined, picks};

const TYPE: DataType = DataType::BoundedCounter;
const KIND: ResolverKind = ResolverKind::Merge;

/// Returns an operation that fits the region's state. Only the first region inherits.
pub(crate) fn operation(author: &Region, choice: u8) -> Operation {
    let kind = choice % 16;
    let rest = choice / 16;
    let Some(stock) = author.state.stock() else {
        return creation(i64::from(kind) - 8, rest.into());
    };
    let replica = |n: u8| region(usize::from(n % 3), TYPE, KIND).replica;
    let ended = ReplicaId::new(replica(0).region, Incarnation(1));
    let transfer = Transfer::new(stock.id);
    let transfer = match kind {
        0 => return Operation::Delete,
        1..4 => return Operation::Increment(0),
        _ if !stock.is_active() => Transfer { is_activation: true, ..transfer },
        4..6 => return Operation::Increment(i64::from(rest) + 1),
        6..11 => return Operation::Increment(-i64::from(rest % 5) - 1),
        11 => Transfer { given: vec![(ended, rest.into())], ..transfer },
        12 if author.replica == replica(0) => Transfer { inherited: vec![ended], ..transfer },
        _ => Transfer { given: vec![(replica(rest), 3), (replica(kind), rest.into())], ..transfer },
    };
    Operation::Transfer(Box::new(transfer))
}

/// Returns true if `operation` on a bounded counter creates it, or rewrites its claim.
pub(crate) fn is_claim(operation: &Operation) -> bool {
    matches!(operation, Operation::Put(_) | Operation::Increment(0))
}

fn creation(floor: i64, stock: i64) -> Operation {
    let text = format!(r#"{{"floor":{floor},"value":{}}}"#, floor + stock);
    Operation::Put(JsonText::from_checked(&text))
}

fn delta(change: &Change) -> &BoundedCounterDelta {
    let DeltaBody::BoundedCounter(delta) = &change.delta.body else { unreachable!("one type") };
    delta
}

/// Models the value: the counter with the latest claim that no deletion has seen, with all its adjustments.
fn model(changes: &[Change]) -> Option<i128> {
    let is_deleted = |id: &CounterId| {
        changes.iter().any(|it| it.operation == Operation::Delete && it.deps.contains(&id.0))
    };
    let claims = changes.iter().filter_map(|change| match delta(change) {
        BoundedCounterDelta::Created { .. } => {
            Some((change.written, CounterId(change.written.dot)))
        }
        BoundedCounterDelta::Reclaimed(id) => Some((change.written, *id)),
        BoundedCounterDelta::Posted(..) | BoundedCounterDelta::Deleted(_) => None,
    });
    let (_, winner) = claims.filter(|(_, id)| !is_deleted(id)).max()?;
    let amount = |change: &Change| match (delta(change), &change.operation) {
        (BoundedCounterDelta::Created { value, .. }, _) if change.written.dot == winner.0 => *value,
        (BoundedCounterDelta::Posted(id, _), Operation::Increment(by)) if *id == winner => *by,
        _ => 0,
    };
    Some(changes.iter().map(amount).map(i128::from).sum())
}

/// Returns `state` with the same version and altered contents.
fn damaged(state: &ItemState, damage: impl Fn(&mut BoundedCounterState)) -> ItemState {
    let mut counter = state.bounded_counter().unwrap().clone();
    damage(&mut counter);
    ItemState::from_parts(state.context().clone(), counter.into())
}

#[test]
fn rewrites_of_rival_claims_commute() {
    let [mut a, mut b, mut c] = [0, 1, 2].map(|n| region(n, TYPE, KIND));
    let first = a.operate(creation(0, 1), false).unwrap();
    b.wall_ms += 1;
    let second = b.operate(creation(0, 2), false).unwrap();
    let of_first = a.operate(Operation::Increment(0), false).unwrap();
    c.wall_ms += 2;
    c.pull(&[first, second]);
    let of_second = c.operate(Operation::Increment(0), false).unwrap();
    a.pull(&c.log);
    c.pull(&[of_first, of_second]);
    assert_eq!(a.state, c.state);
    assert_eq!(a.state.stock().unwrap().value(), 2);
}

#[test]
fn a_deletion_wins_over_a_concurrent_adjustment() {
    let [mut a, mut b] = [0, 1].map(|n| region(n, TYPE, KIND));
    let id = CounterId(a.operate(creation(0, 5), false).unwrap().written.dot);
    assert!(a.operate(Operation::Increment(-1), false).is_none(), "the claim is not activated");
    let activation = Transfer { is_activation: true, ..Transfer::new(id) };
    a.operate(Operation::Transfer(Box::new(activation)), false).unwrap();
    b.pull(&a.log);
    a.operate(Operation::Increment(-5), false).unwrap();
    b.operate(Operation::Delete, false).unwrap();
    assert_eq!(joined(KIND, &a.state, &b.state).stock(), None);
    // The sale does not count against the next counter either.
    b.operate(creation(0, 3), false).unwrap();
    b.pull(&a.log);
    assert_eq!(b.state.stock().unwrap().value(), 3);
}

proptest! {
    #[test]
    fn no_share_is_ever_negative(steps in steps_with_gc()) {
        let regions = run(TYPE, KIND, &steps);
        let all = deliver(KIND, &ItemState::new(TYPE), &all_changes(&regions), &[0]);
        for state in regions.iter().flat_map(|region| &region.snapshots).chain([&all]) {
            for stock in state.bounded_counter().unwrap().stocks.values() {
                let shares = stock.shares();
                prop_assert!(shares.values().all(|share| *share > 0), "{:?}", stock);
                prop_assert_eq!(stock.value(), shares.values().sum::<i128>() + i128::from(stock.floor));
            }
        }
    }

    #[test]
    fn a_bounded_counter_matches_the_model(steps in steps_with_gc(), picks in picks()) {
        let changes = all_changes(&run(TYPE, KIND, &steps));
        let state = deliver(KIND, &ItemState::new(TYPE), &changes, &picks);
        prop_assert_eq!(state.stock().map(tombolo_datatypes::Stock::value), model(&changes));
    }

    #[test]
    fn a_repair_leaves_healthy_counters_as_they_are(steps in steps()) {
        let regions = run(TYPE, KIND, &steps);
        for one in regions.iter().flat_map(|region| &region.snapshots) {
            for other in regions.iter().map(|region| &region.state) {
                let mut ours = one.clone();
                let mut theirs = other.clone();
                prop_assert_eq!(ours.reconcile(&mut theirs, |_| None), Ok(()));
                prop_assert_eq!(ours.repair_losses(&mut theirs, |_| None), Ok(()));
                prop_assert_eq!((&ours, &theirs), (one, other));
            }
        }
    }

    #[test]
    fn a_repair_restores_a_damaged_counter(steps in steps()) {
        let changes = all_changes(&run(TYPE, KIND, &steps));
        let healthy = deliver(KIND, &ItemState::new(TYPE), &changes, &[0]);
        let damages: [fn(&mut BoundedCounterState); 4] = [
            |counter| *counter = BoundedCounterState::default(),
            |counter| counter.stocks.values_mut().for_each(|it| it.floor -= 1),
            |counter| counter.stocks.values_mut().for_each(|it| it.contributions.clear()),
            |counter| {
                let contributions = counter.stocks.values_mut().flat_map(|it| it.contributions.values_mut());
                contributions.for_each(|contribution| contribution.posted.clear());
            },
        ];
        for damage in damages {
            let mut ours = damaged(&healthy, damage);
            let mut theirs = healthy.clone();
            prop_assert_eq!(ours.reconcile(&mut theirs, |_| Some(Side::Theirs)), Ok(()));
            prop_assert_eq!(ours.repair_losses(&mut theirs, |_| Some(Side::Theirs)), Ok(()));
            prop_assert_eq!(&joined(KIND, &ours, &theirs), &healthy);
        }
    }
}
