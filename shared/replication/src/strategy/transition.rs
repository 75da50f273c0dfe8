//! Regions apply a change of quorums at different moments, and earlier writes keep the copies that they have.
//!
//! For example, W=1, R=3 and W=3, R=1 both overlap among three members. But a read with the new R misses a write with
//! the old W. So a change passes through the higher numbers, which overlap with both:
//!
//! ```text
//! W=1, R=3 ─▶ W=3, R=3 ─ every member has them, and all earlier writes ─▶ W=3, R=1
//! ```

use super::{Preset, Quorum, Strategy, majority};
use crate::{Consistency, Gate, Reconfiguration};

impl Quorum {
    /// The first protocol that reads [`Self::is_changing`].
    pub const CHANGING_PROTOCOL_MIN: u8 = 6;
}

impl Strategy {
    /// Returns true if it promises that an acknowledged write outlives its home.
    pub fn survives_failover(self) -> bool {
        self.leader_follower().is_some_and(|settings| settings.acks.policy().survives_failover())
    }

    /// Returns the quorums between this strategy and `target`, or `None` if one step keeps the overlap, or if either
    /// has none to keep.
    pub fn raised_for(self, target: Self, members: usize, gate: Gate) -> Option<Quorum> {
        let from = self.overlapping(members)?;
        let to = target.overlapping(members)?;
        if (from.w, from.r) == (to.w, to.r) && !from.is_changing {
            return None;
        }
        let raised = Quorum {
            n: members,
            w: from.w.max(to.w),
            r: from.r.max(to.r),
            is_ordered: if target.home().is_some() { from.is_ordered } else { to.is_ordered },
            preset: None,
            is_changing: gate.allows(Quorum::CHANGING_PROTOCOL_MIN),
        };
        let is_target = target.home().is_none() && raised == Quorum { preset: None, ..to };
        (!is_target).then_some(raised)
    }

    /// Returns true if quorum reads ask fewer regions under this strategy than under `raised`.
    pub fn lowers_r(self, raised: Quorum) -> bool {
        self.overlapping(raised.n).is_some_and(|quorum| quorum.r < raised.r)
    }

    /// Returns its quorums, if a quorum read finds every acknowledged write.
    ///
    /// With a home, such a read asks a majority. So a table whose `acks` overlap with that counts as `balanced`.
    fn overlapping(self, members: usize) -> Option<Quorum> {
        match self {
            Self::Quorum(quorum) => Some(quorum.among(members)).filter(|it| it.overlaps()),
            Self::LeaderFollower(settings) if self.survives_failover() => {
                let copies = 1 + settings.acks.policy().followers(members.saturating_sub(1));
                let overlaps = copies + majority(members) > members;
                overlaps.then(|| Quorum::preset(Preset::Balanced, members))
            }
            Self::LeaderFollower(_) | Self::MultiLeader => None,
        }
    }
}

impl Reconfiguration {
    /// Splits a change of strategy into the step to the `raised` quorums, and the step from them.
    ///
    /// The first step holds all other parts of the change, so that a refusal of one leaves the table as it was.
    pub fn through(&self, raised: Quorum) -> Option<[Self; 2]> {
        let raised = Strategy::Quorum(raised);
        let fitting = |level: Option<Consistency>| level.filter(|level| level.fits(raised));
        match self {
            Self::Strategy(_, level) => {
                Some([Self::Strategy(raised, fitting(*level)), self.clone()])
            }
            Self::Schema { schema, strategy: Some(target), consistency } => {
                let first = Self::Schema {
                    schema: std::sync::Arc::clone(schema),
                    strategy: Some(raised),
                    consistency: fitting(*consistency),
                };
                Some([first, Self::Strategy(*target, *consistency)])
            }
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::region;
    use crate::{Acks, Catalog, LeaderFollower};

    fn gate(protocol: u8) -> Gate {
        let mut catalog = Catalog::default();
        catalog.upgrade(protocol);
        catalog.gate()
    }

    fn fixed(n: usize, w: usize, r: usize) -> Quorum {
        Quorum { w, r, preset: None, ..Quorum::preset(Preset::Balanced, n) }
    }

    fn quorum(w: usize, r: usize) -> Strategy {
        Strategy::Quorum(fixed(3, w, r))
    }

    fn led(acks: Acks) -> Strategy {
        let home = region("a");
        Strategy::LeaderFollower(LeaderFollower {
            home,
            acks,
            failover_after_ms: None,
            group: None,
        })
    }

    fn raised(from: Strategy, to: Strategy, protocol: u8) -> Option<(usize, usize)> {
        from.raised_for(to, 3, gate(protocol)).map(|raised| (raised.w, raised.r))
    }

    #[test]
    fn reads_and_ordered_writes_find_every_write_of_a_neighbouring_step() {
        for n in 1..=5 {
            let all = (1..=n).flat_map(|w| (1..=n).map(move |r| fixed(n, w, r)));
            let all: Vec<_> = all.filter(|quorum| quorum.overlaps()).collect();
            for (from, to) in all.iter().flat_map(|from| all.iter().map(move |to| (*from, *to))) {
                let raised = Strategy::Quorum(from).raised_for(Strategy::Quorum(to), n, gate(6));
                assert_eq!(raised.is_none(), from == to);
                let raised = raised.unwrap_or(to);
                for (reader, writer) in [(from, raised), (raised, from), (raised, to), (to, raised)]
                {
                    let asked = reader.r.min(reader.read_before_write(reader.w));
                    assert!(asked + writer.w > n, "{reader:?} misses {writer:?}");
                }
            }
        }
    }

    #[test]
    fn only_a_change_between_overlapping_quorums_takes_two_steps() {
        assert_eq!(raised(quorum(1, 3), quorum(3, 1), 6), Some((3, 3)));
        assert_eq!(raised(led(Acks::Sync), quorum(1, 3), 6), Some((2, 3)));
        assert_eq!(raised(quorum(3, 1), led(Acks::Sync), 6), Some((3, 2)));
        for other in [quorum(1, 1), led(Acks::Async), Strategy::MultiLeader] {
            assert_eq!(raised(other, quorum(3, 1), 6), None);
            assert_eq!(raised(quorum(3, 1), other, 6), None);
        }
    }

    #[test]
    fn an_unfinished_change_needs_its_second_step_even_with_equal_numbers() {
        let unfinished = Strategy::Quorum(Quorum { is_changing: true, ..fixed(3, 3, 2) });
        assert_eq!(raised(unfinished, quorum(3, 2), 6), Some((3, 2)));
    }

    #[test]
    fn before_protocol_6_a_change_that_only_raises_is_one_step() {
        assert_eq!(raised(quorum(2, 2), quorum(3, 2), 5), None);
        assert_eq!(quorum(2, 2).raised_for(quorum(3, 1), 3, gate(5)), Some(fixed(3, 3, 2)));
    }

    #[test]
    fn a_strong_default_waits_for_the_step_that_gives_the_table_its_home() {
        let change = Reconfiguration::Strategy(led(Acks::Sync), Some(Consistency::Strong));
        let first = Reconfiguration::Strategy(quorum(3, 2), None);
        assert_eq!(change.through(fixed(3, 3, 2)), Some([first, change.clone()]));
    }
}
