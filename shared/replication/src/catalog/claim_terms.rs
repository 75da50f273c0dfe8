//! The catalog lists the latest terms in which a Raft leader has decided global claims.
//!
//! A leader finds Ann's claim of term 3. Bob's rival claim of term 5 would win, but may lie unshipped in one region.
//! The list names the leader of term 5, so the deciding leader knows which region it must hear before it answers.
//!
//! A leader records its term before its first claim, so a cluster without claims pays nothing. Each record has a higher
//! term than all earlier ones. So a leader that has applied its own knows every earlier term that can have a claim.
//!
//! The record is also the fence: a region that has applied it writes no claim of an earlier term. Unlike a term that a
//! probe names, this needs no further message, and survives a restart.

use std::collections::BTreeSet;

use tombolo_causality::{Dot, Partition, RegionId, ReplicaId};

use super::Catalog;
use crate::Membership;

/// The record that a Raft leader decides claims in a term.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ClaimTerm {
    /// The term, which is not 0.
    pub term: u32,
    /// The agreed change that recorded it, in that leader's stream.
    pub dot: Dot,
}

impl ClaimTerm {
    /// The first protocol that reads these records, and the claim terms of deltas.
    pub const PROTOCOL_MIN: u8 = 6;

    /// The most records of a catalog.
    pub const RECORDS_MAX: usize = 16;

    /// Returns the stream in which the records of `leader` lie.
    pub(crate) fn stream_of(leader: ReplicaId) -> ReplicaId {
        ReplicaId { partition: Partition::AGREED, ..leader }
    }

    fn is_of(&self, leader: ReplicaId) -> bool {
        self.dot.replica == Self::stream_of(leader)
    }
}

impl Catalog {
    /// Returns true if leaders record their terms, and deltas carry their own.
    pub fn records_claim_terms(&self) -> bool {
        self.gate().allows(ClaimTerm::PROTOCOL_MIN)
    }

    /// Returns the latest records, oldest first.
    pub fn claim_terms(&self) -> &[ClaimTerm] {
        &self.claim_terms
    }

    /// Adds a record, and drops the oldest one beyond the limit.
    pub fn record_claim_term(&mut self, record: ClaimTerm) {
        if let Err(at) = self.claim_terms.binary_search(&record) {
            self.claim_terms.insert(at, record);
        }
        if self.claim_terms.len() > ClaimTerm::RECORDS_MAX {
            self.claim_terms.remove(0);
        }
    }

    /// Returns the term in which `replica` may claim as the leader of `raft_term`, or `None` if it must record one.
    ///
    /// The two terms differ only if Raft's have fallen back, as after the restore of all voters. The ranks of items
    /// cannot fall back with them.
    pub fn claim_term_of(&self, replica: ReplicaId, raft_term: u32) -> Option<u32> {
        let latest = self.claim_terms.last()?;
        (latest.is_of(replica) && latest.term >= raft_term).then_some(latest.term)
    }

    /// Returns whether `replica` led in `term`, or `None` if the term is not listed.
    pub fn has_led(&self, replica: ReplicaId, term: u32) -> Option<bool> {
        self.claim_terms.iter().find(|it| it.term == term).map(|it| it.is_of(replica))
    }

    /// Returns the regions that may hold a claim which outranks one of `term`.
    ///
    /// Those are the leaders of later terms. If one of them is unknown or was removed, any member may hold its claims.
    pub fn holders_of_rivals(&self, term: u32, members: &Membership) -> BTreeSet<RegionId> {
        let mut leaders = BTreeSet::new();
        for record in self.claim_terms.iter().rev() {
            if record.term <= term {
                return leaders;
            }
            let leader = record.dot.replica.region;
            if !members.contains(leader) {
                break;
            }
            leaders.insert(leader);
            // All claims of earlier terms have arrived before a horizon that includes this record.
            if self.horizon().contains(&record.dot) {
                return leaders;
            }
        }
        members.listed().iter().map(|member| member.region).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::{founding, replica, replica_id};
    use crate::{AgreedHorizon, ExpiryTimes, Streams};

    fn record(term: u32, leader: &str) -> ClaimTerm {
        ClaimTerm { term, dot: Dot::new(ClaimTerm::stream_of(replica(leader)), term.into()) }
    }

    fn catalog(records: impl IntoIterator<Item = (u32, &'static str)>) -> Catalog {
        let mut catalog = Catalog::default();
        for (term, leader) in records {
            catalog.record_claim_term(record(term, leader));
        }
        catalog
    }

    fn asked(catalog: &Catalog, term: u32) -> String {
        let regions = catalog.holders_of_rivals(term, &founding(&["a", "b", "c", "d"]));
        regions.iter().map(RegionId::as_str).collect()
    }

    #[test]
    fn only_the_leaders_of_later_terms_are_asked() {
        let catalog = catalog([(2, "a"), (5, "b"), (6, "c")]);
        assert_eq!([2, 5, 6].map(|term| asked(&catalog, term)), ["bc", "c", ""]);
    }

    #[test]
    fn all_members_are_asked_for_a_removed_leader_and_for_an_unlisted_term() {
        let catalog = catalog([(2, "a"), (5, "removed"), (6, "c")]);
        assert_eq!([2, 5].map(|term| asked(&catalog, term)), ["abcd", "c"]);
        assert_eq!(asked(&self::catalog([(2, "a")]), 1), "abcd");
    }

    #[test]
    fn a_record_within_the_horizon_spares_the_leaders_before_it() {
        let mut catalog = catalog([(2, "removed"), (3, "a"), (5, "b"), (6, "c")]);
        let by = record(5, "b").dot;
        let horizon = [(by.replica, by.seq)].into_iter().collect();
        catalog.collect(AgreedHorizon { horizon, by, times: ExpiryTimes::default() });
        assert_eq!(asked(&catalog, 1), "bc");
    }

    #[test]
    fn the_oldest_claim_terms_are_dropped_in_any_order() {
        let terms = 1..=u32::try_from(ClaimTerm::RECORDS_MAX).unwrap() + 1;
        let all = catalog(terms.clone().map(|term| (term, "a")));
        assert_eq!(all, catalog(terms.clone().rev().map(|term| (term, "a"))));
        assert_eq!([1, 2].map(|term| asked(&all, term)), ["abcd", "a"]);

        let seen = Streams::default();
        let rest = catalog(terms.skip(1).map(|term| (term, "a")));
        assert_eq!(catalog([(1, "a")]).joined(&seen, &rest, &seen), all);
    }

    #[test]
    fn a_leader_claims_only_in_the_latest_term_and_only_if_that_is_its_own() {
        let catalog = catalog([(2, "a"), (5, "b")]);
        let terms = [4, 5, 6].map(|raft_term| catalog.claim_term_of(replica("b"), raft_term));
        assert_eq!(terms, [Some(5), Some(5), None]);
        assert_eq!(catalog.claim_term_of(replica("a"), 2), None);
        assert_eq!(catalog.claim_term_of(replica_id("b", 99), 5), None);
    }
}
