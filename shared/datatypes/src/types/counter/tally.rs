//! A tally is one replica's running total. Both of its sums only grow until it restarts.

use core::cmp::Ordering;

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
