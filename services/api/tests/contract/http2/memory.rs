//! Many streams and long heads count in the memory budget, and a quiet client does not.

use std::time::Duration;

use actix_web::web::Bytes;
use h2::Reason;
use tokio::task::yield_now;
use tombolo_region::memory::{MemoryBudget, Purpose, Reservation};
use tombolo_settings::MEMORY_BYTES_MIN;

use super::{connect, handshake, head, send, start};
use crate::space;

const ITEM: &str = "/v1/tables/reg/items/k";

/// Takes all of a purpose's cap but `free_bytes`.
fn fill(budget: &MemoryBudget, purpose: Purpose, free_bytes: usize) -> Reservation {
    let mut others = budget.account().empty(purpose);
    others.set(budget.usage(purpose).bytes_max - free_bytes);
    others
}

#[actix_rt::test]
async fn unread_answers_get_further_streams_refused_but_not_a_quiet_client() {
    let (running, authority) =
        start(|settings| settings.region.memory_bytes_max = MEMORY_BYTES_MIN).await;
    running.put(ITEM, &format!("\"{}\"", "v".repeat(30_000))).await.assert_success();
    let budget = running.region().memory();
    let others = fill(budget, Purpose::Connections, 256 << 10);

    let stream = handshake(running.api, &authority).await;
    let opening = h2::client::Builder::new().initial_window_size(0).handshake::<_, Bytes>(stream);
    let (mut slow, connection) = opening.await.unwrap();
    tokio::spawn(connection);
    let mut unread = Vec::new();
    // An outsider holds only a piece of each answer.
    let unread_max = if space::is_relayed() { 32 } else { 12 };
    let refusal = loop {
        assert!(unread.len() < unread_max, "no stream was refused");
        match slow.send_request(head("GET", ITEM), true).unwrap().0.await {
            Ok(response) => unread.push(response),
            Err(error) => break error,
        }
    };
    assert_eq!(refusal.reason(), Some(Reason::REFUSED_STREAM));
    assert!(unread.len() > 4);

    let (quiet, _) = connect(running.api, &authority).await;
    assert_eq!(send(&quiet, "GET", ITEM, "").await.0, 200);
    assert_eq!(send(&quiet, "PUT", ITEM, "1").await.0, 200);
    drop(unread);
    while budget.usage(Purpose::Connections).bytes > others.bytes() {
        yield_now().await;
    }
    assert_eq!(send(&slow, "HEAD", ITEM, "").await.0, 200);
    running.stop().await;
}

#[actix_rt::test]
async fn a_long_head_waits_for_memory_in_both_versions_of_http() {
    let (running, authority) = start(|settings| {
        settings.region.memory_bytes_max = MEMORY_BYTES_MIN;
        if space::is_relayed() {
            // An idle tunnel keeps its buffers until it ends.
            settings.http.keep_alive = Duration::from_secs(4);
        }
    })
    .await;
    let budget = running.region().memory();
    let padding = "p".repeat(100_000);
    for version in [2, 1] {
        let mut others = budget.account().empty(Purpose::Work);
        others.resize(MEMORY_BYTES_MIN).await.unwrap();
        let light: Vec<_> =
            core::iter::from_fn(|| budget.account().try_reserve(Purpose::Work, 64 << 10).ok())
                .collect();
        let (mut client, _) = connect(running.api, &authority).await;
        let mut long = Box::pin(async {
            if version == 1 {
                return running.call("GET", ITEM, &format!("X: {padding}\r\n"), "").await.status;
            }
            let mut request = head("GET", ITEM);
            request.headers_mut().insert("x", padding.parse().unwrap());
            client.send_request(request, true).unwrap().0.await.unwrap().status().as_u16()
        });
        while !budget.has_waiters() {
            tokio::select! {
                _ = &mut long => panic!("the head has not waited in HTTP/{version}"),
                () = yield_now() => {}
            }
        }
        assert_eq!(running.get(ITEM).await.status, 404);
        drop((others, light));
        assert_eq!(long.await, 404);
        drop(client);
        while budget.usage(Purpose::Queued).bytes > 0 {
            yield_now().await;
        }
    }
    running.stop().await;
}
