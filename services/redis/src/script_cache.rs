//! `EVALSHA` names a script by its digest, so a region remembers the scripts of all its connections. It forgets the
//! least recently used.

use std::sync::Mutex;

use lru::LruCache;
use tombolo_resp::Bytes;

use crate::lock;

/// The memory of the scripts that `EVALSHA` finds.
const REDIS_SCRIPTS_BYTES_MAX: usize = 8 << 20;

/// The memory of a script beside its source.
const SCRIPT_BYTES: usize = 128;

/// The sources by their digests, and their memory.
#[derive(Debug)]
pub(crate) struct Scripts(Mutex<(LruCache<Vec<u8>, Bytes>, usize)>);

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

impl Default for Scripts {
    fn default() -> Self {
        Self(Mutex::new((LruCache::unbounded(), 0)))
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
}
