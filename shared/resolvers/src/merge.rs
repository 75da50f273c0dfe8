//! The data type's own join combines all updates, so no write ever loses.

use tombolo_causality::Dot;
use tombolo_datatypes::{ItemState, TypeState};

use crate::{LostWrite, Resolver, VisibleItem, VisibleValue};

#[derive(Debug)]
pub(crate) struct Merge;

impl Resolver for Merge {
    fn visible<'a>(&self, state: &'a ItemState) -> VisibleItem<'a> {
        let TypeState::Counter(counter) = state.value() else { return VisibleItem::Absent };
        match counter.live.latest() {
            Some(latest) => {
                let value = counter.value();
                let is_clamped = counter.is_clamped();
                let value = if is_clamped {
                    VisibleValue::Clamped(value)
                } else {
                    VisibleValue::Integer(value)
                };
                VisibleItem::Value(value, latest.written())
            }
            None => VisibleItem::Absent,
        }
    }

    fn replaces(&self, state: &ItemState) -> Vec<Dot> {
        let TypeState::Counter(counter) = state.value() else { return Vec::new() };
        counter.live.dots(|()| true)
    }

    fn all_conflicts<'a>(&self, _: &'a ItemState) -> Vec<LostWrite<'a>> {
        Vec::new()
    }
}

#[cfg(test)]
mod tests {
    use tombolo_causality::{HybridTimestamp, Incarnation, RegionId, ReplicaId};
    use tombolo_datatypes::{CounterDelta, CounterState, DataType, Delta, DeltaBody, Tally};

    use super::*;

    #[test]
    fn a_merged_sum_out_of_range_is_clamped() {
        let mut state = ItemState::new(DataType::Counter);
        for name in ["a", "b"] {
            let replica = ReplicaId::new(RegionId::new(name).unwrap(), Incarnation(1));
            let up = u128::from(CounterState::VALUE_MAX.unsigned_abs());
            let total = CounterDelta::Adjusted(Tally { up, ..Tally::default() });
            let delta = Delta::new(vec![], DeltaBody::Counter(total));
            state.apply(Dot::new(replica, 1), HybridTimestamp::ZERO, &delta);
        }
        let visible = Merge.visible(&state);
        assert!(matches!(
            visible,
            VisibleItem::Value(VisibleValue::Clamped(CounterState::VALUE_MAX), _)
        ));
    }
}
