//! `EVALSHA` names a script by its digest, so a region remembers the scripts of all its connections. It forgets the
//! least recently used.

use std::sync::Mutex;

use tombolo_region::memory::{ByteLru, MemoryBudget, Reservation};
use tombolo_resp::Bytes;

use crate::lock;

/// The memory of the scripts that `EVALSHA` finds.
const REDIS_SCRIPTS_BYTES_MAX: usize = 8 << 20;

/// The memory of a script beside its source.
const SCRIPT_BYTES: usize = 128;

#[derive(Debug)]
pub(crate) struct ScriptCache(Mutex<CachedSources>);

#[derive(Debug)]
struct CachedSources {
    by_digest: ByteLru<Vec<u8>, Bytes>,
    memory: Reservation,
}

impl ScriptCache {
    pub(crate) fn new(budget: &MemoryBudget) -> Self {
        Self(Mutex::new(CachedSources {
            by_digest: ByteLru::new(REDIS_SCRIPTS_BYTES_MAX),
            memory: budget.charge(0),
        }))
    }

    /// Remembers a script, and returns its digest.
    pub(crate) fn add(&self, source: &Bytes) -> String {
        let digest = tombolo_lua::sha1_hex(source);
        let CachedSources { by_digest, memory } = &mut *lock(&self.0);
        by_digest.insert(digest.clone().into(), source.clone(), SCRIPT_BYTES + source.len());
        by_digest.evict();
        memory.set(by_digest.bytes());
        digest
    }

    pub(crate) fn get(&self, digest: &[u8]) -> Option<Bytes> {
        lock(&self.0).by_digest.get(&digest.to_ascii_lowercase()).cloned()
    }

    pub(crate) fn count(&self) -> usize {
        lock(&self.0).by_digest.count()
    }

    pub(crate) fn bytes(&self) -> usize {
        lock(&self.0).memory.bytes()
    }

    pub(crate) fn clear(&self) {
        let mut cached = lock(&self.0);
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
        let digests =
            [0, 1, 2].map(|byte| scripts.add(&vec![byte; REDIS_SCRIPTS_BYTES_MAX / 3].into()));
        assert_eq!(
            digests.map(|digest| scripts.get(digest.to_uppercase().as_bytes()).is_some()),
            [false, true, true]
        );
    }
}
