//! The largest or smallest value wins among all writes, concurrent or not.
//!
//! A deletion opens a generation, and a write belongs to the generation that its author saw. A later
//! generation wins. Within one, the order of JSON values decides, then the smallest (stamp, replica). A
//! losing write is durable and an open conflict, unless it equals the winner: 5 and 5.0 are one value.

use core::cmp::Ordering;

use tombolo_causality::Dot;
use tombolo_datatypes::{
    Basis, Delta, Entry, ItemState, JsonText, Presence, TypeState, Write, Written,
};

use crate::shown::has_lost;
use crate::{Lost, Reason, Resolver, Shown, Told, keeping};

/// The `max` and `min` resolvers.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Extreme {
    /// The largest value wins.
    Max,
    /// The smallest value wins.
    Min,
}

impl Extreme {
    fn order(self) -> keeping::Order {
        match self {
            Self::Max => |one, other| order(one, other, JsonText::cmp_value),
            Self::Min => |one, other| order(one, other, |one, other| other.cmp_value(one)),
        }
    }

    fn standing(self, state: &ItemState) -> Option<&Entry<Write>> {
        keeping::standing(state, self.order())
    }
}

fn order(
    one: &Entry<Write>,
    other: &Entry<Write>,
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
fn wrote_the_same(one: &Write, other: &Write) -> bool {
    match (&one.value, &other.value) {
        (Some(one), Some(other)) => one.means(other),
        (one, other) => one.is_none() && other.is_none(),
    }
}

impl Resolver for Extreme {
    fn join(&self, state: &mut ItemState, written: Written, delta: &Delta) -> bool {
        keeping::join(state, self.order(), written, delta)
    }

    fn join_states(&self, state: &mut ItemState, other: &ItemState) {
        keeping::join_states(state, self.order(), other);
    }

    fn shown<'a>(&self, state: &'a ItemState) -> Shown<'a> {
        self.standing(state).map_or(Shown::Nothing, |write| Told::of(write).shown())
    }

    /// Returns the winner and the live writes of the same value.
    fn replaces(&self, state: &ItemState) -> Vec<Dot> {
        let (TypeState::Register(register), Some(stands)) = (state.value(), self.standing(state))
        else {
            return Vec::new();
        };
        let mut dots = register.live.dots(|write| wrote_the_same(write, &stands.value));
        if let Err(at) = dots.binary_search(&stands.dot) {
            dots.insert(at, stands.dot);
        }
        dots
    }

    fn records<'a>(&self, state: &'a ItemState) -> Vec<Lost<'a>> {
        let (TypeState::Register(register), Some(stands)) = (state.value(), self.standing(state))
        else {
            return Vec::new();
        };
        let beyond = match self {
            Self::Max => Reason::LowerThanStanding,
            Self::Min => Reason::HigherThanStanding,
        };
        let (kept, present) = (Told::of(stands), stands.generation());
        let differs = |write: &Entry<Write>| !wrote_the_same(&write.value, &stands.value);
        let all = register.live.outcomes();
        let losers = all.filter(|(write, outcome)| has_lost(*outcome, differs(write)));
        losers
            .map(|(write, outcome)| {
                let is_present = write.generation() == present;
                let reason = if is_present { beyond } else { Reason::EarlierGeneration };
                Lost { element: None, lost: Told::of(write), kept, reason, outcome }
            })
            .collect()
    }

    fn basis(&self, state: &ItemState) -> Basis {
        Basis {
            ctx: self.replaces(state),
            is_shown: self.shown(state).is_value(),
            generation: self.standing(state).and_then(Entry::generation),
            wins: Presence::Added,
            version: None,
        }
    }
}
