//! Verifications and state transfers read local data in small chunks, on a low-priority thread.

use core::cell::Cell;
use core::time::Duration;
use std::sync::Arc;

use actix::Addr;
use arc_swap::ArcSwap;
use tokio::sync::oneshot;
use tokio::time::timeout;
use tombolo_causality::{RegionId, VersionVector};
use tombolo_datatypes::ItemState;
use tombolo_memory::MemoryBudget;
use tombolo_protocol::RefusalCode;
use tombolo_replication::leader::MergeAuthority;
use tombolo_replication::reconciler::{ItemCopy, Listing, LogTimeout, Span};
use tombolo_replication::{Key, TableId};
use tombolo_storage::{ListingLimits, StorageError, View};

use crate::error::{Impairment, SubmitError};
use crate::host::Thread;
use crate::host::watch;
use crate::leader::{ImportError, LeaderActor, RepairItems, join_beside};
use crate::peers::connection::{ConnectionError, ITEM_BYTES_MAX};
use crate::status::health::RegionHealth;
use crate::status::metrics::RegionMetrics;
use crate::status::transfer_status::TransferStatus;

/// The size of one page of items. A larger item fills a page alone.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PageSize {
    pub(crate) items: usize,
    /// The bytes of their states.
    pub(crate) bytes: usize,
}

impl PageSize {
    pub(crate) fn limits(self) -> ListingLimits {
        ListingLimits {
            items_max: self.items,
            bytes_max: self.bytes,
            row_bytes_max: ITEM_BYTES_MAX,
        }
    }
}

/// The handle that reads and repairs local data. Cloning shares it.
#[derive(Clone, Debug)]
pub(crate) struct LocalData {
    pub(crate) own: RegionId,
    pub(crate) views: Arc<ArcSwap<View>>,
    pub(crate) published: watch::Receiver<u64>,
    pub(crate) leader: Addr<LeaderActor>,
    pub(crate) memory: MemoryBudget,
    pub(crate) thread: Thread,
    pub(crate) metrics: Arc<RegionMetrics>,
    pub(crate) frame_bytes_max: usize,
    pub(crate) transfer: Arc<TransferStatus>,
    pub(crate) health: Arc<RegionHealth>,
}

impl LocalData {
    pub(super) fn view(&self) -> Arc<View> {
        self.views.load_full()
    }

    /// Waits briefly until `vector` is applied. Skips the wait after an earlier timeout, since the log is
    /// then too far behind.
    pub(super) async fn wait_until_applied(
        &self,
        vector: &VersionVector,
        lag_timeout: &Cell<LogTimeout>,
    ) -> Result<(), ConnectionError> {
        let mut published = self.published.clone();
        let caught_up = async {
            loop {
                published.mark_seen();
                if self.views.load().vector().descends(vector) {
                    return Ok(());
                }
                published.changed().await.map_err(|_| ConnectionError::Stopped)?;
            }
        };
        let wait = Duration::from_millis(lag_timeout.get().wait_ms());
        let caught_up = timeout(wait, caught_up).await;
        lag_timeout.set(lag_timeout.get().after(caught_up.is_ok()));
        caught_up.unwrap_or(Ok(()))
    }

    /// Fails during a state transfer, when the local data is inconsistent, and once the region is voided.
    pub(super) fn check(&self) -> Result<(), ConnectionError> {
        if self.transfer.is_running() {
            let detail = "the region is copying a snapshot".to_owned();
            return Err(ConnectionError::Refusing { code: RefusalCode::Unavailable, detail });
        }
        self.check_not_voided()
    }

    /// Keeps the rows of a voided region from its peers.
    fn check_not_voided(&self) -> Result<(), ConnectionError> {
        if self.health.is_voided() {
            let detail = format!("{} shares no data: {}", self.own, Impairment::Voided);
            return Err(ConnectionError::Refusing { code: RefusalCode::Unavailable, detail });
        }
        Ok(())
    }

    /// Lists the start of `span` and returns the remaining span. Returns `None` if the table does not exist.
    pub(super) async fn list(
        &self,
        span: Span,
        limits: ListingLimits,
    ) -> Result<Option<(Listing, Option<Span>)>, ConnectionError> {
        self.read(move |view| view.list(span, limits)).await
    }

    /// Returns the view's vector, the collection horizon, and the states of the first `keys` that fit the
    /// limits.
    pub(super) async fn load(
        &self,
        table: TableId,
        keys: Vec<Key>,
        limits: ListingLimits,
    ) -> Result<(VersionVector, VersionVector, Vec<ItemCopy>), ConnectionError> {
        let load = move |view: &View| {
            let vector = view.vector();
            let horizon = view.catalog().horizon_in(&table);
            Ok((
                VersionVector::clone(vector),
                horizon.vector.clone(),
                view.item_copies(table, keys, limits)?,
            ))
        };
        self.read(load).await
    }

    /// Joins a peer's states through the leader. Waits until they are durable and it has capacity for more.
    /// Returns the number of states that could not be joined.
    pub(super) async fn join(
        &self,
        table: TableId,
        items: Vec<(Key, Arc<ItemState>)>,
        authority: MergeAuthority,
        read_at: VersionVector,
    ) -> Result<u64, ConnectionError> {
        let _held =
            self.memory.charge(items.iter().map(|(_, state)| state.footprint().bytes).sum());
        let (reply, joined) = oneshot::channel();
        let repair = async {
            let sent =
                self.leader.send(RepairItems { table, items, authority, read_at, reply }).await;
            sent.map_err(|_| SubmitError::Stopping)?;
            let mut repaired = joined.await.map_err(|_| SubmitError::Stopping)??;
            for join in repaired.large {
                match join_beside(&self.leader, join).await {
                    Err(ImportError::Rejected(error)) if !error.is_refused() => {
                        repaired.skipped.push(error);
                    }
                    result => result?,
                }
            }
            Ok(repaired.skipped)
        };
        let skipped = repair.await.map_err(|error| self.refuse(table, &error))?;
        for error in &skipped {
            tracing::info!(%table, %error, "skipped a peer's copy of an item");
        }
        Ok(skipped.len() as u64)
    }

    /// Converts a failed repair into the error that ends the connection.
    fn refuse(&self, table: TableId, error: &ImportError) -> ConnectionError {
        if error.is_refused() {
            self.metrics.states_refused.inc();
            tracing::warn!(%table, %error, "refused a peer's copy of an item");
            let detail = format!("refused the peer's copy of an item: {error}");
            return ConnectionError::Refusing { code: RefusalCode::Malformed, detail };
        }
        let detail = match error {
            ImportError::Closed(error) => error.to_string(),
            ImportError::Rejected(error) => format!("cannot read stored data: {error}"),
        };
        ConnectionError::Refusing { code: RefusalCode::Unavailable, detail }
    }

    /// Runs a read of the current view on the background thread. Fails if the region is voided by its end.
    pub(crate) async fn read<T: Send + 'static>(
        &self,
        read: impl FnOnce(&View) -> Result<T, StorageError> + Send + 'static,
    ) -> Result<T, ConnectionError> {
        let (reply, answer) = oneshot::channel();
        let views = Arc::clone(&self.views);
        self.thread.call(move || {
            // The caller may have left.
            reply.send(read(&views.load_full())).ok();
        });
        let answer = answer.await.map_err(|_| ConnectionError::Stopped)??;
        self.check_not_voided()?;
        Ok(answer)
    }
}
