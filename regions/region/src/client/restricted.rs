//! The holder of a [`Region`] can read every item, for example by `region.data().view()`. So Redis, `/couch` and `/yjs` hold
//! a [`RestrictedRegion`], which reaches items only through a [`Client`] or a [`CheckedView`].
//!
//! Work for no single client has four narrow forms:
//!
//! - A [`GrantedKey`](super::GrantedKey) reads one item that some client may read.
//! - [`ChangedKeys`] tells which prefixes have changed, and shows no key or value.
//! - [`LocalDocuments`] reaches the checkpoints of CouchDB's clients, and no other item.
//! - [Transitions](RestrictedRegion::transition_slot) show the keys of writes and deadlines, and no value.

use core::ops::Range;
use core::time::Duration;
use std::collections::BTreeMap;
use std::sync::Arc;

use tokio::time::{Instant, Sleep};
use tombolo_actors::{
    AgreementReport, Backlog, ForwardHandler, Impairment, PubSub, RequestError, SubmitError,
    TableError,
};
use tombolo_causality::{Dot, RegionId, ReplicaId, StartTags, VersionVector};
use tombolo_memory::{Account, MemoryBudget, PoolPermit, UserId};
use tombolo_replication::access::Scope;
use tombolo_replication::feed::FeedBatch;
use tombolo_replication::{ItemKey, Key, Membership, Reign, TableId};
use tombolo_settings::Settings;
use tombolo_storage::{DeadlineEntry, DeadlinePage, Prefetched, TransitionSlot};

use super::{CheckedView, Client, ClientContext, FeedAccess, LocalDocuments};
use crate::region::Region;
use crate::texts::TextWatch;

/// A region without its unchecked reads. Cloning shares it.
#[derive(Clone, Debug)]
pub struct RestrictedRegion(pub(super) Region);

/// The keys that consecutive changes have touched.
#[derive(Debug)]
pub struct ChangedKeys {
    /// The sorted keys, or `None` if any key may have changed.
    keys: Option<Vec<(TableId, Key)>>,
    /// The position after the changes.
    pub next: VersionVector,
}

impl Region {
    /// Returns the handle for a protocol's server.
    pub fn restricted(&self) -> RestrictedRegion {
        RestrictedRegion(self.clone())
    }
}

impl RestrictedRegion {
    /// Creates a client that keeps its state in `context`.
    pub fn client<'a>(&'a self, context: &'a mut ClientContext) -> Client<'a> {
        Client::new(&self.0, context)
    }

    /// Returns the current view of the items for which a client has `scope`. It waits for no session or read level,
    /// and fails during a state transfer.
    pub fn latest_view(
        &self,
        context: &ClientContext,
        scope: Scope,
    ) -> Result<CheckedView, RequestError> {
        CheckedView::new(&self.0, context, scope, self.0.data().complete_view()?)
    }

    /// Returns the current view with a grant of nothing. It shows the catalog, the vector and granted keys.
    pub fn view(&self) -> CheckedView {
        CheckedView::for_nobody(self.0.data().view())
    }

    /// Works like [`Self::view`], but fails if a state transfer may have left the view incomplete.
    pub fn complete_view(&self) -> Result<CheckedView, RequestError> {
        self.0.data().complete_view().map(CheckedView::for_nobody)
    }

    /// Returns the refusal of a write that needs `protocol_min`. It names the regions to upgrade, if they are known.
    pub fn upgrade_needed(&self, protocol_min: u8) -> RequestError {
        let regions = self.0.cluster().catalog_order().lacking(protocol_min);
        TableError::UpgradeNeeded { regions }.into()
    }

    /// Waits a moment for the record of `protocol_min`, unless a member is known to lack that protocol.
    ///
    /// A new cluster records its protocol before its first table. So only a check that needs no table must wait.
    pub async fn await_protocol(&self, protocol_min: u8) {
        self.0.cluster().catalog_order().await_protocol(protocol_min).await;
    }

