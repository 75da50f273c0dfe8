//! The router stops requiring changes that a session has seen but no region has any more.
//!
//! An incarnation has ended once its region has a new one, or all members have applied its removal. Its stream then
//! ends at the highest sequence that any member has. An unreachable member may have more, so no change counts as lost
//! until all are reachable.
//!
//! A running incarnation has lost changes if its disk was put back. Its own [`Report`] shows that.

use std::collections::BTreeMap;

use tombolo_causality::{CollectFew as _, RegionId, ReplicaId, VersionVector};

use super::{ReadCandidate, ReadRouter};
use crate::Membership;

/// The serving region's knowledge of the cluster.
#[derive(Clone, Debug)]
pub struct RoutingContext<'a> {
    /// The local replica.
    pub own: ReplicaId,
    /// The changes visible here.
    pub visible: &'a VersionVector,
    /// The current membership.
    pub members: &'a Membership,
    /// All other members.
    pub peers: Vec<ReadCandidate>,
}

/// The changes that a region had applied at some moment after a request began.
#[derive(Clone, Debug)]
pub struct Report {
    /// The replica that the region runs as.
    pub replica: ReplicaId,
    /// Its changes.
    pub vector: VersionVector,
}

impl ReadRouter {
    /// Drops lost changes from the requirement. Returns true if there were any.
    ///
    /// Call this when no region is known to have the required changes. Delayed changes arrive during the
    /// preceding wait.
    pub fn waive_lost(&mut self, context: &RoutingContext<'_>) -> bool {
        self.waive_as_lost(context.lost_streams(&self.required))
    }

    /// Drops the required changes that their authors do not have. Returns true if there were any.
    ///
    /// No region is the author of an agreed change, so that takes the reports of all `members`.
    pub fn waive_unwritten(&mut self, reports: &[Report], members: &Membership) -> bool {
        let has_reported = |region| reports.iter().any(|report| report.replica.region == region);
        let has_all = members.members().iter().all(|member| has_reported(member.region));
        let lost = self.required.iter().filter_map(|(replica, seq)| {
            let last_seq = reports.iter().map(|report| report.vector.get(&replica)).max()?;
            let is_last = reports.iter().any(|report| report.replica == replica)
                || replica.is_agreed() && has_all;
            (is_last && seq > last_seq).then_some((replica, last_seq))
        });
        self.waive_as_lost(lost.collect_few())
    }

    /// Returns the streams of which `visible` lacks required changes.
    pub fn missing(&self, visible: &VersionVector) -> Vec<ReplicaId> {
        self.required.dots().filter(|dot| !visible.contains(dot)).map(|dot| dot.replica).collect()
    }

    /// Returns the last sequence that exists of each stream with lost changes.
    pub fn lost_seqs(&self) -> &BTreeMap<ReplicaId, u64> {
        &self.lost_seqs
    }

    fn waive_as_lost(&mut self, last_seqs: BTreeMap<ReplicaId, u64>) -> bool {
        self.lost_seqs.extend(&last_seqs);
        self.waive(last_seqs)
    }
}

impl RoutingContext<'_> {
    fn lost_streams(&self, required: &VersionVector) -> BTreeMap<ReplicaId, u64> {
        let mut members = self.members.listed().iter();
        let are_all_reachable = self.members.contains(self.own.region)
            && members.all(|member| self.incarnation(member.region).is_some());
        let lost = required.iter().filter(|_| are_all_reachable).filter_map(|(replica, seq)| {
            let last_seq = self.last_seq(&replica);
            (seq > last_seq && self.has_ended(&replica)).then_some((replica, last_seq))
        });
        lost.collect_few()
    }

    /// Returns the current replica of `region`, if it is reachable.
    fn incarnation(&self, region: RegionId) -> Option<ReplicaId> {
        if region == self.own.region {
            return Some(self.own);
        }
        let mut peers = self.peers.iter();
        peers.find(|peer| peer.region == region && peer.is_usable)?.replica
    }

    fn has_ended(&self, replica: &ReplicaId) -> bool {
        if let Some(incarnation) = self.incarnation(replica.region) {
            return incarnation.incarnation != replica.incarnation;
        }
        let mut removed = self.members.removed().iter();
        removed.find(|removed| removed.region == replica.region).is_some_and(|removed| {
            let know = |vector: &VersionVector| vector.contains(&removed.by);
            know(self.visible) && self.peers.iter().all(|peer| know(&peer.vector))
        })
    }

    /// Returns the highest sequence of `replica` that any region has.
    fn last_seq(&self, replica: &ReplicaId) -> u64 {
        let theirs = self.peers.iter().map(|peer| peer.vector.get(replica));
        theirs.fold(self.visible.get(replica), u64::max)
    }
}

#[cfg(test)]
mod tests {
    use tombolo_causality::{Dot, Partition};

    use super::*;
    use crate::fixtures::replica_id;
    use crate::read_router::{Hop, LocalView, RoutingDecision};
    use crate::{MemberAddress, MemberCommand};

    fn vector(entries: &[(ReplicaId, u64)]) -> VersionVector {
        entries.iter().copied().collect()
    }

    fn peer(name: &str, incarnation: u64, has: &[(ReplicaId, u64)]) -> ReadCandidate {
        let replica = replica_id(name, incarnation);
        let region = replica.region;
        let vector = vector(has);
        ReadCandidate { region, replica: Some(replica), vector, is_usable: true, rtt_us: None }
    }

