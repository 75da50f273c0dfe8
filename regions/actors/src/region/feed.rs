//! Consumers of the change feed read the journal and wait for changes through these calls.
//!
//! They check no grant. [`Client`](crate::Client) does, and builds the filter.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::OwnedSemaphorePermit;
use tombolo_causality::VersionVector;
use tombolo_datatypes::ItemState;
use tombolo_replication::ItemKey;
use tombolo_replication::feed::{FeedBatch, FeedFilter, Gap, Since};
use tombolo_replication::read_router::Hop;
use tombolo_replication::request::{Item, ItemValue};
use tombolo_storage::{FeedRead, FeedReader, View};

use super::Region;
use crate::error::{RequestError, RouteError, SubmitError};
use crate::host;
use crate::rendering::{Rendering, rendering_bytes};
use crate::status::feed_status::FeedExtent;

/// The least wait before changes count as lost. The peers' reports of them may be on their way.
const LOSS_WAIT: Duration = Duration::from_secs(1);
const RELEASED: &str = "this region no longer has the changes since then";

/// A permit for one stream, or for one request that waits for an entry.
#[derive(Debug)]
pub struct ConsumerPermit(
    #[expect(dead_code, reason = "it is held, and let go of")] OwnedSemaphorePermit,
);

impl Region {
    /// Returns the number of open streams and waiting requests of the feed.
    pub fn feed_consumers(&self) -> usize {
        self.settings().changes.streams_max - self.0.feed.consumer_permits.available_permits()
    }

    /// Returns how far back the feed reaches, and why.
    pub fn feed_extent(&self) -> FeedExtent {
        self.0.feed.status.extent(&self.0.journal)
    }

    /// Returns the bytes of the journal that the feed's readers have read.
    pub fn feed_read_bytes(&self) -> u64 {
        self.0.feed.reader.read_bytes()
    }

    /// Finds the first change of a journal that is still whole. No segment's head tells its time.
    pub(super) async fn date_feed(&self) {
        if self.0.journal.first().segment > 1 {
            return;
        }
        match self.read_feed(Since::Oldest, &Arc::new(FeedFilter::ALL), 1).await {
            Ok(batch) => {
                if let Some(first) = batch.changes.first() {
                    self.0.feed.status.record_first_change(first.written.stamp);
                }
            }
            Err(error) => tracing::debug!(%error, "the feed's reach counts from this start"),
        }
    }

    /// Takes one of the `changes.streams_max` permits.
    pub fn consumer_permit(&self) -> Result<ConsumerPermit, RequestError> {
        let permit = Arc::clone(&self.0.feed.consumer_permits).try_acquire_owned();
        Ok(ConsumerPermit(permit.map_err(|_| SubmitError::Overloaded)?))
    }

    /// Reads the changes after `since` that pass `filter`, with `limit` entries unless the first has more.
    pub async fn read_feed(
        &self,
        since: Since,
        filter: &Arc<FeedFilter>,
        limit: usize,
    ) -> Result<FeedBatch, RequestError> {
        let permit = self.0.feed.read_permits.acquire().await?;
        self.read_journal(since, Arc::clone(filter), limit, Some(permit)).await
    }

    /// Reads all changes after `position` for the streams that are up to date. It waits for no other reader, so
    /// only one task of each protocol may call it.
    pub async fn read_feed_tail(
        &self,
        position: VersionVector,
        limit: usize,
    ) -> Result<FeedBatch, RequestError> {
        self.read_journal(Since::After(position), Arc::new(FeedFilter::ALL), limit, None).await
    }

