//! A read writes nothing, so a region remembers in memory when it last read each Redis key.
//!
//! The table has a fixed size and no lock. A key's hash chooses a bucket, and a full bucket forgets its oldest read.
//! Every region keeps a small table, so a new bound spares the hottest keys. A large cache adds a large one.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};

use tombolo_replication::Key;
use tombolo_replication::clock_skew::is_in_future;
use tombolo_replication::eviction::name_hash;

/// A slot holds a time in ms since 1970, below the first bits of the hash.
const TIME_MASK: u64 = (1 << 43) - 1;

const SMALL_BYTES: u64 = 256 << 10;
/// The most memory of the large table.
const RECENT_READS_BYTES_MAX: u64 = 64 << 20;
/// The region's memory bound, divided by the memory of the large table.
const MEMORY_DIVISOR: u64 = 256;

type Bucket = [AtomicU64; 4];

/// The times of a region's latest reads.
#[derive(Default)]
pub(crate) struct RecentReads {
    small: OnceLock<Box<[Bucket]>>,
    large: OnceLock<Box<[Bucket]>>,
}

impl RecentReads {
    /// Adds the large table, if the small one is too small for `keys`.
    pub(crate) fn fit(&self, keys: u64, memory_bytes_max: Option<u64>) {
        if keys > SMALL_BYTES / size_of::<Bucket>() as u64 {
            let share = memory_bytes_max.unwrap_or(u64::MAX) / MEMORY_DIVISOR;
            self.large.get_or_init(|| buckets(share.clamp(SMALL_BYTES, RECENT_READS_BYTES_MAX)));
        }
    }

    pub(crate) fn record(&self, table: &str, key: &Key, now_ms: u64) {
        let small = || self.small.get_or_init(|| buckets(SMALL_BYTES));
        let (bucket, tag) = locate(self.large.get().unwrap_or_else(small), table, key);
        let own_or_oldest = bucket.iter().min_by_key(|slot| {
            let read = slot.load(Ordering::Relaxed);
            (read & !TIME_MASK != tag, time_ms(read, now_ms))
        });
        // A read follows the writes of its millisecond.
        let read = tag | ((now_ms + 1) & TIME_MASK);
        // Workers that read one hot key would otherwise fight for its cache line.
        if let Some(slot) = own_or_oldest.filter(|slot| slot.load(Ordering::Relaxed) != read) {
            slot.store(read, Ordering::Relaxed);
        }
    }

    /// Returns the time of the last read, or 0 if there is none.
    pub(crate) fn read_ms(&self, table: &str, key: &Key, now_ms: u64) -> u64 {
        let times = self.small.get().into_iter().chain(self.large.get()).flat_map(|buckets| {
            let (bucket, tag) = locate(buckets, table, key);
            let reads = bucket.iter().map(|slot| slot.load(Ordering::Relaxed));
            reads.filter(move |read| read & !TIME_MASK == tag).map(|read| time_ms(read, now_ms))
        });
        times.max().unwrap_or(0)
    }
}

/// Returns the time in a slot. A read that a wrong clock has dated in the future counts as forgotten.
fn time_ms(read: u64, now_ms: u64) -> u64 {
    let read_ms = read & TIME_MASK;
    if is_in_future(read_ms, now_ms) { 0 } else { read_ms }
}

fn buckets(bytes: u64) -> Box<[Bucket]> {
    (0..bytes / size_of::<Bucket>() as u64).map(|_| Bucket::default()).collect()
}

/// Returns a key's bucket, and the bits that mark its slot.
fn locate<'a>(buckets: &'a [Bucket], table: &str, key: &Key) -> (&'a Bucket, u64) {
    let hash = name_hash(table).wrapping_add(name_hash(key.as_str()));
    let place = usize::try_from(hash % buckets.len() as u64).unwrap_or(0);
    (&buckets[place], hash & !TIME_MASK)
}

impl core::fmt::Debug for RecentReads {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.debug_struct("RecentReads").finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(number: u64) -> Key {
        Key::new(&format!("user:{number}")).unwrap()
    }

    #[test]
    fn a_full_table_of_reads_forgets_the_oldest() {
        let reads = RecentReads::default();
        (0..150_000).for_each(|number| reads.record("t", &key(number), number));
        reads.fit(150_000, Some(1 << 28));
        let read_ms = |table, number| reads.read_ms(table, &key(number), 150_000);
        assert!((0..100).all(|number| read_ms("t", number) == 0));
        assert!((149_500..150_000).all(|number| read_ms("t", number) == number + 1));
        assert_eq!(read_ms("other", 149_999), 0);
    }

    #[test]
    fn reads_in_the_future_are_forgotten_and_give_way() {
        let reads = RecentReads::default();
        (0..150_000).for_each(|number| reads.record("t", &key(number), 86_400_000));
        assert_eq!(reads.read_ms("t", &key(149_999), 5), 0);
        (0..1_000).for_each(|number| reads.record("t", &key(number), 5));
        assert!((0..1_000).all(|number| reads.read_ms("t", &key(number), 5) == 6));
    }
}
