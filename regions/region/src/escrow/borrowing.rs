//! A region whose share is too small asks its peers for theirs. They answer here too.
//!
//! One call at a time asks for all that wait for a counter, so the requests do not grow with the buyers. A call
//! is refused only on answers to a round that began after it.

use std::sync::Arc;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use tokio::time::{Instant, sleep, timeout_at};
use tombolo_actors::forwarding::NOT_DONE;
use tombolo_actors::host::reads::fetch_items;
use tombolo_actors::{
    ForwardAnswer, ForwardHandler, ForwardReply, ForwardRequest, RETRY, Replicas, RequestError,
};
use tombolo_causality::{RegionId, ReplicaId};
use tombolo_datatypes::{Stock, Transfer};
use tombolo_protocol::{BorrowRequest, ProbeReply};
use tombolo_replication::ItemKey;
use tombolo_replication::escrow::{Holders, ShareShortage, loan};
use tombolo_replication::request::Bounds;

use super::Escrow;
use super::status::{BorrowingRound, CounterWaiter};

const NOT_ACTIVE: &str = "no majority has confirmed the creation of the bounded counter yet";

/// The status of an answer with a version.
const ANSWERED: u16 = 200;

impl Escrow {
    /// Waits until this region may subtract `amount` from the counter, or the counter is gone.
    pub(crate) async fn borrow(
        &self,
        waiting: &mut CounterWaiter<'_>,
        amount: i128,
        deadline: Instant,
    ) -> Result<(), RequestError> {
        let mut round: Option<BorrowingRound> = None;
        loop {
            let Some(stock) = self.stock(&waiting.item)? else { return Ok(()) };
            let holders = self.holders_of_shares();
            let now = Instant::now();
            if !stock.is_active() {
                if now >= deadline {
                    return Err(RequestError::ClaimUndecided(NOT_ACTIVE.to_owned()));
                }
                sleep(RETRY).await;
                continue;
            }
            if amount == 0 || stock.allowance(holders.own) >= amount {
                waiting.want(amount);
                return Ok(());
            }
            let answered = round.as_ref().map(|round| round.answered.as_slice());
            let shortage = answered.and_then(|it| holders.shortage(&stock, amount, it));
            if let Some(shortage) = shortage {
                return Err(self.refusal(shortage, &stock, &holders, answered.unwrap_or_default()));
            }
            if now >= deadline {
                // A reachable peer that had no time to answer is not silent.
                let reachable: Vec<_> = holders.reachable().map(|peer| peer.region).collect();
                let answered = answered.unwrap_or(&reachable);
                return Err(self.refusal(
                    ShareShortage::AllowanceExhausted,
                    &stock,
                    &holders,
                    answered,
                ));
            }
            // A decrement that cannot be covered must not drain the peers.
            waiting.want(if holders.obtainable(&stock) >= amount { amount } else { 0 });
            if round.is_some() {
                sleep(RETRY).await;
            }
            let next = timeout_at(deadline, self.join_round(waiting, amount, deadline)).await;
            round = next.ok().flatten().or(round);
        }
    }

    /// Returns a round that begins from now on, or `None` if an earlier one has covered `amount`.
    async fn join_round(
        &self,
        waiting: &CounterWaiter<'_>,
        amount: i128,
        deadline: Instant,
    ) -> Option<BorrowingRound> {
        let arrived = Instant::now();
        let _turn = waiting.turn.acquire().await.ok()?;
        if let Some(round) = waiting.round_after(arrived) {
            return Some(round);
        }
        if self.lacking(&waiting.item, amount) == 0 {
            return None;
        }
        let round = self.ask_peers(&waiting.item, deadline).await;
        waiting.record(round.clone());
        Some(round)
    }

    /// Asks all reachable peers at once, and stops waiting when the waiting calls have enough.
    async fn ask_peers(&self, item: &ItemKey, deadline: Instant) -> BorrowingRound {
        self.actors.metrics().borrow_rounds.inc();
        let mut round = BorrowingRound { began: Instant::now(), answered: Vec::new() };
        let wanted = self.status.wanted(item).unwrap_or(0);
        let holders = self.holders_of_shares();
        let amount = self.lacking(item, wanted);
        let request = BorrowRequest { item: item.clone(), borrower: holders.own, amount };
        let mut asked: FuturesUnordered<_> =
            holders.reachable().map(|peer| self.ask(peer, &request, deadline)).collect();
        while let Some(answered) = asked.next().await {
            round.answered.extend(answered);
            if amount > 0 && self.lacking(item, wanted) == 0 {
                break;
            }
        }
        round
    }

