//! Garbage collection drops the tombstones that every region has applied.
//!
//! The **collection horizon** is a vector with a guarantee: the author of every future arrival had applied
//! all changes within it. No write can then be concurrent with a tombstone inside the horizon, so the
//! tombstone decides nothing. An item with only such tombstones equals one that never existed.
//!
//! Collection depends only on the state and the horizon. It is idempotent and subsumes any smaller horizon.
//! Running it before or after a join changes no read or decision. So each region may collect at any time
//! before it joins or decides.
//!
//! Registers with generations are exempt, and the caller passes no horizon for them. A region that had
//! collected the deletion that opened a generation would write as if it never happened. Other regions could
//! not tell such a write from an older one.
//!
//! Surviving items keep their conflicts and their contexts, which are their versions. So two regions may hold
//! different contexts for an item, if one collected and rewrote it before the other learned the horizon.
//! [`ItemState::compared`] and [`ItemState::has_version`] allow for that.

mod comparing;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use tombolo_causality::{ReplicaId, VersionVector};

use crate::{
    CounterDelta, Delta, DeltaBody, Element, Entry, ItemState, Live, Outcome, Presence, TypeState,
    Write, Written,
};

impl ItemState {
    /// True if collection might drop something. This quick check allows false positives.
    pub fn remembers_removals(&self) -> bool {
        match &self.value {
            TypeState::Register(register) => {
                register.all().all(|write| write.value.value.is_none())
            }
            TypeState::Counter(counter) => counter.live.is_empty(),
            TypeState::Set(set) => set.live.is_empty() || set.elements.values().any(is_removed),
            TypeState::Flag(flag) => flag.live.all().len() == 0,
        }
    }

    /// Collects the tombstones within `cut`. Returns true if the item survives.
    pub fn forget(&mut self, cut: &VersionVector) -> bool {
        if cut.is_empty() || !self.remembers_removals() {
            return true;
        }
        // Every change that touched the item lies within the horizon.
        let is_at_rest = cut.descends(&self.context);
        let is_gone = match &mut self.value {
            TypeState::Register(register) => {
                let deletes =
                    |write: &Entry<Write>| write.value.value.is_none() && write.is_in_effect();
                is_at_rest && register.all().all(deletes)
            }
            TypeState::Counter(counter) => is_at_rest && counter.live.all().len() == 0,
            TypeState::Set(set) => {
                set.elements.retain(|_, live| !(is_removed(live) && is_within(live, cut)));
                is_at_rest && set.elements.is_empty() && set.live.all().len() == 0
            }
            TypeState::Flag(flag) => is_at_rest && flag.live.all().len() == 0,
        };
        if is_gone {
            *self = Self::new(self.data_type());
        }
        !is_gone
    }

    /// Collects before a join with `other`, which may have collected less.
    ///
    /// A set drops single elements but keeps its context. So a tombstone that `other` still holds is kept: it
    /// may conflict with a concurrent write unknown here. If the item was rolled back, the tombstone may
    /// already be collected, and is recovered from `other`.
    pub fn forget_beside(&mut self, other: &Self, cut: &VersionVector) -> bool {
        self.take_back(other, cut);
        let (TypeState::Set(set), TypeState::Set(theirs)) = (&mut self.value, &other.value) else {
            return self.forget(cut);
        };
        let is_told = |element: &Element, live: &Live<Presence>| {
            let told = theirs.elements.get(element).into_iter().flat_map(Live::all);
            let told: Vec<_> = told.map(|entry| entry.dot).collect();
            is_removed(live) && live.all().any(|entry| told.contains(&entry.dot))
        };
        if !set.elements.iter().any(|(element, live)| is_told(element, live)) {
            return self.forget(cut);
        }
        set.elements.retain(|element, live| {
            !(is_removed(live) && is_within(live, cut)) || is_told(element, live)
        });
        true
    }

