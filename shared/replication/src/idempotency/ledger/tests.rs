//! The ledger answers repetitions, and keeps each record for its lifetime.

use tombolo_causality::{Dot, Incarnation, RegionId, ReplicaId};

use super::*;
use crate::fixtures::upto;
use crate::idempotency::{IdempotencyRecord, RecordedResponse, RequestHash};

const LIMITS: LedgerLimits = LedgerLimits { ttl_ms: 100, bytes_max: 1_000 };

fn request(key: u8, hash: u8) -> IdempotentRequest {
    IdempotentRequest { key: IdempotencyKeyHash([key; 16]), hash: RequestHash([hash; 16]) }
}

fn stored(key: u8, hash: u8, seq: u64, at_ms: u64) -> LedgerRecord {
    let replica = ReplicaId::new(RegionId::new("a").unwrap(), Incarnation(1));
    let record =
        IdempotencyRecord { request: request(key, hash), response: RecordedResponse::default() };
    let stamp = HybridTimestamp::new(at_ms, 0);
    LedgerRecord { record, dot: Dot::new(replica, seq), stamp, tentative: None }
}

#[test]
fn a_repetition_is_distinguished_from_key_reuse() {
    let mut ledger = Ledger::new(LIMITS);
    assert_eq!(ledger.look_up(&request(1, 1)), LedgerLookup::New);
    ledger.insert(stored(1, 1, 7, 10));
    assert_eq!(ledger.look_up(&request(1, 1)), LedgerLookup::Done(stored(1, 1, 7, 10).into()));
    assert_eq!(ledger.look_up(&request(1, 2)), LedgerLookup::Reused);
    assert_eq!(ledger.look_up(&request(2, 1)), LedgerLookup::New);
}

#[test]
fn a_record_expires_by_the_local_age_of_its_change() {
    let mut ledger = Ledger::new(LIMITS);
    for seq in 1..=3 {
        ledger.insert(stored(u8::try_from(seq).unwrap(), 1, seq, 10));
    }
    ledger.expire(500, &upto(2));
    assert_eq!(ledger.look_up(&request(1, 1)), LedgerLookup::New);
    assert!(matches!(ledger.look_up(&request(3, 1)), LedgerLookup::Done(_)));
    let removed = ledger.take_removed();
    assert_eq!(removed, [1, 2].map(|n| RecordPosition::of(&stored(n, 1, n.into(), 10))));
    ledger.expire(500, &upto(3));
    assert_eq!((ledger.bytes(), ledger.take_removed().len()), (0, 1));
}

#[test]
fn stamps_expire_nothing_below_capacity() {
    let mut ledger = Ledger::new(LIMITS);
    ledger.expire(1_000_000, &VersionVector::new());
    // One author's clock was behind, and the other's was ahead.
    ledger.insert(stored(1, 1, 1, 10));
    ledger.insert(stored(2, 1, 2, 9_000_000));
    for key in [1, 2] {
        assert!(matches!(ledger.look_up(&request(key, 1)), LedgerLookup::Done(_)), "{key}");
    }
}

#[test]
fn a_full_ledger_refuses_new_keys_and_answers_old_ones() {
    let mut ledger = Ledger::new(LIMITS);
    ledger.expire(1, &VersionVector::new());
    for key in 1..=3 {
        assert_eq!(ledger.look_up(&request(key, 1)), LedgerLookup::New, "{key}");
        ledger.insert(stored(key, 1, key.into(), 0));
    }
    assert_eq!(ledger.look_up(&request(4, 1)), LedgerLookup::Full { retry_after_ms: 100 });
    assert!(matches!(ledger.look_up(&request(1, 1)), LedgerLookup::Done(_)));
}

#[test]
fn a_full_ledger_evicts_records_with_expired_stamps() {
    let mut ledger = Ledger::new(LIMITS);
    for key in 1..=3 {
        ledger.insert(stored(key, 1, key.into(), 0));
    }
    ledger.expire(100, &VersionVector::new());
    assert_eq!(ledger.look_up(&request(4, 1)), LedgerLookup::Full { retry_after_ms: 1 });
    ledger.expire(101, &VersionVector::new());
    assert_eq!(ledger.look_up(&request(4, 1)), LedgerLookup::New);
    assert!(matches!(ledger.look_up(&request(3, 1)), LedgerLookup::Done(_)));
}

#[test]
fn the_earlier_record_of_a_key_wins() {
    let (early, late) = (stored(1, 1, 1, 10), of_b(stored(1, 1, 2, 20)));
    assert_eq!(winners([&early, &late]), [early.clone(), early]);
}

#[test]
fn the_later_record_wins_if_the_earlier_had_expired() {
    let (expired, late) = (stored(1, 1, 1, 10), of_b(stored(1, 1, 2, 111)));
    assert_eq!(winners([&expired, &late]), [late.clone(), late]);
    // A replica reuses a key only after its record expired, regardless of the stamps.
    let (expired, late) = (stored(1, 1, 1, 900), stored(1, 1, 2, 901));
    assert_eq!(winners([&expired, &late]), [late.clone(), late]);
}

/// The loser may share the winner's position. Deleting it would lose the winner at the next restart.
#[test]
fn only_losing_records_are_deleted_from_storage() {
    let mut ledger = Ledger::new(LIMITS);
    let (wins, lost) = (stored(1, 1, 1, 10), of_b(stored(1, 1, 1, 10)));
    ledger.insert(lost.clone());
    ledger.insert(wins.clone());
    ledger.insert(lost);
    assert_eq!(ledger.take_removed(), []);
    assert_eq!(ledger.look_up(&request(1, 1)), LedgerLookup::Done(wins.clone().into()));
    ledger.insert(stored(1, 1, 2, 20));
    assert_eq!(ledger.take_removed(), [RecordPosition::of(&wins)]);
}

#[test]
fn each_record_of_a_key_lasts_its_own_lifetime() {
    let mut ledger = Ledger::new(LIMITS);
    let (early, late) = (stored(1, 1, 1, 10), of_b(stored(1, 1, 2, 20)));
    ledger.insert(early.clone());
    ledger.insert(late.clone());
    ledger.expire(110, &upto(1));
    assert_eq!(ledger.take_removed(), [RecordPosition::of(&early)]);
    assert_eq!(ledger.look_up(&request(1, 1)), LedgerLookup::Done(late.into()));
}

fn of_b(stored: LedgerRecord) -> LedgerRecord {
    let replica = ReplicaId::new(RegionId::new("b").unwrap(), Incarnation(1));
    LedgerRecord { dot: Dot::new(replica, stored.dot.seq), ..stored }
}

/// Returns the winner of two records for one key, for both orders of arrival.
fn winners([one, other]: [&LedgerRecord; 2]) -> [LedgerRecord; 2] {
    [[one, other], [other, one]].map(|order| {
        let mut ledger = Ledger::new(LIMITS);
        for record in order {
            ledger.insert(record.clone());
        }
        let LedgerLookup::Done(stored) = ledger.look_up(&one.record.request) else {
            panic!("neither was kept")
        };
        Arc::unwrap_or_clone(stored)
    })
}
