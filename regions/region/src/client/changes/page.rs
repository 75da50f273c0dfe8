//! The journal gives the feed only keys, and their items may be far too large for one response.
//!
//! So a page takes items from a view until it is full. It ends between two changes, and never within the entries
//! of a transaction.

use std::sync::Arc;

use tombolo_actors::RequestError;
use tombolo_actors::host::permits::run_blocking;
use tombolo_causality::VersionVector;
use tombolo_datatypes::Steps;
use tombolo_memory::Meter;
use tombolo_replication::Catalog;
use tombolo_replication::feed::{Changed, FeedBatch, FeedEntry, FeedFilter};
use tombolo_replication::request::ItemValue;
use tombolo_storage::View;

use super::{FeedSelection, Selected};
use crate::client::Client;
use crate::client::folds::Renderings;
use crate::region::Region;
use crate::rendering::Rendering;

/// The largest page, unless its first change alone is larger.
const FEED_PAGE_BYTES_MAX: usize = 4 << 20;
/// The largest change that a page holds. A stream sends a larger one item by item.
const FEED_CHANGE_BYTES_MAX: usize = 128 << 20;
/// The size that an entry adds to a page beside its key and value.
const ENTRY_BYTES: usize = 512;

/// The entries of a page with their items.
pub(super) struct LoadedPage {
    pub(super) entries: Vec<FeedEntry>,
    /// The feed's position after `entries`.
    pub(super) next: VersionVector,
    /// The position that a page must reach, or else it owes entries.
    pub(super) goal: VersionVector,
    /// The number of entries up to the end of each change.
    ends: Vec<usize>,
    catalog: Arc<Catalog>,
}

/// The read that brings a batch up to the view of its items. Otherwise an item could show a later transaction, whose
/// other items the page lacks.
#[derive(Clone)]
pub(super) struct Extension {
    pub(super) filter: Arc<FeedFilter>,
    pub(super) limit: usize,
}

impl Client<'_> {
    /// Returns the first changes of `batch` that fit a page, with their present items.
    pub(super) async fn load_page(
        &mut self,
        batch: FeedBatch,
        extension: Option<Extension>,
    ) -> Result<LoadedPage, RequestError> {
        if batch.changes.is_empty() {
            return Ok(LoadedPage::empty(&batch, &self.region.data().view()));
        }
        let batch = Arc::new(batch);
        self.metered(FEED_PAGE_BYTES_MAX, async |client| {
            client.try_load_page(Arc::clone(&batch), extension.clone()).await
        })
        .await
    }

    async fn try_load_page(
        &mut self,
        batch: Arc<FeedBatch>,
        extension: Option<Extension>,
    ) -> Result<LoadedPage, RequestError> {
        let meter = self.meter();
        let region = self.region.clone();
        let permit = region.feed().read_permits().acquire().await?;
        let view = region.data().complete_view()?;
        self.context.session.record_read(view.vector());
        let expiry_ms = self.context.view_expiry_ms;
        let read = move || match extension {
            Some(Extension { filter, limit }) if !batch.next.descends(view.vector()) => {
                let batch = region.feed().read_until(&batch.start, &view, &filter, limit)?;
                let (mut page, renderings) =
                    LoadedPage::read(&region, &view, expiry_ms, &batch, &meter)?;
                page.goal.join(view.vector());
                Ok((page, renderings))
            }
            _ => LoadedPage::read(&region, &view, expiry_ms, &batch, &meter),
        };
        let (page, renderings) = run_blocking(permit, read).await??;
        page.resolve(self, renderings).await
    }
}

impl LoadedPage {
    fn empty(batch: &FeedBatch, view: &View) -> Self {
        Self {
            entries: Vec::new(),
            next: batch.next.clone(),
            goal: batch.next.clone(),
            ends: Vec::new(),
            catalog: Arc::clone(view.catalog()),
        }
    }

