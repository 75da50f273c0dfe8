//! One side wins when a set element is added and removed concurrently.
//!
//! Under `add_wins` an element is present exactly if it has an add that no removal observed. Under
//! `remove_wins` it is present exactly if it was added and some add observed each removal. The other side's
//! live writes are the element's open conflicts.

use tombolo_causality::Dot;
use tombolo_datatypes::{Basis, Element, ItemState, Live, Presence, winning_presence};

use crate::visible::has_lost;
use crate::{LossReason, LostWrite, Resolver, VisibleItem, VisibleSet, VisibleValue, WriteView};

/// A set resolver, with the side that wins.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SetWins(pub(crate) Presence);

impl Resolver for SetWins {
    fn visible<'a>(&self, state: &'a ItemState) -> VisibleItem<'a> {
        let Some(set) = state.set() else { return VisibleItem::Absent };
        let latest = set.live.latest();
        latest.map_or(VisibleItem::Absent, |latest| {
            let value = VisibleValue::Set(VisibleSet { state: set, wins: self.0 });
            VisibleItem::Value(value, latest.written())
        })
    }

    fn replaces(&self, state: &ItemState) -> Vec<Dot> {
        state.set().map(|set| set.live.dots(|()| true)).unwrap_or_default()
    }

    fn all_conflicts<'a>(&self, state: &'a ItemState) -> Vec<LostWrite<'a>> {
        let elements = state.set().into_iter().flat_map(|set| &set.elements);
        elements.flat_map(|(element, live)| element_conflicts(element, live, self.0)).collect()
    }

    fn basis(&self, state: &ItemState) -> Basis {
        Basis {
            ctx: self.replaces(state),
            is_visible: self.visible(state).exists(),
            generation: None,
            wins: self.0,
            version: None,
        }
    }
}

fn element_conflicts<'a>(
    element: &'a Element,
    live: &'a Live<Presence>,
    wins: Presence,
) -> impl Iterator<Item = LostWrite<'a>> {
    let write_view = |entry: &tombolo_datatypes::Entry<Presence>| WriteView {
        written: entry.written(),
        value: (entry.value == Presence::Added).then(|| VisibleValue::Json(element.text())),
    };
    let winner = winning_presence(live, wins);
    let kept = live.iter().rfind(|entry| Some(entry.value) == winner).map(write_view);
    kept.into_iter().flat_map(move |kept| {
        let all = live.outcomes();
        let losers =
            all.filter(move |(entry, outcome)| has_lost(*outcome, Some(entry.value) != winner));
        losers.map(move |(entry, outcome)| LostWrite {
            element: Some(element),
            lost: write_view(entry),
            kept,
            reason: LossReason::Concurrent,
            outcome,
        })
    })
}
