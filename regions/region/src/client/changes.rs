//! A consumer of the change feed, such as a search index, must be able to continue in any region.
//!
//! So the region keeps nothing between pages, and the consumer brings its position. The region never forwards the
//! call: a position, a session or a read level makes it wait until it has their changes.

mod page;
mod selection;

use core::time::Duration;
use std::sync::Arc;

use tokio::time::{Instant, sleep_until, timeout_at};
use tombolo_actors::{RequestError, RouteError};
use tombolo_causality::{StartTags, TaggedVector, VersionVector};
use tombolo_memory::{PoolPermit, UserId};
use tombolo_protocol::Probe;
use tombolo_replication::access::Scope;
use tombolo_replication::feed::{FeedBatch, FeedFilter, FeedPage, FeedQuery, OneEntry, Since};
use tombolo_replication::read_level::ReadSource;
use tombolo_replication::request::Guarantees;
use tombolo_replication::{Consistency, TableDefinition};

use self::page::{Extension, LoadedPage};
pub use self::selection::{FeedSelection, Selected};
use super::call::Served;
use super::{Client, find_table};
use crate::region::Region;

/// The most reads of the journal with which a call looks for a first entry, beyond its wait.
const FEED_READS_MAX: usize = 16;

/// The least time between two reads of the journal by one call. A busy region commits far more often.
const FEED_READ_INTERVAL: Duration = Duration::from_millis(1);

/// The start of a stream. Its holder continues with [`Feed::read`](tombolo_actors::Feed::read).
#[derive(Debug)]
pub struct Subscription {
    /// The entries that the client wants and may read.
    pub filter: Arc<FeedFilter>,
    /// The first changes.
    pub first: FeedBatch,
    /// The tags for each position of the stream, as in [`FeedPage::stranded`]. The holder checks them again with
    /// [`Feed::resume`](tombolo_actors::Feed::resume).
    pub stranded: StartTags,
    /// The permit to hold until the stream ends.
    pub permit: PoolPermit,
}

/// The start of a page or a stream.
struct FeedStart {
    filter: Arc<FeedFilter>,
    first: FeedBatch,
    stranded: StartTags,
}

impl Client<'_> {
    /// Reads one page of the feed. A page may be empty although later changes exist; its `next` has then
    /// advanced.
    pub async fn changes(
        &mut self,
        query: &FeedQuery,
        guarantees: Guarantees,
    ) -> Result<FeedPage, RequestError> {
        let region = self.region;
        let wait = async |_: &FeedFilter, position: &mut VersionVector| {
            region.feed().await_changes(position).await
        };
        self.changes_with(query, guarantees, wait).await
    }

    /// Works like [`Self::changes`], and calls `wait` for a change after a position. That may move the position past
    /// changes that the filter leaves out, and must be cancel safe.
    pub async fn changes_with(
        &mut self,
        query: &FeedQuery,
        guarantees: Guarantees,
        wait: impl AsyncFn(&FeedFilter, &mut VersionVector) -> Result<(), RequestError>,
    ) -> Result<FeedPage, RequestError> {
        let region = self.region;
        let deadline = Instant::now() + query.wait;
        let known = Arc::clone(region.data().view().vector());
        let FeedStart { filter, first, stranded } = self.begin_feed(query, guarantees).await?;
        let limit = query.limit;
        let (batch, _permit) =
            await_entries(self, first, &filter, limit, &known, deadline, wait).await?;
        let is_latest = query.one_entry == OneEntry::PerItem;
        let extension =
            (is_latest && batch.next.descends(&known)).then_some(Extension { filter, limit });
        let now_ms = self.context.expiry_ms(region);
        let mut page = self.load_page(batch, extension).await?;
        if let Some(selection) = FeedSelection::of(query, self.context) {
            page.select(region, selection).await?;
        }
        let LoadedPage { entries, next, goal, .. } = page;
        region.metrics().feed_entries.inc_by(entries.len() as u64);
        let has_more = !next.descends(&goal) || !next.descends(&known);
        Ok(FeedPage {
            entries,
            next,
            stranded,
            has_more,
            time_ms: (is_latest && !has_more).then_some(now_ms),
        })
    }

    /// Begins a stream of the feed. The guarantees hold for its start.
    pub async fn subscribe(
        &mut self,
        query: &FeedQuery,
        guarantees: Guarantees,
    ) -> Result<Subscription, RequestError> {
        let FeedStart { filter, first, stranded } = self.begin_feed(query, guarantees).await?;
        let permit = self.region.feed().consumer_permit(self.context.user())?;
        Ok(Subscription { filter, first, stranded, permit })
    }

    /// Checks the grant, waits for the position and the guarantees, and reads the first changes.
    async fn begin_feed(
        &mut self,
        query: &FeedQuery,
        guarantees: Guarantees,
    ) -> Result<FeedStart, RequestError> {
        let grants = self.grants()?.clone();
        let name = query.table.as_deref();
        match name {
            Some(name) => grants.check_some_key(Scope::Read, name)?,
            None => grants.check_some_table(Scope::Read)?,
        }
        self.check_caught_up()?;
        let filter = FeedFilter {
            table: query.table.clone(),
            prefix: query.prefix.clone(),
            grants,
            one_entry: query.one_entry,
        };
        let filter = Arc::new(filter);
        let (since, stranded) = match &query.since {
            Since::After(position) => {
                let TaggedVector { vector, tags } = self
                    .region
                    .feed()
                    .reach_position(position, &filter, guarantees.wait, self.context.user())
                    .await?;
                (Since::After(vector.into()), tags)
            }
            since => (since.clone(), StartTags::new()),
        };
        self.meet_guarantees(name, guarantees).await?;
        let first = read_batch(self.region, since, &filter, query.limit).await?;
        Ok(FeedStart { filter, first, stranded })
    }

    /// Waits until this region has what the session and the read level require.
    async fn meet_guarantees(
        &mut self,
        name: Option<&str>,
        mut guarantees: Guarantees,
    ) -> Result<(), RequestError> {
        let region = self.region;
        let mut asked_at_ms = None;
        if let Some(table) =
            name.and_then(|name| region.data().view().catalog().by_name(name).cloned())
        {
            let level = guarantees.consistency.unwrap_or(table.shape.consistency).level();
            let source =
                level.source(table.shape.strategy, region.cluster().members().members().len());
            let is_remote = table.shape.strategy.home().is_some_and(|home| home != region.name());
            if matches!(source, ReadSource::Home) && is_remote {
                asked_at_ms = Some(region.data().expiry_ms());
                Box::pin(catch_up_with_home(region, &table, guarantees, self.context.user()))
                    .await?;
                guarantees.consistency = Some(Consistency::Session);
            }
        }
        let mut call = self.call(guarantees, None)?;
        call.http = None;
        if let Served::Elsewhere(_) = call.read(name, None, None).await? {
            return Err(RouteError::Stale.into());
        }
        // The home may have extended a deadline after it answered.
        self.context.view_expiry_ms = self.context.view_expiry_ms.or(asked_at_ms);
        Ok(())
    }
}

