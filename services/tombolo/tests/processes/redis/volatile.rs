//! A cache with `volatile-lru` evicts only keys with a TTL, and refuses growth once the others fill it.

use core::ops::Range;

use serde_json::json;

use super::cache::info;
use super::events::events_so_far;
use super::{await_blocked, await_reply, start, start_alone};
use crate::strategies::{isolate, reconnect};
use crate::support::{CliRun, LocalRegion, RespClient, eventually, item};

/// It holds 100 keys of [`fill`].
const BOUND: u64 = 100_000;
const OOM: &str = "OOM command not allowed when used memory > 'maxmemory'.";

fn define(region: &LocalRegion) {
    let definition = json!({"type": "redis", "bytes_max": BOUND, "eviction": "volatile-lru"});
    region.define_as("redis-0", &definition);
}

/// Writes keys of 1,000 bytes in one pipeline, and returns the replies.
fn fill(client: &mut RespClient, numbers: Range<u32>, options: &str) -> String {
    let value = "v".repeat(931);
    let sets: Vec<_> = numbers.map(|number| format!("SET k{number:04} {value}{options}")).collect();
    client.ask(&sets.join("; "))
}

#[test]
fn a_volatile_cache_evicts_keys_with_a_ttl_and_then_refuses_growth() {
    let mut cluster = start_alone(&|_| {});
    define(cluster.at("a"));
    let [mut client, mut subscriber] = [cluster.at("a"); 2].map(RespClient::to);
    assert_eq!(client.ask("CONFIG GET maxmemory-policy"), "[maxmemory-policy volatile-lru]");
    assert!(client.ask("INFO memory").contains("maxmemory_policy:volatile-lru"));
    assert_eq!(
        subscriber.ask("CONFIG SET notify-keyspace-events Eex; PSUBSCRIBE __key*"),
        "OK; [psubscribe __key* 1]"
    );
    fill(&mut client, 0..50, "");
    assert!(!fill(&mut client, 1_000..1_100, " EX 900").contains("OOM"));
    eventually("the cache is within its bound", || info(&mut client, "used_memory") <= BOUND);
    assert_eq!(client.ask("EXISTS k0000 k0049 k1099; EXISTS k1000"), "3; 0");

    assert!(!fill(&mut client, 50..101, "").contains("OOM"));
    await_reply(&mut client, "DBSIZE; DEL nothing", "101; 0");
    assert_eq!(["evicted_keys", "expired_keys"].map(|name| info(&mut client, name)), [100, 0]);
    let mut events = Vec::new();
    eventually("each eviction has its event", || {
        events.extend(events_so_far(&mut client, &mut subscriber));
        events.len() == 100
    });
    assert!(events.iter().all(|event| event.starts_with("evicted k1")), "{events:?}");

    cluster.at_mut("a").restart();
    let a = cluster.at("a");
    let mut client = RespClient::to(a);
    eventually("the keys are counted", || info(&mut client, "tombolo_all_keys_counted") == 1);
    for line in ["SET new 1 EX 9", "APPEND k0000 x", "EVAL return(redis.call('INCR','n')) 0"] {
        assert_eq!(client.ask(&format!("{line}; STRLEN k0000")), format!("{OOM}; 931"));
    }
    let refused = a.call("PUT", &item("redis-0", "new"), Some(&json!("v"))).expect(507);
    assert_eq!(refused["code"], "table_full");
    assert_eq!(client.ask("DEL k0000; SET new 1; SET next 1"), "1; OK; OK");
    assert_eq!(client.ask("SET last 1"), OOM);
    assert_eq!(client.ask("EXPIRE k0001 900; SET last 1"), "1; OK");
    await_reply(&mut client, "EXISTS k0001", "0");

    fill(&mut client, 200..201, "");
    assert_eq!(client.ask("SET more 1"), OOM);
    CliRun::at(a, &["tables", "alter", "redis-0", "--eviction", "allkeys-lru"]).expect(0);
    assert_eq!(client.ask("SET more 1"), "OK");
    await_reply(&mut client, "EXISTS k0002", "0");
}

#[test]
fn a_key_that_loses_its_ttl_in_another_region_outlives_its_eviction() {
    let cluster = start();
    define(cluster.at("a"));
    let [mut a, mut b, _] = cluster.all().map(RespClient::to);
    a.set_up("SET s old EX 900; HSET h f 1; EXPIRE h 900; RPUSH l old; EXPIRE l 900");
    assert_eq!(a.ask("SET plain 1 EX 900; WAIT 2 0"), "OK; 2");
    isolate(&cluster, "a");
    assert_eq!(b.ask("PERSIST s; PERSIST h; DEL l; RPUSH l new"), "1; 1; 1; 1");
    let mut subscriber = RespClient::to(cluster.at("a"));
    assert_eq!(
        subscriber.ask("CONFIG SET notify-keyspace-events Eex; PSUBSCRIBE __key*"),
        "OK; [psubscribe __key* 1]"
    );
    fill(&mut a, 0..150, " EX 900");
    await_reply(&mut a, "EXISTS s h l plain", "0");
    assert!(subscriber.next_text().contains("__keyevent@0__:evicted "));
    assert_eq!(info(&mut a, "expired_keys"), 0);
    reconnect(&cluster, "a");
    cluster.converge();
    for mut client in cluster.all().map(RespClient::to) {
        let read = "GET s; HGETALL h; LRANGE l 0 -1; TTL s; TTL h; TTL l; EXISTS plain";
        assert_eq!(client.ask(read), "old; [f 1]; [new]; -1; -1; -1; 0");
    }
}

#[test]
fn an_eviction_wakes_the_consumers_of_a_stream() {
    let cluster = start_alone(&|_| {});
    let a = cluster.at("a");
    define(a);
    let [mut client, mut consumer] = [a; 2].map(RespClient::to);
    for policy in ["volatile-lru", "allkeys-lru"] {
        CliRun::at(a, &["tables", "alter", "redis-0", "--eviction", policy]).expect(0);
        assert_eq!(client.ask("FLUSHDB; XGROUP CREATE s g $ MKSTREAM; EXPIRE s 900"), "OK; OK; 1");
        consumer.tell("XREADGROUP GROUP g ann BLOCK 0 STREAMS s >");
        await_blocked(a, 1);
        fill(&mut client, 0..150, " EX 900");
        assert_eq!(consumer.next_text(), "UNBLOCKED the stream key no longer exists");
    }
}
