//! The Raft leader answers a global claim only once no other claim can take the winner's place.
//!
//! It finds Ann's claim of an earlier term, which may never have been granted. A leader between that term and its
//! own may have written Bob's, which would win. So it first hears those leaders, then waits until a majority holds
//! the winner, and confirms its term. Every later leader finds the winner. None of these steps writes the item.

use core::fmt::Display;
use std::sync::Arc;

use futures_util::future::try_join_all;
use tokio::time::{Instant, timeout_at};
use tombolo_agreement::Leadership;
use tombolo_causality::{RegionId, VersionVector};
use tombolo_datatypes::ItemState;
use tombolo_replication::leader::CatalogCommand;
use tombolo_replication::{ItemKey, majority};
use tombolo_storage::View;

use super::Peers;
use crate::boot::actors::Actors;
use crate::cluster::catalog_order::{NoMajority, OrderError};
use crate::error::{RequestError, Shortfall};
use crate::host::reads::read_item;

/// The decision about the claims on one item, in the region that leads the agreement.
#[derive(Debug)]
pub struct ClaimRound<'a> {
    actors: &'a Actors,
    item: &'a ItemKey,
    leadership: Leadership,
    term: u32,
    /// This region has all claims on the item whose terms are later than this one.
    heard_after: u32,
    deadline: Instant,
}

impl<'a> Peers<'a> {
    /// Begins to decide the claims on `item`. The first round of a term records that term.
    ///
    /// Returns `None` if the leadership or the cluster's protocol has changed. The caller then looks again.
    pub async fn begin_claim(
        self,
        item: &'a ItemKey,
        leadership: Leadership,
        deadline: Instant,
    ) -> Result<Option<ClaimRound<'a>>, RequestError> {
        let actors = self.0;
        let mut term =
            actors.data().view().catalog().claim_term_of(actors.replica(), leadership.term);
        if term.is_none() {
            term = self.record_term(leadership, deadline).await?;
        }
        Ok(term.map(|term| ClaimRound {
            actors,
            item,
            leadership,
            term,
            heard_after: term,
            deadline,
        }))
    }

    /// Records the term of this leader if the cluster's protocol allows it, and returns the term of its claims.
    async fn record_term(
        self,
        leadership: Leadership,
        deadline: Instant,
    ) -> Result<Option<u32>, RequestError> {
        let catalog_order = &self.0.tables.catalog_order;
        let records_terms = || self.0.data().view().catalog().records_claim_terms();
        let may_record = records_terms();
        // This read orders the term and the upgrade. So no unrecorded term is later than a recorded one.
        let confirmed = catalog_order.read_index(deadline - Instant::now()).await;
        if confirmed.map_err(undecided)? != leadership || records_terms() != may_record {
            return Ok(None);
        }
        if !may_record {
            return Ok(Some(leadership.term));
        }
        let agreed = catalog_order.agree(CatalogCommand::ClaimTerm(leadership.term));
        match timeout_at(deadline, agreed).await {
            Ok(Ok(_)) => {}
            Ok(Err(OrderError::Refused(error))) => return Err(error.into()),
            Ok(Err(_)) | Err(_) => return Err(undecided(NoMajority)),
        }
        // The agreement may know the record before this region has applied it.
        let applied = |view: &View| {
            let term = view.catalog().claim_term_of(self.0.replica(), leadership.term);
            let is_leader = catalog_order.leadership() == Some(leadership);
            (term.is_some() || !is_leader).then_some(term.filter(|_| is_leader))
        };
        Ok(self.0.replicas.until(deadline, applied).await.flatten())
    }
}

