//! The data type's own join combines all updates. If the writes to a cell take both sides, one side wins.
//!
//! If `Added` wins, a cell is present exactly if it has an add that no removal observed. If `Removed` wins, it
//! is present exactly if it was added and some add observed each removal. The other side's live writes are the
//! cell's open conflicts. In a data type whose writes all take one side, no write ever loses.
//!
//! A document picks the winners of its fields itself, because each write carries its own rule. A revision tree
//! picks its winning leaf, and its other live leaves are the conflicts.

use tombolo_causality::Dot;
use tombolo_datatypes::{ItemState, Presence};

use crate::visible::has_lost;
use crate::{ConflictReason, LostWrite, Resolver, VisibleItem};

#[derive(Debug)]
pub(crate) struct Merge {
    pub(crate) wins: Presence,
}

impl Resolver for Merge {
    fn visible<'a>(&self, state: &'a ItemState) -> VisibleItem<'a> {
        let visible = state.visible(self.wins);
        visible.map_or(VisibleItem::Absent, |(value, written)| VisibleItem::Value(value, written))
    }

    fn replaces(&self, state: &ItemState) -> Vec<Dot> {
        state.root().winning_dots(self.wins)
    }

    fn all_conflicts<'a>(&self, state: &'a ItemState) -> Vec<LostWrite<'a>> {
        self.some_conflicts(state, usize::MAX)
    }

    fn conflict_count(&self, state: &ItemState) -> usize {
        if state.is_contested() { state.open_conflict_count(self.wins) } else { 0 }
    }

    fn some_conflicts<'a>(&self, state: &'a ItemState, leaves_max: usize) -> Vec<LostWrite<'a>> {
        if let Some(conflicts) = state.own_conflicts(leaves_max) {
            return conflicts.into_iter().map(LostWrite::from).collect();
        }
        let mut conflicts = Vec::new();
        for (element, cell) in state.marked_cells(leaves_max) {
            let Some(winner) = cell.winning_write(element, self.wins) else { continue };
            for (write, outcome) in cell.writes(element) {
                if has_lost(outcome, write.side != winner.side) {
                    let lost = write.into();
                    let kept = winner.into();
                    let reason = ConflictReason::Concurrent;
                    conflicts.push(LostWrite { element, lost, kept, reason, outcome });
                }
            }
        }
        conflicts
    }

    fn winning_side(&self) -> Presence {
        self.wins
    }
}

#[cfg(test)]
mod tests {
    use tombolo_causality::{HybridTimestamp, Incarnation, RegionId, ReplicaId};
    use tombolo_datatypes::{CounterDelta, CounterState, DataType, Delta, DeltaBody, Tally};

    use super::*;
    use crate::VisibleValue;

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
        let visible = Merge { wins: Presence::Added }.visible(&state);
        assert!(matches!(
            visible,
            VisibleItem::Value(VisibleValue::Clamped(CounterState::VALUE_MAX), _)
        ));
    }
}
