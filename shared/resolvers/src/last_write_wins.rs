//! The largest (stamp, replica) wins. A deletion is a write like any other.
//!
//! A lost write is hidden from readers but stays in the state and the conflict log until a `ctx` names it.
//! Clocks decide which value wins, never which values are kept.

use tombolo_causality::Dot;
use tombolo_datatypes::{CellEntry, ItemState, Write};

use crate::{LostWrite, Resolver, VisibleItem, WriteView};

#[derive(Debug)]
pub(crate) struct LastWriteWins;

fn winner(state: &ItemState) -> Option<&CellEntry<Write>> {
    state.register()?.live.latest()
}

impl Resolver for LastWriteWins {
    fn visible<'a>(&self, state: &'a ItemState) -> VisibleItem<'a> {
        winner(state).map_or(VisibleItem::Absent, |write| WriteView::new(write).visible())
    }

    /// Returns the winner, or all deletions if a deletion wins, since they agree.
    fn replaces(&self, state: &ItemState) -> Vec<Dot> {
        match (state.register(), winner(state)) {
            (Some(register), Some(write)) if write.value.value.is_none() => {
                register.live.dots(|write| write.value.is_none())
            }
            (_, winning) => winning.map(|write| write.dot).into_iter().collect(),
        }
    }

    fn all_conflicts<'a>(&self, state: &'a ItemState) -> Vec<LostWrite<'a>> {
        let Some(register) = state.register() else { return Vec::new() };
        let Some(latest) = register.live.latest() else { return Vec::new() };
        LostWrite::against(latest, register)
    }
}
