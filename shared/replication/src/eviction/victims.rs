//! The least recently used of ten million keys must be found without a list of them in memory, and without a scan.
//!
//! An index has the keys in the order of their last writes, and a cursor moves along it. A key that was read since
//! waits in a queue until the cursor has passed that time. This order is exact while the queue has room. A full queue
//! drops its latest keys, and a second cursor samples the passed part of the index for them. A random sample of rows
//! would meet mostly tombstones while a region is away, and neighbouring keys often have the same age.
//!
//! A wrong clock leaves keys whose last write lies in the future. They rank by their last read alone. The cursor would
//! reach them last, so a third one goes round them at the end of the index.

use std::collections::BTreeSet;

use super::KeyShare;
use crate::Key;
use crate::clock_skew::{is_in_future, present_end_ms};
use crate::index::Index;

/// The entries that a cursor reads at a time.
const PAGE_ENTRIES: usize = 256;
/// A round ends after this many pages, even without a victim.
const ROUND_PAGES: usize = 16;
/// The entries that the second cursor reads for each victim.
const SAMPLES: usize = 8;

/// The victims of a round, which are one change and fit a turn of the leader.
const ROUND_KEYS: usize = 512;
/// The size of a round's victims. A larger key goes alone.
const ROUND_BYTES: u64 = 1 << 20;

/// The memory of the queue, and of each key in it beside its name.
const QUEUE_BYTES: usize = 8 << 20;
const QUEUED_KEY_BYTES: usize = 128;

/// A key of another region's share counts as used this much later, so that its eviction can arrive from there.
const SHARE_DELAY_MS: u64 = 2_000;

/// A key that may be evicted, unless it is written again.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Victim {
    /// The time of its last write, in ms since 1970.
    pub written_ms: u64,
    /// Its name.
    pub key: Key,
    /// Its size.
    pub bytes: u64,
}

/// An entry of the [index by last write](Index::by_last_write), with its key unless that has changed or expired.
pub type WriteOrderEntry = (Box<[u8]>, Option<Victim>);

/// One view of a cache.
pub trait CacheKeys {
    /// The failure to read.
    type Error;

    /// Returns the `count` entries that follow `after`, or all if there are fewer.
    fn page(&self, after: &[u8], count: usize) -> Result<Vec<WriteOrderEntry>, Self::Error>;

    /// Returns the time of the region's last read, or 0 if it remembers none.
    fn read_ms(&self, key: &Key) -> u64;

    /// True if the key is known to have changed since its page was read.
    fn has_changed(&self, victim: &Victim) -> bool;
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct QueuedKey {
    /// The time of its last use, with the delay of another share.
    rank_ms: u64,
    victim: Victim,
    read_ms: u64,
}

/// The second cursor.
#[derive(Debug, Default)]
struct Sampling {
    after: Box<[u8]>,
    /// The earliest rank that was dropped in this pass, and in the one before.
    dropped_ms: [Option<u64>; 2],
    /// The victims that may follow before the next page.
    credit: usize,
}

/// The order in which one region evicts the keys of one table.
#[derive(Debug)]
pub struct VictimQueue {
    /// The last entry that the cursor has read.
    after: Box<[u8]>,
    queue: BTreeSet<QueuedKey>,
    bytes: usize,
    bytes_max: usize,
    sampling: Sampling,
    /// The last entry that the third cursor has read.
    future_after: Box<[u8]>,
    /// The time of the last round.
    now_ms: u64,
}

impl Default for VictimQueue {
    fn default() -> Self {
        Self::with_memory(QUEUE_BYTES)
    }
}

impl VictimQueue {
    pub(super) fn with_memory(bytes_max: usize) -> Self {
        Self {
            after: Box::default(),
            queue: BTreeSet::new(),
            bytes: 0,
            bytes_max,
            sampling: Sampling::default(),
            future_after: Box::default(),
            now_ms: 0,
        }
    }

    /// Learns of a write from that time, which the cursor may have passed.
    pub fn rewind(&mut self, written_ms: u64) {
        let before = Index::last_write_entry(written_ms, &[]);
        if before < self.after {
            self.after = before;
        }
    }

    /// Takes back victims whose eviction was refused.
    pub fn put_back(&mut self, victims: Vec<Victim>) {
        for victim in victims {
            self.push(QueuedKey { rank_ms: victim.written_ms, victim, read_ms: 0 });
        }
    }

