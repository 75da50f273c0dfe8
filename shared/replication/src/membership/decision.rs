//! A membership command is first planned and then applied to the list.

use tombolo_causality::{Dot, RegionId};

use super::{Member, MemberAddress, Membership, Removed};
use crate::leader::WriteRefusal;

/// An operator's request to change the membership.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MemberCommand {
    /// Add a region, or correct the address of one that is joining.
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
                Some(_) if self.is_joining(*region) => Ok(MemberPlan::Change),
                Some(_) => Err(WriteRefusal::MemberExists),
                None if self.members.len() >= Self::MEMBERS_MAX => {
                    Err(WriteRefusal::TooManyMembers)
                }
                None => Ok(MemberPlan::Change),
            },
            MemberCommand::Remove { region, .. } if self.contains(*region) => {
                if self.members().len() == 1 && !self.is_joining(*region) {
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

    /// The list after `command`, which is decided by the change `dot`. An added region counts at once.
    #[must_use]
    pub fn after(&self, command: MemberCommand, dot: Dot) -> Self {
        let mut after = self.clone();
        (after.epoch, after.revision) = (self.epoch + 1, 0);
        match command {
            MemberCommand::Add { region, address } => {
                after.removed.retain(|removed| removed.region != region);
                let member = Member { region, address, since: Some(dot) };
                after.members.insert(self.members().len(), member);
            }
            MemberCommand::Remove { region, .. } => {
                after.joining -= usize::from(self.is_joining(region));
                after.members.retain(|member| member.region != region);
                if after.removed.len() == Self::REMOVED_MAX {
                    after.removed.remove(0);
                }
                after.removed.push(Removed { region, by: dot });
            }
        }
        after
    }

    /// The list after the change `dot` has added `region` as joining, or has corrected its address.
    #[must_use]
    pub fn with_newcomer(&self, region: RegionId, address: MemberAddress, dot: Dot) -> Self {
        let mut after = self.clone();
        if let Some(member) = after.members.iter_mut().find(|member| member.region == region) {
            member.address = address;
            after.revision += 1;
        } else {
            after = self.after(MemberCommand::Add { region, address }, dot);
            after.members[self.members().len()..].rotate_left(1);
            after.joining += 1;
        }
        after
    }

    /// The list in which `region` counts, or `None` if it is not joining.
    pub fn with_caught_up(&self, region: RegionId) -> Option<Self> {
        let place = self.joining().iter().position(|member| member.region == region)?;
        let mut after = self.clone();
        after.members[self.members().len()..][..=place].rotate_right(1);
        after.joining -= 1;
        after.revision += 1;
        Some(after)
    }
}
