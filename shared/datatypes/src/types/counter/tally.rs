//! A tally is one replica's running total. Both of its sums only grow until it restarts.

use core::cmp::Ordering;

use tombolo_causality::{Dot, ReplicaId};

use super::CounterDelta;
use crate::{Delta, DeltaBody, ItemState, TypeState, memory};

/// One replica's increments and decrements since the tally last restarted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct Tally {
    /// The sum of its increments.
    pub up: u128,
    /// The sum of its decrements.
    pub down: u128,
    /// The sequence of the replica's change that restarted the tally; 0 if none has.
    pub restarted_at: u64,
}

impl Tally {
    pub(super) fn join(&mut self, other: Self) {
        match self.restarted_at.cmp(&other.restarted_at) {
            Ordering::Less => *self = other,
            Ordering::Equal => {
                self.up = self.up.max(other.up);
                self.down = self.down.max(other.down);
            }
            Ordering::Greater => {}
        }
    }

    /// True if both totals are zero.
    pub fn is_zero(self) -> bool {
        (self.up, self.down) == (0, 0)
    }

    /// Returns `up - down`, saturating.
    pub fn net(self) -> i128 {
        let up = i128::try_from(self.up).unwrap_or(i128::MAX);
        up.saturating_sub(i128::try_from(self.down).unwrap_or(i128::MAX))
    }

    /// Returns the part of the tally beyond `base`, or all of it if `base` predates its restart.
    #[must_use]
    pub fn since(self, base: Self) -> Self {
        match base.restarted_at.cmp(&self.restarted_at) {
            Ordering::Less => self,
            Ordering::Equal => Self {
                up: self.up.saturating_sub(base.up),
                down: self.down.saturating_sub(base.down),
                restarted_at: self.restarted_at,
            },
            Ordering::Greater => Self { restarted_at: self.restarted_at, ..Self::default() },
        }
    }
}

impl CounterDelta {
    pub(super) fn tally(&self, dot: Dot) -> Option<Tally> {
        match self {
            Self::Adjusted(total) => Some(*total),
            Self::Restarted(total) => Some(Tally { restarted_at: dot.seq, ..*total }),
            Self::Reset(_) => None,
        }
    }
}

impl Delta {
    /// Returns the author's running total after change `dot`, if the delta holds one.
    pub fn tally(&self, dot: Dot) -> Option<Tally> {
        let DeltaBody::Counter(delta) = &self.body else { return None };
        delta.tally(dot)
    }

    /// Makes an increment restart its tally if `state` has none for `author`. The author may have collected a
    /// tally that other regions still hold.
    pub fn restart_unknown_tally(&mut self, state: &ItemState, author: &ReplicaId) {
        if let DeltaBody::Counter(CounterDelta::Adjusted(total)) = self.body
            && let TypeState::Counter(counter) = &state.value
            && !counter.totals.contains(author)
        {
            self.body = CounterDelta::Restarted(total).into();
        }
    }
}

impl ItemState {
    /// Returns the running total of `replica`. It is zero if the item has none.
    pub fn tally_of(&self, replica: &ReplicaId) -> Tally {
        let TypeState::Counter(counter) = &self.value else { return Tally::default() };
        counter.totals.get(replica).copied().unwrap_or_default()
    }

    /// Returns each replica's share of the value, if the item keeps tallies.
    pub fn shares(&self) -> Option<Vec<(ReplicaId, i128)>> {
        let TypeState::Counter(counter) = &self.value else { return None };
        let replicas = counter.totals.replicas();
        Some(replicas.map(|replica| (*replica, counter.remaining(replica).net())).collect())
    }

    /// Drops the fully reset tallies, which only some regions have collected.
    pub(crate) fn drop_reset_tallies(&mut self) {
        let TypeState::Counter(counter) = &mut self.value else { return };
        let mut totals = counter.totals.clone();
        totals.retain(|replica, _| !counter.remaining(replica).is_zero());
        counter.bases.retain(|replica, _| totals.contains(replica));
        counter.totals = totals;
    }
}

/// One tally for each of some replicas.
///
/// Most counters have one to three tallies, and the smallest node of a `BTreeMap` takes a kilobyte. So a counter keeps
/// its tallies in a sorted list.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Tallies(Vec<(ReplicaId, Tally)>);

impl Tallies {
    /// Returns the tally of `replica`.
    pub fn get(&self, replica: &ReplicaId) -> Option<&Tally> {
        Some(&self.0[self.find(replica).ok()?].1)
    }

    /// True if `replica` has a tally.
    pub fn contains(&self, replica: &ReplicaId) -> bool {
        self.find(replica).is_ok()
    }

    /// Returns the tally of `replica` for a change. A missing one is added as zero.
    pub fn entry(&mut self, replica: ReplicaId) -> &mut Tally {
        let at = self.find(&replica).unwrap_or_else(|at| {
            self.0.reserve_exact(1);
            self.0.insert(at, (replica, Tally::default()));
            at
        });
        &mut self.0[at].1
    }

    /// Returns the tallies, ascending by replica.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = (ReplicaId, Tally)> {
        self.0.iter().copied()
    }

    pub(super) fn replicas(&self) -> impl Iterator<Item = &ReplicaId> {
        self.0.iter().map(|(replica, _)| replica)
    }

    pub(super) fn retain(&mut self, keep: impl Fn(&ReplicaId, &Tally) -> bool) {
        self.0.retain(|(replica, tally)| keep(replica, tally));
    }

    /// Joins `others`, and skips zeros so that each state has one representation.
    pub(super) fn join(&mut self, others: impl IntoIterator<Item = (ReplicaId, Tally)>) {
        for (replica, tally) in others.into_iter().filter(|(_, tally)| !tally.is_zero()) {
            self.entry(replica).join(tally);
        }
    }

    pub(super) fn memory_bytes(&self) -> usize {
        memory::allocated(size_of_val(&*self.0))
    }

    fn find(&self, replica: &ReplicaId) -> Result<usize, usize> {
        self.0.binary_search_by(|(other, _)| other.cmp(replica))
    }
}

/// The last tally of each replica counts.
impl FromIterator<(ReplicaId, Tally)> for Tallies {
    fn from_iter<I: IntoIterator<Item = (ReplicaId, Tally)>>(entries: I) -> Self {
        let entries = entries.into_iter();
        let mut tallies = Self(Vec::with_capacity(entries.size_hint().0));
        for (replica, tally) in entries {
            *tallies.entry(replica) = tally;
        }
        tallies
    }
}
