//! The data type's own join combines all updates, so no write ever loses.

use tombolo_causality::Dot;
use tombolo_datatypes::{ItemState, TypeState};

use crate::{Lost, Resolver, Shown, ShownValue};

/// The `merge` resolver of counters.
#[derive(Debug)]
pub(crate) struct Merge;

impl Resolver for Merge {
    fn shown<'a>(&self, state: &'a ItemState) -> Shown<'a> {
        let TypeState::Counter(counter) = state.value() else { return Shown::Nothing };
        match counter.live.latest() {
            Some(latest) => {
                let value = counter.value();
                let is_clamped = counter.is_clamped();
                let value = if is_clamped {
                    ShownValue::Clamped(value)
                } else {
                    ShownValue::Integer(value)
                };
                Shown::Value(value, latest.written())
            }
            None => Shown::Nothing,
        }
    }

    fn replaces(&self, state: &ItemState) -> Vec<Dot> {
        let TypeState::Counter(counter) = state.value() else { return Vec::new() };
        counter.live.dots(|()| true)
    }

    fn records<'a>(&self, _: &'a ItemState) -> Vec<Lost<'a>> {
        Vec::new()
    }
}

#[cfg(test)]
mod tests {
    use tombolo_causality::{HybridTimestamp, Incarnation, RegionId, ReplicaId};
    use tombolo_datatypes::{CounterDelta, CounterState, DataType, Delta, DeltaBody, Tally};

    use super::*;

    #[test]
    fn a_sum_that_merging_has_taken_out_of_its_range_is_marked() {
        let mut state = ItemState::new(DataType::Counter);
        for name in ["a", "b"] {
            let replica = ReplicaId::new(RegionId::new(name).unwrap(), Incarnation(1));
            let up = u128::from(CounterState::VALUE_MAX.unsigned_abs());
            let total = CounterDelta::Adjusted(Tally { up, ..Tally::default() });
            let delta = Delta::new(vec![], DeltaBody::Counter(total));
            state.apply(Dot::new(replica, 1), HybridTimestamp::ZERO, &delta);
        }
        let shown = Merge.shown(&state);
        assert!(matches!(shown, Shown::Value(ShownValue::Clamped(CounterState::VALUE_MAX), _)));
    }
}
