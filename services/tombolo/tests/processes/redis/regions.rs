//! Regions merge their writes, pass messages on, and leave the decisions of a database to its home.

use std::thread;

use serde_json::json;

use super::{await_blocked, await_reply, fail_over, start};
use crate::strategies::{isolate, reconnect};
use crate::support::{LocalCluster, RespClient, home_at};

fn start_with_home() -> LocalCluster {
    let cluster = start();
    let strategy = home_at("a", "semi_sync");
    let table = json!({"type": "redis", "consistency": "strong", "strategy": strategy});
    cluster.at("a").define_as("redis-0", &table);
    for mut client in cluster.all().map(RespClient::to) {
        await_reply(&mut client, "DEL jobs", "0");
    }
    cluster
}

#[test]
fn writes_merge_through_a_cut_and_a_kill() {
    let mut cluster = start();
    let [mut a, mut b, mut c] = cluster.all().map(RespClient::to);
    assert_eq!(a.ask("INCRBY hits 5; SADD tags old; SET login ann; WAIT 2 0"), "5; 1; OK; 2");
    isolate(&cluster, "a");
    assert_eq!(
        a.ask("INCR hits; SADD tags new; EXPIRE login 900; HINCRBY h n 1; WAIT 1 20"),
        "6; 1; 1; 1; 0"
    );
    assert_eq!(b.ask("DEL hits tags login; HINCRBY h n 10; WAIT 1 0"), "3; 10; 1");
    assert_eq!(c.ask("INCRBY hits 20; HINCRBY h n 100"), "20; 110");
    cluster.at_mut("c").crash_and_start();
    reconnect(&cluster, "a");
    cluster.converge();
    for mut client in cluster.all().map(RespClient::to) {
        assert_eq!(
            client.ask("GET hits; SMEMBERS tags; GET login; HGET h n"),
            "21; [new]; nil; 111"
        );
    }
}

#[test]
fn messages_pushes_and_watched_writes_reach_other_regions() {
    let cluster = start();
    let [mut a, mut b, mut c] = cluster.all().map(RespClient::to);
    assert_eq!(a.ask("SET k 1; WAIT 2 0"), "OK; 2");
    assert_eq!(b.ask("PSUBSCRIBE n*"), "[psubscribe n* 1]");
    let long = "x".repeat(150_000);
    assert_eq!(
        a.ask(&format!("PUBLISH news {long}; MULTI; PUBLISH next 2; EXEC")),
        "0; OK; QUEUED; [0]"
    );
    assert_eq!(
        [b.next_text(), b.next_text()],
        [&format!("[pmessage n* news {long}]"), "[pmessage n* next 2]"]
    );

    let mut waiting = [1, 2].map(|count| {
        let mut client = RespClient::to(cluster.at("c"));
        client.tell("BLPOP other jobs 0");
        await_blocked(cluster.at("c"), count);
        client
    });
    for (client, job) in waiting.iter_mut().zip(["first", "second"]) {
        a.set_up(&format!("RPUSH jobs {job}"));
        assert_eq!(client.next_text(), format!("[jobs {job}]"));
    }

    assert_eq!(c.ask("WATCH k"), "OK");
    assert_eq!(a.ask("SET k 2; WAIT 2 0"), "OK; 2");
    assert_eq!(c.ask("MULTI; SET k 3; EXEC; GET k"), "OK; QUEUED; nil; 2");
}

#[test]
fn a_home_decides_locks_scripts_and_pops_through_a_failover() {
    let mut cluster = start_with_home();
    let mut clients = cluster.all().map(RespClient::to);
    assert_eq!(clients[1].ask("RPUSH jobs 1 2 3 4"), "4");
    let add_one = "EVAL return(redis.call('SET','n',(redis.call('GET','n')or(0))+1)) 0";
    for (line, expected) in [
        ("SET lock me NX", ["OK", "nil", "nil"]),
        ("LPOP jobs", ["1", "2", "3"]),
        (add_one, ["OK"; 3]),
    ] {
        let mut replies = thread::scope(|scope| {
            clients
                .each_mut()
                .map(|client| scope.spawn(move || client.ask(line)))
                .map(|it| it.join().unwrap())
        });
        replies.sort();
        assert_eq!(replies, expected);
    }
    let [_, b, c] = &mut clients;
    assert_eq!([b.ask("WATCH n; GET n"), c.ask("WATCH n; KEYS *")], ["OK; 3", "OK; [jobs lock n]"]);

    cluster.at_mut("a").kill();
    assert!(c.ask("GET n").starts_with("TRYAGAIN home region a is"));
    fail_over(&cluster);
    await_reply(c, "GET lock", "me");
    assert_eq!(
        c.ask("SET lock you NX; BLPOP jobs 0; MULTI; INCR n; EXEC"),
        "nil; [jobs 4]; OK; QUEUED; [4]"
    );
    assert_eq!(b.ask("MULTI; INCR n; EXEC"), "OK; QUEUED; nil");
}

#[test]
fn a_home_isolates_scripts_that_count_keys() {
    let cluster = start_with_home();
    let counts =
        ["redis.call('DBSIZE')", "#redis.call('KEYS','slot*')", "#redis.call('SCAN',0)[2]"];
    let mut clients: Vec<_> = cluster.all().repeat(6).into_iter().map(RespClient::to).collect();
    for count in counts {
        let script = format!("if {count} < 7 then return redis.call('SET',KEYS[1],1) end");
        for (nth, client) in clients.iter_mut().enumerate() {
            client.send(&[vec!["EVAL", &script, "1", &format!("slot{nth}")]]).unwrap();
        }
        let mut replies: Vec<_> = clients.iter_mut().map(RespClient::next_text).collect();
        replies.sort();
        assert_eq!(replies, [&["OK"; 7][..], &["nil"; 11]].concat(), "{count}");
        assert_eq!(clients[0].ask("DBSIZE; FLUSHDB"), "7; OK");
    }
}
