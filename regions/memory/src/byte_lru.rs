//! A cached row can take ten bytes or a megabyte, so a count of entries does not bound a cache's memory.
//!
//! So each entry has a size, and the least recently used entries go until the sum fits the bound. The order depends
//! only on the calls, never on the hashes. Nothing is evicted until the owner asks, because only the owner knows which
//! values are in use, and on which thread they may be freed.

use core::borrow::Borrow;
use core::hash::{BuildHasher, Hash};
use std::hash::RandomState;

use lru::LruCache;

/// A least-recently-used cache that is bounded by bytes. Call [`Self::evict`] after it has grown.
#[derive(Debug)]
pub struct ByteLru<K: Hash + Eq, V, S: BuildHasher = RandomState> {
    entries: LruCache<K, Entry<V>, S>,
    bytes: usize,
    bytes_max: usize,
}

#[derive(Debug)]
struct Entry<V> {
    value: V,
    bytes: usize,
}

impl<K: Hash + Eq + Clone, V, S: BuildHasher + Default> ByteLru<K, V, S> {
    /// Creates an empty cache. It allocates no room for entries.
    pub fn new(bytes_max: usize) -> Self {
        Self { entries: LruCache::unbounded_with_hasher(S::default()), bytes: 0, bytes_max }
    }

    /// Returns the number of entries.
    pub fn count(&self) -> usize {
        self.entries.len()
    }

    /// Returns the sum of the entries' sizes.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Returns the bound.
    pub fn bytes_max(&self) -> usize {
        self.bytes_max
    }

    /// Changes the bound.
    pub fn set_bytes_max(&mut self, bytes_max: usize) {
        self.bytes_max = bytes_max;
    }

    /// Returns the value of `key`, and marks it as used.
    pub fn get<Q: Hash + Eq + ?Sized>(&mut self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        self.entries.get(key).map(|entry| &entry.value)
    }

    /// Works like [`Self::get`], but first adds a default value of `bytes` if `key` has none.
    pub fn get_or_default(&mut self, key: &K, bytes: usize) -> &V
    where
        V: Default,
    {
        let entry = self.entries.get_or_insert_ref(key, || {
            self.bytes += bytes;
            Entry { value: V::default(), bytes }
        });
        &entry.value
    }

    /// Adds or replaces the value of `key`, and marks it as used.
    pub fn insert(&mut self, key: K, value: V, bytes: usize) {
        self.bytes += bytes;
        if let Some(replaced) = self.entries.put(key, Entry { value, bytes }) {
            self.bytes -= replaced.bytes;
        }
    }

    /// Computes an entry's new size from its old one, and marks it as used. It ignores a missing entry.
    pub fn update_size(&mut self, key: &K, new_size: impl FnOnce(usize) -> usize) {
        let Some(entry) = self.entries.get_mut(key) else { return };
        self.bytes -= entry.bytes;
        entry.bytes = new_size(entry.bytes);
        self.bytes += entry.bytes;
    }

    /// Drops the least recently used entries until the rest fit. An entry that exceeds the bound goes in its turn.
    pub fn evict(&mut self) {
        while self.bytes > self.bytes_max
            && let Some((_, oldest)) = self.entries.pop_lru()
        {
            self.bytes -= oldest.bytes;
        }
    }

    /// Works like [`Self::evict`], but skips the values that are not idle, and returns the evicted ones.
    ///
    /// Skipped values keep their places, and may keep the cache above its bound.
    #[must_use]
    pub fn evict_idle(&mut self, is_idle: impl Fn(&V) -> bool) -> Vec<V> {
        let mut evicted = Vec::new();
        while self.bytes > self.bytes_max
            && let Some(oldest) = self.pop_oldest_idle(&is_idle)
        {
            self.bytes -= oldest.bytes;
            evicted.push(oldest.value);
        }
        evicted
    }

    fn pop_oldest_idle(&mut self, is_idle: impl Fn(&V) -> bool) -> Option<Entry<V>> {
        let (key, _) = self.entries.iter().rev().find(|(_, entry)| is_idle(&entry.value))?;
        self.entries.pop(&key.clone())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns a full cache of 30 bytes, with the values 1, 2 and 3 at `a`, `b` and `c`.
    fn full_cache() -> ByteLru<char, u8> {
        let mut cache = ByteLru::new(30);
        for (key, value) in [('a', 1), ('b', 2), ('c', 3)] {
            cache.insert(key, value, 10);
        }
        cache
    }

    /// Returns the keys from the least to the most recently used, and their size.
    fn contents(cache: &ByteLru<char, u8>) -> (String, usize) {
        (cache.entries.iter().rev().map(|(key, _)| key).collect(), cache.bytes())
    }

    #[test]
    fn the_least_recently_used_entries_go_until_the_rest_fit() {
        let mut cache = full_cache();
        assert_eq!(cache.get(&'a'), Some(&1));
        cache.evict();
        assert_eq!(contents(&cache), ("bca".into(), 30));
        cache.insert('d', 4, 11);
        assert_eq!(contents(&cache), ("bcad".into(), 41));
        cache.evict();
        assert_eq!(contents(&cache), ("ad".into(), 21));
        assert_eq!(cache.get(&'b'), None);
    }

    #[test]
    fn a_replaced_entry_counts_once() {
        let mut cache = full_cache();
        cache.insert('a', 7, 4);
        assert_eq!(contents(&cache), ("bca".into(), 24));
        assert_eq!(cache.get(&'a'), Some(&7));
        assert_eq!(cache.count(), 3);
    }

    #[test]
    fn only_a_missing_entry_gets_a_default_value() {
        let mut cache = full_cache();
        assert_eq!(cache.get_or_default(&'d', 5), &0);
        assert_eq!(cache.get_or_default(&'a', 5), &1);
        assert_eq!(contents(&cache), ("bcda".into(), 35));
    }

    #[test]
    fn a_new_size_marks_an_entry_as_used_and_adds_none() {
        let mut cache = full_cache();
        cache.update_size(&'b', |bytes| bytes + 5);
        cache.update_size(&'a', |_| 1);
        cache.update_size(&'z', |_| 100);
        assert_eq!(contents(&cache), ("cba".into(), 26));
    }

    #[test]
    fn an_entry_beyond_the_bound_empties_the_cache() {
        let mut cache = full_cache();
        cache.insert('d', 4, 31);
        cache.evict();
        assert_eq!(contents(&cache), (String::new(), 0));
    }

    #[test]
    fn values_in_use_keep_their_places_even_beyond_the_bound() {
        let mut cache = full_cache();
        cache.insert('d', 4, 10);
        let is_idle = |value: &u8| *value != 1;
        assert_eq!(cache.evict_idle(is_idle), [2]);
        assert_eq!(contents(&cache), ("acd".into(), 30));
        cache.set_bytes_max(0);
        assert_eq!(cache.evict_idle(is_idle), [3, 4]);
        assert_eq!(contents(&cache), ("a".into(), 10));
    }
}
