//! A leader of the agreement rewrites the newest claim on an item in its own term.
//!
//! A claim of an earlier term may be granted or not, and a claim of a term in between may be on its way. The
//! rewrite outranks both, as the accept phase of Paxos does. It keeps the time of the original stamp, which
//! identifies the claim through any number of rewrites.

use std::sync::Arc;

use tombolo_causality::Epoch;
use tombolo_datatypes::{Basis, ItemState, WriteId};

use super::{Leader, WriteRefusal};
use crate::idempotency::{LedgerLookup, LedgerRecord};
use crate::{Body, Catalog, Change, ItemDelta, ItemKey};

impl Catalog {
    /// Returns the latest write of `state` if it is a claim, or follows one, and a rival may still arrive.
    pub fn open_claim(&self, state: &ItemState) -> Option<WriteId> {
        let (latest, _) = state.latest_write()?;
        (latest.stamp.epoch().claim > 0 && !self.horizon().contains(&latest.dot)).then_some(latest)
    }
}

impl Leader {
    /// Returns the attempt at a claim that has won `state`, or else the last one. `first` is the earliest.
    ///
    /// Leaders of several terms may each have written an attempt, and a rewrite can make any of them win.
    pub fn winning_attempt(
        &self,
        first: Arc<LedgerRecord>,
        lookup: &LedgerLookup,
        state: &ItemState,
    ) -> Arc<LedgerRecord> {
        let winner = state.latest_write().map(|(latest, _)| latest.stamp.time());
        let attempts = lookup.attempts(first.record.request, self.catalog());
        attempts.max_by_key(|it| (Some(it.stamp) == winner, it.stamp)).cloned().unwrap_or(first)
    }

    /// Rewrites the [open claim](Catalog::open_claim) of `item` if its term is below `term`. Returns the
    /// change, and the state after it.
    pub fn rewrite_claim(
        &mut self,
        now_ms: u64,
        (item, state): (&ItemKey, &ItemState),
        term: u32,
    ) -> Result<Option<(Change, ItemState)>, WriteRefusal> {
        let table = self.catalog().by_id(&item.table).ok_or(WriteRefusal::NoSuchTable)?;
        let resolver = table.shape.resolver.resolver();
        let epoch = Epoch { reign: table.reign.epoch, claim: term };
        let open = self.catalog().open_claim(state).filter(|it| it.stamp.epoch() < epoch);
        let Some((claim, operation)) = open.and_then(|_| state.latest_write()) else {
            return Ok(None);
        };
        let mut state = state.clone();
        state.collect_tombstones(self.catalog().horizon_in(&item.table));
        // The resolver is not asked: it may forbid a second write, and this one changes no value.
        let fields = table.shape.schema.fields.clone();
        let basis =
            Basis { ctx: vec![claim.dot], fields, is_claim: true, ..resolver.basis(&state) };
        let mut delta = state.operate(self.replica, operation, basis, &self.limits)?;
        delta.restart_unknown_tally(&state, &self.replica);
        delta.deadline = resolver.deadline(&state).map(|at_ms| state.next_deadline(at_ms));
        let dot = self.allocate_dot(now_ms, None)?.dot;
        let written = WriteId { dot, stamp: claim.stamp.in_epoch(epoch) };
        resolver.join(&mut state, written, &delta);
        let ItemKey { table, key } = item.clone();
        Ok(Some((self.change(written, Body::Items(vec![ItemDelta { table, key, delta }])), state)))
    }
}
