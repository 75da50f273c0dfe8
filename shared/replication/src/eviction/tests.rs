//! Regions divide an excess among them, and each gives up its least recently used keys.

use core::cell::Cell;
use core::convert::Infallible;
use core::ops::Bound;
use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;
use tombolo_causality::RegionId;

use super::*;
use crate::Key;
use crate::fixtures::region;
use crate::index::Index;

/// The bytes that a region evicts beyond its duty, at the bound of [`fill`].
const AHEAD: u64 = 30;

fn members() -> [RegionId; 3] {
    ["a", "b", "c"].map(region)
}

fn fill(bytes: u64) -> CacheFill {
    CacheFill { bytes: Some(bytes), bytes_max: 3_000, regions: 3 }
}

fn due(duties: &mut [EvictionDuty; 3], bytes: u64, now_ms: u64) -> [u64; 3] {
    duties.each_mut().map(|duty| duty.due_bytes(fill(bytes), &members(), now_ms))
}

#[test]
fn the_last_writer_shrinks_a_table_and_the_next_region_takes_over_when_it_stops() {
    let mut duties = members().map(EvictionDuty::new);
    for duty in &mut duties {
        duty.record_write(region("b"), 9_000, None, 0);
    }
    assert_eq!(due(&mut duties, 9_000, 60_000), [0, 0, 0]);
    assert_eq!(due(&mut duties, 9_000, 60_300), [0, 6_000 + AHEAD, 0]);
    for duty in &mut duties {
        duty.record_eviction(region("b"), 1_000, 61_000);
    }
    assert_eq!(due(&mut duties, 8_000, 62_799), [0, 5_000 + AHEAD, 0]);
    assert_eq!(due(&mut duties, 8_000, 62_800), [5_000 + AHEAD, 5_000 + AHEAD, 0]);
}

#[test]
fn writers_wait_for_their_debt_until_eviction_stalls() {
    let mut duty = EvictionDuty::new(region("a"));
    assert!(duty.has_room(fill(2_000), 1_099, 0) && !duty.has_room(fill(2_000), 1_100, 0));
    duty.record_write(region("a"), 1_150, Some(fill(3_150)), 0);
    assert!(!duty.has_room(fill(3_150), 0, 0));
    duty.record_eviction(region("a"), 51, 10);
    assert!(duty.has_room(fill(3_099), 0, 10) && !duty.has_room(fill(3_099), 1, 5_009));
    assert!(duty.has_room(fill(3_099), 1, 5_010));
}

#[test]
fn a_write_far_above_the_bound_owes_twice_its_size() {
    for (bytes, due) in [(3_340, 40), (9_000, 80)] {
        let mut duty = EvictionDuty::new(region("a"));
        duty.record_write(region("a"), 40, Some(fill(bytes)), 0);
        assert_eq!(duty.due_bytes(fill(bytes), &members(), 0), due + AHEAD);
    }
}

#[test]
fn the_writes_of_a_healed_cut_are_evicted_at_once_beyond_a_tenth() {
    let mut duty = EvictionDuty::new(region("c"));
    duty.record_write(region("c"), 3_000, Some(fill(3_000)), 0);
    duty.record_write(region("a"), 300, Some(fill(3_300)), 0);
    assert_eq!(duty.due_bytes(fill(3_300), &members(), 0), 0);
    duty.record_write(region("a"), 200, Some(fill(3_500)), 0);
    assert_eq!(duty.due_bytes(fill(3_500), &members(), 0), 200 + AHEAD);
    assert_eq!(duty.share(fill(3_500)), KeyShare::ALL);
}

/// A cache whose keys have one byte each.
#[derive(Default)]
struct ModelCache {
    index: BTreeMap<Box<[u8]>, Victim>,
    written_ms: BTreeMap<Key, u64>,
    read_ms: BTreeMap<Key, u64>,
    entries_read: Cell<usize>,
    now_ms: u64,
}

fn key(number: u64) -> Key {
    Key::new(&number.to_string()).unwrap()
}

impl ModelCache {
    fn write(&mut self, key: Key, written_ms: u64) {
        self.remove(&key);
        self.written_ms.insert(key.clone(), written_ms);
        let entry = Index::last_write_entry(written_ms, key.as_str().as_bytes());
        self.index.insert(entry, Victim { written_ms, key, bytes: 1 });
    }

    fn remove(&mut self, key: &Key) {
        if let Some(written_ms) = self.written_ms.remove(key) {
            self.index.remove(&Index::last_write_entry(written_ms, key.as_str().as_bytes()));
        }
    }

    fn evict(&mut self, queue: &mut VictimQueue) -> Option<Key> {
        loop {
            if let Some(victim) = queue.take(self, 1, KeyShare::ALL, self.now_ms).unwrap()?.pop() {
                self.remove(&victim.key);
                return Some(victim.key);
            }
        }
    }
}

impl CacheKeys for ModelCache {
    type Error = Infallible;

