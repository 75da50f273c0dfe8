//! The handshake negotiates the protocol.
//!
//! The dialer offers a range of protocols. The listener picks the newest that both support, or refuses with a
//! reason. This allows rolling upgrades: two regions use the old protocol until both are upgraded.
//!
//! A release runs in one cluster with the two before it. Both ends refuse an older peer, and name its release.
//! A refused peer still counts as running: no promotion leaves it out, and `--lost` does not declare it lost.
//!
//! This module does no I/O, and leaves it to [`AdmissionPolicy`](crate::AdmissionPolicy) who may connect.

use tombolo_causality::RegionId;
use tombolo_replication::Gate;
use tombolo_replication::incarnation::PeerEvidence;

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

/// The error for a peer whose release is too old to run in one cluster with this one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "{region} runs release {theirs}, but {ours} links only with {oldest} and later; upgrade the cluster \
     through {oldest}, or stop all regions and upgrade them at once",
    theirs = release(*.protocol),
    ours = release(Protocols::SUPPORTED.max),
    oldest = release(Protocols::SUPPORTED.min)
)]
pub struct ReleaseTooOld {
    /// The peer.
    pub region: RegionId,
    /// Its newest protocol.
    pub protocol: u8,
}

/// Returns the release whose newest protocol is `protocol`. Each release has raised that by one.
fn release(protocol: u8) -> String {
    format!("0.{}.0", protocol.saturating_sub(1))
}

impl Protocols {
    /// The protocols of this release: its own, and those of the two releases before it.
    pub const SUPPORTED: Self = Self { min: Gate::OLDEST, max: Gate::NEWEST };

    /// The protocols that a hello offers. A listener that is too old then names its protocol in a welcome, and the
    /// dialer refuses that. The listener's own refusal would not tell its release.
    pub const OFFERED: Self = Self { min: 1, ..Self::SUPPORTED };

    /// The first protocol in which a replication connection begins with [padding](crate::Frame::Padding).
    pub const WITH_PADDING: u8 = 7;

    /// Refuses a region that cannot read what `gate` lets into the log.
    pub fn require(region: RegionId, protocol: u8, gate: Gate) -> Result<(), HandshakeRefusal> {
        let needed = gate.protocol();
        if protocol >= needed {
            return Ok(());
        }
        let detail = format!(
            "{region} supports protocol {protocol}, but this cluster needs protocol {needed}; upgrade \
             {region}"
        );
        Err((RefusalCode::Protocol, detail))
    }

    /// Applies [`Self::require`] to the sender of `hello`, unless it only asks whether it may erase its copy of a
    /// space. The space may have recorded a later protocol because that region left.
    pub fn require_dialer(hello: &Hello, protocol: u8, gate: Gate) -> Result<(), HandshakeRefusal> {
        if hello.purpose == Purpose::Erase {
            return Ok(());
        }
        Self::require(hello.region, protocol, gate)
    }

    /// Refuses a region whose newest `protocol` precedes this range.
    pub fn check_release(self, region: RegionId, protocol: u8) -> Result<(), ReleaseTooOld> {
        if protocol < self.min { Err(ReleaseTooOld { region, protocol }) } else { Ok(()) }
    }

    pub(crate) fn negotiate(self, hello: &Hello) -> Result<u8, HandshakeRefusal> {
        self.check_release(hello.region, hello.protocol_max)
            .map_err(|too_old| (RefusalCode::Protocol, too_old.to_string()))?;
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

    /// Checks that the region `found` at an address is the one that was dialled.
    pub fn check_region(found: RegionId, expected: RegionId) -> Result<(), HandshakeRefusal> {
        if found == expected {
            return Ok(());
        }
        let detail = format!("expected region {expected} at this address, but found {found}");
        Err((RefusalCode::UnknownRegion, detail))
    }

    /// Checks that the listener is `expected` and chose a protocol of this range.
    pub fn check(self, welcome: &Welcome, expected: RegionId) -> Result<(), HandshakeRefusal> {
        let Welcome { replica, protocol, .. } = welcome;
        Self::check_region(replica.region, expected)?;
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
    use tombolo_causality::{Incarnation, ReplicaId, VersionVector};
    use tombolo_replication::{Catalog, StreamPosition};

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

    #[test]
    fn the_newest_common_protocol_is_chosen() {
        assert_eq!(supporting(1, 1).common(supporting(1, 2)), Some(1));
        assert_eq!(supporting(1, 3).common(supporting(2, 4)), Some(3));
        assert_eq!(supporting(1, 1).common(supporting(2, 2)), None);
        assert_eq!(supporting(3, 4).common(supporting(1, 2)), None);
    }

    fn hello(protocol_max: u8, purpose: Purpose) -> Hello {
        Hello {
            cluster: "tombolo".to_owned(),
            region: region("b"),
            replica: replica("b"),
            protocol_min: 1,
            protocol_max,
            vector: VersionVector::new(),
            purpose,
        }
    }

    #[test]
    fn a_release_links_with_the_two_before_it_and_names_an_older_one() {
        let negotiate = |newest| Protocols::SUPPORTED.negotiate(&hello(newest, Purpose::Replicate));
        assert_eq!([5, 6, 7, 8].map(negotiate), [5, 6, 7, 7].map(Ok));
        for (protocol, release) in [(2, "0.1.0"), (3, "0.2.0"), (4, "0.3.0")] {
            let detail = format!(
                "b runs release {release}, but 0.6.0 links only with 0.4.0 and later; upgrade the cluster \
                 through 0.4.0, or stop all regions and upgrade them at once"
            );
            assert_eq!(negotiate(protocol), Err((RefusalCode::Protocol, detail)));
        }
    }

    #[test]
    fn the_newest_protocol_names_this_release() {
        let version = [env!("CARGO_PKG_VERSION_MAJOR"), env!("CARGO_PKG_VERSION_MINOR"), "0"];
        assert_eq!(release(Gate::NEWEST), version.join("."));
    }

    #[test]
    fn a_region_must_read_what_the_gate_allows() {
        let mut catalog = Catalog::default();
        catalog.upgrade(6);
        let require = |protocol| Protocols::require(region("b"), protocol, catalog.gate());
        assert_eq!(require(6), Ok(()));
        let (code, detail) = require(5).unwrap_err();
        assert!(code == RefusalCode::Protocol && detail.ends_with("upgrade b"), "{detail}");
    }

    #[test]
    fn a_region_of_an_earlier_release_may_still_ask_to_erase_its_copy() {
        let mut catalog = Catalog::default();
        catalog.upgrade(6);
        let refusal = |purpose| {
            let hello = hello(5, purpose);
            Protocols::require_dialer(&hello, 5, catalog.gate()).err().map(|(code, _)| code)
        };
        assert_eq!(refusal(Purpose::Erase), None);
        assert_eq!(refusal(Purpose::Agree), Some(RefusalCode::Protocol));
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
