//! A voter whose state was put back can split a group into two histories.
//!
//! For example, a and b agree on a change. Then b is put back, and elects a leader with c while a is down. Both
//! sides now fill the same indexes, perhaps in the same term. Raft assumes that this cannot happen, and would
//! take one history for the other.
//!
//! So nodes compare their snapshots. All rank two histories alike, and only the holder of the lower one retires.
//! If both retired, each would adopt the other's snapshot, again and again. Founding a new group after every split
//! would need all members, although a majority often remains.

use crate::state::RaftSnapshot;

impl RaftSnapshot {
    /// True if both belong to one group, and no single log can have produced both.
    pub(crate) fn diverges_from(&self, other: &Self) -> bool {
        let (early, late) = if self.index <= other.index { (self, other) } else { (other, self) };
        let is_continued = if early.index == late.index {
            early.rank() == late.rank()
        } else {
            early.term <= late.term
                && early.changes <= late.changes
                && late.frontier.descends(&early.frontier)
        };
        self.group == other.group && !is_continued
    }

    /// True if this history gives way to `other`. A history never wins against one with all its changes and more.
    pub(crate) fn yields_to(&self, other: &Self) -> bool {
        self.rank() < other.rank()
    }

    /// Orders all snapshots of a group. It ignores the recent changes, because reports lack them.
    fn rank(&self) -> impl Ord + '_ {
        let agreed: u128 = self.frontier.iter().map(|(_, seq)| u128::from(seq)).sum();
        let frontier: Vec<_> = self.frontier.iter().collect();
        (agreed, self.term, self.index, self.changes, frontier, &self.seats)
    }
}
