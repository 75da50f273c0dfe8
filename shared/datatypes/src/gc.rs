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
//! [`ItemState::normalized`] and [`ItemState::has_version`] allow for that.

mod comparison;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use tombolo_causality::{ReplicaId, VersionVector};

use crate::{
    CounterDelta, Delta, DeltaBody, Element, Entry, ItemState, Live, Outcome, Presence, TypeState,
    Write, WriteId,
};

impl ItemState {
    /// True if collection might drop something. This quick check allows false positives.
    pub fn may_have_tombstones(&self) -> bool {
        match &self.value {
            TypeState::Register(register) => {
                register.all().all(|write| write.value.value.is_none())
            }
            TypeState::Counter(counter) => counter.live.is_empty(),
            TypeState::Set(set) => set.live.is_empty() || set.elements.values().any(is_removed),
            TypeState::Flag(flag) => flag.live.all().len() == 0,
        }
    }

    /// Collects the tombstones within `horizon`. Returns true if the item survives.
    pub fn collect_tombstones(&mut self, horizon: &VersionVector) -> bool {
        if horizon.is_empty() || !self.may_have_tombstones() {
            return true;
        }
        // Every change that touched the item lies within the horizon.
        let is_stable = horizon.descends(&self.context);
        let is_gone = match &mut self.value {
            TypeState::Register(register) => {
                let deletes =
                    |write: &Entry<Write>| write.value.value.is_none() && write.is_in_effect();
                is_stable && register.all().all(deletes)
            }
            TypeState::Counter(counter) => is_stable && counter.live.all().len() == 0,
            TypeState::Set(set) => {
                set.elements.retain(|_, live| !(is_removed(live) && is_within(live, horizon)));
                is_stable && set.elements.is_empty() && set.live.all().len() == 0
            }
            TypeState::Flag(flag) => is_stable && flag.live.all().len() == 0,
        };
        if is_gone {
            // The deletion may still be undone.
            *self = Self { undo: self.undo.take(), ..Self::new(self.data_type()) };
        }
        !is_gone || self.undo.is_some()
    }

    /// Collects before a join with `other`, which may have collected less.
    ///
    /// A set drops single elements but keeps its context. So a tombstone that `other` still holds is kept: it
    /// may conflict with a concurrent write unknown here. If the item was rolled back, the tombstone may
    /// already be collected, and is recovered from `other`.
    pub fn collect_before_join(&mut self, other: &Self, horizon: &VersionVector) -> bool {
        self.recover_tombstones(other, horizon);
        let (TypeState::Set(set), TypeState::Set(theirs)) = (&mut self.value, &other.value) else {
            return self.collect_tombstones(horizon);
        };
        let is_retained = |element: &Element, live: &Live<Presence>| {
            let their_writes = theirs.elements.get(element).into_iter().flat_map(Live::all);
            let their_writes: Vec<_> = their_writes.map(|entry| entry.dot).collect();
            is_removed(live) && live.all().any(|entry| their_writes.contains(&entry.dot))
        };
        if !set.elements.iter().any(|(element, live)| is_retained(element, live)) {
            return self.collect_tombstones(horizon);
        }
        set.elements.retain(|element, live| {
            !(is_removed(live) && is_within(live, horizon)) || is_retained(element, live)
        });
        true
    }

    /// Recovers the tombstones within `horizon` that `other` holds beside adds, if `other` has seen strictly
    /// more. Nothing can have replaced them here, so they were collected.
    fn recover_tombstones(&mut self, other: &Self, horizon: &VersionVector) {
        let seen = &self.context;
        let (TypeState::Set(set), TypeState::Set(theirs)) = (&mut self.value, &other.value) else {
            return;
        };
        if !other.context.strictly_descends(seen) {
            return;
        }
        for (element, live) in theirs.elements.iter().filter(|(_, live)| !is_removed(live)) {
            let tombstones = live.all().filter(|entry| entry.value == Presence::Removed);
            for entry in tombstones.filter(|e| horizon.contains(&e.dot) && seen.contains(&e.dot)) {
                let ours = set.elements.entry(element.clone()).or_default();
                if ours.all().all(|known| known.dot != entry.dot) {
                    ours.insert(entry.clone());
                }
            }
        }
    }

    /// Returns the state without the tombstones within `horizon`, or `None` if nothing survives.
    pub fn without_tombstones(self: Arc<Self>, horizon: &VersionVector) -> Option<Arc<Self>> {
        if !self.may_have_tombstones() {
            return Some(self);
        }
        let mut state = Arc::unwrap_or_clone(self);
        state.collect_tombstones(horizon).then(|| Arc::new(state))
    }

    /// Drops the writes within `horizon` that `theirs` lacks, and keeps those beyond it.
    ///
    /// This serves a region that is behind the horizon. `theirs` comes from a region that has reached it, so
    /// the missing writes were removed there, and their tombstones may be collected.
    pub fn drop_removed_writes(&mut self, theirs: Option<&Self>, horizon: &VersionVector) {
        let their_writes = theirs.map(Self::write_ids).unwrap_or_default();
        let stays = |written: WriteId| {
            !horizon.contains(&written.dot)
                || their_writes.iter().any(|other| other.dot == written.dot)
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
                let is_retained = |replica: &ReplicaId| {
                    context.get(replica) > horizon.get(replica)
                        || theirs.is_some_and(|theirs| theirs.contains_key(replica))
                };
                counter.totals.retain(|replica, _| is_retained(replica));
                counter.bases.retain(|replica, _| is_retained(replica));
            }
            TypeState::Set(set) => {
                let theirs = theirs.and_then(Self::set).map(|theirs| &theirs.elements);
                for (element, live) in &mut set.elements {
                    // One write may have added several elements, only some of which were removed since.
                    let their_live = theirs.and_then(|theirs| theirs.get(element));
                    let is_in_theirs =
                        |dot| their_live.is_some_and(|t| t.all().any(|e| e.dot == dot));
                    live.retain(|entry| !horizon.contains(&entry.dot) || is_in_theirs(entry.dot));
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
    let is_collectable = |outcome| matches!(outcome, Outcome::Open | Outcome::Covered);
    live.all().all(|entry| entry.value == Presence::Removed && is_collectable(entry.outcome()))
}

/// True if all of an element's writes and their latest decisions lie within `horizon`.
fn is_within(live: &Live<Presence>, horizon: &VersionVector) -> bool {
    let is_decided = |entry: &Entry<Presence>| {
        entry.settled.as_ref().is_none_or(|settled| horizon.contains(&settled.by.dot))
    };
    live.all().all(|entry| horizon.contains(&entry.dot) && is_decided(entry))
}

impl Delta {
    /// Makes an increment restart its tally if `state` has none for `author`. The author may have collected a
    /// tally that other regions still hold.
    pub fn restart_unknown_tally(&mut self, state: &ItemState, author: &ReplicaId) {
        if let (DeltaBody::Counter(delta), TypeState::Counter(counter)) =
            (&mut self.body, &state.value)
            && let CounterDelta::Adjusted(total) = delta
            && !counter.totals.contains_key(author)
        {
            *delta = CounterDelta::Restarted(*total);
        }
    }
}
