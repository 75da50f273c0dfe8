//! Keyspace notifications come in every region, for the writes of all regions and for expiry.

use super::{await_reply, start, start_alone};
use crate::strategies::{isolate, reconnect};
use crate::support::{LocalRegion, RespClient};

fn subscribe(region: &LocalRegion, letters: &str) -> RespClient {
    let mut subscriber = RespClient::to(region);
    let commands = format!("CONFIG SET notify-keyspace-events {letters}; PSUBSCRIBE __key*");
    assert_eq!(subscriber.ask(&commands), "OK; [psubscribe __key* 1]");
    subscriber
}

/// Returns an event of database 0 as its name and its key.
fn next_event(subscriber: &mut RespClient) -> String {
    let message = subscriber.next_text();
    message.trim_start_matches("[pmessage __key* __keyevent@0__:").trim_end_matches(']').to_owned()
}

#[track_caller]
fn expect_events(subscriber: &mut RespClient, expected: &str) {
    for event in expected.split(", ") {
        assert_eq!(next_event(subscriber), event, "of {expected}");
    }
}

/// Returns the events up to a message that `client` publishes now.
pub(super) fn events_so_far(client: &mut RespClient, subscriber: &mut RespClient) -> Vec<String> {
    client.set_up("PUBLISH __keyevent@0__:the end");
    core::iter::repeat_with(|| next_event(subscriber))
        .take_while(|event| event != "the end")
        .collect()
}

#[test]
fn a_write_of_another_region_is_named_by_its_effect_unless_it_has_lost() {
    let cluster = start();
    let [mut a, mut b] = ["a", "b"].map(|name| RespClient::to(cluster.at(name)));
    let mut subscriber = subscribe(cluster.at("b"), "EAn");
    for (commands, events) in [
        ("SET k 1 EX 900; SET k 1; APPEND k 1", "new k, set k, expire k, set k, set k"),
        ("INCR k; INCRBYFLOAT k 0.5", "incrby k, incrbyfloat k"),
        ("EXPIRE k 900; PERSIST k; RENAME k m", "expire k, persist k, del k, new m, set m"),
        ("HSET h f 1 g 1; HINCRBY h f 1; HDEL h g", "new h, hset h, hincrby h, hdel h"),
        ("SADD s x y; SADD s x; SPOP s; SPOP s", "new s, sadd s, srem s, del s"),
        ("ZADD z 1 x 2 y; ZINCRBY z 1 x; ZPOPMIN z", "new z, zadd z, zincr z, zrem z"),
        ("RPUSH l x y; LPUSH l w; LINSERT l AFTER x i", "new l, rpush l, lpush l, linsert l"),
        ("LSET l 0 v; LREM l 1 i; LPOP l; RPOP l", "lset l, lrem l, lpop l, rpop l"),
        ("SETBIT b 9 1; PFADD p x", "new b, setbit b, new p, pfadd p"),
        ("XADD x * f 1; XADD x MAXLEN 1 * f 2", "new x, xadd x, xadd x, xtrim x"),
    ] {
        for command in commands.split("; ") {
            a.set_up(command);
        }
        expect_events(&mut subscriber, events);
    }
    cluster.at("b").put("redis-0", "m", "by REST");
    expect_events(&mut subscriber, "set m");

    isolate(&cluster, "a");
    assert_eq!(a.ask("SET m loses"), "OK");
    assert_eq!(a.ask("DEL z"), "1");
    assert_eq!(b.ask("SET m wins"), "OK");
    reconnect(&cluster, "a");
    expect_events(&mut subscriber, "set m, del z");
}

#[test]
fn every_region_announces_an_expiry_once_even_without_a_peer() {
    let mut cluster = start();
    let mut client = RespClient::to(cluster.at("a"));
    assert_eq!(client.ask("SET first 1; WAIT 2 0"), "OK; 2");
    let mut subscribers = ["a", "b"].map(|name| subscribe(cluster.at(name), "Egx"));
    cluster.at_mut("c").kill();
    // The first arrives when it has expired already, and is written again before it is announced.
    assert_eq!(client.ask("SET brief 1 PX 1"), "OK");
    await_reply(&mut client, "EXISTS brief", "0");
    for command in ["SET brief 2", "SET renewed 1 PX 4000", "PERSIST renewed", "SET k 1 PX 4000"] {
        client.set_up(command);
    }
    for subscriber in &mut subscribers {
        expect_events(subscriber, "expire brief, expired brief, expire renewed, persist renewed");
        expect_events(subscriber, "expire k, expired k");
    }
    assert_eq!(client.ask("GET k; SET k 2; DEL first"), "nil; OK; 1");
    for subscriber in &mut subscribers {
        expect_events(subscriber, "del first");
    }
}

#[test]
fn the_setting_holds_after_a_start_and_only_kept_commands_raise_events() {
    let cluster =
        start_alone(&|settings| settings.redis.notify_keyspace_events = "EAm".parse().unwrap());
    let [mut client, mut subscriber] = [cluster.at("a"); 2].map(RespClient::to);
    assert!(client.ask("CONFIG SET notify-keyspace-events Q").contains("Invalid event class"));
    assert_eq!(subscriber.ask("PSUBSCRIBE __key*"), "[psubscribe __key* 1]");
    assert_eq!(client.ask("GET k"), "nil");
    let lacking = client.ask("EVAL redis.call('SET','undone',1)redis.call('GEOPOS','k') 0");
    assert!(lacking.contains("GEOPOS"), "{lacking}");
    assert_eq!(client.ask("SET k 1; MGET k m; FLUSHDB"), "OK; [1 nil]; OK");
    assert_eq!(events_so_far(&mut client, &mut subscriber), ["keymiss k", "set k", "keymiss m"]);

    let long = "k".repeat(512);
    subscriber.set_up(&format!("PUNSUBSCRIBE; SUBSCRIBE __keyspace@12__:{long}"));
    assert_eq!(
        client.ask(&format!("CONFIG SET notify-keyspace-events Kx; SELECT 12; SET {long} 1 PX 1")),
        "OK; OK; OK"
    );
    assert_eq!(subscriber.next_text(), format!("[message __keyspace@12__:{long} expired]"));
}

#[test]
fn every_region_tells_an_eviction_from_a_deletion() {
    let cluster = start();
    cluster.at("a").define_as("redis-0", &serde_json::json!({"type": "redis", "bytes_max": 100}));
    let mut subscribers = cluster.all().map(|region| subscribe(region, "Ege"));
    assert_eq!(RespClient::to(cluster.at("a")).ask("SET k 1; SET m 1; DEL m"), "OK; OK; 1");
    for subscriber in &mut subscribers {
        expect_events(subscriber, "evicted k, del m");
    }
}
