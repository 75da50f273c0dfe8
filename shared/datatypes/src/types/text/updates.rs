//! A text's updates form a dot store that shares structure, so a clone and an append do not grow with it.
//!
//! A replaced update leaves no tombstone: the item's context has seen it, and the store lacks it.

use core::iter::successors;
use std::sync::Arc;

use tombolo_causality::{Dot, ReplicaId, VersionVector};

use crate::ordered_map::OrderedMap;
use crate::{CellEntry, Content, Live, memory};

/// The size of an update's dot, stamp and length in a row.
const ENTRY_BYTES: usize = 24;

/// An update in Yjs's encoding, version 1.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TextUpdate {
    /// The encoded update.
    pub bytes: Arc<[u8]>,
    /// Its relation to earlier updates.
    pub kind: UpdateKind,
}

/// An update's relation to earlier ones.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum UpdateKind {
    /// The update builds on earlier updates.
    Edit,
    /// It begins a document.
    Creation,
    /// The update merges the earlier updates within the vector, and adds nothing.
    Compaction(Arc<VersionVector>),
}

impl TextUpdate {
    /// The update without an effect.
    pub const EMPTY: [u8; 2] = [0, 0];

    /// Returns the vector of the updates that a compaction has merged.
    pub fn merged(&self) -> Option<&VersionVector> {
        if let UpdateKind::Compaction(merged) = &self.kind { Some(merged) } else { None }
    }
}

impl Content for TextUpdate {
    const CAN_LOSE: bool = false;
    const CAN_REMOVE: bool = false;

    fn heap_bytes(&self) -> usize {
        memory::shared(self.bytes.len())
    }
}

/// A text's live updates.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct TextUpdates {
    entries: OrderedMap<(ReplicaId, u64), Arc<CellEntry<TextUpdate>>>,
    update_bytes: usize,
    heap_bytes: usize,
}

impl TextUpdates {
    /// Returns the number of updates.
    pub fn count(&self) -> usize {
        self.entries.len()
    }

    /// Returns their stored size, which the item's limit counts.
    pub fn bytes(&self) -> usize {
        self.update_bytes + ENTRY_BYTES * self.count()
    }

    /// Returns the updates by replica, and then by sequence.
    pub fn iter(&self) -> impl Iterator<Item = &CellEntry<TextUpdate>> {
        self.entries.iter().map(|(_, entry)| &**entry)
    }

    /// Returns the least vector that covers all updates.
    pub fn vector(&self) -> VersionVector {
        let mut vector = VersionVector::new();
        self.iter().for_each(|entry| vector.learn(entry.dot));
        vector
    }

    /// Copies the updates into a cell.
    pub fn to_cell(&self) -> Live<TextUpdate> {
        Live::from_entries(self.iter().cloned().collect())
    }

    pub(super) fn memory_bytes(&self) -> usize {
        let entry_bytes = memory::shared(size_of::<CellEntry<TextUpdate>>());
        self.entries.memory_bytes() + entry_bytes * self.count() + self.heap_bytes
    }

    pub(super) fn holds(&self, dot: &Dot) -> bool {
        self.entries.get(&(dot.replica, dot.seq)).is_some()
    }

    /// Returns the updates outside `seen`, without visiting the others.
    pub(super) fn after<'a>(
        &'a self,
        seen: &VersionVector,
    ) -> impl Iterator<Item = &'a CellEntry<TextUpdate>> {
        let first = self.iter().next().map(|entry| entry.dot.replica);
        let replicas = successors(first, |replica| {
            let mut later = self.entries.seek(&|(other, _)| other <= replica);
            later.next().map(|((replica, _), _)| *replica)
        });
        replicas.flat_map(|replica| {
            let last_seen = (replica, seen.get(&replica));
            let unseen = self.entries.seek(&|dot| *dot <= last_seen).map(|(_, entry)| &**entry);
            unseen.take_while(move |entry| entry.dot.replica == replica)
        })
    }

    pub(super) fn insert(&mut self, entry: CellEntry<TextUpdate>) {
        self.update_bytes += entry.value.bytes.len();
        self.heap_bytes += entry.value.heap_bytes();
        let before = self.entries.insert((entry.dot.replica, entry.dot.seq), Arc::new(entry));
        if let Some(before) = before {
            self.update_bytes -= before.value.bytes.len();
            self.heap_bytes -= before.value.heap_bytes();
        }
    }
}

impl FromIterator<CellEntry<TextUpdate>> for TextUpdates {
    fn from_iter<I: IntoIterator<Item = CellEntry<TextUpdate>>>(entries: I) -> Self {
        let mut updates = Self::default();
        entries.into_iter().for_each(|entry| updates.insert(entry));
        updates
    }
}
