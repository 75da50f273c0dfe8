//! PouchDB asks for `doc_count` after each batch that it replicates. A scan for each answer would cost too much.
//!
//! So a *tally* counts the documents of one table that a caller may read. It follows the feed like a client, and keeps
//! a hash of each id, so only its first count reads the whole table. A stored counter would cost each write, and could
//! not serve every key prefix. So the counts of whole tables, which `/v1/counts` and Redis keep, cannot replace it.
//!
//! The cache cannot hold every user's tally. An evicted one is counted again from that user's documents alone.

use core::time::Duration;
use std::collections::{BTreeMap, HashSet};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;
use std::time::Instant;

use parking_lot::Mutex;
use tokio::sync::OwnedMutexGuard;
use tombolo_causality::VersionVector;
use tombolo_replication::access::Scope;

use super::ReadableDocuments;
use super::sequences::ClientSequences;
use crate::database::CouchDatabase;
use crate::error::CouchError;
use crate::selection::{DocumentSelection, SMALL_DOCUMENTS, SelectionSlice};
use crate::sequence::{STEP_ENTRIES, Sequence};

/// The most hashes of one tally. Beyond it the tally keeps a sample, and estimates.
const TALLY_IDS_MAX: usize = 500_000;
/// The most hashes of all tallies. The tally of the lowest [`EvictionRank`] is evicted.
const TALLIES_IDS_MAX: usize = 1_000_000;
/// The memory of an empty tally, in hashes.
const TALLY_WEIGHT: usize = 250;
/// The time for which a feed relies on a count. The database may have grown since.
const SIZE_LIFETIME: Duration = Duration::from_mins(1);

/// A database's figures for one caller.
#[derive(Debug)]
pub(crate) struct DatabaseSummary {
    pub(crate) live: u64,
    pub(crate) deleted: u64,
    pub(crate) update_seq: String,
}

#[derive(Debug, Default)]
pub(super) struct DocumentCounts(Mutex<TallyCache>);

#[derive(Debug, Default)]
struct TallyCache {
    by_prefix: BTreeMap<ReadableDocuments, (EvictionRank, CachedTally)>,
    by_rank: BTreeMap<EvictionRank, ReadableDocuments>,
    /// The memory of all tallies, in hashes.
    weight: usize,
    /// The number of uses so far, which orders the tallies by recency.
    uses: u64,
}

/// Small tallies are evicted first, so that many users never force a large database to be counted again.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct EvictionRank {
    is_large: bool,
    used: u64,
}

#[derive(Clone, Debug, Default)]
struct CachedTally {
    tally: Arc<tokio::sync::Mutex<DocumentTally>>,
    /// The last complete count, deleted documents included.
    size: Option<u64>,
    counted_at: Option<Instant>,
    hashes: usize,
}

#[derive(Debug, Default)]
struct DocumentTally {
    /// The place in the feed up to which documents are counted.
    counted: Sequence,
    /// The `update_seq`. It stays behind while only a few checkpoints or other tables change.
    shown: Sequence,
    live: HashSet<u64>,
    deleted: HashSet<u64>,
    /// The sample has the hashes that end in this many zero bits.
    sample_bits: u32,
}

impl DocumentCounts {
    /// Returns the number of documents at the last count, if the cache has it.
    pub(super) fn last_size(&self, db: &CouchDatabase) -> Option<u64> {
        let cache = self.0.lock();
        let (_, cached) = cache.by_prefix.get(&ReadableDocuments::of(db))?;
        cached.size
    }

    /// Returns a recent number of documents, unless counting them costs more than reading `backlog` changes.
    /// The next call then continues the count.
    pub(super) async fn size(
        &self,
        db: &CouchDatabase,
        backlog: u64,
    ) -> Result<Option<u64>, CouchError> {
        let cached = self.0.lock().open(&ReadableDocuments::of(db));
        let is_recent = cached.counted_at.is_some_and(|at| at.elapsed() < SIZE_LIFETIME);
        // Another call may take long to count a large database.
        if is_recent || (cached.is_large() && cached.is_being_counted()) {
            return Ok(cached.size);
        }
        let goal = Arc::clone(db.latest_view(Scope::Read)?.vector());
        let steps_max = backlog.max(SMALL_DOCUMENTS) / STEP_ENTRIES as u64 + 1;
        let tally = self.count(db, &goal, steps_max).await?;
        Ok(tally.counted.covers(&goal).then(|| tally.size()))
    }

