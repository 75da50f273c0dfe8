//! A scan continues after a key, but clients expect a number as its cursor. So a region remembers the key of each
//! cursor, and forgets the least recently used. It does the same for the elements of large collections.
//!
//! Regions do not share cursors, because each page would then be a write. So a scan begins again at a new home.

use core::num::NonZeroUsize;

use lru::LruCache;
use parking_lot::Mutex;
use tombolo_keyspace::ElementCursors;
use tombolo_region::host;
use tombolo_replication::Key;
use tombolo_resp::Bytes;

use crate::executor::Executor;

/// The most cursors that `SCAN` continues.
const REDIS_CURSORS_MAX: usize = 16_384;

/// The last key of each page.
#[derive(Debug)]
pub(crate) struct Cursors(Mutex<LruCache<u64, Key>>);

impl Cursors {
    /// Returns a random cursor, which no other region or process takes for its own.
    pub(crate) fn save(&self, after: Key) -> u64 {
        // JavaScript reads the cursor as a double, and 0 would end the scan.
        let cursor = (host::fast_random() >> (u64::BITS - f64::MANTISSA_DIGITS)) | 1;
        self.0.lock().put(cursor, after);
        cursor
    }

    pub(crate) fn load(&self, cursor: u64) -> Option<Key> {
        // A used cursor serves only a retry, so it is forgotten before those of slower scans.
        let mut cursors = self.0.lock();
        cursors.demote(&cursor);
        cursors.peek(&cursor).cloned()
    }
}

impl Default for Cursors {
    fn default() -> Self {
        Self(Mutex::new(LruCache::sparse(const { NonZeroUsize::new(REDIS_CURSORS_MAX).unwrap() })))
    }
}

/// The element after each page of a large collection.
#[derive(Debug)]
pub(crate) struct CursorNames(Mutex<LruCache<u64, Bytes>>);

impl Default for CursorNames {
    fn default() -> Self {
        Self(Mutex::new(LruCache::sparse(const { NonZeroUsize::new(REDIS_CURSORS_MAX).unwrap() })))
    }
}

impl ElementCursors for Executor {
    fn save(&self, cursor: u64, name: Bytes) {
        // Long names are not stored, which bounds this cache. A scan has to search for such an element instead.
        if name.len() <= Key::BYTES_MAX {
            self.cursor_names.0.lock().put(cursor, name);
        }
    }

    fn load(&self, cursor: u64) -> Option<Bytes> {
        self.cursor_names.0.lock().peek(&cursor).cloned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
