//! Consumers of the change feed read the journal and wait for changes through these calls.
//!
//! They check no grant. The client of a region does, and builds the filter.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::OwnedSemaphorePermit;
use tombolo_causality::{StartTags, TaggedVector, VersionVector};
use tombolo_memory::{PoolPermit, UserId};
use tombolo_replication::feed::{FeedBatch, FeedFilter, Gap, Resumption, Since, take_back};
use tombolo_replication::read_router::Hop;
use tombolo_storage::{FeedRead, FeedReader, View};

use crate::boot::actors::Actors;
use crate::error::{RequestError, RouteError, SubmitError};
use crate::host;
use crate::host::permits::ReadPermits;
use crate::status::feed_status::FeedExtent;

/// The least wait before changes count as lost. The peers' reports of them may be on their way.
const LOSS_WAIT: Duration = Duration::from_secs(1);
const RELEASED: &str = "this region no longer has the changes since then";
const LOST: &str = "it includes changes that no region has any more, or is from another space";
const STRANDED: &str = "it includes changes that only an unreachable, deposed home has";

/// The reason why a region does not get some changes of a position.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Absence {
    /// No region has them.
    Lost,
    /// Only an unreachable, deposed home may have the changes.
    Stranded,
}

/// A region's change feed.
#[derive(Clone, Copy, Debug)]
pub struct Feed<'a>(pub(super) &'a Actors);

impl<'a> Feed<'a> {
    /// Returns the number of open streams and waiting requests of the feed.
    pub fn consumers(self) -> usize {
        self.0.feed.consumers.used()
    }

    /// Returns how far back the feed reaches, and why.
    pub fn extent(self) -> FeedExtent {
        self.0.feed.status.extent(&self.0.journal)
    }

    /// Returns the bytes of the journal that the feed's readers have read.
    pub fn read_bytes(self) -> u64 {
        self.0.feed.reader.read_bytes()
    }

    /// Records the time of the feed's first change, if the journal still has its first segment. No segment header holds
    /// that time, so this reads the change.
    pub(crate) async fn date(self) {
        if self.0.journal.first().segment > 1 {
            return;
        }
        match self.read(Since::Oldest, &Arc::new(FeedFilter::ALL), 1).await {
            Ok(batch) => {
                if let Some(first) = batch.changes.first() {
                    self.0.feed.status.record_first_change(first.written.stamp);
                }
            }
            Err(error) => tracing::debug!(%error, "the feed's reach counts from this start"),
        }
    }

