//! The largest (stamp, replica) wins. A deletion is a write like any other.
//!
//! A lost write is hidden from readers but stays in the state and the conflict log until a `ctx` names it.
//! Clocks decide which value wins, never which values are kept.

use tombolo_causality::Dot;
use tombolo_datatypes::{Entry, ItemState, TypeState, Write};

use crate::{LostWrite, Resolver, VisibleItem, WriteView};

/// The `last_write_wins` resolver.
#[derive(Debug)]
pub(crate) struct LastWriteWins;

fn winner(state: &ItemState) -> Option<&Entry<Write>> {
    match state.value() {
        TypeState::Register(register) => register.live.latest(),
        _ => None,
    }
}

impl Resolver for LastWriteWins {
    fn visible<'a>(&self, state: &'a ItemState) -> VisibleItem<'a> {
        winner(state).map_or(VisibleItem::Absent, |write| WriteView::new(write).visible())
    }

    /// Returns the winner, or all deletions if a deletion wins, since they agree.
    fn replaces(&self, state: &ItemState) -> Vec<Dot> {
        match (state.value(), winner(state)) {
            (TypeState::Register(register), Some(write)) if write.value.value.is_none() => {
                register.live.dots(|write| write.value.is_none())
            }
            (_, winning) => winning.map(|write| write.dot).into_iter().collect(),
        }
    }

    fn all_conflicts<'a>(&self, state: &'a ItemState) -> Vec<LostWrite<'a>> {
        let TypeState::Register(register) = state.value() else { return Vec::new() };
        let Some(latest) = register.live.latest() else { return Vec::new() };
        LostWrite::against(latest, register)
    }
}
