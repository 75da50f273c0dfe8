//! A `sync` or `semi_sync` home writes tentatively, so that a failover can void what it never confirmed.
//!
//! ```text
//!                 ┌─ enough followers hold it, or the next home has it ─▶ committed
//! tentative write ┤
//!                 └─ the next home began without it: a cut ─────────────▶ void
//! ```
//!
//! Every region applies a tentative write at once, and keeps the item's earlier state in an undo log. A cut
//! rolls the item back from that log, so no region needs another's help. Each write carries the home's commit
//! point, as Raft's entries carry the commit index, and so undo logs stay short.
//!
//! The terms come from "Managing Update Conflicts in Bayou" (Terry et al., 1995).

mod committed;

use std::sync::Arc;

use tombolo_causality::{Dot, VersionVector};
use tombolo_datatypes::{Delta, Horizon, ItemState, TentativeWrite, UndoLog, WriteId};
use tombolo_resolvers::Resolver;

pub use self::committed::{CommittedRows, CommittedWrites};
use crate::{Catalog, ItemKey, TableDefinition};

/// The mark of a tentative change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Tentative {
    /// The author's writes of this epoch are committed up to this sequence.
    pub committed: u64,
    /// The [`TentativeWrite::increment`] of each item, up to the last one that is not 0.
    pub increments: Vec<i64>,
}

/// The part of a [`Tentative`] mark that concerns one item.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TentativeItem {
    /// See [`Tentative::committed`].
    pub committed: u64,
    /// See [`TentativeWrite::increment`].
    pub increment: i64,
}

impl Tentative {
    pub(crate) fn new(committed: u64) -> Self {
        Self { committed, increments: Vec::new() }
    }

    /// Adds the item at `index`, which follows all added before.
    pub(crate) fn add(&mut self, index: usize, increment: i64) -> TentativeItem {
        assert!(self.increments.len() <= index, "items are marked in their order");
        if increment != 0 {
            self.increments.resize(index, 0);
            self.increments.push(increment);
        }
        self.item(index)
    }

    /// Returns the mark of the change's item at `index`.
    pub fn item(&self, index: usize) -> TentativeItem {
        let increment = self.increments.get(index).copied().unwrap_or(0);
        TentativeItem { committed: self.committed, increment }
    }
}

/// The point up to which enough followers hold a home's writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CommitPoint {
    /// The epoch of the reign.
    pub epoch: u32,
    /// The last sequence of the home that enough followers hold.
    pub seq: u64,
}

/// The present status of a write that was made tentatively.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fate {
    /// The write stays for good.
    Committed,
    /// A failover may still void the write.
    Tentative,
    /// The write has no effect.
    Void,
    /// The cut of the write's epoch is forgotten. Only an old copy of a directory still holds the write as tentative.
    /// The copy discards it, and the state transfer that the copy needs anyway brings it back if it was committed.
    Forgotten,
}

/// A write that a failover has voided.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VoidWrite {
    /// Its item.
    pub item: ItemKey,
    /// The write.
    pub write: Arc<TentativeWrite>,
}

/// An item takes no write while it has this many tentative ones.
const ITEM_WRITES_MAX: usize = 1_024;
/// An item takes no write while its tentative ones have this size.
const ITEM_BYTES_MAX: usize = 8 << 20;

impl CommitPoint {
    /// Returns the fate of a tentative write, as far as this point tells it.
    pub fn fate(self, written: WriteId) -> Fate {
        let is_covered = written.stamp.epoch().reign == self.epoch && written.dot.seq <= self.seq;
        if is_covered { Fate::Committed } else { Fate::Tentative }
    }

    /// Returns true if `state` has as many tentative writes beyond this point as an item may have.
    pub fn is_full(self, state: &ItemState) -> bool {
        let writes = state.undo_log().into_iter().flat_map(|undo| &undo.writes);
        let writes = writes.filter(|write| self.fate(write.written) == Fate::Tentative);
        writes.clone().count() >= ITEM_WRITES_MAX
            || writes.map(|write| write.delta.bytes()).sum::<usize>() >= ITEM_BYTES_MAX
    }
}

impl Catalog {
    /// Returns the fate of the tentative write `dot` of `epoch` to `table`.
    pub fn fate(&self, table: &TableDefinition, epoch: u32, dot: Dot) -> Fate {
        let reign = &table.reign;
        if reign.has_voided(epoch, dot) {
            Fate::Void
        } else if epoch <= reign.forgotten {
            Fate::Forgotten
        } else if epoch < reign.holder.map_or(reign.epoch, |holder| holder.epoch) {
            Fate::Committed
        } else if epoch == reign.epoch && self.horizon().contains(&dot) {
            // Every member had it before any takeover began.
            Fate::Committed
        } else {
            Fate::Tentative
        }
    }

    /// Returns [`Self::fate`] for the writes of an undo log.
    pub fn fates<'a>(&'a self, table: &'a TableDefinition) -> impl Fn(WriteId) -> Fate + 'a {
        move |written| self.fate(table, written.stamp.epoch().reign, written.dot)
    }
}

