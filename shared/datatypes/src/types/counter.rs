//! A counter is an integer that regions increment concurrently without losing updates.
//!
//! Per replica it keeps monotone totals of increments and decrements, and the totals that a DELETE observed.
//! The value is Σ (up − up₀) − (down − down₀), and the join takes maxima. This is a PN-counter with resets:
//! "A comprehensive study of Convergent and Commutative Replicated Data Types" (Shapiro et al., 2011),
//! section 3.1.3.
//!
//! Some regions may have collected a fully reset tally while others still hold it. So the next increment
//! restarts the tally and records its own sequence. A later restart wins, whatever the totals.

mod tally;

use tombolo_causality::{Dot, ReplicaId, VersionVector};

pub use self::tally::{Tallies, Tally};
use crate::{
    Addition, Basis, CellDeltas, CellMap, Crdt, DataType, Delta, DeltaHeader, Disputed, Footprint,
    ItemLimits, Live, Operation, OperationError, Patch, PatchError, Presence, Renaming, Repair,
    VisibleValue, WriteId,
};

/// A counter's totals and reset bases per replica, and the changes that keep it alive.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct CounterState {
    /// Each replica's tally.
    pub totals: Tallies,
    /// The part of each tally that a DELETE has observed. Has no zero entries.
    pub bases: Tallies,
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
    Reset(Tallies),
}

impl CounterState {
    /// The largest visible value. Every JSON client reads it exactly.
    pub const VALUE_MAX: i64 = (1 << 53) - 1;

    /// Returns the exact sum.
    pub fn sum(&self) -> i128 {
        let parts = self.totals.replicas().map(|replica| self.remaining(replica).net());
        parts.fold(0, i128::saturating_add)
    }

    /// Returns the part of `replica`'s tally that no DELETE has observed.
    fn remaining(&self, replica: &ReplicaId) -> Tally {
        let total = self.totals.get(replica).copied().unwrap_or_default();
        total.since(self.bases.get(replica).copied().unwrap_or_default())
    }

    fn increment(&self, author: ReplicaId, by: i64) -> Result<CounterDelta, OperationError> {
        let overflow = || OperationError::CounterOverflow { by };
        if !stays_in_range(self.sum(), by.into()) {
            return Err(overflow());
        }
        let before = self.totals.get(&author).copied().unwrap_or_default();
        let restarts = !before.is_zero() && self.remaining(&author).is_zero();
        let mut total = if restarts { Tally::default() } else { before };
        let side = if by >= 0 { &mut total.up } else { &mut total.down };
        *side = side.checked_add(u128::from(by.unsigned_abs())).ok_or_else(overflow)?;
        Ok(if restarts { CounterDelta::Restarted(total) } else { CounterDelta::Adjusted(total) })
    }

    /// Drops the bases of tallies that have since restarted.
    fn drop_stale_bases(&mut self) {
        let totals = &self.totals;
        self.bases.retain(|replica, base| {
            totals.get(replica).is_none_or(|total| total.restarted_at <= base.restarted_at)
        });
    }
}

impl Crdt for CounterState {
    type Delta = CounterDelta;
    type Root = ();
    type Leaf = ();

