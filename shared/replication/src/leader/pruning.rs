//! A pruning ends the conflicts of an item that nobody has written for their whole retention.
//!
//! Two regions write a cart, and the application then deletes it. The losing address would stay for ever, because
//! only a write prunes. So one region authors a delta that replaces the losing writes and writes no value. It
//! cannot win over a concurrent write, or lose to one, and it keeps the deadlines. The feed reports it, or a
//! consumer's versions and counts of conflicts would stay wrong.
//!
//! All changes of the item must be old, because after a long partition a losing write is far older than its conflict.
//! A pruned loser cannot return: if a region that has never seen it deletes the winner, the item is empty.
//!
//! Siblings and revisions are no losing writes, and stay. So do restored values; see [`super::conflict_limits`].

use core::iter::zip;
use std::sync::Arc;

use tombolo_causality::{Dot, HybridTimestamp, Partition, ReplicaId, VersionVector};
use tombolo_datatypes::{Delta, ItemLimits, ItemState, Path, Restoration, Work, WriteId};
use tombolo_resolvers::{Resolver, VisibleItem};

use super::expiry::{can_keep_deadlines, has_wholly_expired};
use super::item_write::{ALWAYS_FITTING_BYTES, Prepared};
use super::write::{ITEM_BYTES, PreparedEntry};
use super::{Decided, Leader, PerItem, WriteCommand, WriteRefusal, conflict_limits};
use crate::{Catalog, ItemKey, TableShape};

/// The planned delta for one idle item. Planning takes as long as the item is, so the leader leaves it to its caller.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Pruning {
    item: ItemKey,
    /// The only version of the item for which the plan holds.
    version: VersionVector,
    delta: Delta,
    conflicts: usize,
    needs_all_members: bool,
}

/// A change that prunes idle items.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Pruned {
    /// The change, and the items after it.
    pub decided: Decided,
    /// The number of conflicts that it ends.
    pub conflicts: usize,
}

impl Pruning {
    /// The size of the prunings in one change, and of the list of writes that one of them ends. It leaves room for
    /// the last step of a plan in a change that fits any frame.
    pub const BYTES_MAX: usize = 512 << 10;

    /// Returns true if the items of `table` can have conflicts that end by age.
    pub fn covers(table: &TableShape) -> bool {
        !table.resolver.keeps_siblings()
            && !table.data_type.is_synced()
            && Delta::empty(table.data_type).is_some()
    }

    /// Plans the pruning of `item`, if all changes to it are `expired` and it has a conflict to end. Collection
    /// takes an item whose deadline has passed at `now_ms`.
    pub fn plan(
        catalog: &Catalog,
        item: &ItemKey,
        state: &ItemState,
        expired: &VersionVector,
        now_ms: u64,
    ) -> Option<Self> {
        let table = &catalog.by_id(&item.table)?.shape;
        let is_idle = expired.descends(state.context());
        if !is_idle || !Self::covers(table) || has_wholly_expired(state, now_ms) {
            return None;
        }
        if state.losers_may_set_deadline() {
            return None;
        }
        let resolver = table.resolver.resolver();
        let mut state = state.clone();
        state.collect_tombstones(catalog.horizon_in(&item.table));
        let mut delta = first_delta(&state, &ItemLimits::default())?;
        if can_keep_deadlines(catalog.gate(), table) {
            delta.keep_deadlines(VersionVector::new());
        } else if !state.deadlines().is_empty() {
            // An older member would take the pruning for a write that never expires.
            return None;
        }
        let after = end_conflicts(resolver, &state, &mut delta)?;
        // The increments of a Redis key, and rarely a deadline, depend on a losing write. Such an item keeps its conflicts.
        if !looks_alike(resolver, &state, &after) {
            return None;
        }
        let left = resolver.all_conflicts(&after).len();
        let conflicts = resolver.all_conflicts(&state).len().saturating_sub(left);
        let needs_all_members = state.has_hidden_data();
        let version = state.context().clone();
        Some(Self { item: item.clone(), version, delta, conflicts, needs_all_members })
    }

    /// Returns the item.
    pub fn item(&self) -> &ItemKey {
        &self.item
    }

    /// Estimates from above what it adds to a change.
    pub fn bytes(&self) -> usize {
        ITEM_BYTES + self.item.key.as_str().len() + self.delta.bytes()
    }

    /// Returns true if it could change the effect of a concurrent write, and so waits while a member is away.
    ///
    /// It then removes the hidden kind of a Redis key, which a restore shows again without a copy.
    pub fn needs_all_members(&self) -> bool {
        self.needs_all_members
    }

    /// Estimates the leader's work for it.
    pub fn work(&self) -> Work {
        self.delta.work()
    }
}

/// Returns the delta that a pruning of `state` extends. It removes the hidden data of a Redis key.
fn first_delta(state: &ItemState, limits: &ItemLimits) -> Option<Delta> {
    let may_be_undone =
        |restored: &Restoration<'_>| state.outcome(restored.element, &restored.by.dot).is_some();
    match state.clear_hidden_data(limits) {
        // An undo could show the hidden data again.
        Some(_) if state.restorations().iter().any(may_be_undone) => None,
        Some(removal) => Some(removal),
        None => Delta::empty(state.data_type()),
    }
}

