//! `[cluster]` lists the regions and their addresses.
//!
//! Every region gets the same list, itself included, so their files need differ only in `[region]` and
//! `[listen]`. The order matters: the first region is the sequencer.

use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;

use tombolo_causality::RegionId;
use tombolo_replication::space::SpaceId;

use super::SettingsError;
use super::address::PeerAddress;
use super::field::{Field, written_as_text};
use super::layers::Layers;
use super::members;
use super::reference::{Allowed, Fact, Unit};
use super::section::{Section, SectionEntry, SectionValues};

/// The id that separates clusters on one network: 1 to 64 of `[a-z0-9-]`. That of a space adds `+` and its id.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct ClusterId(String);

/// A text that is not a cluster's id.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("a cluster id must have 1 to {max} characters of a-z, 0-9 and -", max = ClusterId::BYTES_MAX)]
pub struct ClusterIdError;

impl ClusterId {
    /// The longest id, in bytes.
    pub const BYTES_MAX: usize = 64;

    /// The id.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Returns the id without that of a space, as certificates have it.
    pub fn plain(&self) -> &str {
        self.0.split_once('+').map_or(&self.0, |(cluster, _)| cluster)
    }

    pub(super) fn of_space(&self, space: SpaceId) -> Self {
        Self(format!("{}+{space}", self.plain()))
    }
}

impl FromStr for ClusterId {
    type Err = ClusterIdError;

    fn from_str(id: &str) -> Result<Self, Self::Err> {
        let letters = |b: u8| b.is_ascii_lowercase() || b.is_ascii_digit() || b == b'-';
        if (1..=Self::BYTES_MAX).contains(&id.len()) && id.bytes().all(letters) {
            Ok(Self(id.to_owned()))
        } else {
            Err(ClusterIdError)
        }
    }
}

impl fmt::Display for ClusterId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

written_as_text!(ClusterId, SessionSecret);

/// The shared secret that prevents forged session tokens: 0 to 256 bytes.
#[derive(Clone, PartialEq, Eq, Default)]
pub struct SessionSecret(String);

/// A text that is too long for a secret.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("a secret must not exceed {max} bytes", max = SessionSecret::BYTES_MAX)]
pub struct SessionSecretError;

impl SessionSecret {
    /// The longest secret, in bytes.
    pub const BYTES_MAX: usize = 256;

    /// The secret.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl FromStr for SessionSecret {
    type Err = SessionSecretError;

    fn from_str(secret: &str) -> Result<Self, Self::Err> {
        if secret.len() > Self::BYTES_MAX {
            return Err(SessionSecretError);
        }
        Ok(Self(secret.to_owned()))
    }
}

impl fmt::Display for SessionSecret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

/// Keeps the secret out of logs.
impl fmt::Debug for SessionSecret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if self.0.is_empty() { "none" } else { "…" })
    }
}

/// One region of the cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemberSettings {
    /// Its name.
    pub name: RegionId,
    /// The address that its peers dial. A region ignores its own.
    pub replication: PeerAddress,
}

/// The cluster and its members.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClusterSettings {
    /// The id that separates clusters on one network.
    pub id: ClusterId,
    /// The secret that prevents forged session tokens.
    pub session_secret: SessionSecret,
    /// True if this region joins an existing cluster.
    pub joins: bool,
    /// The regions that vote and hold no data.
    pub witnesses: Vec<MemberSettings>,
    /// All regions that hold data. The first founds the agreement.
    pub regions: Vec<MemberSettings>,
}

