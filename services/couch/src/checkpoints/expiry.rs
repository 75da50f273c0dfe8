//! Every device leaves checkpoints, even a private browser window that never returns. So unused checkpoints expire.
//! A device that does return compares all documents again.
//!
//! A device with nothing new reads its checkpoint and writes none. Writing it again would change its revision and its
//! author, which decides who may show its sessions. So a read leaves a *receipt*: a local document beside the
//! checkpoint.
//!
//! Each region deletes the checkpoints whose write and receipt are both old. It judges by the time up to which it has
//! all members' writes, because a member that is away may have receipts. The deletions are ordinary changes, because
//! deadlines would miss the checkpoints of earlier releases.
//!
//! The first releases left no receipts. So a table's idle times count from its *first receipt*, which its first
//! sweep writes. An application's own local documents never expire, because it could not rebuild them.

#[cfg(test)]
mod tests;

use core::cmp::Reverse;
use core::time::Duration;
use std::sync::Arc;

use futures_util::future::{join, join_all};
use tokio::task::{JoinHandle, spawn_local};
use tokio::time::{sleep, timeout};
use tombolo_datatypes::{Checkpoint, Crdt, DataType, ItemState, JsonText, RevisionsState};
use tombolo_region::{Impairment, KeyRange, LocalDocuments, RestrictedRegion};
use tombolo_replication::{Key, TableId};

use super::{CHECKPOINT_WAIT_MAX, JsonMembers};
use crate::changes::Feeds;
use crate::database::CouchDatabase;
use crate::error::CouchError;
use crate::metrics::CouchMetrics;

/// The end of a receipt's key, after that of its checkpoint.
const RECEIPT: &str = "\0read";
/// The members in which PouchDB, CouchDB and Couchbase Lite keep their sequences.
const SEQUENCES: [&str; 3] = ["last_seq", "source_last_seq", "lastSequence"];

/// The receipts that a checkpoint gets within the retention. A checkpoint may stay for two of their intervals longer.
const RECEIPTS_PER_RETENTION: u32 = 8;
/// The checkpoints that the live feeds of one key prefix keep. A feed does not tell which are its own.
const LIVE_CHECKPOINTS_MAX: usize = 16;
/// The usual time between two looks at the live feeds, and before the first sweep.
const LOOK_INTERVAL: Duration = Duration::from_mins(10);

/// The items that one read scans. It also bounds the deletions that wait for the leader.
const PAGE_ITEMS: usize = 128;
/// The pause after each page of a sweep, which leaves the disk to requests.
const PAGE_PAUSE: Duration = Duration::from_millis(5);

/// The task that expires checkpoints. It ends when this is dropped.
#[derive(Debug)]
pub(crate) struct Expiry(JoinHandle<()>);

