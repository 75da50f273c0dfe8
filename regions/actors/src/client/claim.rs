//! A global claim creates an item once in the world, on a table without a home.
//!
//! The consensus leader decides it: it reads the item from a majority, writes it to a majority, and confirms
//! its term again. So the leader of any later term finds the claim. The term is part of the claim's stamp.
//! A leader that finds a claim of an earlier term rewrites it in its own before it answers, so every claim
//! that it did not find loses.

use tokio::time::{Instant, sleep};
use tombolo_agreement::Leadership;
use tombolo_datatypes::ItemState;
use tombolo_replication::Change;
use tombolo_replication::idempotency::LedgerRecord;
use tombolo_replication::leader::{Condition, WriteCommand, WriteRefusal};
use tombolo_replication::read_router::Hop;
use tombolo_replication::{ItemKey, majority};

use super::call::{Call, ConfirmedWrite, Routing};
use super::data_types::ClaimSteps;
use super::forwarding::{ForwardOutcome, misdirected};
use crate::cluster::replicas::RETRY;
use crate::error::{RequestError, SubmitError, TableError};
use crate::host::reads::read_item;

pub(super) const ONLY_SINGLE: &str =
    "without a leader_follower table, `scope=global` supports only a single write";
const ONLY_CREATION: &str =
    "without a leader_follower table, `scope=global` supports only `If-None-Match: *`";
const NO_MAJORITY: &str = "a majority of the regions is unreachable";

impl Call<'_> {
    pub(super) async fn claim(
        &mut self,
        command: WriteCommand,
    ) -> Result<Routing<ConfirmedWrite>, RequestError> {
        let claimed = command.only_item().ok_or(RequestError::Unsupported(ONLY_SINGLE))?;
        if claimed.condition != Some(Condition::Absent) {
            return Err(RequestError::Unsupported(ONLY_CREATION));
        }
        let item = claimed.item.clone();
        let deadline = Instant::now() + self.guarantees.timeout;
        let _permit = self.wait_permit()?;
        let catalog_order = &self.region.0.tables.catalog_order;
        catalog_order.require(Change::EPOCH_PROTOCOL_MIN).await.map_err(|error| match error {
            TableError::UpgradeNeeded { .. } => error.into(),
            _ => RequestError::ClaimUndecided(error.to_string()),
        })?;
        loop {
            let mut cause = NO_MAJORITY.to_owned();
            match catalog_order.leadership() {
                Some(leadership) if leadership.leader == self.region.name() => {
                    return match self.grant(item, command, leadership, deadline).await {
                        Err(RequestError::Submit(SubmitError::NotHome(_))) => Ok(Routing::Rerouted),
                        granted => granted.map(Routing::Here),
                    };
                }
                _ if self.client.hop == Hop::Forwarded => {
                    return Ok(Routing::Elsewhere(misdirected(self.region.name())));
                }
                Some(Leadership { leader, .. }) => {
                    if let ForwardOutcome::Answered(reply) =
                        self.forward(leader, self.guarantees.timeout).await?
                    {
                        return Ok(Routing::Elsewhere(reply));
                    }
                    cause = format!(
                        "Raft leader {leader} is unavailable: {}",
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
        item: ItemKey,
        command: WriteCommand,
        leadership: Leadership,
        deadline: Instant,
    ) -> Result<ConfirmedWrite, RequestError> {
        let majority = majority(self.members());
        let w = majority.max(self.copies(&*self.table(item.table)?));
        let read = self.read_quorum(Some(item.clone()), majority, deadline).await;
        read.map_err(|error| RequestError::ClaimUndecided(error.to_string()))?;
        self.client.is_decided_globally = true;
        let steps = ClaimSteps::begin(self.region, &item);
        let is_idempotent = command.request.is_some();
        let found = read_item(&self.region.view(), &item).await?;
        let submitted = self.submit(WriteCommand { claim: leadership.term, ..command }).await;
        let view = self.region.view();
        let state = view.get(&item)?;
        let is_open = state.as_deref().is_some_and(|it| view.catalog().open_claim(it).is_some());
        let mut changes = state.as_deref().map(|it| it.context().clone()).unwrap_or_default();
        let answer = match submitted {
            Ok(answer) => answer,
            // The claim that refuses this one must stand for good.
            Err(RequestError::Submit(SubmitError::Refused(WriteRefusal::VersionMismatch)))
                if is_open =>
            {
                let confirmed =
                    self.region.confirm_claim((&changes, majority), leadership, deadline).await;
                return Err(confirmed.map_or_else(
                    |shortfall| RequestError::ClaimUndecided(shortfall.to_string()),
                    |_| SubmitError::Refused(WriteRefusal::VersionMismatch).into(),
                ));
            }
            Err(error) => return Err(error),
        };
        changes.learn(answer.dot);
        let holders =
            self.region.confirm_claim((&changes, w), leadership, deadline).await.map_err(
                |shortfall| {
                    self.region.metrics().concerns_unmet.inc();
                    RequestError::ConcernUnmet { shortfall, is_leaderless: true, is_idempotent }
                },
            )?;
        if let Some(state) = &state {
            steps.finish(self, state, leadership, deadline).await;
        }
        // This call's own rewrite raises the term, and says nothing about who has won.
        let time = |state: &ItemState| state.latest_write().map(|(latest, _)| latest.stamp.time());
        let found =
            found.filter(|found| state.as_deref().is_some_and(|now| time(now) == time(found)));
        if let (Some((_, record)), Some(state)) = (answer.repetition(), found.or(state))
            && self.has_lost(record, &state).await?
        {
            return Err(SubmitError::Refused(WriteRefusal::VersionMismatch).into());
        }
        Ok(ConfirmedWrite { answer, holders: Some(holders) })
    }

    /// Returns true unless the recorded claim is the item's latest, or no later term has written the item.
    async fn has_lost(
        &self,
        record: &LedgerRecord,
        state: &ItemState,
    ) -> Result<bool, RequestError> {
        if let Some((latest, _)) = state.latest_write()
            && latest.stamp.time() == record.stamp
        {
            // A rewrite replaces its claim. One that is still beside the latest write only shares its time.
            let is_beside = state.write_ids().iter().any(|it| it.dot == record.dot);
            return Ok(is_beside && latest.dot != record.dot);
        }
        let Some(latest) = state.latest_stamp() else { return Ok(false) };
        let epoch = self.region.homes().epoch_of(record.dot).await?;
        // Without the journal, a claim has lost if it is still beside the latest write.
        Ok(epoch.map_or_else(
            || state.write_ids().iter().any(|it| it.stamp.time() == record.stamp),
            |epoch| epoch < latest.epoch(),
        ))
    }
}
