//! A client reads the change feed a page at a time, or subscribes to it.
//!
//! The region keeps nothing between pages. It never forwards the call: a session or a read level makes it wait
//! until it has their changes.

use std::sync::Arc;

use tokio::time::{Instant, timeout_at};
use tombolo_causality::VersionVector;
use tombolo_protocol::Probe;
use tombolo_replication::access::Scope;
use tombolo_replication::feed::{
    Changed, FeedBatch, FeedEntry, FeedFilter, FeedPage, FeedQuery, Since,
};
use tombolo_replication::read_level::ReadSource;
use tombolo_replication::request::{Guarantees, ItemValue};
use tombolo_replication::{Consistency, TableDefinition};
use tombolo_storage::{Fetch, View};

use super::call::Served;
use super::folds::Folds;
use super::{Client, find_table};
use crate::error::{RequestError, RouteError};
use crate::host::pacer::FramePacer;
use crate::host::permits::run_blocking;
use crate::region::{ConsumerPermit, Region};
use crate::rendering::Rendering;

/// The largest page, unless its first change alone is larger.
const FEED_PAGE_BYTES_MAX: usize = 4 << 20;
/// The largest change that a page holds. A stream sends a larger one item by item.
const FEED_CHANGE_BYTES_MAX: usize = 128 << 20;
/// The most reads of the journal with which a call looks for a first entry, beyond its wait.
const FEED_READS_MAX: usize = 16;
/// The size that an entry adds to a page beside its key and value.
const ENTRY_BYTES: usize = 512;

