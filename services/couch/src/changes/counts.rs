//! A tally counts the documents of one table and key prefix. PouchDB asks for the count after each batch.
//!
//! It follows the feed like a client, and keeps a hash of each id. So only its first count reads the whole table.

use std::collections::{BTreeMap, HashSet};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use tombolo_replication::TableId;

use crate::database::Database;
use crate::error::CouchError;
use crate::selection::Selection;
use crate::sequence::{Codec, Sequence};

/// The most hashes of one tally. Beyond it the tally keeps a sample, and estimates.
const TALLY_IDS_MAX: usize = 500_000;
/// The most hashes of all tallies. The least recently used tally gives way.
const TALLIES_IDS_MAX: usize = 1_000_000;
/// The memory of an empty tally, in hashes.
const TALLY_WEIGHT: usize = 250;

/// A database's figures for one caller.
#[derive(Debug)]
pub(crate) struct Summary {
    pub(crate) live: u64,
    pub(crate) deleted: u64,
    pub(crate) update_seq: String,
}

#[derive(Debug, Default)]
pub(super) struct Counts(Mutex<BTreeMap<Subject, Slot>>);

/// A table and a key prefix.
type Subject = (TableId, String);

#[derive(Debug, Default)]
struct Slot {
    tally: Arc<tokio::sync::Mutex<Tally>>,
    /// The last complete count, deleted documents included.
    size: Option<u64>,
    hashes: usize,
    used_at: Option<Instant>,
}

#[derive(Debug, Default)]
struct Tally {
    counted: Sequence,
    /// The `update_seq`. It stays behind while only a few checkpoints or other tables change.
    shown: Sequence,
    live: HashSet<u64>,
    deleted: HashSet<u64>,
    /// The sample has the hashes that end in this many zero bits.
    sample_bits: u32,
}

impl Counts {
    /// Returns the number of documents at the last count.
    pub(super) fn size(&self, db: &Database) -> Option<u64> {
        self.slots().get(&subject(db))?.size
    }

    pub(super) async fn summary(&self, db: &Database) -> Result<Summary, CouchError> {
        let goal = Arc::clone(db.view().await?.vector());
        let tally = self.update(subject(db), |slot| Arc::clone(&slot.tally));
        let mut tally = tally.lock_owned().await;
        let selection = Selection::of(db, self.size(db));
        while !tally.counted.covers(&goal) {
            let goal = Arc::clone(&goal);
            let read = selection.read(move |slice| {
                let mut step = tally.counted.clone().step(slice, &goal, usize::MAX)?;
                let mut has_changed = false;
                for entry in step.by_ref() {
                    tally.record(&entry.key, entry.is_deleted);
                    has_changed = true;
                }
                tally.counted.clone_from(step.sequence());
                if has_changed || !tally.shown.is_near(step.sequence()) {
                    tally.shown.clone_from(step.sequence());
                }
                Ok(tally)
            });
            tally = read.await?;
            self.update(subject(db), |slot| slot.hashes = tally.hashes());
        }
        let [live, deleted] = tally.counts();
        self.update(subject(db), |slot| slot.size = Some(live + deleted));
        let update_seq = Codec::new(db.table_id(), db.key_prefix()).encode(&tally.shown)?;
        Ok(Summary { live, deleted, update_seq })
    }

    /// Changes a slot, and makes room if it has grown.
    fn update<T>(&self, subject: Subject, change: impl FnOnce(&mut Slot) -> T) -> T {
        let mut slots = self.slots();
        let slot = slots.entry(subject).or_default();
        let (before, result) = (slot.hashes, change(slot));
        let has_grown = slot.used_at.replace(Instant::now()).is_none() || slot.hashes > before;
        while has_grown
            && slots.values().map(|slot| slot.hashes + TALLY_WEIGHT).sum::<usize>()
                > TALLIES_IDS_MAX
            && let Some((oldest, _)) = slots.iter().min_by_key(|(_, slot)| slot.used_at)
        {
            let oldest = oldest.clone();
            slots.remove(&oldest);
        }
        result
    }

    /// Ignores lock poisoning: every slot is valid by itself.
    fn slots(&self) -> MutexGuard<'_, BTreeMap<Subject, Slot>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn subject(db: &Database) -> Subject {
    (db.table_id(), db.key_prefix().to_owned())
}

impl Tally {
    fn record(&mut self, id: impl Hash, is_deleted: bool) {
        // The hasher has fixed keys, so that all regions take the same sample.
        let mut hasher = DefaultHasher::new();
        id.hash(&mut hasher);
        let hash = hasher.finish();
        if hash.trailing_zeros() < self.sample_bits {
            return;
        }
        let (from, to) = if is_deleted {
            (&mut self.live, &mut self.deleted)
        } else {
            (&mut self.deleted, &mut self.live)
        };
        from.remove(&hash);
        to.insert(hash);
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

    /// Returns the numbers of live and of deleted documents.
    fn counts(&self) -> [u64; 2] {
        [&self.live, &self.deleted].map(|hashes| (hashes.len() as u64) << self.sample_bits)
    }
}

#[cfg(test)]
mod tests {
    use tombolo_causality::Dot;

    use super::*;

    #[test]
    fn a_tally_is_exact_up_to_its_limit_and_then_estimates() {
        let mut tally = Tally::default();
        (0..500_000).for_each(|id| tally.record(id, id < 3));
        tally.record(0, false);
        assert_eq!(tally.counts(), [499_998, 2]);
        (500_000..600_000).for_each(|id| tally.record(id, false));
        assert!(tally.hashes() < TALLY_IDS_MAX && tally.counts()[0].abs_diff(600_000) < 6_000);
    }

    #[test]
    fn the_least_recently_used_tally_gives_way() {
        let (counts, table) =
            (Counts::default(), TableId(Dot::new("a:0000000000000001:0".parse().unwrap(), 1)));
        for prefix in ["b", "a", "b", "c"] {
            counts.update((table, prefix.into()), |slot| slot.hashes = 400_000);
        }
        assert!(counts.slots().keys().map(|(_, prefix)| prefix).eq(["b", "c"]));
    }
}
