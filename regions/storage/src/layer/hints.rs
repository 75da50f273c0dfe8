//! A layer lists the index entries of its items. They are hints: a reader must check each against its item.

use std::sync::Arc;

use smallvec::SmallVec;
use tombolo_replication::index::IndexId;

use super::{KEY_BYTES, Layer};
use crate::keys::byte_range::ByteRange;

/// An index's id, and then one of its entries. Most fit inline, so comparisons follow no pointer.
pub(crate) type Hint = SmallVec<[u8; 64]>;

impl Layer {
    pub(crate) fn hint(index: IndexId, entry: &[u8]) -> Hint {
        let mut hint = Hint::with_capacity(index.0.len() + entry.len());
        hint.extend_from_slice(&index.0);
        hint.extend_from_slice(entry);
        hint
    }

    pub(crate) fn add_hint(&self, hint: Hint) {
        let bytes = weight(&hint);
        if self.hints.insert(hint) {
            self.add_weight(bytes);
        }
    }

    pub(crate) fn remove_hint(&self, hint: &Hint) {
        if self.hints.remove(hint) {
            self.remove_weight(weight(hint));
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
            let hint = self.hints.first(rest.bounds(), rest.direction())?;
            rest.pass(&hint);
            Some(hint[index.0.len()..].into())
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

fn weight(hint: &Hint) -> usize {
    KEY_BYTES + hint.len() - size_of::<IndexId>()
}
