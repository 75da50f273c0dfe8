//! `INFO` counts keys, bytes and hits, and a table with `bytes_max` stays near it.

use core::ops::Range;

use serde_json::json;
use tombolo_harness::postgres::Server;

use super::{await_reply, define_with_home, fail_over, start, start_alone};
use crate::strategies::{isolate, reconnect};
use crate::support::{CliRun, LocalCluster, LocalRegion, RespClient, eventually};

/// It holds 100 keys of [`fill`].
const BOUND: u64 = 100_000;
const PEAK: u64 = BOUND * 12 / 10;
const VALUE_BYTES: usize = 931;

/// Returns a number of `INFO`.
pub(super) fn info(client: &mut RespClient, name: &str) -> u64 {
    let text = client.ask("INFO");
    let value = text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':'));
    value.unwrap_or_else(|| panic!("{name} in {text}")).parse().unwrap()
}

fn set_bound(region: &LocalRegion, size: &str) {
    CliRun::at(region, &["tables", "alter", "redis-0", "--bytes-max", size]).expect(0);
}

/// Writes keys of 1,000 bytes in one pipeline.
fn fill(client: &mut RespClient, numbers: Range<u32>) {
    let value = "v".repeat(VALUE_BYTES);
    let sets: Vec<_> = numbers.map(|number| format!("SET k{number:04} {value}")).collect();
    assert_eq!(client.ask(&sets.join("; ")), vec!["OK"; sets.len()].join("; "));
}

fn await_bound(client: &mut RespClient) {
    eventually("the cache is within its bound", || info(client, "used_memory") <= BOUND);
}

#[test]
fn info_counts_keys_bytes_and_hits_also_after_a_restart() {
    let mut cluster = start_alone(&|_| {});
    let mut client = RespClient::to(cluster.at("a"));
    assert!(!client.ask("INFO").contains("db0:keys"));
    let sizes = "MEMORY USAGE k; MEMORY USAGE h SAMPLES 0; MEMORY USAGE none";
    let written = client.ask(&format!("SET k value EX 900; HSET h f v; {sizes}"));
    assert_eq!(written, format!("OK; 1; {}", client.ask(sizes)));
    assert_eq!(client.ask(sizes), "70; 88; nil");
    client.set_up("SET brief 1 PX 1; MGET k none k; HGET h none; EXISTS none; INCR n; DEL n");
    await_reply(&mut client, "DBSIZE", "2");
    assert!(client.ask("INFO keyspace").contains("db0:keys=2,expires=1,avg_ttl=8"));
    for (name, number) in
        [("used_memory", 158), ("keyspace_hits", 3), ("keyspace_misses", 2), ("expired_keys", 1)]
    {
        assert_eq!(info(&mut client, name), number, "{name}");
    }

    let pairs: Vec<_> = (0..5_000).map(|number| format!("{number:04} v")).collect();
    assert_eq!(client.ask(&format!("SELECT 3; MSET {}", pairs.join(" "))), "OK; OK");
    cluster.at_mut("a").restart();
    let mut client = RespClient::to(cluster.at("a"));
    assert_eq!(client.ask("SELECT 3; DEL 0000 4999"), "OK; 2");
    eventually("the keys are counted", || info(&mut client, "tombolo_all_keys_counted") == 1);
    assert!(client.ask("INFO").contains("db3:keys=4998,expires=0,avg_ttl=0"));
    assert_eq!(info(&mut client, "used_memory"), 158 + 4_998 * 69);
}

#[test]
fn a_cache_keeps_its_used_keys_and_its_bound_under_any_writer() {
    use_cache(start_alone(&|_| {}), LocalRegion::crash_and_start);
}

#[test]
fn on_postgresql_a_cache_does_the_same() {
    let server = Server::new().unwrap();
    let cluster = start_alone(&|settings| {
        settings.storage.url = Some(server.url().parse().unwrap());
        settings.storage.single_copy = true;
    });
    use_cache(cluster, LocalRegion::restart);
}

