//! Changes reach a region late, while its own requests reach the home. Reads and messages do not run ahead of them.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::time::Duration;

use tombolo_settings::Settings;
use tombolo_wan::LinkShape;

use super::{await_reply, define_with_home, fail_over};
use crate::support::{Distance, LocalCluster, RespClient, eventually, listen_for_redis};

/// No held link counts as down within this time.
const LONG_SILENCE: Duration = Duration::from_mins(1);

/// Starts regions that dial earlier ones directly. So a fault of the relay from `a` to `c` holds the changes of `a`,
/// but not its answers to `c`. Database 0 has the home `a`, and `k` is 100 everywhere.
fn start(silence_max: Duration) -> LocalCluster {
    let earlier = RefCell::new(BTreeMap::new());
    let dial_directly = |settings: &mut Settings| {
        listen_for_redis(settings);
        settings.replication.silence_max = silence_max;
        let mut earlier = earlier.borrow_mut();
        earlier.insert(settings.region.name, settings.listen.replication);
        for member in &mut settings.cluster.regions {
            if let Some(address) = earlier.get(&member.name) {
                member.replication = (*address).into();
            }
        }
    };
    let cluster = LocalCluster::start_with(Distance::Relay(LinkShape::default()), &dial_directly);
    define_with_home(&cluster, 0, "async");
    let mut client = RespClient::to(cluster.at("a"));
    assert_eq!(client.ask("SET k 100; SELECT 1; SET plain 1; WAIT 2 0"), "OK; OK; OK; 2");
    cluster
}

fn hold(cluster: &LocalCluster, links: [(&str, &str); 2]) {
    for (from, to) in links {
        cluster.wan().cut_one_way(from, to).unwrap();
    }
}

const TO_C: [(&str, &str); 2] = [("a", "c"), ("b", "c")];
const FROM_A: [(&str, &str); 2] = [("a", "b"), ("a", "c")];

#[test]
fn a_lagging_region_loses_no_update_and_no_cursor() {
    let cluster = start(LONG_SILENCE);
    let [mut a, _, mut c] = cluster.all().map(RespClient::to);
    assert_eq!(a.ask("MSET x 1 y 1; WAIT 2 0"), "OK; 2");
    let page = c.ask("SCAN 0 COUNT 1");
    let cursor = page.trim_start_matches('[').split(' ').next().unwrap();
    for (from, to) in TO_C {
        let shape = LinkShape::with_delay(Duration::from_millis(2_500));
        cluster.wan().slow_one_way(from, to, shape).unwrap();
    }
    // Each read waits a second for this write, and is then forwarded. The write arrives during the third.
    assert_eq!(c.ask("SET other 1"), "OK");
    assert_eq!(c.ask("GET other"), "1");
    assert_eq!(a.ask("INCRBY k 50"), "150");
    eventually("the transaction commits", || {
        assert_eq!(c.ask("WATCH k"), "OK");
        let read: u32 = c.ask("GET k").parse().unwrap();
        c.ask(&format!("MULTI; SET k {}; EXEC", read + 1)) == "OK; QUEUED; [OK]"
    });
    assert_eq!(a.ask("GET k"), "151");
    // The transaction is still on its way, and the home does not know the cursor.
    eventually("the scan goes on", || {
        let page = c.ask(&format!("SCAN {cursor}"));
        assert!(page.starts_with('[') || page.starts_with("TRYAGAIN"), "{page}");
        page == "[0 [other x y]]"
    });
}

