//! An element of 36 bytes takes about 250 in memory: it needs three allocations, and the allocator rounds each up.
//!
//! These functions give the sizes of allocations as mimalloc makes them. They depend only on lengths, so equal
//! states have equal sizes in every region.

use std::collections::BTreeMap;

/// The two reference counts before the content of an `Arc`.
const COUNTS_BYTES: usize = 16;

/// Returns the memory of an allocation of `bytes`. Each doubling has four size classes.
pub(crate) const fn allocated(bytes: usize) -> usize {
    match bytes {
        0..=128 => bytes.next_multiple_of(16),
        129..=0x4000 => bytes.next_multiple_of(1 << (bytes.ilog2() - 2)),
        // The kernel supplies only the pages that are written.
        _ => bytes.next_multiple_of(4 << 10),
    }
}

/// Returns the memory of an `Arc` around `bytes`.
pub(crate) const fn shared(bytes: usize) -> usize {
    allocated(COUNTS_BYTES + bytes)
}

/// Returns the memory of the nodes of `map`. Each has room for 11 entries, and a split leaves about half.
pub(crate) fn of_btree<K, V>(map: &BTreeMap<K, V>) -> usize {
    let nodes = if map.len() <= 11 { map.len().min(1) } else { 1 + map.len() / 6 };
    nodes * allocated(16 + 11 * (size_of::<K>() + size_of::<V>()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_allocation_takes_its_size_class() {
        let sizes = [0, 17, 88, 128, 129, 256, 257, 1_000, 20_000];
        assert_eq!(sizes.map(allocated), [0, 32, 96, 128, 160, 256, 320, 1_024, 20_480]);
    }
}
