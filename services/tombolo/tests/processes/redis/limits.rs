//! Long strings, long bitmaps and many keys work with the default limits, in every region.

use serde_json::json;

use super::{await_reply, define_with_home, start_alone};
use crate::support::{CliRun, Distance, LocalCluster, RespClient, WAIT_TIMEOUT, listen_for_redis};

const STRING_BYTES: usize = 5 << 20;

/// Starts regions that wait long for their homes, so that a busy machine fails no large write.
fn start_patient() -> LocalCluster {
    LocalCluster::start_with(Distance::None, &|settings| {
        listen_for_redis(settings);
        settings.replication.forward_timeout = WAIT_TIMEOUT;
    })
}

#[test]
fn the_longest_string_and_bitmap_pass_a_home_a_restart_and_an_export() {
    let mut cluster = start_patient();
    define_with_home(&cluster, 0, "async");
    let mut b = RespClient::to(cluster.at("b"));
    let value = "x".repeat(STRING_BYTES);
    assert_eq!(b.ask(&format!("SET s old; SET s {value}; HSET h f {value}")), "OK; OK; 1");
    assert!(b.ask("APPEND s x").ends_with("(5242880 bytes); see redis.string_bytes_max"));
    assert_eq!(b.ask("RENAME s string; COPY string copy DB 1"), "OK; 1");
    assert_eq!(b.ask("SETBIT b 10000000 1; SETBIT b 4294967295 1; RENAME b bits"), "0; 0; OK");

    let reads = "STRLEN string; HSTRLEN h f; STRLEN bits; BITCOUNT bits; BITPOS bits 1";
    let expected = "5242880; 5242880; 536870912; 2; 10000000";
    cluster.at_mut("c").crash_and_start();
    await_reply(&mut RespClient::to(cluster.at("c")), reads, expected);
    assert!(b.ask("GET string") == value);

    let a = cluster.at("a");
    let item = a.get("/v1/tables/redis-0/items/bits");
    assert_eq!((&item["length"], &item["value"]), (&json!(536_870_912), &json!(null)));
    assert_eq!(b.ask("SETBIT sparse 20000000 1; SETBIT short 10000000 1"), "0; 0");
    assert_eq!(a.get("/v1/tables/redis-0/items/sparse")["length"], 2_500_001);
    assert!(a.get("/v1/tables/redis-0/items/short")["value"].is_string());
    let export = CliRun::at(a, &["export", "redis-0", "--whole"]).expect(0).out;
    assert_eq!(b.ask("FLUSHDB"), "OK");
    CliRun::with_input(a, &["put", "redis-0", "--from", "-"], &export).expect(0);
    await_reply(&mut b, reads, expected);
}

#[test]
fn a_transaction_and_a_script_delete_fifty_thousand_keys_through_a_home() {
    let cluster = start_patient();
    define_with_home(&cluster, 0, "async");
    let mut client = RespClient::to(cluster.at("b"));
    let keys: Vec<_> = (0..50_000).map(|nth| format!("site:posts:{nth}")).collect();
    let fill = format!("MSET {} text", keys.join(" text "));

    assert_eq!(client.ask(&fill), "OK");
    let deletions: Vec<_> =
        keys.chunks(1_000).map(|keys| format!("DEL {}", keys.join(" "))).collect();
    let replies = client.ask(&format!("MULTI; {}; EXEC; DBSIZE", deletions.join("; ")));
    assert!(replies.ends_with("1000 1000]; 0"), "{replies}");

    let script = "for _, key in ipairs(redis.call('KEYS', 'site:*')) do redis.call('DEL', key) end";
    assert_eq!(client.ask(&fill), "OK");
    client.send(&[vec!["EVAL", script, "0"]]).unwrap();
    assert_eq!(client.next_text(), "nil");
    await_reply(&mut RespClient::to(cluster.at("c")), "DBSIZE", "0");
}

/// The third region starts last, so the first write meets a cluster that has not yet recorded its protocol.
#[test]
fn a_new_cluster_takes_a_long_string_as_its_first_write() {
    let write = format!("SET k {}", "x".repeat(2_000_000));
    let alone = start_alone(&|_| {});
    assert_eq!(RespClient::to(alone.at("a")).ask(&write), "OK");

    let mut cluster = LocalCluster::unstarted(Distance::None, &listen_for_redis);
    cluster.at_mut("a").start();
    cluster.at_mut("b").start();
    let early = RespClient::to(cluster.at("a")).ask(&write);
    assert!(early.starts_with("LOADING "), "{early}");
    cluster.at_mut("c").start();
    assert_eq!(RespClient::to(cluster.at("c")).ask(&write), "OK");
}

#[test]
fn a_collection_that_can_be_copied_can_be_renamed() {
    // A change then holds 3 MiB.
    let cluster = start_alone(&|settings| {
        settings.http.value_bytes_max = 64 << 10;
        settings.items.item_bytes_max = 1 << 20;
        settings.items.redis_bytes_max = 8 << 20;
    });
    let mut client = RespClient::to(cluster.at("a"));
    let mut field = 0;
    for bytes in [256 << 10, 32 << 10, 4 << 10, 512, 64] {
        loop {
            field += 1;
            assert_eq!(client.ask(&format!("HSET h {field} {}", "x".repeat(bytes))), "1");
            let copied = client.ask("COPY h copy");
            if copied != "1" {
                assert!(copied.starts_with("ERR the write would exceed"), "{copied}");
                break;
            }
            assert_eq!(client.ask("DEL copy"), "1");
        }
        assert_eq!(client.ask(&format!("HDEL h {field}")), "1");
    }
    assert_eq!(client.ask("RENAME h moved; EXISTS h"), "OK; 0");
    let replies = client.ask(&format!("HSET moved more {}; RENAME moved h", "x".repeat(8 << 10)));
    assert!(replies.ends_with("so move its elements in parts"), "{replies}");
    assert_eq!(client.ask("EXISTS h; EXISTS moved"), "0; 1");
}

#[test]
fn a_home_with_a_lower_limit_refuses_the_whole_transaction() {
    let cluster = LocalCluster::start_with(Distance::None, &|settings| {
        listen_for_redis(settings);
        if settings.region.name.as_str() == "a" {
            settings.redis.string_bytes_max = 1 << 10;
        }
    });
    define_with_home(&cluster, 0, "async");
    let value = "x".repeat(2 << 10);
    let replies = RespClient::to(cluster.at("b"))
        .ask(&format!("SET k old; MULTI; DEL k; SET k {value}; EXEC; GET k"));
    assert!(replies.ends_with("(1024 bytes); see redis.string_bytes_max; old"), "{replies}");
}