const ID: Fact = Fact {
    key: "cluster.id",
    unit: Unit::None,
    allowed: Allowed::Form("1 to 64 characters of a-z, 0-9 and -"),
    meaning: "The name that separates this cluster from others. It must be the same in all regions.",
};
pub(super) const SESSION_SECRET: Fact = Fact {
    key: "cluster.session_secret",
    unit: Unit::None,
    allowed: Allowed::Form("a string of at most 256 bytes"),
    meaning: "The secret that signs session tokens. It must be the same in all regions. Without \
        it, anyone who knows the cluster's id can forge a token, which grants no access and can \
        only make a region wait. Changing it ends all sessions.",
};
const JOINS: Fact = Fact {
    key: "cluster.joins",
    unit: Unit::None,
    allowed: Allowed::Form("true or false"),
    meaning: "True if this region is added to an existing cluster. On an empty directory it then \
              waits until a member answers, instead of founding a cluster.",
};
const WITNESSES: Fact = Fact {
    key: "cluster.witnesses",
    unit: Unit::None,
    allowed: Allowed::Form("a string name=host:port,name=host:port with at most 4 regions"),
    meaning: "The regions that vote but hold no data. The list must be the same in all regions. A \
        process whose region.name is listed here runs as a witness.",
};
pub(super) const REGIONS: Fact = Fact {
    key: "cluster.regions",
    unit: Unit::None,
    allowed: Allowed::Form(
        "1 to 9 [[cluster.regions]] tables with name and replication, or a string \
         name=host:port,name=host:port",
    ),
    meaning: "The regions that found the cluster, including this one. A region that joins lists itself \
        and at least one member. If it is not set, this region runs alone.",
};

impl ClusterSettings {
    /// The most regions that the settings list. Further ones join the running cluster.
    pub const REGIONS_MAX: usize = 9;

    pub(super) fn single(name: RegionId, replication: PeerAddress) -> Self {
        Self { regions: vec![MemberSettings { name, replication }], ..Self::empty() }
    }

    fn empty() -> Self {
        let id = ClusterId("tombolo".to_owned());
        Self {
            id,
            session_secret: SessionSecret::default(),
            joins: false,
            witnesses: Vec::new(),
            regions: Vec::new(),
        }
    }

    /// Returns the sequencer: the first listed region.
    pub fn sequencer(&self) -> Option<RegionId> {
        self.regions.first().map(|member| member.name)
    }

    /// Returns all regions except `region`, in order.
    pub fn peers(&self, region: RegionId) -> impl Iterator<Item = &MemberSettings> {
        self.regions.iter().filter(move |member| member.name != region)
    }

    /// Checks that the list is a valid cluster for `region`.
    pub(super) fn check(&self, region: RegionId) -> Result<(), SettingsError> {
        let count = self.regions.len();
        if !(1..=Self::REGIONS_MAX).contains(&count) {
            return Err(SettingsError::RegionCount { count, max: Self::REGIONS_MAX });
        }
        let mut names = BTreeSet::new();
        let all = || self.regions.iter().chain(&self.witnesses);
        if let Some(twice) = all().find(|member| !names.insert(member.name)) {
            return Err(SettingsError::RegionTwice { name: twice.name.to_string() });
        }
        if !names.contains(&region) {
            return Err(SettingsError::SelfNotListed { name: region.to_string() });
        }
        if self.joins && count == 1 {
            return Err(SettingsError::NoPeerToJoin);
        }
        match all().find(|member| member.name != region && member.replication.port() == 0) {
            Some(peer) => Err(SettingsError::PeerWithoutPort { name: peer.name.to_string() }),
            None => Ok(()),
        }
    }

    /// Applies the values from the file and the environment.
    pub(super) fn overlay(&mut self, layers: &Layers) -> Result<(), SettingsError> {
        layers.set(&ID, &mut self.id)?;
        layers.set(&SESSION_SECRET, &mut self.session_secret)?;
        layers.set(&JOINS, &mut self.joins)?;
        layers.set(&WITNESSES, &mut self.witnesses)?;
        if let Some(raw) = layers.find(REGIONS.key) {
            self.regions = members::parse(&raw, &REGIONS)?;
        }
        Ok(())
    }

    /// Returns the section's defaults. The member list has none.
    pub(super) fn default_values() -> SectionValues {
        Self::empty().values()
    }
}

impl Section for ClusterSettings {
    const NAME: &'static str = "cluster";
    const ABOUT: &'static str =
        "The regions of the cluster. Each region lists them in the same order.";
    const FACTS: &'static [Fact] = &[ID, SESSION_SECRET, JOINS, WITNESSES, REGIONS];