    /// Returns the peers that have a working link and speak `protocol_min`, the nearest first.
    pub fn connected_peers(&self, protocol_min: u8) -> Vec<RegionId> {
        self.0.peers().connected(protocol_min)
    }

    /// Returns true if a position with these `tags` has seen a change that is known to be lost.
    pub async fn has_lost(&self, tags: &StartTags) -> bool {
        let is_lost = self.0.peers().has_lost(tags).await;
        if is_lost {
            self.0.metrics().lost_positions.inc();
        }
        is_lost
    }

    /// Returns the local documents of `table`.
    pub fn local_documents(&self, table: TableId) -> LocalDocuments<'_> {
        LocalDocuments { region: &self.0, table }
    }

    /// Reads rows ahead for the leader, which alone can look at them.
    pub fn prefetch(&self, table: &TableId, keys: &[Key]) -> Prefetched {
        self.0.data().prefetch_items(&mut keys.iter().map(|key| (table, key)))
    }

    /// Tests each new view and acknowledgement until `is_done`, the deadline, or the region's stop.
    pub async fn await_progress(
        &self,
        deadline: Instant,
        mut is_done: impl FnMut(&CheckedView) -> bool,
    ) {
        self.0.peers().replicas().until(deadline, |_| is_done(&self.view()).then_some(())).await;
    }

    /// Runs `work` on a blocking thread, as one of the feed's readers.
    pub async fn with_feed<T: Send + 'static>(
        &self,
        work: impl FnOnce(FeedAccess<'_>) -> T + Send + 'static,
    ) -> Result<T, RequestError> {
        self.0.feed().with_reader(|reader| work(FeedAccess(reader))).await
    }

    /// Reads the changes after `position`, with about `limit` keys. Only one task of each protocol may call it.
    pub async fn changed_keys(&self, position: VersionVector, limit: usize) -> ChangedKeys {
        let read = self.0.feed().read_tail(position, limit).await;
        let view = self.view();
        match read {
            Ok(batch) if !view.has_quarantine() => {
                ChangedKeys { keys: sorted_keys(&batch), next: batch.next }
            }
            // Each consumer then reads for itself, and meets the cause of a failure if it lasts.
            _ => ChangedKeys { keys: None, next: VersionVector::clone(view.vector()) },
        }
    }
}

/// The calls in this block reveal no item.
#[expect(missing_docs, reason = "each only passes a call on to a handle of `Region`")]
impl RestrictedRegion {
    pub fn name(&self) -> RegionId {
        self.0.name()
    }

    pub fn replica(&self) -> ReplicaId {
        self.0.replica()
    }

    pub fn memory(&self) -> &MemoryBudget {
        self.0.memory()
    }

    pub fn settings(&self) -> &Settings {
        self.0.settings()
    }

    pub fn pubsub(&self) -> &PubSub {
        self.0.peers().pubsub()
    }

    pub fn tick(&self, period: Duration) -> Sleep {
        self.0.peers().tick(period)
    }

    pub fn is_ready(&self) -> bool {
        self.0.health().is_ready()
    }

    pub fn impairment(&self) -> Option<Impairment> {
        self.0.health().impairment()
    }

    pub fn now_ms(&self) -> u64 {
        self.0.data().now_ms()
    }

    pub fn started_at_ms(&self) -> u64 {
        self.0.health().started_at_ms()
    }

    pub fn is_catching_up(&self) -> bool {
        self.0.health().is_catching_up()
    }

    pub fn refuses_writes(&self) -> bool {
        self.0.health().check_writable().is_err()
    }

    pub fn awaits_data(&self) -> bool {
        self.0.health().awaits_data()
    }

    /// Returns true if the region is ready, and answers calls for data.
    pub fn is_serving(&self) -> bool {
        self.is_ready() && !self.awaits_data()
    }

    pub fn is_storage_full(&self) -> bool {
        self.0.health().is_storage_full()
    }

    pub fn members(&self) -> Arc<Membership> {
        self.0.cluster().members()
    }

    pub fn agreement(&self) -> AgreementReport {
        self.0.cluster().agreement()
    }