    pub(super) async fn summary(&self, db: &CouchDatabase) -> Result<DatabaseSummary, CouchError> {
        let goal = Arc::clone(db.view().await?.vector());
        let tally = self.count(db, &goal, u64::MAX).await?;
        let update_seq = ClientSequences::new(db).encode(&tally.shown)?;
        Ok(DatabaseSummary { live: tally.live_count(), deleted: tally.deleted_count(), update_seq })
    }

    /// Brings the caller's tally to `goal`, or `steps_max` steps nearer.
    async fn count(
        &self,
        db: &CouchDatabase,
        goal: &Arc<VersionVector>,
        steps_max: u64,
    ) -> Result<OwnedMutexGuard<DocumentTally>, CouchError> {
        let readable = ReadableDocuments::of(db);
        let mut cached = self.0.lock().open(&readable);
        let mut tally = Arc::clone(&cached.tally).lock_owned().await;
        for _ in 0..steps_max {
            if tally.counted.covers(goal) {
                break;
            }
            let size = if tally.counted.is_first() { None } else { Some(tally.size()) };
            let goal = Arc::clone(goal);
            let selection = DocumentSelection::of(db, size);
            let stepped = selection.read(move |slice| {
                tally.step(slice, &goal)?;
                Ok(tally)
            });
            tally = stepped.await?;
            cached.hashes = tally.hashes();
            self.0.lock().store(&readable, cached.clone());
        }
        if tally.counted.covers(goal) {
            cached.hashes = tally.hashes();
            cached.size = Some(tally.size());
            cached.counted_at = Some(Instant::now());
            self.0.lock().store(&readable, cached);
        }
        Ok(tally)
    }
}

impl TallyCache {
    /// Returns the tally of `readable`, which is new if the cache has none.
    fn open(&mut self, readable: &ReadableDocuments) -> CachedTally {
        let cached =
            self.by_prefix.get(readable).map(|(_, cached)| cached.clone()).unwrap_or_default();
        self.store(readable, cached.clone());
        cached
    }

    /// Stores `cached` as the most recently used, and makes room for it.
    fn store(&mut self, readable: &ReadableDocuments, cached: CachedTally) {
        self.remove(readable);
        self.uses += 1;
        let rank = EvictionRank { is_large: cached.is_large(), used: self.uses };
        self.weight += cached.weight(readable);
        self.by_rank.insert(rank, readable.clone());
        self.by_prefix.insert(readable.clone(), (rank, cached));
        while self.weight > TALLIES_IDS_MAX
            && let Some((_, lowest)) = self.by_rank.pop_first()
        {
            self.remove(&lowest);
        }
    }

    fn remove(&mut self, readable: &ReadableDocuments) {
        if let Some((rank, cached)) = self.by_prefix.remove(readable) {
            self.by_rank.remove(&rank);
            self.weight -= cached.weight(readable);
        }
    }
}

impl CachedTally {
    /// Returns its memory in hashes. That of an empty tally has room for one prefix.
    fn weight(&self, readable: &ReadableDocuments) -> usize {
        let further = readable.prefixes.iter().skip(1);
        let bytes: usize = further.map(|prefix| prefix.len() + 2 * size_of::<Arc<str>>()).sum();
        self.hashes + TALLY_WEIGHT + bytes / size_of::<u64>()
    }

    fn is_being_counted(&self) -> bool {
        self.tally.try_lock().is_err()
    }

    fn is_large(&self) -> bool {
        self.hashes as u64 > SMALL_DOCUMENTS
    }
}

