//! The membership is the agreed list of a cluster's regions.
//!
//! It is part of the catalog and replicates like table definitions. The first member is the sequencer. Each
//! change carries the whole new list. An addition or a removal raises the epoch by one, and any other change raises
//! the revision. Epoch 0 is the list from the settings.
//!
//! An added region is *joining* until it has caught up. It gets the log, but counts for no acknowledgement,
//! quorum, staleness bound or failover.
//!
//! A removed region can return only with a new directory. Its old one may hold stranded writes, or deleted
//! items whose tombstones the others have collected.

mod convergence;
mod decision;
mod link_changes;

use tombolo_causality::{Dot, RegionId, VersionVector};

pub use self::convergence::RemovalConvergence;
pub use self::decision::{MemberCommand, MemberPlan};
pub use self::link_changes::LinkChanges;

/// A member's unresolved `host:port`. Port 0 means unknown, and appears only in a region's settings for
/// itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MemberAddress(String);

/// The error for an invalid member address.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("a member address must be host:port, in at most {max} bytes", max = MemberAddress::ADDRESS_BYTES_MAX)]
pub struct MemberAddressError;

impl MemberAddress {
    /// The longest address, in bytes: a host name of 253, brackets, a colon and a port.
    pub const ADDRESS_BYTES_MAX: usize = 261;

    /// Validates the form and length of `text`.
    pub fn new(text: &str) -> Result<Self, MemberAddressError> {
        let is_valid = text.len() <= Self::ADDRESS_BYTES_MAX
            && text.bytes().all(|b| b.is_ascii_graphic())
            && text
                .rsplit_once(':')
                .is_some_and(|(host, port)| !host.is_empty() && port.parse::<u16>().is_ok());
        if is_valid { Ok(Self(text.to_owned())) } else { Err(MemberAddressError) }
    }

    /// The address.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

/// A region in the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Member {
    /// Its name.
    pub region: RegionId,
    /// The address that peers dial.
    pub address: MemberAddress,
    /// The change that added it, or `None` for a founding member.
    pub since: Option<Dot>,
}

/// A former member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Removed {
    /// Its name.
    pub region: RegionId,
    /// The change that removed it.
    pub by: Dot,
}

/// The current and recently removed members at one epoch.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Membership {
    epoch: u64,
    /// The changes to joining regions within this epoch.
    revision: u64,
    /// The members that count, then the joining ones.
    members: Vec<Member>,
    joining: usize,
    removed: Vec<Removed>,
}

/// The membership's decision about a connecting region.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Admission {
    /// The region is a member.
    Member,
    /// The region was added and has an empty directory. It needs a state transfer first, because the log also
    /// covers its earlier incarnations.
    Joining,
    /// The region is not a known member, but may become one.
    Unknown,
    /// The directory belongs to a removed incarnation and is never admitted again.
    Removed,
}

/// The error for a peer that runs on the directory of a removed incarnation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("{region} uses a data directory from before its removal from the cluster")]
pub struct RemovedIncarnation {
    /// The region.
    pub region: RegionId,
}

/// The error for an invalid membership list.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("invalid member list: {rule}")]
pub struct InvalidMembership {
    /// The violated rule.
    pub rule: &'static str,
}

impl Membership {
    /// The maximum number of members.
    pub const MEMBERS_MAX: usize = 64;

    /// The number of removed regions that are remembered. Earlier ones are refused as unknown.
    pub const REMOVED_MAX: usize = 64;

    /// The list that the cluster begins with.
    pub fn founding(members: impl IntoIterator<Item = (RegionId, MemberAddress)>) -> Self {
        let member = |(region, address)| Member { region, address, since: None };
        Self { members: members.into_iter().map(member).collect(), ..Self::default() }
    }

    /// Validates a decoded list.
    pub fn from_parts(
        epoch: u64,
        members: Vec<Member>,
        removed: Vec<Removed>,
    ) -> Result<Self, InvalidMembership> {
        let rule = |rule| Err(InvalidMembership { rule });
        if epoch == 0 {
            return rule("the epoch is 0");
        }
        if members.is_empty() || members.len() > Self::MEMBERS_MAX {
            return rule("no members, or too many");
        }
        if removed.len() > Self::REMOVED_MAX {
            return rule("too many removed regions");
        }
        let names = members.iter().map(|member| member.region);
        let mut names: Vec<_> = names.chain(removed.iter().map(|gone| gone.region)).collect();
        names.sort_unstable();
        if !names.is_sorted_by(|before, after| before < after) {
            return rule("a region appears twice");
        }
        Ok(Self { epoch, members, removed, ..Self::default() })
    }

