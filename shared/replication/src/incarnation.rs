//! The identity check decides whether a starting region keeps its incarnation, and detects forks.
//!
//! A directory may have lost changes that peers have seen, through a faulty disk or a restore from a copy.
//! Keeping the incarnation would then reuse dots. Each peer therefore reports how much of the region's stream
//! it knows.

use tombolo_causality::{ReplicaId, VersionVector};

use crate::{RunningHash, StreamPosition};

/// One peer's evidence about the stream of a starting region.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Testimony {
    /// The peer knows no more than the directory holds.
    Confirms,
    /// The peer knows more of this stream, or of another incarnation of the region.
    KnowsMore,
    /// The peer knows a different history of this or an earlier incarnation.
    KnowsOtherwise,
    /// The peer has not responded, or knows a member that was not asked.
    Silent,
    /// The region was removed from its cluster.
    Removed,
    /// The peer is connected to another live process of the same region.
    Running,
}

/// The outcome of the identity check for a previously used directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Verdict {
    /// The incarnation continues.
    LivesOn,
    /// A new incarnation starts, because a peer did not respond or was not asked.
    Unanswered,
    /// A new incarnation starts, because a peer knows changes that the directory lacks.
    Outdated,
    /// The region does not start, because a peer knows a different history. A new incarnation would leave
    /// both histories under the old dots, and the regions would diverge permanently.
    Forked,
    /// A new incarnation starts but never writes, because the region was removed. Its data may be incomplete.
    Removed,
    /// This process exits, because another one runs as the same replica.
    Running,
}

/// Compares the local position `here` with a peer's position `theirs`.
pub fn testimony(here: StreamPosition, theirs: StreamPosition) -> Testimony {
    if theirs.seq > here.seq {
        Testimony::KnowsMore
    } else if theirs.seq == here.seq && theirs.hash != here.hash {
        Testimony::KnowsOtherwise
    } else {
        Testimony::Confirms
    }
}

impl Testimony {
    /// Voids a confirmation from a peer that knows members unknown here. The region may have lost both their
    /// addition and changes that it sent only to them.
    #[must_use]
    pub fn unless(self, knows_others: bool) -> Self {
        if self == Self::Confirms && knows_others { Self::Silent } else { self }
    }

    /// Extends the check to all incarnations of the region. A peer with more of another incarnation proves
    /// that this directory is an old copy. It would reuse no dots, but could sequence catalog changes a
    /// second time.
    ///
    /// An incarnation without writes, such as that of a restored backup, cannot have been rolled back. It
    /// continues, and consults its peers before it sequences anything.
    #[must_use]
    pub fn of_all_lives(
        self,
        own: ReplicaId,
        ours: &VersionVector,
        theirs: &VersionVector,
    ) -> Self {
        let has_more = |is_agreed| {
            let mut lives = theirs.iter().filter(|(replica, _)| replica.region == own.region);
            lives.any(|(replica, seq)| replica.is_agreed() == is_agreed && seq > ours.get(&replica))
        };
        let has_named = theirs.iter().any(|(replica, _)| replica.incarnation == own.incarnation);
        match self {
            Self::Confirms if has_more(false) && ours.get(&own) > 0 => Self::KnowsMore,
            // Others may apply an agreed change before its leader does, so this proves no loss.
            Self::Confirms if has_more(true) && has_named => Self::Silent,
            _ => self,
        }
    }
}

/// Combines the evidence of all peers. All must respond even after a clean shutdown, because a cleanly closed
/// directory can still be an outdated copy.
pub fn verdict(testimonies: impl IntoIterator<Item = Testimony>) -> Verdict {
    let each = testimonies.into_iter().map(|testimony| match testimony {
        Testimony::Confirms => Verdict::LivesOn,
        Testimony::Silent => Verdict::Unanswered,
        Testimony::KnowsMore => Verdict::Outdated,
        Testimony::KnowsOtherwise => Verdict::Forked,
        Testimony::Removed => Verdict::Removed,
        Testimony::Running => Verdict::Running,
    });
    each.max().unwrap_or(Verdict::LivesOn)
}

