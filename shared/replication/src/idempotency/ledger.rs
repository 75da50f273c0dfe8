//! The ledger holds a region's idempotency records.
//!
//! A record's lifetime starts when it arrives here, regardless of its stamp. A full ledger evicts records
//! that have expired by their stamps. Records created here since startup expire by elapsed time instead,
//! because the local clock may have been wrong. If eviction frees too little, new keys are refused: no record
//! is dropped early.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tombolo_causality::{Dot, HybridTimestamp, VersionVector};

use super::{GivenRecord, KeptRecord, NamedRequest, RequestName, Told};
use crate::Change;
use crate::catch_up::RequestPlace;

/// The bounds of a ledger.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LedgerLimits {
    /// The lifetime of a record.
    pub ttl_ms: u64,
    /// The maximum total size of the records.
    pub bytes_max: usize,
}

impl Default for LedgerLimits {
    fn default() -> Self {
        Self { ttl_ms: 86_400_000, bytes_max: 256 << 20 }
    }
}

/// The result of looking a request up.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Known {
    /// The request is new and may be executed.
    No,
    /// The request was already executed, with this response.
    Done(Arc<KeptRecord>),
    /// A different request used the same key.
    Reused,
    /// The request is new, but the ledger is full.
    Full {
        /// The time until the oldest record expires.
        room_in_ms: u64,
    },
}

/// A bounded store of idempotency records.
#[derive(Clone, Debug)]
pub struct Ledger {
    limits: LedgerLimits,
    by_name: BTreeMap<RequestName, Held>,
    /// The records that came from peers or from storage.
    by_stamp: BTreeSet<(HybridTimestamp, RequestName)>,
    /// The records created here since startup, by `passed_ms` at their creation.
    by_age: BTreeSet<(u64, RequestName)>,
    by_change: BTreeMap<Dot, RequestName>,
    bytes: usize,
    /// The latest confirmed time, in ms since 1970, or 0 before the first update.
    now_ms: u64,
    /// The time since startup, in ms, excluding clock steps.
    passed_ms: u64,
    /// The removed records that the caller has not collected yet.
    gone: Vec<RequestPlace>,
}

#[derive(Clone, Debug)]
struct Held {
    kept: Arc<KeptRecord>,
    /// The value of `passed_ms` at creation, if this region created the record since startup.
    given_ms: Option<u64>,
}

/// An advance beyond `ttl_ms` divided by this counts as a clock step. Time updates come at least twice as
/// often.
const STEP_PART: u64 = 8;

/// The overhead of a record: its entries in three trees, its keys and a vector.
const RECORD_BYTES: usize = 320;

/// The size of a table definition, including its name.
const TABLE_BYTES: usize = 256;

/// The overhead of one sibling.
const SIBLING_BYTES: usize = 128;

impl Ledger {
    /// Creates an empty ledger.
    pub fn new(limits: LedgerLimits) -> Self {
        Self {
            limits,
            by_name: BTreeMap::new(),
            by_stamp: BTreeSet::new(),
            by_age: BTreeSet::new(),
            by_change: BTreeMap::new(),
            bytes: 0,
            now_ms: 0,
            passed_ms: 0,
            gone: Vec::new(),
        }
    }

    /// Looks `request` up, after evicting expired records if the ledger is full.
    pub fn look_up(&mut self, request: &NamedRequest) -> Known {
        self.make_room();
        match self.by_name.get(&request.name) {
            Some(Held { kept, .. }) if kept.record.request.hash == request.hash => {
                Known::Done(Arc::clone(kept))
            }
            Some(_) => Known::Reused,
            None if self.bytes + RECORD_BYTES > self.limits.bytes_max => {
                Known::Full { room_in_ms: self.room_in_ms() }
            }
            None => Known::No,
        }
    }

    /// Adds the record, if any, of a change that was just decided here.
    pub fn give(&mut self, change: &Change) {
        self.add(change, Some(self.passed_ms));
    }

    /// Adds the record, if any, of a remote or replayed change. The size limit does not apply, because the
    /// request has already been executed.
    pub fn take_in(&mut self, change: &Change) {
        self.add(change, None);
    }

