//! The leader is the only writer of a region's state.
//!
//! It turns local commands into changes and joins the changes of other regions. The caller supplies each
//! item's current state (staged, then overlay, then redb) and stages the result. Nothing here is durable: the
//! caller must journal a change before publishing or acknowledging it.

mod applier;
mod batch;
mod claim;
mod condition;
mod conflict_limits;
mod decision;
mod draft;
mod expiry;
mod full_tables;
mod functions;
mod horizon;
mod item_stamp;
mod item_write;
mod judgement;
mod losses;
mod members;
mod preparation;
mod pruning;
mod recording;
mod reigns;
mod slice;
mod start;
mod state_join;
mod tables;
mod transaction;
mod user_terms;
mod work;
mod write;

use std::sync::Arc;

use tombolo_causality::{Dot, HybridTimestamp, ReplicaId, StartId, VersionVector};
use tombolo_datatypes::{ItemLimits, ItemState};
use tombolo_resolvers::WriteId;

pub use self::applier::Applier;
pub use self::batch::{BatchEntries, SubBatch};
pub use self::claim::{before_rewrite, is_rewrite_of};
pub use self::conflict_limits::ExpiredConflicts;
pub use self::decision::{
    AppliedChange, ApplyError, Condition, Decided, DecidedItem, Effect, ItemCommand, PerItem,
    WriteCommand, WriteRefusal,
};
pub use self::draft::{CatalogCommand, CatalogDraft};
pub use self::full_tables::FullTables;
pub use self::functions::{FunctionCommand, FunctionRefusal};
pub use self::members::MemberDecision;
pub use self::preparation::{JoinedChange, Preparation, Preparer};
pub use self::pruning::{Pruned, Pruning};
pub use self::reigns::ReignStep;
pub use self::slice::{SlicedBatch, Slicing};
pub use self::state_join::{ItemUpdate, JoinScope, MergeAuthority, StateJoinError};
pub use self::tables::{TableCommand, TableOperation};
pub use self::user_terms::{QuotaTerms, UserTerms};
pub use self::work::TurnLimits;
use crate::idempotency::{LedgerLookup, LedgerRecord, RequestIdentity};
use crate::state_transfer::Adopted;
use crate::{Body, Catalog, Change, Exceptions, ItemKey, Streams};

/// The state machine that decides local writes and applies remote ones.
#[derive(Debug)]
pub struct Leader {
    replica: ReplicaId,
    applier: Applier,
    /// The applied vector without the local stream, shared by the changes that depend on it.
    deps: Arc<VersionVector>,
    horizon: Arc<VersionVector>,
    limits: ItemLimits,
    expired_conflicts: ExpiredConflicts,
    full_tables: Option<Arc<dyn FullTables>>,
    /// The size up to which the ledger keeps the values of a response.
    room_for_values: usize,
    /// The id of this start, until its record is written.
    unrecorded_start: Option<StartId>,
}

impl Leader {
    /// Creates the leader of `replica` from the recovered state.
    pub fn resume(replica: ReplicaId, recovered: Applier) -> Self {
        let mut leader = Self {
            replica,
            applier: recovered,
            deps: Arc::default(),
            horizon: Arc::default(),
            limits: ItemLimits::default(),
            expired_conflicts: ExpiredConflicts::default(),
            full_tables: None,
            room_for_values: usize::MAX,
            unrecorded_start: None,
        };
        leader.refresh_deps();
        leader
    }

    /// Sets the limits for items.
    #[must_use]
    pub fn with_limits(self, limits: ItemLimits) -> Self {
        Self { limits, ..self }
    }

    /// Sets how far the hybrid clock may run ahead of the wall clock.
    #[must_use]
    pub fn with_clock_ahead_max(self, ahead_ms_max: u64) -> Self {
        Self { applier: self.applier.with_clock_ahead_max(ahead_ms_max), ..self }
    }

    /// Returns the replica that authors local changes.
    pub fn replica(&self) -> ReplicaId {
        self.replica
    }

    /// Returns all applied changes, including staged ones.
    pub fn applied(&self) -> &VersionVector {
        self.applier.applied()
    }

    /// Returns the catalog, including staged changes.
    pub fn catalog(&self) -> &Arc<Catalog> {
        self.applier.catalog()
    }

