//! A command such as `HGET` reads one leaf of a large item, and would decode the whole row for it. So the read cache
//! keeps a snapshot's large items decoded, if their data type asks for that.
//!
//! The next snapshot takes the entries over. One may then hold tombstones that its row has lost, which no read shows.

use std::hash::RandomState;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use lru::LruCache;
use tombolo_datatypes::ItemState;

use crate::StorageError;
use crate::keys::item_bytes::ItemBytes;
use crate::layer::{Layer, weight};

/// A state with fewer bytes in its leaves is decoded for each read.
const CACHED_BYTES_MIN: usize = 16 << 10;

type Read = Result<Option<Arc<ItemState>>, StorageError>;

#[derive(Debug)]
pub(crate) struct ReadCache {
    /// It is set with the first entry, so a region without such keys takes no lock.
    entries: OnceLock<Mutex<CachedItems>>,
    bytes_max: usize,
}

#[derive(Debug)]
struct CachedItems {
    states: LruCache<ItemBytes, Arc<ItemState>, RandomState>,
    bytes: usize,
}

impl ReadCache {
    pub(crate) fn new(bytes_max: usize) -> Self {
        Self { entries: OnceLock::new(), bytes_max }
    }

    pub(crate) fn get_or_read(&self, key: &[u8], read: &dyn Fn() -> Read) -> Read {
        if let Some(state) =
            self.entries.get().and_then(|entries| lock(entries).states.get(key).cloned())
        {
            return Ok(Some(state));
        }
        Ok(read()?.inspect(|state| self.insert(key, state)))
    }

    /// Returns the cache of the snapshot that has taken over `layer`.
    pub(crate) fn successor(&self, layer: Option<&Arc<Layer>>) -> Self {
        let next = Self::new(self.bytes_max);
        if let Some(entries) = self.entries.get() {
            for (key, state) in lock(entries).states.iter().rev() {
                next.insert(
                    key,
                    Layer::find(layer.into_iter(), key, u64::MAX).as_ref().unwrap_or(state),
                );
            }
        }
        next
    }

    /// Keeps the latest state, however large it is.
    fn insert(&self, key: &[u8], state: &Arc<ItemState>) {
        if !state.data_type().is_read_by_leaf() || state.footprint().shared_bytes < CACHED_BYTES_MIN
        {
            return;
        }
        let new = || {
            Mutex::new(CachedItems {
                states: LruCache::unbounded_with_hasher(RandomState::new()),
                bytes: 0,
            })
        };
        // Freeing a state takes long, so that comes after the lock is released.
        let mut evicted = Vec::new();
        let CachedItems { states, bytes } = &mut *lock(self.entries.get_or_init(new));
        states.get_or_insert(ItemBytes::from_slice(key), || {
            *bytes += weight(state);
            Arc::clone(state)
        });
        while *bytes > self.bytes_max && states.len() > 1 {
            evicted.extend(states.pop_lru().inspect(|(_, oldest)| *bytes -= weight(oldest)));
        }
    }
}

fn lock(entries: &Mutex<CachedItems>) -> MutexGuard<'_, CachedItems> {
    entries.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use tombolo_causality::{Dot, HybridTimestamp};
    use tombolo_datatypes::redis::{Draft, Kind};
    use tombolo_datatypes::{DataType, ItemLimits};
    use tombolo_resolvers::ResolverKind;

    use super::*;

    fn set_of(members: u16) -> Arc<ItemState> {
        let mut draft = Draft::default();
        let mut state = ItemState::new(DataType::Redis);
        for member in 0..members {
            draft.insert(Kind::Set, member.to_be_bytes().into(), Arc::default());
        }
        let author = crate::test_store::replica("a");
        let operation = draft.into_operation().unwrap();
        let delta = ResolverKind::Merge.resolver().operate(
            &state,
            author,
            operation,
            None,
            &ItemLimits::default(),
        );
        state.apply(Dot::new(author, 1), HybridTimestamp::default(), &delta.unwrap());
        Arc::new(state)
    }

    #[test]
    fn large_keys_stay_decoded_within_the_limit_and_follow_their_layers() {
        let cache = ReadCache::new(weight(&set_of(250)));
        for (key, members) in [(b"a", 100), (b"b", 100), (b"c", 100), (b"d", 1)] {
            cache.get_or_read(key, &|| Ok(Some(set_of(members)))).unwrap();
        }
        let cached = |cache: &ReadCache| {
            [b"a", b"b", b"c", b"d"]
                .map(|key| Draft::new(cache.get_or_read(key, &|| Ok(None)).unwrap(), 0).len())
        };
        let layer = Arc::new(Layer::with_capacity(1 << 20));
        layer.insert(b"b", 1, set_of(101), 1);
        assert_eq!(cached(&cache.successor(Some(&layer))), [0, 101, 100, 0]);
        layer.insert(b"c", 2, set_of(1), 1);
        assert_eq!(cached(&cache.successor(Some(&layer))), [0, 101, 0, 0]);
        assert_eq!(cached(&cache), [0, 100, 100, 0]);
    }
}
