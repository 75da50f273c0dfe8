//! The admission policy decides who may connect, for every purpose, to a member and to a witness.
//!
//! It trusts the hello only as far as the connection does not contradict it.
//!
//! A region that is told of its removal never accepts writes again. So only a handshake says that: it sees the peer's
//! vector, which tells a removed member from one that was added again.

use tombolo_causality::RegionId;
use tombolo_replication::space::{CopyState, Space};
use tombolo_replication::{Admission, Membership};

use crate::{HandshakeRefusal, Hello, Protocols, Purpose, RefusalCode};

/// The listener's facts, against which it checks a hello.
#[derive(Clone, Copy, Debug)]
pub struct AdmissionPolicy<'a> {
    /// The listener's cluster.
    pub cluster: &'a str,
    /// The listener's region.
    pub region: RegionId,
    /// The supported protocols.
    pub protocols: Protocols,
    /// True if only a connection that proves its region is admitted.
    pub needs_certificate: bool,
    /// The members known to the listener. A witness has no list.
    pub members: Option<&'a Membership>,
    /// The listed space, if the listener is a copy of one.
    pub space: Option<&'a Space>,
    /// The reason why the agreement takes no connection now, if there is one.
    pub agreement_unavailable: Option<&'a str>,
}

/// The listener's knowledge of a caller, apart from its hello.
#[derive(Clone, Copy, Debug)]
pub struct DialingPeer {
    /// The region that the connection belongs to, if the transport can tell.
    pub peer: Option<RegionId>,
    /// The listener's relation to the region that the hello names.
    pub relation: PeerRelation,
}

/// A region's relation to the listener.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PeerRelation {
    /// It has a link.
    Linked,
    /// It has a link, which an operator has paused here.
    Paused,
    /// It has no link, but may take part in the agreement: a removed member must still hand over its vote.
    Voter,
    /// It has neither a link nor a vote.
    Unknown,
}

impl PeerRelation {
    /// Checks that `peer`, which has this relation to `own`, may exchange packets of the agreement.
    pub fn check(self, own: RegionId, peer: RegionId) -> Result<(), HandshakeRefusal> {
        match self {
            Self::Linked | Self::Voter => Ok(()),
            Self::Paused => Err((RefusalCode::Paused, format!("{own} has paused the link"))),
            Self::Unknown => Err((
                RefusalCode::UnknownRegion,
                format!("{peer} is not in the voter list of {own}"),
            )),
        }
    }
}

