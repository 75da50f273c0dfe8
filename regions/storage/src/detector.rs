//! The detector turns the applier's signs into [anomalies](tombolo_replication::anomaly), beside the leader.
//!
//! A sign lies in the layer of its change. The detector must run before that layer is materialized, so that a replay
//! after a crash leaves the sign again. The anomalies themselves are in a file.

use core::time::Duration;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use arc_swap::ArcSwap;
use tombolo_causality::Dot;
use tombolo_protocol::decode_change;
use tombolo_replication::Change;
use tombolo_replication::anomaly::{
    Anomaly, AnomalyKind, AnomalyLog, AnomalySign, Candidate, Suspect,
};
use tombolo_replication::idempotency::{
    BatchPlace, IdempotencyKeyHash, LedgerLimits, LedgerRecord,
};

use crate::disk::Disk;
use crate::journal::JournalReader;
use crate::log::{LogRead, LogReader, malformed};
use crate::metadata::anomalies;
use crate::{StorageError, Store, View};

/// The signs whose keys are looked up together.
const SIGNS_PER_LOOKUP: usize = 256;

/// A search for an author's earlier tally reads this many of its changes, or this many bytes.
const SEARCHED_CHANGES: u64 = 1_024;
const SEARCHED_BYTES: usize = 4 << 20;

/// The searches of one run. Each may read a whole segment of the journal.
const SEARCHES_PER_RUN: usize = 32;

/// The finder and keeper of a region's anomalies. It blocks, so it must not run on a serving thread.
#[derive(Debug)]
pub struct Detector {
    views: Arc<ArcSwap<View>>,
    journal: JournalReader,
    disk: Arc<dyn Disk>,
    limits: LedgerLimits,
    /// The signs that a failed run has left.
    signs: Vec<AnomalySign>,
    log: Arc<ArcSwap<AnomalyLog>>,
    /// The log as the file has it.
    saved: Arc<AnomalyLog>,
}

impl Detector {
    /// Reads the anomalies from the small files on `disk`. The ledger of `store` keeps a key for `key_life`.
    pub fn open(
        store: &Store,
        disk: Arc<dyn Disk>,
        key_life: Duration,
    ) -> Result<Self, StorageError> {
        let saved = Arc::new(anomalies::read(&*disk)?);
        let ttl_ms = u64::try_from(key_life.as_millis()).unwrap_or(u64::MAX);
        Ok(Self {
            views: store.overlay.views(),
            journal: store.reader.clone(),
            disk,
            limits: LedgerLimits { ttl_ms, ..LedgerLimits::default() },
            signs: Vec::new(),
            log: Arc::new(ArcSwap::new(Arc::clone(&saved))),
            saved,
        })
    }

    /// Returns the cell in which the anomalies are published.
    pub fn log(&self) -> Arc<ArcSwap<AnomalyLog>> {
        Arc::clone(&self.log)
    }

    /// Checks the signs of all durable changes. The anomalies are durable at return. After an error, the next run
    /// does the rest.
    pub fn run(&mut self, now_ms: u64) -> Result<(), StorageError> {
        let view = self.views.load_full();
        for layer in view.layers.iter().rev() {
            layer.signs().take_into(view.commit, &mut self.signs);
        }
        let candidates = self.candidates(&view)?;
        let doubles = self.read_attempts(candidates)?.into_iter().filter_map(Candidate::conclude);
        let doubles = doubles.map(|(item, double)| (item, AnomalyKind::Double(double)));
        let expiries = core::mem::take(&mut self.signs).into_iter().filter_map(|sign| match sign {
            AnomalySign::EarlyExpiry(item, expiry) => {
                Some((item, AnomalyKind::EarlyExpiry(expiry)))
            }
            AnomalySign::Suspect(_) => None,
        });

        let mut log = AnomalyLog::clone(&self.log.load());
        for (item, kind) in expiries.chain(doubles) {
            log.add(Anomaly { item, found_at_ms: now_ms, kind });
        }
        log.prune(view.catalog());
        drop(view);
        let log = Arc::new(log);
        self.log.store(Arc::clone(&log));
        if log != self.saved {
            anomalies::write(&*self.disk, &log)?;
            self.saved = log;
        }
        Ok(())
    }

