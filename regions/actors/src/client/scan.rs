//! A table may not fit one response, so a scan lists its items a page at a time, by key or by an index.
//!
//! A page is read from one view, on a blocking thread unless it is short. It ends at the requested limit, at
//! [`PAGE_BYTES_MAX`], or when it has examined enough, so only a missing cursor marks the last page. The region
//! keeps no state between pages, and each page reads the current view.
//!
//! A cursor carries the first page's changes that some region may lack, and later pages wait a while for them.
//! Otherwise a page could miss an item that the feed from the first page's position has passed.

mod search;

use std::sync::Arc;

use tokio::time::Instant;
use tombolo_causality::VersionVector;
use tombolo_datatypes::ItemState;
use tombolo_memory::{Meter, NoMemory};
use tombolo_protocol::{
    IndexQuery, ItemRequest, ItemResponse, Page, ScanCursor, ScanOrder, ScanRange,
};
use tombolo_replication::access::Scope;
use tombolo_replication::index::{Direction, Index, IndexSearch};
use tombolo_replication::read_router::Hop;
use tombolo_replication::request::{Guarantees, Item, ItemValue, Returns};
use tombolo_replication::{ItemKey, Key, TableDefinition, TableName};
use tombolo_storage::{Found, KeyRange, View};

use super::call::Served;
use super::folds::Renderings;
use super::{Client, find_table};
use crate::error::{IndexError, RequestError};
use crate::host::permits::run_blocking;
use crate::rendering::{Rendering, rendering_bytes};

/// The largest page, unless its first item alone is larger.
const PAGE_BYTES_MAX: usize = 4 << 20;
/// The most rows that one call examines, including tombstones.
const ROWS_MAX: usize = 4_096;
/// A page of up to this many items is first tried on the worker, which saves two changes of thread.
const SHORT_PAGE_ITEMS: usize = 100;
/// The worker gives a page up after rows of this size.
const SHORT_PAGE_BYTES: usize = 256 << 10;
/// The size that an item adds to a page beside its key and value: its version, time and region.
const ITEM_BYTES: usize = 256;

impl Client<'_> {
    /// Reads one page of the items in `range`.
    pub async fn scan(
        &mut self,
        table: &str,
        range: &ScanRange,
        guarantees: Guarantees,
    ) -> Result<Page, RequestError> {
        self.metered(PAGE_BYTES_MAX, async |client| client.try_scan(table, range, guarantees).await)
            .await
    }

    async fn try_scan(
        &mut self,
        table: &str,
        range: &ScanRange,
        guarantees: Guarantees,
    ) -> Result<Page, RequestError> {
        self.grants()?.check_some_key(Scope::Read, table)?;
        let typed =
            || ItemRequest::Scan { table: table.to_owned(), range: range.clone(), guarantees };
        let first_position = match &range.cursor {
            Some(cursor) => Some(self.reach_first_page(cursor, guarantees).await?),
            None => None,
        };
        let view = match self.call(guarantees, Some(&typed))?.read(Some(table), None, None).await? {
            Served::Here(view) => view,
            Served::Elsewhere(reply) => {
                return self.receive(reply, |response| match response {
                    ItemResponse::Page(page) => Some(page),
                    _ => None,
                });
            }
        };
        self.check_caught_up()?;
        let table = Arc::clone(find_table(&view, table)?);
        let permit = self.region.0.scan_permits.acquire().await?;
        // The session records the whole view, so that deleted items cannot reappear.
        self.context.session.record_read(view.vector());
        let required = self.required_of_next_page(&view, first_position.as_ref());
        let range = range.clone();
        let now_ms = self.context.expiry_ms(self.region);
        let readable = self.context.grants().prefixes(Scope::Read, table.name.as_str());
        let granted = KeyRange::all().among(readable);
        let direction = if range.is_reverse { Direction::Descending } else { Direction::Ascending };
        let order = ScanOrder { direction, ..ScanOrder::by_key(table.id) };
        let is_short =
            range.index.is_none() && range.limit <= SHORT_PAGE_ITEMS && !view.is_remote();
        let meter = self.meter();
        let read = move |budget_bytes| {
            PageReader {
                view: &view,
                table: &table,
                range: &range,
                granted: &granted,
                meter: &meter,
                now_ms,
                items: Vec::with_capacity(range.limit.min(SHORT_PAGE_ITEMS)),
                renderings: Renderings::default(),
                bytes: 0,
                budget_bytes,
            }
            .page(direction)
        };
        let short = if is_short { Some(read(SHORT_PAGE_BYTES)?) } else { None };
        let ReadPage { mut page, renderings, .. } = match short {
            Some(short) if short.is_complete => {
                // Neither the permit nor the view is held while functions run.
                drop(permit);
                drop(read);
                short
            }
            incomplete => {
                drop(incomplete);
                run_blocking(permit, move || read(usize::MAX)).await??
            }
        };
        let items = page.items.iter_mut().enumerate();
        if let Some(end) = renderings.resolve(self, items, 1, usize::MAX).await? {
            // A table with a function has no index, so the page is in key order.
            page.items.truncate(end);
            let last = page.items.last().map(|item| item.id.key.as_str().as_bytes());
            page.next = last.map(|last| ScanCursor::after(&order, last));
        }
        Ok(Page { next: page.next.map(|next| next.requiring(required)), ..page })
    }

    /// Waits a while for the changes that the scan's first page has seen. Returns those that later pages still need.
    async fn reach_first_page(
        &self,
        cursor: &ScanCursor,
        guarantees: Guarantees,
    ) -> Result<VersionVector, RequestError> {
        let mut position = cursor.required().clone();
        let mut router = self.region.router(position.clone(), guarantees.wait, Hop::Forwarded);
        if self.region.route(&mut router).await.is_err() {
            self.region.require_links()?;
            // A cursor promises no freshness, so only a session or a read level refuses the page.
            return Ok(VersionVector::new());
        }
        position.truncate(router.last_seqs());
        Ok(position)
    }

    /// Returns the first page's changes that some region may lack. Without `first_position`, `view` is that page's.
    fn required_of_next_page(
        &self,
        view: &View,
        first_position: Option<&VersionVector>,
    ) -> VersionVector {
        if !view.catalog().gate().allows(ScanCursor::REQUIRING_PROTOCOL_MIN) {
            return VersionVector::new();
        }
        let position = first_position.unwrap_or(view.vector());
        let everywhere = self.region.applied_everywhere();
        position.iter().filter(|(replica, seq)| *seq > everywhere.get(replica)).collect()
    }
}