/// Returns true if the peer's history of this stream differs from the local one. `here_then` is the local
/// running hash at the peer's sequence, or `None` if the log no longer has it.
pub fn is_forked(
    here: StreamPosition,
    theirs: StreamPosition,
    here_then: Option<RunningHash>,
) -> bool {
    theirs.seq > here.seq || here_then.is_some_and(|hash| hash != theirs.hash)
}

#[cfg(test)]
mod tests {
    use tombolo_causality::{Incarnation, RegionId};

    use super::*;

    fn at(seq: u64, hash: u8) -> StreamPosition {
        StreamPosition { seq, hash: RunningHash([hash; 16]) }
    }

    #[test]
    fn a_peer_that_knows_less_cannot_tell_and_confirms() {
        assert_eq!(testimony(at(5, 1), at(4, 9)), Testimony::Confirms);
        assert_eq!(testimony(at(5, 1), at(5, 1)), Testimony::Confirms);
        assert_eq!(testimony(at(5, 1), at(5, 2)), Testimony::KnowsOtherwise);
        assert_eq!(testimony(at(5, 1), at(6, 1)), Testimony::KnowsMore);
    }

    /// Otherwise an old copy of the sequencer could define a table twice.
    #[test]
    fn a_peer_that_has_more_of_another_life_of_the_region_knows_more() {
        let [own, other] = ["a", "b"].map(|name| RegionId::new(name).unwrap());
        let vector = |entries: &[(RegionId, u64, u64)]| -> VersionVector {
            let replica = |region, life| ReplicaId::new(region, Incarnation(life));
            entries.iter().map(|(region, life, seq)| (replica(*region, *life), *seq)).collect()
        };
        let ours = vector(&[(own, 1, 3)]);
        let said_to = |life, testimony: Testimony, theirs: &[(RegionId, u64, u64)]| {
            let here = ReplicaId::new(own, Incarnation(life));
            testimony.of_all_lives(here, &ours, &vector(theirs))
        };
        let said =
            |testimony: Testimony, theirs: &[(RegionId, u64, u64)]| said_to(1, testimony, theirs);
        assert_eq!(said(Testimony::Confirms, &[(own, 1, 3), (own, 2, 2)]), Testimony::KnowsMore);
        assert_eq!(said(Testimony::Confirms, &[(own, 1, 2), (other, 2, 2)]), Testimony::Confirms);
        // This new incarnation was restored from a backup of the first.
        assert_eq!(said_to(3, Testimony::Confirms, &[(own, 1, 9)]), Testimony::Confirms);
        let otherwise = said(Testimony::KnowsOtherwise, &[(own, 2, 2)]);
        assert_eq!(otherwise, Testimony::KnowsOtherwise);
    }

    /// Only a newer member may know that the directory is an old copy.
    #[test]
    fn a_peer_that_knows_others_confirms_nothing() {
        use Testimony::{Confirms, KnowsMore, Silent};
        assert_eq!([Confirms.unless(false), Confirms.unless(true)], [Confirms, Silent]);
        assert_eq!(KnowsMore.unless(true), KnowsMore);
    }

    #[test]
    fn an_incarnation_lives_on_where_everybody_confirms_it() {
        use Testimony::{Confirms, KnowsMore, KnowsOtherwise, Removed, Running, Silent};
        assert_eq!(verdict([]), Verdict::LivesOn);
        assert_eq!(verdict([Confirms, Confirms]), Verdict::LivesOn);
        assert_eq!(verdict([Silent, Confirms]), Verdict::Unanswered);
        assert_eq!(verdict([KnowsMore, Silent]), Verdict::Outdated);
        assert_eq!(verdict([KnowsOtherwise, KnowsMore]), Verdict::Forked);
        assert_eq!(verdict([Removed, KnowsOtherwise]), Verdict::Removed);
        assert_eq!(verdict([Running, Removed]), Verdict::Running);
    }

    #[test]
    fn a_history_forks_where_it_goes_on_or_differs() {
        assert!(!is_forked(at(5, 1), at(3, 7), None));
        assert!(!is_forked(at(5, 1), at(3, 7), Some(RunningHash([7; 16]))));
        assert!(is_forked(at(5, 1), at(3, 7), Some(RunningHash([8; 16]))));
        assert!(is_forked(at(5, 1), at(6, 7), None));
    }
}