/// The start of a stream. Its holder continues with [`Region::read_feed`].
#[derive(Debug)]
pub struct Subscription {
    /// The entries that the client wants and may read.
    pub filter: Arc<FeedFilter>,
    /// The first changes.
    pub first: FeedBatch,
    /// The permit to hold until the stream ends.
    pub permit: ConsumerPermit,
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
        let deadline = Instant::now() + query.wait;
        let known = Arc::clone(region.view().vector());
        let (filter, mut batch) = self.begin_feed(query, guarantees).await?;
        let mut reads = 1;
        let mut waiting = None;
        let mut pacer = FramePacer::default();
        while batch.changes.is_empty() {
            let is_late = Instant::now() >= deadline;
            if batch.next.descends(region.view().vector()) {
                if is_late {
                    break;
                }
                if waiting.is_none() {
                    waiting = Some(region.consumer_permit()?);
                }
                let Ok(changed) = timeout_at(deadline, region.await_changes(&batch.next)).await
                else {
                    break;
                };
                changed?;
            } else if is_late && reads >= FEED_READS_MAX {
                break;
            }
            pacer.ready().await;
            pacer.record_send(Instant::now());
            batch = read_batch(region, Since::After(batch.next), &filter, query.limit).await?;
            reads += 1;
        }
        let (entries, next) = if batch.changes.is_empty() {
            (Vec::new(), batch.next)
        } else {
            let permit = region.0.feed.read_permits.acquire().await?;
            let view = region.feed_view()?;
            let handle = region.clone();
            self.context.session.record_read(view.vector());
            let expiry_ms = self.context.view_expiry_ms;
            let (mut entries, next, folds) = run_blocking(permit, move || {
                let mut folds = Folds::default();
                let (list, next) = entries(&handle, &view, expiry_ms, batch, &mut folds)?;
                Ok::<_, RequestError>((list, next, folds))
            })
            .await??;
            let next = resolve(region, &mut entries, folds).await?.unwrap_or(next);
            (entries, next)
        };
        region.metrics().feed_entries.inc_by(entries.len() as u64);
        Ok(FeedPage { entries, has_more: !next.descends(&known), next })
    }

    /// Begins a stream of the feed. The guarantees hold for its start.
    pub async fn subscribe(
        &mut self,
        query: &FeedQuery,
        guarantees: Guarantees,
    ) -> Result<Subscription, RequestError> {
        let (filter, first) = self.begin_feed(query, guarantees).await?;
        Ok(Subscription { filter, first, permit: self.region.consumer_permit()? })
    }

    /// Checks the grant, waits for the position and the guarantees, and reads the first changes.
    async fn begin_feed(
        &mut self,
        query: &FeedQuery,
        guarantees: Guarantees,
    ) -> Result<(Arc<FeedFilter>, FeedBatch), RequestError> {
        let grant = self.grant()?.clone();
        let name = query.table.as_deref();
        grant.check_scope(Scope::Read)?;
        name.map(|name| grant.check_table(name)).transpose()?;
        self.check_caught_up()?;
        if let Since::After(position) = &query.since {
            self.region.reach_position(position, guarantees.wait).await?;
        }
        self.meet_guarantees(name, guarantees).await?;
        let filter = FeedFilter { table: query.table.clone(), prefix: query.prefix.clone(), grant };
        let filter = Arc::new(filter);
        let batch = read_batch(self.region, query.since.clone(), &filter, query.limit).await?;
        Ok((filter, batch))
    }

    /// Waits until this region has what the session and the read level require.
    async fn meet_guarantees(
        &mut self,
        name: Option<&str>,
        mut guarantees: Guarantees,
    ) -> Result<(), RequestError> {
        let region = self.region;
        let mut asked_at_ms = None;
        if let Some(table) = name.and_then(|name| region.view().catalog().by_name(name).cloned()) {
            let level = guarantees.consistency.unwrap_or(table.shape.consistency).level();
            let source = level.source(table.shape.strategy, region.members().members().len());
            let is_remote = table.shape.strategy.home().is_some_and(|home| home != region.name());
            if matches!(source, ReadSource::Home) && is_remote {
                asked_at_ms = Some(region.expiry_ms());
                Box::pin(catch_up_with_home(region, &table, guarantees)).await?;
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

/// Reads the next changes. Refuses a missing table once no entry is left: its consumer first gets that of the drop.
async fn read_batch(
    region: &Region,
    since: Since,
    filter: &Arc<FeedFilter>,
    limit: usize,
) -> Result<FeedBatch, RequestError> {
    let (known, table) = {
        let view = region.view();
        let table = filter.table.as_ref().map(|name| find_table(&view, name).map(drop));
        (Arc::clone(view.vector()), table)
    };
    let batch = region.read_feed(since, filter, limit).await?;
    if batch.changes.is_empty() && batch.next.descends(&known) {
        table.transpose()?;
    }
    Ok(batch)
}

/// Waits until `region` has every write that the home of `table` acknowledged before now.
async fn catch_up_with_home(
    region: &Region,
    table: &TableDefinition,
    guarantees: Guarantees,
) -> Result<(), RequestError> {
    let replicas = &region.0.replicas;
    let deadline = Instant::now() + guarantees.timeout;
    let _permit = region.wait_permit().ok_or(RouteError::Overloaded)?;
    let is_confirmed = region.0.tables.catalog_order.read_index(guarantees.timeout).await.is_ok();
    let Some(table) = region.view().catalog().by_id(&table.id).cloned() else { return Ok(()) };
    let home = table.shape.strategy.home().ok_or(RouteError::Stale)?;
    let unavailable = |cause: &str| RequestError::HomeUnavailable { home, cause: cause.to_owned() };
    if !is_confirmed {
        return Err(unavailable("no majority confirms that it is still the home"));
    }
    let probed = replicas.probe(home, &Probe { item: None, suspect: None }, deadline).await;
    let reply = probed.map_err(|cause| unavailable(&cause))?.reply;
    if !table.reign.is_held_by(reply.replica) {
        return Err(unavailable("a takeover is in progress"));
    }
    let has_arrived = replicas.wait_until_applied(&reply.vector, deadline).await;
    if has_arrived { Ok(()) } else { Err(RouteError::Stale.into()) }
}

/// Adds the items of `view` to the first changes of `batch` that fit a page. Returns the position after them too.
fn entries(
    region: &Region,
    view: &View,
    expiry_ms: Option<u64>,
    batch: FeedBatch,
    folds: &mut Folds,
) -> Result<(Vec<FeedEntry>, VersionVector), RequestError> {
    let mut entries = Vec::new();
    let mut bytes = 0;
    let wanted = batch.changes.iter().flat_map(|it| &it.changed).filter_map(|it| it.item.as_ref());
    view.missing(wanted.map(|item| (&item.table, &item.key))).map_or(Ok(()), Fetch::run)?;
    for change in batch.changes {
        let first = entries.len();
        let after = change.after();
        for Changed { table, item } in change.changed {
            let item = match item.map(|id| region.feed_item(view, &id, expiry_ms)).transpose()? {
                // The entry of the table's drop follows.
                Some(None) => continue,
                Some(Some((item, fold))) => {
                    bytes += fold.as_ref().map_or(0, Rendering::bytes);
                    folds.add(entries.len(), fold);
                    Some(item)
                }
                None => None,
            };
            bytes += ENTRY_BYTES
                + item.as_ref().map_or(0, |item| {
                    item.id.key.as_str().len() + item.value.as_ref().map_or(0, ItemValue::bytes)
                });
            if first > 0 && bytes > FEED_PAGE_BYTES_MAX {
                entries.truncate(first);
                return Ok((entries, change.before));
            }
            if bytes > FEED_CHANGE_BYTES_MAX {
                return Err(RequestError::ChangeTooLarge { bytes_max: FEED_CHANGE_BYTES_MAX });
            }
            let position = change.before.clone();
            let written = change.written;
            entries.push(FeedEntry { position, table, written, item });
        }
        if let Some(last) = entries[first..].last_mut() {
            last.position = after;
        }
    }
    Ok((entries, batch.next))
}

/// Resolves the items of `entries`. Returns the position after them if it had to leave changes out.
async fn resolve(
    region: &Region,
    entries: &mut Vec<FeedEntry>,
    folds: Folds,
) -> Result<Option<VersionVector>, RequestError> {
    let first = entries.chunk_by(|a, b| a.written == b.written).next().map_or(0, <[_]>::len);
    let items = entries.iter_mut().enumerate().filter_map(|(at, it)| Some((at, it.item.as_mut()?)));
    let Some(end) = folds.resolve(region, items, first, FEED_CHANGE_BYTES_MAX).await? else {
        return Ok(None);
    };
    let last = entries[..end].iter().rposition(|entry| entry.written != entries[end].written);
    let last = last.ok_or(RequestError::ChangeTooLarge { bytes_max: FEED_CHANGE_BYTES_MAX })?;
    entries.truncate(last + 1);
    Ok(Some(entries[last].position.clone()))
}
