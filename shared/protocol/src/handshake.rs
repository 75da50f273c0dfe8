//! The handshake admits a peer and negotiates the protocol.
//!
//! The dialer offers a range of protocols. The listener picks the newest that both support, or refuses with a
//! reason. This allows rolling upgrades: two regions use the old protocol until both are upgraded. This
//! module does no I/O and ends with the handshake.

use tombolo_causality::RegionId;
use tombolo_replication::incarnation::Testimony;
use tombolo_replication::{Admission, Membership};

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
pub type NotAdmitted = (RefusalCode, String);

/// The facts against which a listener checks a hello.
#[derive(Clone, Copy, Debug)]
pub struct Door<'a> {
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
    pub const SPOKEN: Self = Self { min: 1, max: Self::WITH_AGREEMENT };

    /// The first protocol in which a shipper announces [its configured sequencer](crate::Frame::Orderer).
    pub const WITH_ORDERER: u8 = 2;

    /// The first protocol with [agreement](crate::Frame::Agreement).
    pub const WITH_AGREEMENT: u8 = 3;

    /// Refuses a region that cannot read agreed changes.
    pub fn require_agreement(region: RegionId, protocol: u8) -> Result<(), NotAdmitted> {
        if protocol >= Self::WITH_AGREEMENT {
            return Ok(());
        }
        let detail = format!(
            "{region} runs an earlier release, and this cluster agrees by majority: upgrade {region}"
        );
        Err((RefusalCode::Protocol, detail))
    }

    /// Checks the hello of an agreement connection. Returns the negotiated protocol.
    pub fn admit_voter(self, cluster: &str, hello: &Hello) -> Result<u8, NotAdmitted> {
        if hello.cluster != cluster {
            return Err((RefusalCode::WrongCluster, format!("this is cluster {cluster:?}")));
        }
        if hello.purpose != Purpose::Agree {
            let detail = "this is a witness: list it in cluster.witnesses".to_owned();
            return Err((RefusalCode::Unavailable, detail));
        }
        self.choose(hello)
    }

    fn choose(self, hello: &Hello) -> Result<u8, NotAdmitted> {
        let theirs = Self { min: hello.protocol_min, max: hello.protocol_max };
        self.common(theirs).ok_or_else(|| {
            (RefusalCode::Protocol, format!("protocol {self} is spoken here, {theirs} there"))
        })
    }

    /// Returns the newest protocol in both ranges.
    pub fn common(self, other: Self) -> Option<u8> {
        let newest = self.max.min(other.max);
        (newest >= self.min.max(other.min)).then_some(newest)
    }

    /// Checks that the listener is `expected` and chose a supported protocol.
    pub fn check(self, welcome: &Welcome, expected: RegionId) -> Result<(), NotAdmitted> {
        let Welcome { replica, protocol, .. } = welcome;
        if replica.region != expected {
            let detail = format!("{} answers where {expected} should", replica.region);
            return Err((RefusalCode::UnknownRegion, detail));
        }
        if !(self.min..=self.max).contains(protocol) {
            let detail = format!("{expected} chose protocol {protocol}; {self} is spoken here");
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

impl Door<'_> {
    /// Admits the sender of `hello`, unless a check fails or an operator has paused its `link`. Returns the
    /// link and the negotiated protocol.
    pub fn admit<L>(
        &self,
        hello: &Hello,
        link: Option<L>,
        is_paused: impl FnOnce(&L) -> bool,
    ) -> Result<(L, u8), NotAdmitted> {
        if hello.cluster != self.cluster {
            let detail = format!("this is cluster {:?}", self.cluster);
            return Err((RefusalCode::WrongCluster, detail));
        }
        if hello.replica.region != hello.region {
            let detail = "the replica is not of the region".to_owned();
            return Err((RefusalCode::Malformed, detail));
        }
        self.check_member(hello)?;
        // A member that was just added has no link yet, and will redial.
        let link = link.ok_or_else(|| self.unknown(hello.region))?;
        let protocol = self.protocols.choose(hello)?;
        if is_paused(&link) {
            return Err((RefusalCode::Paused, format!("{} has paused the link", self.region)));
        }
        Ok((link, protocol))
    }

    fn unknown(&self, region: RegionId) -> NotAdmitted {
        let detail = format!("{region} is not a member, as far as {} has heard", self.region);
        (RefusalCode::UnknownRegion, detail)
    }

    fn check_member(&self, hello: &Hello) -> Result<(), NotAdmitted> {
        let Hello { region, purpose, .. } = hello;
        match (self.members.admission(*region, &hello.vector), purpose) {
            (Admission::Unknown, _) => Err(self.unknown(*region)),
            (Admission::Removed, _) => {
                let detail = format!(
                    "{region} was removed; to take part again it begins in a new directory"
                );
                Err((RefusalCode::Removed, detail))
            }
            (Admission::Newcomer, Purpose::Identify) => {
                let detail = format!("{region} is to take first what the others show");
                Err((RefusalCode::Newcomer, detail))
            }
            (Admission::Newcomer, Purpose::Verify) => {
                let detail = format!("{region} has not yet taken what the others show");
                Err((RefusalCode::Unavailable, detail))
            }
            (Admission::Newcomer | Admission::Member, _) => Ok(()),
        }
    }
}

/// Converts a peer's refusal into evidence about the starting region.
pub fn testimony_of_refusal(code: RefusalCode) -> Testimony {
    match code {
        RefusalCode::Removed => Testimony::Removed,
        RefusalCode::Running => Testimony::Running,
        // Even being refused as a joining region proves nothing. The directory may be a stale copy of an
        // incarnation that went on to join and write.
        _ => Testimony::Silent,
    }
}

/// Picks the donor for a region that starts with an empty directory. Returns `None` if no peer refused it as
/// joining or unknown, which makes it a founding member.
///
/// Prefers a peer that knows of the region's addition, because that peer can transfer its state at once.
pub fn met_by(refusals: &[(RegionId, RefusalCode)]) -> Option<RegionId> {
    newcomer_to(refusals).or_else(|| refused_as(refusals, RefusalCode::UnknownRegion))
}

/// Returns a member that refused the starting region because it still needs a state transfer.
///
/// This can also happen with a used directory, if the disk lost all streams but kept some items.
pub fn newcomer_to(refusals: &[(RegionId, RefusalCode)]) -> Option<RegionId> {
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

    fn speaking(min: u8, max: u8) -> Protocols {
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
        let door = Door { cluster: "here", region: region("a"), protocols, members: &members };
        let admitted = door.admit(hello, link, |paused| *paused);
        admitted.map(|(_, protocol)| protocol).map_err(|(code, _)| code)
    }

    #[test]
    fn the_newest_protocol_that_both_speak_is_spoken() {
        assert_eq!(speaking(1, 1).common(speaking(1, 2)), Some(1));
        assert_eq!(speaking(1, 3).common(speaking(2, 4)), Some(3));
        assert_eq!(speaking(1, 1).common(speaking(2, 2)), None);
        assert_eq!(speaking(3, 4).common(speaking(1, 2)), None);
        let open = Some(false);
        assert_eq!(admit(&hello("b"), speaking(1, 1), open), Ok(1));
        assert_eq!(admit(&hello("b"), speaking(2, 9), open), Ok(2));
        assert_eq!(admit(&hello("b"), speaking(3, 9), open), Err(RefusalCode::Protocol));
    }

    #[test]
    fn who_is_not_let_in_is_told_why() {
        let spoken = speaking(1, 1);
        let refused = |hello: &Hello, link| admit(hello, spoken, link).unwrap_err();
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
        assert_eq!(admit(&hello("new"), spoken, Some(false)), Ok(1));
        let asks = |purpose| refused(&Hello { purpose, ..hello("new") }, Some(false));
        assert_eq!(asks(Purpose::Identify), RefusalCode::Newcomer);
        assert_eq!(asks(Purpose::Verify), RefusalCode::Unavailable);
    }

    #[test]
    fn who_is_refused_as_removed_has_been_told_so_and_no_other_refusal_tells_anything() {
        assert_eq!(testimony_of_refusal(RefusalCode::Removed), Testimony::Removed);
        assert_eq!(testimony_of_refusal(RefusalCode::Newcomer), Testimony::Silent);
        assert_eq!(testimony_of_refusal(RefusalCode::Running), Testimony::Running);
        assert_eq!(testimony_of_refusal(RefusalCode::UnknownRegion), Testimony::Silent);
    }

    #[test]
    fn a_newcomer_turns_to_who_has_heard_of_it() {
        let (a, b) = (region("a"), region("b"));
        let unknown = (a, RefusalCode::UnknownRegion);
        assert_eq!(met_by(&[unknown, (b, RefusalCode::Newcomer)]), Some(b));
        assert_eq!(met_by(&[unknown, (b, RefusalCode::Paused)]), Some(a));
        assert_eq!(met_by(&[(b, RefusalCode::Unavailable)]), None);
        assert_eq!(newcomer_to(&[unknown, (b, RefusalCode::Newcomer)]), Some(b));
        assert_eq!(newcomer_to(&[unknown]), None);
    }

    #[test]
    fn whoever_answers_must_be_who_was_dialled_and_speak_what_is_spoken() {
        let welcome = |protocol| Welcome {
            replica: replica("b"),
            protocol,
            vector: VersionVector::new(),
            cut: VersionVector::new(),
            yours: StreamPosition::default(),
            knows_others: false,
        };
        let code = |protocol, expected| {
            let checked = speaking(1, 2).check(&welcome(protocol), region(expected));
            checked.map_err(|(code, _)| code)
        };
        assert_eq!(code(2, "b"), Ok(()));
        assert_eq!(code(3, "b"), Err(RefusalCode::Protocol));
        assert_eq!(code(1, "a"), Err(RefusalCode::UnknownRegion));
    }
}
