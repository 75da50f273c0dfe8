//! Large writes take turns and wait for the state file, and small ones pass them.

use std::pin::pin;
use std::sync::mpsc;

use futures_util::FutureExt as _;
use futures_util::future::join_all;
use parking_lot::Mutex;
use tombolo_causality::Session;
use tombolo_datatypes::{JsonText, Operation};
use tombolo_region::{Client, ClientContext, ConfirmationScope};
use tombolo_replication::TableName;
use tombolo_replication::leader::{ItemCommand, TableCommand, TableOperation};
use tombolo_replication::read_router::Hop;
use tombolo_replication::request::{
    EntryResult, ErrorCode, ItemWrite, RequestOutcome, Ttl, WriteOptions,
};

use crate::disk::Call;
use crate::{FIRST_SEGMENT, STATE, TestRegion};

/// A value of this length is prepared outside the leader, and two fill a slice.
const LONG_BYTES: usize = 700_000;

pub(crate) fn put(bytes: usize) -> Operation {
    Operation::Put(JsonText::string(&"v".repeat(bytes)))
}

/// Holds the syncs of `file` until the sender is dropped. The receiver learns of each.
pub(crate) fn hold_syncs(
    running: &TestRegion,
    file: &'static str,
) -> (mpsc::Sender<()>, mpsc::Receiver<()>) {
    let (release, permits) = mpsc::channel();
    let (report, begun) = mpsc::channel();
    let permits = Mutex::new(permits);
    running.disk.set_hook(move |name, call| {
        if (name, call) == (file, Call::Sync) {
            report.send(()).ok();
            permits.lock().recv().ok();
        }
        Ok(())
    });
    (release, begun)
}

/// Writes long values under the keys from 0 to 4.
async fn long_batch(running: &TestRegion) -> Vec<EntryResult> {
    let writes = ["0", "1", "2", "3", "4"].map(|key| ItemWrite {
        table: "notes".to_owned(),
        key: running.item(key).key,
        operation: put(LONG_BYTES),
        condition: None,
        ttl: Ttl::Unnamed,
    });
    let mut context = ClientContext::new(Hop::First, Session::new());
    Client::new(&running.region, &mut context)
        .batch(&writes, &WriteOptions::default())
        .await
        .unwrap()
}

fn has_item(running: &TestRegion, key: &str) -> bool {
    running.region.data().view().get(&running.item(key)).unwrap().is_some()
}

#[actix_rt::test]
async fn a_batch_waits_for_the_state_file_between_slices_and_small_writes_pass_it() {
    let running = TestRegion::start(|settings| {
        settings.journal.segment_bytes = 4 << 20;
        settings.overlay.seal_bytes = 64 << 10;
        settings.overlay.sealed_layers_max = 1;
    })
    .await;
    let (release, begun) = hold_syncs(&running, STATE);
    let mut batch = pin!(long_batch(&running));
    assert!(batch.as_mut().now_or_never().is_none());
    begun.recv().unwrap();
    for _ in 0..10 {
        assert!(batch.as_mut().now_or_never().is_none());
        running.put("small", "1").await.unwrap();
    }
    assert!(has_item(&running, "1") && !has_item(&running, "2"));
    assert_eq!(running.region.metrics().preparations.get(), 1);
    drop(release);
    assert!(batch.await.iter().all(Result::is_ok));
    running.region.stop().await;
}

#[actix_rt::test]
async fn a_table_that_is_dropped_between_slices_refuses_only_the_later_entries() {
    let running = TestRegion::start(|settings| settings.journal.segment_bytes = 4 << 20).await;
    let mut batch = pin!(long_batch(&running));
    assert!(batch.as_mut().now_or_never().is_none());
    // This write waits for the first slice, which has reserved its item.
    running.put("0", "1").await.unwrap();
    let name = TableName::new("notes").unwrap();
    let drop =
        TableCommand { name, operation: TableOperation::Drop, condition: None, request: None };
    running.region.cluster().call_table(drop, ConfirmationScope::Here).await.unwrap();
    let failures = batch
        .await
        .into_iter()
        .map(|result| result.err().map(|failure| (failure.code, failure.outcome)));
    let refused = Some((ErrorCode::NoSuchTable, RequestOutcome::NotApplied));
    assert_eq!(failures.collect::<Vec<_>>(), [None, None, refused, refused, refused]);
    running.region.stop().await;
}

/// Puts writes of these keys and lengths into the mailbox during a sync. Returns the place of each in the log.
async fn log_order(running: &TestRegion, writes: &[(&str, usize)]) -> Vec<u64> {
    let submit = |(key, bytes): &(&str, usize)| {
        running.region.data().submit(ItemCommand::new(running.item(key), put(*bytes)).into())
    };
    let (release, begun) = hold_syncs(running, FIRST_SEGMENT);
    let first = submit(&("first", 1));
    begun.recv().unwrap();
    let answers: Vec<_> = writes.iter().map(submit).collect();
    drop(release);
    let first = first.await.unwrap().dot.seq;
    join_all(answers).await.into_iter().map(|answer| answer.unwrap().dot.seq - first).collect()
}

#[actix_rt::test]
async fn a_small_write_waits_for_one_turn_of_the_large_ones_before_it() {
    let running = TestRegion::start(|settings| settings.journal.segment_bytes = 4 << 20).await;
    let mut writes = vec![("large", 150_000); 6];
    writes.push(("small", 1));
    assert_eq!(log_order(&running, &writes).await, [1, 2, 4, 5, 6, 7, 3]);
    running.region.stop().await;
}

#[actix_rt::test]
async fn only_the_writers_of_its_item_wait_for_a_preparation() {
    let running = TestRegion::start(|settings| settings.journal.segment_bytes = 4 << 20).await;
    let writes = [("hot", LONG_BYTES), ("hot", LONG_BYTES), ("hot", 1), ("other", 1)];
    assert_eq!(log_order(&running, &writes).await, [2, 4, 3, 1]);
    let metrics = running.region.metrics();
    assert_eq!([metrics.preparations.get(), metrics.preparations_outdated.get()], [2, 0]);
    running.region.stop().await;
}
