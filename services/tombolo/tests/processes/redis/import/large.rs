//! Large keys can be imported and compared. A key that a region cannot hold keeps its old value.

use parking_lot::Mutex;

use super::pair::{RealRedis, compare};
use super::relay::relay;
use super::{import, numbered};
use crate::redis::{start_alone, start_redis};
use crate::support::RespClient;

/// Imports `source` to a region and on to another Redis, and compares each copy.
#[track_caller]
fn assert_round_trip(source: &RealRedis) -> RealRedis {
    let cluster = start_alone(&|_| ());
    let region = cluster.at("a").redis();
    let back = RealRedis::start(&[]);
    for route in [source.to(region), format!("{region} --to {}", back.address)] {
        let run = import(&route);
        assert_eq!(run.code, 0, "{run:?}");
        compare(&route).expect(0);
    }
    back
}

#[test]
fn a_queue_of_large_jobs_makes_the_round_trip() {
    let mut source = RealRedis::start(&[]);
    for job in 0..700 {
        source.set_up(&format!("RPUSH jobs {job}{}", "x".repeat(100_000)));
    }
    let mut back = assert_round_trip(&source);
    let probes = "LLEN jobs; LINDEX jobs 0; LINDEX jobs 699";
    assert!(back.ask(probes) == source.ask(probes));
}

#[test]
fn a_hash_with_many_fields_makes_the_round_trip() {
    let mut source = RealRedis::start(&[]);
    source.set_up(&format!("HSET hash {}", numbered(5_000, &|n| format!("f{n} {n}"))));
    assert_eq!(assert_round_trip(&source).ask("HLEN hash; HGET hash f4999"), "5000; 4999");
}

#[test]
fn long_bitmaps_and_unusual_keys_make_the_round_trip() {
    let mut source = RealRedis::start(&[]);
    // The bitmap is longer than any string of a region, and ends with zeros.
    source.set_up("SETBIT seen 7 1; SETBIT seen 9000000 1; SETBIT seen 160000000 0");
    source.set_up("PEXPIREAT seen 4102444800001; SET far 1 PXAT 9000000000000000000");
    source.set_up("SET  ; SADD set ; HSET hash  ; ZADD zset -inf ; RPUSH list ");
    let mut back = assert_round_trip(&source);
    assert_eq!(
        back.ask("STRLEN seen; BITCOUNT seen; GETBIT seen 9000000; PEXPIRETIME seen; DBSIZE"),
        "20000001; 2; 1; 4102444800001; 7"
    );
}

#[test]
fn keys_that_are_larger_than_their_estimates_are_read_again() {
    let mut source = RealRedis::start(&["--rename-command", "MEMORY", ""]);
    for page in 0..20 {
        source.set_up(&format!("HSET page:{page} data {}", "x".repeat(300_000)));
    }
    source.set_up(&format!("RPUSH list {}", numbered(9, &|n| n.to_string().repeat(300_000))));
    assert_eq!(assert_round_trip(&source).ask("DBSIZE; LLEN list"), "21; 9");
}

#[test]
fn a_key_that_the_region_refuses_is_named_and_keeps_its_value() {
    let cluster = start_alone(&|settings| {
        settings.redis.string_bytes_max = 64 << 10;
        settings.items.item_bytes_max = 256 << 10;
        settings.items.redis_bytes_max = 256 << 10;
    });
    let mut region = RespClient::to(cluster.at("a"));
    let names = ["string", "timed", "element", "whole", "pieces", "stream"];
    let mut source = RealRedis::start(&[]);
    let long = "x".repeat(100_000);
    let members = |count| numbered(count, &|n| format!("{n}{}", &long[..50_000]));
    for commands in [
        format!("SET string {long}; SET timed {long} EX 900; HSET element f {long}"),
        format!("SADD whole {}; RPUSH pieces {}", members(10), members(30)),
        format!("XADD stream 1-1 f {long}"),
    ] {
        source.set_up(&commands);
    }
    for name in names {
        region.set_up(&format!("SET {name} old"));
    }
    let run = import(&source.to(cluster.at("a").redis())).expect(4);
    for name in names {
        assert!(run.errors.contains(&format!("key \"{name}\": ")), "{run:?}");
        assert_eq!(region.ask(&format!("GET {name}; TTL {name}")), "old; -1", "{name}");
    }
    assert_eq!(region.ask("DBSIZE"), "6");
}

#[test]
fn a_collection_that_is_too_large_to_rename_is_announced_and_copied_in_place() {
    let root = tempfile::tempdir().unwrap();
    // A change then holds 8 MiB.
    let cluster = start_alone(&|settings| {
        settings.items.item_bytes_max = 1 << 20;
        settings.items.redis_bytes_max = 16 << 20;
    });
    let (_redis, from, mut source) = start_redis(root.path(), &[]);
    source.set_up(&format!("SADD set {}", numbered(9, &|n| n.to_string().repeat(1_000_000))));
    source.set_up("PEXPIREAT set 4102444800001");
    let run = import(&format!("{from} --to {}", cluster.at("a").redis()));
    assert!(run.code == 0 && run.errors.contains("\"set\": copying it in place"), "{run:?}");
    for line in ["KEYS *", "SCARD set", "PEXPIRETIME set"] {
        assert_eq!(RespClient::to(cluster.at("a")).call(line), source.call(line));
    }

    // The set grows before the third check of its length, which ends the copy in place. What has arrived stays.
    let writer = Mutex::new((source, 0));
    let busy_source = relay(from, move |_, requests| {
        let (writer, checks) = &mut *writer.lock();
        *checks += usize::from(requests.contains("SCARD"));
        if *checks == 3 {
            writer.set_up("SADD set late");
        }
        None
    });
    let run = import(&format!("{busy_source} --to {}", cluster.at("a").redis())).expect(4);
    assert!(run.errors.contains("in place") && run.errors.contains("it changed"), "{run:?}");
    assert_eq!(RespClient::to(cluster.at("a")).ask("SCARD set"), "9");
}
