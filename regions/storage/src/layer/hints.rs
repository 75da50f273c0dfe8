//! A layer lists the index entries of its items. They are hints: a reader must check each against its item.

use std::sync::Arc;

use tombolo_replication::index::IndexId;

use super::{KEY_BYTES, Layer};
use crate::keys::byte_range::ByteRange;

impl Layer {
    pub(crate) fn add_hint(&self, index: IndexId, entry: &[u8]) {
        let hint = [&index.0, entry].concat().into_boxed_slice();
        if !self.hints.contains(&hint) {
            self.add_weight(KEY_BYTES + entry.len());
            self.hints.insert(hint);
        }
    }

    pub(crate) fn remove_hint(&self, index: IndexId, entry: &[u8]) {
        if self.hints.remove(&[&index.0, entry].concat()[..]).is_some() {
            self.remove_weight(KEY_BYTES + entry.len());
        }
    }

    /// Iterates over the hints of `index` within `range`.
    pub(crate) fn hints(
        self: Arc<Self>,
        index: IndexId,
        range: &ByteRange,
    ) -> impl Iterator<Item = Box<[u8]>> + use<> {
        let mut rest = range.under(&index.0);
        core::iter::from_fn(move || {
            let hint = rest.order(self.hints.range::<[u8], _>(rest.bounds())).next()?;
            rest.pass(hint.value());
            Some(hint.value()[index.0.len()..].into())
        })
    }

    /// Records that `index` was added in this layer, to a table that already had items.
    pub(crate) fn mark_unbuilt(&self, index: IndexId) {
        self.unbuilt.insert(index);
    }

    /// Returns true if `index` lacks entries until this layer is materialized.
    pub(crate) fn is_unbuilt(&self, index: IndexId) -> bool {
        self.unbuilt.contains(&index)
    }
}
