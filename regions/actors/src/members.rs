//! A membership call adds or removes a member. A majority agrees on it, and it is confirmed once all members
//! hold it durably.
//!
//! Until then it is pending, and a repeated call waits for the same change.

use tokio::sync::oneshot;
use tokio::time::timeout;
use tombolo_causality::RegionId;
use tombolo_protocol::{MemberAction, MemberReply, calls};
use tombolo_replication::leader::CatalogCommand;
use tombolo_replication::{Before, MemberCommand};

use crate::error::{MemberError, SubmitError};
use crate::leader::{DecideMembers, MembersDecision};
use crate::links::Question;
use crate::ordering::{Agreed, Caller, Orderer, Ordering, Reach, Unready};

/// The effect of a membership call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MemberAnswer {
    /// The call changed the list.
    Changed,
    /// The list was already as requested.
    AsItWas,
}

/// The handle that executes membership calls. Cloning shares it.
#[derive(Clone, Debug)]
pub(crate) struct Members {
    pub(crate) ordering: Ordering,
}

impl Members {
    /// Executes a call and waits until all members confirm it.
    pub(crate) async fn call(&self, command: MemberCommand) -> Result<MemberAnswer, MemberError> {
        if gone(&command) == Some(self.ordering.links.own()) {
            self.ordering.orderer()?;
            return Err(MemberError::AskedToLeave);
        }
        self.ordering.heeds_loss(&command).await?;
        let decision = if self.ordering.is_by_majority().await {
            self.agree(command).await?
        } else {
            match self.ordering.orderer()? {
                Orderer::Here => self.decide_here(command, Caller::Here).await?,
                Orderer::There(orderer) => self.ask(orderer, &command).await?,
            }
        };
        let (dot, answer) = match decision {
            MembersDecision::Done(dot) => (Some(dot), MemberAnswer::Changed),
            MembersDecision::AsIs(dot) => (dot, MemberAnswer::AsItWas),
        };
        if let Some(dot) = dot {
            self.ordering.confirm(dot, Reach::Everywhere).await?;
        }
        Ok(answer)
    }

    /// Decides a call that a peer has forwarded.
    pub(crate) async fn decide_for_peer(&self, asked: MemberAction) -> MemberReply {
        let refused = |code: &str| MemberReply::Refused { code: code.to_owned() };
        let Some(command) = asked.into_command() else { return refused(calls::MALFORMED) };
        if let Err(error) = self.ordering.heeds_loss(&command).await {
            return refused(error.code_for_peer());
        }
        match self.decide_here(command, Caller::Peer).await {
            Ok(MembersDecision::Done(dot)) => MemberReply::Done { dot },
            Ok(MembersDecision::AsIs(dot)) => MemberReply::AsIs { dot },
            Err(MemberError::RemovalPending { .. } | MemberError::Unsettled { .. }) => {
                refused(calls::MEMBERSHIP_PENDING)
            }
            Err(MemberError::Submit(error)) => refused(error.code_for_peer()),
            Err(_) => refused(calls::UNAVAILABLE),
        }
    }

    async fn agree(&self, command: MemberCommand) -> Result<MembersDecision, MemberError> {
        self.ordering.removal_confirmed(&command).await?;
        Ok(match self.ordering.agree(CatalogCommand::Members(command)).await? {
            Agreed::Done(dot) => MembersDecision::Done(dot),
            Agreed::AsIs(by) => MembersDecision::AsIs(by),
        })
    }

    async fn decide_here(
        &self,
        command: MemberCommand,
        caller: Caller,
    ) -> Result<MembersDecision, MemberError> {
        let Some(_sequencing) = self.ordering.sequence(Some(&command), caller).await? else {
            return self.agree(command).await;
        };
        let (reply, answer) = oneshot::channel();
        let sent = self.ordering.leader.send(DecideMembers { command, reply }).await;
        sent.map_err(|_| SubmitError::Stopping)?;
        Ok(answer.await.unwrap_or(Err(SubmitError::Stopping))?)
    }

    async fn ask(
        &self,
        orderer: RegionId,
        command: &MemberCommand,
    ) -> Result<MembersDecision, MemberError> {
        let unreachable = MemberError::OrdererUnreachable { region: orderer };
        let what = MemberAction::from(command);
        let (reply, answer) = oneshot::channel();
        if !self.ordering.ask(orderer, Question::Member { what, reply }).await {
            return Err(unreachable);
        }
        match timeout(self.ordering.wait, answer).await {
            Ok(Ok(MemberReply::Done { dot })) => Ok(MembersDecision::Done(dot)),
            Ok(Ok(MemberReply::AsIs { dot })) => Ok(MembersDecision::AsIs(dot)),
            Ok(Ok(MemberReply::Refused { code })) if code == calls::MEMBERSHIP_PENDING => {
                let regions = self.not_known_to_have_removal(command);
                Err(if regions.is_empty() {
                    MemberError::UnsettledThere { region: orderer }
                } else {
                    MemberError::RemovalPending { regions }
                })
            }
            Ok(Ok(MemberReply::Refused { code })) => {
                Err(SubmitError::told_by(orderer, &code).map_or(unreachable, Into::into))
            }
            Ok(Err(_)) | Err(_) => Err(unreachable),
        }
    }

    /// Returns the members not known to hold the removal that precedes `command`.
    fn not_known_to_have_removal(&self, command: &MemberCommand) -> Vec<RegionId> {
        let removal = self.ordering.roster.members().removal_before(command);
        removal.map_or_else(Vec::new, |removal| self.ordering.missing(&removal, Reach::Everywhere))
    }
}

impl From<Unready> for MemberError {
    fn from(unready: Unready) -> Self {
        match unready {
            Unready::Before(Before::Settled(regions)) => Self::Unsettled { regions },
            Unready::Before(Before::RemovalAgreed(regions)) => Self::RemovalPending { regions },
            Unready::Elsewhere(region) => Self::OrdererUnreachable { region },
            Unready::Undecided(regions) => Self::Undecided { regions },
            Unready::Refused(error) => error.into(),
        }
    }
}

/// Returns the region that `command` removes, if any.
fn gone(command: &MemberCommand) -> Option<RegionId> {
    match command {
        MemberCommand::Remove { region, .. } => Some(*region),
        MemberCommand::Add { .. } => None,
    }
}