/// A stored local document.
struct LocalDocument {
    key: Key,
    /// The number of its revision, as in `0-7`.
    number: u64,
    written_ms: u64,
    kind: LocalKind,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum LocalKind {
    Checkpoint,
    Receipt,
    /// An application's own document, or a table's first receipt.
    Permanent,
}

impl Expiry {
    pub(crate) fn start(
        region: RestrictedRegion,
        feeds: Feeds,
        metrics: Arc<CouchMetrics>,
    ) -> Self {
        Self(spawn_local(async move {
            join(sweep_regularly(&region, &metrics), keep_live_regularly(&region, &feeds)).await;
        }))
    }
}

impl Drop for Expiry {
    fn drop(&mut self) {
        self.0.abort();
    }
}

/// Records that a client has read the local document in `tree`. The read succeeds even if the region cannot write.
pub(super) async fn record_read(db: &CouchDatabase, key: Key, tree: &RevisionsState) {
    let region = db.caller.region();
    let Some(local) = LocalDocument::of(key, tree) else { return };
    let renewal = renew(region.local_documents(db.table_id()), &local, receipts_due_ms(region));
    let renewed = timeout(CHECKPOINT_WAIT_MAX, renewal).await;
    if !matches!(renewed, Ok(Ok(()))) {
        tracing::debug!(
            ?renewed,
            "cannot record the use of a checkpoint; its next read tries again"
        );
    }
}

fn receipt_interval(region: &RestrictedRegion) -> Duration {
    region.settings().changes.checkpoint_retention / RECEIPTS_PER_RETENTION
}

/// Returns the time of the oldest use that needs no new receipt.
fn receipts_due_ms(region: &RestrictedRegion) -> u64 {
    earlier_ms(region.expiry_ms(), receipt_interval(region))
}

fn earlier_ms(time_ms: u64, span: Duration) -> u64 {
    time_ms.saturating_sub(u64::try_from(span.as_millis()).unwrap_or(u64::MAX))
}

async fn sweep_regularly(region: &RestrictedRegion, metrics: &CouchMetrics) {
    let interval = receipt_interval(region);
    // A use may be an interval later than its receipt.
    let kept = region.settings().changes.checkpoint_retention + interval;
    sleep(interval.min(LOOK_INTERVAL)).await;
    loop {
        if region.is_ready() {
            let catalog = Arc::clone(region.view().catalog());
            let before_ms = earlier_ms(region.complete_until_ms(), kept);
            let tables =
                catalog.iter().filter(|table| table.shape.data_type == DataType::Revisions);
            for table in tables {
                let swept = sweep(region, metrics, table.id, before_ms).await;
                report(region, swept, "cannot delete idle checkpoints; the next sweep tries again");
            }
            sleep(interval).await;
        } else {
            sleep(interval.min(LOOK_INTERVAL)).await;
        }
    }
}

async fn keep_live_regularly(region: &RestrictedRegion, feeds: &Feeds) {
    loop {
        sleep(receipt_interval(region).min(LOOK_INTERVAL)).await;
        let mut kept = Ok(());
        for (table, prefix) in feeds.live_prefixes() {
            let documents = region.local_documents(table);
            let renewed = keep_live(documents, &prefix, receipts_due_ms(region)).await;
            // A failure does not end the round, and only the first is reported.
            kept = kept.and(renewed);
        }
        report(
            region,
            kept,
            "cannot renew the checkpoints of live feeds; the next round tries again",
        );
    }
}

fn report(region: &RestrictedRegion, result: Result<(), CouchError>, message: &str) {
    // Errors are expected during a stop, which closes the state before it ends this task.
    if let Err(error) = result
        && region.impairment() != Some(Impairment::Stopping)
    {
        tracing::warn!(%error, "{message}");
    }
}

/// Deletes the checkpoints of `table` whose last use was before `before_ms`, and the receipts of that age.
async fn sweep(
    region: &RestrictedRegion,
    metrics: &CouchMetrics,
    table: TableId,
    before_ms: u64,
) -> Result<(), CouchError> {
    let documents = region.local_documents(table);
    let first_receipt = Key::new(&Checkpoint::key("", "")).map_err(CouchError::internal)?;
    match LocalDocument::read(documents, first_receipt.clone()).await? {
        None => return write_receipt(documents, first_receipt).await,
        Some(first) if first.written_ms >= before_ms => return Ok(()),
        Some(_) => {}
    }
    let mut rest = Some(KeyRange::all());
    while let Some(range) = rest {
        let (locals, unread) = documents.page(range, PAGE_ITEMS, LocalDocument::of_state).await?;
        rest = unread;
        let expiring = locals.iter().filter(|local| local.kind != LocalKind::Permanent);
        let deleted =
            join_all(expiring.map(|local| delete_if_idle(documents, local, before_ms))).await;
        let expired = deleted.iter().filter(|kind| **kind == Ok(Some(LocalKind::Checkpoint)));
        metrics.checkpoints_expired.inc_by(expired.count() as u64);
        deleted.into_iter().try_for_each(|result| result.map(drop))?;
        sleep(PAGE_PAUSE).await;
    }
    Ok(())
}

/// Returns the kind of the document, if this call has deleted it.
async fn delete_if_idle(
    documents: LocalDocuments<'_>,
    local: &LocalDocument,
    before_ms: u64,
) -> Result<Option<LocalKind>, CouchError> {
    if !local.is_idle(documents, before_ms).await? {
        return Ok(None);
    }
    let is_deleted = documents.write(local.key.clone(), Some(local.number), None).await?;
    Ok(is_deleted.then_some(local.kind))
}

/// Renews the latest checkpoints of `prefix`. A live sync reads its own only when it starts.
async fn keep_live(
    documents: LocalDocuments<'_>,
    prefix: &str,
    before_ms: u64,
) -> Result<(), CouchError> {
    let mut latest = Vec::new();
    let mut rest = Some(KeyRange::all().with_prefix(Checkpoint::key(prefix, "")));
    while let Some(range) = rest {
        let (locals, unread) = documents.page(range, PAGE_ITEMS, LocalDocument::of_state).await?;
        rest = unread;
        latest.extend(locals.into_iter().filter(|local| local.kind == LocalKind::Checkpoint));
        latest.sort_by_key(|local| Reverse(local.written_ms));
        latest.truncate(LIVE_CHECKPOINTS_MAX);
    }
    let renewals = latest.iter().map(|local| renew(documents, local, before_ms));
    join_all(renewals).await.into_iter().collect()
}

/// Writes the receipt of a checkpoint whose last use was before `before_ms`.
async fn renew(
    documents: LocalDocuments<'_>,
    local: &LocalDocument,
    before_ms: u64,
) -> Result<(), CouchError> {
    if let Some(receipt) = local.receipt()
        && local.is_idle(documents, before_ms).await?
    {
        write_receipt(documents, receipt).await?;
    }
    Ok(())
}

async fn write_receipt(documents: LocalDocuments<'_>, key: Key) -> Result<(), CouchError> {
    documents.write(key, None, Some(JsonText::from_checked("{}"))).await?;
    Ok(())
}

impl LocalKind {
    fn of(key: &Key, json: &JsonText) -> Self {
        if key.as_str().ends_with(RECEIPT) {
            return Self::Receipt;
        }
        let members: JsonMembers<'_> = serde_json::from_str(json.as_str()).unwrap_or_default();
        let has_sequence = SEQUENCES.iter().any(|name| members.contains_key(*name));
        if has_sequence { Self::Checkpoint } else { Self::Permanent }
    }
}

impl LocalDocument {
    /// Returns `None` for a document with revisions, and for a deleted one.
    fn of(key: Key, tree: &RevisionsState) -> Option<Self> {
        let (root, _) = tree.cells();
        let written_ms = root.latest()?.written().stamp.millis();
        let Checkpoint { number, json } = tree.checkpoint()?;
        let kind = LocalKind::of(&key, json);
        Some(Self { key, number: *number, written_ms, kind })
    }

    fn of_state(key: Key, state: &ItemState) -> Option<Self> {
        Self::of(key, state.revisions()?)
    }

    async fn read(documents: LocalDocuments<'_>, key: Key) -> Result<Option<Self>, CouchError> {
        let state = documents.get(key.clone()).await?;
        Ok(state.and_then(|state| Self::of_state(key, &state)))
    }

    /// Returns the key of a checkpoint's receipt, unless it would be too long.
    fn receipt(&self) -> Option<Key> {
        if self.kind != LocalKind::Checkpoint {
            return None;
        }
        Key::new(&[self.key.as_str(), RECEIPT].concat()).ok()
    }

    /// Returns true if no write and no receipt shows a use since `before_ms`.
    async fn is_idle(
        &self,
        documents: LocalDocuments<'_>,
        before_ms: u64,
    ) -> Result<bool, CouchError> {
        if self.written_ms >= before_ms {
            return Ok(false);
        }
        let Some(receipt) = self.receipt() else { return Ok(true) };
        let receipt = Self::read(documents, receipt).await?;
        Ok(receipt.is_none_or(|receipt| receipt.written_ms < before_ms))
    }
}