    /// The permits of the feed's readers. The holder of one may also read the items of a page.
    pub fn read_permits(self) -> &'a ReadPermits {
        &self.0.feed.read_permits
    }

    /// Takes one of the `changes.streams_max` permits.
    pub fn consumer_permit(self, user: Option<UserId>) -> Result<PoolPermit, RequestError> {
        Ok(self.0.feed.consumers.take(user).map_err(SubmitError::from)?)
    }

    /// Reads the changes after `since` that pass `filter`, with `limit` entries unless the first has more.
    pub async fn read(
        self,
        since: Since,
        filter: &Arc<FeedFilter>,
        limit: usize,
    ) -> Result<FeedBatch, RequestError> {
        let permit = self.0.feed.read_permits.acquire().await?;
        self.read_journal(since, Arc::clone(filter), limit, Some(permit)).await
    }

    /// Reads all changes after `position` for the streams that are up to date. It waits for no other reader, so
    /// only one task of each protocol may call it.
    pub async fn read_tail(
        self,
        position: VersionVector,
        limit: usize,
    ) -> Result<FeedBatch, RequestError> {
        self.read_journal(Since::After(position.into()), Arc::new(FeedFilter::ALL), limit, None)
            .await
    }

    /// Runs `work` on a blocking thread, as one of the feed's readers.
    pub async fn with_reader<T: Send + 'static>(
        self,
        work: impl FnOnce(&FeedReader) -> T + Send + 'static,
    ) -> Result<T, RequestError> {
        let permit = self.0.feed.read_permits.acquire().await?;
        let reader = Arc::clone(&self.0.feed.reader);
        Ok(host::permits::run_blocking(permit, move || work(&reader)).await?)
    }

    async fn read_journal(
        self,
        since: Since,
        filter: Arc<FeedFilter>,
        limit: usize,
        permit: Option<OwnedSemaphorePermit>,
    ) -> Result<FeedBatch, RequestError> {
        let (until, catalog) = {
            let view = self.0.data().complete_view()?;
            (Arc::clone(view.vector()), Arc::clone(view.catalog()))
        };
        let since = match since {
            Since::Now => return Ok(FeedBatch::empty(VersionVector::clone(&until))),
            Since::After(since) if since.vector.descends(&until) => {
                return Ok(FeedBatch::empty(since.vector));
            }
            Since::After(since) => Some(since.vector),
            Since::Oldest => None,
        };
        let reader = Arc::clone(&self.0.feed.reader);
        let everywhere = self.0.peers().applied_everywhere();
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

    /// Waits until this region has a change outside `position`. Cancel safe.
    pub async fn await_changes(self, position: &VersionVector) -> Result<(), RequestError> {
        let mut published = self.0.published.clone();
        loop {
            published.mark_seen();
            if !position.descends(self.0.views.load().vector()) {
                return Ok(());
            }
            published.changed().await.map_err(|_| RouteError::Stopping)?;
        }
    }

    /// Waits until this region has all changes of `position` that are not stranded, and then [resumes](Self::resume) it.
    pub async fn reach_position(
        self,
        position: &TaggedVector,
        filter: &FeedFilter,
        wait: Duration,
        user: Option<UserId>,
    ) -> Result<TaggedVector, RequestError> {
        self.check_tags(&position.tags, &self.0.data().view())?;
        let mut absence = self.await_vector(&position.vector, wait, user.clone()).await?;
        if absence.is_some() {
            absence =
                self.await_vector(&position.vector, LOSS_WAIT.saturating_sub(wait), user).await?;
        }
        if absence == Some(Absence::Lost) {
            return Err(self.lost(LOST));
        }
        self.resume(position, filter).await
    }

    /// Returns the position from which a consumer goes on here, with only the tags of its stranded changes. It waits
    /// for no change. The position has expired if some are lost: its consumer may have seen their writes.
    pub async fn resume(
        self,
        position: &TaggedVector,
        filter: &FeedFilter,
    ) -> Result<TaggedVector, RequestError> {
        let view = self.0.data().view();
        self.check_tags(&position.tags, &view)?;
        let resumed = take_back(position, view.vector(), view.catalog().starts());
        let stranded: VersionVector =
            resumed.tags.iter().map(|tag| (tag.dot.replica, tag.dot.seq)).collect();
        if resumed.vector == position.vector && view.vector().descends(&stranded) {
            return Ok(resumed);
        }
        self.0.health().require_links()?;
        match self.0.peers().resumption(position, filter, &view) {
            Resumption::GoesOn => drop(view),
            Resumption::Behind => return Err(RouteError::Stale.into()),
            Resumption::Expired => return Err(self.lost(STRANDED)),
        }
        if self.is_foreign(&stranded) || Box::pin(self.0.peers().has_lost(&resumed.tags)).await {
            return Err(self.lost(LOST));
        }
        Ok(resumed)
    }

    /// Waits until this region has the changes of `vector`, or can tell why it does not get some of them.
    async fn await_vector(
        self,
        vector: &VersionVector,
        wait: Duration,
        user: Option<UserId>,
    ) -> Result<Option<Absence>, RouteError> {
        let mut router = self.0.peers().router(vector.clone(), wait, Hop::Forwarded);
        match self.0.peers().route(&mut router, user).await {
            Err(RouteError::Stale) if self.is_foreign(vector) => Ok(Some(Absence::Lost)),
            _ if !router.lost_seqs().is_empty() => Ok(Some(Absence::Lost)),
            _ if !router.last_seqs().is_empty() => Ok(Some(Absence::Stranded)),
            found => found.map(|_| None),
        }
    }

    fn check_tags(self, tags: &StartTags, view: &View) -> Result<(), RequestError> {
        if view.catalog().starts().has_lost(tags, view.vector()) {
            return Err(self.lost("it includes changes that a restore has undone"));
        }
        Ok(())
    }

    /// Returns true if `position` has a change that this replica never wrote, or one of a region that no member
    /// knows.
    fn is_foreign(self, position: &VersionVector) -> bool {
        let view = self.0.data().view();
        let members = self.0.cluster().members();
        let peers: Vec<_> = self.0.peers().candidates().collect();
        let mut missing =
            position.iter().filter(|(replica, seq)| view.vector().get(replica) < *seq);
        missing.any(|(replica, _)| {
            replica == self.0.replica()
                || !members.contains(replica.region)
                    && peers.iter().all(|peer| {
                        peer.is_usable && view.vector().get(&replica) >= peer.vector.get(&replica)
                    })
                    && members.removed().iter().all(|removed| removed.region != replica.region)
        })
    }

    /// Reads the changes from `since` up to `view`, as [`Self::read`] does. It blocks.
    pub fn read_until(
        self,
        since: &VersionVector,
        view: &View,
        filter: &FeedFilter,
        limit: usize,
    ) -> Result<FeedBatch, RequestError> {
        let batch = self.0.feed.reader.read(FeedRead {
            since: Some(since),
            until: view.vector(),
            everywhere: &self.0.peers().applied_everywhere(),
            catalog: view.catalog(),
            filter,
            limit,
            bytes_max: u64::MAX,
        })?;
        batch.map_err(|Gap| self.expired(RELEASED))
    }

    fn lost(self, cause: &'static str) -> RequestError {
        self.0.metrics.lost_positions.inc();
        self.expired(cause)
    }

    fn expired(self, cause: &'static str) -> RequestError {
        self.0.metrics.feed_expired.inc();
        RequestError::PositionExpired(cause)
    }
}
