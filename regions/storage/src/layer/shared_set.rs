//! A layer lists keys in ordered sets, which the leader writes while views read them.
//!
//! Each call locks its set only for one search. A scan finds one key at a time.

use core::borrow::Borrow;
use core::ops::Bound;
use std::collections::BTreeSet;

use parking_lot::RwLock;
use tombolo_replication::index::Direction;

#[derive(Debug)]
pub(super) struct SharedSet<K>(RwLock<BTreeSet<K>>);

impl<K: Ord + Clone> SharedSet<K> {
    /// Returns true if the key is new.
    pub(super) fn insert(&self, key: K) -> bool {
        self.0.write().insert(key)
    }

    /// Returns true if the set had the key.
    pub(super) fn remove(&self, key: &K) -> bool {
        self.0.write().remove(key)
    }

    pub(super) fn contains(&self, key: &K) -> bool {
        self.0.read().contains(key)
    }

    /// Returns the key within `bounds` that a scan in `direction` visits first.
    pub(super) fn first<Q: Ord + ?Sized>(
        &self,
        bounds: (Bound<&Q>, Bound<&Q>),
        direction: Direction,
    ) -> Option<K>
    where
        K: Borrow<Q>,
    {
        let keys = self.0.read();
        let mut within = keys.range::<Q, _>(bounds);
        match direction {
            Direction::Ascending => within.next().cloned(),
            Direction::Descending => within.next_back().cloned(),
        }
    }

    pub(super) fn to_vec(&self) -> Vec<K> {
        self.0.read().iter().cloned().collect()
    }
}

impl<K> Default for SharedSet<K> {
    fn default() -> Self {
        Self(RwLock::default())
    }
}
