//! `EVALSHA` names a script by its digest, and so does a forwarded pipeline. A script cache finds the source. It forgets
//! the least recently used.
//!
//! A region has one cache for its clients, and one for its peers. So the scripts of another region never displace those
//! of a home's own clients, and the home's `SCRIPT` commands neither show nor flush them.

use parking_lot::Mutex;
use tombolo_region::memory::{ByteLru, MemoryBudget, Reservation};
use tombolo_resp::Bytes;

/// The memory of the scripts in one cache.
const REDIS_SCRIPTS_BYTES_MAX: usize = 8 << 20;

/// The memory of a script beside its source.
const SCRIPT_BYTES: usize = 128;

/// The sources of scripts, by their SHA-1 digests in hexadecimal digits of either case.
#[derive(Debug)]
pub struct ScriptCache(Mutex<CachedSources>);

#[derive(Debug)]
struct CachedSources {
    by_digest: ByteLru<Vec<u8>, Bytes>,
    memory: Reservation,
}

impl ScriptCache {
    /// Creates an empty cache, whose memory counts in `budget`.
    pub fn new(budget: &MemoryBudget) -> Self {
        Self(Mutex::new(CachedSources {
            by_digest: ByteLru::new(REDIS_SCRIPTS_BYTES_MAX),
            memory: budget.charge(0),
        }))
    }

    /// Remembers a script. It does not check the digest.
    pub fn insert(&self, digest: &[u8], source: &Bytes) {
        let CachedSources { by_digest, memory } = &mut *self.0.lock();
        by_digest.insert(digest.to_ascii_lowercase(), source.clone(), SCRIPT_BYTES + source.len());
        by_digest.evict();
        memory.set(by_digest.bytes());
    }

    /// Returns a script's source, which shares its memory with the cache.
    pub fn get(&self, digest: &[u8]) -> Option<Bytes> {
        self.0.lock().by_digest.get(&digest.to_ascii_lowercase()).cloned()
    }

    /// Returns the number of scripts.
    pub fn count(&self) -> usize {
        self.0.lock().by_digest.count()
    }

    /// Returns their memory.
    pub fn bytes(&self) -> usize {
        self.0.lock().memory.bytes()
    }

    /// Forgets all scripts.
    pub fn clear(&self) {
        let mut cached = self.0.lock();
        cached.by_digest = ByteLru::new(REDIS_SCRIPTS_BYTES_MAX);
        cached.memory.set(0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_oldest_script_is_forgotten() {
        let scripts = ScriptCache::new(&MemoryBudget::unlimited());
        for digest in [b"a", b"b", b"C"] {
            scripts.insert(digest, &vec![0; REDIS_SCRIPTS_BYTES_MAX / 3].into());
        }
        let found = [b"a", b"B", b"c"].map(|digest| scripts.get(digest).is_some());
        assert_eq!(found, [false, true, true]);
    }
}
