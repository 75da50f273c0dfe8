//! Three regions write ten times `bytes_max` into a cache, with Zipf's popularity. A real Redis with `allkeys-lru` and
//! room for as many keys then gets the same requests.
//!
//! `TOMBOLO_CACHE_KEYS` sets the keys that fit. With it, the regions are 20 ms apart, and no client waits for them.
//! Redis dates a use only to the second, so a short run understates its hits.

use core::time::Duration;
use std::thread;

use serde_json::json;
use tombolo_resp::Reply;
use tombolo_simulation::Random;
use tombolo_wan::LinkShape;

use super::cache::info;
use super::start_redis;
use crate::support::{Distance, LocalCluster, RespClient, listen_for_redis};

/// The size of each key, as the bound counts it.
const KEY_BYTES: u64 = 1_000;
const VALUE_BYTES: usize = 928;
const PIPELINE: usize = 16;

/// The outcome of one client's requests.
#[derive(Default)]
struct CacheRun {
    pipelines: Vec<Vec<String>>,
    hits: u64,
    peak_bytes: u64,
}

/// Reads `keys`, and writes the missing ones. Returns the hits.
fn read_through(client: &mut RespClient, keys: &[String]) -> u64 {
    let value = "v".repeat(VALUE_BYTES);
    client.send(&keys.iter().map(|key| vec!["GET", key]).collect::<Vec<_>>()).unwrap();
    let missing = keys.iter().filter(|_| client.receive().unwrap() == Reply::Null);
    let sets: Vec<_> = missing.map(|key| vec!["SET", key, &value]).collect();
    client.send(&sets).unwrap();
    for _ in &sets {
        assert_eq!(client.next_text(), "OK");
    }
    (keys.len() - sets.len()) as u64
}

/// Writes a third of ten times `capacity` keys, among as many.
fn run(mut client: RespClient, capacity: u64, seed: u64, is_distant: bool) -> CacheRun {
    let mut random = Random::new(seed);
    let mut total = 0;
    let mut sums = Vec::new();
    for rank in 1..=10 * capacity {
        total += (1 << 40) / rank;
        sums.push(total);
    }
    let mut draw = |_| {
        let point = random.below(total);
        format!("{:08}", sums.partition_point(|sum| *sum <= point))
    };
    let mut run = CacheRun::default();
    while (run.pipelines.len() * PIPELINE) as u64 - run.hits < 10 * capacity / 3 {
        let keys: Vec<_> = (0..PIPELINE).map(&mut draw).collect();
        run.hits += read_through(&mut client, &keys);
        run.peak_bytes = run.peak_bytes.max(info(&mut client, "used_memory"));
        run.pipelines.push(keys);
        if !is_distant {
            // On a busy machine, the lag could otherwise hold the whole of a small cache.
            assert_eq!(client.ask("WAIT 2 0"), "2");
        }
    }
    run
}

#[test]
#[expect(clippy::print_stdout, reason = "the figures are its result")]
fn a_cache_in_three_regions_stays_near_its_bound_with_nearly_the_hits_of_redis() {
    let given = std::env::var("TOMBOLO_CACHE_KEYS").ok().map(|keys| keys.parse().unwrap());
    let capacity: u64 = given.unwrap_or(400);
    let bytes_max = capacity * KEY_BYTES;
    let link = LinkShape::with_delay(Duration::from_millis(20));
    let distance = given.map_or(Distance::None, |_| Distance::Relay(link));
    let cluster = LocalCluster::start_with(distance, &listen_for_redis);
    cluster.at("a").define_as("redis-0", &json!({"type": "redis", "bytes_max": bytes_max}));
    let clients = (1..).zip(cluster.all().map(RespClient::to));
    let threads: Vec<_> = clients
        .map(|(seed, client)| thread::spawn(move || run(client, capacity, seed, given.is_some())))
        .collect();
    let runs: Vec<_> = threads.into_iter().map(|thread| thread.join().unwrap()).collect();

    let (_process, _, mut redis) =
        start_redis(cluster.folder(), &["--maxmemory-policy", "allkeys-lru"]);
    let mut redis_hits = 0;
    let mut is_full = false;
    for nth in 0..runs.iter().map(|run| run.pipelines.len()).max().unwrap() {
        for keys in runs.iter().filter_map(|run| run.pipelines.get(nth)) {
            redis_hits += read_through(&mut redis, keys);
        }
        // Its buffers and tables change in size, so its limit follows its keys.
        let keys: u64 = redis.ask("DBSIZE").parse().unwrap();
        is_full |= keys >= capacity;
        if is_full {
            let limit = info(&mut redis, "used_memory") + bytes_max - keys * KEY_BYTES;
            assert_eq!(redis.ask(&format!("CONFIG SET maxmemory {limit}")), "OK");
        }
    }

    let reads: usize = runs.iter().map(|run| run.pipelines.len() * PIPELINE).sum();
    let hits: u64 = runs.iter().map(|run| run.hits).sum();
    let peak_percent =
        runs.iter().map(|run| (100 * run.peak_bytes).div_ceil(bytes_max)).max().unwrap();
    let held = redis.ask("DBSIZE");
    println!("peak: {peak_percent} % of {bytes_max} bytes");
    println!("hits: {hits} of {reads} reads; Redis has {redis_hits}, and holds {held} keys");
    assert!(peak_percent <= 120);
    assert!(10 * hits >= 9 * redis_hits);
}
