//! The leader decides membership changes on a copy of its catalog, for a [draft](Leader::draft).

use tombolo_causality::{Dot, RegionId};

use super::{Leader, WriteRefusal};
use crate::membership::MemberPlan;
use crate::{Body, Change, MemberCommand, Membership};

/// The result of a membership command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MemberDecision {
    /// This change performs the command and must be journaled.
    Change(Box<Change>),
    /// The command has no effect. The dot is the change that performed it, or `None` for a founding member.
    Unchanged(Option<Dot>),
}

impl Leader {
    /// Returns true unless this region has applied its own removal.
    pub fn is_member(&self) -> bool {
        let members = self.catalog().members();
        self.replica.is_agreed()
            || members.is_none_or(|members| members.contains(self.replica.region))
    }

    /// Returns true unless the removal of `sender` is applied. From then on all changes that it sends are
    /// refused, so its streams end with the changes that the remaining members already hold.
    pub fn accepts_from(&self, sender: RegionId) -> bool {
        let members = self.catalog().members();
        members.is_none_or(|members| members.contains(sender))
    }

    /// Decides a command on members; `founding` is the list that the cluster began with.
    pub fn decide_members(
        &mut self,
        now_ms: u64,
        founding: &Membership,
        command: MemberCommand,
    ) -> Result<MemberDecision, WriteRefusal> {
        if !self.is_member() {
            return Err(WriteRefusal::NotAMember);
        }
        let present = self.catalog().members().map_or(founding, |members| &**members);
        match present.plan(&command)? {
            MemberPlan::Unchanged(by) => Ok(MemberDecision::Unchanged(by)),
            MemberPlan::Change => {
                if let MemberCommand::Remove { region, .. } = command {
                    self.catalog().spaces().check_removal(region)?;
                }
                let present = present.clone();
                let written = self.allocate_dot(now_ms, None)?;
                let members = match command {
                    MemberCommand::Add { region, address } => {
                        present.with_newcomer(region, address, written.dot)
                    }
                    MemberCommand::Remove { .. } => present.after(command, written.dot),
                };
                self.applier.update_members(&members);
                let change = self.change(written, Body::Members(Box::new(members)));
                Ok(MemberDecision::Change(Box::new(change)))
            }
        }
    }
}
