//! N, W and R size the quorums of a leaderless table.
//!
//! Source: "Weighted Voting for Replicated Data", Gifford, 1979.

/// More than half of `regions`.
pub fn majority(regions: usize) -> usize {
    regions / 2 + 1
}

/// The sizes of a table's quorums. `w` and `r` lie between 1 and `n`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Quorum {
    /// The regions that hold the table.
    pub n: usize,
    /// The regions that hold a write when it is acknowledged.
    pub w: usize,
    /// The regions that a read asks.
    pub r: usize,
    /// True if a write first reads its item, so that it wins over all previously acknowledged writes.
    pub is_ordered: bool,
    /// The preset that W and R follow when N changes. Without one they are fixed numbers.
    pub preset: Option<Preset>,
}

/// A usual choice of W and R.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Preset {
    /// Writes and reads each take a majority.
    Balanced,
    /// A write takes one region, and a read takes all.
    WriteHeavy,
    /// A write takes all regions, and a read takes one.
    ReadHeavy,
}

impl Quorum {
    /// The quorums of `preset` among `n` regions.
    pub fn preset(preset: Preset, n: usize) -> Self {
        let (w, r) = match preset {
            Preset::Balanced => (majority(n), majority(n)),
            Preset::WriteHeavy => (1, n),
            Preset::ReadHeavy => (n, 1),
        };
        Self { n, w, r, is_ordered: true, preset: None }
    }

    /// The quorums once the cluster has `members`.
    ///
    /// R rises with each added member, because earlier writes gain no copies. It does not fall with a
    /// removed one, because that may have held a copy.
    #[must_use]
    pub fn among(self, members: usize) -> Self {
        let r = self.r + members.saturating_sub(self.n);
        Self { n: members, w: self.w.min(members), r: r.min(members), ..self }
    }

    /// Returns true if every read quorum intersects every write quorum: W + R > N.
    pub fn overlaps(self) -> bool {
        self.w + self.r > self.n
    }

    /// The regions that a write with its own `w` reads first, the coordinator included.
    pub fn read_before_write(self, w: usize) -> usize {
        if self.is_ordered && (Self { w, ..self }).overlaps() { self.n - self.w + 1 } else { 1 }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn presets_overlap_however_the_members_change() {
        for preset in [Preset::Balanced, Preset::WriteHeavy, Preset::ReadHeavy] {
            for (n, members) in (1..=9).flat_map(|n| (1..=9).map(move |members| (n, members))) {
                let quorum = Quorum::preset(preset, n).among(members);
                assert!(quorum.overlaps() && quorum.w.max(quorum.r) <= members, "{quorum:?}");
            }
        }
    }

    #[test]
    fn only_a_write_that_promises_order_reads_first() {
        let balanced = Quorum::preset(Preset::Balanced, 3);
        assert_eq!([1, 2, 3].map(|w| balanced.read_before_write(w)), [1, 2, 2]);
        assert_eq!(Quorum { is_ordered: false, ..balanced }.read_before_write(2), 1);
        assert_eq!(Quorum::preset(Preset::WriteHeavy, 3).read_before_write(1), 3);
    }
}
