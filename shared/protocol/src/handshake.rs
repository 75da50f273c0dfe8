//! The handshake admits a peer and negotiates the protocol.
//!
//! The dialer offers a range of protocols. The listener picks the newest that both support, or refuses with a
//! reason. This allows rolling upgrades: two regions use the old protocol until both are upgraded. This
//! module does no I/O and ends with the handshake.

use tombolo_causality::RegionId;
use tombolo_replication::incarnation::PeerEvidence;
use tombolo_replication::{Admission, Catalog, Membership};

use crate::{Hello, Purpose, RefusalCode, Welcome};

/// The inclusive range of protocols that a process supports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Protocols {
    /// The oldest protocol.
    pub min: u8,
    /// The newest protocol.
    pub max: u8,
}

/// A refusal's code and human-readable detail.
pub type HandshakeRefusal = (RefusalCode, String);

/// The facts against which a listener checks a hello.
#[derive(Clone, Copy, Debug)]
pub struct HandshakePolicy<'a> {
    /// The listener's cluster.
    pub cluster: &'a str,
    /// The listener's region.
    pub region: RegionId,
    /// The supported protocols.
    pub protocols: Protocols,
    /// The members known to the listener.
    pub members: &'a Membership,
}

impl Protocols {
    /// The protocols of this release.
    pub const SUPPORTED: Self = Self { min: 1, max: Catalog::RECORDED_PROTOCOL_MIN };

    /// The first protocol in which a shipper announces [its configured sequencer](crate::Frame::Sequencer).
    pub const WITH_SEQUENCER: u8 = 2;

    /// The first protocol with [agreement](crate::Frame::Agreement).
    pub const WITH_AGREEMENT: u8 = 3;

    /// Refuses a region that cannot read agreed changes.
    pub fn require_agreement(region: RegionId, protocol: u8) -> Result<(), HandshakeRefusal> {
        if protocol >= Self::WITH_AGREEMENT {
            return Ok(());
        }
        let detail = format!(
            "{region} runs a release without Raft, which this cluster uses; upgrade {region}"
        );
        Err((RefusalCode::Protocol, detail))
    }

    /// Refuses a region that cannot read the protocol that the catalog has `recorded`.
    pub fn require_recorded(
        region: RegionId,
        protocol: u8,
        recorded: u8,
    ) -> Result<(), HandshakeRefusal> {
        if protocol >= recorded {
            return Ok(());
        }
        let detail = format!(
            "{region} supports protocol {protocol}, but this cluster needs protocol {recorded}; upgrade \
             {region}"
        );
        Err((RefusalCode::Protocol, detail))
    }

    /// Checks the hello of an agreement connection. Returns the negotiated protocol.
    pub fn admit_voter(self, cluster: &str, hello: &Hello) -> Result<u8, HandshakeRefusal> {
        if hello.cluster != cluster {
            return Err((
                RefusalCode::WrongCluster,
                format!("wrong cluster: this address belongs to cluster {cluster:?}"),
            ));
        }
        if hello.purpose != Purpose::Agree {
            let detail =
                "this address belongs to a witness; list it in cluster.witnesses".to_owned();
            return Err((RefusalCode::Unavailable, detail));
        }
        self.negotiate(hello)
    }

    fn negotiate(self, hello: &Hello) -> Result<u8, HandshakeRefusal> {
        let theirs = Self { min: hello.protocol_min, max: hello.protocol_max };
        self.common(theirs).ok_or_else(|| {
            (
                RefusalCode::Protocol,
                format!("no common protocol version: one side supports {self}, the other {theirs}"),
            )
        })
    }

    /// Returns the newest protocol in both ranges.
    pub fn common(self, other: Self) -> Option<u8> {
        let newest = self.max.min(other.max);
        (newest >= self.min.max(other.min)).then_some(newest)
    }