/// Extends `delta` to end the conflicts of `state`, and returns the state after it.
fn end_conflicts(
    resolver: &dyn Resolver,
    state: &ItemState,
    delta: &mut Delta,
) -> Option<ItemState> {
    // A losing container of a document becomes a conflict once the writes beneath it are gone.
    let bytes_max = Pruning::BYTES_MAX.saturating_add(delta.bytes());
    let mut after = state.clone();
    let mut joined_bytes = None;
    while delta.bytes() < bytes_max {
        conflict_limits::prune_all(resolver, &after, delta, bytes_max);
        after.clean_up(delta);
        if joined_bytes.replace(delta.bytes()) == Some(delta.bytes()) {
            break;
        }
        after = dry_run(resolver, state, delta)?;
    }
    let unseen = state.unseen_deadlines(&after);
    if delta.keeps_deadlines() && !unseen.is_empty() {
        delta.keep_deadlines(unseen);
        after = dry_run(resolver, state, delta)?;
    }
    let (path, dot) = first_pruned(resolver, state, delta)?;
    delta.mark_as_pruning(path, dot);
    Some(after)
}

/// Returns a losing or covered write that `delta` replaces.
fn first_pruned<'a>(
    resolver: &dyn Resolver,
    state: &'a ItemState,
    delta: &Delta,
) -> Option<(Option<&'a Path>, Dot)> {
    let lost = resolver.all_conflicts(state).into_iter();
    let lost = lost.map(|lost| (lost.element, lost.lost.written.dot));
    let settled = state.decisions().into_iter().map(|mark| (mark.element, mark.written.dot));
    lost.chain(settled).find(|(path, dot)| delta.superseded(*path).binary_search(dot).is_ok())
}

/// Applies `delta` to a copy of `state`, as the latest possible change of a replica that has not written it.
fn dry_run(resolver: &dyn Resolver, state: &ItemState, delta: &Delta) -> Option<ItemState> {
    let (writer, _) = state.context().iter().next()?;
    let author = ReplicaId { partition: Partition::AGREED, ..writer };
    let written = WriteId { stamp: HybridTimestamp::MAX, dot: Dot::new(author, u64::MAX) };
    let mut after = state.clone();
    resolver.join(&mut after, written, delta);
    Some(after)
}

/// Returns true if readers find the same value and the same deadline in both states.
fn looks_alike(resolver: &dyn Resolver, before: &ItemState, after: &ItemState) -> bool {
    let shown = |state| match resolver.visible(state) {
        VisibleItem::Value(value, _) => Some((value, resolver.deadline(state))),
        VisibleItem::Absent | VisibleItem::Siblings(_) => None,
    };
    shown(before) == shown(after)
}

impl Leader {
    /// Makes one change of the `prunings` of one table, without those whose items have changed since their plan.
    /// Returns `None` if none is left.
    ///
    /// `states` has the current state of each item, and `command` the clock and the commit point. The caller has
    /// ruled out [`Self::is_fenced`].
    pub fn prune(
        &mut self,
        now_ms: u64,
        command: &WriteCommand,
        prunings: Vec<Pruning>,
        states: &[Option<Arc<ItemState>>],
    ) -> Result<Option<Pruned>, WriteRefusal> {
        if !self.is_member() {
            return Err(WriteRefusal::NotAMember);
        }
        let mut entries = PerItem::new();
        let mut conflicts = 0;
        for (pruning, state) in zip(prunings, states) {
            let ended = pruning.conflicts;
            let state = state.as_deref();
            if let Some(prepared) = state.and_then(|it| self.prepare_pruning(pruning, it, command))
            {
                entries.push(PreparedEntry::Write(prepared, 0));
                conflicts += ended;
            }
        }
        if entries.is_empty() {
            return Ok(None);
        }
        Ok(Some(Pruned { decided: self.conclude(now_ms, command, entries)?, conflicts }))
    }

    fn prepare_pruning(
        &self,
        Pruning { item, version, mut delta, .. }: Pruning,
        state: &ItemState,
        command: &WriteCommand,
    ) -> Option<Prepared> {
        let definition = self.catalog().by_id(&item.table)?;
        let table = &definition.shape;
        let mut state = state.clone();
        state.collect_tombstones(self.catalog().horizon_in(&item.table));
        self.inherit_rank(&mut delta, &state, definition.reign.epoch, command);
        let now_ms = self.catalog().expiry_ms(command.clock_ms);
        let bytes_max = self.limits.change_bytes_max.max(ALWAYS_FITTING_BYTES);
        // The table may have moved to a custom resolver, whose inputs the losing writes are now.
        let is_current = Pruning::covers(table)
            && *state.context() == version
            && !has_wholly_expired(&state, now_ms);
        (is_current && delta.bytes() <= bytes_max).then(|| Prepared {
            item,
            existed: table.resolver.resolver().exists_at(&state, now_ms),
            state: Arc::new(state),
            delta_bytes: delta.bytes(),
            delta,
            resolver: table.resolver,
            is_put: false,
            returns_value: false,
            settlement: None,
            joined: None,
            charge: None,
        })
    }
}
