//! One side wins when a flag is switched both ways concurrently. The loser's live writes are open conflicts.

use tombolo_causality::Dot;
use tombolo_datatypes::{Entry, FlagState, ItemState, TypeState};

use crate::visible::has_lost;
use crate::{LossReason, LostWrite, Resolver, VisibleItem, VisibleValue, WriteView};

/// A flag resolver, with the value that wins.
#[derive(Clone, Copy, Debug)]
pub(crate) struct FlagWins(pub(crate) bool);

impl FlagWins {
    /// Returns the flag and its resolved value.
    fn resolve(self, state: &ItemState) -> Option<(&FlagState, bool)> {
        match state.value() {
            TypeState::Flag(flag) => Some((flag, flag.value(self.0)?)),
            _ => None,
        }
    }
}

fn write_view(entry: &Entry<bool>) -> WriteView<'static> {
    WriteView { written: entry.written(), value: Some(VisibleValue::Boolean(entry.value)) }
}

impl Resolver for FlagWins {
    fn visible<'a>(&self, state: &'a ItemState) -> VisibleItem<'a> {
        let winner = self.resolve(state).and_then(|(flag, value)| {
            flag.live.iter().rfind(|entry| entry.value == value).map(write_view)
        });
        winner.map_or(VisibleItem::Absent, WriteView::visible)
    }

    fn replaces(&self, state: &ItemState) -> Vec<Dot> {
        let dots = self.resolve(state).map(|(flag, value)| flag.live.dots(|other| *other == value));
        dots.unwrap_or_default()
    }

    fn all_conflicts<'a>(&self, state: &'a ItemState) -> Vec<LostWrite<'a>> {
        let Some((flag, value)) = self.resolve(state) else { return Vec::new() };
        let winner = flag.live.iter().rfind(|entry| entry.value == value);
        let Some(kept) = winner.map(write_view) else { return Vec::new() };
        let all = flag.live.outcomes();
        let losers = all.filter(|(entry, outcome)| has_lost(*outcome, entry.value != value));
        let reason = LossReason::Concurrent;
        let conflict = |lost, outcome| LostWrite { element: None, lost, kept, reason, outcome };
        losers.map(|(entry, outcome)| conflict(write_view(entry), outcome)).collect()
    }
}
