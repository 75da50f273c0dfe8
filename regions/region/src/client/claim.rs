//! Two regions of a table without a home may both create an item, such as a user name. A global claim lets only one.
//!
//! The consensus leader decides it in a [round](ClaimRound): it reads the item from a majority, writes it to a
//! majority, and confirms its term again. So the leader of any later term finds the claim. A refusal writes nothing.

use std::sync::Arc;

use tokio::time::{Instant, sleep};
use tombolo_actors::host::reads::read_item;
use tombolo_actors::{ClaimRound, RETRY, RequestError, SubmitError, WriteAnswer};
use tombolo_agreement::Leadership;
use tombolo_datatypes::ItemState;
use tombolo_replication::idempotency::LedgerRecord;
use tombolo_replication::leader::{
    Condition, WriteCommand, WriteRefusal, before_rewrite, is_rewrite_of,
};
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
const KEEPS_CHANGING: &str = "other writes keep changing the item";

/// The leader's decision about a claim, which no other region has confirmed yet.
struct Decision {
    /// The new or the repeated write, or `None` if the key is taken.
    answer: Option<WriteAnswer>,
    before: Option<Arc<ItemState>>,
    after: Option<Arc<ItemState>>,
}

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
        let table = self.table(item.table)?;
        self.context.is_merging_claim = table.shape.resolver.merges_claims(table.shape.data_type);
        let deadline = Instant::now() + self.guarantees.timeout;
        let _permit = self.wait_permit()?;
        let catalog_order = self.region.cluster().catalog_order();
        let founded = catalog_order.require_group().await;
        founded.map_err(|error| RequestError::ClaimUndecided(error.to_string()))?;
        loop {
            let mut cause = NO_MAJORITY.to_owned();
            match catalog_order.leadership() {
                Some(leadership) if leadership.leader == self.region.name() => {
                    let peers = self.region.peers();
                    if let Some(round) = peers.begin_claim(&item, leadership, deadline).await? {
                        return match self.decide_claim(&item, &command, round, deadline).await {
                            Err(RequestError::Submit(SubmitError::NotHome)) => {
                                Ok(Routing::Rerouted)
                            }
                            decided => decided.map(Routing::Here),
                        };
                    }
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
        item: &ItemKey,
        command: &WriteCommand,
        mut round: ClaimRound<'_>,
        deadline: Instant,
    ) -> Result<ConfirmedWrite, RequestError> {
        let majority = majority(self.members());
        let w = majority.max(self.copies(&*self.table(item.table)?));
        let read = self.read_quorum(Some(item.clone()), majority, deadline).await;
        read.map_err(|error| RequestError::ClaimUndecided(error.to_string()))?;
        self.context.is_decided_globally = true;
        let steps = ClaimSteps::begin(self.region, item);
        let Decision { answer, before, after } =
            self.submit_claim(item, command, &mut round, deadline).await?;
        let mut changes = after.as_deref().map(|state| state.context().clone()).unwrap_or_default();
        let Some(answer) = answer else {
            // The claim that refuses this one must stand for good.
            let open = after.and_then(|it| self.region.data().view().catalog().open_claim(&it));
            if open.is_some() {
                let confirmed = round.confirm(&changes, majority).await;
                confirmed
                    .map_err(|shortfall| RequestError::ClaimUndecided(shortfall.to_string()))?;
            }
            return Err(SubmitError::Refused(WriteRefusal::VersionMismatch).into());
        };
        changes.learn(answer.dot);
        let holders = round.confirm(&changes, w).await.map_err(|shortfall| {
            self.region.metrics().concerns_unmet.inc();
            let is_idempotent = command.request.is_some();
            RequestError::ConcernUnmet { shortfall, is_leaderless: true, is_idempotent }
        })?;
        if let Some(after) = &after {
            steps.finish(self, after, &round, deadline).await;
            if let Some((_, record)) = answer.repetition()
                && self.has_lost(record, before_rewrite(before.as_deref(), after)).await?
            {
                return Err(SubmitError::Refused(WriteRefusal::VersionMismatch).into());
            }
        }
        Ok(ConfirmedWrite { answer, holders: Some(holders) })
    }

    /// Submits the claim, and again if a write that arrives meanwhile puts the answer in doubt.
    async fn submit_claim(
        &mut self,
        item: &ItemKey,
        command: &WriteCommand,
        round: &mut ClaimRound<'_>,
        deadline: Instant,
    ) -> Result<Decision, RequestError> {
        let mut command = command.clone();
        if self.is_user() {
            command.user = Some(self.terms_of_items(&command.items).await?.into());
        }
        loop {
            let before = round.prepare().await?;
            let claim = WriteCommand { claim: round.term(), ..command.clone() };
            let answer = match self.submit(claim).await {
                Err(RequestError::Submit(SubmitError::Refused(WriteRefusal::VersionMismatch))) => {
                    None
                }
                submitted => Some(submitted?),
            };
            let after = read_item(&self.region.data().view(), item).await?;
            let has_changed = |state: &&ItemState| {
                before.as_ref().is_none_or(|before| before.context() != state.context())
            };
            let is_in_doubt = |state: &ItemState| match &answer {
                Some(answer) => answer.repetition().is_some() && round.may_have_rival(state),
                None => !round.is_taken(state) || round.may_have_rival(state),
            };
            if !after.as_deref().filter(has_changed).is_some_and(is_in_doubt) {
                return Ok(Decision { answer, before, after });
            }
            if Instant::now() >= deadline {
                return Err(RequestError::ClaimUndecided(KEEPS_CHANGING.to_owned()));
            }
        }
    }

    /// Returns true if a later term than that of the recorded claim has claimed the item.
    async fn has_lost(
        &self,
        record: &LedgerRecord,
        state: &ItemState,
    ) -> Result<bool, RequestError> {
        let is_latest = state.latest_write().is_some_and(|(latest, _)| latest.dot == record.dot);
        if is_latest || is_rewrite_of(record, state) {
            return Ok(false);
        }
        let Some(latest) = state.latest_stamp() else { return Ok(false) };
        if let Some(epoch) = self.region.cluster().homes().epoch_of(record.dot).await? {
            return Ok(epoch < latest.epoch());
        }
        // Without the journal, a claim has lost if it is still beside the latest write, or that has another leader's term.
        let is_beside = state.write_ids().iter().any(|write| record.has_made(*write));
        let view = self.region.data().view();
        let has_led = view.catalog().has_led(record.dot.replica, latest.epoch().claim);
        Ok(is_beside || has_led == Some(false))
    }
}