impl AdmissionPolicy<'_> {
    /// Admits the sender of `hello`, and returns the negotiated protocol.
    pub fn admit(&self, hello: &Hello, caller: DialingPeer) -> Result<u8, HandshakeRefusal> {
        if self.needs_certificate && caller.peer.is_none() {
            let detail = format!("this address needs TLS; set tls.replication in {}", hello.region);
            return Err((RefusalCode::Unavailable, detail));
        }
        if hello.cluster != self.cluster {
            let detail =
                format!("wrong cluster: this address belongs to cluster {:?}", self.cluster);
            return Err((RefusalCode::WrongCluster, detail));
        }
        // `UnknownRegion` would tell a new directory that it has to join.
        if let Some(peer) = caller.peer.filter(|peer| *peer != hello.region) {
            let detail =
                format!("the connection is from {peer}, but claims to be {}", hello.region);
            return Err((RefusalCode::Malformed, detail));
        }
        if hello.replica.region != hello.region {
            let detail = "the handshake names a replica of another region".to_owned();
            return Err((RefusalCode::Malformed, detail));
        }
        if hello.purpose == Purpose::Erase {
            self.check_has_left(hello.region)?;
            return self.protocols.negotiate(hello);
        }
        self.check_purpose(hello, caller.relation)?;
        self.check_listed(hello)?;
        let protocol = self.protocols.negotiate(hello)?;
        caller.relation.check(self.region, hello.region)?;
        Ok(protocol)
    }

    /// A space admits only the regions that the list names, whatever its own members are.
    fn check_listed(&self, hello: &Hello) -> Result<(), HandshakeRefusal> {
        let Some(space) = self.space else { return Ok(()) };
        let region = hello.region;
        let is_witness = hello.purpose == Purpose::Agree && space.witness == Some(region);
        if is_witness || space.copy(region).is_some_and(|copy| copy.state.runs()) {
            return Ok(());
        }
        Err((
            RefusalCode::UnknownRegion,
            format!("{region} is not a region of space {}", space.name),
        ))
    }

    /// Either the list or the members may lag, so both must say that `region` has left.
    fn check_has_left(&self, region: RegionId) -> Result<(), HandshakeRefusal> {
        let state = self.space.and_then(|space| space.copy(region)).map(|copy| copy.state);
        let is_removed =
            |members: &Membership| members.contains(self.region) && !members.contains(region);
        if matches!(state, Some(CopyState::Erasing | CopyState::Erased))
            && self.members.is_some_and(is_removed)
        {
            return Ok(());
        }
        Err((
            RefusalCode::Unavailable,
            format!("{} cannot confirm that {region} has left the space", self.region),
        ))
    }

    fn check_purpose(&self, hello: &Hello, relation: PeerRelation) -> Result<(), HandshakeRefusal> {
        let unavailable = |detail: &str| Err((RefusalCode::Unavailable, detail.to_owned()));
        if hello.purpose == Purpose::Agree {
            return self.agreement_unavailable.map_or(Ok(()), unavailable);
        }
        let Some(members) = self.members else {
            return unavailable("this address belongs to a witness; list it in cluster.witnesses");
        };
        self.check_member(members, hello)?;
        match relation {
            PeerRelation::Linked | PeerRelation::Paused => Ok(()),
            // A member that was just added has no link yet, and will redial.
            PeerRelation::Voter | PeerRelation::Unknown => Err(self.unknown(hello.region)),
        }
    }

    fn unknown(&self, region: RegionId) -> HandshakeRefusal {
        let detail = format!("{region} is not in the member list of {}", self.region);
        (RefusalCode::UnknownRegion, detail)
    }

    fn check_member(&self, members: &Membership, hello: &Hello) -> Result<(), HandshakeRefusal> {
        let Hello { region, purpose, .. } = hello;
        match (members.admission(*region, &hello.vector), purpose) {
            (Admission::Unknown, _) => Err(self.unknown(*region)),
            (Admission::Removed, _) => {
                let detail = format!(
                    "{region} was removed from the cluster; it needs an empty data directory to rejoin"
                );
                Err((RefusalCode::Removed, detail))
            }
            (Admission::Joining, Purpose::Identify) => {
                let detail = format!("{region} is a new member and must copy a snapshot first");
                Err((RefusalCode::Newcomer, detail))
            }
            (Admission::Joining, Purpose::Verify) => {
                let detail = format!("{region} is a new member and has not copied a snapshot yet");
                Err((RefusalCode::Unavailable, detail))
            }
            (Admission::Joining | Admission::Member, _) => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use tombolo_causality::{Dot, Incarnation, ReplicaId, VersionVector};
    use tombolo_replication::space::{Outside, SpaceCopy, SpaceId};
    use tombolo_replication::{MemberAddress, MemberCommand};

    use super::*;

    fn region(name: &str) -> RegionId {
        RegionId::new(name).unwrap()
    }

    fn replica(name: &str) -> ReplicaId {
        ReplicaId::new(region(name), Incarnation(1))
    }

    fn supporting(min: u8, max: u8) -> Protocols {
        Protocols { min, max }
    }

    fn hello(from: &str) -> Hello {
        Hello {
            cluster: "here".to_owned(),
            region: region(from),
            replica: replica(from),
            protocol_min: 1,
            protocol_max: 2,
            vector: VersionVector::new(),
            purpose: Purpose::Replicate,
        }
    }

    /// Builds a membership of `a` and `b`, with `gone` removed and `new` added.
    fn members() -> Membership {
        let address = || MemberAddress::new("x:1").unwrap();
        let founding = ["a", "b", "gone"].map(|name| (region(name), address()));
        let dot = |seq| Dot::new(replica("a"), seq);
        let removal = MemberCommand::Remove { region: region("gone"), is_lost: false };
        let addition = MemberCommand::Add { region: region("new"), address: address() };
        Membership::founding(founding).after(removal, dot(1)).after(addition, dot(2))
    }

    fn policy(members: Option<&Membership>) -> AdmissionPolicy<'_> {
        let region = region("a");
        let protocols = supporting(1, 1);
        AdmissionPolicy {
            cluster: "here",
            region,
            protocols,
            needs_certificate: false,
            members,
            space: None,
            agreement_unavailable: None,
        }
    }

    fn admit(
        policy: AdmissionPolicy<'_>,
        hello: &Hello,
        relation: PeerRelation,
    ) -> Result<u8, RefusalCode> {
        policy.admit(hello, DialingPeer { peer: None, relation }).map_err(|(code, _)| code)
    }

    fn voting(from: &str) -> Hello {
        Hello { purpose: Purpose::Agree, ..hello(from) }
    }

    #[test]
    fn a_caller_gets_the_newest_common_protocol() {
        let members = members();
        let chosen = |min, max| {
            let policy =
                AdmissionPolicy { protocols: supporting(min, max), ..policy(Some(&members)) };
            admit(policy, &hello("b"), PeerRelation::Linked)
        };
        assert_eq!(chosen(1, 1), Ok(1));
        assert_eq!(chosen(2, 9), Ok(2));
        assert_eq!(chosen(3, 9), Err(RefusalCode::Protocol));
    }

    #[test]
    fn a_space_admits_listed_regions_and_confirms_only_a_removed_ones_erasure() {
        let members = members();
        let admits = |from, state, purpose| {
            let space = Space {
                id: SpaceId(1),
                name: "eu".parse().unwrap(),
                founders: Vec::new(),
                copies: vec![SpaceCopy { region: region(from), state, since: 1 }],
                witness: Some(region("b")),
                outside: Outside::Relay,
                is_dropped: false,
            };
            let policy = AdmissionPolicy { space: Some(&space), ..policy(Some(&members)) };
            admit(policy, &Hello { purpose, ..hello(from) }, PeerRelation::Linked).is_ok()
        };
        assert!(admits("b", CopyState::Leaving, Purpose::CatchUp));
        assert!(!admits("b", CopyState::Erased, Purpose::CatchUp));
        assert!(admits("b", CopyState::Erased, Purpose::Agree));
        assert!(!admits("new", CopyState::Erased, Purpose::Agree));
        assert!(admits("gone", CopyState::Erasing, Purpose::Erase));
        assert!(!admits("gone", CopyState::Joining, Purpose::Erase));
        assert!(!admits("b", CopyState::Erasing, Purpose::Erase));
    }

    #[test]
    fn each_refusal_has_its_code() {
        let members = members();
        let policy = policy(Some(&members));
        let relation = |relation| admit(policy, &hello("b"), relation).unwrap_err();
        assert_eq!(relation(PeerRelation::Paused), RefusalCode::Paused);
        assert_eq!(relation(PeerRelation::Voter), RefusalCode::UnknownRegion);
        assert_eq!(relation(PeerRelation::Unknown), RefusalCode::UnknownRegion);
        let refused = |hello: &Hello| admit(policy, hello, PeerRelation::Linked).unwrap_err();
        assert_eq!(refused(&hello("x")), RefusalCode::UnknownRegion);
        let elsewhere = Hello { cluster: "there".to_owned(), ..hello("b") };
        assert_eq!(refused(&elsewhere), RefusalCode::WrongCluster);
        let disguised = Hello { replica: replica("a"), ..hello("b") };
        assert_eq!(refused(&disguised), RefusalCode::Malformed);
        let vector = [(replica("gone"), 9)].into_iter().collect();
        assert_eq!(refused(&Hello { vector, ..hello("gone") }), RefusalCode::Removed);
        // A joining region may pull state. It is shipped nothing, and no peer can confirm its identity.
        assert_eq!(admit(policy, &hello("new"), PeerRelation::Linked), Ok(1));
        let asks = |purpose| refused(&Hello { purpose, ..hello("new") });
        assert_eq!(asks(Purpose::Identify), RefusalCode::Newcomer);
        assert_eq!(asks(Purpose::Verify), RefusalCode::Unavailable);
    }

    #[test]
    fn the_agreement_admits_voters_that_are_no_members() {
        let members = members();
        let policy = policy(Some(&members));
        assert_eq!(admit(policy, &voting("gone"), PeerRelation::Voter), Ok(1));
        assert_eq!(
            admit(policy, &voting("gone"), PeerRelation::Unknown),
            Err(RefusalCode::UnknownRegion)
        );
        assert_eq!(admit(policy, &voting("b"), PeerRelation::Paused), Err(RefusalCode::Paused));
        let busy = AdmissionPolicy { agreement_unavailable: Some("busy"), ..policy };
        assert_eq!(admit(busy, &voting("b"), PeerRelation::Linked), Err(RefusalCode::Unavailable));
        assert_eq!(admit(busy, &hello("b"), PeerRelation::Linked), Ok(1));
    }

    #[test]
    fn a_witness_admits_only_the_agreement() {
        assert_eq!(admit(policy(None), &voting("b"), PeerRelation::Voter), Ok(1));
        assert_eq!(
            admit(policy(None), &hello("b"), PeerRelation::Voter),
            Err(RefusalCode::Unavailable)
        );
    }

    #[test]
    fn a_listener_that_needs_tls_admits_no_other_connection() {
        let members = members();
        for (members, hello) in [(Some(&members), hello("b")), (None, voting("b"))] {
            let policy = AdmissionPolicy { needs_certificate: true, ..policy(members) };
            assert_eq!(admit(policy, &hello, PeerRelation::Linked), Err(RefusalCode::Unavailable));
            let caller = DialingPeer { peer: Some(region("b")), relation: PeerRelation::Linked };
            assert_eq!(policy.admit(&hello, caller), Ok(1));
        }
    }

    #[test]
    fn a_hello_must_name_the_peer_of_its_connection() {
        let members = members();
        let member = policy(Some(&members));
        let witness = policy(None);
        for (policy, hello) in [(member, hello("b")), (member, voting("b")), (witness, voting("b"))]
        {
            let from =
                |peer| DialingPeer { peer: Some(region(peer)), relation: PeerRelation::Linked };
            assert_eq!(policy.admit(&hello, from("b")), Ok(1));
            let detail = "the connection is from new, but claims to be b".to_owned();
            assert_eq!(policy.admit(&hello, from("new")), Err((RefusalCode::Malformed, detail)));
        }
    }
}
