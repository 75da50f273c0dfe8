//! A reader passes the rows of one view to a page, by key or by an index. It can pause, and go on in another thread.
//!
//! It does the least work that decides a row: it skims the stored bytes, reads a large item's head, or decodes the item.

use core::ops::ControlFlow;
use std::sync::Arc;

use tokio::time::Instant;
use tombolo_actors::{IndexError, RequestError};
use tombolo_datatypes::{ItemState, Selector};
use tombolo_protocol::{IndexQuery, ScanCursor, ScanOrder, ScanRange, Skimmed, skim_row};
use tombolo_replication::index::{Direction, Index, IndexSearch};
use tombolo_replication::request::{Item, Returns};
use tombolo_replication::{ItemKey, Key, TableName};
use tombolo_storage::{Found, KeyRange, View, WalkedRow};

use super::budget::{PageBudget, ScanStage};
use super::builder::{PageBuilder, RowVerdict};
use super::search::{SKIPPING_MAX, SearchProgress};

pub(super) struct PageReader {
    view: Arc<View>,
    /// The keys that the client may learn of.
    granted: KeyRange,
    page: PageBuilder,
    /// The last key that a scan by key has examined. It is empty before the first.
    last_key: Vec<u8>,
    searched: SearchProgress,
    /// The text of the skimmed row.
    buffer: Vec<u8>,
}

/// The end of one stage.
pub(super) enum StageEnd {
    /// The page is complete, and the next one has this cursor.
    Done(Option<ScanCursor>),
    Paused,
}

impl PageReader {
    pub(super) fn new(view: Arc<View>, granted: KeyRange, page: PageBuilder) -> Self {
        let searched = SearchProgress::default();
        Self { view, granted, page, last_key: Vec::new(), searched, buffer: Vec::new() }
    }

    /// Releases the view.
    pub(super) fn into_page(self) -> PageBuilder {
        self.page
    }

    pub(super) fn key_order(&self) -> ScanOrder {
        let direction =
            if self.page.range.is_reverse { Direction::Descending } else { Direction::Ascending };
        ScanOrder { direction, ..ScanOrder::by_key(self.page.table.id) }
    }

    /// Goes on with the page. The last stage never pauses.
    pub(super) fn read(&mut self, stage: ScanStage) -> Result<StageEnd, RequestError> {
        self.page.budget = PageBudget::new(stage);
        let ScanRange { prefix, from, to, index, .. } = &self.page.range;
        let mut keys = self.granted.clone().with_prefix(prefix).starting_at(from);
        if let Some(to) = to {
            keys = keys.before(to);
        }
        match index {
            None => self.read_keys(keys),
            Some(query) => {
                let search = self.search(query, self.key_order().direction)?;
                self.read_index(&search, &keys)
            }
        }
    }

    fn read_keys(&mut self, mut keys: KeyRange) -> Result<StageEnd, RequestError> {
        let order = self.key_order();
        if !self.last_key.is_empty() {
            keys = keys.after(key_at(&self.last_key)?);
        } else if let Some(position) = position(&self.page.range, &order)? {
            keys = keys.after(key_at(position)?);
        }
        let mut end = Ok(StageEnd::Done(None));
        let view = Arc::clone(&self.view);
        view.walk(&order.table, &keys.in_order(order.direction), &mut |row| {
            end = match self.examine(row) {
                Ok(RowVerdict::Examined) => {
                    self.page.totals.examined += 1;
                    self.last_key.clear();
                    self.last_key.extend_from_slice(row.key_bytes());
                    return ControlFlow::Continue(());
                }
                Ok(RowVerdict::PageFull) => self.end_before(row),
                Ok(RowVerdict::Paused) => Ok(StageEnd::Paused),
                Err(error) => Err(error),
            };
            ControlFlow::Break(())
        })?;
        end
    }

    fn end_before(&self, row: &WalkedRow<'_>) -> Result<StageEnd, RequestError> {
        let order = self.key_order();
        Ok(StageEnd::Done(Some(match order.direction {
            Direction::Ascending => {
                ScanCursor::between(&order.table, &key_at(&self.last_key)?, &row.key()?)
            }
            Direction::Descending => ScanCursor::after(&order, &self.last_key),
        })))
    }

    fn examine(&mut self, row: &WalkedRow<'_>) -> Result<RowVerdict, RequestError> {
        if self.page.has_examined_enough() {
            return Ok(RowVerdict::PageFull);
        }
        if (self.page.range.filter.is_some() || self.page.range.is_count)
            && let Some(verdict) = row.stored().and_then(|stored| self.skim(stored))
        {
            return Ok(verdict);
        }
        self.decode(row.key()?, row.found()?)
    }