    fn add(&mut self, change: &Change, given_ms: Option<u64>) {
        if let Some(record) = &change.idempotency {
            let (dot, stamp) = (change.dot, change.stamp.time());
            let before = self.by_name.get(&record.request.name);
            if before.is_some_and(|before| change.deps.contains(&before.kept.dot)) {
                // The author had seen the earlier record. It must have expired there, or the author would
                // have replayed it.
                self.remove(record.request.name);
            }
            let kept = Arc::new(KeptRecord { record: record.clone(), dot, stamp });
            self.hold(Held { kept, given_ms });
        }
    }

    /// Adds an existing record.
    ///
    /// Of two records for one key the earlier wins, because the client got that response first. The later
    /// wins if the earlier had expired by then, in either order of arrival. This always holds within one
    /// replica; between replicas the stamps decide.
    pub fn keep(&mut self, kept: KeptRecord) {
        self.hold(Held { kept: Arc::new(kept), given_ms: None });
    }

    fn hold(&mut self, held: Held) {
        let kept = &held.kept;
        let name = kept.record.request.name;
        if let Some(Held { kept: before, .. }) = self.by_name.get(&name) {
            let is_earlier = (kept.stamp, kept.dot) < (before.stamp, before.dot);
            let stands = if kept.dot.replica == before.dot.replica {
                kept.dot.seq > before.dot.seq
            } else if is_earlier {
                !self.is_over(before.stamp, kept.stamp)
            } else {
                self.is_over(kept.stamp, before.stamp)
            };
            if !stands {
                if kept.dot != before.dot {
                    self.gone.push(RequestPlace::of(kept));
                }
                return;
            }
            self.remove(name);
        }
        self.bytes += bytes_of(kept);
        match held.given_ms {
            Some(given_ms) => self.by_age.insert((given_ms, name)),
            None => self.by_stamp.insert((kept.stamp, name)),
        };
        self.by_change.insert(kept.dot, name);
        self.by_name.insert(name, held);
        self.make_room();
    }

    /// Removes the records of the changes in `over`, which have been here for a full lifetime. `now_ms` is
    /// the confirmed time.
    pub fn forget(&mut self, now_ms: u64, over: &VersionVector) {
        let step_ms = now_ms.saturating_sub(self.now_ms);
        if step_ms <= self.limits.ttl_ms / STEP_PART {
            self.passed_ms += step_ms;
        }
        self.now_ms = now_ms;
        for (replica, seq) in over.iter() {
            let changes = self.by_change.range(Dot::new(replica, 0)..=Dot::new(replica, seq));
            let names: Vec<_> = changes.map(|(_, name)| *name).collect();
            for name in names {
                self.remove(name);
            }
        }
    }

    /// Drains the positions of removed records, for deletion from storage. Records with equal key and stamp
    /// share a position, which is omitted while the winner uses it.
    pub fn take_gone(&mut self) -> Vec<RequestPlace> {
        let mut gone = core::mem::take(&mut self.gone);
        let stands = |place: &RequestPlace| {
            self.by_name.get(&place.name).is_some_and(|held| held.kept.stamp == place.stamp)
        };
        gone.retain(|place| !stands(place));
        gone
    }

    /// Evicts expired records while the ledger is full. A region that was offline for days thus need not keep
    /// the whole backlog for another lifetime.
    fn make_room(&mut self) {
        while self.bytes + RECORD_BYTES > self.limits.bytes_max {
            let Some((age_ms, name)) = self.oldest() else { return };
            if age_ms <= self.limits.ttl_ms {
                return;
            }
            self.remove(name);
        }
    }

    /// Returns the age in ms and the key of the record that expires first.
    fn oldest(&self) -> Option<(u64, RequestName)> {
        let of_others = self.by_stamp.first();
        let of_others =
            of_others.map(|(stamp, name)| (self.now_ms.saturating_sub(stamp.millis()), *name));
        let given = self.by_age.first().map(|(given_ms, name)| (self.passed_ms - given_ms, *name));
        of_others.max(given)
    }

