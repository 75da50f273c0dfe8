//! These tests show which takeovers inherit the holder's incarnation.

use std::sync::Arc;

use tombolo_protocol::limits::STREAMS_MAX;

use super::*;
use crate::database::MemoryDatabase;
use crate::test_store::database::{LEASE, pass, take_over};
use crate::{Candidate, Lease, MetadataDisk};

const OWN: Incarnation = Incarnation(7);

struct Nodes {
    database: Arc<MemoryDatabase>,
    holder: Arc<Lease>,
    candidate: Candidate,
}

impl Nodes {
    /// Returns a holder that has long written as [`OWN`], and a candidate that has seen `renewals`.
    fn new(renewals: usize) -> Self {
        let database = Arc::<MemoryDatabase>::default();
        let holder = take_over(&database);
        holder.set_incarnation(OWN);
        (0..3).for_each(|_| holder.renew().unwrap());
        Self::watching(database, holder, renewals)
    }

    fn watching(database: Arc<MemoryDatabase>, holder: Arc<Lease>, renewals: usize) -> Self {
        let directory = Arc::new(MetadataDisk::default());
        let candidate = Candidate::new(database.clone(), directory, LEASE).unwrap();
        let mut nodes = Self { database, holder, candidate };
        assert!(nodes.poll().is_none());
        for _ in 0..renewals {
            nodes.holder.renew().unwrap();
            assert!(nodes.poll().is_none());
        }
        nodes
    }

    fn poll(&mut self) -> Option<Arc<Lease>> {
        pass(LEASE.interval());
        self.candidate.poll(self.holder.holder + 1).unwrap()
    }

    fn take(&mut self) -> Arc<Lease> {
        (0..20).find_map(|_| self.poll()).unwrap()
    }
}

#[test]
fn one_incarnation_lasts_for_more_takeovers_than_a_vector_has_entries() {
    let mut nodes = Nodes::new(2);
    for _ in 0..=STREAMS_MAX {
        let holder = nodes.take();
        assert_eq!(holder.incarnation(), Some(OWN));
        nodes = Nodes::watching(nodes.database, holder, 2);
    }
}

#[test]
fn a_candidate_inherits_once_it_has_seen_two_renewals() {
    for is_released in [false, true] {
        let inherited = [0, 1, 2].map(|renewals| {
            let mut nodes = Nodes::new(renewals);
            if is_released {
                nodes.holder.release().unwrap();
            }
            nodes.take().incarnation()
        });
        assert_eq!(inherited, [None, None, Some(OWN)]);
    }
}

#[test]
fn a_frame_that_is_lost_between_two_polls_ends_the_watch() {
    for is_released in [false, true] {
        let mut nodes = Nodes::new(5);
        let earlier = nodes.database.copy();
        nodes.holder.append(&[(vec![1], vec![1])]).unwrap();
        nodes.database.restore(&earlier);
        if is_released {
            nodes.holder.release().unwrap();
        }
        assert_eq!(nodes.take().incarnation(), None);
    }
}

#[test]
fn a_candidate_that_was_frozen_inherits_nothing() {
    let mut nodes = Nodes::new(5);
    pass(LEASE.duration);
    assert_eq!(nodes.take().incarnation(), None);
}

#[test]
fn a_holder_that_dies_while_it_starts_passes_on_only_what_it_inherited() {
    for (renewals, inherited) in [(0, None), (2, Some(OWN))] {
        let mut first = Nodes::new(renewals);
        let holder = first.take();
        assert_eq!(Nodes::watching(first.database, holder, 5).take().incarnation(), inherited);
    }
}

#[test]
fn repeated_transfers_do_not_count_as_renewals() {
    let mut nodes = Nodes::new(0);
    for _ in 0..5 {
        nodes.database.transfer(nodes.database.lease().unwrap(), u64::MAX).unwrap();
        assert!(nodes.poll().is_none());
    }
    assert_eq!(nodes.take().incarnation(), None);
}
