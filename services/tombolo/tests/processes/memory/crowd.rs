//! Each limit of a request is safe alone, but 32 pushes of 64 MiB are eight times a bound of 256 MiB.
//! So a crowd sends the largest requests at once, while a quiet client must be served.
//!
//! By default the crowd sends every kind once. With `TOMBOLO_EACH_KIND=1`, all its clients then send each kind together.

use std::sync::Barrier;
use std::thread;
use std::time::Duration;

use parking_lot::Mutex;
use serde_json::json;

use super::largest::{self, RequestKind};
use super::leave_out_defaults;
use crate::support::{LocalCluster, LocalRegion, RespClient, item, listen_for_redis, throttle};

const BOUND_BYTES: usize = 256 << 20;
const CLIENTS: usize = 32;
const QUIET_PAUSE: Duration = Duration::from_millis(20);

#[test]
fn the_largest_requests_of_32_clients_fit_the_bound_and_a_quiet_client_is_served() {
    let mut cluster = LocalCluster::unstarted_alone(&|settings| {
        settings.region.memory_bytes_max = BOUND_BYTES;
        listen_for_redis(settings);
    });
    let region = cluster.at_mut("a");
    leave_out_defaults(region);
    region.start_and_catch_up();
    largest::store_large_items(region);
    region.define("quiet", "counter");
    assert_within_bound(region, "one client");

    beside_a_quiet_client(region, || send_all_kinds(region));
    assert_within_bound(region, "all kinds");
    if std::env::var_os("TOMBOLO_EACH_KIND").is_some() {
        for (nth, kind) in largest::KINDS.iter().enumerate() {
            beside_a_quiet_client(region, || send_together(region, kind, (nth + 2) * CLIENTS));
            assert_within_bound(region, kind.name);
        }
    }
}

/// Sends one request of each kind. All must succeed in the end.
fn send_all_kinds(region: &LocalRegion) {
    assert!(largest::KINDS.len() >= CLIENTS);
    let start = &Barrier::new(largest::KINDS.len());
    thread::scope(|scope| {
        for (nth, kind) in largest::KINDS.iter().enumerate() {
            scope.spawn(move || {
                let request = (kind.build)(nth + 1);
                start.wait();
                request.send_until_served(region, kind.name);
            });
        }
    });
}

/// Sends one kind from all clients. The region may ask them to retry, but must serve at least one.
fn send_together(region: &LocalRegion, kind: &RequestKind, first_id: usize) {
    let start = &Barrier::new(CLIENTS);
    let refusals = &Mutex::new(Vec::new());
    thread::scope(|scope| {
        for id in first_id..first_id + CLIENTS {
            scope.spawn(move || {
                let request = (kind.build)(id);
                start.wait();
                if let Err(refusal) = request.send(region, kind.name) {
                    refusals.lock().push(refusal);
                }
            });
        }
    });
    let refusals = refusals.lock();
    assert!(refusals.len() < CLIENTS, "{}: {refusals:?}", kind.name);
}

/// Writes and reads through REST and Redis until `load` ends. None of these requests may be refused.
fn beside_a_quiet_client(region: &LocalRegion, load: impl FnOnce() + Send) {
    let mut rest = region.client();
    let mut redis = RespClient::to(region);
    let path = item("quiet", "visits");
    thread::scope(|scope| {
        let load = scope.spawn(load);
        while !load.is_finished() {
            let written = rest.call("PATCH", &path, Some(&json!({"increment": 1}))).unwrap();
            let visits = &written.expect(200)["value"];
            assert_eq!(&rest.call("GET", &path, None).unwrap().expect(200)["value"], visits);
            assert_eq!(redis.ask("INCR visits; GET visits"), format!("{visits}; {visits}"));
            throttle(QUIET_PAUSE);
        }
    });
}

fn assert_within_bound(region: &LocalRegion, load: &str) {
    let peak_bytes = region.process().peak_bytes().unwrap();
    assert!(peak_bytes <= BOUND_BYTES as u64, "{load}: {} MiB", peak_bytes >> 20);
}