    const NAME: &'static str = "counter";
    const PROTOCOL_MIN: u8 = 1;
    const VALUES: &'static str = "an integer";
    const OPERATIONS: &'static [&'static str] = &["increment", "decrement"];

    fn cells(&self) -> (&Live<()>, Option<&CellMap<()>>) {
        (&self.live, None)
    }

    fn cells_mut(&mut self) -> (&mut Live<()>, Option<&mut CellMap<()>>) {
        (&mut self.live, None)
    }

    fn delta_writes(_: &CounterDelta) -> (Option<&()>, Option<&CellDeltas<()>>) {
        (None, None)
    }

    fn leaves_mut(_: &mut CounterDelta) -> Option<&mut CellDeltas<()>> {
        None
    }

    fn empty_delta() -> Option<CounterDelta> {
        None
    }

    fn parse_patch(patch: &Patch<'_>) -> Result<Operation, PatchError> {
        let by = integer(patch, "increment")? - integer(patch, "decrement")?;
        Ok(Operation::Increment(by))
    }

    #[expect(clippy::wildcard_enum_match_arm, reason = "it refuses the operations of other types")]
    fn operate(
        &self,
        author: ReplicaId,
        operation: Operation,
        basis: Basis,
        _: &ItemLimits,
    ) -> Result<Delta, OperationError> {
        let delta = match operation {
            Operation::Increment(by) => self.increment(author, by)?,
            Operation::Delete if self.live.is_empty() => return Err(OperationError::NoSuchItem),
            Operation::Delete => {
                // Omit fully reset tallies: causal delivery applies the earlier DELETE first.
                let mut seen = self.totals.clone();
                seen.retain(|replica, _| !self.remaining(replica).is_zero());
                CounterDelta::Reset(seen)
            }
            _ => return Err(operation.unsupported_by(DataType::Counter)),
        };
        Ok(Delta::new(basis.ctx, delta.into()))
    }

    fn operation(delta: &CounterDelta, increment: Option<i64>, _: bool) -> Option<Operation> {
        match delta {
            CounterDelta::Reset(_) => Some(Operation::Delete),
            CounterDelta::Adjusted(_) | CounterDelta::Restarted(_) => {
                increment.map(Operation::Increment)
            }
        }
    }

    fn addition(delta: &CounterDelta, before: Option<Tally>) -> Addition {
        match (delta, before) {
            (CounterDelta::Adjusted(total), Some(before)) => {
                Addition::of_amount(total.since(before).net())
            }
            (CounterDelta::Adjusted(_), None) => Addition::Unknown,
            (CounterDelta::Restarted(total), _) => Addition::of_amount(total.net()),
            (CounterDelta::Reset(_), _) => Addition::Nothing,
        }
    }

    fn neutral_operation(&self) -> Option<Operation> {
        (!self.live.is_empty()).then_some(Operation::Increment(0))
    }

    fn apply(&mut self, header: &DeltaHeader<'_>, delta: &CounterDelta) {
        let total = delta.tally(header.dot);
        self.totals.join(total.map(|total| (header.dot.replica, total)));
        if let CounterDelta::Reset(seen) = delta {
            self.bases.join(seen.iter());
        }
        self.drop_stale_bases();
        self.live.write(header, total.map(|_| ()));
    }

    fn value(&self, _: Presence) -> Option<(VisibleValue<'_>, WriteId)> {
        Some((VisibleValue::of_sum(self.sum()), self.live.latest()?.written()))
    }

    fn digest(&self, part: &mut dyn FnMut(&[u8])) {
        self.live.iter().for_each(|entry| entry.written().digest(part));
        part(&self.sum().to_be_bytes());
    }

    fn footprint(&self) -> Footprint {
        Footprint::of_cells(self).with_own(self.totals.memory_bytes() + self.bases.memory_bytes())
    }

    fn join(&mut self, seen: &VersionVector, other: &Self, other_seen: &VersionVector) {
        self.totals.join(other.totals.iter());
        self.bases.join(other.bases.iter());
        self.drop_stale_bases();
        self.live.join(seen, &other.live, other_seen);
    }

    fn repair(&mut self, other: &mut Self, rules: &Repair<'_>) -> Result<(), Disputed> {
        rules.cell(&mut self.live, &mut other.live, [None, None])?;
        // If one side has no total, the join takes the other's.
        for replica in self.totals.clone().replicas() {
            if other.totals.contains(replica) {
                rules.value_of(
                    replica,
                    self.totals.entry(*replica),
                    other.totals.entry(*replica),
                )?;
            }
        }
        Ok(())
    }

    fn drop_removed(
        &mut self,
        theirs: Option<&Self>,
        _: &dyn Fn(&Dot) -> bool,
        is_ahead: &dyn Fn(&ReplicaId) -> bool,
    ) {
        let stays = |replica: &ReplicaId| {
            is_ahead(replica) || theirs.is_some_and(|theirs| theirs.totals.contains(replica))
        };
        self.totals.retain(|replica, _| stays(replica));
        self.bases.retain(|replica, _| stays(replica));
    }

    /// A reset names the start of each tally.
    fn references_only(delta: &CounterDelta, has_seen: &dyn Fn(&Dot) -> bool) -> bool {
        let CounterDelta::Reset(seen) = delta else { return true };
        seen.iter().all(|(replica, tally)| has_seen(&Dot::new(replica, tally.restarted_at.max(1))))
    }

    fn rename(delta: &mut CounterDelta, author: ReplicaId, to: &dyn Renaming) -> Result<(), Tally> {
        match delta {
            CounterDelta::Restarted(_) => {}
            CounterDelta::Adjusted(total) => *total = to.split(author, *total).ok_or(*total)?.1,
            CounterDelta::Reset(seen) => {
                for (replica, total) in seen.clone().iter() {
                    let Some(successor) = to.successor(replica) else { continue };
                    let (base, since) = to.split(replica, total).ok_or(total)?;
                    seen.retain(|other, _| *other != replica);
                    let both = [(replica, base), (successor, since)];
                    let both = both.into_iter().filter(|(_, tally)| *tally != Tally::default());
                    *seen = seen.iter().chain(both).collect();
                }
            }
        }
        Ok(())
    }
}

/// True if a counter may go from `before` by `by`. If merging has pushed it out of range, it may step back.
pub(super) fn stays_in_range(before: i128, by: i128) -> bool {
    let after = before.saturating_add(by);
    let moves_towards_zero =
        before.signum() == after.signum() && after.unsigned_abs() <= before.unsigned_abs();
    after.unsigned_abs() <= u128::from(CounterState::VALUE_MAX.unsigned_abs()) || moves_towards_zero
}

/// Parses an operand, or returns 0 if there is none.
fn integer(patch: &Patch<'_>, operation: &'static str) -> Result<i64, PatchError> {
    patch.get(operation).map_or(Ok(0), |text| parse_integer(operation, text))
}

/// Parses an integer. It refuses fractions and exponents, and so never rounds.
pub(super) fn parse_integer(operation: &'static str, text: &str) -> Result<i64, PatchError> {
    let digits = text.strip_prefix('-').unwrap_or(text);
    if digits.is_empty() || !digits.bytes().all(|byte| byte.is_ascii_digit()) {
        return Err(PatchError::operand(operation, "an integer", text));
    }
    // An operand larger than a counter's whole range always overflows.
    let fits = |number: &i64| number.unsigned_abs() <= 2 * CounterState::VALUE_MAX.unsigned_abs();
    text.parse().ok().filter(fits).ok_or(PatchError::NumberTooLarge)
}
