//! A request's identity holds the keys that recognize its repetition.
//!
//! A record's key hashes the request's canonical path. Earlier releases hashed the raw target, including its
//! query. Their records last as long as any other, so a lookup tries both keys. New records never use the
//! legacy key.

use super::{IdempotencyKeyHash, IdempotentRequest, Ledger, LedgerLookup, RequestHash};
use crate::{Key, RunningHash};

/// An idempotent request with all keys under which it may be recorded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RequestIdentity {
    /// The request, with the key for a new record.
    pub request: IdempotentRequest,
    /// The key that earlier releases used, if it differs.
    pub legacy_key: Option<IdempotencyKeyHash>,
}

impl From<IdempotentRequest> for RequestIdentity {
    fn from(request: IdempotentRequest) -> Self {
        Self { request, legacy_key: None }
    }
}

impl RequestIdentity {
    /// Derives the identity of a batch's entries in `table`, which have these `keys`.
    ///
    /// The keys count as content. A changed grant lets other entries through, whose places no record describes.
    #[must_use]
    pub fn of_table<'k>(self, table: &str, keys: impl Iterator<Item = &'k Key>) -> Self {
        let mut content = Vec::new();
        for key in keys.map(Key::as_str) {
            content.extend((key.len() as u64).to_le_bytes());
            content.extend(key.as_bytes());
        }
        let key = IdempotencyKeyHash(RunningHash(self.request.key.0).after(table.as_bytes()).0);
        let hash = RequestHash(RunningHash(self.request.hash.0).after(&content).0);
        IdempotentRequest { key, hash }.into()
    }

    /// Derives the identity of the run that begins after `start` entries of its table.
    #[must_use]
    pub fn of_run(self, start: usize) -> Self {
        let key = RunningHash(self.request.key.0).after(&(start as u64).to_le_bytes());
        IdempotentRequest { key: IdempotencyKeyHash(key.0), ..self.request }.into()
    }
}

impl Ledger {
    /// Looks a request up under both keys. The current key wins if both have a matching record.
    pub fn recognize(&mut self, identity: &RequestIdentity) -> LedgerLookup {
        let known = self.look_up(&identity.request);
        let (false, Some(key)) = (matches!(known, LedgerLookup::Done(_)), identity.legacy_key)
        else {
            return known;
        };
        match self.look_up(&IdempotentRequest { key, ..identity.request }) {
            LedgerLookup::New | LedgerLookup::Full { .. } => known,
            recorded @ (LedgerLookup::Done(_) | LedgerLookup::Reused) => recorded,
        }
    }
}

#[cfg(test)]
mod tests {
    use tombolo_causality::{Dot, HybridTimestamp, Incarnation, RegionId, ReplicaId};

    use super::*;
    use crate::idempotency::{
        IdempotencyRecord, LedgerLimits, LedgerRecord, RecordedResponse, RequestHash,
    };

    const NOW: HybridTimestamp = HybridTimestamp::new(1, 0);
    const CURRENT: u8 = 1;
    const LEGACY: u8 = 2;

    fn request(key: u8, hash: u8) -> IdempotentRequest {
        IdempotentRequest { key: IdempotencyKeyHash([key; 16]), hash: RequestHash([hash; 16]) }
    }

    /// Looks up a request with hash 7 in a ledger of (key, hash) records.
    fn known(records: &[(u8, u8)]) -> LedgerLookup {
        let mut ledger = Ledger::new(LedgerLimits::default());
        for (key, hash) in records {
            ledger.insert(stored(*key, *hash));
        }
        let legacy_key = Some(IdempotencyKeyHash([LEGACY; 16]));
        ledger.recognize(&RequestIdentity { request: request(CURRENT, 7), legacy_key })
    }

    fn stored(key: u8, hash: u8) -> LedgerRecord {
        let replica = ReplicaId::new(RegionId::new("a").unwrap(), Incarnation(1));
        let record = IdempotencyRecord {
            request: request(key, hash),
            response: RecordedResponse::default(),
        };
        LedgerRecord { record, dot: Dot::new(replica, key.into()), stamp: NOW, tentative: None }
    }

    #[test]
    fn a_request_is_found_under_either_key() {
        assert_eq!(known(&[]), LedgerLookup::New);
        for key in [CURRENT, LEGACY] {
            assert_eq!(known(&[(key, 7)]), LedgerLookup::Done(stored(key, 7).into()));
            assert_eq!(known(&[(key, 8)]), LedgerLookup::Reused);
        }
    }

    #[test]
    fn the_current_key_wins_if_both_have_a_record() {
        assert_eq!(
            known(&[(CURRENT, 7), (LEGACY, 7)]),
            LedgerLookup::Done(stored(CURRENT, 7).into())
        );
        assert_eq!(
            known(&[(CURRENT, 7), (LEGACY, 8)]),
            LedgerLookup::Done(stored(CURRENT, 7).into())
        );
        assert_eq!(known(&[(CURRENT, 8), (LEGACY, 8)]), LedgerLookup::Reused);
    }

    /// A client used one key for two requests whose queries also differed.
    #[test]
    fn a_reused_current_key_does_not_hide_the_legacy_record() {
        assert_eq!(
            known(&[(CURRENT, 8), (LEGACY, 7)]),
            LedgerLookup::Done(stored(LEGACY, 7).into())
        );
    }

    #[test]
    fn a_full_ledger_still_finds_legacy_records() {
        let mut ledger = Ledger::new(LedgerLimits { bytes_max: 1, ..LedgerLimits::default() });
        ledger.insert(stored(LEGACY, 7));
        let mut identity = RequestIdentity::from(request(CURRENT, 7));
        assert!(matches!(ledger.recognize(&identity), LedgerLookup::Full { .. }));
        identity.legacy_key = Some(IdempotencyKeyHash([LEGACY; 16]));
        assert_eq!(ledger.recognize(&identity), LedgerLookup::Done(stored(LEGACY, 7).into()));
    }
}
