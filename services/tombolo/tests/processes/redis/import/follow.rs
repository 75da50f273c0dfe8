//! `tombolo import --follow` keeps up with every kind of change.

use parking_lot::Mutex;
use rustix::process::Signal;

use super::numbered;
use super::pair::{EVENTS, RealRedis, RunningFollower, await_equal, compare};
use super::relay::relay;
use crate::redis::{await_reply, start_alone};
use crate::support::{RespClient, eventually};

#[test]
fn a_follower_brings_every_kind_of_change_to_a_region() {
    let cluster = start_alone(&|_| ());
    let mut source = RealRedis::start(&EVENTS);
    let route = source.to(cluster.at("a").redis());
    source.set_up(
        "MSET a 1 b 2 c 3 d 4 e 5 f 6; SET timed 1 EX 900; XADD log 1-1 f v; XADD log 2-1 f v",
    );
    let mut follower = RunningFollower::start(&route);
    compare(&route).expect(0);
    for commands in [
        "INCR a; HSET h f v; SADD s m; ZADD z 0.1 m; RPUSH l 1 2; PFADD p x; SETBIT bits 9 1",
        "RENAME b renamed; MOVE c 2; COPY d copy DB 3; DEL e; HSET e f v; PERSIST timed; EXPIRE f 900",
        "LPOP l 2; PEXPIRE d 1; XGROUP CREATE log g 0",
        // The following commands have no events.
        "XREADGROUP GROUP g ann STREAMS log >; XGROUP CREATECONSUMER log g bob",
        "XACK log g 1-1",
        "XCLAIM log g bob 0 2-1",
        "SWAPDB 2 3",
        "SELECT 2; FLUSHDB; SET after 1; SELECT 0",
        "SELECT 3; FLUSHDB; CONFIG RESETSTAT; SELECT 0",
        "CONFIG SET maxmemory-policy volatile-random maxmemory 1; PING; CONFIG SET maxmemory 0",
        "FLUSHALL; SET last 1",
    ] {
        let replies = source.ask(commands);
        assert!(!replies.contains("ERR"), "{replies}");
        await_equal(&route);
    }
    assert!(source.ask("INFO stats").contains("evicted_keys:1"));
    assert_eq!(RespClient::to(cluster.at("a")).ask("KEYS *"), "[last]");
    follower.process.stop();
    assert!(follower.process.log().contains("only after `tombolo import --compare`"));
}

#[test]
fn a_follower_misses_no_write_during_its_first_copy_and_writes_nothing_to_the_source() {
    // With the letter `m`, the follower's reads of missing keys raise events.
    let mut source = RealRedis::start(&["--notify-keyspace-events", "KAm"]);
    let mut target = RealRedis::start(&[]);
    source.set_up("MSET a old b old; SELECT 1; SET other 1");
    source.set_up("ACL SETUSER reader on >x ~* &__key*@*__:* +@read +select +info +ping +psubscribe +config|get");
    let writer = Mutex::new(Some(RespClient::connect(source.address).unwrap()));
    let slow_target = relay(target.address, move |_, requests| {
        if requests.contains("old")
            && let Some(mut writer) = writer.lock().take()
        {
            writer.set_up("SET a new; DEL b; SET c new; SELECT 1; SET other 2");
        }
        None
    });
    target.set_up("SET unfollowed 1; SELECT 5");
    let route = format!("reader:x@{}/0 --to {slow_target}/5", source.address);
    let mut follower = RunningFollower::start(&route);
    assert_eq!(
        target.ask("MGET a b c; DBSIZE; SELECT 0; KEYS *"),
        "[new nil new]; 2; OK; [unfollowed]"
    );
    // A signal waits for the writes before it.
    source.set_up("SELECT 0; SET a last");
    follower.process.signal(Signal::INT);
    assert!(follower.process.wait_exit().success());
    assert_eq!(target.ask("SELECT 5; GET a"), "OK; last");
    assert!(follower.process.remaining_lines().pop().unwrap().contains("\"stopped\""));
    // The only refused command is that which looks for a follower in the other direction.
    let refused = source.ask("ACL LOG");
    assert!(refused.matches("object").count() == 1 && refused.contains("client|list"), "{refused}");
}

#[test]
fn a_follower_reconnects_to_either_side_and_finds_what_it_has_missed() {
    let mut cluster = start_alone(&|_| ());
    let mut source = RealRedis::start(&EVENTS);
    let route = source.to(cluster.at("a").redis());
    source.set_up("MSET a 1 b 1 c 1 d 1");
    let mut follower = RunningFollower::start(&route);
    source.set_up("MULTI; CLIENT KILL TYPE pubsub; DEL a; SET b 2; EXEC");
    await_equal(&route);
    source.set_up("MULTI; CLIENT KILL TYPE normal; DEL b; EXEC");
    await_equal(&route);
    cluster.at_mut("a").kill();
    source.set_up("DEL c; SET d 2");
    follower.await_note("cannot connect");
    cluster.at_mut("a").start();
    await_equal(&route);
    follower.process.stop();
}

