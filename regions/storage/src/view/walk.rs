//! A filter may reject a million rows, and an iterator would copy each key and decode each row.
//!
//! A walk lends its visitor the stored bytes instead. The visitor decodes only the rows that it needs.

use core::ops::ControlFlow;
use std::sync::Arc;

use tombolo_datatypes::ItemState;
use tombolo_replication::{Key, TableId};

use super::View;
use crate::collections::Found;
use crate::keys::byte_range::ByteRange;
use crate::keys::item_bytes::{TABLE_BYTES, key_of, table_bytes};
use crate::keys::merge::{Merged, Source, Walk, walk_merged};
use crate::{KeyRange, StorageError};

/// An item that a walk has reached. It may be deleted.
#[derive(Debug)]
pub struct WalkedRow<'a> {
    view: &'a View,
    stored_key: &'a [u8],
    content: Merged<'a, Arc<ItemState>>,
}

impl WalkedRow<'_> {
    /// Returns the item's key.
    pub fn key(&self) -> Result<Key, StorageError> {
        key_of(self.stored_key)
    }

    /// Returns the bytes of that key.
    #[inline]
    pub fn key_bytes(&self) -> &[u8] {
        self.stored_key.get(TABLE_BYTES..).unwrap_or_default()
    }

    /// Returns the encoded row, unless a layer has a later state.
    #[inline]
    pub fn stored(&self) -> Option<&[u8]> {
        match self.content {
            Merged::Upper(_) => None,
            Merged::Lower(row) => Some(row),
        }
    }

    /// Decodes a small item. [`View::load`] loads a large one.
    pub fn found(&self) -> Result<Found, StorageError> {
        match self.content {
            Merged::Upper(state) => Ok(Found::State(Arc::clone(state))),
            Merged::Lower(row) => self.view.snapshot.found_in(self.stored_key, row),
        }
    }
}

type Visitor<'a> = &'a mut dyn FnMut(&WalkedRow<'_>) -> ControlFlow<()>;

impl View {
    /// Passes the items of [`Self::find_all`] to `visit`, until it breaks.
    pub fn walk(
        &self,
        table: &TableId,
        range: &KeyRange,
        visit: Visitor<'_>,
    ) -> Result<(), StorageError> {
        for part in range.parts() {
            if self.walk_range(&part.under(&table_bytes(table)), visit)?.is_break() {
                break;
            }
        }
        Ok(())
    }

    fn walk_range(&self, range: &ByteRange, visit: Visitor<'_>) -> Walk {
        let mut layers: Vec<Source<'_, _>> = Vec::new();
        for layer in &self.layers {
            layers.push(Box::new(layer.iter(range, self.commit).map(Ok)));
        }
        walk_merged(
            layers,
            range.direction(),
            |visit_stored| self.snapshot.walk(range, visit_stored),
            |stored_key, content| Ok(visit(&WalkedRow { view: self, stored_key, content })),
        )
    }
}

#[cfg(test)]
impl View {
    /// Checks that a walk gives the items of a scan, and ends where its visitor breaks.
    pub(crate) fn assert_walks_as_it_scans(&self, table: &TableId, range: &KeyRange) {
        let scanned: Vec<_> = self.scan(table, range).unwrap().map(Result::unwrap).collect();
        for length in [2, usize::MAX] {
            let mut walked = Vec::new();
            let mut visit = |row: &WalkedRow<'_>| {
                let key = row.key().unwrap();
                let state = self.load(table, &key, row.found().unwrap()).unwrap();
                walked.push((key, state));
                if walked.len() == length {
                    ControlFlow::Break(())
                } else {
                    ControlFlow::Continue(())
                }
            };
            self.walk(table, range, &mut visit).unwrap();
            assert_eq!(walked, scanned[..length.min(scanned.len())]);
        }
    }
}