    /// Runs `work` on a blocking thread, as one of the feed's readers.
    pub async fn with_feed_reader<T: Send + 'static>(
        &self,
        work: impl FnOnce(&FeedReader) -> T + Send + 'static,
    ) -> Result<T, RequestError> {
        let permit = self.0.feed.read_permits.acquire().await?;
        let reader = Arc::clone(&self.0.feed.reader);
        Ok(host::permits::run_blocking(permit, move || work(&reader)).await?)
    }

    async fn read_journal(
        &self,
        since: Since,
        filter: Arc<FeedFilter>,
        limit: usize,
        permit: Option<OwnedSemaphorePermit>,
    ) -> Result<FeedBatch, RequestError> {
        let (until, catalog) = {
            let view = self.feed_view()?;
            (Arc::clone(view.vector()), Arc::clone(view.catalog()))
        };
        let since = match since {
            Since::Now => return Ok(FeedBatch::empty(VersionVector::clone(&until))),
            Since::After(since) if since.descends(&until) => return Ok(FeedBatch::empty(since)),
            Since::After(since) => Some(since),
            Since::Oldest => None,
        };
        let reader = Arc::clone(&self.0.feed.reader);
        let everywhere = self.applied_everywhere();
        let read = host::blocking(move || {
            let since = since.as_ref();
            let _permit = permit;
            reader.read(FeedRead {
                since,
                until: &until,
                everywhere: &everywhere,
                catalog: &catalog,
                filter: &filter,
                limit,
                bytes_max: u64::MAX,
            })
        });
        let batch = read.await.map_err(|_| SubmitError::Stopping)??;
        batch.map_err(|Gap| self.expired(RELEASED))
    }

    /// Returns the current view, unless a state transfer may have left it incomplete.
    pub fn feed_view(&self) -> Result<Arc<View>, RequestError> {
        let view = self.view();
        if self.is_catching_up() { Err(SubmitError::CatchingUp.into()) } else { Ok(view) }
    }

    /// Returns the item that an entry shows and the work that it still needs, or `None` if its table is dropped.
    /// It judges deadlines by `expiry_ms`, or else by the present.
    pub fn feed_item(
        &self,
        view: &View,
        id: &ItemKey,
        state: Option<&ItemState>,
        expiry_ms: Option<u64>,
    ) -> Option<(Item, Option<Rendering>)> {
        let table = view.catalog().by_id(&id.table)?;
        let Some(state) = state else { return Some((Item::absent(id.clone()), None)) };
        let now_ms = expiry_ms.unwrap_or_else(|| self.expiry_ms_for(state));
        let resolver = table.shape.resolver;
        // Otherwise each push to a long queue would send the whole queue to every consumer.
        if let Some((summary, written)) = state.summary_above(self.settings().items.item_bytes_max)
            && !resolver.resolver().is_expired(state, now_ms)
        {
            let value = Some(ItemValue::Json(summary, written));
            return Some((
                Item { value, ..Item::without_value(id.clone(), state, resolver) },
                None,
            ));
        }
        let item = Item::at(id.clone(), state, resolver, now_ms);
        let fold = Rendering::of(view.catalog(), table, &item, state);
        Some((item, fold))
    }

    /// Returns the [`rendering_bytes`] of [`Self::feed_item`].
    pub fn feed_rendering_bytes(&self, state: Option<&ItemState>) -> usize {
        let bytes_max = self.settings().items.item_bytes_max;
        state.filter(|state| state.summary_above(bytes_max).is_none()).map_or(0, rendering_bytes)
    }

    /// Waits until this region has a change outside `position`. Cancel safe.
    pub async fn await_changes(&self, position: &VersionVector) -> Result<(), RequestError> {
        let mut published = self.0.published.clone();
        loop {
            published.mark_seen();
            if !position.descends(self.0.views.load().vector()) {
                return Ok(());
            }
            published.changed().await.map_err(|_| RouteError::Stopping)?;
        }
    }

    /// Waits until this region has all changes of `position`. The position has expired if some are lost or
    /// stranded: its consumer may have seen their writes.
    pub(crate) async fn reach_position(
        &self,
        position: &VersionVector,
        wait: Duration,
    ) -> Result<(), RequestError> {
        let is_lost = async |wait| {
            let mut router = self.router(position.clone(), wait, Hop::Forwarded);
            match self.route(&mut router).await {
                Err(RouteError::Stale) if self.is_foreign(position) => Ok(true),
                Err(error) if router.last_seqs().is_empty() => Err(error),
                _ => Ok(!router.last_seqs().is_empty()),
            }
        };
        if is_lost(wait).await? && is_lost(LOSS_WAIT.saturating_sub(wait)).await? {
            return Err(self.expired(
                "it includes changes that no reachable region has, or is from another space",
            ));
        }
        Ok(())
    }

    /// Returns true if `position` has a change that this replica never wrote, or one of a region that no member
    /// knows.
    fn is_foreign(&self, position: &VersionVector) -> bool {
        let view = self.view();
        let members = self.members();
        let peers: Vec<_> = self.peers().collect();
        let mut missing =
            position.iter().filter(|(replica, seq)| view.vector().get(replica) < *seq);
        missing.any(|(replica, _)| {
            replica == self.replica()
                || !members.contains(replica.region)
                    && peers.iter().all(|peer| {
                        peer.is_usable && view.vector().get(&replica) >= peer.vector.get(&replica)
                    })
                    && members.removed().iter().all(|removed| removed.region != replica.region)
        })
    }

    /// Reads the changes from `since` up to `view`, as [`Self::read_feed`] does. It blocks.
    pub(crate) fn read_feed_until(
        &self,
        since: &VersionVector,
        view: &View,
        filter: &FeedFilter,
        limit: usize,
    ) -> Result<FeedBatch, RequestError> {
        let batch = self.0.feed.reader.read(FeedRead {
            since: Some(since),
            until: view.vector(),
            everywhere: &self.applied_everywhere(),
            catalog: view.catalog(),
            filter,
            limit,
            bytes_max: u64::MAX,
        })?;
        batch.map_err(|Gap| self.expired(RELEASED))
    }

    fn expired(&self, cause: &'static str) -> RequestError {
        self.0.metrics.feed_expired.inc();
        RequestError::PositionExpired(cause)
    }
}