/// Reads on from an empty `batch` until one has entries. After `deadline`, it waits for no new change.
///
/// A call that has waited gets a permit, and counts as a consumer until its page is loaded.
async fn await_entries(
    client: &Client<'_>,
    mut batch: FeedBatch,
    filter: &Arc<FeedFilter>,
    limit: usize,
    known: &VersionVector,
    deadline: Instant,
    wait: impl AsyncFn(&FeedFilter, &mut VersionVector) -> Result<(), RequestError>,
) -> Result<(FeedBatch, Option<PoolPermit>), RequestError> {
    let region = client.region;
    let mut reads = 1;
    let mut permit = None;
    let mut next_read = Instant::now();
    while batch.changes.is_empty() {
        let is_late = Instant::now() >= deadline;
        // A busy region has new changes after every read, so a call waits once it has those of its start.
        if batch.next.descends(region.data().view().vector())
            || (!is_late && batch.next.descends(known))
        {
            if is_late {
                break;
            }
            if permit.is_none() {
                permit = Some(region.feed().consumer_permit(client.context.user())?);
            }
            let Ok(changed) = timeout_at(deadline, wait(filter, &mut batch.next)).await else {
                break;
            };
            changed?;
        } else if is_late && reads >= FEED_READS_MAX {
            break;
        }
        if Instant::now() < next_read {
            sleep_until(next_read).await;
        }
        next_read = Instant::now() + FEED_READ_INTERVAL;
        batch = read_batch(region, Since::After(batch.next.into()), filter, limit).await?;
        reads += 1;
    }
    Ok((batch, permit))
}

/// Reads the next changes. Refuses a missing table once no entry is left: its consumer first learns of the drop.
async fn read_batch(
    region: &Region,
    since: Since,
    filter: &Arc<FeedFilter>,
    limit: usize,
) -> Result<FeedBatch, RequestError> {
    let view = region.data().view();
    let known = Arc::clone(view.vector());
    let missing_table = filter.table.as_ref().and_then(|name| find_table(&view, name).err());
    drop(view);
    let batch = region.feed().read(since, filter, limit).await?;
    if let Some(error) = missing_table
        && batch.changes.is_empty()
        && batch.next.descends(&known)
    {
        return Err(error);
    }
    Ok(batch)
}

/// Waits until `region` has every write that the home of `table` acknowledged before now.
async fn catch_up_with_home(
    region: &Region,
    table: &TableDefinition,
    guarantees: Guarantees,
    user: Option<UserId>,
) -> Result<(), RequestError> {
    let replicas = region.peers().replicas();
    let deadline = Instant::now() + guarantees.timeout;
    let _permit = region.peers().wait_permit(user)?;
    let is_confirmed =
        region.cluster().catalog_order().read_index(guarantees.timeout).await.is_ok();
    let Some(table) = region.data().view().catalog().by_id(&table.id).cloned() else {
        return Ok(());
    };
    let home = table.shape.strategy.home().ok_or(RouteError::Stale)?;
    let unavailable = |cause: &str| RequestError::HomeUnavailable { home, cause: cause.to_owned() };
    if !is_confirmed {
        return Err(unavailable("no majority confirms that it is still the home"));
    }
    let probed =
        replicas.probe_with_detour(home, &Probe { item: None, suspect: None }, deadline).await;
    let reply = probed.map_err(|cause| unavailable(&cause))?.reply;
    if !table.reign.is_held_by(reply.replica) {
        return Err(unavailable("a takeover is in progress"));
    }
    let has_arrived = replicas.wait_until_applied(&reply.vector, deadline).await;
    if has_arrived { Ok(()) } else { Err(RouteError::Stale.into()) }
}
