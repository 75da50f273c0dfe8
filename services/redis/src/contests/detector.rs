//! The detector remembers this region's recent pops and locks, and finds them among those of other regions.
//!
//! A publication can be lost, and a link can be cut. So each announcement also repeats some of the earlier keys.

use std::collections::{BTreeMap, BTreeSet};

use lru::LruCache;
use tombolo_causality::RegionId;
use tombolo_keyspace::AcquisitionKind;
use tombolo_protocol::KeyDigest;
use tombolo_replication::{ItemKey, TableId};

/// The remembered queues, and as many locks. All their digests fit one publication.
const ACQUIRED_KEYS_MAX: usize = 2_048;

/// The time for which an acquisition is remembered.
const ACQUISITION_AGE_MS_MAX: u64 = 60 * 60 * 1_000;

/// The time from a contested acquisition to the end of its alarm. It spans two runs of a daily job.
const CONTEST_AGE_MS_MAX: u64 = 25 * 60 * 60 * 1_000;

/// The earlier keys that one announcement repeats.
const REPEATED: usize = 256;

#[derive(Debug)]
pub(super) struct ContestDetector {
    /// The keys of recent pops. They are kept apart from `locks`, so that a lock for each job displaces no queue.
    pops: LruCache<KeyDigest, AcquiredKey>,
    locks: LruCache<KeyDigest, AcquiredKey>,
    contests: BTreeMap<TableId, Contest>,
}

#[derive(Clone, Debug)]
pub(super) struct AcquiredKey {
    pub(super) kind: AcquisitionKind,
    pub(super) item: ItemKey,
    at_ms: u64,
    announced_at_ms: Option<u64>,
}

/// The evidence against one database.
#[derive(Debug)]
pub(super) struct Contest {
    /// This region's latest acquisition that a peer has made too.
    pub(super) latest: AcquiredKey,
    /// The peers that share its key.
    pub(super) peers: BTreeSet<RegionId>,
}

impl ContestDetector {
    pub(super) fn new() -> Self {
        Self {
            pops: LruCache::unbounded(),
            locks: LruCache::unbounded(),
            contests: BTreeMap::new(),
        }
    }

    pub(super) fn contests(&self) -> impl Iterator<Item = &Contest> {
        self.contests.values()
    }

    pub(super) fn record(&mut self, kind: AcquisitionKind, item: ItemKey, at_ms: u64) {
        let recent = match kind {
            AcquisitionKind::Pop => &mut self.pops,
            AcquisitionKind::Lock => &mut self.locks,
        };
        recent.put(KeyDigest::of(&item), AcquiredKey { kind, item, at_ms, announced_at_ms: None });
        if recent.len() > ACQUIRED_KEYS_MAX {
            recent.pop_lru();
        }
    }

    /// Forgets what is old, and returns the keys to announce.
    pub(super) fn tick(&mut self, now_ms: u64) -> Vec<KeyDigest> {
        let age_ms = |key: &AcquiredKey| now_ms.saturating_sub(key.at_ms);
        self.contests.retain(|_, contest| age_ms(&contest.latest) <= CONTEST_AGE_MS_MAX);
        for recent in [&mut self.pops, &mut self.locks] {
            while recent.peek_lru().is_some_and(|(_, key)| age_ms(key) > ACQUISITION_AGE_MS_MAX) {
                recent.pop_lru();
            }
        }

        let mut keys: Vec<_> = self.pops.iter_mut().chain(&mut self.locks).collect();
        keys.sort_unstable_by_key(|(_, key)| key.announced_at_ms);
        let new = keys.partition_point(|(_, key)| key.announced_at_ms.is_none());
        let mut digests = Vec::new();
        for (digest, key) in keys.into_iter().take(new + REPEATED) {
            key.announced_at_ms = Some(now_ms);
            digests.push(*digest);
        }
        digests
    }

    /// Takes a peer's announcement. Returns the tables that it shows to be contested for the first time.
    pub(super) fn compare(&mut self, peer: RegionId, digests: &[KeyDigest]) -> Vec<TableId> {
        let mut tables = Vec::new();
        for digest in digests {
            let Some(key) = self.pops.peek(digest).or_else(|| self.locks.peek(digest)) else {
                continue;
            };
            let begin = || Contest { latest: key.clone(), peers: BTreeSet::from([peer]) };
            let contest = self.contests.entry(key.item.table).or_insert_with(|| {
                tables.push(key.item.table);
                begin()
            });
            if contest.latest.item == key.item {
                contest.latest = key.clone();
                contest.peers.insert(peer);
            } else if contest.latest.at_ms < key.at_ms {
                *contest = begin();
            }
        }
        tables
    }
}

#[cfg(test)]
mod tests {
    use AcquisitionKind::{Lock, Pop};
    use tombolo_causality::{Dot, Incarnation, ReplicaId};
    use tombolo_replication::Key;

    use super::*;

    fn peer() -> RegionId {
        RegionId::new("b").unwrap()
    }

    fn item(table: u64, key: &str) -> ItemKey {
        let table = TableId(Dot::new(ReplicaId::new(peer(), Incarnation(1)), table));
        ItemKey { table, key: Key::new(key).unwrap() }
    }

    #[test]
    fn a_contest_needs_the_same_key_within_an_hour_and_lasts_a_day() {
        let jobs = item(1, "jobs");
        let others = [item(1, "mails"), item(2, "jobs")].map(|it| KeyDigest::of(&it));
        let mut detector = ContestDetector::new();
        detector.record(Pop, jobs.clone(), 0);
        assert_eq!(detector.compare(peer(), &others), []);

        let digests = detector.tick(ACQUISITION_AGE_MS_MAX);
        assert_eq!(detector.compare(peer(), &digests), [jobs.table]);
        assert_eq!(detector.compare(peer(), &digests), []);
        assert_eq!(detector.tick(ACQUISITION_AGE_MS_MAX + 1), []);

        for (now_ms, contests) in [(CONTEST_AGE_MS_MAX, 1), (CONTEST_AGE_MS_MAX + 1, 0)] {
            detector.tick(now_ms);
            detector.compare(peer(), &digests);
            assert_eq!(detector.contests().count(), contests);
        }
    }

    #[test]
    fn many_locks_displace_no_queue_and_every_key_is_repeated() {
        let mut detector = ContestDetector::new();
        detector.record(Pop, item(1, "jobs"), 0);
        for nth in 0..2 * ACQUIRED_KEYS_MAX {
            detector.record(Lock, item(1, &nth.to_string()), 0);
        }
        let first = detector.tick(0);
        assert_eq!(first.len(), ACQUIRED_KEYS_MAX + 1);
        assert!(first.contains(&KeyDigest::of(&item(1, "jobs"))));

        let repeated: Vec<_> = (1..=9).flat_map(|now_ms| detector.tick(now_ms)).collect();
        assert_eq!(repeated.len(), 9 * REPEATED);
        assert!(first.iter().all(|digest| repeated.contains(digest)));
    }
}
