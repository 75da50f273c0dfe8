//! These tests show that no tombstone is collected while a region applies the changes that fork recovery saved.

use core::time::Duration;
use std::sync::Arc;

use tombolo_causality::{Dot, HybridTimestamp, Incarnation, RegionId, ReplicaId, VersionVector};
use tombolo_protocol::seal;
use tombolo_replication::{Body, Change, Strategy, StreamPosition};
use tombolo_storage::ReauthoredWriter;

use crate::WorldPlan;
use crate::disk::SimulatedDisk;
use crate::network::RegionIndex;
use crate::test_cluster::{Cluster, TABLE};

/// The changes of each rewritten incarnation.
const CHANGES: u64 = 200;

fn replica(region: RegionIndex, incarnation: u64) -> ReplicaId {
    ReplicaId::new(RegionId::new(&format!("region-{region:02}")).unwrap(), Incarnation(incarnation))
}

/// Saves the changes of two incarnations in turn, so that each takes a sync of its own to apply.
fn save_changes(disk: &SimulatedDisk, region: RegionIndex, deps: &VersionVector) {
    let mut file = ReauthoredWriter::create(disk).unwrap();
    for seq in 1..=CHANGES {
        for origin in [replica(region, 1), replica(region, 2)] {
            let change = Change {
                dot: Dot::new(origin, seq),
                stamp: HybridTimestamp::new(seq, 0),
                deps: Arc::new(deps.clone()),
                horizon: Arc::default(),
                body: Body::Stub(Vec::new()),
                idempotency: None,
                span: None,
                tentative: None,
            };
            file.add(origin, StreamPosition::default(), seal(change).unwrap().bytes).unwrap();
        }
    }
    file.end(disk).unwrap();
}

/// Starts two regions on slow disks. One of them replays changes that depend on `deps`.
fn start(recovering: RegionIndex, deps: &VersionVector) -> Cluster {
    let mut plan = WorldPlan::single(1, 1);
    plan.tuning.sync_us = 20_000;
    let mut cluster = Cluster::boot(2, &plan, |at, disk, settings| {
        settings.items.removals_forgotten_every = Duration::from_millis(200);
        if at == recovering {
            save_changes(disk, at, deps);
        }
    });
    cluster.wait_until(Cluster::is_linked);
    cluster.define(TABLE, Strategy::MultiLeader);
    cluster.put(0..2, 1);
    cluster
}

fn has_horizon(cluster: &Cluster) -> bool {
    cluster.regions.iter().any(|region| !region.data().view().catalog().horizon().is_empty())
}

#[test]
fn the_first_horizon_follows_the_whole_replay() {
    // One of the two regions is the sequencer.
    for recovering in 0..2 {
        let cluster = start(recovering, &VersionVector::new());
        let last = Dot::new(replica(recovering, 2), CHANGES);
        let is_replayed = || cluster.regions[recovering].data().view().vector().contains(&last);
        cluster.wait(1_000);
        assert!(!is_replayed(), "the replay must span several proposals");
        cluster.wait_until(has_horizon);
        assert!(is_replayed(), "a horizon overtook the replay of region {recovering}");
    }
}

#[test]
fn a_replay_that_waits_for_a_lost_change_does_not_stop_collection() {
    for recovering in 0..2 {
        let lost = [(replica(1 - recovering, 3), 1)].into_iter().collect();
        let cluster = start(recovering, &lost);
        cluster.wait_until(has_horizon);
        assert_eq!(
            cluster.regions[recovering].data().view().vector().get(&replica(recovering, 1)),
            0
        );
    }
}
