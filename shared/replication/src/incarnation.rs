//! Whether a data directory goes on as the replica that it was, and whether two histories are one.
//!
//! A directory may have forgotten what others have seen of it: its disk has lied, or it was put
//! back from a copy. Each peer says how much of its stream it knows. Going on under the old name
//! would give names a second time that mean something else elsewhere.

use tombolo_causality::{ReplicaId, VersionVector};

use crate::{RunningHash, StreamPosition};

/// What a peer says of the stream of a region that starts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Testimony {
    /// It knows no more than is here.
    Confirms,
    /// It knows more: of this stream, or of another life of the region.
    KnowsMore,
    /// It knows another history: of this stream, or of one of an earlier life of the region.
    KnowsOtherwise,
    /// It has not answered, or knows a member that has not been asked.
    Silent,
    /// The region was removed from its cluster.
    Removed,
    /// It hears another process of the same region, which goes on speaking.
    Running,
}

/// What becomes of the incarnation of a region that starts on a directory that it has used before.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Verdict {
    /// It lives on.
    LivesOn,
    /// Another begins: somebody has not answered, or not been asked.
    Unanswered,
    /// Another begins: somebody knows more, so what is here is not all that there was.
    Outdated,
    /// The region does not start: somebody knows another history. A new name would leave both as they are,
    /// under the old one, and the regions would differ for good.
    Forked,
    /// Another begins, which will write nothing: the region was removed. What is here need not be all
    /// that there was.
    Removed,
    /// Another process goes on as this replica, so that this one ends.
    Running,
}

/// What a peer that knows `theirs` says to a region that has `here`.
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
    /// The same of a peer that may know others, members of which the region has not heard: what it has
    /// forgotten may include them, and what it had told them alone.
    #[must_use]
    pub fn unless(self, knows_others: bool) -> Self {
        if self == Self::Confirms && knows_others { Self::Silent } else { self }
    }

    /// The same of a peer that has `theirs`, for `own`, which has `ours`. Where it has more of another life
    /// of the region, that has gone on since under another name, and what is here is an old copy: no name
    /// would be given a second time, but what was ordered in that life would be ordered again.
    ///
    /// A life that has written nothing is none that could be gone back to, such as that of a restored
    /// backup: it goes on, and asks before it orders anything.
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

/// What the peers' testimonies come to. However the region has stopped, all must have answered: also what
/// was left in good order can be a copy, and be older than what peers have seen.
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

/// Whether what a peer knows of this stream is another history than the one here. `here_then` is
/// the running hash here where the peer stands; nothing where the log no longer tells.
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

    /// Seed 101477: an old copy of the region that orders defined a table a second time.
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
        // Restored from a backup of the first life, and new itself.
        assert_eq!(said_to(3, Testimony::Confirms, &[(own, 1, 9)]), Testimony::Confirms);
        let otherwise = said(Testimony::KnowsOtherwise, &[(own, 2, 2)]);
        assert_eq!(otherwise, Testimony::KnowsOtherwise);
    }

    /// Seed 602263: an old copy went on under its name, of which only a newer member knew more.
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
