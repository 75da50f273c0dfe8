//! The largest (stamp, replica) wins. A deletion is a write like any other.
//!
//! A lost write is hidden from readers but stays in the state and the conflict log until a `ctx` names it.
//! Clocks decide which value wins, never which values are kept.

use tombolo_causality::Dot;
use tombolo_datatypes::{Entry, ItemState, TypeState, Write};

use crate::{Lost, Resolver, Shown, Told};

/// The `last_write_wins` resolver.
#[derive(Debug)]
pub(crate) struct LastWriteWins;

fn standing(state: &ItemState) -> Option<&Entry<Write>> {
    match state.value() {
        TypeState::Register(register) => register.live.latest(),
        _ => None,
    }
}

impl Resolver for LastWriteWins {
    fn shown<'a>(&self, state: &'a ItemState) -> Shown<'a> {
        standing(state).map_or(Shown::Nothing, |write| Told::of(write).shown())
    }

    /// Returns the winner, or all deletions if a deletion wins, since they agree.
    fn replaces(&self, state: &ItemState) -> Vec<Dot> {
        match (state.value(), standing(state)) {
            (TypeState::Register(register), Some(write)) if write.value.value.is_none() => {
                register.live.dots(|write| write.value.is_none())
            }
            (_, stands) => stands.map(|write| write.dot).into_iter().collect(),
        }
    }

    fn records<'a>(&self, state: &'a ItemState) -> Vec<Lost<'a>> {
        let TypeState::Register(register) = state.value() else { return Vec::new() };
        let Some(latest) = register.live.latest() else { return Vec::new() };
        Lost::beside(latest, register)
    }
}
