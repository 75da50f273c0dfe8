//! An outline knows which insertions and deletions a document has, and the parent of each insertion.
//!
//! It holds no content and no order, so an edit costs the same in a document of any size. It reduces updates to what is
//! new and can be applied at once. It also finds the blocks that are harmful only in their document: yrs fails on a
//! parent that is no type, recurses through nested types, and corrupts its lists if a block's neighbours have different
//! parents. Each of these faults can be spread over updates that are valid alone.

mod difference;
mod offers;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::Arc;

pub use self::difference::Difference;
use crate::InvalidUpdate;
use crate::block::Id;
use crate::delete_set::DeleteSet;
use crate::lib0::{Reader, write_integers};

/// The memory of one entry of a map, with the map's spare room.
const ENTRY_BYTES: usize = 64;

/// The structure of one document. Each client's insertions are consecutive from clock 0.
#[derive(Debug, Default)]
pub struct Outline {
    /// Each span is keyed by its last insertion.
    spans: BTreeMap<Id, InsertionSpan>,
    deleted: DeleteSet,
    /// The memory of the spans' lists.
    list_bytes: usize,
}

/// Consecutive insertions of one kind into one list.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct InsertionSpan {
    /// `None` if the list has been collected.
    list: Option<Arc<BlockList>>,
    kind: u8,
}

/// The children of a shared type, or the values of one of its keys.
#[derive(Debug, PartialEq, Eq)]
struct BlockList {
    root: Option<Box<str>>,
    parent: Option<Id>,
    key: Option<Box<str>>,
    depth: u8,
}

/// Merges a document's updates, in any order, into one. See [`Outline::difference`].
pub fn merge(updates: &[&[u8]]) -> Vec<u8> {
    Outline::default().difference(updates).update
}

impl Outline {
    /// Decodes an editor's state vector, to find what that editor lacks. It names no deletions and no parents.
    pub fn from_state_vector(bytes: &[u8]) -> Result<Self, InvalidUpdate> {
        let mut reader = Reader(bytes);
        let mut outline = Self::default();
        for _ in 0..reader.integer()? {
            let Id { client, clock } = Id::read(&mut reader)?;
            if let Some(clock) = clock.checked_sub(1) {
                outline.spans.insert(Id { client, clock }, InsertionSpan::default());
            }
        }
        reader.finish()?;
        Ok(outline)
    }

    /// Encodes the number of insertions of each client.
    pub fn state_vector(&self) -> Vec<u8> {
        let mut ends = Vec::new();
        let mut next = self.spans.last_key_value();
        while let Some((&Id { client, clock }, _)) = next {
            ends.push([client, clock + 1]);
            // The span before this client's first is the last of another client.
            next = self.spans.range(..Id { client, clock: 0 }).next_back();
        }
        let mut out = Vec::new();
        write_integers(&mut out, &[ends.len() as u64]);
        write_integers(&mut out, ends.as_flattened());
        out
    }

    /// Finds what `updates` add to this outline. They may overlap, and have any order.
    pub fn difference(&self, updates: &[&[u8]]) -> Difference {
        Difference::new(self, updates, usize::MAX)
    }

    /// Works like [`Self::difference`], but stops and returns `None` once the new part takes more than `bytes_max`.
    pub fn difference_within(&self, updates: &[&[u8]], bytes_max: usize) -> Option<Difference> {
        let difference = Difference::new(self, updates, bytes_max);
        (!difference.is_cut_short).then_some(difference)
    }

    /// Adds a difference that was taken from the outline as it is now. Returns its update.
    pub fn apply(&mut self, Difference { added, update, .. }: Difference) -> Vec<u8> {
        for (last, span) in added.spans {
            self.push(last, span);
        }
        self.deleted.extend(&added.deleted);
        self.list_bytes += added.list_bytes;
        update
    }

    /// Estimates the outline's memory.
    pub fn bytes(&self) -> usize {
        (self.spans.len() + self.deleted.len()) * ENTRY_BYTES + self.list_bytes
    }

    pub(crate) fn deleted(&self) -> &DeleteSet {
        &self.deleted
    }

    /// Returns true if a shared type above this known insertion is deleted.
    pub(crate) fn is_in_deleted_type(&self, mut id: Id) -> bool {
        loop {
            let Some(list) = self.span(id).and_then(|span| span.list.as_ref()) else { return true };
            let Some(parent) = list.parent else { return false };
            if self.deleted.contains(parent) {
                return true;
            }
            id = parent;
        }
    }

    /// Returns the span that contains `id`.
    fn span(&self, id: Id) -> Option<&InsertionSpan> {
        let (last, span) = self.spans.range(id..).next()?;
        (last.client == id.client).then_some(span)
    }

    /// Returns the client's last insertion, with its span.
    fn last(&self, client: u64) -> Option<(Id, &InsertionSpan)> {
        let (last, span) = self.spans.range(..Id { client, clock: u64::MAX }).next_back()?;
        (last.client == client).then_some((*last, span))
    }

    /// Returns the clock after the client's last insertion.
    pub(crate) fn end(&self, client: u64) -> Option<u64> {
        self.last(client).map(|(last, _)| last.clock + 1)
    }

    /// Appends a span that ends with `last`, and joins it with an equal one before it.
    fn push(&mut self, last: Id, span: InsertionSpan) {
        if let Some((previous_last, previous)) = self.last(last.client)
            && *previous == span
        {
            self.spans.remove(&previous_last);
        }
        self.spans.insert(last, span);
    }
}
