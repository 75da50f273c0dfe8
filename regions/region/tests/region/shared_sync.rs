//! Batches that arrive during a disk sync share the next one.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, mpsc};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::net::TcpSocket;
use tokio::task::yield_now;
use tokio::time::timeout;
use tombolo_causality::RegionId;
use tombolo_settings::MemberSettings;
use tombolo_settings::Settings;

use crate::disk::Call;
use crate::{FIRST_SEGMENT, TestRegion, start};

const BATCHES: u64 = 20;
/// A generous timeout, since all traffic is local.
const TIMEOUT: Duration = Duration::from_secs(20);

fn set_members(settings: &mut Settings, members: [(&str, &str); 2]) {
    let member = |(name, address): (&str, &str)| MemberSettings {
        name: RegionId::new(name).unwrap(),
        replication: address.parse().unwrap(),
    };
    settings.cluster.regions = members.map(member).into();
    settings.replication.identity_check = Duration::from_millis(1);
}

async fn until(what: &str, mut condition: impl FnMut() -> bool) {
    let waited = timeout(TIMEOUT, async {
        while !condition() {
            yield_now().await;
        }
    });
    assert!(waited.await.is_ok(), "{what}: not within {TIMEOUT:?}");
}

/// With one sync per batch, three regions at 1,000 writes/s and 4 ms per sync would fall ever further behind.
#[actix_rt::test]
async fn batches_arriving_during_a_sync_share_the_next_one() {
    let closed = TcpSocket::new_v4().unwrap();
    closed.bind(([127, 0, 0, 1], 0).into()).unwrap();
    let nowhere = &*closed.local_addr().unwrap().to_string();
    let (there, disk, _directory) = start("eu-west", |settings| {
        set_members(settings, [("us-east", nowhere), ("eu-west", nowhere)]);
    })
    .await;
    let address = there.cluster().replication_address().to_string();
    let here = TestRegion::start(|settings| {
        set_members(settings, [("us-east", nowhere), ("eu-west", &address)]);
    })
    .await;
    here.put("0", "0").await.unwrap();
    let is_there = |key: &str| there.data().view().get(&here.item(key)).unwrap().is_some();
    until("a write arrives", || is_there("0")).await;

    let (release, permits) = mpsc::channel::<()>();
    let permits = Mutex::new(permits);
    let syncs = Arc::new(AtomicU64::new(0));
    let counted = Arc::clone(&syncs);
    disk.set_hook(move |name, call| {
        if (name, call) == (FIRST_SEGMENT, Call::Sync) {
            counted.fetch_add(1, Ordering::SeqCst);
            // Block until the test drops the sender.
            permits.lock().recv().ok();
        }
        Ok(())
    });
    let link_here = || here.region.cluster().links().remove(0);
    for nth in 1..=BATCHES {
        let sent = link_here().batches_sent;
        here.put(&nth.to_string(), "0").await.unwrap();
        until("it is shipped by itself", || link_here().batches_sent > sent).await;
    }
    let sent = link_here().bytes_sent;
    until("all of it arrives", || there.cluster().links()[0].bytes_received >= sent).await;
    until("the first sync has begun", || syncs.load(Ordering::SeqCst) > 0).await;
    assert_eq!(syncs.load(Ordering::SeqCst), 1);

    drop(release);
    until("all of it is shown", || is_there(&BATCHES.to_string())).await;
    let syncs = syncs.load(Ordering::SeqCst);
    // The last batches may not have reached the leader when the disk resumed.
    assert!(syncs <= 4, "{syncs} syncs for {BATCHES} batches");
}
