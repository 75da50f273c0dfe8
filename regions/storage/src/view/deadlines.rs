//! An item expires without any write, and a listener must learn of it on time. So a view lists the next deadlines:
//! from the list that the expiry sweep uses, and from the layers.

use core::ops::Range;
use std::collections::BTreeMap;

use tombolo_causality::CollectFew as _;
use tombolo_datatypes::ItemHead;
use tombolo_replication::{ItemKey, TableId};

use super::View;
use crate::StorageError;
use crate::keys::byte_range::ByteRange;
use crate::keys::item_bytes::{TABLE_BYTES, item_bytes, key_of, table_bytes};

/// The memory of a deadline in an ordered set, beside its key.
const ENTRY_BYTES: usize = 80;

/// The rows that are fetched from a database at once.
const FETCHED_ROWS: usize = 256;

/// An item's place in the order of expiry.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct DeadlineEntry {
    /// The deadline, in ms since 1970.
    pub at_ms: u64,
    stored_key: Box<[u8]>,
}

/// The first deadlines of a range.
#[derive(Debug)]
pub struct DeadlinePage {
    /// The deadlines, in order.
    pub entries: Vec<DeadlineEntry>,
    /// The start of the rest of the range.
    pub end: DeadlineEntry,
    /// True if the sweep may already have removed some items of the range.
    pub is_incomplete: bool,
}

impl DeadlineEntry {
    /// Returns the place of an item with that deadline.
    pub fn new(at_ms: u64, item: &ItemKey) -> Self {
        Self { at_ms, stored_key: item_bytes(item)[..].into() }
    }

    /// Returns the place before all items with that deadline.
    pub fn start_of(at_ms: u64) -> Self {
        Self { at_ms, stored_key: Box::default() }
    }

    /// Returns the item's key, if it is in `table`.
    pub fn key_in(&self, table: &TableId) -> Option<&str> {
        str::from_utf8(self.stored_key.strip_prefix(&table_bytes(table))?).ok()
    }

    /// Returns its memory in an ordered set.
    pub fn bytes(&self) -> usize {
        ENTRY_BYTES + self.stored_key.len()
    }

    fn is_deadline_of(&self, head: &ItemHead) -> bool {
        head.exists && head.deadline == Some(self.at_ms)
    }
}

/// The first entries of a range, each with its table. The range shrinks to keep them within `bytes_max`.
struct Candidates {
    tables: BTreeMap<[u8; TABLE_BYTES], TableId>,
    range: Range<DeadlineEntry>,
    entries: BTreeMap<DeadlineEntry, TableId>,
    bytes: usize,
    bytes_max: usize,
}

impl Candidates {
    fn offer(&mut self, entry: DeadlineEntry) {
        let prefix = entry.stored_key.first_chunk();
        let Some(table) = prefix.and_then(|prefix| self.tables.get(prefix)) else { return };
        let bytes = entry.bytes();
        if self.range.contains(&entry) && self.entries.insert(entry, *table).is_none() {
            self.bytes += bytes;
        }
        while self.bytes > self.bytes_max
            && self.entries.len() > 1
            && let Some((last, _)) = self.entries.pop_last()
        {
            self.bytes -= last.bytes();
            self.range.end = last;
        }
    }
}

impl View {
    /// Lists about `bytes_max` of the deadlines that the existing items of `tables` have within `range`. It blocks.
    pub fn deadlines(
        &self,
        tables: &[TableId],
        range: Range<DeadlineEntry>,
        bytes_max: usize,
    ) -> Result<DeadlinePage, StorageError> {
        let is_incomplete = range.start.at_ms <= self.catalog.expiry_times().expired_ms;
        let tables = tables.iter().map(|table| (table_bytes(table), *table)).collect_few();
        let mut found = Candidates { tables, range, entries: BTreeMap::new(), bytes: 0, bytes_max };
        self.offer_deadlines(&mut found)?;

        // A later layer may have renewed or deleted a candidate.
        let mut entries = Vec::new();
        let mut candidates = found.entries.into_iter();
        while candidates.len() > 0 {
            let mut items = Vec::new();
            for (entry, table) in candidates.by_ref().take(FETCHED_ROWS) {
                items.push((ItemKey { table, key: key_of(&entry.stored_key)? }, entry));
            }
            let keys = items.iter().map(|(item, _)| (&item.table, &item.key));
            if let Some(fetch) = self.missing(keys) {
                fetch.run()?;
            }
            for (item, entry) in items {
                if let Some(row) = self.find(&item)?
                    && entry.is_deadline_of(&self.head(&item.table, &item.key, row)?)
                {
                    entries.push(entry);
                }
            }
        }
        Ok(DeadlinePage { entries, end: found.range.end, is_incomplete })
    }

    fn offer_deadlines(&self, found: &mut Candidates) -> Result<(), StorageError> {
        let start = found.range.start.clone();
        for listed in self.snapshot.deadlines(start.at_ms, &start.stored_key)? {
            let (at_ms, stored_key) = listed?;
            let entry = DeadlineEntry { at_ms, stored_key };
            if entry >= found.range.end {
                break;
            }
            found.offer(entry);
        }
        for layer in &self.layers {
            if layer.earliest_deadline().is_none_or(|at_ms| at_ms > found.range.end.at_ms) {
                continue;
            }
            for (stored_key, state) in layer.iter(&ByteRange::all(), self.commit) {
                if let Some(at_ms) = state.collectable_at() {
                    found.offer(DeadlineEntry { at_ms, stored_key });
                }
            }
        }
        Ok(())
    }
}
