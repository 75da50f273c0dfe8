//! A membership call adds or removes a member. A majority agrees on it, and it is confirmed once all members
//! hold it durably.
//!
//! Until then it is pending, and a repeated call waits for the same change.

use tombolo_replication::MemberCommand;
use tombolo_replication::leader::CatalogCommand;
use tombolo_replication::space::SpaceCommand;

use crate::cluster::catalog_order::{Agreed, CatalogOrder, ConfirmationScope, OrderError};
use crate::error::MemberError;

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
        let order = &self.catalog_order;
        if matches!(command, MemberCommand::Remove { region, .. } if region == order.links.own()) {
            order.check_membership()?;
            return Err(MemberError::SelfRemoval);
        }
        order.declare_loss(&command).await?;
        order.await_group().await?;
        order.removal_confirmed(&command).await?;
        if let MemberCommand::Remove { region, is_lost: true } = command
            && order.views.load().catalog().spaces().version > 0
        {
            order.agree_on_spaces(SpaceCommand::Lose(region)).await?;
        }
        let (dot, answer) = match order.agree(CatalogCommand::Members(command)).await? {
            Agreed::Done(dot) => (Some(dot), MemberAnswer::Changed),
            Agreed::Unchanged(by) => (by, MemberAnswer::Unchanged),
        };
        if let Some(dot) = dot {
            order.confirm(dot, ConfirmationScope::Everywhere).await?;
        }
        Ok(answer)
    }
}

impl From<OrderError> for MemberError {
    fn from(unready: OrderError) -> Self {
        match unready {
            OrderError::Unsettled(regions) => Self::Unsettled { regions },
            OrderError::RemovalPending(regions) => Self::RemovalPending { regions },
            OrderError::Elsewhere(region) => Self::SequencerUnreachable { region },
            OrderError::Undecided(regions) => Self::Undecided { regions },
            OrderError::Refused(error) => error.into(),
        }
    }
}
