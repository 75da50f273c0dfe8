//! The cursor moves a consumer's position through a journal's changes, and notices those that are missing.

use tombolo_causality::VersionVector;
use tombolo_datatypes::WriteId;

use super::{BatchBuilder, Changed, FeedBatch, FeedFilter};
use crate::{Body, Catalog, Change, ItemKey, Key, TableId, TableName};

/// The journal lacks a change that the position has not passed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Gap;

/// The reader of one batch.
#[derive(Debug)]
pub struct FeedCursor<'a> {
    filter: &'a FeedFilter,
    /// A catalog that follows all offered changes. A table that it lacks is dropped.
    catalog: &'a Catalog,
    batch: BatchBuilder,
}

impl<'a> FeedCursor<'a> {
    /// Creates a cursor at `start` for `limit` entries. Only a first change may exceed that.
    /// Every region has the changes in `everywhere`.
    pub fn new(
        start: VersionVector,
        filter: &'a FeedFilter,
        catalog: &'a Catalog,
        limit: usize,
        everywhere: VersionVector,
    ) -> Self {
        Self {
            filter,
            catalog,
            batch: BatchBuilder::new(start, limit, filter.one_entry, everywhere),
        }
    }

    /// Returns the changes that the cursor has passed.
    pub fn position(&self) -> &VersionVector {
        self.batch.position()
    }

    /// Returns true once the cursor has passed a change.
    pub fn has_advanced(&self) -> bool {
        self.batch.has_advanced()
    }

    /// Discards the batch, and begins another at `start`.
    pub fn restart(&mut self, start: VersionVector) {
        self.batch.restart(start);
    }

    /// Passes the journal's next change outside the position. Returns false, and does nothing, if it does not
    /// fit. `dropped` is the name of the table that it drops.
    pub fn pass(&mut self, change: &Change, dropped: Option<TableName>) -> Result<bool, Gap> {
        let position = self.batch.position();
        let dot = change.dot;
        if dot.seq != position.get(&dot.replica) + 1 || !position.descends(&change.deps) {
            return Err(Gap);
        }
        let written = WriteId { dot, stamp: change.stamp };
        let changed = self.changed(written, &change.body, dropped);
        Ok(self.batch.push(written, changed))
    }

    /// Returns the batch.
    pub fn finish(self) -> FeedBatch {
        self.batch.finish()
    }

    fn changed(&self, written: WriteId, body: &Body, dropped: Option<TableName>) -> Vec<Changed> {
        let of_item = |table: TableId, key: Key| {
            let found = self.catalog.by_id(&table);
            let found = found.filter(|it| !it.shape.data_type.is_internal_key(key.as_str()))?;
            let changes_by_keystroke = found.shape.data_type.changes_by_keystroke();
            let item = Some(ItemKey { table, key });
            Some(Changed { table: found.name.clone(), item, written, changes_by_keystroke })
        };
        let of_drop = |table| Changed { table, item: None, written, changes_by_keystroke: false };
        let mut changed: Vec<_> = match body {
            Body::Items(items) => {
                items.iter().filter_map(|it| of_item(it.table, it.key.clone())).collect()
            }
            Body::Announce(items) => {
                items.iter().filter_map(|it| of_item(it.table, it.key.clone())).collect()
            }
            Body::Drop(_) => dropped.map(of_drop).into_iter().collect(),
            _ => Vec::new(),
        };
        changed.retain(|changed| self.filter.matches(changed));
        changed
    }
}
