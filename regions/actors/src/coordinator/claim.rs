//! A global claim creates an item once in the world, on a table without a home.
//!
//! The consensus leader decides it: it reads the item from a majority, writes it to a majority, and confirms
//! its term again. So the leader of any later term finds the claim. The term is part of the claim's stamp, so
//! a claim that a deposed leader could not confirm loses to the one that was granted.

use std::time::Duration;

use tokio::time::{Instant, sleep};
use tombolo_replication::leader::{Condition, ItemCommand};
use tombolo_replication::majority;
use tombolo_replication::read_router::Hop;

use super::forwarding::{ForwardOutcome, misdirected};
use super::write::leaderless;
use super::{ConfirmedWrite, Coordinator, Served};
use crate::Leadership;
use crate::error::{RequestError, TableError};
use crate::forwarding::ForwardRequest;
use crate::replicas::RETRY;

const NO_MAJORITY: &str = "no majority of the regions can be reached";

impl<F: Fn(Duration) -> ForwardRequest> Coordinator<'_, F> {
    pub(super) async fn claim(
        &mut self,
        command: ItemCommand,
    ) -> Result<Served<ConfirmedWrite>, RequestError> {
        if command.condition != Some(Condition::Absent) {
            return Err(RequestError::Unsupported(
                "`scope=global` needs `If-None-Match: *`; only a leader_follower table decides other conditions globally",
            ));
        }
        let deadline = Instant::now() + self.guarantees.timeout;
        let _permit = self.wait_permit()?;
        let catalog_order = &self.region.0.tables.catalog_order;
        catalog_order.upgraded().await.map_err(|error| match error {
            TableError::UpgradeNeeded { .. } => error.into(),
            _ => RequestError::ClaimUndecided(error.to_string()),
        })?;
        loop {
            let mut cause = NO_MAJORITY.to_owned();
            match catalog_order.leadership() {
                Some(leadership) if leadership.leader == self.region.name() => {
                    return self.grant(command, leadership, deadline).await.map(Served::Here);
                }
                _ if self.client.hop == Hop::Forwarded => {
                    return Ok(Served::Elsewhere(misdirected()));
                }
                Some(Leadership { leader, .. }) => {
                    if let ForwardOutcome::Answered(reply) =
                        self.forward(leader, self.guarantees.timeout).await?
                    {
                        return Ok(Served::Elsewhere(reply));
                    }
                    cause = format!(
                        "{leader} decides claims: {}",
                        self.region.0.replicas.cause(leader)
                    );
                }
                None => {}
            }
            if Instant::now() >= deadline {
                return Err(RequestError::ClaimUndecided(cause));
            }
            sleep(RETRY).await;
        }
    }

    async fn grant(
        &mut self,
        command: ItemCommand,
        leadership: Leadership,
        deadline: Instant,
    ) -> Result<ConfirmedWrite, RequestError> {
        let majority = majority(self.members());
        let w = majority.max(self.copies(&*self.table(command.item.table)?));
        let read = self.read_quorum(Some(command.item.clone()), majority, deadline).await;
        read.map_err(|error| RequestError::ClaimUndecided(error.to_string()))?;
        self.client.is_decided_globally = true;
        let is_idempotent = command.request.is_some();
        let command = ItemCommand { claim: leadership.term, ..command };
        let written =
            self.write_here(command, w, deadline - Instant::now()).await.map_err(leaderless)?;
        let confirmed =
            self.region.0.tables.catalog_order.read_index(deadline - Instant::now()).await;
        if confirmed.is_ok_and(|confirmed| confirmed == leadership) {
            return Ok(written);
        }
        let mut shortfall =
            self.region.0.replicas.shortfall(w, self.region.holders(&written.answer.dot));
        shortfall
            .causes
            .insert(leadership.leader, "no majority confirms that it still leads".to_owned());
        Err(RequestError::ConcernUnmet { shortfall, is_leaderless: true, is_idempotent })
    }
}
