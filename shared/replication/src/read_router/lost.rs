//! The router stops requiring changes that a session has seen but no region has any more.
//!
//! Only an ended incarnation can lose changes: its region has a new incarnation, or all members have applied
//! its removal. Its stream ends at the highest sequence that any member has. An unreachable member may have
//! more, so no change counts as lost until all are reachable.

use std::collections::BTreeMap;

use tombolo_causality::{RegionId, ReplicaId, VersionVector};

use super::{Peer, ReadRouter};
use crate::Membership;

/// The serving region's knowledge of the cluster.
#[derive(Clone, Debug)]
pub struct Here<'a> {
    /// The local replica.
    pub own: ReplicaId,
    /// The changes visible here.
    pub shown: &'a VersionVector,
    /// The current membership.
    pub members: &'a Membership,
    /// All other members.
    pub peers: Vec<Peer>,
}

impl ReadRouter {
    /// Drops lost changes from the requirement. Returns true if there were any.
    ///
    /// Call this when no region is known to have the required changes. Delayed changes arrive during the
    /// preceding wait.
    pub fn let_go(&mut self, here: &Here<'_>) -> bool {
        let lost = here.ends_before(&self.required);
        self.required.end_at(&lost);
        let is_any = !lost.is_empty();
        self.ends.extend(lost);
        is_any
    }

    /// Returns the last surviving sequence of each stream with lost required changes.
    pub fn ends(&self) -> &BTreeMap<ReplicaId, u64> {
        &self.ends
    }
}

impl Here<'_> {
    fn ends_before(&self, required: &VersionVector) -> BTreeMap<ReplicaId, u64> {
        let mut members = self.members.members().iter();
        let are_all_heard = self.members.contains(self.own.region)
            && members.all(|member| self.life(member.region).is_some());
        let lost = required.iter().filter(|_| are_all_heard).filter_map(|(replica, seq)| {
            let end = self.end(&replica);
            (seq > end && self.is_over(&replica)).then_some((replica, end))
        });
        lost.collect()
    }

    /// Returns the current replica of `region`, if it is reachable.
    fn life(&self, region: RegionId) -> Option<ReplicaId> {
        if region == self.own.region {
            return Some(self.own);
        }
        let mut peers = self.peers.iter();
        peers.find(|peer| peer.region == region && peer.is_usable)?.replica
    }

    fn is_over(&self, replica: &ReplicaId) -> bool {
        if let Some(life) = self.life(replica.region) {
            return life.incarnation != replica.incarnation;
        }
        let mut removed = self.members.removed().iter();
        removed.find(|removed| removed.region == replica.region).is_some_and(|removed| {
            let know = |vector: &VersionVector| vector.contains(&removed.by);
            know(self.shown) && self.peers.iter().all(|peer| know(&peer.vector))
        })
    }

    /// Returns the highest sequence of `replica` that any region has.
    fn end(&self, replica: &ReplicaId) -> u64 {
        let theirs = self.peers.iter().map(|peer| peer.vector.get(replica));
        theirs.fold(self.shown.get(replica), u64::max)
    }
}

#[cfg(test)]
mod tests {
    use tombolo_causality::{Dot, Incarnation};

    use super::*;
    use crate::read_router::{Hop, Route, Shown};
    use crate::{MemberAddress, MemberCommand};

    fn replica(name: &str, life: u64) -> ReplicaId {
        ReplicaId::new(RegionId::new(name).unwrap(), Incarnation(life))
    }

    fn vector(entries: &[(ReplicaId, u64)]) -> VersionVector {
        entries.iter().copied().collect()
    }

    /// Returns a peer in the given incarnation that has applied `has`.
    fn peer(name: &str, life: u64, has: &[(ReplicaId, u64)]) -> Peer {
        let replica = replica(name, life);
        let (region, vector) = (replica.region, vector(has));
        Peer { region, replica: Some(replica), vector, is_usable: true, rtt_us: None }
    }

