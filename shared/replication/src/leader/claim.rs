//! A claim's term ranks it above the claims of earlier terms, and above the plain writes that it has not seen.
//!
//! Later writes of the item [keep that rank](super::item_stamp), or a rival that was never granted would replace them.
//! Each delta carries the term of its own item. So a large change can be encoded before it has its stamp, and a
//! recovered fork keeps its ranks. The catalog lists the [terms](ClaimTerm) in which leaders may claim.

mod rewrite;

use std::sync::Arc;

use tombolo_causality::ReplicaId;
use tombolo_datatypes::{ItemState, WriteId};

pub(super) use self::rewrite::marked_by_term;
pub use self::rewrite::{before_rewrite, is_rewrite_of};
use super::{Leader, WriteCommand};
use crate::idempotency::{LedgerLookup, LedgerRecord};
use crate::{Catalog, ClaimTerm};

impl Catalog {
    /// Returns the latest write of `state` if it is a claim, or follows one, and a rival may still arrive.
    pub fn open_claim(&self, state: &ItemState) -> Option<WriteId> {
        let (latest, _) = state.latest_write()?;
        (latest.stamp.epoch().claim > 0 && !self.horizon().contains(&latest.dot)).then_some(latest)
    }
}

impl Leader {
    /// Returns true if a later term has been recorded since `command` became a claim. It must then not be decided.
    pub fn is_claim_fenced(&self, command: &WriteCommand) -> bool {
        command.claim > 0
            && self.catalog().records_claim_terms()
            && self.catalog().claim_term_of(self.replica, command.claim) != Some(command.claim)
    }

    /// Returns the term that this replica must record to claim as the leader of `raft_term`, if it has none yet.
    ///
    /// A record names its leader by its `stream`, so a deposed leader gets none.
    pub(super) fn next_claim_term(&self, stream: ReplicaId, raft_term: u32) -> Option<u32> {
        let catalog = self.catalog();
        let is_leader = ClaimTerm::stream_of(self.replica) == stream;
        let latest = catalog.claim_terms().last().map_or(0, |record| record.term);
        let is_due = is_leader && catalog.claim_term_of(self.replica, raft_term).is_none();
        is_due.then_some(raft_term.max(latest.saturating_add(1)))
    }

    /// Returns the attempt at a claim that has won `state`, or else the last one. `first` is the earliest.
    ///
    /// Leaders of several terms may each have written an attempt. Once the item is written again, only its term
    /// tells which of them has won.
    pub fn winning_attempt(
        &self,
        first: Arc<LedgerRecord>,
        lookup: &LedgerLookup,
        state: &ItemState,
    ) -> Arc<LedgerRecord> {
        let catalog = self.catalog();
        let winner = state.latest_write().map(|(latest, _)| latest);
        let term = state.latest_stamp().unwrap_or_default().epoch().claim;
        let likelihood = |attempt: &&Arc<LedgerRecord>| {
            let has_led = catalog.has_led(attempt.dot.replica, term);
            (winner.is_some_and(|it| attempt.has_made(it)), has_led, attempt.stamp)
        };
        let attempts = lookup.attempts(first.record.request, catalog);
        attempts.max_by_key(likelihood).cloned().unwrap_or(first)
    }
}