    /// Rejects or counts a row by its stored bytes. Returns `None` if it must be decoded.
    fn skim(&mut self, row: &[u8]) -> Option<RowVerdict> {
        let page = &mut self.page;
        if !page.budget.try_skim(row.len()) {
            return Some(RowVerdict::Paused);
        }
        let members = page.range.filter.as_ref().map_or(Some(&[][..]), Selector::members);
        let Skimmed::Value(json) = skim_row(row, members, page.now_ms, &mut self.buffer)? else {
            return Some(RowVerdict::Examined);
        };
        if page.has_all_items() {
            return Some(RowVerdict::PageFull);
        }
        // If the filter is too costly, the decoded item gives the error.
        if let Some(filter) = &page.range.filter
            && !filter.matches(json, &mut page.budget.steps).ok()?
        {
            return Some(RowVerdict::Examined);
        }
        page.range.is_count.then(|| page.count())
    }

    /// Adds an item, and loads it only if its head does not tell enough.
    fn decode(&mut self, key: Key, found: Found) -> Result<RowVerdict, RequestError> {
        let page = &mut self.page;
        let memory_bytes = match &found {
            Found::State(state) => state.footprint().bytes,
            // The worker loads nothing.
            Found::Unloaded(_) if page.budget.stage == ScanStage::Worker => {
                return Ok(RowVerdict::Paused);
            }
            Found::Unloaded(unloaded) => unloaded.bytes(),
        };
        if !page.budget.try_decode(memory_bytes) {
            return Ok(RowVerdict::Paused);
        }
        if let Some(head) = found.uncontested_head() {
            if !head.exists_at(page.now_ms) {
                return Ok(RowVerdict::Examined);
            }
            if page.has_all_items() {
                return Ok(RowVerdict::PageFull);
            }
            if page.range.filter.is_none() && page.range.is_count {
                return Ok(page.count());
            }
            if page.range.filter.is_none() && page.range.returns == Returns::Version {
                let absent = Item::absent(ItemKey { table: page.table.id, key });
                let item =
                    Item { version: head.context.clone(), expires_at_ms: head.deadline, ..absent };
                return page.push(item, None);
            }
        }
        let state = self.view.load(&page.table.id, &key, found)?;
        page.add(self.view.catalog(), key, &state)
    }

    fn search(&self, query: &IndexQuery, direction: Direction) -> Result<IndexSearch, IndexError> {
        let IndexQuery { name, equal, from, to } = query;
        let table = &self.page.table;
        let Some(index) = Index::named(table, name) else {
            let name = name.chars().take(TableName::BYTES_MAX + 1).collect();
            return Err(IndexError::NotFound { table: table.name.clone(), name });
        };
        let fields = index.field_count();
        let search = IndexSearch::new(index, equal, [from.as_ref(), to.as_ref()], direction);
        let search =
            search.ok_or_else(|| IndexError::TooManyValues { name: name.clone(), fields })?;
        let is_ready =
            self.view.index_progress(&table.id, name).is_some_and(|progress| progress.is_ready);
        if is_ready { Ok(search) } else { Err(IndexError::Building { name: name.clone() }) }
    }

    /// Fills the page in the order of an index. The cursor is always an entry of a granted key. Granted items
    /// outside `keys` count as examined, so that the page ends.
    fn read_index(
        &mut self,
        search: &IndexSearch,
        keys: &KeyRange,
    ) -> Result<StageEnd, RequestError> {
        let order = ScanOrder { index: Some(search.index().id()), ..self.key_order() };
        let Self { view, granted, page, searched, .. } = self;
        let after = searched.last.as_deref().or(position(&page.range, &order)?);
        let rows = view.search(order.table, search, granted, after)?;
        let add = |key, state: &ItemState| {
            let verdict = if page.has_examined_enough() {
                RowVerdict::PageFull
            } else if !page.budget.try_decode(state.footprint().bytes) {
                RowVerdict::Paused
            } else if keys.contains(&key) {
                page.add(view.catalog(), key, state)?
            } else {
                RowVerdict::Examined
            };
            page.totals.examined += usize::from(verdict == RowVerdict::Examined);
            Ok(verdict)
        };
        Ok(match searched.examine(rows, Instant::now() + SKIPPING_MAX, add)? {
            RowVerdict::Examined => StageEnd::Done(None),
            RowVerdict::PageFull => {
                StageEnd::Done(searched.last.as_ref().map(|last| ScanCursor::after(&order, last)))
            }
            RowVerdict::Paused => StageEnd::Paused,
        })
    }
}

fn key_at(position: &[u8]) -> Result<Key, RequestError> {
    let key = str::from_utf8(position).ok().and_then(|text| Key::stored(text).ok());
    key.ok_or(RequestError::ForeignCursor)
}

/// Returns the position of the cursor of `range`, if it has one.
fn position<'a>(range: &'a ScanRange, order: &ScanOrder) -> Result<Option<&'a [u8]>, RequestError> {
    let Some(cursor) = &range.cursor else { return Ok(None) };
    let position = cursor.position_in(order).ok_or(RequestError::ForeignCursor)?;
    Ok(Some(position))
}
