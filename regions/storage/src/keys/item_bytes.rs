//! A stored key consists of a table prefix and the item's key. The overlay and the state sort by it.

use core::cell::RefCell;

use smallvec::SmallVec;
use tombolo_causality::Dot;
use tombolo_replication::{ItemKey, Key, TableId};

use crate::StorageError;

pub(crate) const TABLE_BYTES: usize = 8;
const INLINE_BYTES: usize = 40;

/// A stored key. Most keys fit inline, so comparisons follow no pointer.
pub(crate) type ItemBytes = SmallVec<[u8; INLINE_BYTES]>;

pub(crate) fn item_bytes(item: &ItemKey) -> ItemBytes {
    stored_key(&item.table, &item.key)
}

pub(crate) fn stored_key(table: &TableId, key: &Key) -> ItemBytes {
    let key = key.as_str().as_bytes();
    let prefix = table_bytes(table);
    let length = TABLE_BYTES + key.len();
    if length > INLINE_BYTES {
        return [&prefix, key].concat().into();
    }
    let mut bytes = [0; INLINE_BYTES];
    bytes[..TABLE_BYTES].copy_from_slice(&prefix);
    bytes[TABLE_BYTES..length].copy_from_slice(key);
    ItemBytes::from_buf_and_len(bytes, length)
}

/// Returns the item's key within a stored key.
pub(crate) fn key_of(bytes: &[u8]) -> Result<Key, StorageError> {
    parse_key(bytes.get(TABLE_BYTES..))
}

/// Validates the part of a stored key or entry that must hold an item's key.
pub(crate) fn parse_key(bytes: Option<&[u8]>) -> Result<Key, StorageError> {
    let text = bytes.and_then(|bytes| core::str::from_utf8(bytes).ok());
    let key = text.and_then(|text| Key::stored(text).ok());
    key.ok_or_else(|| StorageError::Mismatched {
        detail: "corrupt key in the state file".to_owned(),
    })
}

/// Returns a table's key prefix: a hash of its id, short and equal in all regions. At the limit of 10,000
/// tables, the chance of a collision is 1 in 10¹¹.
pub(crate) fn table_bytes(table: &TableId) -> [u8; TABLE_BYTES] {
    thread_local! {
        /// Consecutive lookups are mostly in one table.
        static LAST: RefCell<Option<(TableId, [u8; TABLE_BYTES])>> = const { RefCell::new(None) };
    }
    LAST.with_borrow_mut(|last| match last {
        Some((known, prefix)) if known == table => *prefix,
        _ => last.insert((*table, hash_table(table))).1,
    })
}

/// Passes each word through the `SplitMix64` finalizer ("Fast splittable pseudorandom number generators", Steele et
/// al., 2014).
fn hash_table(table: &TableId) -> [u8; TABLE_BYTES] {
    let Dot { replica, seq } = table.0;
    let [a, b, c] = replica.region.to_words();
    let words = [a, b, c, replica.incarnation.0, u64::from(replica.partition.0), seq];
    words.into_iter().fold(0, |hash, word| mix(hash ^ word)).to_be_bytes()
}

pub(crate) fn mix(word: u64) -> u64 {
    let word = word.wrapping_add(0x9e37_79b9_7f4a_7c15);
    let word = (word ^ (word >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let word = (word ^ (word >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    word ^ (word >> 31)
}

/// Returns the first key after all keys that start with `prefix`, if there is one.
pub(crate) fn after_prefix(prefix: [u8; TABLE_BYTES]) -> Option<[u8; TABLE_BYTES]> {
    u64::from_be_bytes(prefix).checked_add(1).map(u64::to_be_bytes)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use tombolo_causality::{Incarnation, RegionId, ReplicaId};

    use super::*;

    #[test]
    fn tables_that_differ_in_anything_have_different_prefixes() {
        let mut prefixes = BTreeSet::new();
        for region in ["us-east", "us-west", "a"] {
            for incarnation in 0..10 {
                let region = RegionId::new(region).unwrap();
                let replica = ReplicaId::new(region, Incarnation(incarnation));
                for seq in 1..1_000 {
                    prefixes.insert(table_bytes(&TableId(Dot::new(replica, seq))));
                }
            }
        }
        assert_eq!(prefixes.len(), 3 * 10 * 999);
    }

    #[test]
    fn the_prefix_hash_is_stable() {
        let replica = ReplicaId::new(RegionId::new("us-east").unwrap(), Incarnation(7));
        let prefix = table_bytes(&TableId(Dot::new(replica, 1)));
        assert_eq!(u64::from_be_bytes(prefix), PREFIX);
    }

    /// Stored rows start with this prefix, so it must never change.
    const PREFIX: u64 = 9_346_796_445_747_424_168;
}
