//! `tombolo import` copies the keys of a real Redis, and those of a region.

mod access;
mod compare;
mod follow;
mod large;
mod load;
mod memory;
mod pair;
mod relay;
mod replication;
mod safety;
mod versions;
mod way_back;

use serde_json::json;
use tombolo_resp::Reply;

use super::rest::{export, fill};
use super::{start_alone, start_redis};
use crate::support::{CliRun, RespClient};

/// The warning of each command whose source predates Redis 7.2.
const TOUCH_WARNING: &str = "lacks or refuses CLIENT NO-TOUCH";

/// Runs `tombolo import`, and leaves out [`TOUCH_WARNING`].
fn import(arguments: &str) -> CliRun {
    let run = import_with_all_notes(arguments);
    let errors = run.errors.split_inclusive('\n').filter(|line| !line.contains(TOUCH_WARNING));
    CliRun { errors: errors.collect(), ..run }
}

fn import_with_all_notes(arguments: &str) -> CliRun {
    CliRun::standalone(&format!("import {arguments}").split(' ').collect::<Vec<_>>())
}

fn numbered(count: usize, word: &dyn Fn(usize) -> String) -> String {
    (0..count).map(word).collect::<Vec<_>>().join(" ")
}

#[test]
fn an_import_copies_all_databases_with_their_deadlines_and_can_be_repeated() {
    let root = tempfile::tempdir().unwrap();
    let cluster = start_alone(&|_| ());
    let to = cluster.at("a").redis();
    let (_redis, from, mut source) = start_redis(root.path(), &[]);
    let items = fill(&mut source);
    let (names, pairs) =
        (numbered(1_100, &|n| format!("e{n}")), numbered(1_100, &|n| format!("{n} e{n}")));
    for line in [
        "SELECT 3",
        &format!("HSET hash {}", numbered(1_100, &|n| format!("e{n} {n}"))),
        &format!("ZADD zset {pairs}"),
        &format!("SADD set {names}"),
        &format!("RPUSH list {names}"),
        &format!("RPUSH wide {}", numbered(3, &|n| n.to_string().repeat(400_000))),
        &format!("MSET {}", numbered(600, &|n| format!("k{n} {n}"))),
        "PEXPIREAT list 4102444800001",
    ] {
        source.set_up(line);
    }
    let mut assert_copied = |client: &mut RespClient| {
        for line in [
            "SELECT 3",
            "DBSIZE",
            &format!("HMGET hash {names}"),
            &format!("SMISMEMBER set {names}"),
            "ZRANGE zset 0 -1 WITHSCORES",
            "LRANGE list 0 -1",
            "LRANGE wide 0 -1",
            "PEXPIRETIME list",
            "PEXPIRETIME hash",
        ] {
            assert!(client.call(line) == source.call(line), "{line}");
        }
    };
    for _ in 0..2 {
        let run = import(&format!("redis://{from} --to {to}")).expect(0);
        assert_eq!(run.out, "612 written, 0 not written\n");
        assert_eq!(export(cluster.at("a"), "redis-0"), items);
        assert_copied(&mut RespClient::connect(to).unwrap());
    }

    import(&format!("{to}/0 --to {to}/5")).expect(0);
    assert_eq!(export(cluster.at("a"), "redis-5"), items);
    let (_other, back, mut other) = start_redis(root.path(), &[]);
    let run = import(&format!("{to} --to {back} -o json")).expect(0);
    assert_eq!(run.json(), json!({"written": 619, "not_written": 0, "gone": 0}));
    assert_copied(&mut other);
    assert!(import(&format!("{to} --to {to}")).expect(2).errors.contains("the same server"));
}

#[test]
fn an_import_names_the_keys_that_it_cannot_copy_and_leaves_no_part_of_them() {
    let root = tempfile::tempdir().unwrap();
    let cluster = start_alone(&|settings| settings.redis.string_bytes_max = 1 << 20);
    let to = cluster.at("a").redis();
    let before_7 = ["--databases", "17", "--rename-command", "PEXPIRETIME", ""];
    let (_redis, from, mut source) = start_redis(root.path(), &before_7);
    let long = "k".repeat(2_049);
    for line in [
        "SET good 1 EX 7200",
        &format!("XADD stream * f {}", "x".repeat(2 << 20)),
        &format!("SET string {}", "x".repeat(2_000_000)),
        "EVAL redis.call('SET','huge',string.rep('x',7e7)) 0",
        &format!("SET {long} 1"),
        &format!("RPUSH list {} {}", numbered(1_000, &|n| n.to_string()), "x".repeat(2 << 20)),
        "SELECT 16",
        "SET far 1",
    ] {
        source.set_up(line);
    }
    let run = import(&format!("{from} --to {to}")).expect(4);
    assert_eq!(run.out, "1 written, 6 not written\n", "{run:?}");
    for key in ["stream", "string", "huge", &long, "list", "far"] {
        assert!(run.errors.contains(&format!("key \"{key}\": ")), "{run:?}");
    }
    let mut target = RespClient::connect(to).unwrap();
    assert_eq!(target.call("KEYS *"), Reply::Array(vec![Reply::bulk("good")]));
    assert!(matches!(target.call("TTL good"), Reply::Integer(3_600..=7_200)));
}