    /// Takes the least recently used keys, until they have `due_bytes` or the round is full. Returns `None` if no key
    /// is left.
    pub fn take<K: CacheKeys>(
        &mut self,
        keys: &K,
        due_bytes: u64,
        share: KeyShare,
        now_ms: u64,
    ) -> Result<Option<Vec<Victim>>, K::Error> {
        if is_in_future(self.now_ms, now_ms) {
            // The clock has gone back, so the ranks are void.
            *self = Self::with_memory(self.bytes_max);
        }
        self.now_ms = now_ms;
        let rank = |victim| QueuedKey::new(victim, keys, share, now_ms);
        let mut victims = Vec::new();
        let mut taken = BTreeSet::new();
        let mut bytes = 0;
        let mut pages = 0;
        let mut future_credit = 0;
        let mut passed_ms = Index::last_write_of(&self.after);
        while bytes < due_bytes && victims.len() < ROUND_KEYS && pages < ROUND_PAGES {
            let first_ms = self.queue.first().map_or(u64::MAX, |first| first.rank_ms);
            let mut dropped_ms = self.sampling.dropped_ms.into_iter().flatten();
            let lacks_earlier = dropped_ms.any(|ms| ms < first_ms && ms <= passed_ms);
            if lacks_earlier && (self.sampling.credit == 0 || self.queue.is_empty()) {
                pages += 1;
                self.sample(keys, &rank)?;
            } else if first_ms > passed_ms {
                pages += 1;
                passed_ms = self.advance(keys, &rank)?;
            } else if future_credit == 0 {
                future_credit = self.search_future(keys, &rank, passed_ms)?;
            } else if let Some(first) = self.queue.pop_first() {
                self.bytes -= first.memory_bytes();
                if keys.has_changed(&first.victim) || taken.contains(&first.victim.key) {
                    continue;
                }
                if keys.read_ms(&first.victim.key) > first.read_ms {
                    self.push(rank(first.victim));
                } else if bytes > 0 && bytes + first.victim.bytes > ROUND_BYTES {
                    self.push(first);
                    break;
                } else {
                    self.sampling.credit = self.sampling.credit.saturating_sub(1);
                    future_credit -= 1;
                    bytes += first.victim.bytes;
                    taken.insert(first.victim.key.clone());
                    victims.push(first.victim);
                }
            } else {
                return Ok((!victims.is_empty()).then_some(victims));
            }
        }
        Ok(Some(victims))
    }

    /// Queues the cursor's next page. Returns the time before which no further key was written.
    fn advance<K: CacheKeys>(
        &mut self,
        keys: &K,
        rank: &dyn Fn(Victim) -> QueuedKey,
    ) -> Result<u64, K::Error> {
        let page = keys.page(&self.after, PAGE_ENTRIES)?;
        let is_last = page.len() < PAGE_ENTRIES;
        for (entry, victim) in page {
            self.after = entry;
            if let Some(victim) = victim {
                self.push(rank(victim));
            }
        }
        Ok(if is_last { u64::MAX } else { Index::last_write_of(&self.after) })
    }

    /// Queues the second cursor's next page.
    fn sample<K: CacheKeys>(
        &mut self,
        keys: &K,
        rank: &dyn Fn(Victim) -> QueuedKey,
    ) -> Result<(), K::Error> {
        let page = keys.page(&self.sampling.after, PAGE_ENTRIES)?;
        let is_last = page.len() < PAGE_ENTRIES;
        for (entry, victim) in page {
            self.sampling.after = entry;
            if let Some(victim) = victim {
                self.push(rank(victim));
            }
        }
        if is_last || self.sampling.after >= self.after {
            self.sampling.after = Box::default();
            self.sampling.dropped_ms = [None, self.sampling.dropped_ms[0]];
        }
        self.sampling.credit = PAGE_ENTRIES / SAMPLES;
        Ok(())
    }

    /// Queues those keys of the third cursor's next page whose rank the first has passed. It finds the others again.
    ///
    /// Returns the number of victims that may follow before its next page.
    fn search_future<K: CacheKeys>(
        &mut self,
        keys: &K,
        rank: &dyn Fn(Victim) -> QueuedKey,
        passed_ms: u64,
    ) -> Result<usize, K::Error> {
        let start = Index::last_write_entry(present_end_ms(self.now_ms).saturating_add(1), &[]);
        let after = core::mem::take(&mut self.future_after).max(start);
        let page = keys.page(&after, PAGE_ENTRIES)?;
        let last = page.get(PAGE_ENTRIES - 1).map(|(entry, _)| entry.clone());
        let credit = if last.is_some() { PAGE_ENTRIES / 2 } else { ROUND_KEYS };
        self.future_after = last.unwrap_or_default();
        let found = page.into_iter().filter_map(|(_, victim)| victim).map(rank);
        found.filter(|queued| queued.rank_ms <= passed_ms).for_each(|queued| self.push(queued));
        Ok(credit)
    }

    fn push(&mut self, queued: QueuedKey) {
        let bytes = queued.memory_bytes();
        if self.queue.insert(queued) {
            self.bytes += bytes;
        }
        while self.bytes > self.bytes_max
            && let Some(last) = self.queue.pop_last()
        {
            self.bytes -= last.memory_bytes();
            let earliest_ms = self.sampling.dropped_ms[0].get_or_insert(last.rank_ms);
            *earliest_ms = last.rank_ms.min(*earliest_ms);
        }
    }
}

impl QueuedKey {
    fn new(victim: Victim, keys: &impl CacheKeys, share: KeyShare, now_ms: u64) -> Self {
        let read_ms = keys.read_ms(&victim.key);
        let is_misdated = is_in_future(victim.written_ms, now_ms);
        let mut rank_ms = if is_misdated { read_ms } else { read_ms.max(victim.written_ms) };
        if !share.contains(&victim.key) {
            rank_ms += SHARE_DELAY_MS.min(now_ms.saturating_sub(rank_ms) / 2);
        }
        Self { rank_ms, victim, read_ms }
    }

    fn memory_bytes(&self) -> usize {
        QUEUED_KEY_BYTES + self.victim.key.as_str().len()
    }
}
