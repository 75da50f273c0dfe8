//! A membership call adds or removes a member. A majority agrees on it, and it is confirmed once all members
//! hold it durably.
//!
//! Until then it is pending, and a repeated call waits for the same change.

use tombolo_causality::RegionId;
use tombolo_replication::leader::CatalogCommand;
use tombolo_replication::space::SpaceCommand;
use tombolo_replication::{LossCause, MemberCommand};
use tombolo_storage::with_causes;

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
        let lost = self.lost_by(&command);
        let (dot, answer) = match order.agree(CatalogCommand::Members(command)).await? {
            Agreed::Done(dot) => (Some(dot), MemberAnswer::Changed),
            Agreed::Unchanged(by) => (by, MemberAnswer::Unchanged),
        };
        if let Some(region) = lost {
            self.note_loss(region, answer).await;
        }
        if let Some(dot) = dot {
            order.confirm(dot, ConfirmationScope::Everywhere).await?;
        }
        Ok(answer)
    }

    /// Returns the region that `command` removes although it may hold unshipped writes.
    fn lost_by(&self, command: &MemberCommand) -> Option<RegionId> {
        let MemberCommand::Remove { region, is_lost } = *command else { return None };
        let order = &self.catalog_order;
        let is_away = order.links.get(&region).is_some_and(|link| !link.is_peer_running());
        let is_joining = order.membership.members().is_joining(region);
        ((is_lost || is_away) && !is_joining).then_some(region)
    }

    /// Has the loss of `region` recorded. A repeated call does so only if the first one has not got that far.
    async fn note_loss(&self, region: RegionId, answer: MemberAnswer) {
        let order = &self.catalog_order;
        let losses = &order.membership_status.losses;
        let known = losses.all(order.own, &order.views);
        let latest = known.as_slice().iter().rfind(|record| record.loss.region == region);
        let is_known = latest.is_some_and(|record| record.loss.cause == LossCause::Removed);
        if answer == MemberAnswer::Unchanged && is_known {
            return;
        }
        losses.add_removal(region);
        if let Err(error) = losses.store().await {
            // The removal is agreed, and the recorder tries again.
            tracing::warn!(error = with_causes(&error), "cannot note the loss of a removed region");
        }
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
