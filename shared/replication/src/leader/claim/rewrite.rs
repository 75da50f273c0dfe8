//! This file serves only clusters with a member of protocol 5. It goes with that protocol, and so do its callers.
//!
//! Those members read no record of a term, so a leader cannot know who may hold a rival claim. Instead it rewrites
//! the claim that it finds in its own term, as the accept phase of Paxos does. The rewrite also outranks a concurrent
//! update or deletion, which is why later protocols have none.
//!
//! A rewrite keeps the time of the original stamp, by which a retry recognizes its claim. That also holds after the
//! upgrade, for as long as the retry's key lives. The formats of stored rewrites stay readable for good.

use tombolo_causality::{Epoch, HybridTimestamp};
use tombolo_datatypes::{Basis, ItemState, WriteId};

use crate::idempotency::LedgerRecord;
use crate::leader::{Leader, WriteRefusal};
use crate::{Body, Change, ItemDelta, ItemKey};

impl Leader {
    /// Rewrites the [open claim](crate::Catalog::open_claim) of `item` if its term is below `term`, and the cluster
    /// records no terms yet. Returns the change, and the state after it.
    pub fn rewrite_claim(
        &mut self,
        now_ms: u64,
        (item, state): (&ItemKey, &ItemState),
        term: u32,
    ) -> Result<Option<(Change, ItemState)>, WriteRefusal> {
        if self.catalog().records_claim_terms() {
            return Ok(None);
        }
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

/// Returns the first stamp from `stamp` on whose counter ends in the low byte of the claim's `term`. So claims of
/// nearby terms differ in time, even if their leaders' clocks agree.
pub(in crate::leader) fn marked_by_term(stamp: HybridTimestamp, term: u32) -> HybridTimestamp {
    let time = stamp.to_bits();
    let gap = u64::from(term).wrapping_sub(time) & 0xff;
    HybridTimestamp::from_bits(time.saturating_add(gap)).in_epoch(stamp.epoch())
}

/// Returns true if the latest write of `state` is a rewrite of the recorded claim.
pub fn is_rewrite_of(record: &LedgerRecord, state: &ItemState) -> bool {
    // A rewrite replaces its claim. One that is still beside the latest write only shares its time.
    latest_time(state) == Some(record.stamp)
        && state.write_ids().iter().all(|write| write.dot != record.dot)
}

/// Returns the state `before` a call if that has only rewritten the claim, and otherwise the state `after` it.
///
/// A rewrite raises the claim's term, which says nothing about who has won.
pub fn before_rewrite<'a>(before: Option<&'a ItemState>, after: &'a ItemState) -> &'a ItemState {
    let time = latest_time(after);
    before.filter(|before| time.is_some() && latest_time(before) == time).unwrap_or(after)
}

fn latest_time(state: &ItemState) -> Option<HybridTimestamp> {
    state.latest_write().map(|(latest, _)| latest.stamp.time())
}
