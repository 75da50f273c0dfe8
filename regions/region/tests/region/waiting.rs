//! A write waits for its large items and for room, and other writes pass it.

use std::sync::mpsc;

use futures_util::future::join_all;
use parking_lot::Mutex;
use tokio::task::{spawn_local, yield_now};
use tombolo_causality::Session;
use tombolo_region::{Client, ClientContext, SubmitError};
use tombolo_replication::leader::{ItemCommand, WriteCommand};
use tombolo_replication::read_router::Hop;
use tombolo_replication::request::{ItemWrite, Ttl, WriteOptions};

use crate::disk::Call;
use crate::turns::{hold_syncs, put};
use crate::{STATE, TestRegion};

const LARGE_KEYS: [&str; 3] = ["a", "b", "c"];

/// Starts a region whose large items are only on disk. Its cache holds none of them.
async fn with_large_items() -> TestRegion {
    let running = TestRegion::start(|settings| {
        settings.overlay.seal_bytes = 64 << 10;
        settings.overlay.sealed_layers_max = 8;
        settings.overlay.recent_bytes_max = 0;
        settings.overlay.collections_bytes_max = 0;
        settings.state.cache_bytes = 0;
    })
    .await;
    for key in LARGE_KEYS {
        running
            .region
            .data()
            .submit(ItemCommand::new(running.item(key), put(100_000)).into())
            .await
            .unwrap();
    }
    while running.region.data().view().overlay_bytes() > 0 {
        yield_now().await;
    }
    running
}

fn loads(running: &TestRegion) -> u64 {
    running.region.data().view().collection_use().loads
}

async fn await_waiting_writes(running: &TestRegion, count: u64) {
    while running.region.metrics().parked_writes.get() < count {
        yield_now().await;
    }
}

#[actix_rt::test]
async fn writers_of_a_large_item_share_one_load_and_others_pass_them() {
    let running = with_large_items().await;
    running.put("small", "1").await.unwrap();
    let (release, permits) = mpsc::channel::<()>();
    let permits = Mutex::new(permits);
    running.disk.set_hook(move |name, call| {
        let thread = std::fs::read_to_string("/proc/thread-self/comm")?;
        if (name, call, thread.trim()) == (STATE, Call::Read, "blocking") {
            permits.lock().recv().ok();
        }
        Ok(())
    });
    let waiting = ["1", "2"].map(|value| spawn_local(running.put("a", value)));
    await_waiting_writes(&running, 2).await;
    let passed = running.put("small", "2").await.unwrap().dot.seq;
    drop(release);
    let answers = join_all(waiting).await.into_iter();
    let places: Vec<_> = answers.map(|answer| answer.unwrap().unwrap().dot.seq - passed).collect();
    assert_eq!(places, [1, 2]);
    assert_eq!(loads(&running), 1);
    running.region.stop().await;
}

#[actix_rt::test]
async fn a_transaction_ends_though_its_items_exceed_the_cache() {
    let running = with_large_items().await;
    let items = LARGE_KEYS.iter().map(|key| ItemCommand::new(running.item(key), put(1))).collect();
    running.region.data().submit(WriteCommand { items, ..WriteCommand::default() }).await.unwrap();
    assert_eq!(loads(&running), 3);
    running.region.stop().await;
}

#[actix_rt::test]
async fn a_batch_loads_each_item_once() {
    let running = with_large_items().await;
    let writes = LARGE_KEYS.iter().cycle().take(30).map(|key| ItemWrite {
        table: "notes".to_owned(),
        key: running.item(key).key,
        operation: put(1),
        condition: None,
        ttl: Ttl::Unnamed,
    });
    let writes: Vec<_> = writes.collect();
    let mut context = ClientContext::new(Hop::First, Session::new());
    let results =
        Client::new(&running.region, &mut context).batch(&writes, &WriteOptions::default()).await;
    assert!(results.unwrap().iter().all(Result::is_ok));
    assert_eq!(loads(&running), 3);
    running.region.stop().await;
}

#[actix_rt::test]
async fn writes_wait_for_the_state_file_until_as_many_wait_as_the_mailbox_takes() {
    const MAILBOX: u8 = 16;
    let running = TestRegion::start(|settings| {
        settings.leader.mailbox_commands_max = MAILBOX.into();
        settings.overlay.seal_bytes = 1;
        settings.overlay.sealed_layers_max = 1;
    })
    .await;
    let (release, _) = hold_syncs(&running, STATE);
    let waiting_writes = || running.region.metrics().parked_writes.get();
    let mut writes = Vec::new();
    let refusal = loop {
        let before = waiting_writes();
        let write = spawn_local(running.put("k", "1"));
        while !write.is_finished() && waiting_writes() <= before {
            yield_now().await;
        }
        if !write.is_finished() {
            writes.push(write);
        } else if let Err(refusal) = write.await.unwrap() {
            break refusal;
        }
    };
    assert!(matches!(refusal, SubmitError::Overloaded), "{refusal:?}");
    assert!(writes.len() >= MAILBOX.into());
    drop(release);
    for write in writes {
        write.await.unwrap().unwrap();
    }
    running.region.stop().await;
}