    /// Returns the peer's name once it has answered, and its changes to the counter have arrived.
    async fn ask(
        &self,
        peer: ReplicaId,
        request: &BorrowRequest,
        deadline: Instant,
    ) -> Option<RegionId> {
        let request = ForwardRequest {
            method: BorrowRequest::METHOD.to_owned(),
            target: String::new(),
            headers: Vec::new(),
            body: request.encode().ok()?,
            // A client's short timeout must not count against the peer.
            timeout: self.actors.settings().replication.forward_timeout,
        };
        let peers = self.actors.peers();
        let reply =
            peers.ask(peer.region, request).await.ok().filter(|it| it.status == ANSWERED)?;
        let invalid =
            |error: &_| tracing::warn!(%peer, %error, "invalid answer to a borrow request");
        let reply = ProbeReply::decode(&reply.body).inspect_err(invalid).ok()?;
        peers.replicas().wait_until_applied(&reply.vector, deadline).await.then_some(peer.region)
    }

    /// Returns how much of `amount` this region cannot subtract. [`Self::borrow`] reports a failed read.
    fn lacking(&self, item: &ItemKey, amount: i128) -> u64 {
        let Ok(Some(stock)) = self.stock(item) else { return 0 };
        let lacking = amount.saturating_sub(stock.allowance(self.actors.replica()));
        u64::try_from(lacking.max(0)).unwrap_or(u64::MAX)
    }

    fn refusal(
        &self,
        shortage: ShareShortage,
        stock: &Stock,
        holders: &Holders,
        answered: &[RegionId],
    ) -> RequestError {
        let Bounds { floor, shares } = Bounds::new(stock);
        match shortage {
            ShareShortage::BelowFloor => {
                RequestError::BelowFloor { value_and_floor: Some((stock.value(), floor)) }
            }
            ShareShortage::AllowanceExhausted => {
                self.actors.metrics().allowances_exhausted.inc();
                let silent = holders.peers.keys().filter(|peer| !answered.contains(peer));
                RequestError::AllowanceExhausted {
                    shares: Some(shares),
                    silent: silent.copied().collect(),
                }
            }
        }
    }

    /// A region answers a peer that borrows: it transfers a part of its share, and reports the counter's version.
    async fn lend(
        &self,
        from: RegionId,
        body: &[u8],
    ) -> Result<Vec<u8>, Box<dyn std::error::Error>> {
        let BorrowRequest { item, borrower, amount } = BorrowRequest::decode(body)?;
        if borrower.region != from {
            return Err("the request names another region".into());
        }
        fetch_items(&self.actors.data().view(), [&item]).await?;
        if let Some(stock) = self.stock(&item)?.filter(Stock::is_active) {
            let wanted = self.status.wanted(&item).unwrap_or(0);
            let lent = loan(&stock, (self.actors.replica(), wanted), (borrower, amount.into()));
            if lent > 0 {
                let transfer =
                    Transfer { given: vec![(borrower, lent)], ..Transfer::new(stock.id) };
                self.transfer([(item.clone(), transfer)], None).await?;
            }
        }
        let vector = Replicas::changes(&self.actors.data().view(), Some(&item)).await?;
        // Check this last: a state transfer may have begun while the view was read.
        if self.actors.health().is_catching_up() {
            return Err("the region is copying a snapshot".into());
        }
        Ok(ProbeReply { replica: self.actors.replica(), vector, silence_ms: 0 }.encode()?)
    }
}

impl ForwardHandler for Escrow {
    fn answer(self: Arc<Self>, from: RegionId, request: ForwardRequest) -> ForwardAnswer {
        Box::pin(async move {
            match self.lend(from, &request.body).await {
                Ok(body) => ForwardReply { status: ANSWERED, headers: Vec::new(), body },
                Err(error) => {
                    tracing::debug!(%from, %error, "refused to lend a share");
                    ForwardReply::without_content(NOT_DONE)
                }
            }
        })
    }
}
