//! The largest or smallest value wins among all writes, concurrent or not.
//!
//! A deletion opens a generation, and a write belongs to the generation that its author saw. A later
//! generation wins. Within one, the order of JSON values decides, then the smallest (stamp, replica). A
//! losing write is durable and an open conflict, unless it equals the winner: 5 and 5.0 are one value.

use core::cmp::Ordering;

use tombolo_causality::Dot;
use tombolo_datatypes::{
    Basis, CellEntry, Delta, Fields, ItemState, JsonText, Presence, Write, WriteId,
};

use crate::visible::has_lost;
use crate::{ConflictReason, LostWrite, Resolver, VisibleItem, WriteView, permanent_winner};

/// The `max` and `min` resolvers.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Extreme {
    Max,
    Min,
}

impl Extreme {
    fn order(self) -> permanent_winner::WriteOrder {
        match self {
            Self::Max => |one, other| order(one, other, JsonText::cmp_value),
            Self::Min => |one, other| order(one, other, |one, other| other.cmp_value(one)),
        }
    }

    fn winner(self, state: &ItemState) -> Option<&CellEntry<Write>> {
        permanent_winner::winner(state, self.order())
    }
}

fn order(
    one: &CellEntry<Write>,
    other: &CellEntry<Write>,
    values: impl Fn(&JsonText, &JsonText) -> Ordering,
) -> Ordering {
    let generations = one.generation().cmp(&other.generation());
    generations
        .then_with(|| match (&one.value.value, &other.value.value) {
            (Some(one), Some(other)) => values(one, other),
            // Any value outranks the deletion that opened its generation.
            (one, other) => one.is_some().cmp(&other.is_some()),
        })
        .then_with(|| other.written().cmp(&one.written()))
}

/// True if both writes are deletions or have equivalent values.
fn are_equivalent(one: &Write, other: &Write) -> bool {
    match (&one.value, &other.value) {
        (Some(one), Some(other)) => one.is_equivalent(other),
        (one, other) => one.is_none() && other.is_none(),
    }
}

impl Resolver for Extreme {
    fn join(&self, state: &mut ItemState, written: WriteId, delta: &Delta) -> bool {
        permanent_winner::join(state, self.order(), written, delta)
    }

    fn join_states(&self, state: &mut ItemState, other: &ItemState) {
        permanent_winner::join_states(state, self.order(), other);
    }

    fn visible<'a>(&self, state: &'a ItemState) -> VisibleItem<'a> {
        self.winner(state).map_or(VisibleItem::Absent, |write| WriteView::new(write).visible())
    }

    /// Returns the winner and the live writes of the same value.
    fn replaces(&self, state: &ItemState) -> Vec<Dot> {
        let (Some(register), Some(winner)) = (state.register(), self.winner(state)) else {
            return Vec::new();
        };
        let mut dots = register.live.dots(|write| are_equivalent(write, &winner.value));
        if let Err(at) = dots.binary_search(&winner.dot) {
            dots.insert(at, winner.dot);
        }
        dots
    }

    fn all_conflicts<'a>(&self, state: &'a ItemState) -> Vec<LostWrite<'a>> {
        let (Some(register), Some(winner)) = (state.register(), self.winner(state)) else {
            return Vec::new();
        };
        let beyond = match self {
            Self::Max => ConflictReason::LowerThanWinner,
            Self::Min => ConflictReason::HigherThanWinner,
        };
        let kept = WriteView::new(winner);
        let current = winner.generation();
        let differs = |write: &CellEntry<Write>| !are_equivalent(&write.value, &winner.value);
        let all = register.live.outcomes();
        let losers = all.filter(|(write, outcome)| has_lost(*outcome, differs(write)));
        losers
            .map(|(write, outcome)| {
                let is_current = write.generation() == current;
                let reason = if is_current { beyond } else { ConflictReason::EarlierGeneration };
                LostWrite { element: None, lost: WriteView::new(write), kept, reason, outcome }
            })
            .collect()
    }

    fn basis(&self, state: &ItemState) -> Basis {
        Basis {
            ctx: self.replaces(state),
            is_visible: self.visible(state).exists(),
            generation: self.winner(state).and_then(CellEntry::generation),
            wins: Presence::Added,
            version: None,
            fields: Fields::default(),
            is_claim: false,
        }
    }
}