    fn members() -> Membership {
        let address = || MemberAddress::new("x:1").unwrap();
        Membership::founding(["a", "b", "c"].map(|name| (replica(name, 1).region, address())))
    }

    fn router(required: &[(ReplicaId, u64)]) -> ReadRouter {
        ReadRouter::new(vector(required), 0, Hop::First)
    }

    #[test]
    fn what_nobody_has_of_an_earlier_life_is_required_no_longer() {
        let (lost, lives) = (replica("a", 1), replica("a", 2));
        let (shown, members) = (vector(&[(lost, 3), (lives, 1)]), members());
        let peers = vec![peer("b", 1, &[(lost, 5)]), peer("c", 1, &[(lost, 4)])];
        let here = Here { own: lives, shown: &shown, members: &members, peers: peers.clone() };
        let mut router = router(&[(lost, 9)]);
        assert_eq!(
            router.route(0, Shown { vector: &shown, staleness_ms: 0 }, peers.clone()),
            Route::Refuse
        );
        assert!(router.let_go(&here) && !router.let_go(&here));
        assert_eq!(router.ends(), &[(lost, 5)].into());
        // The surviving changes have not arrived here yet.
        assert_eq!(
            router.route(0, Shown { vector: &shown, staleness_ms: 0 }, peers),
            Route::Forward { to: replica("b", 1).region }
        );
    }

    #[test]
    fn another_region_knows_it_too_once_it_has_met_the_new_life() {
        let lost = replica("a", 1);
        let (shown, members) = (vector(&[]), members());
        let lets_go = |a: Peer| {
            let peers = vec![a, peer("c", 1, &[])];
            let here = Here { own: replica("b", 1), shown: &shown, members: &members, peers };
            router(&[(lost, 9)]).let_go(&here)
        };
        assert!(lets_go(peer("a", 2, &[])));
        assert!(!lets_go(peer("a", 1, &[])));
        assert!(!lets_go(Peer { replica: None, ..peer("a", 2, &[]) }));
    }

    #[test]
    fn nothing_is_lost_while_a_member_cannot_be_heard_or_is_not_known_yet() {
        let (shown, members) = (vector(&[]), members());
        let lets_go = |required: ReplicaId, peers: Vec<Peer>| {
            let here = Here { own: replica("a", 2), shown: &shown, members: &members, peers };
            router(&[(required, 9)]).let_go(&here)
        };
        let (b, c) = (peer("b", 1, &[]), peer("c", 1, &[]));
        let silent = Peer { is_usable: false, ..c.clone() };
        assert!(lets_go(replica("a", 1), vec![b.clone(), c.clone()]));
        assert!(!lets_go(replica("a", 1), vec![b.clone(), silent]));
        assert!(!lets_go(replica("a", 1), vec![b.clone()]));
        // Its addition may not have arrived here.
        assert!(!lets_go(replica("d", 1), vec![b, c]));
    }

    #[test]
    fn of_a_removed_region_what_it_shipped_to_nobody_is_lost_once_all_know_of_the_removal() {
        let (gone, by) = (replica("c", 1), Dot::new(replica("a", 1), 8));
        let members =
            members().after(MemberCommand::Remove { region: gone.region, is_lost: false }, by);
        let shown = vector(&[(by.replica, 8), (gone, 2)]);
        let lets_go = |b: Peer| {
            let here = Here { own: by.replica, shown: &shown, members: &members, peers: vec![b] };
            let mut router = router(&[(gone, 3)]);
            router.let_go(&here).then(|| router.ends().clone())
        };
        assert_eq!(lets_go(peer("b", 1, &[(by.replica, 7)])), None);
        assert_eq!(lets_go(peer("b", 1, &[(by.replica, 8)])), Some([(gone, 2)].into()));
        // A peer has the change.
        assert_eq!(lets_go(peer("b", 1, &[(by.replica, 8), (gone, 3)])), None);
    }
}
