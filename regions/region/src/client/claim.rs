//! Two regions of a table without a home may both create an item, such as a user name. A global claim lets only one.
//!
//! The consensus leader decides it: it reads the item from a majority, writes it to a majority, and confirms
//! its term again. So the leader of any later term finds the claim. The term is part of the claim's stamp.
//! A leader that finds a claim of an earlier term rewrites it in its own before it answers, so every claim
//! that it did not find loses.

use tokio::time::{Instant, sleep};
use tombolo_actors::host::reads::read_item;
use tombolo_actors::{RETRY, RequestError, SubmitError};
use tombolo_agreement::Leadership;
use tombolo_datatypes::ItemState;
use tombolo_replication::idempotency::LedgerRecord;
use tombolo_replication::leader::{Condition, WriteCommand, WriteRefusal};
use tombolo_replication::read_router::Hop;
use tombolo_replication::{ItemKey, majority};

use super::call::{ClientCall, ConfirmedWrite, Routing};
use super::data_types::ClaimSteps;
use super::forwarding::{ForwardOutcome, misdirected};

pub(super) const ONLY_SINGLE: &str =
    "without a leader_follower table, `scope=global` supports only a single write";
const ONLY_CREATION: &str =
    "without a leader_follower table, `scope=global` supports only `If-None-Match: *`";
const NO_MAJORITY: &str = "a majority of the regions is unreachable";

impl ClientCall<'_> {
    /// Forwards a claim to the consensus leader, or decides it if that is this region.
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
        let catalog_order = self.region.cluster().catalog_order();
        let founded = catalog_order.require_group().await;
        founded.map_err(|error| RequestError::ClaimUndecided(error.to_string()))?;
        loop {
            let mut cause = NO_MAJORITY.to_owned();
            match catalog_order.leadership() {
                Some(leadership) if leadership.leader == self.region.name() => {
                    return match self.decide_claim(item, command, leadership, deadline).await {
                        Err(RequestError::Submit(SubmitError::NotHome)) => Ok(Routing::Rerouted),
                        decided => decided.map(Routing::Here),
                    };
                }
                _ if self.context.hop == Hop::Forwarded => {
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
                        self.region.peers().replicas().cause(leader)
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

    /// Decides a claim in the region that leads the consensus.
    async fn decide_claim(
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
        self.context.is_decided_globally = true;
        let steps = ClaimSteps::begin(self.region, &item);
        let peers = self.region.peers();
        let is_idempotent = command.request.is_some();
        let before = read_item(&self.region.data().view(), &item).await?;
        let submitted = self.submit(WriteCommand { claim: leadership.term, ..command }).await;
        let view = self.region.data().view();
        let state = read_item(&view, &item).await?;
        let is_open =
            state.as_deref().is_some_and(|state| view.catalog().open_claim(state).is_some());
        let mut changes = state.as_deref().map(|state| state.context().clone()).unwrap_or_default();
        let answer = match submitted {
            Ok(answer) => answer,
            // The claim that refuses this one must stand for good.
            Err(RequestError::Submit(SubmitError::Refused(WriteRefusal::VersionMismatch)))
                if is_open =>
            {
                let confirmed = peers.confirm_claim(&changes, majority, leadership, deadline).await;
                confirmed
                    .map_err(|shortfall| RequestError::ClaimUndecided(shortfall.to_string()))?;
                return Err(SubmitError::Refused(WriteRefusal::VersionMismatch).into());
            }
            Err(error) => return Err(error),
        };
        changes.learn(answer.dot);
        let confirmed = peers.confirm_claim(&changes, w, leadership, deadline).await;
        let holders = confirmed.map_err(|shortfall| {
            self.region.metrics().concerns_unmet.inc();
            RequestError::ConcernUnmet { shortfall, is_leaderless: true, is_idempotent }
        })?;
        if let Some(state) = &state {
            steps.finish(self, state, leadership, deadline).await;
        }
        if let Some((_, record)) = answer.repetition()
            && let Some(after) = &state
            && self.has_lost(record, without_rewrite(before.as_deref(), after)).await?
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
            let is_beside = state.write_ids().iter().any(|write| write.dot == record.dot);
            return Ok(is_beside && latest.dot != record.dot);
        }
        let Some(latest) = state.latest_stamp() else { return Ok(false) };
        match self.region.cluster().homes().epoch_of(record.dot).await? {
            Some(epoch) => Ok(epoch < latest.epoch()),
            // Without the journal, a claim has lost if it is still beside the latest write.
            None => Ok(state.write_ids().iter().any(|write| write.stamp.time() == record.stamp)),
        }
    }
}

/// Returns the state `before` a call if that has only rewritten the claim, and otherwise the state `after` it.
///
/// A rewrite keeps the claim's time and raises its term, which says nothing about who has won.
fn without_rewrite<'a>(before: Option<&'a ItemState>, after: &'a ItemState) -> &'a ItemState {
    let time = |state: &ItemState| state.latest_write().map(|(latest, _)| latest.stamp.time());
    match before {
        Some(before) if time(before) == time(after) => before,
        _ => after,
    }
}