    /// Returns the values. The per-member settings have none, since there may be several members.
    fn values(&self) -> SectionValues {
        let own = [
            (&ID, self.id.value(Unit::None)),
            (&SESSION_SECRET, self.session_secret.value(Unit::None)),
            (&JOINS, self.joins.value(Unit::None)),
            (&WITNESSES, self.witnesses.value(Unit::None)),
        ];
        let own = own.map(|(fact, value)| SectionEntry { fact, value: Some(value) });
        let of_member = members::FACTS.iter().map(|fact| SectionEntry { fact, value: None });
        SectionValues {
            name: Self::NAME,
            about: Self::ABOUT,
            entries: own.into_iter().chain(of_member).collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cluster(members: &[(&str, &str)]) -> ClusterSettings {
        let member = |(name, address): &(&str, &str)| MemberSettings {
            name: RegionId::new(name).unwrap(),
            replication: address.parse().unwrap(),
        };
        ClusterSettings {
            regions: members.iter().map(member).collect(),
            ..ClusterSettings::empty()
        }
    }

    fn us_east() -> RegionId {
        RegionId::new("us-east").unwrap()
    }

    #[test]
    fn the_first_region_is_the_sequencer_and_peers_keep_their_order() {
        let cluster = cluster(&[("eu-west", "b:1"), ("us-east", "a:1"), ("ap-south", "c:1")]);
        assert_eq!(cluster.check(us_east()).ok(), Some(()));
        assert_eq!(cluster.sequencer(), Some(RegionId::new("eu-west").unwrap()));
        let peers: Vec<_> = cluster.peers(us_east()).map(|peer| peer.name.to_string()).collect();
        assert_eq!(peers, ["eu-west", "ap-south"]);
    }

    #[test]
    fn a_joining_region_must_list_a_peer() {
        let joining =
            |members| ClusterSettings { joins: true, ..cluster(members) }.check(us_east());
        assert!(matches!(joining(&[("us-east", "a:1")]), Err(SettingsError::NoPeerToJoin)));
        assert!(joining(&[("us-east", "a:1"), ("eu-west", "b:1")]).is_ok());
    }

    #[test]
    fn a_list_without_this_region_or_with_one_twice_is_refused() {
        let error = cluster(&[("eu-west", "b:1")]).check(us_east()).unwrap_err();
        assert!(matches!(error, SettingsError::SelfNotListed { name } if name == "us-east"));
        let twice = [("us-east", "a:1"), ("eu-west", "b:1"), ("eu-west", "c:1")];
        let error = cluster(&twice).check(us_east()).unwrap_err();
        assert!(matches!(error, SettingsError::RegionTwice { name } if name == "eu-west"));
    }

    #[test]
    fn one_to_nine_regions_make_a_cluster() {
        let names = ["us-east", "b", "c", "d", "e", "f", "g", "h", "i", "j"];
        let members = names.map(|name| (name, "host:1"));
        assert_eq!(cluster(&members[..1]).check(us_east()).ok(), Some(()));
        assert_eq!(cluster(&members[..9]).check(us_east()).ok(), Some(()));
        for refused in [0, 10] {
            let error = cluster(&members[..refused]).check(us_east()).unwrap_err();
            assert!(matches!(error, SettingsError::RegionCount { count, .. } if count == refused));
        }
    }

    #[test]
    fn only_this_region_may_leave_its_port_open() {
        let own = cluster(&[("us-east", "a:0"), ("eu-west", "b:1")]);
        assert_eq!(own.check(us_east()).ok(), Some(()));
        let error = own.check(RegionId::new("eu-west").unwrap()).unwrap_err();
        assert!(matches!(error, SettingsError::PeerWithoutPort { name } if name == "us-east"));
    }

    #[test]
    fn ids_outside_the_alphabet_are_refused() {
        let long = "a".repeat(65);
        for id in ["", "Tombolo", "a_b", "a b", &long] {
            assert_eq!(id.parse::<ClusterId>(), Err(ClusterIdError), "{id:?}");
        }
        assert_eq!("0-a".parse::<ClusterId>().unwrap().as_str(), "0-a");
    }
}
