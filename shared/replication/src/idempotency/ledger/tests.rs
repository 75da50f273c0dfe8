//! These tests choose the record that answers a request.

use core::num::NonZeroU32;

use tombolo_causality::{Dot, HybridTimestamp, Incarnation, RegionId, ReplicaId};

use super::*;
use crate::idempotency::{IdempotencyRecord, RecordedResponse, RequestHash};

const LIMITS: LedgerLimits = LedgerLimits { ttl_ms: 5_000, bytes_max: 1_000 };
const CURRENT: u8 = 1;
const LEGACY: u8 = 2;

type Answer = Result<Option<Arc<LedgerRecord>>, WriteRefusal>;

fn request(key: u8, hash: u8) -> IdempotentRequest {
    IdempotentRequest { key: IdempotencyKeyHash([key; 16]), hash: RequestHash([hash; 16]) }
}

fn stored(key: u8, hash: u8) -> LedgerRecord {
    let response = RecordedResponse::default();
    let record =
        IdempotencyRecord { request: request(key, hash), response, life_s: None, place: None };
    LedgerRecord { record, dot: dot("a", 1), stamp: HybridTimestamp::ZERO, tentative: None }
}

fn dot(region: &str, seq: u64) -> Dot {
    Dot::new(ReplicaId::new(RegionId::new(region).unwrap(), Incarnation(1)), seq)
}

fn attempt(region: &str, seq: u64, at_ms: u64) -> LedgerRecord {
    LedgerRecord {
        dot: dot(region, seq),
        stamp: HybridTimestamp::new(at_ms, 0),
        ..stored(CURRENT, 7)
    }
}

fn lookup(records: &[LedgerRecord]) -> LedgerLookup {
    LedgerLookup {
        records: records.iter().cloned().map(Arc::new).collect(),
        stored: 0,
        limits: LIMITS,
        used: records.iter().map(LedgerUse::of).sum(),
    }
}

/// Answers a request with the hash 7, which has both keys.
fn answer(records: &[LedgerRecord]) -> Answer {
    let legacy_key = Some(IdempotencyKeyHash([LEGACY; 16]));
    let identity = RequestIdentity { legacy_key, ..request(CURRENT, 7).into() };
    lookup(records).recognize(&identity, &Catalog::default())
}

fn assert_answers(winner: &LedgerRecord, loser: &LedgerRecord) {
    for order in [[winner, loser], [loser, winner]] {
        assert_eq!(answer(&order.map(Clone::clone)), Ok(Some(Arc::new(winner.clone()))));
    }
}

#[test]
fn a_repetition_is_distinguished_from_reuse_under_either_key() {
    assert_eq!(answer(&[]), Ok(None));
    for key in [CURRENT, LEGACY] {
        assert_eq!(answer(&[stored(key, 7)]), Ok(Some(stored(key, 7).into())));
        assert_eq!(answer(&[stored(key, 8)]), Err(WriteRefusal::IdempotencyKeyReused));
    }
}

#[test]
fn the_current_key_wins_if_both_have_a_record() {
    assert_answers(&stored(CURRENT, 7), &stored(LEGACY, 7));
    assert_answers(&stored(CURRENT, 7), &stored(LEGACY, 8));
}

/// A client used one key for two requests whose queries also differed.
#[test]
fn a_reused_current_key_does_not_hide_the_legacy_record() {
    assert_answers(&stored(LEGACY, 7), &stored(CURRENT, 8));
}

#[test]
fn the_earlier_record_of_a_key_wins() {
    assert_answers(&attempt("b", 1, 10), &attempt("a", 2, 5_010));
    assert_answers(&attempt("a", 1, 10), &attempt("b", 1, 10));
}

#[test]
fn the_later_record_wins_if_the_earlier_had_expired() {
    assert_answers(&attempt("b", 2, 5_011), &attempt("a", 1, 10));
    // A replica reuses a key only after its record expired, regardless of the stamps.
    assert_answers(&attempt("a", 2, 901), &attempt("a", 1, 900));
    let mut short_lived = attempt("a", 1, 10);
    short_lived.record.life_s = NonZeroU32::new(1);
    assert_answers(&attempt("b", 2, 1_011), &short_lived);
}

#[test]
fn the_ledger_takes_new_keys_beyond_its_memory() {
    assert_eq!(answer(&[3, 4, 5].map(|key| stored(key, 7))), Ok(None));
}
