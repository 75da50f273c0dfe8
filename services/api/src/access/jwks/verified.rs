//! A JWT's signature is checked once, and its principal is kept for the next requests.
//!
//! An array in a claim can give one JWT a thousand grants, so the cache is bounded by grants as well as by JWTs.

use core::num::NonZeroUsize;
use std::sync::Arc;

use lru::LruCache;
use tombolo_replication::access::Principal;

/// The most JWTs that are kept.
const VERIFIED_MAX: NonZeroUsize = NonZeroUsize::new(10_000).unwrap();
/// The most patterns of tables and spaces in all their grants.
const VERIFIED_PATTERNS_MAX: usize = 200_000;

/// The principal and the end in s since 1970 of each verified JWT, by its hash.
#[derive(Debug)]
pub(crate) struct VerifiedJwts {
    entries: LruCache<blake3::Hash, (Arc<Principal>, u64)>,
    patterns: usize,
}

impl VerifiedJwts {
    pub(super) fn new() -> Self {
        Self { entries: LruCache::sparse(VERIFIED_MAX), patterns: 0 }
    }

    pub(crate) fn get(&mut self, hash: &blake3::Hash) -> Option<&(Arc<Principal>, u64)> {
        self.entries.get(hash)
    }

    pub(crate) fn put(&mut self, hash: blake3::Hash, (principal, end_s): (Arc<Principal>, u64)) {
        self.patterns += patterns(&principal);
        if let Some((_, (replaced, _))) = self.entries.push(hash, (principal, end_s)) {
            self.patterns -= patterns(&replaced);
        }
        while self.patterns > VERIFIED_PATTERNS_MAX
            && let Some((_, (oldest, _))) = self.entries.pop_lru()
        {
            self.patterns -= patterns(&oldest);
        }
    }
}

fn patterns(principal: &Principal) -> usize {
    principal
        .grants
        .as_slice()
        .iter()
        .map(|grant| {
            grant.tables.as_ref().map_or(1, Vec::len) + grant.spaces.as_ref().map_or(0, Vec::len)
        })
        .sum()
}

#[cfg(test)]
mod tests {
    use tombolo_replication::access::{Grant, Grants, RequestLimits};

    use super::*;

    #[test]
    fn fewer_jwts_are_kept_if_they_have_many_grants() {
        let grants = Grants::new(vec![Grant::ALL; Grants::MAX]).unwrap();
        let limits = RequestLimits::default();
        let principal = Arc::new(Principal { id: "a".into(), name: "a".into(), grants, limits });
        let mut cache = VerifiedJwts::new();
        for number in 0..1_000_u32 {
            // Each JWT is put twice.
            cache.put(blake3::hash(&(number / 2).to_le_bytes()), (Arc::clone(&principal), 0));
        }
        assert_eq!(cache.entries.len(), VERIFIED_PATTERNS_MAX / Grants::MAX);
    }
}
