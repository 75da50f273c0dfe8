//! This test bounds the allocations of each path from a client's socket to the journal and back.
//!
//! The allocator counts for the whole process, so no other test may share this file. Timers only add to a round's
//! count, so the lowest of many rounds is the path's own. A bound leaves a few for the way in which a group closes,
//! which depends on the disk. Lower it when you remove an allocation.
#![expect(clippy::unwrap_used, reason = "what a test sets up either works or fails the test")]

use std::alloc::System;
use std::net::TcpListener;
use std::sync::Arc;

use stats_alloc::{INSTRUMENTED_SYSTEM, StatsAlloc};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tombolo_api::{Listeners, Servers};
use tombolo_redis::Redis;
use tombolo_region::Region;
use tombolo_settings::{Listener, Settings};
use tombolo_storage::disk::RealDisk;

#[global_allocator]
static ALLOCATOR: &StatsAlloc<System> = &INSTRUMENTED_SYSTEM;

const ROUNDS: usize = 50;

/// A Redis command, the end of its reply, the length of its pipeline, and the most allocations for that pipeline.
const PIPELINES: [(&str, &str, usize, usize); 6] = [
    ("SET key:# xxx", "+OK\r\n", 1, 52),
    ("SET key:# xxx", "+OK\r\n", 100, 1_320),
    ("GET key:#", "xxx\r\n", 1, 8),
    ("GET key:#", "xxx\r\n", 100, 320),
    ("INCR counter:#", "\r\n", 100, 2_220),
    ("HSET hash field:# xxx", "\r\n", 100, 950),
];

fn pipeline(command: &str, length: usize) -> String {
    let encode = |number: usize| {
        let command = command.replace('#', &number.to_string());
        let words: Vec<_> =
            command.split(' ').map(|word| format!("${}\r\n{word}\r\n", word.len())).collect();
        format!("*{}\r\n{}", words.len(), words.concat())
    };
    (0..length).map(encode).collect()
}

fn http(target: &str, further_headers: &str, body: &str) -> String {
    let headers = format!("host: localhost\r\ncontent-type: application/json{further_headers}");
    format!("{target} HTTP/1.1\r\n{headers}\r\ncontent-length: {}\r\n\r\n{body}", body.len())
}

/// Returns a `PUT` with a new idempotency key, which changes an indexed field and one other of four.
fn order(round: usize) -> String {
    let body =
        format!(r#"{{"customer":"c7","status":"s{round}","total":{round},"note":"fragile"}}"#);
    http("PUT /v1/tables/orders/items/o1", &format!("\r\nidempotency-key: {round:032}"), &body)
}

fn batch(length: usize) -> String {
    let entry = |number| format!(r#"{{"table":"t","key":"k{number}","put":{{"n":1}}}}"#);
    let entries: Vec<_> = (0..length).map(entry).collect();
    format!(r#"{{"writes":[{}]}}"#, entries.join(","))
}

fn is_whole_response(response: &str) -> bool {
    let Some((head, body)) = response.split_once("\r\n\r\n") else { return false };
    assert!(head.starts_with("HTTP/1.1 20") && !body.contains("\"code\""), "{response}");
    let length = head.lines().find_map(|line| line.strip_prefix("content-length: "));
    length.unwrap().parse() == Ok(body.len())
}

/// Returns the fewest allocations that an exchange has taken. The client makes none.
async fn allocations(
    client: &mut TcpStream,
    request: impl Fn(usize) -> String,
    is_whole: impl Fn(&str) -> bool,
) -> usize {
    let mut reply = Vec::with_capacity(1 << 20);
    let mut fewest = usize::MAX;
    for request in (0..ROUNDS).map(request) {
        reply.clear();
        let before = ALLOCATOR.stats();
        client.write_all(request.as_bytes()).await.unwrap();
        while !is_whole(str::from_utf8(&reply).unwrap()) {
            assert_ne!(client.read_buf(&mut reply).await.unwrap(), 0);
        }
        let round = ALLOCATOR.stats() - before;
        fewest = fewest.min(round.allocations + round.reallocations);
    }
    fewest
}

#[actix_rt::test]
async fn each_path_stays_within_its_allocations() {
    let directory = tempfile::tempdir().unwrap();
    let mut settings = Settings::for_region("us-east".parse().unwrap(), directory.path());
    settings.listen.replication = "127.0.0.1:0".parse().unwrap();
    settings.journal.segment_bytes = 1 << 20;
    let [api, admin, redis] = [(); 3].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
    let [api_address, redis_address] =
        [&api, &redis].map(|listener| listener.local_addr().unwrap());
    let listeners =
        Listeners { api, admin, redis: vec![(settings.space_name(), Listener::Redis, redis)] };
    let disk = Arc::new(RealDisk::open(directory.path()).unwrap());
    let region = Region::start_on(disk, settings).await.unwrap();
    let servers = Servers::open(region.process(), region.settings(), listeners).unwrap();
    let dispatcher = servers.dispatcher(region.settings(), None);
    let _served =
        dispatcher.serve(region.clone(), Vec::new(), Some(Redis::start(&region.restricted())));
    let mut counts = Vec::new();

    let mut client = TcpStream::connect(redis_address).await.unwrap();
    for (command, reply_end, length, bound) in PIPELINES {
        let is_whole = |replies: &str| {
            assert!(!replies.contains('-'), "{replies}");
            replies.matches(reply_end).count() == length
        };
        let count = allocations(&mut client, |_| pipeline(command, length), is_whole).await;
        counts.push((command, count, bound));
    }

    client = TcpStream::connect(api_address).await.unwrap();
    for (target, definition) in [
        ("PUT /v1/tables/t", r#"{"type":"register"}"#),
        ("PUT /v1/tables/orders", r#"{"type":"document","indexes":{"i":{"fields":["/status"]}}}"#),
    ] {
        allocations(&mut client, |_| http(target, "", definition), is_whole_response).await;
    }
    for (target, body, bound) in [
        ("PUT /v1/tables/t/items/k", r#"{"n":1}"#, 56),
        ("GET /v1/tables/t/items/k", "", 18),
        ("POST /v1/batch", &batch(100), 1_140),
    ] {
        let count = allocations(&mut client, |_| http(target, "", body), is_whole_response).await;
        counts.push((target, count, bound));
    }
    counts.push(("an order", allocations(&mut client, order, is_whole_response).await, 90));

    drop(client);
    servers.stop().await.unwrap();
    region.stop().await;
    assert!(counts.iter().all(|(_, count, bound)| count <= bound), "counts and bounds: {counts:?}");
}