#[test]
fn too_many_dirty_keys_are_replaced_by_a_pass() {
    let mut source = RealRedis::start(
        &[&EVENTS[..], &["--client-output-buffer-limit", "pubsub 0 0 0"]].concat(),
    );
    let mut target = RealRedis::start(&[]);
    source.set_up("MSET a 1 b 1");
    let mut follower = RunningFollower::start(&source.to(target.address));
    let script = "for i = 1, 33 do local k = string.rep('k', 2^20) .. i; redis.call('SET', k, 1); redis.call('DEL', k) end";
    let requests = [
        vec!["MULTI"],
        vec!["DEL", "a"],
        vec!["INCR", "b"],
        vec!["EVAL", script, "0"],
        vec!["EXEC"],
    ];
    source.client.send(&requests).unwrap();
    let replies = [(); 5].map(|()| source.client.next_text());
    assert_eq!(replies, ["OK", "QUEUED", "QUEUED", "QUEUED", "[1 2 nil]"]);
    await_reply(&mut target.client, "MGET a b", "[nil 2]");
    follower.process.stop();
    assert!(!follower.process.log().contains("reconnecting"));
}

#[test]
fn a_refused_key_is_named_once_and_keeps_its_old_value() {
    let cluster = start_alone(&|_| ());
    let mut source = RealRedis::start(&EVENTS);
    let route = source.to(cluster.at("a").redis());
    let mut target = RespClient::to(cluster.at("a"));
    source.set_up("MSET grows small shrinks small goes small");
    let mut follower = RunningFollower::start(&route);
    source.set_up(&format!("SET grows {}", "x".repeat(9_000_000)));
    source.set_up("COPY grows shrinks REPLACE; COPY grows goes REPLACE");
    follower.await_status(|status| status["not_written"] == 3);
    assert_eq!(target.ask("MGET grows shrinks goes"), "[small small small]");
    source.set_up(&format!("APPEND grows x; SET {} 1", "k".repeat(3_000)));
    source.set_up("SET shrinks again; DEL goes");
    await_reply(&mut target, "MGET grows shrinks goes", "[small again nil]");
    follower.await_status(|status| status["not_written"] == 2);
    assert_eq!(follower.process.log().matches("key \"grows\": ").count(), 1);
    assert!(compare(&route).expect(4).out.contains("key \"grows\": the value differs"));
    follower.process.signal(Signal::TERM);
    follower.expect_refusal("left out");
}

#[test]
fn a_large_key_that_never_rests_arrives_and_is_never_seen_in_part() {
    let mut source = RealRedis::start(&EVENTS);
    let mut target = RealRedis::start(&[]);
    source.set_up(&format!("RPUSH list {}", numbered(2_500, &|n| n.to_string())));
    let writer = Mutex::new(RespClient::connect(source.address).unwrap());
    let reader = Mutex::new(RespClient::connect(target.address).unwrap());
    // The list grows before each check of its length. A panic here would end the connection.
    let busy_source = relay(source.address, move |_, requests| {
        if requests.contains("LLEN") {
            writer.lock().set_up("RPUSH list more");
        }
        let length: usize = reader.lock().ask("LLEN list").parse().unwrap();
        assert!(length == 0 || length > 2_500, "{length}");
        None
    });
    let mut follower = RunningFollower::start(&format!("{busy_source} --to {}", target.address));
    eventually("the list is copied again", || {
        target.ask("LLEN list").parse::<u32>().unwrap() > 2_504
    });
    follower.process.stop();
    assert!(!follower.process.log().contains("\"list\""), "{}", follower.process.log());
    assert!(!follower.process.log().contains("reconnecting"), "{}", follower.process.log());
}

#[test]
fn the_lag_grows_while_the_target_hangs_and_a_second_signal_ends_the_wait() {
    let mut source = RealRedis::start(&EVENTS);
    let target = RealRedis::start(&[]);
    let mut follower = RunningFollower::start(&source.to(target.address));
    target.process.freeze();
    source.set_up("SET a 1");
    follower.await_status(|status| status["lag_ms"].as_u64() > Some(500));
    follower.process.signal(Signal::INT);
    follower.process.stop();
    assert!(follower.process.log().contains("had not caught up"));
}
