//! This test shows that ended incarnations cost a write no bytes in the journals and on the links.

use crate::test_cluster::Cluster;

const RESTARTS: usize = 20;
const WRITES: u64 = 10;

/// The bytes that one write of the first region costs.
#[derive(Debug)]
struct Cost {
    /// The bytes that the write adds to the journals of both regions.
    journals: u64,
    batch: u64,
    /// The shortest acknowledgement. The answer to a heartbeat has the whole vector.
    acknowledgement: u64,
}

fn journal_bytes(cluster: &Cluster) -> u64 {
    cluster.regions.iter().map(|region| region.metrics().journal_bytes.get()).sum()
}

fn cost(cluster: &mut Cluster) -> Cost {
    // The first write may state the bases, and heartbeats must have told the regions what both have.
    cluster.put([0], 2);
    cluster.wait(3_000);
    let before = journal_bytes(cluster);
    let traffic = cluster.traffic(|cluster| (0..WRITES).for_each(|_| cluster.put([0], 2)));
    Cost {
        journals: (journal_bytes(cluster) - before) / WRITES,
        batch: traffic.batches.bytes_each(),
        acknowledgement: traffic.acknowledgements.least_bytes.unwrap(),
    }
}

#[test]
fn restarts_during_an_outage_make_later_writes_no_larger() {
    let mut cluster = Cluster::start(2, 1);
    let new = cost(&mut cluster);
    cluster.set_cuts(|from, to| from != to);
    for _ in 0..RESTARTS {
        cluster.restart(0);
        cluster.put([0], 1);
    }
    cluster.set_cuts(|_, _| false);
    cluster.wait_until(|cluster| cluster.is_linked() && cluster.has_converged());
    assert!(cluster.regions[1].data().view().vector().len() > RESTARTS);
    let old = cost(&mut cluster);
    // All these incarnations together cost less than one did before protocol 5.
    let is_close = |old: u64, new: u64| old < new + 20;
    assert!(is_close(old.journals, new.journals), "{old:?} after {new:?}");
    assert!(is_close(old.batch, new.batch), "{old:?} after {new:?}");
    assert!(is_close(old.acknowledgement, new.acknowledgement), "{old:?} after {new:?}");
}