    /// Validates the rest of a decoded list, whose last `joining` members have not caught up.
    pub fn with_joining(self, revision: u64, joining: usize) -> Result<Self, InvalidMembership> {
        if joining >= self.members.len() {
            return Err(InvalidMembership { rule: "every member is still joining" });
        }
        Ok(Self { revision, joining, ..self })
    }

    /// Returns the number of additions and removals so far.
    pub fn epoch(&self) -> u64 {
        self.epoch
    }

    /// Returns the epoch and the revision within it. Every change raises this pair.
    pub fn version(&self) -> (u64, u64) {
        (self.epoch, self.revision)
    }

    /// Returns the members that count, with the sequencer first.
    pub fn members(&self) -> &[Member] {
        &self.members[..self.members.len() - self.joining]
    }

    /// Returns the added regions that have not caught up yet.
    pub fn joining(&self) -> &[Member] {
        &self.members[self.members.len() - self.joining..]
    }

    /// Returns all regions that get the log: the members that count, then the joining ones.
    pub fn listed(&self) -> &[Member] {
        &self.members
    }

    /// Returns true if `region` was added and has not caught up yet.
    pub fn is_joining(&self, region: RegionId) -> bool {
        self.joining().iter().any(|member| member.region == region)
    }

    /// Returns the removed regions that have not returned, oldest first.
    pub fn removed(&self) -> &[Removed] {
        &self.removed
    }

    /// Returns the first member, which proposes the collection horizon.
    pub fn sequencer(&self) -> Option<RegionId> {
        self.members.first().map(|member| member.region)
    }

    /// The member of that name.
    pub fn member(&self, region: RegionId) -> Option<&Member> {
        self.members.iter().find(|member| member.region == region)
    }

    /// Returns true if `region` is listed, even as joining.
    pub fn contains(&self, region: RegionId) -> bool {
        self.member(region).is_some()
    }

    /// Classifies a connecting `region` that reports `vector`.
    pub fn admission(&self, region: RegionId, vector: &VersionVector) -> Admission {
        if let Some(member) = self.member(region) {
            return match member.since {
                None => Admission::Member,
                Some(since) if vector.contains(&since) => Admission::Member,
                Some(_) if vector.is_empty() => Admission::Joining,
                Some(_) => Admission::Removed,
            };
        }
        match self.removed.iter().find(|removed| removed.region == region) {
            // The region knows of its removal or has a new directory, so it waits to be added.
            Some(removed) if vector.is_empty() || vector.contains(&removed.by) => {
                Admission::Unknown
            }
            Some(_) => Admission::Removed,
            None => Admission::Unknown,
        }
    }

    /// Returns true if `vector` lacks the addition of a current member.
    pub fn has_additions_beyond(&self, vector: &VersionVector) -> bool {
        self.members.iter().filter_map(|member| member.since).any(|since| !vector.contains(&since))
    }

    /// Checks that a dialled `region` with `vector` does not run on a removed incarnation's directory.
    pub fn check_incarnation(
        &self,
        region: RegionId,
        vector: &VersionVector,
    ) -> Result<(), RemovedIncarnation> {
        match self.admission(region, vector) {
            Admission::Removed => Err(RemovedIncarnation { region }),
            Admission::Member | Admission::Joining | Admission::Unknown => Ok(()),
        }
    }
}

/// These rules say which members a membership call waits for, before and after its change.
///
/// An addition is agreed once all earlier members have it, and a removal once all remaining members have it.
/// A region is added again only after its removal is agreed. A member that missed the removal would mistake
/// the new directory for the old one after total data loss.
impl Membership {
    /// Returns the earlier removal, if any, of the region that `command` adds.
    pub fn removal_before(&self, command: &MemberCommand) -> Option<Dot> {
        let MemberCommand::Add { region, .. } = command else { return None };
        match self.plan(&MemberCommand::Remove { region: *region, is_lost: false }) {
            Ok(MemberPlan::Unchanged(by)) => by,
            Ok(MemberPlan::Change) | Err(_) => None,
        }
    }

    /// Returns the members not known to have the change `dot`, except one that this change added.
    pub fn lacking(&self, dot: &Dot, has: impl Fn(RegionId, &Dot) -> bool) -> Vec<RegionId> {
        let waited_for = self.members.iter().filter(|member| member.since != Some(*dot));
        waited_for.map(|member| member.region).filter(|region| !has(*region, dot)).collect()
    }
}

#[cfg(test)]
mod tests;