    /// Checks that the listener is `expected` and chose a supported protocol.
    pub fn check(self, welcome: &Welcome, expected: RegionId) -> Result<(), HandshakeRefusal> {
        let Welcome { replica, protocol, .. } = welcome;
        if replica.region != expected {
            let detail =
                format!("expected region {expected} at this address, but found {}", replica.region);
            return Err((RefusalCode::UnknownRegion, detail));
        }
        if !(self.min..=self.max).contains(protocol) {
            let detail = format!(
                "no common protocol version: {expected} chose {protocol}, but this region supports {self}"
            );
            return Err((RefusalCode::Protocol, detail));
        }
        Ok(())
    }
}

impl core::fmt::Display for Protocols {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        let Self { min, max } = self;
        if min == max { write!(f, "{min}") } else { write!(f, "{min} to {max}") }
    }
}

impl HandshakePolicy<'_> {
    /// Admits the sender of `hello`, unless a check fails or an operator has paused its `link`. Returns the
    /// link and the negotiated protocol.
    pub fn admit<L>(
        &self,
        hello: &Hello,
        link: Option<L>,
        is_paused: impl FnOnce(&L) -> bool,
    ) -> Result<(L, u8), HandshakeRefusal> {
        if hello.cluster != self.cluster {
            let detail =
                format!("wrong cluster: this address belongs to cluster {:?}", self.cluster);
            return Err((RefusalCode::WrongCluster, detail));
        }
        if hello.replica.region != hello.region {
            let detail = "the handshake names a replica of another region".to_owned();
            return Err((RefusalCode::Malformed, detail));
        }
        self.check_member(hello)?;
        // A member that was just added has no link yet, and will redial.
        let link = link.ok_or_else(|| self.unknown(hello.region))?;
        let protocol = self.protocols.negotiate(hello)?;
        if is_paused(&link) {
            return Err((RefusalCode::Paused, format!("{} has paused the link", self.region)));
        }
        Ok((link, protocol))
    }

    fn unknown(&self, region: RegionId) -> HandshakeRefusal {
        let detail = format!("{region} is not in the member list of {}", self.region);
        (RefusalCode::UnknownRegion, detail)
    }

    fn check_member(&self, hello: &Hello) -> Result<(), HandshakeRefusal> {
        let Hello { region, purpose, .. } = hello;
        match (self.members.admission(*region, &hello.vector), purpose) {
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

/// Converts a peer's refusal into evidence about the starting region.
pub fn evidence_from_refusal(code: RefusalCode) -> PeerEvidence {
    match code {
        RefusalCode::Removed => PeerEvidence::Removed,
        RefusalCode::Running => PeerEvidence::Running,
        // Even being refused as a joining region proves nothing. The directory may be a stale copy of an
        // incarnation that went on to join and write.
        _ => PeerEvidence::Silent,
    }
}

/// Picks the donor for a region that starts with an empty directory. Returns `None` if no peer refused it as
/// joining or unknown, which makes it a founding member.
///
/// Prefers a peer that knows of the region's addition, because that peer can transfer its state at once.
pub fn initial_donor(refusals: &[(RegionId, RefusalCode)]) -> Option<RegionId> {
    peer_requiring_transfer(refusals).or_else(|| refused_as(refusals, RefusalCode::UnknownRegion))
}

/// Returns a member that refused the starting region because it still needs a state transfer.
///
/// This can also happen with a used directory, if the disk lost all streams but kept some items.
pub fn peer_requiring_transfer(refusals: &[(RegionId, RefusalCode)]) -> Option<RegionId> {
    refused_as(refusals, RefusalCode::Newcomer)
}

fn refused_as(refusals: &[(RegionId, RefusalCode)], wanted: RefusalCode) -> Option<RegionId> {
    refusals.iter().find(|(_, code)| *code == wanted).map(|(peer, _)| *peer)
}

#[cfg(test)]
mod tests {
    use tombolo_causality::{Dot, Incarnation, ReplicaId, VersionVector};
    use tombolo_replication::{MemberAddress, MemberCommand, StreamPosition};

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

    fn admit(hello: &Hello, protocols: Protocols, link: Option<bool>) -> Result<u8, RefusalCode> {
        let members = members();
        let policy =
            HandshakePolicy { cluster: "here", region: region("a"), protocols, members: &members };
        let admitted = policy.admit(hello, link, |paused| *paused);
        admitted.map(|(_, protocol)| protocol).map_err(|(code, _)| code)
    }

    #[test]
    fn the_newest_common_protocol_is_chosen() {
        assert_eq!(supporting(1, 1).common(supporting(1, 2)), Some(1));
        assert_eq!(supporting(1, 3).common(supporting(2, 4)), Some(3));
        assert_eq!(supporting(1, 1).common(supporting(2, 2)), None);
        assert_eq!(supporting(3, 4).common(supporting(1, 2)), None);
        let open = Some(false);
        assert_eq!(admit(&hello("b"), supporting(1, 1), open), Ok(1));
        assert_eq!(admit(&hello("b"), supporting(2, 9), open), Ok(2));
        assert_eq!(admit(&hello("b"), supporting(3, 9), open), Err(RefusalCode::Protocol));
    }

    #[test]
    fn each_refusal_has_its_code() {
        let supported = supporting(1, 1);
        let refused = |hello: &Hello, link| admit(hello, supported, link).unwrap_err();
        assert_eq!(refused(&hello("b"), Some(true)), RefusalCode::Paused);
        assert_eq!(refused(&hello("b"), None), RefusalCode::UnknownRegion);
        assert_eq!(refused(&hello("x"), Some(false)), RefusalCode::UnknownRegion);
        let elsewhere = Hello { cluster: "there".to_owned(), ..hello("b") };
        assert_eq!(refused(&elsewhere, Some(false)), RefusalCode::WrongCluster);
        let disguised = Hello { replica: replica("a"), ..hello("b") };
        assert_eq!(refused(&disguised, Some(false)), RefusalCode::Malformed);
        let vector = [(replica("gone"), 9)].into_iter().collect();
        let woken = Hello { vector, ..hello("gone") };
        assert_eq!(refused(&woken, Some(false)), RefusalCode::Removed);
        // A joining region may pull state. It is shipped nothing, and no peer can confirm its identity.
        assert_eq!(admit(&hello("new"), supported, Some(false)), Ok(1));
        let asks = |purpose| refused(&Hello { purpose, ..hello("new") }, Some(false));
        assert_eq!(asks(Purpose::Identify), RefusalCode::Newcomer);
        assert_eq!(asks(Purpose::Verify), RefusalCode::Unavailable);
    }

    #[test]
    fn only_removed_and_running_refusals_are_evidence() {
        assert_eq!(evidence_from_refusal(RefusalCode::Removed), PeerEvidence::Removed);
        assert_eq!(evidence_from_refusal(RefusalCode::Newcomer), PeerEvidence::Silent);
        assert_eq!(evidence_from_refusal(RefusalCode::Running), PeerEvidence::Running);
        assert_eq!(evidence_from_refusal(RefusalCode::UnknownRegion), PeerEvidence::Silent);
    }

    #[test]
    fn a_joining_region_prefers_a_donor_that_knows_it() {
        let (a, b) = (region("a"), region("b"));
        let unknown = (a, RefusalCode::UnknownRegion);
        assert_eq!(initial_donor(&[unknown, (b, RefusalCode::Newcomer)]), Some(b));
        assert_eq!(initial_donor(&[unknown, (b, RefusalCode::Paused)]), Some(a));
        assert_eq!(initial_donor(&[(b, RefusalCode::Unavailable)]), None);
        assert_eq!(peer_requiring_transfer(&[unknown, (b, RefusalCode::Newcomer)]), Some(b));
        assert_eq!(peer_requiring_transfer(&[unknown]), None);
    }

    #[test]
    fn a_welcome_needs_the_expected_region_and_a_supported_protocol() {
        let welcome = |protocol| Welcome {
            replica: replica("b"),
            protocol,
            vector: VersionVector::new(),
            horizon: VersionVector::new(),
            dialer_position: StreamPosition::default(),
            knows_more_members: false,
        };
        let code = |protocol, expected| {
            let checked = supporting(1, 2).check(&welcome(protocol), region(expected));
            checked.map_err(|(code, _)| code)
        };
        assert_eq!(code(2, "b"), Ok(()));
        assert_eq!(code(3, "b"), Err(RefusalCode::Protocol));
        assert_eq!(code(1, "a"), Err(RefusalCode::UnknownRegion));
    }
}
