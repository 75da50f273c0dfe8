//! Deadlines say when an item expires, whatever its data type.
//!
//! Each replica in an item's context has the deadline of its latest write, or none. A write with a deadline
//! supersedes those of the writes that it has seen. The item's deadline is the latest of the rest, so a
//! concurrent write without one keeps the item. Nothing here reads a clock.

use tombolo_causality::{Dot, ReplicaId, VersionVector};

use crate::{Delta, Effect, ItemState, Outcome};

/// The time of a deadline that a later write has superseded.
const SUPERSEDED: u64 = 0;

/// The deadline that a write sets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Deadline {
    /// The time of expiry, in ms since 1970. It is not 0.
    pub at_ms: u64,
    /// The writes to the item that the author had seen.
    pub seen: VersionVector,
}

/// The deadline of each replica's latest write, ascending by replica. A superseded one is 0.
pub type Deadlines = Vec<(ReplicaId, u64)>;

impl ItemState {
    /// Returns the stored deadlines.
    pub fn deadlines(&self) -> &Deadlines {
        &self.deadlines
    }

    /// Loads the output of [`Self::deadlines`].
    pub fn load_deadlines(&mut self, deadlines: Deadlines) {
        self.deadlines = deadlines;
    }

    /// Returns false if neither the item nor any of its writes expires.
    pub fn may_expire(&self) -> bool {
        !self.deadlines.is_empty() || self.collectable_at().is_some()
    }

    /// Returns the time at which all writes of the item have expired, or `None` if one never does.
    pub fn collectable_at(&self) -> Option<u64> {
        if self.deadlines.is_empty() {
            return self.own_deadline();
        }
        let mut replicas = self.context.iter().map(|(replica, _)| replica);
        let latest = replicas.try_fold(SUPERSEDED, |latest, it| Some(latest.max(self.stored(it)?)));
        latest.filter(|at_ms| *at_ms != SUPERSEDED)
    }

    /// Returns the deadline that the write `dot` set, or that of the item if a later write has superseded it.
    pub fn deadline_of(&self, dot: Dot) -> Option<u64> {
        let own = self.stored(dot.replica);
        let stands = self.context.get(&dot.replica) == dot.seq && own != Some(SUPERSEDED);
        if stands { own } else { self.collectable_at() }
    }

    /// Returns the latest deadline of the writes that make the item exist. So a concurrent deletion, which has
    /// none, does not keep the item.
    pub fn merged_deadline(&self) -> Option<u64> {
        let writes = self.root().writes(None).into_iter();
        let writes = writes
            .filter(|(it, outcome)| *outcome == Outcome::Open && it.effect != Effect::Removal);
        let deadlines: Option<Vec<_>> =
            writes.map(|(it, _)| self.deadline_of(it.written.dot)).collect();
        self.collectable_at().or_else(|| deadlines?.into_iter().max())
    }

    /// Returns the deadline for a write on this state that expires at `at_ms`.
    pub fn next_deadline(&self, at_ms: u64) -> Box<Deadline> {
        Box::new(Deadline { at_ms: at_ms.max(SUPERSEDED + 1), seen: self.context.clone() })
    }

    fn stored(&self, replica: ReplicaId) -> Option<u64> {
        let at = self.deadlines.binary_search_by_key(&replica, |(replica, _)| *replica).ok()?;
        Some(self.deadlines[at].1)
    }

    /// Records the deadline of the write `dot`, which the context already has.
    pub(crate) fn apply_deadline(&mut self, dot: Dot, deadline: Option<&Deadline>) {
        let Some(Deadline { at_ms, seen }) = deadline else {
            return self.deadlines.retain(|(replica, _)| *replica != dot.replica);
        };
        let next = self.context.iter().filter_map(|(replica, seq)| {
            let others =
                || if seen.get(&replica) >= seq { Some(SUPERSEDED) } else { self.stored(replica) };
            Some((replica, if replica == dot.replica { *at_ms } else { others()? }))
        });
        self.deadlines = next.collect();
    }

    /// Joins the deadlines of `other`, before the contexts are joined.
    pub(crate) fn join_deadlines(&mut self, other: &Self) {
        let mut replicas: Vec<_> =
            self.deadlines.iter().chain(&other.deadlines).map(|(replica, _)| *replica).collect();
        replicas.sort_unstable();
        replicas.dedup();
        let joined = replicas.into_iter().filter_map(|replica| {
            let rank = |state: &Self| {
                let at_ms = state.stored(replica);
                (state.context.get(&replica), at_ms == Some(SUPERSEDED), at_ms)
            };
            Some((replica, rank(self).max(rank(other)).2?))
        });
        self.deadlines = joined.collect();
    }

    /// Returns the deadlines that all regions share, whichever tombstones they have collected.
    pub(crate) fn compared_deadlines(&self) -> Deadlines {
        let expires = self.collectable_at().is_some();
        self.deadlines
            .iter()
            .copied()
            .filter(|(_, at_ms)| expires && *at_ms != SUPERSEDED)
            .collect()
    }
}

impl Delta {
    /// Makes the write on `state` expire at `at_ms`.
    pub fn set_deadline(&mut self, state: &ItemState, at_ms: u64) {
        if !self.set_own_deadline(at_ms) {
            self.deadline = Some(state.next_deadline(at_ms));
        }
    }

    /// Returns the delta with the part of `state` within `horizon` added to the writes that its deadline
    /// supersedes, or `None` if that adds nothing.
    ///
    /// The author had applied the horizon. If it had also collected the item, it could not name those writes.
    pub fn superseding_collected(
        &self,
        state: &ItemState,
        horizon: &VersionVector,
    ) -> Option<Self> {
        let seen = &self.deadline.as_ref()?.seen;
        let is_missing =
            |&(replica, seq): &_| seen.get(&replica) < seq && seq <= horizon.get(&replica);
        let missing: VersionVector = state.context.iter().filter(is_missing).collect();
        let mut delta = (!missing.is_empty()).then(|| self.clone())?;
        delta.deadline.as_mut()?.seen.join(&missing);
        Some(delta)
    }
}
