//! A set holds scalars that regions add and remove concurrently.
//!
//! Each element keeps its live adds and removals, and the resolver picks the winning side. A delta lists
//! replaced dots per element, because one change touches many elements under one dot. The set exists while
//! any change that wrote it is live: an empty set exists, a deleted one does not.
//!
//! To a client 5 and 5.0 are one element, but the state keeps each spelling.
//!
//! These are the add-wins and remove-wins sets of "A comprehensive study of Convergent and Commutative
//! Replicated Data Types" (Shapiro et al., 2011), section 3.3.5, with dots as the unique tags.

mod element;
mod operate;
mod spelling;

use std::collections::BTreeMap;

use tombolo_causality::{Dot, VersionVector};

pub use self::element::Element;
pub(crate) use self::operate::element_bytes;
use crate::Live;
use crate::delta::DeltaHeader;

/// The value that a change wrote for an element.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Presence {
    /// The change removed the element, present or not.
    Removed,
    /// The change added the element, present or not.
    Added,
}

/// A set's live adds and removals, and the changes that keep it alive.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct SetState {
    /// The live writes of each element. Every element has at least one.
    pub elements: BTreeMap<Element, Live<Presence>>,
    /// The set exists while any of these changes is live.
    pub live: Live<()>,
}

/// One change's effect on one element.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct ElementDelta {
    /// The replaced dots, sorted.
    pub replaced: Vec<Dot>,
    /// The new presence, or `None` if the change only replaces.
    pub presence: Option<Presence>,
}

/// One change's effect on a set.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct SetDelta {
    /// The effect on each touched element.
    pub touched: BTreeMap<Element, ElementDelta>,
    /// True if this change keeps the set alive.
    pub exists: bool,
}

impl SetState {
    /// Returns the elements present under `wins`, in order and in every spelling. A deleted set has none.
    fn present(&self, wins: Presence) -> impl Iterator<Item = &Element> + Clone {
        self.added(wins).filter(|_| !self.live.is_empty())
    }

    /// Returns the elements that would be present if the set existed, in order. A deleted set can have some
    /// if a settlement was undone concurrently.
    fn added(&self, wins: Presence) -> impl Iterator<Item = &Element> + Clone {
        let added = move |live| winning_presence(live, wins) == Some(Presence::Added);
        self.elements.iter().filter(move |(_, live)| added(live)).map(|(element, _)| element)
    }

    /// True if an element has both adds and removals, or a conflict was settled.
    pub(crate) fn is_contested(&self) -> bool {
        self.elements.values().any(|live| {
            live.has_settled() || live.iter().any(|entry| Some(entry.value) != first(live))
        })
    }

    pub(crate) fn apply(&mut self, incoming: &DeltaHeader<'_>, delta: &SetDelta) {
        for (element, touch) in &delta.touched {
            let live = self.elements.entry(element.clone()).or_default();
            live.remove(&touch.replaced);
            if let Some(presence) = touch.presence {
                live.insert(incoming.entry(presence));
            } else if live.all().len() == 0 {
                self.elements.remove(element);
            }
        }
        self.live.remove(incoming.ctx);
        if delta.exists {
            self.live.insert(incoming.entry(()));
        }
    }

    pub(crate) fn join(&mut self, seen: &VersionVector, other: &Self, other_seen: &VersionVector) {
        let empty = Live::default();
        // Join each element exactly once: afterwards `seen` no longer describes it.
        let only_theirs = other.elements.iter().filter(|(e, _)| !self.elements.contains_key(*e));
        let new: Vec<_> = only_theirs.map(|(e, theirs)| (e.clone(), theirs)).collect();
        for (element, live) in &mut self.elements {
            live.join(seen, other.elements.get(element).unwrap_or(&empty), other_seen);
        }
        self.elements.extend(new.into_iter().map(|(element, theirs)| {
            let mut live = Live::default();
            live.join(seen, theirs, other_seen);
            (element, live)
        }));
        self.elements.retain(|_, live| live.all().len() > 0);
        self.live.join(seen, &other.live, other_seen);
    }
}

/// Resolves an element: `wins` if that side is live, otherwise the other side, or `None` if neither is.
pub fn winning_presence(live: &Live<Presence>, wins: Presence) -> Option<Presence> {
    let has_winner = live.iter().any(|entry| entry.value == wins);
    if has_winner { Some(wins) } else { first(live) }
}

fn first(live: &Live<Presence>) -> Option<Presence> {
    live.iter().next().map(|entry| entry.value)
}