    /// Reads the items from `view`, and returns the work that their values still need. It may block.
    fn read(
        region: &Region,
        view: &View,
        expiry_ms: Option<u64>,
        batch: &FeedBatch,
        meter: &Meter,
    ) -> Result<(Self, Renderings), RequestError> {
        let all_changed = batch.changes.iter().flat_map(|change| &change.changed);
        let ids = all_changed.filter_map(|changed| changed.item.as_ref());
        if let Some(fetch) = view.missing(ids.map(|id| (&id.table, &id.key))) {
            fetch.run()?;
        }
        let mut entries = Vec::new();
        let mut ends = Vec::new();
        let mut renderings = Renderings::default();
        let mut bytes = 0;
        for change in &batch.changes {
            let change_start = entries.len();
            let after = change.after();
            for Changed { table, item: id, written, .. } in change.changed.iter().cloned() {
                let bytes_before = bytes;
                let mut item = None;
                if let Some(id) = id {
                    let state = view.get(&id)?;
                    meter.fit(region.resolvers().feed_rendering_bytes(state.as_deref()))?;
                    let Some((found, rendering)) =
                        region.resolvers().feed_item(view, &id, state.as_deref(), expiry_ms)
                    else {
                        // The table is dropped, and a later entry says so.
                        continue;
                    };
                    bytes += found.id.key.as_str().len()
                        + found.value.as_ref().map_or(0, ItemValue::bytes)
                        + rendering.as_ref().map_or(0, Rendering::bytes);
                    renderings.add(entries.len(), rendering);
                    item = Some(found);
                }
                bytes += ENTRY_BYTES;
                if change_start > 0 && bytes > FEED_PAGE_BYTES_MAX {
                    entries.truncate(change_start);
                    let next = change.before.clone();
                    return Ok((
                        Self { entries, next, ends, ..Self::empty(batch, view) },
                        renderings,
                    ));
                }
                if bytes > FEED_CHANGE_BYTES_MAX {
                    return Err(RequestError::ChangeTooLarge { bytes_max: FEED_CHANGE_BYTES_MAX });
                }
                meter.add(bytes - bytes_before)?;
                let position = change.before.clone();
                entries.push(FeedEntry { position, table, written, item, is_unmatched: false });
            }
            if let Some(last) = entries[change_start..].last_mut() {
                last.position = after;
                ends.push(entries.len());
            }
        }
        Ok((Self { entries, ends, ..Self::empty(batch, view) }, renderings))
    }

    /// Gives the items their values, and leaves out the changes that then no longer fit.
    async fn resolve(
        mut self,
        client: &mut Client<'_>,
        renderings: Renderings,
    ) -> Result<Self, RequestError> {
        let in_first_change = self.ends.first().copied().unwrap_or(0);
        let items = self
            .entries
            .iter_mut()
            .enumerate()
            .filter_map(|(index, entry)| Some((index, entry.item.as_mut()?)));
        let resolved = renderings.resolve(client, items, in_first_change, FEED_CHANGE_BYTES_MAX);
        let Some(fitting) = resolved.await? else { return Ok(self) };
        let Some(&end) = self.ends.iter().rfind(|end| **end <= fitting) else {
            return Err(RequestError::ChangeTooLarge { bytes_max: FEED_CHANGE_BYTES_MAX });
        };
        self.truncate(end);
        Ok(self)
    }

    /// Applies a filter and fields. The page ends with the change by which they have taken the steps of one item.
    pub(super) async fn select(
        &mut self,
        region: &Region,
        mut selection: FeedSelection,
    ) -> Result<(), RequestError> {
        let mut start = 0;
        let mut steps = 0;
        for &end in &self.ends {
            if steps >= Steps::ITEM_MAX {
                self.truncate(start);
                break;
            }
            for entry in &mut self.entries[start..end] {
                let Some(item) = &mut entry.item else { continue };
                let Some(table) = self.catalog.by_id(&item.id.table) else { continue };
                match selection.select(region, item, table.shape.data_type).await? {
                    Selected::Whole => {}
                    Selected::Projected(projected) => *item = *projected,
                    Selected::Unmatched => {
                        item.value = None;
                        entry.is_unmatched = true;
                    }
                }
            }
            steps += selection.end_change();
            start = end;
        }
        Ok(())
    }

    /// Keeps the first `count` entries, with which a change ends.
    fn truncate(&mut self, count: usize) {
        self.ends.retain(|end| *end <= count);
        self.entries.truncate(count);
        self.next = self.entries[count - 1].position.clone();
    }
}
