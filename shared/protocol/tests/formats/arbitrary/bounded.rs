//! These strategies generate the deltas and states of bounded counters.

use proptest::collection::{btree_map, btree_set, vec};
use proptest::prelude::*;
use tombolo_datatypes::{
    BoundedCounterDelta, BoundedCounterState, Contribution, CounterId, CounterState, Demand, Stock,
};

use super::values::{dot, live, number, replica};

fn id() -> impl Strategy<Value = CounterId> {
    dot().prop_map(CounterId)
}

/// Generates a floor and a value that is not below it.
fn creation() -> impl Strategy<Value = (i64, i64)> {
    let max = CounterState::VALUE_MAX;
    let bound = || prop_oneof![Just(-max), -2..3_i64, -max..=max, Just(max)];
    (bound(), bound()).prop_map(|(one, other)| (one.min(other), one.max(other)))
}

pub(crate) fn delta() -> impl Strategy<Value = BoundedCounterDelta> {
    let amount = (any::<i64>(), 0..64_u32).prop_map(|(amount, shift)| (amount >> shift) | 1);
    prop_oneof![
        creation().prop_map(|(floor, value)| BoundedCounterDelta::Created { floor, value }),
        id().prop_map(BoundedCounterDelta::Reclaimed),
        (id(), btree_map(replica(), amount, 0..4))
            .prop_map(|(id, amounts)| BoundedCounterDelta::Posted(id, amounts)),
        btree_set(id(), 0..4).prop_map(|ids| BoundedCounterDelta::Deleted(Vec::from_iter(ids))),
    ]
}

fn contribution() -> impl Strategy<Value = Contribution> {
    let sum = (any::<i128>(), 0..128_u32).prop_map(|(sum, shift)| (sum >> shift) | 1);
    (btree_map(replica(), sum, 0..3), number(), number()).prop_map(|(posted, amount, period)| {
        Contribution { posted, demand: Demand { amount, period } }
    })
}

pub(crate) fn state() -> impl Strategy<Value = BoundedCounterState> {
    let claims = vec(id(), 1..3).prop_flat_map(|ids| live(prop::sample::select(ids)));
    let contents = vec((creation(), btree_map(replica(), contribution(), 0..3)), 5);
    (claims, contents).prop_map(|(claims, contents)| {
        let stocks =
            claims.all().zip(contents).map(|(claim, ((floor, first_value), contributions))| {
                (claim.value, Stock { id: claim.value, floor, first_value, contributions })
            });
        BoundedCounterState { stocks: stocks.collect(), claims }
    })
}