/// Joins a delta of `change` into `state` and keeps its undo log current. Returns true if the delta was new.
pub(crate) fn join(
    resolver: &dyn Resolver,
    state: &mut ItemState,
    (change, delta): (WriteId, &Delta),
    tentative: Option<TentativeItem>,
    horizon: Horizon<'_>,
) -> bool {
    let written = delta.write_id(change);
    if tentative.is_none() && state.undo_log().is_none() || state.context().contains(&written.dot) {
        return resolver.join(state, written, delta);
    }
    let epoch = written.stamp.epoch().reign;
    let point = CommitPoint { epoch, seq: tentative.map_or(0, |it| it.committed) };
    let is_committed = |write: &Arc<TentativeWrite>| point.fate(write.written) == Fate::Committed;
    let undo = state.take_undo_log().filter(|undo| !undo.writes.iter().all(is_committed));
    let (mut base, mut writes) = match undo {
        Some(UndoLog { base, writes }) => (Arc::unwrap_or_clone(base), writes),
        None => (state.clone(), Vec::new()),
    };
    let oldest = writes.first().map(|write| write.written);
    for write in writes.extract_if(.., |write| is_committed(write)) {
        rejoin(resolver, &mut base, &write, &horizon);
    }
    // A tentative write may have extended the deadline of the base.
    base.collect_for(delta, if writes.is_empty() { horizon } else { horizon.vector.into() });
    if let Some(TentativeItem { increment, .. }) = tentative {
        writes.push(Arc::new(TentativeWrite::new(change, delta, increment)));
        // A state transfer can bring a later epoch's write before the log brings this one.
        sort(&mut writes);
    } else {
        resolver.join(&mut base, written, delta);
    }
    if base.footprint().shared_bytes > 0 && is_replay_due(oldest, &writes) {
        *state = replay(resolver, base, writes, &horizon);
        return true;
    }
    state.set_undo_log(UndoLog { base: Arc::new(base), writes });
    resolver.join(state, written, delta)
}

/// Returns true if a state should be built from its base again, now that only `pending` writes are left of a log
/// that began with `oldest`.
///
/// A write makes its own cells in the state and, once committed, in the base. Without a replay, a large item that is
/// always being written would end up in memory twice. With one at each commit, a write would cost as much as the whole
/// log. So one is due about once in as many changes as are pending.
fn is_replay_due(oldest: Option<WriteId>, pending: &[Arc<TentativeWrite>]) -> bool {
    let stride = pending.len().next_power_of_two() as u64;
    let both = oldest.zip(pending.first());
    both.is_some_and(|(oldest, next)| oldest.dot.seq / stride != next.written.dot.seq / stride)
}

/// Commits or undoes the tentative writes of `state` according to `fate`. Returns the new state and the void
/// writes.
pub fn resolve(
    resolver: &dyn Resolver,
    state: &ItemState,
    fate: impl Fn(WriteId) -> Fate,
    horizon: &VersionVector,
) -> (ItemState, Vec<Arc<TentativeWrite>>) {
    let writes = state.undo_log().map_or(&[][..], |undo| &undo.writes);
    let stays = |write: &Arc<TentativeWrite>| {
        matches!(fate(write.written), Fate::Committed | Fate::Tentative)
    };
    let may_keep_state = state.footprint().shared_bytes > 0 && writes.iter().all(stays);
    if may_keep_state && writes.iter().all(|write| fate(write.written) == Fate::Committed) {
        let mut committed = state.clone();
        committed.take_undo_log();
        return (committed, Vec::new());
    }
    let mut base = state.committed().clone();
    let mut tentative = Vec::new();
    let mut void = Vec::new();
    for write in writes {
        match fate(write.written) {
            Fate::Committed => drop(rejoin(resolver, &mut base, write, horizon)),
            Fate::Tentative => tentative.push(Arc::clone(write)),
            Fate::Void => void.push(Arc::clone(write)),
            Fate::Forgotten => {}
        }
    }
    if may_keep_state && !is_replay_due(writes.first().map(|write| write.written), &tentative) {
        let mut kept = state.clone();
        kept.set_undo_log(UndoLog { base: Arc::new(base), writes: tentative });
        return (kept, void);
    }
    (replay(resolver, base, tentative, horizon), void)
}

/// Applies tentative `writes` to a committed state. Skips those that it has seen, and repetitions.
pub(crate) fn replay(
    resolver: &dyn Resolver,
    base: ItemState,
    mut writes: Vec<Arc<TentativeWrite>>,
    horizon: &VersionVector,
) -> ItemState {
    if writes.is_empty() {
        return base;
    }
    let mut state = base.clone();
    sort(&mut writes);
    writes.retain(|write| rejoin(resolver, &mut state, write, horizon));
    state.set_undo_log(UndoLog { base: Arc::new(base), writes });
    state
}

/// Joins a write of an undo log. Returns true if it was new.
///
/// It may remove the last write that a document's deletion hides. The next write's author has then collected the
/// deletion, and does not list it.
fn rejoin(
    resolver: &dyn Resolver,
    state: &mut ItemState,
    write: &TentativeWrite,
    horizon: &VersionVector,
) -> bool {
    let hid_writes = state.may_release_tombstones(&write.delta);
    let is_new = resolver.join(state, write.written, &write.delta);
    if hid_writes {
        state.collect_tombstones(horizon);
    }
    is_new
}

/// Sorts writes in the order in which their fates are decided.
fn sort(writes: &mut [Arc<TentativeWrite>]) {
    writes.sort_by_key(|write| (write.written.stamp.epoch().reign, write.written.dot.seq));
}

/// Returns the tentative writes of `state`.
pub(crate) fn writes_of(state: &ItemState) -> impl Iterator<Item = Arc<TentativeWrite>> {
    state.undo_log().into_iter().flat_map(|undo| &undo.writes).cloned()
}
