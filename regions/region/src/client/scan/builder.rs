//! A page counts or lists the items that its filter accepts, and reduces them to the wanted fields.
//!
//! A text or a folded item gets its value only after the view is read. Such a *candidate* waits in the page, and is
//! judged then.

use std::sync::Arc;

use tombolo_actors::RequestError;
use tombolo_datatypes::ItemState;
use tombolo_memory::Meter;
use tombolo_protocol::ScanRange;
use tombolo_replication::request::{Item, ItemValue, Returns};
use tombolo_replication::{Catalog, ItemKey, Key, TableDefinition};

use super::PAGE_BYTES_MAX;
use super::budget::{PageBudget, ScanStage};
use crate::client::folds::Renderings;
use crate::rendering::{Rendering, rendering_bytes};

/// The most rows that a plain scan examines, including tombstones.
const ROWS_MAX: usize = 4_096;
/// The size that an item adds to a page beside its key and value: its version, time and region.
const ITEM_BYTES: usize = 256;
/// A filter may judge this many candidates even for a shorter page.
const FEW_CANDIDATES: usize = 32;

/// The outcome of one row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RowVerdict {
    /// The page covers the row.
    Examined,
    /// The page is full, and the next page begins with this row.
    PageFull,
    /// The scan pauses, and its next stage begins with this row.
    Paused,
}

/// The numbers that a page reports.
#[derive(Clone, Copy, Default)]
pub(super) struct PageTotals {
    pub(super) examined: usize,
    pub(super) count: usize,
}

pub(super) struct PageBuilder {
    pub(super) table: Arc<TableDefinition>,
    pub(super) range: ScanRange,
    pub(super) now_ms: u64,
    pub(super) budget: PageBudget,
    pub(super) totals: PageTotals,
    pub(super) items: Vec<Item>,
    pub(super) renderings: Renderings,
    /// The last key, if the page has been cut after it was read.
    pub(super) cut_after: Option<Key>,
    /// The totals of a page that ends with each item.
    totals_at: Vec<PageTotals>,
    /// The places of the candidates among the items.
    candidates: Vec<usize>,
    meter: Meter,
    bytes: usize,
}

impl PageBuilder {
    pub(super) fn new(
        table: Arc<TableDefinition>,
        range: ScanRange,
        now_ms: u64,
        meter: Meter,
    ) -> Self {
        let capacity = range.limit.min(super::SHORT_PAGE_ITEMS);
        Self {
            table,
            range,
            now_ms,
            budget: PageBudget::new(ScanStage::Last),
            totals: PageTotals::default(),
            items: Vec::with_capacity(capacity),
            renderings: Renderings::default(),
            cut_after: None,
            totals_at: Vec::with_capacity(capacity),
            candidates: Vec::new(),
            meter,
            bytes: 0,
        }
    }

    /// True if the page may examine no further row.
    pub(super) fn has_examined_enough(&self) -> bool {
        if self.range.is_query() {
            return self.budget.is_spent();
        }
        self.range.index.is_none() && self.totals.examined == ROWS_MAX
    }

    pub(super) fn has_all_items(&self) -> bool {
        let limit = self.range.limit.max(1);
        match self.range.filter {
            _ if self.range.is_count => false,
            None => self.items.len() >= limit,
            Some(_) => {
                let candidates = self.candidates.len();
                self.items.len() - candidates >= limit || candidates >= limit.max(FEW_CANDIDATES)
            }
        }
    }

    pub(super) fn has_candidates(&self) -> bool {
        !self.candidates.is_empty()
    }

