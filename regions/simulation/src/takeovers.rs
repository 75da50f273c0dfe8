//! These tests move a region's lease between two nodes while its peer is away.

use core::time::Duration;
use std::sync::Arc;

use futures_util::future::join;
use tokio::time::sleep;
use tombolo_region::{Node, Process, Region};
use tombolo_replication::Strategy;
use tombolo_storage::database::MemoryDatabase;
use tombolo_tls::Tls;

use crate::WorldPlan;
use crate::disk::SimulatedDisk;
use crate::engine::SimulatedEngine;
use crate::test_cluster::{Cluster, TABLE};

const TAKEOVERS: u64 = 32;
const LEASE: Duration = Duration::from_millis(200);

#[derive(Clone, Copy)]
enum End {
    Stop,
    Kill,
}

/// Two regions, of which the first is in a database.
struct Pair {
    cluster: Cluster,
    database: Arc<MemoryDatabase>,
}

impl Pair {
    fn start() -> Self {
        let cluster = Cluster::boot(2, &WorldPlan::single(1, 1), |_, _, settings| {
            settings.storage.lease = LEASE;
            settings.replication.identity_check = LEASE / 4;
        });
        let mut pair = Self { cluster, database: Arc::default() };
        pair.take_over(End::Kill);
        pair.cluster.wait_until(Cluster::is_linked);
        pair.cluster.define(TABLE, Strategy::MultiLeader);
        pair.cluster.put(0..2, 2);
        pair
    }

    /// Starts a node, lets it watch the holder, and then ends that.
    fn take_over(&mut self, end: End) {
        let old = self.cluster.regions[0].clone();
        let process = self.cluster.replace_process(0, &WorldPlan::single(1, 1));
        let database = Arc::clone(&self.database);
        let settings = old.settings().clone();
        let mut started = self.cluster.run_all([(0, async move {
            let node = Node::new(database, Arc::new(SimulatedDisk::new(1)), &settings).unwrap();
            let stop = async {
                sleep(LEASE / 2).await;
                if matches!(end, End::Stop) {
                    old.stop().await;
                }
                process.end();
            };
            let (lease, ()) = join(node.acquire(), stop).await;
            let tls = Tls::load(&settings).unwrap();
            let engine = Arc::new(SimulatedEngine);
            Region::start_leased(lease.unwrap(), Process::new(&settings, tls), settings, engine)
                .await
                .unwrap()
        })]);
        self.cluster.regions[0] = started.remove(0);
    }

    fn converge(&self) {
        self.cluster.set_cuts(|_, _| false);
        self.cluster.wait_until(|it| it.is_linked() && it.has_converged());
    }
}

#[test]
fn takeovers_add_no_entry_to_the_vectors() {
    let mut pair = Pair::start();
    pair.cluster.set_cuts(|from, to| from != to);
    let own = pair.cluster.regions[0].replica();
    let before = Arc::clone(pair.cluster.regions[0].data().view().vector());
    for nth in 0..TAKEOVERS {
        pair.take_over(if nth % 8 == 0 { End::Kill } else { End::Stop });
        pair.cluster.put([0], 1);
        assert_eq!(pair.cluster.regions[0].replica(), own, "takeover {nth}");
    }
    pair.converge();
    let after = Arc::clone(pair.cluster.regions[1].data().view().vector());
    assert_eq!(after.len(), before.len());
    assert!(after.get(&own) >= before.get(&own) + TAKEOVERS);
}

#[test]
fn a_takeover_after_a_restore_reuses_no_dot_of_a_silent_peer() {
    let mut pair = Pair::start();
    let database = Arc::clone(&pair.database);
    let earlier = pair.database.copy();
    let old = pair.cluster.regions[0].replica();
    pair.cluster.put([0], 2);
    pair.cluster.set_cuts(|from, to| from != to);
    // The next node starts afterwards, so it cannot know of the restore.
    database.restore(&earlier);
    pair.take_over(End::Kill);
    assert_ne!(pair.cluster.regions[0].replica(), old);
    pair.cluster.put([0], 1);
    pair.converge();
}