    /// Recovers the tombstones within `cut` that `other` holds beside adds, if `other` has seen strictly
    /// more. Nothing can have replaced them here, so they were collected.
    fn take_back(&mut self, other: &Self, cut: &VersionVector) {
        let seen = &self.context;
        let (TypeState::Set(set), TypeState::Set(theirs)) = (&mut self.value, &other.value) else {
            return;
        };
        if !other.context.strictly_descends(seen) {
            return;
        }
        for (element, live) in theirs.elements.iter().filter(|(_, live)| !is_removed(live)) {
            let removings = live.all().filter(|entry| entry.value == Presence::Removed);
            for entry in removings.filter(|e| cut.contains(&e.dot) && seen.contains(&e.dot)) {
                let ours = set.elements.entry(element.clone()).or_default();
                if ours.all().all(|known| known.dot != entry.dot) {
                    ours.insert(entry.clone());
                }
            }
        }
    }

    /// Returns the state without the tombstones within `cut`, or `None` if nothing survives.
    pub fn forgotten(self: Arc<Self>, cut: &VersionVector) -> Option<Arc<Self>> {
        if !self.remembers_removals() {
            return Some(self);
        }
        let mut state = Arc::unwrap_or_clone(self);
        state.forget(cut).then(|| Arc::new(state))
    }

    /// Drops the writes within `cut` that `theirs` lacks, and keeps those beyond it.
    ///
    /// This serves a region that is behind the horizon. `theirs` comes from a region that has reached it, so
    /// the missing writes were removed there, and their tombstones may be collected.
    pub fn give_up(&mut self, theirs: Option<&Self>, cut: &VersionVector) {
        let told = theirs.map(Self::told).unwrap_or_default();
        let stays = |written: Written| {
            !cut.contains(&written.dot) || told.iter().any(|other| other.dot == written.dot)
        };
        match &mut self.value {
            TypeState::Register(register) => {
                register.live.retain(|entry| stays(entry.written()));
                register.kept.take_if(|entry| !stays(entry.written()));
            }
            TypeState::Counter(counter) => {
                counter.live.retain(|entry| stays(entry.written()));
                let theirs = theirs.and_then(|theirs| match &theirs.value {
                    TypeState::Counter(theirs) => Some(&theirs.totals),
                    _ => None,
                });
                let context = &self.context;
                let is_told = |replica: &ReplicaId| {
                    context.get(replica) > cut.get(replica)
                        || theirs.is_some_and(|theirs| theirs.contains_key(replica))
                };
                counter.totals.retain(|replica, _| is_told(replica));
                counter.bases.retain(|replica, _| is_told(replica));
            }
            TypeState::Set(set) => {
                let theirs = theirs.and_then(|theirs| match &theirs.value {
                    TypeState::Set(theirs) => Some(&theirs.elements),
                    _ => None,
                });
                for (element, live) in &mut set.elements {
                    // One write may have added several elements, only some of which were removed since.
                    let there = theirs.and_then(|theirs| theirs.get(element));
                    let is_there = |dot| there.is_some_and(|t| t.all().any(|e| e.dot == dot));
                    live.retain(|entry| !cut.contains(&entry.dot) || is_there(entry.dot));
                }
                set.elements.retain(|_, live| live.all().len() > 0);
                set.live.retain(|entry| stays(entry.written()));
            }
            TypeState::Flag(flag) => flag.live.retain(|entry| stays(entry.written())),
        }
    }
}

/// True if an element holds only tombstones and no conflict. A covered tombstone counts, because it takes
/// effect again once nothing covers it.
fn is_removed(live: &Live<Presence>) -> bool {
    let tells_nothing = |outcome| matches!(outcome, Outcome::Open | Outcome::Covered);
    live.all().all(|entry| entry.value == Presence::Removed && tells_nothing(entry.outcome()))
}

/// True if all of an element's writes and their latest decisions lie within `cut`.
fn is_within(live: &Live<Presence>, cut: &VersionVector) -> bool {
    let is_decided = |entry: &Entry<Presence>| {
        entry.settled.as_ref().is_none_or(|settled| cut.contains(&settled.by.dot))
    };
    live.all().all(|entry| cut.contains(&entry.dot) && is_decided(entry))
}

impl Delta {
    /// Makes an increment restart its tally if `state` has none for `author`. The author may have collected a
    /// tally that other regions still hold.
    pub fn begin_anew(&mut self, state: &ItemState, author: &ReplicaId) {
        if let (DeltaBody::Counter(delta), TypeState::Counter(counter)) =
            (&mut self.body, &state.value)
            && let CounterDelta::Adjusted(total) = delta
            && !counter.totals.contains_key(author)
        {
            *delta = CounterDelta::Begun(*total);
        }
    }
}