    /// Returns the approximate memory use.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    fn remove(&mut self, name: RequestName) {
        if let Some(Held { kept, given_ms }) = self.by_name.remove(&name) {
            match given_ms {
                Some(given_ms) => self.by_age.remove(&(given_ms, name)),
                None => self.by_stamp.remove(&(kept.stamp, name)),
            };
            self.by_change.remove(&kept.dot);
            self.bytes -= bytes_of(&kept);
            self.gone.push(RequestPlace::of(&kept));
        }
    }

    fn is_over(&self, now: HybridTimestamp, stamp: HybridTimestamp) -> bool {
        now.millis().saturating_sub(stamp.millis()) > self.limits.ttl_ms
    }

    fn room_in_ms(&self) -> u64 {
        let age_ms = self.oldest().map_or(0, |(age_ms, _)| age_ms);
        self.limits.ttl_ms.saturating_sub(age_ms).saturating_add(1)
    }
}

fn bytes_of(kept: &KeptRecord) -> usize {
    let answer = &kept.record.answer;
    let told = match &answer.told {
        Told::Shown(shown) | Told::Contested { shown: Some(shown), .. } => shown.as_str().len(),
        Told::Nothing | Told::Clamped(_) | Told::Contested { shown: None, .. } => 0,
        Told::Siblings(register) => {
            let values = register.live.iter().filter_map(|write| write.value.value.as_ref());
            values.map(|value| SIBLING_BYTES + value.as_str().len()).sum()
        }
        Told::Settled(given) => given.bytes(),
        Told::Table(_) => TABLE_BYTES,
    };
    RECORD_BYTES + 48 * answer.context.len() + told
}

impl GivenRecord {
    fn bytes(&self) -> usize {
        let Self { item, record } = self;
        let values = [&record.lost, &record.kept]
            .map(|write| write.value.as_ref().map_or(0, |value| value.as_str().len()));
        RECORD_BYTES + item.key.as_str().len() + 2 * record.path.len() + values[0] + values[1]
    }
}

#[cfg(test)]
mod tests {
    use tombolo_causality::{Dot, Incarnation, RegionId, ReplicaId};

    use super::*;
    use crate::idempotency::{GivenAnswer, IdempotencyRecord, RequestHash};

    const LIMITS: LedgerLimits = LedgerLimits { ttl_ms: 100, bytes_max: 1_000 };

    fn request(name: u8, hash: u8) -> NamedRequest {
        NamedRequest { name: RequestName([name; 16]), hash: RequestHash([hash; 16]) }
    }

    fn kept(name: u8, hash: u8, seq: u64, at_ms: u64) -> KeptRecord {
        let replica = ReplicaId::new(RegionId::new("a").unwrap(), Incarnation(1));
        let record =
            IdempotencyRecord { request: request(name, hash), answer: GivenAnswer::default() };
        let stamp = HybridTimestamp::new(at_ms, 0);
        KeptRecord { record, dot: Dot::new(replica, seq), stamp }
    }

    /// Returns a vector of the replica's changes up to `seq`.
    fn up_to(seq: u64) -> VersionVector {
        [(kept(1, 1, 1, 0).dot.replica, seq)].into_iter().collect()
    }

    #[test]
    fn a_repetition_is_known_and_another_request_under_its_name_is_told_apart() {
        let mut ledger = Ledger::new(LIMITS);
        assert_eq!(ledger.look_up(&request(1, 1)), Known::No);
        ledger.keep(kept(1, 1, 7, 10));
        assert_eq!(ledger.look_up(&request(1, 1)), Known::Done(kept(1, 1, 7, 10).into()));
        assert_eq!(ledger.look_up(&request(1, 2)), Known::Reused);
        assert_eq!(ledger.look_up(&request(2, 1)), Known::No);
    }

    #[test]
    fn a_record_goes_when_its_change_has_been_here_for_long_enough() {
        let mut ledger = Ledger::new(LIMITS);
        for seq in 1..=3 {
            ledger.keep(kept(u8::try_from(seq).unwrap(), 1, seq, 10));
        }
        ledger.forget(500, &up_to(2));
        assert_eq!(ledger.look_up(&request(1, 1)), Known::No);
        assert!(matches!(ledger.look_up(&request(3, 1)), Known::Done(_)));
        let gone = ledger.take_gone();
        assert_eq!(gone, [1, 2].map(|n| RequestPlace::of(&kept(n, 1, n.into(), 10))));
        ledger.forget(500, &up_to(3));
        assert_eq!((ledger.bytes(), ledger.take_gone().len()), (0, 1));
    }

