//! A view lists a span of keys in bounded pages of states or digests.

use std::sync::Arc;

use tombolo_causality::VersionVector;
use tombolo_datatypes::ItemState;
use tombolo_protocol::{encode_row, encode_short_row};
use tombolo_replication::reconciler::{ItemCopy, Listing, Span};
use tombolo_replication::{Digest, ItemKey, Key, TableId};

use super::View;
use crate::{KeyRange, StorageError};

/// The cost charged for a row that has nothing to compare.
const SKIPPED_ROW_BYTES: usize = 64;

/// An item with this much memory fills a page alone, so its exact size rarely matters.
const ESTIMATED_BYTES_MIN: usize = 4 << 20;

/// The limits of one page.
#[derive(Clone, Copy, Debug)]
pub struct ListingLimits {
    /// The most items.
    pub items_max: usize,
    /// The budget for encoded states. A page may exceed it by one state.
    pub bytes_max: usize,
    /// The largest encoded state that reconciliation sends.
    pub row_bytes_max: usize,
}

impl View {
    /// Lists the first page of `span` and returns the remaining span, or `None` if the table does not exist.
    /// Each digest covers the [compared](ItemState::normalized) part of an item; items without one are omitted.
    pub fn list(
        &self,
        mut span: Span,
        limits: ListingLimits,
    ) -> Result<Option<(Listing, Option<Span>)>, StorageError> {
        if self.catalog.by_id(&span.table).is_none() {
            return Ok(None);
        }
        let mut items: Vec<(Key, Digest)> = Vec::new();
        let mut bytes = 0;
        let mut last = None;
        let mut rest = None;
        let horizon = self.catalog.horizon_in(&span.table);
        for entry in self.scan(&span.table, &range(&span))? {
            let (key, state) = entry?;
            if items.len() >= limits.items_max || bytes >= limits.bytes_max {
                rest = last.and_then(|last| span.split_after(&last));
                break;
            }
            if let Some(state) = state.normalized(horizon) {
                let row = encode_row(&state)?;
                bytes += row.len() + excess_bytes(&key);
                items.push((key.clone(), Digest::of_row(&row)));
            } else {
                bytes += SKIPPED_ROW_BYTES;
            }
            last = Some(key);
        }
        let vector = VersionVector::clone(self.vector());
        Ok(Some((Listing { span, items, vector }, rest)))
    }

    /// Looks up as many of `keys` as fit in a page, and at least one.
    pub fn item_copies(
        &self,
        table: TableId,
        keys: impl IntoIterator<Item = Key>,
        limits: ListingLimits,
    ) -> Result<Vec<ItemCopy>, StorageError> {
        let mut held = Vec::new();
        let mut bytes = 0;
        for key in keys {
            let item = ItemKey { table, key };
            let state =
                self.get(&item)?.filter(|it| !self.catalog.horizon_in(&table).has_expired(it));
            let row_bytes = state
                .as_deref()
                .map_or(Ok(0), |state| self.row_bytes(state, limits.row_bytes_max))?;
            let fits = row_bytes <= limits.row_bytes_max;
            bytes += excess_bytes(&item.key) + if fits { row_bytes } else { 0 };
            let is_full = held.len() >= limits.items_max || bytes > limits.bytes_max;
            if is_full && !held.is_empty() {
                break;
            }
            held.push(match state {
                None => ItemCopy::Absent,
                Some(state) if fits => ItemCopy::State(state),
                Some(_) => {
                    let table = self.catalog.by_id(&table).map(|table| table.name.as_str());
                    let key = item.key.as_str();
                    let bytes_max = limits.row_bytes_max;
                    tracing::warn!(table, key, row_bytes, bytes_max, "item too large to repair");
                    ItemCopy::TooLarge
                }
            });
        }
        Ok(held)
    }
}

/// Returns the part of a key that counts for a page. The smallest frame has room for ordinary keys beside the rows.
fn excess_bytes(key: &Key) -> usize {
    key.as_str().len().saturating_sub(Key::BYTES_MAX)
}

/// A page of item states, and a flag that is true on the last page.
pub type StatePage = (Vec<(Key, Arc<ItemState>)>, bool);

impl View {
    /// Returns the first page of states in `span`, or `None` if the table does not exist. An oversized first
    /// state is returned alone.
    pub fn states(
        &self,
        span: &Span,
        limits: ListingLimits,
    ) -> Result<Option<StatePage>, StorageError> {
        if self.catalog.by_id(&span.table).is_none() {
            return Ok(None);
        }
        let mut items = Vec::new();
        let mut bytes = 0;
        for entry in self.scan(&span.table, &range(span))? {
            let (key, state) = entry?;
            bytes += self.row_bytes(&state, usize::MAX)? + excess_bytes(&key);
            let is_full = items.len() >= limits.items_max || bytes > limits.bytes_max;
            if is_full && !items.is_empty() {
                return Ok(Some((items, false)));
            }
            items.push((key, state));
        }
        Ok(Some((items, true)))
    }

    /// Returns the size of the row in which `state` is sent. For a huge item that is surely below `bytes_max`, it
    /// returns the memory instead, which spares an encoding.
    pub fn row_bytes(&self, state: &ItemState, bytes_max: usize) -> Result<usize, StorageError> {
        let base_bytes = state.undo_log().map_or(0, |undo| undo.base.footprint().bytes);
        let memory_bytes = state.footprint().bytes + base_bytes;
        if (ESTIMATED_BYTES_MIN..bytes_max / 2).contains(&memory_bytes) {
            return Ok(memory_bytes);
        }
        Ok(encode_short_row(state)?.len())
    }
}

pub(super) fn range(span: &Span) -> KeyRange {
    let range = KeyRange::all().after(span.after.clone());
    match &span.to {
        // Appending a zero byte gives the next possible key, which makes the bound inclusive.
        Some(to) => range.before(format!("{}\0", to.as_str())),
        None => range,
    }
}

#[cfg(test)]
mod tests;
