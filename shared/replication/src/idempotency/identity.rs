//! A request's identity holds the keys that recognize its repetition.
//!
//! A record's key hashes the request's canonical path. Earlier releases hashed the raw target, including its
//! query. Their records last as long as any other, so a lookup tries both keys. New records never use the
//! legacy key.

use super::{Known, Ledger, NamedRequest, RequestName};

/// An idempotent request with all keys under which it may be recorded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RequestIdentity {
    /// The request, with the key for a new record.
    pub request: NamedRequest,
    /// The key that earlier releases used, if it differs.
    pub legacy_name: Option<RequestName>,
}

impl From<NamedRequest> for RequestIdentity {
    fn from(request: NamedRequest) -> Self {
        Self { request, legacy_name: None }
    }
}

impl Ledger {
    /// Looks a request up under both keys. The current key wins if both have a matching record.
    pub fn recognize(&mut self, identity: &RequestIdentity) -> Known {
        let known = self.look_up(&identity.request);
        let (false, Some(name)) = (matches!(known, Known::Done(_)), identity.legacy_name) else {
            return known;
        };
        match self.look_up(&NamedRequest { name, ..identity.request }) {
            Known::No | Known::Full { .. } => known,
            recorded @ (Known::Done(_) | Known::Reused) => recorded,
        }
    }
}

#[cfg(test)]
mod tests {
    use tombolo_causality::{Dot, HybridTimestamp, Incarnation, RegionId, ReplicaId};

    use super::*;
    use crate::idempotency::{
        GivenAnswer, IdempotencyRecord, KeptRecord, LedgerLimits, RequestHash,
    };

    const NOW: HybridTimestamp = HybridTimestamp::new(1, 0);
    const PRESENT: u8 = 1;
    const LEGACY: u8 = 2;

    fn request(name: u8, hash: u8) -> NamedRequest {
        NamedRequest { name: RequestName([name; 16]), hash: RequestHash([hash; 16]) }
    }

    /// Looks up a request with hash 7 in a ledger of (key, hash) records.
    fn known(records: &[(u8, u8)]) -> Known {
        let mut ledger = Ledger::new(LedgerLimits::default());
        for (name, hash) in records {
            ledger.keep(kept(*name, *hash));
        }
        let legacy_name = Some(RequestName([LEGACY; 16]));
        ledger.recognize(&RequestIdentity { request: request(PRESENT, 7), legacy_name })
    }

    fn kept(name: u8, hash: u8) -> KeptRecord {
        let replica = ReplicaId::new(RegionId::new("a").unwrap(), Incarnation(1));
        let record =
            IdempotencyRecord { request: request(name, hash), answer: GivenAnswer::default() };
        KeptRecord { record, dot: Dot::new(replica, name.into()), stamp: NOW }
    }

    #[test]
    fn a_request_is_found_under_either_name() {
        assert_eq!(known(&[]), Known::No);
        for name in [PRESENT, LEGACY] {
            assert_eq!(known(&[(name, 7)]), Known::Done(kept(name, 7).into()));
            assert_eq!(known(&[(name, 8)]), Known::Reused);
        }
    }

    #[test]
    fn the_present_name_stands_where_both_have_a_record() {
        assert_eq!(known(&[(PRESENT, 7), (LEGACY, 7)]), Known::Done(kept(PRESENT, 7).into()));
        assert_eq!(known(&[(PRESENT, 7), (LEGACY, 8)]), Known::Done(kept(PRESENT, 7).into()));
        assert_eq!(known(&[(PRESENT, 8), (LEGACY, 8)]), Known::Reused);
    }

    /// A client used one key for two requests whose queries also differed.
    #[test]
    fn another_request_under_the_present_name_does_not_hide_the_legacy_record() {
        assert_eq!(known(&[(PRESENT, 8), (LEGACY, 7)]), Known::Done(kept(LEGACY, 7).into()));
    }

    #[test]
    fn a_full_ledger_still_finds_legacy_records() {
        let mut ledger = Ledger::new(LedgerLimits { bytes_max: 1, ..LedgerLimits::default() });
        ledger.keep(kept(LEGACY, 7));
        let mut identity = RequestIdentity::from(request(PRESENT, 7));
        assert!(matches!(ledger.recognize(&identity), Known::Full { .. }));
        identity.legacy_name = Some(RequestName([LEGACY; 16]));
        assert_eq!(ledger.recognize(&identity), Known::Done(kept(LEGACY, 7).into()));
    }
}