fn use_cache(mut cluster: LocalCluster, restart: fn(&mut LocalRegion)) {
    let mut client = RespClient::to(cluster.at("a"));
    fill(&mut client, 0..300);
    client.set_up("GET k0000; TOUCH k0001; EXISTS k0003");
    cluster.at("a").value("redis-0", "k0002");
    set_bound(cluster.at("a"), "100kB");
    await_bound(&mut client);
    assert_eq!(client.ask("DBSIZE; EXISTS k0000 k0001 k0002 k0299; EXISTS k0003"), "99; 4; 0");
    assert_eq!(info(&mut client, "evicted_keys"), 201);
    assert_eq!(
        client.ask("CONFIG GET maxmemory*; SELECT 1; CONFIG GET maxmemory-policy"),
        "[maxmemory 100000 maxmemory-policy allkeys-lru]; OK; [maxmemory-policy noeviction]"
    );

    restart(cluster.at_mut("a"));
    let a = cluster.at("a");
    let mut client = RespClient::to(a);
    fill(&mut client, 300..800);
    assert!(info(&mut client, "used_memory") <= PEAK);
    let put = |number| json!({"table": "redis-0", "key": format!("r{number:04}"), "put": "v".repeat(VALUE_BYTES)});
    let batch = json!({"writes": (0..300).map(put).collect::<Vec<_>>()});
    assert_eq!(a.call("POST", "/v1/batch", Some(&batch)).status, 200);
    assert!(info(&mut client, "used_memory") <= PEAK);
    a.put("redis-0", "large", "v".repeat(60_000));
    assert!(info(&mut client, "used_memory") <= PEAK);
    assert_eq!(client.ask("EXISTS large r0299; EXISTS k0799"), "2; 0");

    set_bound(a, "none");
    fill(&mut client, 0..200);
    assert!(info(&mut client, "used_memory") > 2 * BOUND);
}

#[test]
fn both_sides_of_a_cut_evict_and_a_concurrent_write_stays() {
    let cluster = start();
    let [mut a, mut b, _] = cluster.all().map(RespClient::to);
    cluster.at("a").define_as("redis-0", &json!({"type": "redis", "bytes_max": BOUND}));
    assert_eq!(a.ask("SET a old; HSET h old 1; WAIT 2 0"), "OK; 1; 2");
    isolate(&cluster, "a");
    assert_eq!(b.ask("SET a new; HSET h new 2"), "OK; 1");
    assert_eq!(a.ask(&format!("SET larger-than-the-cache {}", "v".repeat(200_000))), "OK");
    await_reply(&mut a, "DBSIZE", "0");
    reconnect(&cluster, "a");
    cluster.converge();
    assert_eq!(a.ask("GET a; HGETALL h"), "new; [new 2]");

    isolate(&cluster, "a");
    for (client, numbers) in [(&mut a, 1_000..1_200), (&mut b, 2_000..2_200)] {
        fill(client, numbers);
        assert!(info(client, "used_memory") <= PEAK);
    }
    reconnect(&cluster, "a");
    cluster.converge();
    for mut client in cluster.all().map(RespClient::to) {
        await_bound(&mut client);
    }
}

#[test]
fn the_home_evicts_for_all_regions_and_so_does_the_next() {
    let mut cluster = start();
    define_with_home(&cluster, 0, "semi_sync");
    set_bound(cluster.at("a"), "100kB");
    let [mut a, mut b, mut c] = cluster.all().map(RespClient::to);
    fill(&mut c, 0..200);
    assert!(info(&mut a, "used_memory") <= PEAK);
    cluster.at_mut("a").kill();
    fail_over(&cluster);
    await_reply(&mut c, "DEL nothing", "0");
    fill(&mut c, 200..400);
    await_bound(&mut b);
    assert_eq!(b.ask("EXISTS k0199; EXISTS k0302 k0399"), "0; 2");
}