#[test]
fn a_home_checks_every_exec_and_a_connection_keeps_what_it_has_seen() {
    let cluster = start(LONG_SILENCE);
    let mut a = RespClient::to(cluster.at("a"));
    let [mut reading, mut empty, mut selecting, mut refused, mut flushing] =
        [cluster.at("c"); 5].map(RespClient::to);
    hold(&cluster, TO_C);
    assert_eq!(a.ask("INCRBY k 50; SET new 1"), "150; OK");

    assert_eq!(reading.ask("WATCH k; GET k; MULTI; GET k; EXEC"), "OK; 100; OK; QUEUED; nil");
    assert_eq!(reading.ask("WATCH k; GET k; MULTI; GET k; EXEC"), "OK; 150; OK; QUEUED; [150]");
    assert_eq!(empty.ask("WATCH k; MULTI; EXEC"), "OK; OK; nil");
    assert_eq!(
        selecting.ask("WATCH k; SELECT 1; MULTI; SET plain 2; EXEC; GET plain"),
        "OK; OK; OK; QUEUED; nil; 1"
    );

    assert_eq!(refused.ask("SETNX k 0"), "0");
    assert_eq!(refused.ask("SELECT 1; INCR plain; SELECT 0; GET k"), "OK; 2; OK; 150");

    assert_eq!(flushing.ask("EXISTS new; FLUSHDB"), "0; OK");
    assert_eq!(a.ask("DBSIZE"), "0");
}

#[test]
fn a_message_waits_for_the_writes_of_its_connection_transaction_or_script() {
    let cluster = start(LONG_SILENCE);
    let [mut far, mut near] = ["b", "c"].map(|name| RespClient::to(cluster.at(name)));
    assert_eq!(far.ask("PSUBSCRIBE *"), "[psubscribe * 1]");
    assert_eq!(near.ask("PSUBSCRIBE *"), "[psubscribe * 1]");
    let [mut plain, mut multi, mut script, mut unrelated] =
        [cluster.at("c"); 4].map(RespClient::to);
    hold(&cluster, FROM_A);

    assert_eq!(plain.ask("SET x 1; SELECT 1; PUBLISH x first"), "OK; OK; 1");
    assert_eq!(multi.ask("MULTI; SET y 1; PUBLISH y second; EXEC"), "OK; QUEUED; QUEUED; [OK 0]");
    let source = "redis.call('SET','z',1)redis.call('PUBLISH','z','third')";
    assert_eq!(script.ask(&format!("EVAL {source} 0; PUBLISH z fourth")), "nil; 1");
    assert_eq!(unrelated.ask("PUBLISH free passing"), "1");
    for (name, subscriber) in [("b", &mut far), ("c", &mut near)] {
        assert_eq!(subscriber.next_text(), "[pmessage * free passing]");
        assert_eq!(cluster.at(name).metric("tombolo_redis_waiting_messages").to_string(), "4");
    }

    for (from, to) in FROM_A {
        cluster.wan().heal_one_way(from, to).unwrap();
    }
    for (name, subscriber) in [("b", &mut far), ("c", &mut near)] {
        let mut reader = RespClient::to(cluster.at(name));
        for (key, message) in [("x", "first"), ("y", "second"), ("z", "third"), ("z", "fourth")] {
            assert_eq!(subscriber.next_text(), format!("[pmessage * {key} {message}]"));
            assert_eq!(reader.ask(&format!("GET {key}")), "1");
        }
    }
}

#[test]
fn a_connection_goes_on_without_its_stranded_write_whose_message_is_dropped() {
    // The election after the kill takes this long too.
    let mut cluster = start(Duration::from_secs(4));
    let [mut client, mut subscriber] = [cluster.at("c"); 2].map(RespClient::to);
    assert_eq!(subscriber.ask("SUBSCRIBE news"), "[subscribe news 1]");
    hold(&cluster, FROM_A);
    assert_eq!(client.ask("SET k 101; PUBLISH news stranded"), "OK; 1");
    client.tell("WAIT 1 0");
    cluster.at_mut("a").kill();
    for (from, to) in FROM_A {
        cluster.wan().sever(from, to).unwrap();
    }
    fail_over(&cluster);

    assert_eq!(client.next_text(), "0");
    await_reply(&mut client, "GET k", "100");
    assert_eq!(client.ask("INCR k; WAIT 1 0"), "101; 1");
    eventually("the message is dropped", || {
        cluster.at("c").metric("tombolo_redis_dropped_messages_total") > 0.5
    });
    assert_eq!(client.ask("PUBLISH news later"), "1");
    assert_eq!(subscriber.next_text(), "[message news later]");
}