    /// Adds an item unless it is deleted, has expired or fails the filter.
    pub(super) fn add(
        &mut self,
        catalog: &Catalog,
        key: Key,
        state: &ItemState,
    ) -> Result<RowVerdict, RequestError> {
        let kind = self.table.shape.resolver;
        let visible = kind.resolver().visible(state);
        if !visible.exists() || kind.resolver().is_expired(state, self.now_ms) {
            return Ok(RowVerdict::Examined);
        }
        if self.has_all_items() {
            return Ok(RowVerdict::PageFull);
        }
        let mut item = Item::absent(ItemKey { table: self.table.id, key });
        if let Some(filter) = &self.range.filter {
            self.meter.fit(rendering_bytes(state))?;
            item.value = ItemValue::for_selector(visible, filter);
            if let Some(rendering) = Rendering::of(catalog, &self.table, &item, state) {
                return self.push(Item::at(item.id, state, kind, self.now_ms), Some(rendering));
            }
            match item.matches(filter, self.table.shape.data_type, &mut self.budget.steps) {
                Ok(true) => {}
                Ok(false) => return Ok(RowVerdict::Examined),
                Err(costly) if self.budget.stage == ScanStage::Last => return Err(costly.into()),
                Err(_) => return Ok(RowVerdict::Paused),
            }
        }
        if self.range.is_count {
            return Ok(self.count());
        }
        if self.range.returns == Returns::Version {
            return self.push(Item::without_value(item.id, state, kind), None);
        }
        self.meter.fit(rendering_bytes(state))?;
        let mut item = Item::at(item.id, state, kind, self.now_ms);
        let rendering = Rendering::of(catalog, &self.table, &item, state);
        if rendering.is_none() {
            self.project(&mut item);
        }
        self.push(item, rendering)
    }

    pub(super) fn count(&mut self) -> RowVerdict {
        self.totals.count += 1;
        RowVerdict::Examined
    }

    pub(super) fn push(
        &mut self,
        item: Item,
        rendering: Option<Rendering>,
    ) -> Result<RowVerdict, RequestError> {
        let added = ITEM_BYTES
            + rendering.as_ref().map_or(0, Rendering::bytes)
            + item.id.key.as_str().len()
            + item.value.as_ref().map_or(0, ItemValue::bytes);
        self.bytes += added;
        if !self.items.is_empty() && self.bytes > PAGE_BYTES_MAX {
            return Ok(RowVerdict::PageFull);
        }
        self.meter.add(added)?;
        if rendering.is_some() && self.range.is_query() {
            self.candidates.push(self.items.len());
        }
        self.renderings.add(self.items.len(), rendering);
        self.items.push(item);
        self.totals_at.push(PageTotals { examined: self.totals.examined + 1, ..self.totals });
        Ok(RowVerdict::Examined)
    }

    /// Ends the page after its first `length` items, of which there is at least one.
    pub(super) fn cut(&mut self, length: usize) {
        self.items.truncate(length);
        self.cut_after = self.items.last().map(|item| item.id.key.clone());
        self.totals = self.totals_at[length - 1];
    }

    /// Judges the candidates, which now have their values. It blocks.
    pub(super) fn judge_candidates(&mut self) -> Result<(), RequestError> {
        self.budget = PageBudget::new(ScanStage::Last);
        let mut accepted = Vec::new();
        for at in 0..self.items.len() {
            let is_full = !self.range.is_count && accepted.len() >= self.range.limit.max(1);
            if is_full || self.budget.is_spent() {
                self.cut(at);
                break;
            }
            let mut item = self.items[at].clone();
            if self.candidates.binary_search(&at).is_err() || self.judge(&mut item)? {
                accepted.push(item);
            }
        }
        if self.range.is_count {
            self.totals.count += accepted.len();
            accepted.clear();
        }
        self.items = accepted;
        Ok(())
    }

    /// Tests a candidate, and gives it the value that the page returns.
    fn judge(&mut self, item: &mut Item) -> Result<bool, RequestError> {
        if let Some(filter) = &self.range.filter
            && !item.matches(filter, self.table.shape.data_type, &mut self.budget.steps)?
        {
            return Ok(false);
        }
        if self.range.returns == Returns::Version {
            item.value = None;
        }
        self.project(item);
        Ok(true)
    }

    fn project(&mut self, item: &mut Item) {
        if let Some(fields) = &self.range.fields {
            self.budget.add_decoded(item.project(fields, self.table.shape.data_type));
        }
    }
}
