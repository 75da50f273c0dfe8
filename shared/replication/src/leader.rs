//! The leader is the only writer of a region's state.
//!
//! It turns local commands into changes and joins the changes of other regions. The caller supplies each
//! item's current state (staged, then overlay, then redb) and stages the result. Nothing here is durable: the
//! caller must journal a change before publishing or acknowledging it.

mod applier;
mod claim;
mod condition;
mod decision;
mod draft;
mod horizon;
mod members;
mod prune;
mod reigns;
mod state_join;
mod tables;

use std::sync::Arc;

use tombolo_causality::{Epoch, HybridTimestamp, ReplicaId, VersionVector};
use tombolo_datatypes::{Delta, ItemLimits, ItemState, Operation, OperationError};
use tombolo_resolvers::{Resolver, VisibleItem, VisibleValue, WriteId};

pub use self::applier::Applier;
pub use self::decision::{
    AppliedChange, ApplyError, Condition, Decided, ItemCommand, WriteRefusal,
};
pub use self::draft::{CatalogCommand, Draft};
pub use self::members::MemberDecision;
pub use self::reigns::ReignStep;
pub use self::state_join::{JoinScope, MergeAuthority, StateJoinError};
pub use self::tables::{TableCommand, TableOperation};
use crate::idempotency::{IdempotencyRecord, LedgerLookup, LedgerRecord, RequestIdentity};
use crate::state_transfer::{Adopted, RecordPosition};
use crate::tentative::{self, CommitPoint, Tentative};
use crate::{
    Body, Catalog, Change, Exceptions, ItemDelta, ItemKey, Streams, TableDefinition, conflicts,
};

