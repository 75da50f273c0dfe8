//! The leader looks up each written key several times, so its hash tables need a cheaper hash than `SipHash`.
//!
//! Clients choose the keys, and must not be able to make them collide. So the seeds come from the operating system,
//! and nothing may reveal a hash or the order of such a table.

use std::hash::{BuildHasher, RandomState};
use std::sync::LazyLock;

use foldhash::SharedSeed;
use foldhash::fast::FoldHasher;

static SHARED_SEED: LazyLock<SharedSeed> = LazyLock::new(|| SharedSeed::from_u64(random_seed()));

/// Hashes stored keys for a table in memory.
#[derive(Clone, Debug)]
pub(crate) struct KeyHasher {
    seed: u64,
}

impl Default for KeyHasher {
    fn default() -> Self {
        Self { seed: random_seed() }
    }
}

impl BuildHasher for KeyHasher {
    type Hasher = FoldHasher<'static>;

    fn build_hasher(&self) -> Self::Hasher {
        FoldHasher::with_seed(self.seed, &SHARED_SEED)
    }
}

fn random_seed() -> u64 {
    RandomState::new().hash_one(())
}