    fn page(&self, after: &[u8], count: usize) -> Result<Vec<WriteOrderEntry>, Infallible> {
        let entries = self.index.range::<[u8], _>((Bound::Excluded(after), Bound::Unbounded));
        let entries = entries.map(|(entry, victim)| (entry.clone(), Some(victim.clone())));
        let page: Vec<_> = entries.take(count).collect();
        self.entries_read.set(self.entries_read.get() + page.len());
        Ok(page)
    }

    fn read_ms(&self, key: &Key) -> u64 {
        self.read_ms.get(key).copied().unwrap_or(0)
    }

    fn has_changed(&self, victim: &Victim) -> bool {
        self.written_ms.get(&victim.key) != Some(&victim.written_ms)
    }
}

#[test]
fn a_full_queue_spares_the_read_keys_finds_them_later_and_reads_a_few_entries_for_each() {
    let mut cache = ModelCache::default();
    let mut queue = VictimQueue::with_memory(50_000);
    (0..4_000).for_each(|number| cache.write(key(number), number));
    cache.read_ms = (0..2_000).map(|number| (key(number), 5_000 + number * 7 % 2_000)).collect();
    for number in 2_000..4_000 {
        assert_eq!(cache.evict(&mut queue), Some(key(number)));
    }
    (8_000..9_000).for_each(|number| cache.write(key(number), number));
    for _ in 0..2_000 {
        let evicted = cache.evict(&mut queue).unwrap();
        assert!(cache.read_ms.contains_key(&evicted), "{evicted:?}");
    }
    assert!(cache.entries_read.get() < 8 * 4_000, "{:?}", cache.entries_read);
}

const TOMORROW_MS: u64 = 86_400_000;

#[test]
fn keys_that_are_dated_in_the_future_go_by_their_last_read() {
    let mut cache = ModelCache { now_ms: 9_000, ..ModelCache::default() };
    let mut queue = VictimQueue::default();
    (0..1_000).for_each(|number| cache.write(key(number), TOMORROW_MS + number));
    (1_000..2_000).for_each(|number| cache.write(key(number), number));
    cache.read_ms = (0..10).map(|number| (key(number), 5_000 + number)).collect();
    let mut evict =
        |count| (0..count).map(|_| cache.evict(&mut queue).unwrap()).collect::<Vec<_>>();
    assert_eq!(BTreeSet::from_iter(evict(990)), (10..1_000).map(key).collect());
    assert_eq!(evict(1_010), (1_000..2_000).chain(0..10).map(key).collect::<Vec<_>>());
}

#[test]
fn a_queue_forgets_the_ranks_that_a_wrong_clock_has_given() {
    let mut cache = ModelCache { now_ms: TOMORROW_MS, ..ModelCache::default() };
    let mut queue = VictimQueue::default();
    (1..=2).for_each(|number| cache.write(key(number), number));
    cache.read_ms.insert(key(2), TOMORROW_MS);
    assert_eq!(cache.evict(&mut queue), Some(key(1)));

    cache.now_ms = 100;
    cache.read_ms.clear();
    cache.write(key(3), 100);
    queue.rewind(100);
    assert_eq!(cache.evict(&mut queue), Some(key(2)));
}

proptest! {
    #[test]
    fn the_victim_is_the_least_recently_used_key(steps in prop::collection::vec((0..4, 0..12_u64), 0..80)) {
        let mut cache = ModelCache::default();
        let mut queue = VictimQueue::default();
        for (now_ms, (step, number)) in (100..).step_by(2).zip(steps) {
            match step {
                // The second is another region's write, which arrives late.
                0 | 1 => {
                    let written_ms = if step == 0 { now_ms } else { now_ms - 21 };
                    cache.write(key(number), written_ms);
                    queue.rewind(written_ms);
                }
                2 => drop(cache.read_ms.insert(key(number), now_ms)),
                _ => {
                    let oldest = cache.written_ms.iter().min_by_key(|(key, ms)| cache.read_ms(key).max(**ms));
                    let oldest = oldest.map(|(key, _)| key.clone());
                    prop_assert_eq!(cache.evict(&mut queue), oldest);
                }
            }
        }
    }

    #[test]
    fn the_duties_add_up_to_the_excess_and_the_shares_of_writers_are_disjoint(
        writes in prop::collection::vec((0..3_usize, 1..20_u64), 1..20),
        number: u64,
    ) {
        let mut duties = members().map(EvictionDuty::new);
        let mut bytes = 2_900;
        for (author, growth) in &writes {
            bytes += growth;
            for duty in &mut duties {
                duty.record_write(members()[*author], *growth, Some(fill(bytes)), 0);
            }
        }
        let sum: u64 = due(&mut duties, bytes, 0).iter().map(|due| due.saturating_sub(AHEAD)).sum();
        prop_assert_eq!(sum, fill(bytes).excess());
        let writers = (0..3).filter(|place| writes.iter().any(|(author, _)| author == place));
        let owners = writers.filter(|place| duties[*place].share(fill(bytes)).contains(&key(number)));
        prop_assert_eq!(owners.count(), 1);
    }
}
