//! One side wins when a set element is added and removed concurrently.
//!
//! Under `add_wins` an element is present exactly if it has an add that no removal observed. Under
//! `remove_wins` it is present exactly if it was added and some add observed each removal. The other side's
//! live writes are the element's open conflicts.

use tombolo_causality::Dot;
use tombolo_datatypes::{Basis, Element, ItemState, Live, Presence, SetState, TypeState, standing};

use crate::shown::has_lost;
use crate::{Lost, Reason, Resolver, Shown, ShownSet, ShownValue, Told};

/// A set resolver, with the side that wins.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SetWins(pub(crate) Presence);

fn set(state: &ItemState) -> Option<&SetState> {
    match state.value() {
        TypeState::Set(set) => Some(set),
        _ => None,
    }
}

impl Resolver for SetWins {
    fn shown<'a>(&self, state: &'a ItemState) -> Shown<'a> {
        let Some(set) = set(state) else { return Shown::Nothing };
        let latest = set.live.latest();
        latest.map_or(Shown::Nothing, |latest| {
            let value = ShownValue::Set(ShownSet { state: set, wins: self.0 });
            Shown::Value(value, latest.written())
        })
    }

    fn replaces(&self, state: &ItemState) -> Vec<Dot> {
        set(state).map(|set| set.live.dots(|()| true)).unwrap_or_default()
    }

    fn records<'a>(&self, state: &'a ItemState) -> Vec<Lost<'a>> {
        let elements = set(state).into_iter().flat_map(|set| &set.elements);
        elements.flat_map(|(element, live)| lost_of(element, live, self.0)).collect()
    }

    fn basis(&self, state: &ItemState) -> Basis {
        Basis {
            ctx: self.replaces(state),
            is_shown: self.shown(state).is_value(),
            generation: None,
            wins: self.0,
            version: None,
        }
    }
}

fn lost_of<'a>(
    element: &'a Element,
    live: &'a Live<Presence>,
    wins: Presence,
) -> impl Iterator<Item = Lost<'a>> {
    let told = |entry: &tombolo_datatypes::Entry<Presence>| Told {
        written: entry.written(),
        value: (entry.value == Presence::Added).then(|| ShownValue::Json(element.text())),
    };
    let stands = standing(live, wins);
    let kept = live.iter().rfind(|entry| Some(entry.value) == stands).map(told);
    kept.into_iter().flat_map(move |kept| {
        let all = live.outcomes();
        let losers =
            all.filter(move |(entry, outcome)| has_lost(*outcome, Some(entry.value) != stands));
        losers.map(move |(entry, outcome)| Lost {
            element: Some(element),
            lost: told(entry),
            kept,
            reason: Reason::Concurrent,
            outcome,
        })
    })
}
