//! The leader: the only writer of a region's state.
//!
//! Local commands become changes; changes of other regions are joined. Both need the present
//! states of the items they touch, which the caller reads (staged, then overlay, then redb) and
//! hands in, and whose successors it stages. Nothing here is durable: the caller journals the
//! change before anyone may see it or be told of it.

mod applier;
mod collecting;
mod condition;
mod decision;
mod drafting;
mod joining;
mod letting_go;
mod members;
mod tables;

use std::sync::Arc;

use tombolo_causality::{Epoch, HybridTimestamp, ReplicaId, VersionVector};
use tombolo_datatypes::{Delta, ItemLimits, ItemState, Operation, OperationError};
use tombolo_resolvers::{Resolver, Shown, ShownValue, Written};

pub use self::applier::Applier;
pub use self::decision::{AppliedChange, Command, Condition, Decided, NotApplied, Refusal};
pub use self::drafting::{CatalogCommand, Draft};
pub use self::joining::{NotJoined, Reach, Voices};
pub use self::members::MemberDecision;
pub use self::tables::{TableCommand, TableOperation};
use crate::catch_up::{Adopted, RequestPlace};
use crate::idempotency::{IdempotencyRecord, KeptRecord, Known, RequestIdentity};
use crate::{Body, Catalog, Change, Exceptions, ItemDelta, ItemKey, Streams, conflicts};

/// See the module.
#[derive(Debug)]
pub struct Leader {
    replica: ReplicaId,
    applier: Applier,
    /// What is applied without the own stream, shared by the changes that depend on it.
    deps: Arc<VersionVector>,
    cut: Arc<VersionVector>,
    limits: ItemLimits,
    /// Changes that have been here for as long as conflicts are kept.
    old: VersionVector,
}

impl Leader {
    /// The leader of `replica`, going on from what was recovered.
    pub fn resume(replica: ReplicaId, recovered: Applier) -> Self {
        let mut leader = Self {
            replica,
            applier: recovered,
            deps: Arc::default(),
            cut: Arc::default(),
            limits: ItemLimits::default(),
            old: VersionVector::new(),
        };
        leader.refresh_deps();
        leader
    }

    /// The same, with other limits for items.
    #[must_use]
    pub fn with_limits(self, limits: ItemLimits) -> Self {
        Self { limits, ..self }
    }

    /// The same, whose clock may run so far ahead of the wall clock.
    #[must_use]
    pub fn with_clock_ahead_max(self, ahead_ms_max: u64) -> Self {
        Self { applier: self.applier.with_clock_ahead_max(ahead_ms_max), ..self }
    }

    /// Who it writes as.
    pub fn replica(&self) -> ReplicaId {
        self.replica
    }

    /// Everything applied, what is not yet durable included.
    pub fn applied(&self) -> &VersionVector {
        self.applier.applied()
    }

    /// The tables, those not yet durable included.
    pub fn catalog(&self) -> &Arc<Catalog> {
        self.applier.catalog()
    }

    /// The record of a named request that has been done, which is then not to be decided again.
    pub fn repeated(
        &mut self,
        request: &RequestIdentity,
    ) -> Result<Option<Arc<KeptRecord>>, Refusal> {
        match self.applier.recognize(request) {
            Known::No => Ok(None),
            Known::Done(kept) => Ok(Some(kept)),
            Known::Reused => Err(Refusal::RequestNameReused),
            Known::Full { room_in_ms } => Err(Refusal::TooManyNamedRequests { room_in_ms }),
        }
    }

    /// Forgets what has been here for long enough: answers to named requests in `aged.requests` now,
    /// and conflicts in `aged.conflicts` with the next write to their items. Answers which records
    /// went, so that they are removed from what is stored.
    pub fn forget(&mut self, aged: Aged) -> Vec<RequestPlace> {
        self.old = aged.conflicts;
        self.applier.forget_requests(aged.now_ms, &aged.requests)
    }

