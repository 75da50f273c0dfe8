//! A backup reads an old snapshot while a queue goes on changing, and must not load the queue a second time. So an
//! entry keeps an item's earlier states while their snapshots are open. They share most of their memory.

use core::ops::Range;
use std::collections::BTreeSet;
use std::sync::Arc;

use blake3::Hash;
use tombolo_datatypes::ItemState;

use crate::collections::directory::PageDirectory;

/// The memory of a cached state beside its cells.
const STATE_BYTES: usize = 512;
/// The end of the snapshots of a state that nothing has replaced.
const LATEST: u64 = u64::MAX;

/// A stored item in memory.
pub(in crate::collections) struct Decoded {
    pub(in crate::collections) state: Arc<ItemState>,
    /// The directory of the item's pages, until the next write takes it over.
    pub(in crate::collections) directory: Option<PageDirectory>,
    /// The most memory of the item's previous state that this one does not share.
    pub(in crate::collections) changed_bytes: usize,
}

pub(super) struct CachedState {
    pub(super) decoded: Decoded,
    fingerprint: Hash,
    /// The snapshots that may have this state. They decide how long it stays, and never what a read gets.
    snapshots: Range<u64>,
    /// Two snapshots whose rows have the fingerprint, the earlier one first.
    matched: [Option<u64>; 2],
    bytes: usize,
    /// The part of `bytes` that the latest state does not share.
    unshared_bytes: usize,
}

/// The states and the pins of one item.
#[derive(Default)]
pub(super) struct CacheEntry {
    /// The states, the earliest first.
    pub(super) states: Vec<CachedState>,
    /// The memory that each pin has stated.
    pins: Vec<usize>,
}

impl Decoded {
    /// Wraps a state that has no pages, and shares nothing.
    pub(in crate::collections) fn whole(state: Arc<ItemState>) -> Self {
        Self { state, directory: None, changed_bytes: usize::MAX }
    }
}

impl CachedState {
    pub(super) fn new(fingerprint: Hash, decoded: Decoded) -> Self {
        let directory_bytes = decoded.directory.as_ref().map_or(0, PageDirectory::memory_bytes);
        let bytes = STATE_BYTES + decoded.state.loaded_bytes() + directory_bytes;
        let snapshots = 0..LATEST;
        Self { decoded, fingerprint, snapshots, matched: [None; 2], bytes, unshared_bytes: 0 }
    }

    /// Records that the row of `snapshot` has the fingerprint.
    pub(super) fn set_matched(&mut self, snapshot: Option<u64>) {
        if snapshot.is_some() && !self.matched.contains(&snapshot) {
            self.matched[0] = snapshot;
            self.matched.sort_unstable();
        }
    }
}

impl CacheEntry {
    pub(super) fn find(&mut self, fingerprint: Hash) -> Option<&mut CachedState> {
        self.states.iter_mut().rfind(|cached| cached.fingerprint == fingerprint)
    }

    pub(super) fn matched(&self, snapshot: u64) -> Option<Arc<ItemState>> {
        let cached = self.states.iter().rfind(|cached| cached.matched.contains(&Some(snapshot)))?;
        Some(Arc::clone(&cached.decoded.state))
    }

    /// Adds the state that `snapshot` has.
    pub(super) fn add(&mut self, mut added: CachedState, snapshot: u64) {
        let later = self.states.iter().position(|cached| cached.snapshots.start > snapshot);
        added.snapshots.start = snapshot;
        if let Some(later) = later {
            added.snapshots.end = snapshot + 1;
            added.unshared_bytes = added.bytes;
            self.states.insert(later, added);
        } else {
            self.replace_from(snapshot, added.decoded.changed_bytes);
            self.states.push(added);
        }
    }

    /// Records that `snapshot` and all later ones have none of these states.
    pub(super) fn replace_from(&mut self, snapshot: u64, changed_bytes: usize) {
        for cached in &mut self.states {
            cached.snapshots.end = cached.snapshots.end.min(snapshot);
            cached.unshared_bytes =
                cached.unshared_bytes.saturating_add(changed_bytes).min(cached.bytes);
        }
    }

    /// Takes out the replaced states that none of the `open` snapshots has.
    pub(super) fn prune(&mut self, open: &BTreeSet<u64>) -> impl Iterator<Item = CachedState> {
        self.states.extract_if(.., |cached| {
            let Range { start, end } = cached.snapshots;
            end != LATEST && open.range(start..).next().is_none_or(|first| *first >= end)
        })
    }

    pub(super) fn has_replaced_states(&self) -> bool {
        self.states.iter().any(|cached| cached.snapshots.end != LATEST)
    }

    pub(super) fn pin(&mut self, bytes: usize) {
        self.pins.push(bytes);
    }

    pub(super) fn unpin(&mut self, bytes: usize) {
        if let Some(at) = self.pins.iter().position(|pinned| *pinned == bytes) {
            self.pins.swap_remove(at);
        }
    }

    pub(super) fn is_pinned(&self) -> bool {
        !self.pins.is_empty()
    }

    /// Returns true if the item is pinned, or a reader holds it. Evicting it would then free nothing.
    pub(super) fn is_in_use(&self) -> bool {
        self.is_pinned()
            || self.states.last().is_some_and(|cached| Arc::strong_count(&cached.decoded.state) > 1)
    }

    pub(super) fn bytes(&self) -> usize {
        let pinned_bytes = self.pins.iter().copied().max().unwrap_or(0);
        let Some((latest, earlier)) = self.states.split_last() else { return pinned_bytes };
        let earlier_bytes: usize = earlier.iter().map(|cached| cached.unshared_bytes).sum();
        pinned_bytes.max(latest.bytes + earlier_bytes)
    }
}
