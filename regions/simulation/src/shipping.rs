//! Changes leave at once for an idle link or a waiting client, and otherwise share frames.

use core::time::Duration;

use tokio::time::{Instant, sleep};
use tombolo_causality::{Dot, Session};
use tombolo_datatypes::Operation;
use tombolo_region::{Client, ClientContext, Region};
use tombolo_replication::read_router::Hop;
use tombolo_replication::request::{ItemWrite, Ttl, WriteOptions};
use tombolo_replication::{Acks, Key, Strategy};

use crate::test_cluster::{Cluster, TABLE};
use crate::write_pipeline::make_first_region_the_home;

const MS: Duration = Duration::from_millis(1);
/// The mean of this many samples hides most of the network's jitter.
const SAMPLES: u32 = 50;

async fn put(region: &Region, table: &str, w: Option<usize>) -> Dot {
    let table = table.to_owned();
    let key = Key::new("k").unwrap();
    let operation = Operation::Put(1.into());
    let write = ItemWrite { table, key, operation, condition: None, ttl: Ttl::Unnamed };
    let mut options = WriteOptions::default();
    options.guarantees.w = w;
    let mut context = ClientContext::new(Hop::First, Session::new());
    Client::new(region, &mut context).write(&[write], &options).await.unwrap().dot.unwrap()
}

/// Starts three distant regions, with the further table `load`.
fn start() -> Cluster {
    let cluster = Cluster::start(3, 1);
    cluster.define("load", Strategy::MultiLeader);
    cluster
}

/// Lets the first region take 500 writes a second from now on.
fn start_load(cluster: &Cluster) {
    let region = cluster.regions[0].clone();
    cluster.spawn(0, async move {
        loop {
            let region = region.clone();
            tokio::join!(biased; put(&region, "load", None), sleep(2 * MS));
        }
    });
    cluster.wait(1_000);
}

/// Returns the mean time that `sample` takes in the region `at`.
fn mean(cluster: &Cluster, at: usize, sample: impl AsyncFn() + 'static) -> Duration {
    let samples = async move {
        let mut total = Duration::ZERO;
        for nth in 0..SAMPLES {
            // The samples must not keep in step with the links' ticks.
            sleep((400 + nth) * MS).await;
            let began = Instant::now();
            sample().await;
            total += began.elapsed();
        }
        total / SAMPLES
    };
    cluster.run_all([(at, samples)])[0]
}

/// Returns the mean time until a write of the first region is visible in the second.
fn lag(cluster: &Cluster) -> Duration {
    let [writer, reader] = [0, 1].map(|at| cluster.regions[at].clone());
    mean(cluster, 0, async move || {
        let dot = put(&writer, TABLE, None).await;
        while !reader.data().view().vector().contains(&dot) {
            sleep(MS).await;
        }
    })
}

/// Returns the mean time of a write in the first region.
fn write_time(cluster: &Cluster, w: Option<usize>) -> Duration {
    let region = cluster.regions[0].clone();
    mean(cluster, 0, async move || {
        put(&region, TABLE, w).await;
    })
}

#[test]
fn a_busy_distant_link_shares_its_frames_and_lags_little_more_than_an_idle_one() {
    let mut cluster = start();
    let idle = lag(&cluster);
    start_load(&cluster);
    let before = cluster.regions[0].data().view().vector().get(&cluster.regions[0].replica());
    let traffic = cluster.traffic(|cluster| cluster.wait(2_000));
    let after = cluster.regions[0].data().view().vector().get(&cluster.regions[0].replica());
    let frames_to_each = traffic.batches.frames / 2;
    assert!(2 * frames_to_each < after - before, "{frames_to_each} of {}", after - before);

    let busy = lag(&cluster);
    assert!(idle + MS < busy && busy < idle * 5 / 4, "{idle:?}, {busy:?}");
}

#[test]
fn a_write_that_waits_for_its_peers_does_not_gather() {
    let cluster = start();
    let idle = write_time(&cluster, Some(3));
    start_load(&cluster);
    let busy = write_time(&cluster, Some(3));
    assert!(busy < idle + 2 * MS, "{idle:?}, {busy:?}");
}

#[test]
fn a_write_that_waits_for_its_followers_does_not_gather() {
    let cluster = start();
    make_first_region_the_home(&cluster, Acks::Sync);
    let idle = write_time(&cluster, None);
    start_load(&cluster);
    let busy = write_time(&cluster, None);
    assert!(busy < idle + 2 * MS, "{idle:?}, {busy:?}");
}