/// The state machine that decides local writes and applies remote ones.
#[derive(Debug)]
pub struct Leader {
    replica: ReplicaId,
    applier: Applier,
    /// The applied vector without the local stream, shared by the changes that depend on it.
    deps: Arc<VersionVector>,
    horizon: Arc<VersionVector>,
    limits: ItemLimits,
    /// The changes that have been here for the whole conflict retention period.
    expired_conflicts: VersionVector,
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
            expired_conflicts: VersionVector::new(),
        };
        leader.refresh_deps();
        leader
    }

    /// Sets the limits for items.
    #[must_use]
    pub fn with_limits(self, limits: ItemLimits) -> Self {
        Self { limits, ..self }
    }

    /// Returns the limits in force. An older member could not transfer or repair a large item.
    fn item_limits(&self) -> ItemLimits {
        let is_allowed = self.catalog().protocol() >= ItemLimits::LARGE_ITEMS_PROTOCOL_MIN;
        if is_allowed { self.limits } else { self.limits.without_large_items() }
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
    pub fn repeated(
        &mut self,
        request: &RequestIdentity,
    ) -> Result<Option<Arc<LedgerRecord>>, WriteRefusal> {
        match self.applier.recognize(request) {
            LedgerLookup::New => Ok(None),
            LedgerLookup::Done(record) => Ok(Some(record)),
            LedgerLookup::Reused => Err(WriteRefusal::IdempotencyKeyReused),
            LedgerLookup::Full { retry_after_ms } => {
                Err(WriteRefusal::TooManyIdempotencyKeys { retry_after_ms })
            }
        }
    }

    /// Expires the idempotency records in `expired.requests` now, and the conflicts in `expired.conflicts` at
    /// their items' next writes. Returns the records to delete from storage.
    pub fn expire(&mut self, expired: ExpiredChanges) -> Vec<RecordPosition> {
        self.expired_conflicts = expired.conflicts;
        self.applier.expire_requests(expired.now_ms, &expired.requests)
    }

    /// Returns true if the command's table has a home, and this replica does not serve it in the command's
    /// epoch.
    pub fn is_fenced(&self, command: &ItemCommand) -> bool {
        self.catalog().by_id(&command.item.table).is_some_and(|table| {
            let epoch = table.shape.strategy.home().map(|_| table.reign.epoch);
            !table.is_writable_by(self.replica) || epoch != command.commit_point.map(|it| it.epoch)
        })
    }

    /// Returns the mark for `operation` if a failover may void it.
    fn tentative(
        &self,
        table: &TableDefinition,
        commit_point: Option<CommitPoint>,
        operation: &Operation,
    ) -> Option<Tentative> {
        let is_allowed = self.catalog().gate().allows(Tentative::PROTOCOL_MIN);
        table.reign.holder.filter(|holder| holder.survives_failover && is_allowed)?;
        // The write builds on collected tombstones, so no undo log may hold them as tentative.
        let committed = commit_point?.seq.max(self.applier.horizon().get(&self.replica));
        let increment = if let Operation::Increment(by) = operation { *by } else { 0 };
        Some(Tentative { committed, increment })
    }

    /// Decides a command on one item, whose present state is `state`. The caller has ruled out
    /// [`Self::is_fenced`].
    pub fn decide(
        &mut self,
        now_ms: u64,
        command: ItemCommand,
        state: Option<&ItemState>,
    ) -> Result<Decided, WriteRefusal> {
        if !self.is_member() {
            return Err(WriteRefusal::NotAMember);
        }
        let ItemCommand { item, operation, condition, request, span, claim, commit_point } =
            command;
        let definition = self.catalog().by_id(&item.table);
        let definition = definition.ok_or(WriteRefusal::NoSuchTable)?.clone();
        let resolver = definition.shape.resolver.resolver();
        let mut state = match state {
            Some(state) => state.clone(),
            None => ItemState::new(definition.shape.data_type),
        };
        let horizon = self.catalog().horizon_in(&item.table);
        state.collect_tombstones(horizon);
        let existed = resolver.visible(&state).exists();
        let settles = match &operation {
            Operation::Settle(settlement) => Some((settlement.clone(), state.clone())),
            _ => None,
        };
        // A deleted item can still have conflicts, and settling them may be conditional on its version.
        let has_version =
            existed || settles.is_some() && matches!(condition, Some(Condition::Versions(_)));
        let is_present = |version: &VersionVector| state.has_version(version, horizon);
        let present = (state.context(), &is_present as condition::IsPresent<'_>);
        let version = condition::check(condition, definition.shape.resolver, present, has_version)?;
        let is_put = matches!(operation, Operation::Put(_));
        let returns_value = match operation {
            Operation::Put(_) => definition.shape.resolver.ranks_values(),
            Operation::Delete | Operation::Settle(_) => false,
            _ => true,
        };
        let tentative = self.tentative(&definition, commit_point, &operation);
        let basis = (&state, version.as_ref());
        let delta = self.delta(resolver, basis, operation, request.is_some())?;
        let epoch = Epoch { reign: definition.reign.epoch, claim };
        let floor = state.latest_stamp().unwrap_or_default().in_epoch(epoch);
        let mut written = self.allocate_dot(now_ms, Some(floor))?;
        if claim > 0 {
            written.stamp = written.stamp.marked_by_term();
            self.applier.observe(written.stamp);
        }
        let horizon = self.catalog().horizon_in(&item.table);
        tentative::join(resolver, &mut state, (written, &delta), tentative, horizon);
        // The returned version covers all siblings, so the client must see them before it writes on that
        // version.
        let returns_value =
            returns_value || is_put && matches!(resolver.visible(&state), VisibleItem::Siblings(_));
        let settled = settles.and_then(|(settlement, before)| {
            conflicts::settled(&item, (&before, &state), definition.shape.resolver, &settlement)
        });
        let ItemKey { table, key } = item.clone();
        let mut change = self.change(written, Body::Items(vec![ItemDelta { table, key, delta }]));
        (change.span, change.tentative) = (span, tentative);
        let resolver = definition.shape.resolver;
        let mut decided =
            Decided { change, item, state, resolver, existed, returns_value, settled };
        if let Some(RequestIdentity { request, .. }) = request {
            let response = decided.recorded_response();
            decided.change.idempotency = Some(IdempotencyRecord { request, response });
            self.applier.record_response(&decided.change);
        }
        Ok(decided)
    }

    /// Computes the delta of `operation` on `state`, or on the `version` that the operation builds on.
    fn delta(
        &self,
        resolver: &dyn Resolver,
        (state, version): (&ItemState, Option<&VersionVector>),
        operation: Operation,
        is_idempotent: bool,
    ) -> Result<Delta, OperationError> {
        let mut limits = self.item_limits();
        let mut recorded_bytes = 0;
        if is_idempotent {
            // The remaining siblings are recorded with the response, which is part of the change.
            limits.conflict_bytes_max = limits.conflict_bytes_max.min(limits.value_bytes_max);
            recorded_bytes = set_bytes(resolver, state, &operation);
        }
        let mut delta = resolver.operate(state, self.replica, operation, version, &limits)?;
        let bytes_max = limits.value_bytes_max;
        // Concurrent additions may have grown the set beyond the limit for one region.
        if recorded_bytes > 0
            && recorded_bytes + delta.bytes() > ItemLimits::CHANGE_VALUES_MAX * bytes_max
        {
            return Err(OperationError::TooLarge { bytes_max });
        }
        prune::prune_conflicts(resolver, state, &mut delta, &self.expired_conflicts, &self.limits);
        if self.applier.horizon().get(&self.replica) > 0 {
            delta.restart_unknown_tally(state, &self.replica);
        }
        let max = Delta::REPLACED_MAX;
        if delta.longest_dot_list() > max {
            Err(OperationError::TooManyReplaced { max })
        } else {
            Ok(delta)
        }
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
            self.refresh_deps();
        }
        Ok(applied)
    }

    /// Replaces the catalog with one from a state transfer.
    pub fn replace_catalog(&mut self, catalog: Arc<Catalog>) {
        self.applier.replace_catalog(catalog);
    }

    /// Adds an idempotency record from another region.
    pub fn insert_record(&mut self, record: LedgerRecord) {
        self.applier.insert_record(record);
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

    fn refresh_deps(&mut self) {
        let others = self.applied().iter().filter(|(replica, _)| *replica != self.replica);
        self.deps = Arc::new(others.collect());
    }
}

/// The changes that have outlived their retention periods here, regardless of their stamps.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct ExpiredChanges {
    /// The confirmed time, in ms since 1970.
    pub now_ms: u64,
    /// The changes whose idempotency records have expired.
    pub requests: VersionVector,
    /// The changes whose conflicts have expired.
    pub conflicts: VersionVector,
}

/// Returns the size of the set that the response to an element operation includes, or 0 for other operations.
fn set_bytes(resolver: &dyn Resolver, state: &ItemState, operation: &Operation) -> usize {
    match (operation, resolver.visible(state).value()) {
        (Operation::Elements { .. }, Some(VisibleValue::Set(set))) => {
            set.elements().map(|element| element.text().as_str().len() + 1).sum()
        }
        _ => 0,
    }
}

#[cfg(test)]
mod tests;
