//! Commands wait out a failover. Replies stay true while a home is cut off, and after a failover has voided its writes.

use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

use rustix::process::Signal;
use serde_json::json;

use super::{await_blocked, await_reply, define_with_home, fail_over, start};
use crate::strategies::{isolate, reconnect};
use crate::support::{LocalCluster, RespClient, eventually, item, led_by};

/// The delay of a failover that no test waits for.
const LATE_MS: u64 = 600_000;

/// The leader gives up on `KEYS`, so each unit before it becomes a change of its own.
const SEVERAL_CHANGES: &str = "INCR n; EVAL redis.call('PUBLISH','news','once');return(redis.call('INCR','n')) 0; KEYS n; INCR n";

/// Gives database 0 the home `a`, which fails over by itself.
fn start_with_failover(acks: &str, consistency: &str, failover_after_ms: u64) -> LocalCluster {
    let cluster = start();
    let mut strategy = led_by("a", acks);
    strategy["failover_after_ms"] = failover_after_ms.into();
    let definition = json!({"type": "redis", "consistency": consistency, "strategy": strategy});
    cluster.at("a").define_as("redis-0", &definition);
    for mut client in cluster.all().map(RespClient::to) {
        await_reply(&mut client, "DEL nothing", "0");
    }
    cluster
}

/// Sends `commands` to `c`, and returns once `a` has written `key`. A `sync` home cannot answer while `b` is frozen.
fn send_unanswered(cluster: &LocalCluster, commands: &str, key: &str) -> RespClient {
    let [mut client, mut reader] = [cluster.at("c"); 2].map(RespClient::to);
    cluster.at("b").process().freeze();
    client.tell(commands);
    await_reply(&mut reader, &format!("EXISTS {key}"), "1");
    client
}

#[test]
fn commands_wait_for_the_next_home_and_blocked_ones_stay_blocked() {
    let mut cluster = start_with_failover("semi_sync", "strong", 1_500);
    let [mut producer, mut mover, mut consumer, mut poller, mut scanner] =
        [cluster.at("c"); 5].map(RespClient::to);
    assert_eq!(producer.ask("MSET x 1 y 2; XGROUP CREATE events workers $ MKSTREAM"), "OK; OK");
    let page = scanner.ask("SCAN 0 COUNT 1");
    let (cursor, _) = page[1..].split_once(' ').unwrap();
    mover.tell("BLMOVE jobs working LEFT RIGHT 0");
    await_blocked(cluster.at("c"), 1);

    cluster.at_mut("a").kill();
    consumer.tell("XREADGROUP GROUP workers ann BLOCK 0 STREAMS events >");
    poller.tell("BLMOVE idle working LEFT RIGHT 0.1");
    scanner.tell(&format!("SCAN {cursor} MATCH y COUNT 100"));
    assert_eq!(producer.ask("RPUSH jobs job; XADD events 1-1 job 1"), "1; 1-1");
    assert_eq!(mover.next_text(), "job");
    assert_eq!(consumer.next_text(), "[[events [[1-1 [job 1]]]]]");
    assert_eq!(poller.next_text(), "nil");
    assert_eq!(scanner.next_text(), "[0 [y]]");
}

