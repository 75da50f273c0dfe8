//! One side wins when a flag is enabled and disabled concurrently. The other side's live writes are open
//! conflicts.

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
        let winner = flag.live.iter().rfind(|entry| entry.value == value).map(write_view);
        let all = flag.live.outcomes();
        let losers = all.filter(|(entry, outcome)| has_lost(*outcome, entry.value != value));
        let losers =
            winner.into_iter().flat_map(|kept| losers.clone().map(move |entry| (kept, entry)));
        losers
            .map(|(kept, (entry, outcome))| LostWrite {
                element: None,
                lost: write_view(entry),
                kept,
                reason: LossReason::Concurrent,
                outcome,
            })
            .collect()
    }
}
