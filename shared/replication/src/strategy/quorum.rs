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
    /// True between the two steps of a change of W or R. Acknowledged writes may then have fewer than W copies.
    pub is_changing: bool,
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

impl Preset {
    /// All presets.
    pub const ALL: [Self; 3] = [Self::Balanced, Self::WriteHeavy, Self::ReadHeavy];

    /// Its name in a table's definition.
    pub fn name(self) -> &'static str {
        match self {
            Self::Balanced => "balanced",
            Self::WriteHeavy => "write_heavy",
            Self::ReadHeavy => "read_heavy",
        }
    }
}

impl Quorum {
    /// The quorums of `preset` among `n` regions.
    pub fn preset(preset: Preset, n: usize) -> Self {
        let (w, r) = match preset {
            Preset::Balanced => (majority(n), majority(n)),
            Preset::WriteHeavy => (1, n),
            Preset::ReadHeavy => (n, 1),
        };
        Self { n, w, r, is_ordered: true, preset: Some(preset), is_changing: false }
    }

    /// The quorums once the cluster has `members`.
    ///
    /// A preset follows them: a region catches up before it counts, and earlier writes get their copies
    /// before one is removed. A fixed R rises with each added member, so that it still overlaps the fixed W.
    /// It falls again with a removed one, but only to the defined R.
    #[must_use]
    pub fn among(self, members: usize) -> Self {
        if let Some(preset) = self.preset {
            return Self { is_ordered: self.is_ordered, ..Self::preset(preset, members) };
        }
        let r = self.r + members.saturating_sub(self.n);
        Self { n: members, w: self.w.min(members), r: r.min(members), ..self }
    }

    /// Returns true if every read quorum intersects every write quorum: W + R > N.
    pub fn overlaps(self) -> bool {
        self.w + self.r > self.n
    }

    /// The regions that a write with its own `w` reads first, the coordinator included.
    ///
    /// N − W + 1 regions are too few while other writes still have a lower W. So a write reads at least R during a
    /// change, and even a change that only raises W takes two steps.
    pub fn read_before_write(self, w: usize) -> usize {
        if !self.is_ordered || !(Self { w, ..self }).overlaps() {
            return 1;
        }
        let regions = self.n - self.w + 1;
        if self.is_changing { regions.max(self.r) } else { regions }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_preset_follows_the_members_and_fixed_numbers_do_not() {
        let sizes = |quorum: Quorum| (quorum.n, quorum.w, quorum.r);
        for (n, fixed) in [(1, (3, 1, 3)), (5, (3, 3, 3))] {
            let balanced = Quorum { is_ordered: false, ..Quorum::preset(Preset::Balanced, n) };
            assert_eq!(
                (sizes(balanced.among(3)), balanced.among(3).is_ordered),
                ((3, 2, 2), false)
            );
            assert_eq!(sizes(Quorum { preset: None, ..balanced }.among(3)), fixed);
        }
        assert_eq!(sizes(Quorum::preset(Preset::ReadHeavy, 3).among(4)), (4, 4, 1));
        assert_eq!(sizes(Quorum::preset(Preset::WriteHeavy, 3).among(4)), (4, 1, 4));
    }

    #[test]
    fn quorums_overlap_however_the_members_change() {
        for preset in [Preset::Balanced, Preset::WriteHeavy, Preset::ReadHeavy] {
            for (n, members) in (1..=9).flat_map(|n| (1..=9).map(move |members| (n, members))) {
                let defined = Quorum::preset(preset, n);
                for quorum in
                    [defined, Quorum { preset: None, ..defined }].map(|it| it.among(members))
                {
                    assert!(quorum.overlaps() && quorum.w.max(quorum.r) <= members, "{quorum:?}");
                }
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