    /// Returns the record of an idempotent request that was already executed and must not be decided again.
    ///
    /// Notes the ledger's room for values, which the next decision respects.
    pub fn repeated(
        &mut self,
        request: &RequestIdentity,
        lookup: &LedgerLookup,
    ) -> Result<Option<Arc<LedgerRecord>>, WriteRefusal> {
        self.room_for_values = lookup.limits.room_for_values(lookup.used);
        lookup.recognize(request, self.catalog())
    }

    /// Expires the conflicts in `expired` at their items' next writes.
    pub fn expire(&mut self, expired: ExpiredConflicts) {
        self.expired_conflicts = expired;
    }

    /// Joins a remote change; see [`Applier::apply`]. It also checks the dependency on the local stream,
    /// whose position the intake does not know.
    pub fn apply<E>(
        &mut self,
        change: &Change,
        state: impl FnMut(&ItemKey) -> Result<Option<Arc<ItemState>>, E>,
    ) -> Result<AppliedChange, ApplyError<E>> {
        let seq = change.deps.get(&self.replica);
        if seq > self.applied().get(&self.replica) {
            return Err(ApplyError::OwnFuture { dot: change.dot, seq });
        }
        let applied = self.applier.apply(change, state)?;
        if applied.is_new {
            self.depend_on(change.dot);
        }
        Ok(applied)
    }

    /// Replaces the catalog with one from a state transfer.
    pub fn replace_catalog(&mut self, catalog: Arc<Catalog>) {
        self.applier.replace_catalog(catalog);
    }

    /// Returns the quarantined changes, including staged ones.
    pub fn exceptions(&self) -> &Exceptions {
        self.applier.exceptions()
    }

    /// Marks the adopted streams as applied by state transfer; see [`Applier::adopt`].
    pub fn adopt(&mut self, adopted: &Adopted, stamp_floor: HybridTimestamp) {
        self.applier.adopt(&adopted.streams, stamp_floor);
        self.applier.adopt_exceptions(&adopted.exceptions);
        self.refresh_deps();
    }

    /// Checks the invariants that need a scan. Only tests and simulated regions call it.
    ///
    /// # Panics
    /// Panics if one is broken.
    pub fn check_invariants(&self) {
        let others = self.applied().iter().filter(|(replica, _)| *replica != self.replica);
        assert!(self.deps.iter().eq(others), "a local change depends on all applied changes");
    }

    /// Allocates the next dot, and a stamp later than `seen`. The caller must not refuse the command
    /// afterwards.
    fn allocate_dot(
        &mut self,
        now_ms: u64,
        seen: Option<HybridTimestamp>,
    ) -> Result<WriteId, WriteRefusal> {
        if self.deps.len() >= Streams::REPLICAS_MAX {
            return Err(WriteRefusal::TooManyReplicas);
        }
        Ok(self.applier.author(self.replica, now_ms, seen))
    }

    fn change(&self, written: WriteId, body: Body) -> Change {
        Change {
            dot: written.dot,
            stamp: written.stamp,
            deps: self.deps.clone(),
            horizon: self.horizon.clone(),
            body,
            idempotency: None,
            span: None,
            tentative: None,
        }
    }

    /// Makes later local changes depend on a change that was just applied.
    fn depend_on(&mut self, dot: Dot) {
        if dot.replica != self.replica {
            Arc::make_mut(&mut self.deps).learn(dot);
        }
    }

    fn refresh_deps(&mut self) {
        let others = self.applied().iter().filter(|(replica, _)| *replica != self.replica);
        self.deps = Arc::new(others.collect());
    }

    /// Authors the change that names `items`.
    ///
    /// An announcement names items whose values a repair or a rollback has changed.
    ///
    /// Neither moves a vector, so the change feed would miss them. An announcement has no effect on its items.
    pub fn announce(&mut self, now_ms: u64, items: Vec<ItemKey>) -> Result<Change, WriteRefusal> {
        if !self.is_member() {
            return Err(WriteRefusal::NotAMember);
        }
        let written = self.allocate_dot(now_ms, None)?;
        Ok(self.change(written, Body::Announce(items)))
    }
}

#[cfg(test)]
mod tests;