impl DocumentTally {
    /// Counts the next documents on the way to `goal`.
    fn step(&mut self, slice: &SelectionSlice<'_>, goal: &VersionVector) -> Result<(), CouchError> {
        let mut step = self.counted.clone().step(slice, goal, usize::MAX)?;
        let mut has_changed = false;
        for head in step.by_ref() {
            if head.is_deleted {
                self.record_deleted(&head.key);
            } else {
                self.record_live(&head.key);
            }
            has_changed = true;
        }
        self.counted.clone_from(step.sequence());
        if has_changed || !self.shown.is_near(step.sequence()) {
            self.shown.clone_from(step.sequence());
        }
        Ok(())
    }

    fn record_live(&mut self, id: impl Hash) {
        let Some(hash) = self.sampled_hash(id) else { return };
        self.deleted.remove(&hash);
        self.live.insert(hash);
        self.halve_sample_if_full();
    }

    fn record_deleted(&mut self, id: impl Hash) {
        let Some(hash) = self.sampled_hash(id) else { return };
        self.live.remove(&hash);
        self.deleted.insert(hash);
        self.halve_sample_if_full();
    }

    /// Returns the hash of `id`, if the sample includes it.
    fn sampled_hash(&self, id: impl Hash) -> Option<u64> {
        // The hasher has fixed keys, so that all regions take the same sample.
        let mut hasher = DefaultHasher::new();
        id.hash(&mut hasher);
        let hash = hasher.finish();
        (hash.trailing_zeros() >= self.sample_bits).then_some(hash)
    }

    fn halve_sample_if_full(&mut self) {
        if self.hashes() > TALLY_IDS_MAX {
            self.sample_bits += 1;
            for hashes in [&mut self.live, &mut self.deleted] {
                hashes.retain(|hash| hash.trailing_zeros() >= self.sample_bits);
            }
        }
    }

    fn hashes(&self) -> usize {
        self.live.len() + self.deleted.len()
    }

    fn live_count(&self) -> u64 {
        (self.live.len() as u64) << self.sample_bits
    }

    fn deleted_count(&self) -> u64 {
        (self.deleted.len() as u64) << self.sample_bits
    }

    fn size(&self) -> u64 {
        self.live_count() + self.deleted_count()
    }
}

#[cfg(test)]
mod tests {
    use tombolo_causality::Dot;
    use tombolo_replication::TableId;

    use super::*;

    #[test]
    fn a_tally_is_exact_up_to_its_limit_and_then_estimates() {
        let mut tally = DocumentTally::default();
        (0..3).for_each(|id| tally.record_deleted(id));
        (3..500_000).for_each(|id| tally.record_live(id));
        tally.record_live(0);
        assert_eq!(tally.live_count(), 499_998);
        assert_eq!(tally.deleted_count(), 2);

        (500_000..600_000).for_each(|id| tally.record_live(id));
        assert!(tally.hashes() < TALLY_IDS_MAX);
        assert!(tally.live_count().abs_diff(600_000) < 6_000);
    }

    fn store(cache: &mut TallyCache, prefix: &str, hashes: usize) {
        let table = TableId(Dot::new("a:0000000000000001:0".parse().unwrap(), 1));
        cache.store(
            &ReadableDocuments { table, prefixes: [prefix].into_iter().collect() },
            CachedTally { hashes, ..CachedTally::default() },
        );
    }

    #[test]
    fn the_least_recently_used_tally_gives_way() {
        let mut cache = TallyCache::default();
        for prefix in ["b", "a", "b", "c"] {
            store(&mut cache, prefix, 400_000);
        }
        assert!(
            cache.by_prefix.keys().flat_map(|readable| readable.prefixes.iter()).eq(["b", "c"])
        );
    }

    #[test]
    fn many_small_tallies_displace_no_large_one() {
        let mut cache = TallyCache::default();
        store(&mut cache, "", 499_750);
        for user in 0..100_000 {
            store(&mut cache, &format!("{user}:"), 250);
        }
        assert!(cache.by_prefix.keys().next().unwrap().prefixes.is_all());
        assert_eq!(cache.by_prefix.len(), 1_001);
        assert_eq!(cache.by_rank.len(), 1_001);
        assert_eq!(cache.weight, TALLIES_IDS_MAX);
    }
}
