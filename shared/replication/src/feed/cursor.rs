//! The cursor moves a consumer's position through a journal's changes, and notices those that are missing.

use tombolo_causality::VersionVector;
use tombolo_datatypes::WriteId;

use super::{Changed, FeedBatch, FeedChange, FeedFilter};
use crate::{Body, Catalog, Change, ItemKey, Key, TableId, TableName};

/// The journal lacks a change that the position has not passed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Gap;

/// The builder of one batch.
#[derive(Debug)]
pub struct FeedCursor<'a> {
    filter: &'a FeedFilter,
    /// A catalog that follows all offered changes. A table that it lacks is dropped.
    catalog: &'a Catalog,
    limit: usize,
    entries: usize,
    batch: FeedBatch,
}

impl<'a> FeedCursor<'a> {
    /// Creates a cursor at `start` for `limit` entries. Only a first change may exceed that.
    pub fn new(
        start: VersionVector,
        filter: &'a FeedFilter,
        catalog: &'a Catalog,
        limit: usize,
    ) -> Self {
        Self { filter, catalog, limit, entries: 0, batch: FeedBatch::empty(start) }
    }

    /// Returns the changes that the cursor has passed.
    pub fn position(&self) -> &VersionVector {
        &self.batch.next
    }

    /// Returns true once the cursor has passed a change.
    pub fn has_advanced(&self) -> bool {
        self.batch.next != self.batch.start
    }

    /// Discards the batch, and begins another at `start`.
    pub fn restart(&mut self, start: VersionVector) {
        (self.entries, self.batch) = (0, FeedBatch::empty(start));
    }

    /// Passes the journal's next change outside the position. Returns false, and does nothing, if it does not
    /// fit. `dropped` is the name of the table that it drops.
    pub fn pass(&mut self, change: &Change, dropped: Option<TableName>) -> Result<bool, Gap> {
        let position = &self.batch.next;
        let dot = change.dot;
        if dot.seq != position.get(&dot.replica) + 1 || !position.descends(&change.deps) {
            return Err(Gap);
        }
        let changed = self.changed(&change.body, dropped);
        if self.entries > 0 && self.entries + changed.len().max(1) > self.limit {
            return Ok(false);
        }
        if !changed.is_empty() {
            self.entries += changed.len();
            let written = WriteId { dot, stamp: change.stamp };
            self.batch.changes.push(FeedChange { written, before: position.clone(), changed });
        }
        self.batch.next.learn(dot);
        Ok(true)
    }

    /// Returns the batch.
    pub fn finish(self) -> FeedBatch {
        self.batch
    }

    fn changed(&self, body: &Body, dropped: Option<TableName>) -> Vec<Changed> {
        let of_item = |table: TableId, key: Key| {
            let found = self.catalog.by_id(&table);
            let name =
                found.filter(|it| !it.shape.data_type.is_internal_key(key.as_str()))?.name.clone();
            Some(Changed { table: name, item: Some(ItemKey { table, key }) })
        };
        let mut changed: Vec<_> = match body {
            Body::Items(items) => {
                items.iter().filter_map(|it| of_item(it.table, it.key.clone())).collect()
            }
            Body::Announce(items) => {
                items.iter().filter_map(|it| of_item(it.table, it.key.clone())).collect()
            }
            Body::Drop(_) => {
                dropped.map(|table| Changed { table, item: None }).into_iter().collect()
            }
            _ => Vec::new(),
        };
        changed.retain(|changed| self.filter.matches(changed));
        changed
    }
}
