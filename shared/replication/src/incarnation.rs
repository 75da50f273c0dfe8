//! The identity check decides whether a starting region keeps its incarnation, and detects forks.
//!
//! A directory may have lost changes that peers have seen, through a faulty disk or a restore from a copy.
//! Keeping the incarnation would then reuse dots. Each peer therefore reports how much of the region's stream
//! it knows.

mod continuity;
mod limit;

use tombolo_causality::{ReplicaId, VersionVector};

pub use self::continuity::Continuity;
pub use self::limit::{OUTAGE_INCARNATIONS_MAX, exceeds_outage_limit};
use crate::{RunningHash, StreamPosition};

/// One peer's evidence about the stream of a starting region.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PeerEvidence {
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
pub enum IncarnationVerdict {
    /// The incarnation continues.
    LivesOn,
    /// A peer did not respond or was not asked. A new incarnation starts, unless a takeover [keeps](Self::keeps) it.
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

/// Compares the local position `local` with a peer's position `theirs`.
pub fn evidence(local: StreamPosition, theirs: StreamPosition) -> PeerEvidence {
    if theirs.seq > local.seq {
        PeerEvidence::KnowsMore
    } else if theirs.seq == local.seq && theirs.hash != local.hash {
        PeerEvidence::KnowsOtherwise
    } else {
        PeerEvidence::Confirms
    }
}

impl PeerEvidence {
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
    pub fn across_incarnations(
        self,
        own: ReplicaId,
        ours: &VersionVector,
        theirs: &VersionVector,
    ) -> Self {
        let has_more = |is_agreed| {
            let mut incarnations =
                theirs.iter().filter(|(replica, _)| replica.region == own.region);
            incarnations
                .any(|(replica, seq)| replica.is_agreed() == is_agreed && seq > ours.get(&replica))
        };
        let knows_incarnation =
            theirs.iter().any(|(replica, _)| replica.incarnation == own.incarnation);
        match self {
            Self::Confirms if has_more(false) && ours.get(&own) > 0 => Self::KnowsMore,
            // Others may apply an agreed change before its leader does, so this proves no loss.
            Self::Confirms if has_more(true) && knows_incarnation => Self::Silent,
            _ => self,
        }
    }
}

/// Combines the evidence of all peers. All must respond even after a clean shutdown, because a cleanly closed
/// directory can still be an outdated copy.
pub fn verdict(reports: impl IntoIterator<Item = PeerEvidence>) -> IncarnationVerdict {
    let each = reports.into_iter().map(|evidence| match evidence {
        PeerEvidence::Confirms => IncarnationVerdict::LivesOn,
        PeerEvidence::Silent => IncarnationVerdict::Unanswered,
        PeerEvidence::KnowsMore => IncarnationVerdict::Outdated,
        PeerEvidence::KnowsOtherwise => IncarnationVerdict::Forked,
        PeerEvidence::Removed => IncarnationVerdict::Removed,
        PeerEvidence::Running => IncarnationVerdict::Running,
    });
    each.max().unwrap_or(IncarnationVerdict::LivesOn)
}

/// Returns true if the peer's history of this stream differs from the local one. `local_hash` is the local running hash
/// at the peer's sequence, or `None` if the log no longer has it. Without that hash, a fork goes unnoticed unless the
/// peer is ahead.
pub fn is_forked(
    local: StreamPosition,
    theirs: StreamPosition,
    local_hash: Option<RunningHash>,
) -> bool {
    theirs.seq > local.seq || local_hash.is_some_and(|hash| hash != theirs.hash)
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
        assert_eq!(evidence(at(5, 1), at(4, 9)), PeerEvidence::Confirms);
        assert_eq!(evidence(at(5, 1), at(5, 1)), PeerEvidence::Confirms);
        assert_eq!(evidence(at(5, 1), at(5, 2)), PeerEvidence::KnowsOtherwise);
        assert_eq!(evidence(at(5, 1), at(6, 1)), PeerEvidence::KnowsMore);
    }

    /// Otherwise an old copy of the sequencer could define a table twice.
    #[test]
    fn a_peer_ahead_in_another_incarnation_knows_more() {
        let [own, other] = ["a", "b"].map(|name| RegionId::new(name).unwrap());
        let vector = |entries: &[(RegionId, u64, u64)]| -> VersionVector {
            let replica = |region, incarnation| ReplicaId::new(region, Incarnation(incarnation));
            entries
                .iter()
                .map(|(region, incarnation, seq)| (replica(*region, *incarnation), *seq))
                .collect()
        };
        let ours = vector(&[(own, 1, 3)]);
        let check_as = |incarnation, evidence: PeerEvidence, theirs: &[(RegionId, u64, u64)]| {
            let local = ReplicaId::new(own, Incarnation(incarnation));
            evidence.across_incarnations(local, &ours, &vector(theirs))
        };
        let check =
            |evidence: PeerEvidence, theirs: &[(RegionId, u64, u64)]| check_as(1, evidence, theirs);
        assert_eq!(
            check(PeerEvidence::Confirms, &[(own, 1, 3), (own, 2, 2)]),
            PeerEvidence::KnowsMore
        );
        assert_eq!(
            check(PeerEvidence::Confirms, &[(own, 1, 2), (other, 2, 2)]),
            PeerEvidence::Confirms
        );
        // This new incarnation was restored from a backup of the first.
        assert_eq!(check_as(3, PeerEvidence::Confirms, &[(own, 1, 9)]), PeerEvidence::Confirms);
        let otherwise = check(PeerEvidence::KnowsOtherwise, &[(own, 2, 2)]);
        assert_eq!(otherwise, PeerEvidence::KnowsOtherwise);
    }

    /// Only a newer member may know that the directory is an old copy.
    #[test]
    fn a_peer_that_knows_others_confirms_nothing() {
        use PeerEvidence::{Confirms, KnowsMore, Silent};
        assert_eq!([Confirms.unless(false), Confirms.unless(true)], [Confirms, Silent]);
        assert_eq!(KnowsMore.unless(true), KnowsMore);
    }

    #[test]
    fn an_incarnation_continues_if_all_peers_confirm_it() {
        use PeerEvidence::{Confirms, KnowsMore, KnowsOtherwise, Removed, Running, Silent};
        assert_eq!(verdict([]), IncarnationVerdict::LivesOn);
        assert_eq!(verdict([Confirms, Confirms]), IncarnationVerdict::LivesOn);
        assert_eq!(verdict([Silent, Confirms]), IncarnationVerdict::Unanswered);
        assert_eq!(verdict([KnowsMore, Silent]), IncarnationVerdict::Outdated);
        assert_eq!(verdict([KnowsOtherwise, KnowsMore]), IncarnationVerdict::Forked);
        assert_eq!(verdict([Removed, KnowsOtherwise]), IncarnationVerdict::Removed);
        assert_eq!(verdict([Running, Removed]), IncarnationVerdict::Running);
    }

    #[test]
    fn a_longer_or_different_history_is_a_fork() {
        assert!(!is_forked(at(5, 1), at(3, 7), None));
        assert!(!is_forked(at(5, 1), at(3, 7), Some(RunningHash([7; 16]))));
        assert!(is_forked(at(5, 1), at(3, 7), Some(RunningHash([8; 16]))));
        assert!(is_forked(at(5, 1), at(6, 7), None));
    }
}
