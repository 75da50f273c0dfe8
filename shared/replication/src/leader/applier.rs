//! The applier applies changes in causal order. The leader and journal replay share it.

use std::sync::Arc;

use tombolo_causality::{Dot, HybridClock, HybridTimestamp, ReplicaId, VersionVector};
use tombolo_datatypes::{ItemState, TentativeWrite};
use tombolo_resolvers::WriteId;

use super::{AppliedChange, ApplyError};
use crate::anomaly::AnomalySign;
use crate::tentative::{self, Fate, TentativeItem, VoidWrite};
use crate::{
    AgreedHorizon, Body, Catalog, Change, ClaimTerm, Consistency, Exceptions, ItemDelta, ItemKey,
    LossRecord, Membership, QuarantineReason, StartRecord, Streams, TableDefinition, TableId,
};

/// A region's applied vector, clock, catalog and quarantine.
#[derive(Clone, Debug)]
pub struct Applier {
    applied: VersionVector,
    clock: HybridClock,
    /// The largest stamp applied or issued, however far ahead of the clock it is.
    latest_stamp: HybridTimestamp,
    catalog: Arc<Catalog>,
    exceptions: Exceptions,
}

impl Applier {
    /// Resumes from the changes in `applied`, whose largest stamp is `stamp_floor`.
    pub fn resume(applied: VersionVector, stamp_floor: HybridTimestamp, catalog: Catalog) -> Self {
        let clock = HybridClock::resume(stamp_floor);
        let exceptions = Exceptions::default();
        let catalog = Arc::new(catalog);
        Self { applied, clock, latest_stamp: stamp_floor, catalog, exceptions }
    }

    /// Returns a copy for drafting or preparing a change.
    pub(super) fn scratch(&self) -> Self {
        let empty = Self::resume(self.applied.clone(), self.latest_stamp, Catalog::default());
        Self { clock: self.clock.clone(), catalog: Arc::clone(&self.catalog), ..empty }
    }

    /// Sets the quarantined changes.
    #[must_use]
    pub fn with_exceptions(self, exceptions: Exceptions) -> Self {
        Self { exceptions, ..self }
    }

    #[must_use]
    pub(super) fn with_clock_ahead_max(self, ahead_ms_max: u64) -> Self {
        Self { clock: self.clock.with_ahead_max(ahead_ms_max), ..self }
    }

    /// Returns the applied changes.
    pub fn applied(&self) -> &VersionVector {
        &self.applied
    }

    pub(super) fn latest_stamp(&self) -> HybridTimestamp {
        self.latest_stamp
    }

    pub(super) fn observe(&mut self, stamp: HybridTimestamp) {
        self.clock.observe(stamp);
        self.note_stamp(stamp);
    }

    /// Records that an item may have `stamp`. The clock does not follow it.
    pub(super) fn note_stamp(&mut self, stamp: HybridTimestamp) {
        self.latest_stamp = self.latest_stamp.max(stamp.time());
    }

    /// Returns true if the clock would not follow `stamp` at `now_ms`.
    pub(super) fn is_ahead(&self, stamp: HybridTimestamp, now_ms: u64) -> bool {
        stamp.millis() > self.clock.latest_ms(now_ms)
    }

    /// Returns the quarantined changes.
    pub fn exceptions(&self) -> &Exceptions {
        &self.exceptions
    }

    /// Returns the catalog.
    pub fn catalog(&self) -> &Arc<Catalog> {
        &self.catalog
    }

