//! A table with `bytes_max` is a cache. These machines decide what a region evicts from it.
//!
//! ```text
//! applied changes ─▶ KeyTally: the size ─▶ EvictionDuty: this region's part of the excess ─▶ VictimQueue: the keys
//! ```
//!
//! They store nothing, and regions exchange nothing but their changes. A stored size would have to follow every sweep
//! and both storage engines, and an error in it would last. So each start counts the keys once. Reads are neither
//! stored nor replicated, because each would become a write.

mod duty;
mod tally;
#[cfg(test)]
mod tests;
mod victims;

pub use self::duty::{CacheFill, EvictionDuty, KeyShare};
pub use self::tally::{KeyTally, KeyTotals};
pub use self::victims::{CacheKeys, Victim, VictimQueue, WriteOrderEntry};

/// Hashes the name of a key or a table. All regions get the same result.
pub fn name_hash(name: &str) -> u64 {
    /// The golden ratio, as in Fibonacci hashing.
    const MULTIPLIER: u64 = 0x9e37_79b9_7f4a_7c15;
    let mix = |hash: u64, word: u64| {
        let product = (hash ^ word).wrapping_mul(MULTIPLIER);
        product ^ (product >> 32)
    };
    let (words, rest) = name.as_bytes().as_chunks();
    let last = rest.iter().fold(0, |word, byte| word << 8 | u64::from(*byte));
    let words = words.iter().copied().map(u64::from_le_bytes);
    words.chain([last, name.len() as u64]).fold(0, mix)
}