    pub fn holders(&self, dot: &Dot) -> Vec<RegionId> {
        self.0.peers().holders(dot)
    }

    pub fn backlog(&self, written: &VersionVector) -> Vec<Backlog> {
        self.0.peers().backlog(written)
    }

    pub fn backlog_of_members(&self, written: &VersionVector) -> Vec<Backlog> {
        self.0.peers().backlog_of_members(written)
    }

    pub fn staleness_by_member(&self) -> BTreeMap<RegionId, u64> {
        self.0.peers().staleness_by_member()
    }

    pub fn unconfirmed_holders(
        &self,
        view: &CheckedView,
        reign: &Reign,
        dot: Dot,
    ) -> Vec<RegionId> {
        self.0.peers().unconfirmed_holders(&view.clone().into_unchecked(&self.0), reign, dot)
    }

    pub fn set_command_handler(&self, handler: &Arc<dyn ForwardHandler>) {
        self.0.peers().set_command_handler(handler);
    }

    pub fn expiry_ms(&self) -> u64 {
        self.0.data().expiry_ms()
    }

    pub fn complete_until_ms(&self) -> u64 {
        self.0.peers().complete_until_ms()
    }

    pub fn consumer_permit(&self, user: Option<UserId>) -> Result<PoolPermit, RequestError> {
        self.0.feed().consumer_permit(user)
    }

    pub async fn await_changes(&self, position: &VersionVector) -> Result<(), RequestError> {
        self.0.feed().await_changes(position).await
    }

    pub async fn catch_up_with(
        &self,
        replica: ReplicaId,
        wait: Duration,
        user: Option<UserId>,
    ) -> bool {
        self.0.peers().catch_up_with(replica, wait, user).await
    }

    pub fn watch_text(&self, item: &ItemKey) -> TextWatch {
        self.0.texts().watch(item)
    }

    pub async fn compact_text(
        &self,
        item: &ItemKey,
        account: &Account,
    ) -> Result<bool, RequestError> {
        self.0.texts().compact(item, account).await
    }
}

impl ChangedKeys {
    /// Returns false if no key of `table` that begins with `prefix` has changed.
    pub fn may_touch(&self, table: TableId, prefix: &str) -> bool {
        let Some(keys) = &self.keys else { return true };
        let first = keys.partition_point(|(id, key)| (*id, key.as_str()) < (table, prefix));
        keys.get(first).is_some_and(|(id, key)| *id == table && key.as_str().starts_with(prefix))
    }
}

/// Returns `None` if `batch` drops a table.
fn sorted_keys(batch: &FeedBatch) -> Option<Vec<(TableId, Key)>> {
    let mut keys = Vec::new();
    for changed in batch.changes.iter().flat_map(|change| &change.changed) {
        let item = changed.item.as_ref()?;
        keys.push((item.table, item.key.clone()));
    }
    keys.sort_unstable();
    Some(keys)
}

/// These calls let a protocol announce writes and expiry. They show keys and no values, and the protocol checks each
/// key against the grant of its receiver.
impl RestrictedRegion {
    /// Returns the place of the region's listener.
    pub fn transition_slot(&self) -> &Arc<TransitionSlot> {
        self.0.data().transition_slot()
    }

    /// Waits until the writes that the leader has taken so far are visible.
    pub async fn await_durable(&self) -> Result<(), SubmitError> {
        self.0.data().await_durable().await
    }

    /// Lists about `bytes_max` of the deadlines within `range`, in the tables that have events.
    pub async fn deadlines(
        &self,
        range: Range<DeadlineEntry>,
        bytes_max: usize,
    ) -> Result<DeadlinePage, RequestError> {
        let view = self.0.data().complete_view()?;
        let listed = self.0.feed().with_reader(move |_| {
            let tables = view.catalog().iter().filter(|table| table.shape.data_type.has_events());
            let tables: Vec<_> = tables.map(|table| table.id).collect();
            view.deadlines(&tables, range, bytes_max)
        });
        Ok(listed.await??)
    }
}
