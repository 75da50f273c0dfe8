//! A region remembers scripts and the cursors of scans for all its connections. It forgets the least recently used.

use core::num::NonZeroUsize;
use std::sync::Mutex;

use lru::LruCache;
use tombolo_replication::Key;
use tombolo_resp::Bytes;

use crate::{lock, random};

/// The memory of the scripts that `EVALSHA` finds.
const REDIS_SCRIPTS_BYTES_MAX: usize = 8 << 20;

/// The memory of a script beside its source.
const SCRIPT_BYTES: usize = 128;

/// The most cursors that `SCAN` continues.
const REDIS_CURSORS_MAX: usize = 16_384;

/// The sources by their digests, and their memory.
#[derive(Debug)]
pub(crate) struct Scripts(Mutex<(LruCache<Vec<u8>, Bytes>, usize)>);

/// The last key of each page.
#[derive(Debug)]
pub(crate) struct Cursors(Mutex<LruCache<u64, Key>>);

impl Scripts {
    /// Returns the digest.
    pub(crate) fn add(&self, source: &Bytes) -> String {
        let digest = tombolo_lua::sha1_hex(source);
        let (scripts, bytes) = &mut *lock(&self.0);
        if scripts.put(digest.clone().into(), source.clone()).is_none() {
            *bytes += SCRIPT_BYTES + source.len();
        }
        while *bytes > REDIS_SCRIPTS_BYTES_MAX
            && let Some((_, oldest)) = scripts.pop_lru()
        {
            *bytes -= SCRIPT_BYTES + oldest.len();
        }
        digest
    }

    pub(crate) fn get(&self, digest: &[u8]) -> Option<Bytes> {
        lock(&self.0).0.get(&digest.to_ascii_lowercase()).cloned()
    }

    pub(crate) fn clear(&self) {
        *lock(&self.0) = (LruCache::unbounded(), 0);
    }
}

impl Cursors {
    /// Returns a random cursor, which no other region or process takes for its own. JavaScript reads it exactly.
    pub(crate) fn save(&self, after: Key) -> u64 {
        let cursor = random() >> 11 | 1;
        lock(&self.0).put(cursor, after);
        cursor
    }

    pub(crate) fn load(&self, cursor: u64) -> Option<Key> {
        // A used cursor serves only a retry, so it goes before those of slower scans.
        let mut cursors = lock(&self.0);
        cursors.demote(&cursor);
        cursors.peek(&cursor).cloned()
    }
}

impl Default for Scripts {
    fn default() -> Self {
        Self(Mutex::new((LruCache::unbounded(), 0)))
    }
}

impl Default for Cursors {
    fn default() -> Self {
        Self(Mutex::new(LruCache::sparse(const { NonZeroUsize::new(REDIS_CURSORS_MAX).unwrap() })))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_oldest_script_is_forgotten() {
        let scripts = Scripts::default();
        let digests =
            [0, 1, 2].map(|it| scripts.add(&vec![it; REDIS_SCRIPTS_BYTES_MAX / 3].into()));
        assert_eq!(
            digests.map(|it| scripts.get(it.to_uppercase().as_bytes()).is_some()),
            [false, true, true]
        );
    }

    #[test]
    fn a_cursor_outlasts_other_scans_but_not_too_many_open_ones() {
        let cursors = Cursors::default();
        let key = Key::new("a").unwrap();
        let slow = cursors.save(key.clone());
        assert!(
            (0..2 * REDIS_CURSORS_MAX).all(|_| cursors.load(cursors.save(key.clone())).is_some())
        );
        assert_eq!(cursors.load(slow), Some(key.clone()));
        let open: Vec<_> = (0..=REDIS_CURSORS_MAX).map(|_| cursors.save(key.clone())).collect();
        assert_eq!([cursors.load(open[0]), cursors.load(open[1])], [None, Some(key)]);
    }
}