    #[test]
    fn no_stamp_makes_a_record_go_while_there_is_room() {
        let mut ledger = Ledger::new(LIMITS);
        ledger.forget(1_000_000, &VersionVector::new());
        // One author's clock was behind, and the other's was ahead.
        ledger.keep(kept(1, 1, 1, 10));
        ledger.keep(kept(2, 1, 2, 9_000_000));
        for name in [1, 2] {
            assert!(matches!(ledger.look_up(&request(name, 1)), Known::Done(_)), "{name}");
        }
    }

    #[test]
    fn past_its_size_new_names_are_refused_and_old_ones_answered() {
        let mut ledger = Ledger::new(LIMITS);
        ledger.forget(1, &VersionVector::new());
        for name in 1..=3 {
            assert_eq!(ledger.look_up(&request(name, 1)), Known::No, "{name}");
            ledger.keep(kept(name, 1, name.into(), 0));
        }
        assert_eq!(ledger.look_up(&request(4, 1)), Known::Full { room_in_ms: 100 });
        assert!(matches!(ledger.look_up(&request(1, 1)), Known::Done(_)));
    }

    #[test]
    fn a_full_ledger_lets_go_of_what_is_over_by_its_stamps() {
        let mut ledger = Ledger::new(LIMITS);
        for name in 1..=3 {
            ledger.keep(kept(name, 1, name.into(), 0));
        }
        ledger.forget(100, &VersionVector::new());
        assert_eq!(ledger.look_up(&request(4, 1)), Known::Full { room_in_ms: 1 });
        ledger.forget(101, &VersionVector::new());
        assert_eq!(ledger.look_up(&request(4, 1)), Known::No);
        assert!(matches!(ledger.look_up(&request(3, 1)), Known::Done(_)));
    }

    #[test]
    fn of_two_records_of_one_name_every_region_keeps_the_earlier() {
        let (early, late) = (kept(1, 1, 1, 10), of_b(kept(1, 1, 2, 20)));
        assert_eq!(standing([&early, &late]), [early.clone(), early]);
    }

    #[test]
    fn unless_that_was_over_when_the_later_was_given() {
        let (over, late) = (kept(1, 1, 1, 10), of_b(kept(1, 1, 2, 111)));
        assert_eq!(standing([&over, &late]), [late.clone(), late]);
        // A replica reuses a key only after its record expired, regardless of the stamps.
        let (over, late) = (kept(1, 1, 1, 900), kept(1, 1, 2, 901));
        assert_eq!(standing([&over, &late]), [late.clone(), late]);
    }

    /// The loser may share the winner's position. Deleting it would lose the winner at the next restart.
    #[test]
    fn what_has_lost_goes_from_what_is_stored_and_what_stands_does_not() {
        let mut ledger = Ledger::new(LIMITS);
        let (stands, lost) = (kept(1, 1, 1, 10), of_b(kept(1, 1, 1, 10)));
        ledger.keep(lost.clone());
        ledger.keep(stands.clone());
        ledger.keep(lost);
        assert_eq!(ledger.take_gone(), []);
        let later = of_b(kept(1, 1, 2, 20));
        ledger.keep(later.clone());
        assert_eq!(ledger.take_gone(), [RequestPlace::of(&later)]);
        assert_eq!(ledger.look_up(&request(1, 1)), Known::Done(stands.into()));
    }

    fn of_b(kept: KeptRecord) -> KeptRecord {
        let replica = ReplicaId::new(RegionId::new("b").unwrap(), Incarnation(1));
        KeptRecord { dot: Dot::new(replica, kept.dot.seq), ..kept }
    }

    /// Returns the winner of two records for one key, for both orders of arrival.
    fn standing([one, other]: [&KeptRecord; 2]) -> [KeptRecord; 2] {
        [[one, other], [other, one]].map(|order| {
            let mut ledger = Ledger::new(LIMITS);
            for record in order {
                ledger.keep(record.clone());
            }
            let Known::Done(kept) = ledger.look_up(&one.record.request) else {
                panic!("neither was kept")
            };
            Arc::unwrap_or_clone(kept)
        })
    }
}
