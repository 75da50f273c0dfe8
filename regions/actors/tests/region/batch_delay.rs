//! Batches slow down while the state file is behind.

use std::pin::pin;
use std::sync::{Mutex, mpsc};

use futures_util::FutureExt as _;
use tombolo_actors::{Client, ClientContext};
use tombolo_causality::Session;
use tombolo_datatypes::Operation;
use tombolo_replication::read_router::Hop;
use tombolo_replication::request::{ItemWrite, Ttl, WriteOptions};

use crate::disk::Call;
use crate::{STATE, TestRegion};

#[actix_rt::test]
async fn a_batch_waits_a_while_for_the_state_file_and_a_single_write_passes_it() {
    let running = TestRegion::start(|settings| {
        settings.overlay.seal_bytes = 64 << 10;
        settings.overlay.sealed_layers_max = 1;
    })
    .await;
    let (release, permits) = mpsc::channel::<()>();
    let permits = Mutex::new(permits);
    running.disk.set_hook(move |name, call| {
        if (name, call) == (STATE, Call::Sync) {
            // Block until the test drops the sender.
            permits.lock().unwrap().recv().ok();
        }
        Ok(())
    });
    running.put("large", &format!("{:?}", "v".repeat(64 << 10))).await.unwrap();
    assert!(running.region.view().is_state_behind());

    let item = running.item("batched");
    let writes = [ItemWrite {
        table: "notes".to_owned(),
        key: item.key.clone(),
        operation: Operation::Put(1.into()),
        condition: None,
        ttl: Ttl::Unnamed,
    }];
    let mut context = ClientContext::new(Hop::First, Session::new());
    let (mut client, options) =
        (Client::new(&running.region, &mut context), WriteOptions::default());
    let mut batch = pin!(client.batch(&writes, &options));
    assert!(batch.as_mut().now_or_never().is_none());
    running.put("single", "1").await.unwrap();
    assert_eq!(running.region.view().get(&item).unwrap(), None);

    assert!(batch.await.unwrap()[0].is_ok());
    assert!(running.region.view().is_state_behind());
    drop(release);
    running.region.stop().await;
}
