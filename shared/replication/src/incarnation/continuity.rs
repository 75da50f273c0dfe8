//! A takeover keeps the incarnation without a silent peer's answer, if the database has lost nothing.
//!
//! A region on a database restarts with every takeover. During a peer's outage, each of those restarts would add an
//! entry to every version vector.
//!
//! So each renewal of the lease names the holder's incarnation, and commits only if the database has the holder's whole
//! journal. But a restored database has a last renewal too. A renewal therefore counts only for a node that has watched
//! the database from before it was sent until the node had the lease. To its peers, the region was then only cut off.

use core::time::Duration;

use tombolo_causality::Incarnation;

use super::IncarnationVerdict;

/// An unbroken series of one node's looks at the lease. Discard it after a failed look or a restart of the database.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Continuity {
    first_revision: u64,
    last_revision: u64,
    gap_max: Duration,
}

impl Continuity {
    /// Begins a series with a look that has found `revision`.
    pub fn new(revision: u64, gap_max: Duration) -> Self {
        Self { first_revision: revision, last_revision: revision, gap_max }
    }

    /// Adds a look that has found `revision`, `gap` after the one before. Returns `None` if that breaks the series.
    pub fn extend(self, revision: u64, gap: Duration) -> Option<Self> {
        (revision >= self.last_revision && gap <= self.gap_max)
            .then_some(Self { last_revision: revision, ..self })
    }

    /// Returns true if the renewal to `revision` was sent within the series. The first may have been under way before.
    pub fn covers(self, revision: u64) -> bool {
        revision.saturating_sub(self.first_revision) >= 2 && revision <= self.last_revision
    }
}

impl IncarnationVerdict {
    /// Returns true if the `stored` incarnation continues. `inherited` is that of a covered renewal.
    ///
    /// It stands in only for missing answers, and never outweighs a peer's evidence.
    pub fn keeps(self, stored: Incarnation, inherited: Option<Incarnation>) -> bool {
        self == Self::LivesOn || self == Self::Unanswered && inherited == Some(stored)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const GAP: Duration = Duration::from_secs(2);

    #[test]
    fn a_series_covers_renewals_from_its_second_on() {
        let series = Continuity::new(5, GAP).extend(8, GAP).unwrap();
        assert_eq!((0..12).filter(|it| series.covers(*it)).collect::<Vec<_>>(), [7, 8]);
    }

    #[test]
    fn a_lower_revision_or_a_long_gap_breaks_a_series() {
        let series = Continuity::new(5, GAP).extend(8, GAP).unwrap();
        assert_eq!(series.extend(8, GAP), Some(series));
        assert_eq!(series.extend(7, GAP), None);
        assert_eq!(series.extend(9, GAP + Duration::from_millis(1)), None);
    }

    #[test]
    fn an_inherited_incarnation_stands_in_only_for_missing_answers() {
        use IncarnationVerdict::{Forked, LivesOn, Outdated, Removed, Running, Unanswered};
        let keeps = |verdict: IncarnationVerdict| {
            [None, Some(2), Some(1)].map(|it| verdict.keeps(Incarnation(1), it.map(Incarnation)))
        };
        assert_eq!(keeps(LivesOn), [true; 3]);
        assert_eq!(keeps(Unanswered), [false, false, true]);
        assert_eq!([Outdated, Forked, Removed, Running].map(keeps), [[false; 3]; 4]);
    }
}
