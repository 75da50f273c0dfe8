//! Batches slow down while the state file is behind.

use std::pin::pin;
use std::sync::{Mutex, mpsc};
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::maybe_done;
use tokio::time;
use tombolo_actors::{Client, ClientContext};
use tombolo_causality::Session;
use tombolo_datatypes::Operation;
use tombolo_replication::read_router::Hop;
use tombolo_replication::request::{ItemWrite, Ttl, WriteOptions};

use crate::disk::Call;
use crate::{STATE, TestRegion};

/// Starts a region whose state file stays behind until the sender is dropped.
async fn start_behind() -> (TestRegion, mpsc::Sender<()>) {
    let running = TestRegion::start(|settings| {
        settings.overlay.seal_bytes = 64 << 10;
        settings.overlay.sealed_layers_max = 1;
    })
    .await;
    let (release, permits) = mpsc::channel::<()>();
    let permits = Mutex::new(permits);
    running.disk.set_hook(move |name, call| {
        if (name, call) == (STATE, Call::Sync) {
            permits.lock().unwrap().recv().ok();
        }
        Ok(())
    });
    running.put("large", &format!("{:?}", "v".repeat(64 << 10))).await.unwrap();
    assert!(running.region.view().is_state_behind());
    (running, release)
}

/// Writes the item `batched` in a batch.
async fn batch(running: &TestRegion, options: WriteOptions) {
    let writes = [ItemWrite {
        table: "notes".to_owned(),
        key: running.item("batched").key,
        operation: Operation::Put(1.into()),
        condition: None,
        ttl: Ttl::Unnamed,
    }];
    let mut context = ClientContext::new(Hop::First, Session::new());
    let results = Client::new(&running.region, &mut context).batch(&writes, &options).await;
    assert!(results.unwrap()[0].is_ok());
}

/// Starts a batch, lets `delay` pass, and returns true if a single write then overtakes the batch.
async fn is_overtaken(timeout: Duration, delay: Duration) -> bool {
    let (running, release) = start_behind().await;
    let mut options = WriteOptions::default();
    options.guarantees.timeout = timeout;
    let is_overtaken = {
        let mut batch = pin!(maybe_done(batch(&running, options)));
        time::pause();
        assert!(batch.as_mut().now_or_never().is_none());
        time::sleep(delay).await;
        batch.as_mut().now_or_never();
        time::resume();
        running.put("single", "1").await.unwrap();
        let batched = running.region.view().get(&running.item("batched")).unwrap();
        batch.await;
        batched.is_none()
    };
    assert!(running.region.view().is_state_behind());
    drop(release);
    running.region.stop().await;
    is_overtaken
}

#[actix_rt::test]
async fn a_batch_waits_a_second_for_the_state_file_and_a_single_write_passes_it() {
    let timeout = Duration::from_mins(1);
    assert!(is_overtaken(timeout, Duration::from_millis(900)).await);
    assert!(!is_overtaken(timeout, Duration::from_millis(1_100)).await);
}

#[actix_rt::test]
async fn a_batch_waits_no_longer_than_its_timeout() {
    let timeout = Duration::from_millis(200);
    assert!(is_overtaken(timeout, Duration::from_millis(100)).await);
    assert!(!is_overtaken(timeout, Duration::from_millis(300)).await);
}
