//! Services that keep state about items must learn of every commit. The leader tells them all alike, and knows none.
//!
//! ```text
//! sync ─▶ publishing(the view changes) ─▶ replies to the writers ─▶ committed
//! ```
//!
//! A listener may also hold a peer's writes back. When a cut heals, each side may bring a full cache, and a region
//! applies that faster than it evicts.

use core::fmt::Debug;
use std::sync::Arc;

use actix::Context;
use tombolo_causality::RegionId;
use tombolo_replication::intake::DeliveredChange;
use tombolo_replication::leader::FullTables;
use tombolo_replication::{Catalog, Membership, TableId};
use tombolo_storage::{CommitGroup, View};

use super::LeaderActor;
use crate::host::Task;
use crate::status::membership_view::MembershipView;
use crate::status::metrics::RegionMetrics;
use crate::status::observer::ObserverSlot;
use crate::status::region_clock::RegionClock;

/// Learns of each commit on the leader's thread, so it must return at once. A node without the lease has no leader,
/// and calls no listener.
pub trait CommitListener: Debug + Send + Sync {
    /// Learns of the catalog with which the leader starts.
    fn begin(&self, _catalog: &Arc<Catalog>, _context: &CommitContext) {}

    /// Makes a durable group visible, by one call of `publish`. A listener whose state must always match the view
    /// holds their lock meanwhile.
    fn publishing(
        &self,
        _group: &CommitGroup,
        _context: &CommitContext,
        publish: &mut dyn FnMut(),
    ) {
        publish();
    }

    /// Learns of a group that is visible, after its writers have their replies.
    fn committed(&self, _group: &CommitGroup) {}

    /// True if the leader must refuse the growth of `table`. Peers' writes still pass.
    fn is_full(&self, _table: &TableId) -> bool {
        false
    }

    /// Returns the first table of a peer's `changes` whose writes may need [backpressure](Self::backpressure).
    fn limited_table(&self, _changes: &[DeliveredChange]) -> Option<LimitedTable> {
        None
    }

    /// Returns the bounded wait that must precede a peer's writes to `table`, if they need one now.
    fn backpressure(self: Arc<Self>, _table: TableId, _view: &View) -> Option<Task> {
        None
    }
}

/// A table whose listener may hold the peers' writes back.
#[derive(Clone, Copy, Debug)]
pub struct LimitedTable {
    /// The table.
    pub id: TableId,
    /// The listener knows only committed writes, so the leader first commits a group that has reached this size.
    pub staged_bytes: u64,
}

/// The parts of a region that a listener may use. They exist before the region's handles do.
#[derive(Debug)]
pub struct CommitContext {
    pub(crate) own: RegionId,
    pub(crate) clock: Arc<RegionClock>,
    pub(crate) membership: Arc<MembershipView>,
    pub(crate) metrics: Arc<RegionMetrics>,
}

impl CommitContext {
    /// The region's name.
    pub fn name(&self) -> RegionId {
        self.own
    }

    /// Returns the region's time, in ms since 1970.
    pub fn now_ms(&self) -> u64 {
        self.clock.now_ms()
    }

    /// Returns the members in the current view.
    pub fn members(&self) -> Arc<Membership> {
        self.membership.members()
    }

    /// The region's metrics.
    pub fn metrics(&self) -> &RegionMetrics {
        &self.metrics
    }
}

/// All listeners of a leader, in the order in which it calls them.
#[derive(Debug)]
pub(crate) struct Listeners {
    all: Vec<Arc<dyn CommitListener>>,
    context: CommitContext,
}

/// The listeners, as the leader's machine asks them.
#[derive(Debug)]
struct TableSizes(Vec<Arc<dyn CommitListener>>);

impl FullTables for TableSizes {
    fn is_full(&self, table: &TableId) -> bool {
        self.0.iter().any(|listener| listener.is_full(table))
    }
}

impl Listeners {
    pub(crate) fn begin(
        all: Vec<Arc<dyn CommitListener>>,
        context: CommitContext,
        catalog: &Arc<Catalog>,
    ) -> Self {
        for listener in &all {
            listener.begin(catalog, &context);
        }
        Self { all, context }
    }

    pub(crate) fn full_tables(&self) -> Arc<dyn FullTables> {
        Arc::new(TableSizes(self.all.clone()))
    }

    /// Calls `publish` within [`CommitListener::publishing`] of each listener.
    pub(super) fn publishing(&self, group: &CommitGroup, publish: &mut dyn FnMut()) {
        self.publish_within(&self.all, group, publish);
    }

    fn publish_within(
        &self,
        listeners: &[Arc<dyn CommitListener>],
        group: &CommitGroup,
        publish: &mut dyn FnMut(),
    ) {
        let Some((first, rest)) = listeners.split_first() else { return publish() };
        first.publishing(group, &self.context, &mut || self.publish_within(rest, group, publish));
    }

    pub(super) fn committed(&self, group: &CommitGroup) {
        for listener in &self.all {
            listener.committed(group);
        }
    }
}

impl CommitListener for ObserverSlot {
    fn committed(&self, group: &CommitGroup) {
        if let Some(observer) = self.get() {
            observer.committed(&group.payload);
        }
    }
}

impl LeaderActor {
    /// Returns the wait that must precede a `chunk` of a peer's changes, if a listener asks for one.
    pub(super) fn backpressure(
        &mut self,
        chunk: &[DeliveredChange],
        ctx: &mut Context<Self>,
    ) -> Option<Task> {
        if self.is_catching_up {
            return None;
        }
        let (table, listener) =
            self.listeners.all.iter().find_map(|listener| {
                Some((listener.limited_table(chunk)?, Arc::clone(listener)))
            })?;
        if self.overlay.staged_bytes() as u64 >= table.staged_bytes {
            self.flush(ctx);
        }
        listener.backpressure(table.id, &self.overlay.views().load())
    }
}