#[test]
fn commands_and_keyed_writes_count_once_while_a_home_freezes_and_thaws() {
    let cluster = start_with_failover("semi_sync", "strong", 1_500);
    let [a, b, c] = cluster.all();
    a.define_with("hits", "counter", &led_by("a", "semi_sync"));
    let has_thawed = AtomicBool::new(false);
    let count = |mut client: RespClient, key: &str| {
        let mut last = 0;
        while !has_thawed.load(Ordering::Relaxed) {
            last += 1;
            assert_eq!(client.ask(&format!("INCR {key}")), last.to_string());
        }
        last
    };
    let [mut reader, in_b, in_c] = [c, b, c].map(RespClient::to);
    let [last_b, last_c] = thread::scope(|scope| {
        let counters = [scope.spawn(|| count(in_b, "b")), scope.spawn(|| count(in_c, "c"))];
        await_reply(&mut reader, "EXISTS b c", "2");
        a.process().freeze();
        eventually("the keyed write gets through", || {
            let headers = [("Idempotency-Key", "once")];
            let reply =
                c.client().send("PATCH", &item("hits", "k"), &headers, br#"{"increment":1}"#);
            reply.unwrap().status < 300
        });
        assert_eq!(reader.ask("EXISTS b c"), "2");
        a.process().signal(Signal::CONT);
        has_thawed.store(true, Ordering::Relaxed);
        counters.map(|counter| counter.join().unwrap())
    });
    cluster.wait_connected();
    cluster.converge();
    assert_eq!(reader.ask("GET b; GET c"), format!("{last_b}; {last_c}"));
    assert_eq!(a.value("hits", "k"), 1);
}

#[test]
fn the_next_home_repeats_the_replies_and_messages_of_the_changes_that_it_has() {
    let mut cluster = start_with_failover("sync", "eventual", 1_500);
    let mut subscriber = RespClient::to(cluster.at("c"));
    assert_eq!(subscriber.ask("SUBSCRIBE news"), "[subscribe news 1]");
    let mut client = send_unanswered(&cluster, SEVERAL_CHANGES, "n");
    cluster.at_mut("a").kill();
    cluster.at("b").process().signal(Signal::CONT);

    assert_eq!([(); 4].map(|()| client.next_text()), ["1", "2", "[n]", "3"]);
    assert_eq!(client.ask("GET n; WAIT 1 0"), "3; 1");
    client.set_up("PUBLISH news last");
    let messages = [(); 2].map(|()| subscriber.next_text());
    assert_eq!(messages, ["[message news once]", "[message news last]"]);
}

#[test]
fn a_home_repeats_replies_after_a_broken_link_unless_they_are_too_long() {
    let cluster = start_with_failover("sync", "eventual", LATE_MS);
    assert_eq!(RespClient::to(cluster.at("a")).ask("SETRANGE big 99999 x"), "100000");
    let long = format!("MULTI; INCR m; MGET{}; EXEC", " big".repeat(30));
    let mut reader_of_long = send_unanswered(&cluster, &long, "m");
    let mut client = send_unanswered(&cluster, SEVERAL_CHANGES, "n");
    let c = cluster.at("c");
    c.control_link("a", "pause");
    eventually("both are sent again", || c.metric("tombolo_redis_resends_total") >= 2.0);
    c.control_link("a", "resume");
    cluster.at("b").process().signal(Signal::CONT);

    assert_eq!([(); 4].map(|()| client.next_text()), ["1", "2", "[n]", "3"]);
    let [.., exec] = [(); 4].map(|()| reader_of_long.next_text());
    assert!(exec.starts_with("UNCONFIRMED the command was applied"), "{exec}");
    assert_eq!(reader_of_long.ask("GET m"), "1");
}

#[test]
fn a_waiting_command_is_dropped_with_its_connection() {
    let mut cluster = start_with_failover("semi_sync", "strong", LATE_MS);
    let [mut leaving, mut staying] = [cluster.at("c"); 2].map(RespClient::to);
    assert_eq!([leaving.ask("PING"), staying.ask("PING")], ["PONG"; 2]);
    cluster.at_mut("a").kill();
    leaving.tell("RPUSH jobs dropped; MULTI; RPUSH jobs later; EXEC");
    drop(leaving);
    eventually("the connection has ended", || staying.ask("CLIENT LIST").lines().count() == 1);
    staying.tell("RPUSH jobs kept; LRANGE jobs 0 -1");
    fail_over(&cluster);
    assert_eq!([staying.next_text(), staying.next_text()], ["1", "[kept]"]);
}

#[test]
fn wait_and_watch_count_no_void_write() {
    let cluster = start();
    define_with_home(&cluster, 0, "semi_sync");
    let [mut writer, mut late, mut misled, mut unaffected] =
        [cluster.at("a"); 4].map(RespClient::to);
    assert_eq!(writer.ask("SET k 100; WAIT 2 0"), "OK; 2");
    assert_eq!(misled.ask("WATCH k"), "OK");
    assert_eq!(unaffected.ask("WATCH k; GET k"), "OK; 100");
    isolate(&cluster, "a");
    writer.tell("INCRBY k 50; WAIT 1 0");
    await_reply(&mut late, "GET k", "150");
    assert_eq!(late.ask("WATCH k"), "OK");
    assert_eq!(misled.ask("GET other; GET k; GET other"), "nil; 150; nil");
    fail_over(&cluster);
    reconnect(&cluster, "a");
    cluster.converge();

    assert!(writer.next_text().starts_with("UNCONFIRMED"));
    assert_eq!(writer.next_text(), "0");
    assert_eq!(writer.ask("WAIT 2 0; GET k"), "0; 100");
    for client in [&mut late, &mut misled] {
        assert_eq!(client.ask("MULTI; SET k 151; EXEC"), "OK; QUEUED; nil");
    }
    assert_eq!(unaffected.ask("MULTI; SET k 101; EXEC"), "OK; QUEUED; [OK]");
    assert_eq!(writer.ask("INCR k; WAIT 2 0"), "102; 2");
}

#[test]
fn flushall_deletes_nothing_without_a_home_and_says_so_if_it_stops_halfway() {
    let mut cluster = start();
    define_with_home(&cluster, 1, "sync");
    let mut client = RespClient::to(cluster.at("b"));
    assert_eq!(client.ask("MSET x 1 y 2; SELECT 1; SET z 3; SELECT 0"), "OK; OK; OK; OK");
    cluster.cut_off("b");
    assert!(client.ask("FLUSHALL").starts_with("TRYAGAIN"));
    assert_eq!(client.ask("EXISTS x y"), "2");

    cluster.control_links_of("b", "resume");
    cluster.wait_connected();
    cluster.converge();
    // The home passes the check unless it has made a change since. Later it lacks a follower.
    cluster.at_mut("c").kill();
    let error = client.ask("FLUSHALL");
    let left = if error.starts_with("TRYAGAIN") { "2" } else { "0" };
    assert!(left == "2" || error.starts_with("UNCONFIRMED the command stopped halfway"), "{error}");
    assert_eq!(client.ask("EXISTS x y"), left);
}
