//! A shared batch holds changes for any number of streams. The first stream that sends an entry renders it.
//!
//! So an entry that no stream wants costs no read of its item. A batch holds no view, because a slow stream
//! would keep old state from being freed.

use std::sync::{Arc, OnceLock};

use actix_web::web::Bytes;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tombolo_actors::Region;
use tombolo_actors::host::reads::fetch_items;
use tombolo_causality::VersionVector;
use tombolo_datatypes::WriteId;
use tombolo_protocol::encode_version;
use tombolo_replication::feed::{Changed, FeedBatch, FeedChange};

use super::entry_json;
use crate::problem::Problem;

#[derive(Debug)]
pub(super) struct SharedBatch {
    pub(super) start: VersionVector,
    pub(super) changes: Vec<SharedChange>,
    pub(super) next: VersionVector,
}

#[derive(Debug)]
pub(super) struct SharedChange {
    pub(super) written: WriteId,
    /// The positions before and after the change, as text.
    pub(super) before: String,
    pub(super) after: String,
    pub(super) entries: Vec<SharedEntry>,
}

#[derive(Debug)]
pub(super) struct SharedEntry {
    pub(super) changed: Changed,
    /// The rendered entry, and its share of the cache.
    cached: OnceLock<(Bytes, OwnedSemaphorePermit)>,
}

/// An entry's JSON after its position, on one line.
pub(super) struct RenderedEntry {
    pub(super) json: Bytes,
    /// True if the cache counts its memory.
    pub(super) is_cached: bool,
}

impl SharedBatch {
    pub(super) fn new(FeedBatch { start, changes, next }: FeedBatch) -> Result<Arc<Self>, Problem> {
        let changes = changes.into_iter().map(SharedChange::new).collect::<Result<_, _>>()?;
        Ok(Arc::new(Self { start, changes, next }))
    }

    /// Returns the number of entries, plus one for the batch itself.
    pub(super) fn weight(&self) -> usize {
        1 + self.changes.iter().map(|change| change.entries.len()).sum::<usize>()
    }
}

impl SharedChange {
    fn new(change: FeedChange) -> Result<Self, Problem> {
        let before = encode_version(&change.before)?;
        let after = encode_version(&change.after())?;
        let entries = change
            .changed
            .into_iter()
            .map(|changed| SharedEntry { changed, cached: OnceLock::new() });
        Ok(Self { written: change.written, before, after, entries: entries.collect() })
    }
}

impl SharedEntry {
    /// Returns the entry's JSON, and keeps it if `cache` has space. Returns `None` if the item's table is dropped.
    pub(super) async fn render(
        &self,
        region: &Region,
        written: WriteId,
        cache: Option<&Arc<Semaphore>>,
    ) -> Result<Option<RenderedEntry>, Problem> {
        if let Some((json, _)) = self.cached.get() {
            return Ok(Some(RenderedEntry { json: json.clone(), is_cached: true }));
        }
        let Changed { table, item } = &self.changed;
        let found = {
            let view = region.feed_view()?;
            fetch_items(&view, item).await?;
            item.as_ref().map(|id| region.feed_item(&view, id, None)).transpose()?
        };
        let item = match found {
            Some(None) => return Ok(None),
            Some(Some((mut item, Some(fold)))) => {
                region.resolve(&mut item, &fold).await?;
                Some(item)
            }
            found => found.flatten().map(|(item, _)| item),
        };
        let mut json = Vec::new();
        entry_json::finish(&mut json, region, table, written, item.as_ref())?;
        // A line break would end the event. In JSON it occurs only between tokens.
        json.retain(|byte| !matches!(byte, b'\n' | b'\r'));
        let json = Bytes::from(json.into_boxed_slice());
        let bytes = u32::try_from(json.len()).unwrap_or(u32::MAX);
        let space = cache.and_then(|cache| Arc::clone(cache).try_acquire_many_owned(bytes).ok());
        let is_cached = space.is_some_and(|space| self.cached.set((json.clone(), space)).is_ok());
        Ok(Some(RenderedEntry { json, is_cached }))
    }
}
