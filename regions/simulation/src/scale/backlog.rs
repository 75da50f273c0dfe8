//! This test bounds the allocations with which a change of a backlog is read, shipped and applied.
//!
//! It takes the difference between two backlogs, which leaves out what a new connection costs. The count includes the
//! simulated disk and network, and the materializer.

use crate::test_cluster::Cluster;

const BURST: usize = 200;

fn allocations_to_drain(bursts: usize) -> u64 {
    let mut cluster = Cluster::start(2, 1);
    cluster.set_cuts(|from, to| from != to);
    cluster.wait(1_500);
    for _ in 0..bursts {
        cluster.put([0; BURST], 1);
    }
    cluster.set_cuts(|_, _| false);
    let drain = || {
        cluster.wait_until(Cluster::has_converged);
    };
    allocation_counter::measure(drain).count_total
}

#[test]
fn a_change_of_a_backlog_stays_within_its_allocations() {
    let each = (allocations_to_drain(6) - allocations_to_drain(1)) / (5 * BURST as u64);
    assert!(each <= 34, "{each} allocations");
}
