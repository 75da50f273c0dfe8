//! These tests check which writes leave a sign, and which anomalies follow from the signs.

use std::collections::BTreeMap;

use tombolo_datatypes::{Addition, Element};

use super::*;
use crate::anomaly::{
    Anomaly, AnomalyKind, AnomalyLog, AnomalySign, AppliedAttempt, Candidate, Double, EarlyExpiry,
};
use crate::idempotency::{LedgerLimits, LedgerRecord};
use crate::request::Ttl;

/// A leader with the state of one item, the changes that it has applied, and its signs of them.
struct Site {
    leader: Leader,
    item: ItemKey,
    state: Option<Arc<ItemState>>,
    journal: Vec<Change>,
    signs: Vec<AnomalySign>,
}

fn sites(data_type: DataType) -> [Site; 3] {
    let mut a = leader("a");
    let defined = define(&mut a, "t", data_type);
    let item = ItemKey { table: TableId(defined.dot), key: Key::new("k").unwrap() };
    [a, leader("b"), leader("c")].map(|mut leader| {
        leader.apply(&defined, no_state).unwrap();
        let journal = vec![defined.clone()];
        Site { leader, item: item.clone(), state: None, journal, signs: Vec::new() }
    })
}

fn request(key: u8) -> IdempotentRequest {
    IdempotentRequest { key: IdempotencyKeyHash([key; 16]), hash: RequestHash([0; 16]) }
}

impl Site {
    fn decide(&mut self, clock_ms: u64, command: WriteCommand) {
        let command = WriteCommand { clock_ms, ..command };
        let mut states = [self.state.clone()];
        let mut decided = Vec::new();
        self.leader.delete_expired(clock_ms, &command, &mut states, &mut decided).unwrap();
        decided.push(self.leader.decide(clock_ms, command, &[states[0].as_deref()]).unwrap());
        for Decided { change, items } in decided {
            self.state = Some(Arc::clone(&items[0].state));
            self.journal.push(change);
        }
    }

    fn increment(&mut self, clock_ms: u64, by: i64, key: u8) {
        let entry = ItemCommand::new(self.item.clone(), Operation::Increment(by));
        self.decide(clock_ms, WriteCommand { request: Some(request(key).into()), ..entry.into() });
    }

    fn write(&mut self, clock_ms: u64, operation: Operation, ttl_ms: u64) {
        let entry = ItemCommand::new(self.item.clone(), operation);
        self.decide(clock_ms, ItemCommand { ttl: Ttl::After(ttl_ms), ..entry }.into());
    }

    fn receive(&mut self, from: &Self) {
        for change in &from.journal {
            let state = self.state.clone();
            let applied =
                self.leader.apply(change, |_| Ok::<_, Infallible>(state.clone())).unwrap();
            self.journal.extend(applied.is_new.then(|| change.clone()));
            self.signs.extend(applied.signs);
            self.state = applied.states.into_iter().map(|it| Arc::new(it.1)).next().or(state);
        }
    }

    /// Does the work of the task beside the leader.
    fn detect(&self, log: &mut AnomalyLog, found_at_ms: u64) {
        let records: Vec<_> =
            self.journal.iter().filter_map(LedgerRecord::of).map(Arc::new).collect();
        let catalog = self.leader.catalog();
        for sign in &self.signs {
            let AnomalySign::Suspect(suspect) = sign else { continue };
            let candidate = Candidate::new(suspect, &records, LedgerLimits::default(), catalog);
            let Some(mut candidate) = candidate else { continue };
            for change in &self.journal {
                candidate.read(change);
            }
            if let Some(dot) = candidate.lacks_amount() {
                let is_earlier = |it: &Change| it.dot.replica == dot.replica && it.dot <= dot;
                let mut stream = self.journal.clone();
                stream.retain(is_earlier);
                candidate.read_stream(&stream);
            }
            if let Some((item, double)) = candidate.conclude() {
                log.add(Anomaly { item, found_at_ms, kind: AnomalyKind::Double(double) });
            }
        }
    }

    /// Returns the amount of each double.
    fn doubles(&self) -> Vec<i128> {
        let mut log = AnomalyLog::default();
        self.detect(&mut log, 0);
        log.anomalies().map(|anomaly| anomaly.double().unwrap().amounts()[""]).collect()
    }

    fn early_expiries(&self) -> usize {
        self.signs.iter().filter(|sign| matches!(sign, AnomalySign::EarlyExpiry(..))).count()
    }
}

#[test]
fn three_attempts_are_one_double_with_the_same_amount_in_each_region() {
    let [mut a, mut b, mut c] = sites(DataType::Counter);
    a.increment(2_000, 100, 1);
    b.increment(2_000, 30, 2);
    for site in [&mut a, &mut b, &mut c] {
        site.increment(3_000, -5, 3);
    }
    a.receive(&b);
    assert_eq!(a.doubles(), [-5]);
    a.receive(&c);
    b.receive(&a);
    c.receive(&a);
    assert_eq!([a.doubles(), b.doubles(), c.doubles()], [[-10]; 3]);
}

