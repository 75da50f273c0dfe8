//! These tests show when a region with working storage stops taking writes, and when it resumes.
//!
//! `TOMBOLO_RESTARTS` gives the number of restarts in a crash loop.

use std::env;

use tombolo_region::{Impairment, RequestError, SubmitError};
use tombolo_replication::MemberCommand;
use tombolo_replication::incarnation::OUTAGE_INCARNATIONS_MAX;
use tombolo_storage::RefusedWrites;

use crate::test_cluster::Cluster;

const RESTARTS: usize = 70;

fn restarts() -> usize {
    env::var("TOMBOLO_RESTARTS")
        .map_or(RESTARTS, |count| count.parse().expect("TOMBOLO_RESTARTS is a number"))
}

fn is_ready(cluster: &Cluster) -> bool {
    let region = cluster.regions[0].clone();
    cluster.run_all([(0, async move { region.health().is_ready() })])[0]
}

fn assert_stopped(cluster: &mut Cluster, expected: Impairment) {
    match cluster.try_put([0], 1) {
        Err(RequestError::Submit(SubmitError::WritesStopped(cause))) => assert_eq!(cause, expected),
        other => panic!("the write got {other:?}"),
    }
    assert!(!is_ready(cluster));
}

fn stored_refusal(cluster: &Cluster) -> Option<RefusedWrites> {
    let disk = cluster.disks[0].for_this_process();
    cluster.run_all([(0, async move { RefusedWrites::read(&disk).unwrap() })]).remove(0)
}

/// Returns two regions without a link. The first has restarted until it takes no writes.
fn after_crash_loop() -> Cluster {
    let mut cluster = Cluster::start(2, 1);
    cluster.set_cuts(|from, to| from != to);
    // The first incarnation has written already.
    for _ in 1..OUTAGE_INCARNATIONS_MAX {
        cluster.restart(0);
        cluster.put([0], 1);
    }
    let vector = cluster.regions[0].data().view().vector().clone();
    for _ in OUTAGE_INCARNATIONS_MAX..=restarts() {
        cluster.restart(0);
        assert_stopped(&mut cluster, Impairment::TooManyIncarnations);
    }
    cluster.wait(3_000);
    assert_stopped(&mut cluster, Impairment::TooManyIncarnations);
    assert_eq!(*cluster.regions[0].data().view().vector(), vector);
    cluster.put([1], 1);
    cluster
}

/// Returns two regions without a link. The first has started with a stored refusal of the second.
fn after_refusal() -> Cluster {
    let mut cluster = Cluster::start(2, 1);
    cluster.set_cuts(|from, to| from != to);
    let refused = RefusedWrites { by: [cluster.regions[1].name()].into() };
    let disk = cluster.disks[0].for_this_process();
    cluster.run_all([(0, async move { refused.write(&disk).unwrap() })]);
    cluster.restart(0);
    cluster.wait(3_000);
    assert_stopped(&mut cluster, Impairment::WritesRefused);
    cluster
}

fn assert_writes_after_return(cluster: &mut Cluster) {
    cluster.set_cuts(|_, _| false);
    cluster.wait_until(|cluster| cluster.is_linked() && is_ready(cluster));
    cluster.put(0..2, 2);
    cluster.wait_until(Cluster::has_converged);
}

fn assert_writes_after_removal(cluster: &mut Cluster) {
    let region = cluster.regions[0].clone();
    let removal = MemberCommand::Remove { region: cluster.regions[1].name(), is_lost: true };
    cluster.run_all([(0, async move { region.cluster().call_members(removal).await.unwrap() })]);
    cluster.wait_until(is_ready);
    cluster.put([0], 1);
}

#[test]
fn a_crash_loop_stops_writes_until_the_member_returns() {
    assert_writes_after_return(&mut after_crash_loop());
}

#[test]
fn a_crash_loop_stops_writes_until_the_member_is_removed() {
    assert_writes_after_removal(&mut after_crash_loop());
}

#[test]
fn a_stored_refusal_ends_when_the_member_accepts_the_region() {
    let mut cluster = after_refusal();
    assert_writes_after_return(&mut cluster);
    assert_eq!(stored_refusal(&cluster), None);
}

#[test]
fn a_stored_refusal_ends_when_the_member_is_removed() {
    let mut cluster = after_refusal();
    assert_writes_after_removal(&mut cluster);
    assert_eq!(stored_refusal(&cluster), None);
}
