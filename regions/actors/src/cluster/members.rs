//! A membership call adds or removes a member. A majority agrees on it, and it is confirmed once all members
//! hold it durably.
//!
//! Until then it is pending, and a repeated call waits for the same change.

use tokio::sync::oneshot;
use tokio::time::timeout;
use tombolo_causality::RegionId;
use tombolo_protocol::{MemberAction, MemberReply, calls};
use tombolo_replication::leader::CatalogCommand;
use tombolo_replication::space::SpaceCommand;
use tombolo_replication::{MemberCommand, Prerequisite};

use crate::cluster::catalog_order::{
    Agreed, CallOrigin, CatalogOrder, ConfirmationScope, OrderError, SequencerLocation,
};
use crate::error::{MemberError, SubmitError};
use crate::leader::{DecideMembers, MembersDecision};
use crate::peers::links::CatalogCall;

/// The effect of a membership call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MemberAnswer {
    /// The call changed the list.
    Changed,
    /// The list was already as requested.
    Unchanged,
}

#[derive(Clone, Debug)]
pub(crate) struct MemberCalls {
    pub(crate) catalog_order: CatalogOrder,
}

impl MemberCalls {
    /// Executes a call and waits until all members confirm it.
    pub(crate) async fn call(&self, command: MemberCommand) -> Result<MemberAnswer, MemberError> {
        if removed_region(&command) == Some(self.catalog_order.links.own()) {
            self.catalog_order.sequencer()?;
            return Err(MemberError::SelfRemoval);
        }
        self.catalog_order.declare_loss(&command).await?;
        let decision = if self.catalog_order.is_by_majority().await {
            self.agree(command).await?
        } else {
            match self.catalog_order.sequencer()? {
                SequencerLocation::Here => self.decide_here(command, CallOrigin::Here).await?,
                SequencerLocation::There(sequencer) => self.forward(sequencer, &command).await?,
            }
        };
        let (dot, answer) = match decision {
            MembersDecision::Done(dot) => (Some(dot), MemberAnswer::Changed),
            MembersDecision::Unchanged(dot) => (dot, MemberAnswer::Unchanged),
        };
        if let Some(dot) = dot {
            self.catalog_order.confirm(dot, ConfirmationScope::Everywhere).await?;
        }
        Ok(answer)
    }

    /// Decides a call that a peer has forwarded.
    pub(crate) async fn decide_for_peer(&self, action: MemberAction) -> MemberReply {
        let refused = |code: &str| MemberReply::Refused { code: code.to_owned() };
        let Some(command) = action.into_command() else { return refused(calls::MALFORMED) };
        if let Err(error) = self.catalog_order.declare_loss(&command).await {
            return refused(error.code_for_peer());
        }
        match self.decide_here(command, CallOrigin::Peer).await {
            Ok(MembersDecision::Done(dot)) => MemberReply::Done { dot },
            Ok(MembersDecision::Unchanged(dot)) => MemberReply::Unchanged { dot },
            Err(MemberError::RemovalPending { .. } | MemberError::Unsettled { .. }) => {
                refused(calls::MEMBERSHIP_PENDING)
            }
            Err(MemberError::Submit(error)) => refused(error.code_for_peer()),
            Err(_) => refused(calls::UNAVAILABLE),
        }
    }

    async fn agree(&self, command: MemberCommand) -> Result<MembersDecision, MemberError> {
        self.catalog_order.removal_confirmed(&command).await?;
        if let MemberCommand::Remove { region, is_lost: true } = command
            && self.catalog_order.views.load().catalog().spaces().version > 0
        {
            self.catalog_order.agree_on_spaces(SpaceCommand::Lose(region)).await?;
        }
        Ok(match self.catalog_order.agree(CatalogCommand::Members(command)).await? {
            Agreed::Done(dot) => MembersDecision::Done(dot),
            Agreed::Unchanged(by) => MembersDecision::Unchanged(by),
        })
    }

    async fn decide_here(
        &self,
        command: MemberCommand,
        caller: CallOrigin,
    ) -> Result<MembersDecision, MemberError> {
        let Some(_guard) = self.catalog_order.lock_sequencer(Some(&command), caller).await? else {
            return self.agree(command).await;
        };
        let (reply, answer) = oneshot::channel();
        let sent = self.catalog_order.leader.send(DecideMembers { command, reply }).await;
        sent.map_err(|_| SubmitError::Stopping)?;
        Ok(answer.await.unwrap_or(Err(SubmitError::Stopping))?)
    }

    async fn forward(
        &self,
        sequencer: RegionId,
        command: &MemberCommand,
    ) -> Result<MembersDecision, MemberError> {
        let unreachable = MemberError::SequencerUnreachable { region: sequencer };
        let payload = MemberAction::from(command);
        let (reply, answer) = oneshot::channel();
        if !self.catalog_order.forward(sequencer, CatalogCall::Member { payload, reply }).await {
            return Err(unreachable);
        }
        match timeout(self.catalog_order.wait, answer).await {
            Ok(Ok(MemberReply::Done { dot })) => Ok(MembersDecision::Done(dot)),
            Ok(Ok(MemberReply::Unchanged { dot })) => Ok(MembersDecision::Unchanged(dot)),
            Ok(Ok(MemberReply::Refused { code })) if code == calls::MEMBERSHIP_PENDING => {
                let regions = self.lacking_removal(command);
                Err(if regions.is_empty() {
                    MemberError::SequencerUnsettled { region: sequencer }
                } else {
                    MemberError::RemovalPending { regions }
                })
            }
            Ok(Ok(MemberReply::Refused { code })) => {
                Err(SubmitError::from_peer_code(sequencer, &code).map_or(unreachable, Into::into))
            }
            Ok(Err(_)) | Err(_) => Err(unreachable),
        }
    }

    /// Returns the members not known to hold the removal that precedes `command`.
    fn lacking_removal(&self, command: &MemberCommand) -> Vec<RegionId> {
        let removal = self.catalog_order.membership.members().removal_before(command);
        removal.map_or_else(Vec::new, |removal| {
            self.catalog_order.missing(&removal, ConfirmationScope::Everywhere)
        })
    }
}

impl From<OrderError> for MemberError {
    fn from(unready: OrderError) -> Self {
        match unready {
            OrderError::Blocked(Prerequisite::CatalogConfirmed(regions)) => {
                Self::Unsettled { regions }
            }
            OrderError::Blocked(Prerequisite::RemovalAgreed(regions)) => {
                Self::RemovalPending { regions }
            }
            OrderError::Elsewhere(region) => Self::SequencerUnreachable { region },
            OrderError::Undecided(regions) => Self::Undecided { regions },
            OrderError::Refused(error) => error.into(),
        }
    }
}

fn removed_region(command: &MemberCommand) -> Option<RegionId> {
    match command {
        MemberCommand::Remove { region, .. } => Some(*region),
        MemberCommand::Add { .. } => None,
    }
}