    /// Joins a change into the states of its items. An error means that nothing was applied.
    ///
    /// `state` reads an item's current state and is called once per item, in order. Deltas of dropped tables
    /// are counted and ignored. An inapplicable change is quarantined whole. It still counts as applied, so
    /// its stream continues and its idempotent request is not executed twice.
    pub fn apply<E>(
        &mut self,
        change: &Change,
        mut state: impl FnMut(&ItemKey) -> Result<Option<Arc<ItemState>>, E>,
    ) -> Result<AppliedChange, ApplyError<E>> {
        let dot = change.dot;
        if self.applied.contains(&dot) {
            return Ok(AppliedChange::default());
        }
        if dot.seq != self.applied.get(&dot.replica) + 1 || !self.applied.descends(&change.deps) {
            return Err(ApplyError::OutOfOrder { dot });
        }
        if change.is_behind(self.horizon()) {
            return Err(ApplyError::BeforeHorizon { dot });
        }
        let mut applied = AppliedChange { is_new: true, ..AppliedChange::default() };
        applied.quarantined = self.quarantine_reason(change);
        match (applied.quarantined, &change.body) {
            (Some(reason), _) => self.quarantine(dot, reason)?,
            (None, Body::Items(items)) => {
                applied.states.reserve_exact(items.len());
                for (index, item) in items.iter().enumerate() {
                    let tentative = change.tentative.as_ref().map(|it| it.item(index));
                    self.join(change, item, tentative, &mut state, &mut applied)?;
                }
            }
            (None, Body::Define(definition)) => self.define((**definition).clone()),
            (None, Body::Redefine(definition)) => self.redefine(definition),
            (None, Body::RedefineMany(definitions)) => {
                for definition in definitions {
                    self.redefine(definition);
                }
            }
            (None, Body::Drop(table)) => self.drop_table(table),
            (None, Body::Alter { table, consistency }) => self.alter(table, *consistency, dot),
            (None, Body::Install(function)) => {
                Arc::make_mut(&mut self.catalog).install(Arc::clone(function));
            }
            (None, Body::DeleteFunction(name)) => {
                Arc::make_mut(&mut self.catalog).remove_function(name);
            }
            (None, Body::Members(members)) => self.update_members(members),
            (None, Body::Spaces(records)) => {
                Arc::make_mut(&mut self.catalog).record_spaces(records);
            }
            (None, Body::Collect(horizon, times)) => {
                self.collect(AgreedHorizon { horizon: horizon.clone(), by: dot, times: *times });
            }
            (None, Body::Upgrade(protocol)) => Arc::make_mut(&mut self.catalog).upgrade(*protocol),
            (None, &Body::ClaimTerm(term)) => {
                Arc::make_mut(&mut self.catalog).record_claim_term(ClaimTerm { term, dot });
            }
            (None, Body::Start { id, number }) => {
                self.record_start(StartRecord { dot, id: *id, number: *number });
            }
            (None, Body::Loss(loss)) => self.record_loss(LossRecord::new(*loss, dot, &change.deps)),
            (None, Body::Announce(_) | Body::Stub(_)) => {}
        }
        self.learn(change);
        Ok(applied)
    }

    /// Counts `change` as applied.
    pub(super) fn learn(&mut self, change: &Change) {
        self.observe(change.stamp);
        self.note_stamp(change.latest_time());
        self.applied.learn(change.dot);
    }

    fn quarantine_reason(&self, change: &Change) -> Option<QuarantineReason> {
        match &change.body {
            Body::Items(items) => {
                let is_of_another_type = |item: &ItemDelta| {
                    let table = self.catalog.by_id(&item.table);
                    table.is_some_and(|table| table.shape.data_type != item.delta.body.data_type())
                };
                let has_seen = |other: &Dot| change.has_seen(other);
                if items.iter().any(is_of_another_type) {
                    Some(QuarantineReason::WrongType)
                } else if items.iter().all(|item| item.delta.references_only(has_seen)) {
                    None
                } else {
                    Some(QuarantineReason::Unseen)
                }
            }
            Body::Define(_) => {
                let is_full = self.catalog.len() >= Catalog::TABLES_MAX;
                is_full.then_some(QuarantineReason::TooManyTables)
            }
            Body::Install(function) => (!self.catalog.has_room_for(&function.name))
                .then_some(QuarantineReason::TooManyTables),
            Body::Collect(horizon, _) => {
                (!change.has_seen_all(horizon)).then_some(QuarantineReason::Unseen)
            }
            Body::Redefine(_)
            | Body::RedefineMany(_)
            | Body::Drop(_)
            | Body::DeleteFunction(_)
            | Body::Alter { .. }
            | Body::Members(_)
            | Body::Spaces(_)
            | Body::Upgrade(_)
            | Body::ClaimTerm(_)
            | Body::Start { .. }
            | Body::Loss(_)
            | Body::Announce(_)
            | Body::Stub(_) => None,
        }
    }

    fn quarantine<E>(&mut self, dot: Dot, reason: QuarantineReason) -> Result<(), ApplyError<E>> {
        if self.exceptions.is_full() {
            let max = Exceptions::CHANGES_MAX;
            return Err(ApplyError::TooManyExceptions { dot, reason, max });
        }
        self.exceptions.add(dot, reason);
        Ok(())
    }

