//! The Raft leader activates a bounded counter once its claim stands, and spreads the first shares.
//!
//! The call that creates the counter does that. The balancer makes up for a call that failed on the way.

use tokio::time::Instant;
use tombolo_actors::{ClaimRound, RequestError, SubmitError};
use tombolo_agreement::Leadership;
use tombolo_causality::Dot;
use tombolo_datatypes::{ItemState, Operation, Transfer};
use tombolo_replication::leader::{Condition, ItemCommand, WriteCommand, WriteRefusal};
use tombolo_replication::{ItemKey, majority};

use super::Escrow;

impl Escrow {
    /// Activates the counter in `state`, if it needs that. A majority must hold `state`, and have confirmed
    /// the `round` since.
    pub(crate) async fn activate_counter(
        &self,
        item: &ItemKey,
        state: &ItemState,
        round: &ClaimRound<'_>,
    ) -> Result<Option<Dot>, SubmitError> {
        // A deletion may have uncovered a claim of an earlier term, which a rival can still outrank.
        let stands = !round.may_have_rival(state);
        let Some(stock) = state.stock().filter(|stock| stands && !stock.is_active()) else {
            return Ok(None);
        };
        let given = self.holders_of_shares().gifts(stock);
        let activation = Transfer { is_activation: true, given, ..Transfer::new(stock.id) };
        self.transfer([(item.clone(), activation)], None).await.map(Some)
    }

    /// Decides the claim on `item` again, as a rival claim would, and activates the winner.
    pub(super) async fn complete_claim(
        &self,
        item: &ItemKey,
        leadership: Leadership,
        deadline: Instant,
    ) -> Result<(), RequestError> {
        let majority = majority(self.actors.cluster().members().members().len());
        let peers = self.actors.peers();
        let begun = peers.begin_claim(item, leadership, deadline).await?;
        let mut round = begun.ok_or(SubmitError::NotHome)?;
        let read = peers.replicas().read_quorum(Some(item.clone()), majority, deadline, deadline);
        read.await.map_err(RequestError::QuorumUnavailable)?;
        if !self.actors.data().view().catalog().records_claim_terms() {
            self.request_rewrite(item, &round).await?;
        }
        let Some(state) = round.prepare().await? else { return Ok(()) };
        let confirmed = round.confirm(state.context(), majority).await;
        confirmed.map_err(RequestError::QuorumUnavailable)?;
        self.activate_counter(item, &state, &round).await?;
        Ok(())
    }

    /// Submits a rival claim, which the leader refuses after it has
    /// [rewritten](tombolo_replication::leader::Leader::rewrite_claim) the open one.
    async fn request_rewrite(
        &self,
        item: &ItemKey,
        round: &ClaimRound<'_>,
    ) -> Result<(), SubmitError> {
        let rival = ItemCommand::new(item.clone(), Operation::Increment(0));
        let rival = ItemCommand { condition: Some(Condition::Absent), ..rival };
        let claim = WriteCommand { claim: round.term(), ..rival.into() };
        match self.actors.data().submit(claim).await {
            Err(SubmitError::Refused(WriteRefusal::VersionMismatch)) => Ok(()),
            other => other.map(drop),
        }
    }
}
