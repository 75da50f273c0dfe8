//! Ids enter and leave a set while a member is away. The set never holds many, but no tombstone can be collected,
//! so its memory grows without end.
//!
//! So an author refuses a write that lets an item's memory grow beyond [`ItemLimits::memory_bytes_max`]. A peer never
//! refuses, because that would block the author's stream. These writes always pass:
//!
//! - removals, deletions and settlements;
//! - writes that add neither a cell nor content;
//! - writes after which the live and the removed content together are within [`ItemLimits::item_bytes_max`].
//!
//! Tombstones within the horizon do not count, so the item takes writes again once the member is back.

use tombolo_causality::{ReplicaId, VersionVector};

use crate::{
    CellDeltas, Content, Crdt, Delta, DeltaHeader, ItemLimits, ItemState, OperationError, Presence,
};

/// No write adds more memory than this for each byte of [`Delta::bytes`].
const MEMORY_PER_DELTA_BYTE: usize = 32;

/// The size of an item without the tombstones that are due.
struct Size {
    cells: usize,
    live_bytes: usize,
    removed_bytes: usize,
    memory_bytes: usize,
    removed_memory_bytes: usize,
}

impl ItemState {
    /// Refuses the `delta` of `author` if it lets the item outgrow its memory. The side `wins` wins in a leaf.
    ///
    /// The removal of an absent element adds a tombstone to a set. A full set leaves that out of the delta, unless
    /// removals win.
    pub fn limit_growth(
        &self,
        author: ReplicaId,
        delta: &mut Delta,
        wins: Presence,
        horizon: &VersionVector,
        limits: &ItemLimits,
    ) -> Result<(), OperationError> {
        if delta.leaf_count() == 0 || delta.decisions.is_some() {
            return Ok(());
        }
        let delta_bytes = delta.bytes();
        let Some(before) = self.size(horizon) else { return Ok(()) };
        let adds = dispatch!(&delta.body, DeltaBody::<T>(body) => T::delta_writes(body).1.is_some_and(adds));
        if before.has_room(delta_bytes, limits) || !adds && !self.touches_absent(delta) {
            return Ok(());
        }
        let DeltaHeader { dot, stamp, .. } = DeltaHeader::latest(author);
        let mut trial = self.clone();
        trial.apply(dot, stamp, delta);
        let Some(after) = trial.size(horizon) else { return Ok(()) };
        if after.has_room(0, limits) || !after.exceeds(&before) {
            return Ok(());
        }
        if !adds && wins == Presence::Added {
            self.omit_absent(delta);
            return Ok(());
        }
        if !adds && after.live_bytes < before.live_bytes {
            return Ok(());
        }
        Err(OperationError::OutOfRoom {
            bytes: after.memory_bytes,
            removed_bytes: before.removed_memory_bytes,
            bytes_max: limits.memory_bytes_max,
        })
    }

    /// Returns the memory that counts towards the limit: that of the state without the tombstones within `horizon`.
    pub fn limited_bytes(&self, horizon: &VersionVector) -> usize {
        self.size(horizon).map_or_else(|| self.footprint().bytes, |size| size.memory_bytes)
    }

    /// Returns true if its tombstones are too large to wait for the regular collection.
    pub fn needs_collection(&self) -> bool {
        dispatch!(&self.value, TypeState(state) => state.needs_collection())
    }

    /// Returns the live and the removed content of the leaves, with the tombstones that are due. While that and a delta
    /// are within [`ItemLimits::item_bytes_max`], [`Self::limit_growth`] has nothing to do.
    pub fn content_bytes(&self) -> usize {
        dispatch!(&self.value, TypeState(state) => {
            let Some(leaves) = state.cells().1 else { return 0 };
            leaves.present_bytes(Presence::Added) + leaves.removed_bytes()
        })
    }

    /// Returns `None` if the data type's own limit bounds all its memory.
    fn size(&self, horizon: &VersionVector) -> Option<Size> {
        dispatch!(&self.value, TypeState(state) => Size::of(state, horizon))
    }
}

impl Size {
    fn of<T: Crdt>(state: &T, horizon: &VersionVector) -> Option<Self> {
        let leaves = state.cells().1.filter(|_| !T::LIMITS_TOMBSTONES)?;
        let removed = leaves.len() - leaves.present_len();
        let waiting = removed - leaves.due_count(horizon);
        // Only a walk could tell their exact part.
        let waiting_part = |bytes: usize| bytes * waiting / removed.max(1);
        let removed_memory_bytes = waiting_part(leaves.removed_memory_bytes());
        let live_memory_bytes = state.footprint().bytes - leaves.removed_memory_bytes();
        Some(Self {
            cells: leaves.present_len() + waiting,
            live_bytes: leaves.present_bytes(Presence::Added),
            removed_bytes: waiting_part(leaves.removed_bytes()),
            memory_bytes: live_memory_bytes + removed_memory_bytes,
            removed_memory_bytes,
        })
    }

    /// True if every delta of `delta_bytes` fits.
    fn has_room(&self, delta_bytes: usize, limits: &ItemLimits) -> bool {
        self.live_bytes + self.removed_bytes + delta_bytes <= limits.item_bytes_max
            || self.memory_bytes + MEMORY_PER_DELTA_BYTE * delta_bytes <= limits.memory_bytes_max
    }

    fn exceeds(&self, before: &Self) -> bool {
        self.memory_bytes > before.memory_bytes
            && (self.cells > before.cells || self.live_bytes > before.live_bytes)
    }
}

fn adds<T: Content>(leaves: &CellDeltas<T>) -> bool {
    leaves.values().filter_map(|leaf| leaf.content.as_ref()).any(|write| !write.is_removal())
}

/// Returns the end of the message of [`OperationError::OutOfRoom`].
pub(crate) fn remedy(removed_bytes: usize) -> String {
    if removed_bytes == 0 {
        return "remove elements, or give the region more memory".to_owned();
    }
    format!(
        "removed elements take {removed_bytes} of them until every member has seen the removals; bring back or \
         remove any absent member, or give the region more memory"
    )
}
