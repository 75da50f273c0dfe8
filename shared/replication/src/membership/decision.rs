//! A membership command is first planned and then applied to the list.

use tombolo_causality::{Dot, RegionId};

use super::{Member, MemberAddress, Membership, Removed};
use crate::leader::WriteRefusal;

/// An operator's request to change the membership.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MemberCommand {
    /// Add a region.
    Add {
        /// Its name.
        region: RegionId,
        /// The address that peers dial.
        address: MemberAddress,
    },
    /// Remove a region.
    Remove {
        /// Its name.
        region: RegionId,
        /// True if the region and its disk are lost, so that nothing waits for changes that only it may hold.
        is_lost: bool,
    },
}

/// The effect that a command would have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MemberPlan {
    /// The command has no effect. The dot is the change that performed it, or `None` for a founding member.
    Unchanged(Option<Dot>),
    /// The command changes the list.
    Change,
}

impl Membership {
    /// Validates `command` and returns its effect.
    pub fn plan(&self, command: &MemberCommand) -> Result<MemberPlan, WriteRefusal> {
        match command {
            MemberCommand::Add { region, address } => match self.member(*region) {
                Some(member) if member.address == *address => {
                    Ok(MemberPlan::Unchanged(member.since))
                }
                Some(_) => Err(WriteRefusal::MemberExists),
                None if self.members.len() >= Self::MEMBERS_MAX => {
                    Err(WriteRefusal::TooManyMembers)
                }
                None => Ok(MemberPlan::Change),
            },
            MemberCommand::Remove { region, .. } if self.contains(*region) => {
                if self.members.len() == 1 {
                    return Err(WriteRefusal::LastMember);
                }
                Ok(MemberPlan::Change)
            }
            MemberCommand::Remove { region, .. } => {
                let removed = self.removed.iter().find(|removed| removed.region == *region);
                removed
                    .map(|removed| MemberPlan::Unchanged(Some(removed.by)))
                    .ok_or(WriteRefusal::NoSuchMember)
            }
        }
    }

    /// The list after `command`, which is decided by the change `dot`.
    #[must_use]
    pub fn after(&self, command: MemberCommand, dot: Dot) -> Self {
        let mut after = self.clone();
        after.epoch += 1;
        match command {
            MemberCommand::Add { region, address } => {
                after.removed.retain(|removed| removed.region != region);
                after.members.push(Member { region, address, since: Some(dot) });
            }
            MemberCommand::Remove { region, .. } => {
                after.members.retain(|member| member.region != region);
                if after.removed.len() == Self::REMOVED_MAX {
                    after.removed.remove(0);
                }
                after.removed.push(Removed { region, by: dot });
            }
        }
        after
    }
}
