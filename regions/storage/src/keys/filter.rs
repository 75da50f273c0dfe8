//! A filter tells for most absent keys that a layer or a run lacks them.
//!
//! It is a Bloom filter that keeps all bits of a key in one word, so a test costs one memory access ("Cache-, Hash- and
//! Space-Efficient Bloom Filters", Putze et al., 2007). Filters are stored, so the hash must never change.

use std::sync::atomic::{AtomicU64, Ordering};

use crate::keys::item_bytes::mix;

/// With this many keys in a word, about 1 in 500 absent keys passes.
const KEYS_PER_WORD: usize = 3;
const BITS_PER_KEY: u32 = 5;

/// The hash of a stored key, which serves every filter.
#[derive(Clone, Copy, Debug)]
pub(crate) struct KeyHash {
    place: u64,
    bits: u64,
}

impl KeyHash {
    pub(crate) fn of(key: &[u8]) -> Self {
        let (words, rest) = key.as_chunks();
        let last = rest.iter().rfold(0, |word, byte| word << 8 | u64::from(*byte));
        let words = words.iter().copied().map(u64::from_le_bytes).chain([last]);
        let hash = words.fold(key.len() as u64, |hash, word| mix(hash ^ word));
        let bits = (0..BITS_PER_KEY).fold(0, |bits, nth| bits | 1 << (hash >> (6 * nth) & 63));
        Self { place: hash >> 32, bits }
    }
}

/// A filter with one writer and any number of readers. The default passes every key.
#[derive(Debug, Default)]
pub(crate) struct Filter(Box<[AtomicU64]>);

impl Filter {
    /// Creates an empty filter. Beyond `keys` it only grows less precise.
    pub(crate) fn with_capacity(keys: usize) -> Self {
        Self((0..=keys / KEYS_PER_WORD).map(|_| AtomicU64::new(0)).collect())
    }

    /// Adds a key. Readers see it with the next published view.
    pub(crate) fn insert(&self, hash: KeyHash) {
        if let Some(word) = self.word(hash) {
            word.store(word.load(Ordering::Relaxed) | hash.bits, Ordering::Relaxed);
        }
    }

    pub(crate) fn may_contain(&self, hash: KeyHash) -> bool {
        self.word(hash).is_none_or(|word| word.load(Ordering::Relaxed) & hash.bits == hash.bits)
    }

    fn word(&self, hash: KeyHash) -> Option<&AtomicU64> {
        self.0.get(usize::try_from((hash.place * self.0.len() as u64) >> 32).ok()?)
    }

    /// Returns the words, followed by their checksum. A lost bit would hide a row and show its older state.
    pub(crate) fn encode(&self) -> Vec<u8> {
        let words = self.0.iter().flat_map(|word| word.load(Ordering::Relaxed).to_le_bytes());
        let mut bytes: Vec<u8> = words.collect();
        bytes.extend(crc32c::crc32c(&bytes).to_le_bytes());
        bytes
    }

    /// The inverse of [`Self::encode`]. Returns `None` for damaged bytes.
    pub(crate) fn decode(bytes: &[u8]) -> Option<Self> {
        let (bytes, checksum) = bytes.split_last_chunk()?;
        let words = bytes.as_chunks().0.iter().map(|word| u64::from_le_bytes(*word).into());
        (crc32c::crc32c(bytes).to_le_bytes() == *checksum).then(|| Self(words.collect()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hash(number: usize) -> KeyHash {
        KeyHash::of(format!("table---user-{number}").as_bytes())
    }

    fn filled(keys: usize) -> Filter {
        let filter = Filter::with_capacity(keys);
        (0..keys).for_each(|number| filter.insert(hash(number)));
        filter
    }

    #[test]
    fn every_key_passes_and_few_others_do() {
        let filter = Filter::decode(&filled(30_000).encode()).unwrap();
        assert!((0..30_000).all(|number| filter.may_contain(hash(number))));
        let others = (30_000..130_000).filter(|number| filter.may_contain(hash(*number))).count();
        assert!(others < 300, "{others} of 100,000");
    }

    #[test]
    fn the_stored_form_never_changes() {
        let golden =
            [0, 65, 0, 0, 64, 4, 128, 0, 13, 33, 128, 69, 160, 2, 128, 128, 245, 166, 62, 197];
        assert_eq!(filled(4).encode(), golden);
    }

    #[test]
    fn any_flipped_bit_is_noticed() {
        let whole = filled(4).encode();
        for bit in 0..8 * whole.len() {
            let mut damaged = whole.clone();
            damaged[bit / 8] ^= 1 << (bit % 8);
            assert!(Filter::decode(&damaged).is_none(), "bit {bit}");
        }
    }
}
