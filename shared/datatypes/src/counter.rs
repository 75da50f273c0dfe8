//! A counter is an integer that regions increment concurrently without losing updates.
//!
//! Per replica it keeps monotone totals of increments and decrements, and the totals that a DELETE observed.
//! The value is Σ (up − up₀) − (down − down₀), and the join takes maxima. This is a PN-counter with resets:
//! "A comprehensive study of Convergent and Commutative Replicated Data Types" (Shapiro et al., 2011),
//! section 3.1.3.
//!
//! Some regions may have collected a fully reset tally while others still hold it. So the next increment
//! restarts the tally and records its own sequence. A later restart wins, whatever the totals.

use core::cmp::Ordering;
use std::collections::BTreeMap;

use tombolo_causality::{ReplicaId, VersionVector};

use crate::delta::DeltaHeader;
use crate::{DataType, Live, Operation, OperationError};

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

/// A counter's totals and reset bases per replica, and the changes that keep it alive.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct CounterState {
    /// Each replica's tally.
    pub totals: BTreeMap<ReplicaId, Tally>,
    /// The part of each tally that a DELETE has observed. Has no zero entries.
    pub bases: BTreeMap<ReplicaId, Tally>,
    /// The item exists while any of these changes is live.
    pub live: Live<()>,
}

/// One change's effect on a counter.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CounterDelta {
    /// The author's new total.
    Adjusted(Tally),
    /// The author's total, restarted by this change.
    Restarted(Tally),
    /// A DELETE, with the tallies that it observed.
    Reset(BTreeMap<ReplicaId, Tally>),
}

impl Tally {
    fn join(&mut self, other: Self) {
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

impl CounterState {
    /// The largest visible value. Every JSON client reads it exactly.
    pub const VALUE_MAX: i64 = (1 << 53) - 1;

    /// Returns the exact sum.
    pub fn sum(&self) -> i128 {
        let parts = self.totals.keys().map(|replica| self.remaining(replica).net());
        parts.fold(0, i128::saturating_add)
    }

    /// Returns the part of `replica`'s tally that no DELETE has observed.
    pub(crate) fn remaining(&self, replica: &ReplicaId) -> Tally {
        let total = self.totals.get(replica).copied().unwrap_or_default();
        total.since(self.bases.get(replica).copied().unwrap_or_default())
    }

    /// Returns the sum clamped to ± [`Self::VALUE_MAX`]. The state stays exact.
    pub fn value(&self) -> i64 {
        let max = i128::from(Self::VALUE_MAX);
        i64::try_from(self.sum().clamp(-max, max)).unwrap_or_default()
    }

    /// True if merging has pushed the sum out of the visible range.
    pub fn is_clamped(&self) -> bool {
        self.sum() != i128::from(self.value())
    }

    pub(crate) fn operate(
        &self,
        author: ReplicaId,
        operation: &Operation,
    ) -> Result<CounterDelta, OperationError> {
        match *operation {
            Operation::Increment(by) => {
                let (before, after) = (self.sum(), self.sum().saturating_add(i128::from(by)));
                // If merging has pushed the sum out of range, accept a step back towards it.
                let moves_towards_zero = before.signum() == after.signum()
                    && after.unsigned_abs() <= before.unsigned_abs();
                let max = u128::from(Self::VALUE_MAX.unsigned_abs());
                if after.unsigned_abs() > max && !moves_towards_zero {
                    return Err(OperationError::CounterOverflow { value: self.value(), by });
                }
                let before = self.totals.get(&author).copied().unwrap_or_default();
                let restarts = !before.is_zero() && self.remaining(&author).is_zero();
                let mut total = if restarts { Tally::default() } else { before };
                let side = if by >= 0 { &mut total.up } else { &mut total.down };
                *side = side
                    .checked_add(u128::from(by.unsigned_abs()))
                    .ok_or(OperationError::CounterOverflow { value: self.value(), by })?;
                Ok(if restarts {
                    CounterDelta::Restarted(total)
                } else {
                    CounterDelta::Adjusted(total)
                })
            }
            Operation::Delete if self.live.is_empty() => Err(OperationError::NoSuchItem),
            Operation::Delete => {
                // Omit fully reset tallies: causal delivery applies the earlier DELETE first.
                let seen =
                    self.totals.iter().filter(|(replica, _)| !self.remaining(replica).is_zero());
                Ok(CounterDelta::Reset(seen.map(|(replica, total)| (*replica, *total)).collect()))
            }
            _ => Err(operation.unsupported_by(DataType::Counter)),
        }
    }

    pub(crate) fn apply(&mut self, incoming: &DeltaHeader<'_>, delta: &CounterDelta) {
        self.live.remove(incoming.ctx);
        let total = match delta {
            CounterDelta::Adjusted(total) => *total,
            CounterDelta::Restarted(total) => Tally { restarted_at: incoming.dot.seq, ..*total },
            CounterDelta::Reset(seen) => {
                join_tallies(&mut self.bases, seen);
                return self.drop_stale_bases();
            }
        };
        join_tallies(&mut self.totals, [(&incoming.dot.replica, &total)]);
        self.drop_stale_bases();
        self.live.insert(incoming.entry(()));
    }

    pub(crate) fn join(&mut self, seen: &VersionVector, other: &Self, other_seen: &VersionVector) {
        join_tallies(&mut self.totals, &other.totals);
        join_tallies(&mut self.bases, &other.bases);
        self.drop_stale_bases();
        self.live.join(seen, &other.live, other_seen);
    }

    /// Drops the bases of tallies that have since restarted.
    fn drop_stale_bases(&mut self) {
        let totals = &self.totals;
        self.bases.retain(|replica, base| {
            totals.get(replica).is_none_or(|total| total.restarted_at <= base.restarted_at)
        });
    }
}

/// Joins tallies, skipping zeros so that each state has one representation.
fn join_tallies<'a>(
    into: &mut BTreeMap<ReplicaId, Tally>,
    from: impl IntoIterator<Item = (&'a ReplicaId, &'a Tally)>,
) {
    for (replica, tally) in from.into_iter().filter(|(_, tally)| !tally.is_zero()) {
        into.entry(*replica).or_default().join(*tally);
    }
}