#[test]
fn a_write_that_has_seen_its_item_needs_no_sign() {
    let [mut a, mut b, _] = sites(DataType::Counter);
    a.increment(2_000, 5, 1);
    b.receive(&a);
    b.increment(2_001, 5, 2);
    a.receive(&b);
    assert_eq!((a.signs, b.signs), (vec![], vec![]));
}

#[test]
fn a_key_that_is_used_again_after_its_life_is_no_double() {
    let [mut a, mut b, _] = sites(DataType::Counter);
    a.increment(2_000, 5, 1);
    b.increment(3_000 + LedgerLimits::default().ttl_ms, 5, 1);
    a.receive(&b);
    assert_eq!((a.signs.len(), a.doubles()), (1, vec![]));
}

#[test]
fn an_attempt_that_a_peers_state_has_brought_takes_its_amount_from_the_journal() {
    let [mut a, mut b, _] = sites(DataType::Counter);
    b.increment(2_000, 100, 1);
    b.increment(2_001, 5, 2);
    a.increment(2_002, 5, 2);
    Arc::make_mut(a.state.as_mut().unwrap()).join(b.state.as_ref().unwrap());
    a.receive(&b);
    assert_eq!(a.doubles(), [5]);
}

#[test]
fn a_double_that_is_found_again_changes_nothing() {
    let [mut a, mut b, _] = sites(DataType::Counter);
    a.increment(2_000, 5, 1);
    b.increment(2_001, 5, 1);
    a.receive(&b);
    let mut log = AnomalyLog::default();
    a.detect(&mut log, 7);
    a.detect(&mut log, 8);
    assert_eq!(log.anomalies().map(|it| it.found_at_ms).collect::<Vec<_>>(), [7]);
    assert_eq!(log.current(&Catalog::default()), []);
}

#[test]
fn only_a_deletion_that_meets_an_extension_is_an_early_expiry() {
    let add = |text: &str| Operation::Elements {
        added: vec![Element::new(&JsonText::string(text)).unwrap()],
        removed: Vec::new(),
    };
    let sets = (DataType::Set, ["tea", "mug", "jam"].map(add));
    let counters = (DataType::Counter, [1, 2, 4].map(Operation::Increment));
    for (data_type, [first, second, third]) in [sets, counters] {
        // The item expires at 3,000.
        for (second_ms, third_ms, found) in
            [(2_500, 3_500, 1), (3_400, 3_500, 0), (2_500, 2_600, 0)]
        {
            let [mut a, mut b, _] = sites(data_type);
            a.write(2_000, first.clone(), 1_000);
            b.receive(&a);
            a.write(second_ms, second.clone(), 9_000);
            b.write(third_ms, third.clone(), 9_000);
            a.receive(&b);
            b.receive(&a);
            assert_eq!((a.early_expiries(), b.early_expiries()), (found, 0), "{data_type:?}");
        }
    }
}

#[test]
fn the_log_keeps_the_last_anomalies() {
    let [a, ..] = sites(DataType::Counter);
    let mut log = AnomalyLog::default();
    for seq in 0..=AnomalyLog::ANOMALIES_MAX as u64 {
        let kind =
            AnomalyKind::EarlyExpiry(EarlyExpiry { deleted_by: Dot::new(replica("b"), seq) });
        log.add(Anomaly { item: a.item.clone(), found_at_ms: seq, kind });
    }
    let kept = log.current(a.leader.catalog());
    assert_eq!((kept.len(), kept[0].found_at_ms), (AnomalyLog::ANOMALIES_MAX, 1));
}

#[test]
fn older_doubles_lose_their_additions_first() {
    let [a, ..] = sites(DataType::Document);
    let pointer = "/".repeat(AnomalyLog::ADDITION_BYTES_MAX / 3);
    let mut log = AnomalyLog::default();
    for key in [1, 2] {
        let attempts = ["a", "b"].map(|region| AppliedAttempt {
            dot: Dot::new(replica(region), key.into()),
            stamp: HybridTimestamp::ZERO,
            tentative_epoch: None,
            addition: Addition::of_counters([(pointer.clone(), 5)]),
        });
        let kind = AnomalyKind::Double(Double::new(request(key).key, attempts));
        log.add(Anomaly { item: a.item.clone(), found_at_ms: 0, kind });
    }
    log.prune(a.leader.catalog());
    let amounts: Vec<_> = log.anomalies().map(|it| it.double().unwrap().amounts()).collect();
    assert_eq!(amounts, [BTreeMap::new(), BTreeMap::from([(pointer, 5)])]);
}