impl ClaimRound<'_> {
    /// Returns the term of this round's claim.
    pub fn term(&self) -> u32 {
        self.term
    }

    /// Returns the state on which the claim is decided. The caller has read the item from a majority.
    ///
    /// If the key is taken, this region first hears all that may hold a rival. If it was released, a majority first
    /// gets the release: a later leader that lacked it would refuse the retry of a claim that wins afterwards.
    pub async fn prepare(&mut self) -> Result<Option<Arc<ItemState>>, RequestError> {
        let mut held = VersionVector::new();
        loop {
            let view = self.actors.data().view();
            let Some(state) = read_item(&view, self.item).await? else { return Ok(None) };
            // Without records of terms, the leader rewrites the claim instead.
            let unheard =
                self.unheard_term(&state).filter(|_| view.catalog().records_claim_terms());
            drop(view);
            if let Some(term) = unheard {
                self.hear_leaders_after(term).await?;
            } else if self.is_taken(&state) || held.descends(state.context()) {
                return Ok(Some(state));
            } else {
                held = state.context().clone();
                let copies = majority(self.actors.cluster().members().members().len());
                self.await_holders(&held, copies).await.map_err(undecided)?;
            }
        }
    }

    /// Returns true if readers find a value in `state`.
    pub fn is_taken(&self, state: &ItemState) -> bool {
        let data = self.actors.data();
        let now_ms = data.expiry_ms_for(state);
        let view = data.view();
        let table = view.catalog().by_id(&self.item.table);
        table.is_some_and(|table| table.shape.resolver.resolver().exists_at(state, now_ms))
    }

    /// Returns true if a claim that this region lacks may still replace the value of `state`.
    pub fn may_have_rival(&self, state: &ItemState) -> bool {
        self.unheard_term(state).is_some()
    }

    /// Waits until `copies` members hold `changes`, and a majority confirms that this region still leads.
    pub async fn confirm(
        &self,
        changes: &VersionVector,
        copies: usize,
    ) -> Result<Vec<RegionId>, Shortfall> {
        let holders = self.await_holders(changes, copies).await?;
        let catalog_order = &self.actors.tables.catalog_order;
        let confirmed = catalog_order.read_index(self.deadline - Instant::now()).await;
        let latest = self.actors.data().view().catalog().claim_terms().last().map(|it| it.term);
        if confirmed == Ok(self.leadership) && latest.is_none_or(|latest| latest <= self.term) {
            return Ok(holders);
        }
        let mut shortfall = self.actors.replicas.shortfall(copies, holders);
        let cause = "no majority confirms it as the Raft leader";
        shortfall.causes.insert(self.leadership.leader, cause.to_owned());
        Err(shortfall)
    }

    /// Returns the term of the claim behind the value of `state`, unless all later leaders have been heard.
    fn unheard_term(&self, state: &ItemState) -> Option<u32> {
        let claim = self.actors.data().view().catalog().open_claim(state)?;
        let term = claim.stamp.epoch().claim;
        (term < self.heard_after && self.is_taken(state)).then_some(term)
    }

    async fn hear_leaders_after(&mut self, term: u32) -> Result<(), RequestError> {
        let view = self.actors.data().view();
        let members = self.actors.membership.members_in(view.catalog());
        let regions = view.catalog().holders_of_rivals(term, &members);
        let agreed: VersionVector =
            view.vector().iter().filter(|(stream, _)| stream.is_agreed()).collect();
        drop(view);
        let replicas = &self.actors.replicas;
        let hear = async |region: RegionId| {
            let heard = replicas.catch_up_on_item(region, self.item, &agreed, self.deadline).await;
            heard.map_err(|cause| undecided(format!("{region} may hold a rival claim: {cause}")))
        };
        try_join_all(regions.into_iter().map(hear)).await?;
        self.heard_after = term;
        Ok(())
    }

    async fn await_holders(
        &self,
        changes: &VersionVector,
        copies: usize,
    ) -> Result<Vec<RegionId>, Shortfall> {
        let replicas = &self.actors.replicas;
        let holders = |view: &View| replicas.holders(view, changes);
        let is_held = |view: &View| Some(holders(view)).filter(|holders| holders.len() >= copies);
        let held = replicas.until(self.deadline, is_held).await;
        held.ok_or_else(|| replicas.shortfall(copies, holders(&self.actors.data().view())))
    }
}

fn undecided(cause: impl Display) -> RequestError {
    RequestError::ClaimUndecided(format!("{cause}"))
}