    pub(super) fn join<E>(
        &self,
        change: &Change,
        ItemDelta { table, key, delta }: &ItemDelta,
        mut tentative: Option<TentativeItem>,
        state: &mut impl FnMut(&ItemKey) -> Result<Option<Arc<ItemState>>, E>,
        applied: &mut AppliedChange,
    ) -> Result<(), ApplyError<E>> {
        let dot = change.dot;
        let Some(definition) = self.catalog.by_id(table) else {
            applied.of_dropped_tables += 1;
            return Ok(());
        };
        let shape = &definition.shape;
        let item = ItemKey { table: *table, key: key.clone() };
        let written = WriteId { dot, stamp: change.stamp };
        if let Some(TentativeItem { increment, .. }) = tentative {
            match self.catalog.fates(definition)(written) {
                Fate::Tentative => {}
                Fate::Committed | Fate::Forgotten => tentative = None,
                Fate::Void => {
                    let write = Arc::new(TentativeWrite::new(written, delta, increment));
                    applied.void.push(VoidWrite { item, write });
                    return Ok(());
                }
            }
        }
        let horizon = self.catalog.horizon_if(definition.collects_tombstones());
        let present = state(&item).map_err(ApplyError::State)?;
        let before =
            present.as_ref().filter(|it| AnomalySign::is_possible(change, delta, it)).cloned();
        let mut next = match present {
            Some(present) => Arc::unwrap_or_clone(present),
            None => ItemState::new(shape.data_type),
        };
        next.collect_for(delta, horizon);
        let widened = delta.superseding_collected(&next, &horizon);
        let resolver = shape.resolver.resolver();
        let delta = widened.as_ref().unwrap_or(delta);
        let is_new = tentative::join(resolver, &mut next, (written, delta), tentative, horizon);
        if let Some(before) = before {
            applied.signs.extend(AnomalySign::of(change, &item, delta, resolver, &before, &next));
        }
        if is_new {
            applied.states.push((item, next));
        }
        Ok(())
    }

    /// Allocates the next dot of `replica`, and a stamp later than `seen`.
    pub(super) fn author(
        &mut self,
        replica: ReplicaId,
        now_ms: u64,
        seen: Option<HybridTimestamp>,
    ) -> WriteId {
        let dot = Dot::new(replica, self.applied.get(&replica) + 1);
        self.applied.learn(dot);
        let stamp = self.clock.stamp(now_ms, seen);
        self.note_stamp(stamp);
        WriteId { dot, stamp }
    }

    /// Marks `streams` as applied by state transfer. None of their stamps exceeds `stamp_floor`.
    pub fn adopt(&mut self, streams: &Streams, stamp_floor: HybridTimestamp) {
        self.applied.join(&streams.vector());
        self.observe(stamp_floor);
    }

    /// Adds the changes that the donor quarantined in the adopted streams.
    pub fn adopt_exceptions(&mut self, exceptions: &Exceptions) {
        for (dot, reason) in exceptions.iter() {
            self.exceptions.add(dot, reason);
        }
    }

    /// Replaces the catalog with one from a state transfer.
    pub fn replace_catalog(&mut self, catalog: Arc<Catalog>) {
        self.catalog = catalog;
    }

    pub(super) fn define(&mut self, definition: TableDefinition) {
        Arc::make_mut(&mut self.catalog).define(definition);
    }

    pub(super) fn redefine(&mut self, definition: &TableDefinition) {
        Arc::make_mut(&mut self.catalog).redefine(definition);
    }

    pub(super) fn alter(&mut self, table: &TableId, consistency: Consistency, dot: Dot) {
        Arc::make_mut(&mut self.catalog).alter(table, consistency, dot);
    }

    pub(super) fn update_members(&mut self, members: &Membership) {
        Arc::make_mut(&mut self.catalog).update_members(members.clone());
    }

    pub(super) fn record_start(&mut self, record: StartRecord) {
        Arc::make_mut(&mut self.catalog).record_start(record);
    }

    pub(super) fn record_loss(&mut self, record: LossRecord) {
        Arc::make_mut(&mut self.catalog).record_loss(record);
    }

    /// Returns the collection horizon.
    pub fn horizon(&self) -> &VersionVector {
        self.catalog.horizon()
    }

    pub(super) fn collect(&mut self, collected: AgreedHorizon) {
        Arc::make_mut(&mut self.catalog).collect(collected);
    }

    pub(super) fn drop_table(&mut self, table: &TableId) {
        Arc::make_mut(&mut self.catalog).remove(table);
    }
}
