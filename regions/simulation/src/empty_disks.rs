//! These tests empty two of three disks while the third region, which has the data, is cut off.

use std::sync::Arc;

use tombolo_causality::Session;
use tombolo_region::{Client, ClientContext, Guarantees, Region};
use tombolo_replication::read_router::Hop;
use tombolo_replication::request::ErrorCode;
use tombolo_replication::{Key, Strategy};

use crate::WorldPlan;
use crate::disk::SimulatedDisk;
use crate::network::RegionIndex;
use crate::test_cluster::{Cluster, names, settings};

const EMPTIED: [RegionIndex; 2] = [0, 1];
const SURVIVOR: RegionIndex = 2;
/// The table that the log delivers last.
const LAST: &str = "last";

fn crash(cluster: &mut Cluster) {
    for at in EMPTIED {
        cluster.crash(at, &WorldPlan::single(1, 1));
    }
}

fn start(cluster: &mut Cluster) {
    let started = cluster.run_all(EMPTIED.map(|at| {
        let disk = Arc::new(cluster.disks[at].for_this_process());
        let started = Region::start_on(disk, cluster.regions[at].settings().clone());
        (at, async { started.await.unwrap() })
    }));
    for (at, region) in EMPTIED.into_iter().zip(started) {
        cluster.regions[at] = region;
    }
}

/// Reads from the last table, and returns true if the region answers. It may only refuse with `catching_up`.
fn serves(cluster: &Cluster, at: RegionIndex) -> bool {
    let region = cluster.regions[at].clone();
    let read = async move {
        let mut context = ClientContext::new(Hop::First, Session::new());
        let key = Key::new("k").unwrap();
        let found =
            Client::new(&region, &mut context).get(LAST, &key, None, Guarantees::default()).await;
        found.err().map(|error| error.failure().code)
    };
    let refusal = cluster.run_all([(at, read)]).remove(0);
    assert!(matches!(refusal, None | Some(ErrorCode::CatchingUp)), "region {at}: {refusal:?}");
    refusal.is_none()
}

#[test]
fn no_call_denies_a_table_that_only_the_third_region_has() {
    let mut cluster = Cluster::start(3, 1);
    cluster.define(LAST, Strategy::MultiLeader);
    cluster.put([SURVIVOR; 20], 1);
    cluster.wait_until(Cluster::has_converged);
    let data = Arc::clone(cluster.regions[SURVIVOR].data().view().vector());

    cluster.set_cuts(|from, _| from == SURVIVOR);
    crash(&mut cluster);
    for at in EMPTIED {
        cluster.disks[at] = SimulatedDisk::new(1);
    }
    start(&mut cluster);
    // The second start finds a directory.
    for _ in 0..2 {
        cluster.wait(3_000);
        assert_eq!(EMPTIED.map(|at| serves(&cluster, at)), [false; 2]);
        crash(&mut cluster);
        start(&mut cluster);
    }

    // Region 1 hears only region 0, which is itself being filled.
    cluster.set_cuts(|from, to| (from, to) == (1, SURVIVOR));
    let serves_all = |cluster: &Cluster, at: RegionIndex| {
        let is_serving = serves(cluster, at);
        let view = cluster.regions[at].data().view();
        assert!(!is_serving || view.vector().descends(&data), "region {at} serves a part");
        is_serving
    };
    cluster.wait_until(|cluster| EMPTIED.map(|at| serves_all(cluster, at)) == [true; 2]);

    // A region that has had its data needs no peer to serve it.
    cluster.wait(1_000);
    cluster.set_cuts(|_, _| true);
    crash(&mut cluster);
    start(&mut cluster);
    assert_eq!(EMPTIED.map(|at| serves(&cluster, at)), [true; 2]);
}

#[test]
fn founders_that_start_one_by_one_serve_as_soon_as_the_last_has_started() {
    let mut cluster = Cluster::idle(3, &WorldPlan::single(1, 1));
    let names = names(3);
    for (at, name) in names.iter().enumerate() {
        let disk = Arc::new(cluster.disks[at].for_this_process());
        let started = Box::pin(Region::start_on(disk, settings(*name, &names)));
        let started = cluster.run_all([(at, async { started.await.unwrap() })]);
        cluster.regions.extend(started);
        for region in &cluster.regions {
            assert_eq!(region.health().awaits_data(), at + 1 < names.len());
        }
    }
}