/// The reader of one page.
struct PageReader<'a> {
    view: &'a View,
    table: &'a TableDefinition,
    range: &'a ScanRange,
    /// The keys that the client may learn of.
    granted: &'a KeyRange,
    meter: &'a Meter,
    now_ms: u64,
    items: Vec<Item>,
    renderings: Renderings,
    bytes: usize,
    /// The size of the rows that may still be read in key order.
    budget_bytes: usize,
}

struct ReadPage {
    page: Page,
    renderings: Renderings,
    /// False if the budget ended first.
    is_complete: bool,
}

impl PageReader<'_> {
    fn page(mut self, direction: Direction) -> Result<ReadPage, RequestError> {
        let ScanRange { prefix, from, to, index, .. } = self.range;
        let mut keys = self.granted.clone().with_prefix(prefix).starting_at(from);
        if let Some(to) = to {
            keys = keys.before(to);
        }
        let next = match index {
            None => self.read_keys(keys, direction)?,
            Some(query) => self.read_index(&self.search(query, direction)?, &keys)?,
        };
        let position = (**self.view.vector()).clone();
        let page = Page { items: self.items, next, position };
        Ok(ReadPage { page, renderings: self.renderings, is_complete: self.budget_bytes > 0 })
    }

    /// Fills the page in key order. Returns the cursor of the next page.
    fn read_keys(
        &mut self,
        mut keys: KeyRange,
        direction: Direction,
    ) -> Result<Option<ScanCursor>, RequestError> {
        let order = ScanOrder { direction, ..ScanOrder::by_key(self.table.id) };
        if let Some(position) = position(self.range, &order)? {
            let key = str::from_utf8(position).ok().and_then(|text| Key::stored(text).ok());
            keys = keys.after(key.ok_or(RequestError::ForeignCursor)?);
        }
        let mut last = None;
        for (nth, row) in self.view.find_all(&order.table, &keys.in_order(direction))?.enumerate() {
            let (key, found) = row?;
            let bytes = match &found {
                Found::State(state) => ITEM_BYTES + state.footprint().bytes,
                // The worker loads nothing.
                Found::Unloaded(_) => SHORT_PAGE_BYTES,
            };
            self.budget_bytes = self.budget_bytes.saturating_sub(bytes);
            if nth == ROWS_MAX
                || self.budget_bytes == 0
                || !self.try_add_found(key.clone(), found)?
            {
                return Ok(last.map(|last| match direction {
                    Direction::Ascending => ScanCursor::between(&order.table, &last, &key),
                    Direction::Descending => ScanCursor::after(&order, last.as_str().as_bytes()),
                }));
            }
            last = Some(key);
        }
        Ok(None)
    }

    fn search(&self, query: &IndexQuery, direction: Direction) -> Result<IndexSearch, IndexError> {
        let IndexQuery { name, equal, from, to } = query;
        let Some(index) = Index::named(self.table, name) else {
            let name = name.chars().take(TableName::BYTES_MAX + 1).collect();
            return Err(IndexError::NotFound { table: self.table.name.clone(), name });
        };
        let fields = index.field_count();
        let search = IndexSearch::new(index, equal, [from.as_ref(), to.as_ref()], direction);
        let search =
            search.ok_or_else(|| IndexError::TooManyValues { name: name.clone(), fields })?;
        let is_ready = self
            .view
            .index_progress(&self.table.id, name)
            .is_some_and(|progress| progress.is_ready);
        if is_ready { Ok(search) } else { Err(IndexError::Building { name: name.clone() }) }
    }

    /// Fills the page in the order of an index. Returns the cursor of the next page, which is always an
    /// entry of a granted key. Entries outside `keys` count as examined, so that the page ends.
    fn read_index(
        &mut self,
        search: &IndexSearch,
        keys: &KeyRange,
    ) -> Result<Option<ScanCursor>, RequestError> {
        let table = self.table.id;
        let index = Some(search.index().id());
        let order = ScanOrder { table, index, direction: search.direction() };
        let rows = self.view.search(table, search, self.granted, position(self.range, &order)?)?;
        let add = |key, state: &ItemState| Ok(!keys.contains(&key) || self.try_add(key, state)?);
        let last = search::examine(rows, Instant::now() + search::SKIPPING_MAX, add)?;
        Ok(last.map(|last| ScanCursor::after(&order, &last)))
    }

    /// Works like [`Self::try_add`], and loads the item only if its head does not tell enough.
    fn try_add_found(&mut self, key: Key, found: Found) -> Result<bool, RequestError> {
        if let Some(head) = found.uncontested_head() {
            if !head.exists_at(self.now_ms) {
                return Ok(true);
            }
            if self.has_all_items() {
                return Ok(false);
            }
            if self.range.returns == Returns::Version {
                let absent = Item::absent(ItemKey { table: self.table.id, key });
                let item =
                    Item { version: head.context.clone(), expires_at_ms: head.deadline, ..absent };
                return Ok(self.try_push(item, None)?);
            }
        }
        let state = self.view.load(&self.table.id, &key, found)?;
        Ok(self.try_add(key, &state)?)
    }

    fn has_all_items(&self) -> bool {
        self.items.len() >= self.range.limit.max(1)
    }

    /// Adds an item unless it is deleted or has expired. Returns false if the page has no room for it.
    fn try_add(&mut self, key: Key, state: &ItemState) -> Result<bool, NoMemory> {
        let kind = self.table.shape.resolver;
        if !kind.resolver().exists_at(state, self.now_ms) {
            return Ok(true);
        }
        if self.has_all_items() {
            return Ok(false);
        }
        let id = ItemKey { table: self.table.id, key };
        let item = match self.range.returns {
            Returns::Value => {
                self.meter.fit(rendering_bytes(state))?;
                Item::at(id, state, kind, self.now_ms)
            }
            Returns::Version => Item::without_value(id, state, kind),
        };
        let rendering = Rendering::of(self.view.catalog(), self.table, &item, state);
        self.try_push(item, rendering)
    }

    fn try_push(&mut self, item: Item, rendering: Option<Rendering>) -> Result<bool, NoMemory> {
        let added = ITEM_BYTES
            + rendering.as_ref().map_or(0, Rendering::bytes)
            + item.id.key.as_str().len()
            + item.value.as_ref().map_or(0, ItemValue::bytes);
        self.bytes += added;
        let has_room = self.items.is_empty() || self.bytes <= PAGE_BYTES_MAX;
        if has_room {
            self.meter.add(added)?;
            self.renderings.add(self.items.len(), rendering);
            self.items.push(item);
        }
        Ok(has_room)
    }
}

/// Returns the position of the cursor of `range`, if it has one.
fn position<'a>(range: &'a ScanRange, order: &ScanOrder) -> Result<Option<&'a [u8]>, RequestError> {
    let Some(cursor) = &range.cursor else { return Ok(None) };
    let position = cursor.position_in(order).ok_or(RequestError::ForeignCursor)?;
    Ok(Some(position))
}
