//! A summary holds the facts that each write of an item needs. It takes no time that grows with the leaves.

use tombolo_causality::HybridTimestamp;

use crate::{Content, Crdt, Entry};

/// The memory that one write is assumed to copy from the leaves: a chunk and the way to it.
const COPIED_BYTES: usize = 2 << 10;

/// The size and the status of a state.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Summary {
    /// The approximate memory of the state.
    pub bytes: usize,
    /// The part of `bytes` that the state shares with the one before a small write.
    pub shared_bytes: usize,
    /// True if concurrent or settled writes may be conflicts under some resolver.
    pub is_contested: bool,
    /// True if garbage collection might drop something. False positives are allowed.
    pub may_have_tombstones: bool,
    /// The largest stamp of any write or decision. That of a collected tombstone may still count.
    pub latest_stamp: Option<HybridTimestamp>,
}

impl Summary {
    /// Summarizes the cells of `state` and its kept write.
    pub(crate) fn of_cells<T: Crdt>(state: &T) -> Self {
        let ((root, leaves), kept) = (state.cells(), state.kept());
        let leaves = leaves.map(crate::CellMap::summary).unwrap_or_default();
        let writes = root.all().chain(kept);
        let stamps = writes.clone().flat_map(Entry::write_ids).map(|written| written.stamp);
        Self {
            bytes: writes.clone().map(|entry| entry.value.memory_bytes()).sum::<usize>()
                + leaves.bytes,
            shared_bytes: leaves.bytes.saturating_sub(COPIED_BYTES),
            is_contested: leaves.is_contested
                || root.is_contested()
                || kept.is_some() && !root.is_empty(),
            may_have_tombstones: leaves.may_have_tombstones
                || writes.clone().all(|entry| entry.value.is_removal()),
            latest_stamp: stamps.max().max(leaves.latest_stamp),
        }
    }
}