    fn members() -> Membership {
        let address = || MemberAddress::new("x:1").unwrap();
        Membership::founding(["a", "b", "c"].map(|name| (replica_id(name, 1).region, address())))
    }

    fn router(required: &[(ReplicaId, u64)]) -> ReadRouter {
        ReadRouter::new(vector(required), 0, Hop::First)
    }

    #[test]
    fn lost_changes_of_an_earlier_incarnation_are_waived() {
        let (lost, current) = (replica_id("a", 1), replica_id("a", 2));
        let visible = vector(&[(lost, 3), (current, 1)]);
        let members = members();
        let peers = vec![peer("b", 1, &[(lost, 5)]), peer("c", 1, &[(lost, 4)])];
        let context = RoutingContext {
            own: current,
            visible: &visible,
            members: &members,
            peers: peers.clone(),
        };
        let mut router = router(&[(lost, 9)]);
        assert_eq!(
            router.route(0, LocalView { vector: &visible, staleness_ms: 0 }, peers.clone()),
            RoutingDecision::Refuse
        );
        assert!(router.waive_lost(&context) && !router.waive_lost(&context));
        assert_eq!(router.last_seqs(), &[(lost, 5)].into());
        // The surviving changes have not arrived here yet.
        assert_eq!(
            router.route(0, LocalView { vector: &visible, staleness_ms: 0 }, peers),
            RoutingDecision::Forward { to: replica_id("b", 1).region }
        );
    }

    #[test]
    fn a_peer_waives_lost_changes_after_meeting_the_new_incarnation() {
        let lost = replica_id("a", 1);
        let visible = vector(&[]);
        let members = members();
        let waives = |a: ReadCandidate| {
            let peers = vec![a, peer("c", 1, &[])];
            let context = RoutingContext {
                own: replica_id("b", 1),
                visible: &visible,
                members: &members,
                peers,
            };
            router(&[(lost, 9)]).waive_lost(&context)
        };
        assert!(waives(peer("a", 2, &[])));
        assert!(!waives(peer("a", 1, &[])));
        assert!(!waives(ReadCandidate { replica: None, ..peer("a", 2, &[]) }));
    }

    #[test]
    fn nothing_is_waived_while_a_member_is_unreachable_or_unknown() {
        let visible = vector(&[]);
        let members = members();
        let waives = |required: ReplicaId, peers: Vec<ReadCandidate>| {
            let context = RoutingContext {
                own: replica_id("a", 2),
                visible: &visible,
                members: &members,
                peers,
            };
            router(&[(required, 9)]).waive_lost(&context)
        };
        let (b, c) = (peer("b", 1, &[]), peer("c", 1, &[]));
        let silent = ReadCandidate { is_usable: false, ..c.clone() };
        assert!(waives(replica_id("a", 1), vec![b.clone(), c.clone()]));
        assert!(!waives(replica_id("a", 1), vec![b.clone(), silent]));
        assert!(!waives(replica_id("a", 1), vec![b.clone()]));
        // Its addition may not have arrived here.
        assert!(!waives(replica_id("d", 1), vec![b, c]));
    }

    #[test]
    fn a_change_that_its_running_author_lacks_is_lost() {
        let author = replica_id("a", 1);
        let lost = |replica, seq| {
            let mut router = router(&[(author, 9)]);
            let report = Report { replica, vector: vector(&[(author, seq)]) };
            router.waive_unwritten(&[report], &members());
            router.lost_seqs().get(&author).copied()
        };
        assert_eq!([lost(author, 6), lost(author, 9)], [Some(6), None]);
        // Another region may still have the change.
        assert_eq!([lost(replica_id("a", 2), 6), lost(replica_id("b", 1), 6)], [None, None]);
    }

    #[test]
    fn an_agreed_change_is_lost_if_all_members_lack_it() {
        let agreed = ReplicaId { partition: Partition::AGREED, ..replica_id("a", 1) };
        let reports = [("a", 3), ("b", 4), ("c", 2)].map(|(name, seq)| Report {
            replica: replica_id(name, 1),
            vector: vector(&[(agreed, seq)]),
        });
        let mut router = router(&[(agreed, 5)]);
        assert!(!router.waive_unwritten(&reports[..2], &members()));
        assert!(router.waive_unwritten(&reports, &members()));
        assert_eq!(router.lost_seqs(), &[(agreed, 4)].into());
    }

    #[test]
    fn stranded_changes_are_waived_once_all_apply_the_removal() {
        let gone = replica_id("c", 1);
        let by = Dot::new(replica_id("a", 1), 8);
        let members =
            members().after(MemberCommand::Remove { region: gone.region, is_lost: false }, by);
        let visible = vector(&[(by.replica, 8), (gone, 2)]);
        let waives = |b: ReadCandidate| {
            let context = RoutingContext {
                own: by.replica,
                visible: &visible,
                members: &members,
                peers: vec![b],
            };
            let mut router = router(&[(gone, 3)]);
            router.waive_lost(&context).then(|| router.last_seqs().clone())
        };
        assert_eq!(waives(peer("b", 1, &[(by.replica, 7)])), None);
        assert_eq!(waives(peer("b", 1, &[(by.replica, 8)])), Some([(gone, 2)].into()));
        // A peer has the change.
        assert_eq!(waives(peer("b", 1, &[(by.replica, 8), (gone, 3)])), None);
    }
}
