//! A membership call adds or removes a member. A majority agrees on it, and it is confirmed once all members
//! hold it durably.
//!
//! Until then it is pending, and a repeated call waits for the same change.

mod removal;

use tombolo_replication::leader::CatalogCommand;
use tombolo_replication::space::SpaceCommand;
use tombolo_replication::{Loss, MemberCommand};
use tombolo_storage::with_causes;

use crate::cluster::catalog_order::{Agreed, CatalogOrder, ConfirmationScope, OrderError};
use crate::cluster::replicas::Replicas;
use crate::error::{ChangeWarning, MemberError};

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
    /// Executes a call and waits until all members confirm it. A removal may return a warning.
    pub(crate) async fn call(
        &self,
        command: MemberCommand,
        replicas: &Replicas,
    ) -> Result<(MemberAnswer, Option<ChangeWarning>), MemberError> {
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
        // Note the loss before the proposal, because the members may agree on the removal after a timeout or a crash.
        let noted = self.note_loss(&command).await;
        let is_removal = matches!(command, MemberCommand::Remove { .. });
        let agreed = if let MemberCommand::Remove { region, is_lost } = command {
            self.agree_on_removal(region, is_lost, replicas).await
        } else {
            let agreed = order.agree(CatalogCommand::Members(command)).await;
            agreed.map(|agreed| (agreed, None)).map_err(MemberError::from)
        };
        let may_have_removed = matches!(
            agreed,
            Ok((Agreed::Done(_), _))
                | Err(MemberError::SequencerUnreachable { .. } | MemberError::Undecided { .. })
        );
        if let Some(loss) = noted.filter(|_| !may_have_removed) {
            order.membership_status.losses.tracker().withdraw(loss);
        }
        let (agreed, warning) = agreed?;
        let (dot, answer) = match agreed {
            Agreed::Done(dot) => (Some(dot), MemberAnswer::Changed),
            Agreed::Unchanged(by) => (by, MemberAnswer::Unchanged),
        };
        match dot {
            Some(dot) if is_removal => {
                let remaining = self.confirm_removal(dot, replicas).await?;
                return Ok((answer, remaining.or(warning)));
            }
            Some(dot) => order.confirm(dot, ConfirmationScope::Everywhere).await?,
            None => {}
        }
        Ok((answer, None))
    }

    /// Notes a loss if `command` removes a member that may hold unshipped writes. It is recorded once that member is gone.
    ///
    /// The member list keeps neither the time nor the reason of a removal, so the region that proposes it records the
    /// loss. Returns the loss unless an earlier call has noted it.
    async fn note_loss(&self, command: &MemberCommand) -> Option<Loss> {
        let MemberCommand::Remove { region, is_lost } = *command else { return None };
        let order = &self.catalog_order;
        let members = order.membership.members();
        let is_away = order.links.get(&region).is_some_and(|link| !link.is_peer_running());
        let may_have_written = members.contains(region)
            && !members.is_joining(region)
            && !order.views.load().catalog().is_empty();
        if !may_have_written || !is_lost && !is_away {
            return None;
        }
        let losses = &order.membership_status.losses;
        let loss = losses.tracker().handle_removal(region, losses.now_ms())?;
        losses.added.notify_one();
        if let Err(error) = losses.store().await {
            // The removal must work on a full disk too, and the recorder tries again.
            tracing::warn!(error = with_causes(&error), "cannot note the loss of a removed region");
        }
        Some(loss)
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