    /// Whether another replica is the home of `item`, or a takeover is under way.
    pub fn is_fenced(&self, item: &ItemKey) -> bool {
        self.catalog().by_id(&item.table).is_some_and(|table| !table.is_writable_by(self.replica))
    }

    /// Decides a command on one item, whose present state is `state`. The caller has ruled out
    /// [`Self::is_fenced`].
    pub fn decide(
        &mut self,
        now_ms: u64,
        command: Command,
        state: Option<&ItemState>,
    ) -> Result<Decided, Refusal> {
        if !self.is_member() {
            return Err(Refusal::NotAMember);
        }
        let Command { item, operation, condition, request, span, claim } = command;
        let definition = self.catalog().by_id(&item.table);
        let definition = definition.ok_or(Refusal::NoSuchTable)?.clone();
        let resolver = definition.shape.resolver.resolver();
        let mut state = match state {
            Some(state) => state.clone(),
            None => ItemState::new(definition.shape.data_type),
        };
        let cut = self.catalog().cut_in(&item.table);
        state.forget(cut);
        let existed = resolver.shown(&state).is_value();
        let settles = match &operation {
            Operation::Settle(settlement) => Some((settlement.clone(), state.clone())),
            _ => None,
        };
        // A deleted item has conflicts, and a version to settle them by.
        let has_version =
            existed || settles.is_some() && matches!(condition, Some(Condition::Versions(_)));
        let is_present = |version: &VersionVector| state.has_version(version, cut);
        let present = (state.context(), &is_present as condition::IsPresent<'_>);
        let version = condition::check(condition, definition.shape.resolver, present, has_version)?;
        let is_put = matches!(operation, Operation::Put(_));
        let tells_value = match operation {
            Operation::Put(_) => definition.shape.resolver.ranks(),
            Operation::Delete | Operation::Settle(_) => false,
            _ => true,
        };
        let basis = (&state, version.as_ref());
        let delta = self.delta(resolver, basis, operation, request.is_some())?;
        let epoch = Epoch { reign: definition.reign.epoch, claim };
        let floor = state.latest_stamp().unwrap_or_default().in_epoch(epoch);
        let written = self.next_name(now_ms, Some(floor))?;
        resolver.join(&mut state, written, &delta);
        // The version that is answered names all that stands side by side, so whoever may go on with it is shown
        // all of that.
        let tells_value =
            tells_value || is_put && matches!(resolver.shown(&state), Shown::Siblings(_));
        let settled = settles.and_then(|(settlement, before)| {
            conflicts::settled(&item, (&before, &state), definition.shape.resolver, &settlement)
        });
        let ItemKey { table, key } = item.clone();
        let mut change = self.change(written, Body::Items(vec![ItemDelta { table, key, delta }]));
        change.span = span;
        let resolver = definition.shape.resolver;
        let mut decided = Decided { change, item, state, resolver, existed, tells_value, settled };
        if let Some(RequestIdentity { request, .. }) = request {
            let answer = decided.given();
            decided.change.idempotency = Some(IdempotencyRecord { request, answer });
            self.applier.remember(&decided.change);
        }
        Ok(decided)
    }

    /// What `operation` does to an item in a state, or to the version of it that it builds upon.
    fn delta(
        &self,
        resolver: &dyn Resolver,
        (state, version): (&ItemState, Option<&VersionVector>),
        operation: Operation,
        is_named: bool,
    ) -> Result<Delta, OperationError> {
        let mut limits = self.limits;
        let mut remembered = 0;
        if is_named {
            // What is left beside it is remembered with its answer, which is a part of the change.
            limits.conflict_bytes_max = limits.conflict_bytes_max.min(limits.value_bytes_max);
            remembered = set_bytes(resolver, state, &operation);
        }
        let mut delta = resolver.operate(state, self.replica, operation, version, &limits)?;
        let bytes_max = limits.value_bytes_max;
        // Regions may have made the set longer together than one may.
        if remembered > 0 && remembered + delta.bytes() > ItemLimits::CHANGE_VALUES_MAX * bytes_max
        {
            return Err(OperationError::TooLarge { bytes_max });
        }
        letting_go::let_go(resolver, state, &mut delta, &self.old, &self.limits);
        if self.applier.cut().get(&self.replica) > 0 {
            delta.begin_anew(state, &self.replica);
        }
        let max = Delta::REPLACED_MAX;
        if delta.most_named() > max {
            Err(OperationError::TooManyReplaced { max })
        } else {
            Ok(delta)
        }
    }

    /// Joins a change of another replica; see [`Applier::apply`]. How far this one has written only the
    /// leader knows, so that the intake has let pass what `change` says of it.
    pub fn apply<E>(
        &mut self,
        change: &Change,
        state: impl FnMut(&ItemKey) -> Result<Option<Arc<ItemState>>, E>,
    ) -> Result<AppliedChange, NotApplied<E>> {
        let seq = change.deps.get(&self.replica);
        if seq > self.applied().get(&self.replica) {
            return Err(NotApplied::OwnFuture { dot: change.dot, seq });
        }
        let applied = self.applier.apply(change, state)?;
        if applied.is_new {
            self.refresh_deps();
        }
        Ok(applied)
    }

    /// Takes a peer's tables in the place of its own.
    pub fn take_catalog(&mut self, catalog: Arc<Catalog>) {
        self.applier.take_catalog(catalog);
    }

    /// Keeps the answer to a named request that another region has told of.
    pub fn keep(&mut self, kept: KeptRecord) {
        self.applier.keep(kept);
    }

    /// What is set aside, what is not yet durable included.
    pub fn exceptions(&self) -> &Exceptions {
        self.applier.exceptions()
    }

    /// Takes in that what is adopted has been applied by joining states; see [`Applier::adopt`].
    pub fn adopt(&mut self, adopted: &Adopted, stamp_floor: HybridTimestamp) {
        self.applier.adopt(&adopted.streams, stamp_floor);
        self.applier.adopt_exceptions(&adopted.exceptions);
        self.refresh_deps();
    }

    /// Names the next change, later than all that its item has `seen`: what is refused is refused before.
    fn next_name(
        &mut self,
        now_ms: u64,
        seen: Option<HybridTimestamp>,
    ) -> Result<Written, Refusal> {
        if self.deps.len() >= Streams::REPLICAS_MAX {
            return Err(Refusal::TooManyReplicas);
        }
        Ok(self.applier.author(self.replica, now_ms, seen))
    }

    fn change(&self, written: Written, body: Body) -> Change {
        Change {
            dot: written.dot,
            stamp: written.stamp,
            deps: self.deps.clone(),
            cut: self.cut.clone(),
            body,
            idempotency: None,
            span: None,
        }
    }

    fn refresh_deps(&mut self) {
        let others = self.applied().iter().filter(|(replica, _)| *replica != self.replica);
        self.deps = Arc::new(others.collect());
    }
}

/// Changes that have been here for so long that they may be forgotten, whatever their stamps say.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Aged {
    /// The time, as far as it is certain, in ms since 1970.
    pub now_ms: u64,
    /// Changes whose answers to named requests are over.
    pub requests: VersionVector,
    /// Changes whose conflicts need not be kept.
    pub conflicts: VersionVector,
}

/// How long a set is that `operation` changes in part, and whose elements are then told.
fn set_bytes(resolver: &dyn Resolver, state: &ItemState, operation: &Operation) -> usize {
    match (operation, resolver.shown(state).value()) {
        (Operation::Elements { .. }, Some(ShownValue::Set(set))) => {
            set.elements().map(|element| element.text().as_str().len() + 1).sum()
        }
        _ => 0,
    }
}

#[cfg(test)]
mod tests;