    /// Looks up the keys of the suspects. It returns no more candidates than the log can keep.
    fn candidates(&self, view: &View) -> Result<Vec<Candidate>, StorageError> {
        let mut candidates = VecDeque::new();
        for signs in self.signs.chunks(SIGNS_PER_LOOKUP) {
            let suspects = signs.iter().filter_map(|sign| match sign {
                AnomalySign::Suspect(suspect) => Some(suspect),
                AnomalySign::EarlyExpiry(..) => None,
            });
            let records = records_of(view, suspects.clone())?;
            for suspect in suspects {
                let Some(records) = records.get(&suspect.request.key) else { continue };
                candidates.extend(Candidate::new(suspect, records, self.limits, view.catalog()));
                if candidates.len() > AnomalyLog::ANOMALIES_MAX {
                    candidates.pop_front();
                }
            }
        }
        Ok(candidates.into())
    }

    /// Shows each candidate the changes of its attempts. It reads each stream once, in order.
    fn read_attempts(
        &self,
        mut candidates: Vec<Candidate>,
    ) -> Result<Vec<Candidate>, StorageError> {
        let mut wanted = BTreeMap::<Dot, Vec<usize>>::new();
        for (at, candidate) in candidates.iter().enumerate() {
            for dot in candidate.dots() {
                wanted.entry(dot).or_default().push(at);
            }
        }
        // An unreadable change costs its amount, and must not hold up the later signs.
        let mut reader = self.journal.log_for_peers();
        for (dot, readers) in wanted {
            let Some(change) = changes_through(&mut reader, dot, 1)?.pop() else { continue };
            for at in readers {
                candidates[at].read(&change);
            }
        }
        let lacking = candidates.iter_mut().filter_map(|it| Some((it.lacks_amount()?, it)));
        for (dot, candidate) in lacking.take(SEARCHES_PER_RUN) {
            candidate.read_stream(&changes_through(&mut reader, dot, SEARCHED_CHANGES)?);
        }
        Ok(candidates)
    }
}

/// Returns the records of the suspects' requests. Each record of a batch tells where the next one begins.
fn records_of<'a>(
    view: &View,
    suspects: impl Iterator<Item = &'a Suspect> + Clone,
) -> Result<BTreeMap<IdempotencyKeyHash, Vec<Arc<LedgerRecord>>>, StorageError> {
    let single = suspects.clone().filter(|suspect| !suspect.is_batch);
    let mut records = view.executions(single.map(|suspect| suspect.request.key).collect())?;
    let batches = suspects.filter(|suspect| suspect.is_batch);
    let mut wanted: Vec<_> =
        batches.map(|suspect| BatchPlace { batch: suspect.request.key, start: 0 }).collect();
    let mut asked = BTreeSet::new();
    while !wanted.is_empty() {
        let keys = wanted.drain(..).map(BatchPlace::key).filter(|key| asked.insert(*key));
        for record in view.executions(keys.collect())?.into_values().flatten() {
            let Some(place) = record.record.place else { continue };
            wanted.push(BatchPlace { start: record.record.entries().end, ..place });
            records.entry(place.batch).or_default().push(record);
        }
    }
    Ok(records)
}

/// Reads up to `count` changes of a stream that end with `last`. It returns none if the journal lacks the first.
fn changes_through(
    reader: &mut LogReader,
    last: Dot,
    count: u64,
) -> Result<Vec<Change>, StorageError> {
    let after = last.seq.saturating_sub(count);
    let LogRead::Changes(run) = reader.read(last.replica, after, last.seq, SEARCHED_BYTES)? else {
        return Ok(Vec::new());
    };
    run.changes.iter().map(|bytes| decode_change(bytes).map_err(malformed)).collect()
}
