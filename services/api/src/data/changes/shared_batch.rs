//! A shared batch holds changes for any number of streams. The first stream that sends an entry renders it.
//!
//! So an entry that no stream wants costs no read of its item. A batch holds no view, because a slow stream
//! would keep old state from being freed.

use std::sync::{Arc, OnceLock};

use actix_web::web::Bytes;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tombolo_actors::host::reads::read_item;
use tombolo_actors::memory::{Meter, Purpose, Reservation, SMALL_BYTES};
use tombolo_actors::{Region, render};
use tombolo_causality::VersionVector;
use tombolo_datatypes::WriteId;
use tombolo_protocol::encode_version;
use tombolo_replication::feed::{BatchBuilder, Changed, FeedBatch, FeedChange, FeedFilter};

use super::entry_json;
use crate::http::long_body::JsonBody;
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
    /// The position before the change.
    pub(super) position: VersionVector,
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
    /// The memory of a large entry that only this stream holds.
    _reservation: Option<Reservation>,
}

impl SharedBatch {
    pub(super) fn new(FeedBatch { start, changes, next }: FeedBatch) -> Result<Arc<Self>, Problem> {
        let changes = changes.into_iter().map(SharedChange::new).collect::<Result<_, _>>()?;
        Ok(Arc::new(Self { start, changes, next }))
    }

    /// True if it has an entry for `filter` that would cover later changes of its item too.
    pub(super) fn may_repeat(&self, filter: &FeedFilter) -> bool {
        let entries = self.changes.iter().flat_map(|change| &change.entries);
        let mut all = entries.map(|entry| &entry.changed);
        all.any(|changed| filter.one_entry.applies_to(changed) && filter.matches(changed))
    }

    /// Gives `builder` the changes that it has not passed. Returns false if not all fit.
    pub(super) fn add_to(&self, builder: &mut BatchBuilder, filter: &FeedFilter) -> bool {
        for change in &self.changes {
            let all = change.entries.iter().map(|entry| &entry.changed);
            let wanted: Vec<_> = all.filter(|changed| filter.matches(changed)).cloned().collect();
            if wanted.is_empty() || builder.position().contains(&change.written.dot) {
                continue;
            }
            builder.skip_to(&change.position);
            if !builder.push(change.written, wanted) {
                return false;
            }
        }
        builder.skip_to(&self.next);
        true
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
        Ok(Self {
            written: change.written,
            position: change.before,
            before,
            after,
            entries: entries.collect(),
        })
    }
}

impl SharedEntry {
    /// Returns the entry's JSON, and keeps it if `cache` has space. Returns `None` if the item's table is dropped.
    pub(super) async fn render(
        &self,
        region: &Region,
        cache: Option<&Arc<Semaphore>>,
    ) -> Result<Option<RenderedEntry>, Problem> {
        let meter = OnceLock::new();
        let shared_meter = || meter.get_or_init(|| region.memory().account().meter()).clone();
        let json = loop {
            if let Some((json, _)) = self.cached.get() {
                return Ok(Some(RenderedEntry { json: json.clone(), _reservation: None }));
            }
            match self.json(region, &shared_meter).await {
                Ok(Some(json)) => break json,
                Ok(None) => return Ok(None),
                Err(_) if shared_meter().make_room(0).await? => {}
                Err(problem) => return Err(problem),
            }
        };
        let bytes = u32::try_from(json.len()).unwrap_or(u32::MAX);
        let space = cache.and_then(|cache| Arc::clone(cache).try_acquire_many_owned(bytes).ok());
        if let Some(space) = space {
            // Another stream may have been faster, and then its entry is taken.
            self.cached.get_or_init(|| (json.clone(), space));
        }
        if let Some((json, _)) = self.cached.get() {
            return Ok(Some(RenderedEntry { json: json.clone(), _reservation: None }));
        }
        let mut reservation = None;
        if json.len() > SMALL_BYTES {
            reservation
                .insert(shared_meter().account().charge(json.len()))
                .try_convert(Purpose::Unsent)?;
        }
        Ok(Some(RenderedEntry { json, _reservation: reservation }))
    }

    /// Makes one attempt to build the entry's JSON.
    async fn json(
        &self,
        region: &Region,
        meter: &impl Fn() -> Meter,
    ) -> Result<Option<Bytes>, Problem> {
        let Changed { table, item: id, written, .. } = self.changed.clone();
        let mut item = None;
        if let Some(id) = id {
            let view = region.feed_view()?;
            let state = read_item(&view, &id).await?;
            let bytes = region.feed_rendering_bytes(state.as_deref());
            let reader = region.clone();
            let read = move || reader.feed_item(&view, &id, state.as_deref(), None);
            let Some((mut found, rendering)) = render(bytes, meter, read).await? else {
                return Ok(None);
            };
            if let Some(rendering) = rendering {
                region.resolve_listed(&mut found, &rendering, &meter().account()).await?;
            }
            item = Some(found);
        }
        let mut json = JsonBody::default();
        entry_json::finish(&mut json, region, &table, written, item.as_ref())?;
        // The copy doubles the memory of the values.
        let bytes = json.held_bytes().map_or(0, |held| 2 * held.0);
        Ok(Some(render(bytes, meter, || on_one_line(json)).await?))
    }
}

/// Removes the line breaks, which would end the event. In JSON they occur only between tokens.
fn on_one_line(json: JsonBody) -> Bytes {
    let mut json = json.into_vec();
    json.retain(|byte| !matches!(byte, b'\n' | b'\r'));
    json.into_boxed_slice().into()
}
