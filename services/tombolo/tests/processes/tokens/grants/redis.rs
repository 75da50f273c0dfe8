//! A Redis client sees the keys that some grant reads, and changes those that one also writes.

use serde_json::json;

use super::{KEYS, READABLE, issue_to_ann};
use crate::support::{RespClient, eventually, listen_for_redis};
use crate::tokens::{client, create, start_alone};

#[test]
fn commands_scripts_channels_and_events_honour_all_grants() {
    let cluster = start_alone(&listen_for_redis);
    let a = cluster.at("a");
    let token = issue_to_ann(a);
    let [mut all, mut ann, mut events, mut cache] = [a; 4].map(RespClient::to);
    let setup = "CONFIG SET notify-keyspace-events E$; SELECT 1; SET k v; SELECT 0";
    assert_eq!(all.ask(&format!("AUTH {}; {setup}", create(a, "all"))), "OK; OK; OK; OK; OK");
    assert_eq!(ann.ask(&format!("AUTH {token}")), "OK");
    assert_eq!(
        events.ask(&format!("AUTH {token}; SUBSCRIBE __keyevent@0__:set")),
        "OK; [subscribe __keyevent@0__:set 1]"
    );
    cache.set_up(&format!(
        "HELLO 3 AUTH default {token}; CLIENT TRACKING ON BCAST PREFIX a PREFIX i PREFIX m PREFIX p"
    ));
    for key in KEYS {
        assert_eq!(all.ask(&format!("SET {key} v")), "OK");
        if READABLE.contains(&key) {
            assert_eq!(events.next_text(), format!("[message __keyevent@0__:set {key}]"));
            assert_eq!(cache.next_text(), format!("[invalidate [{key}]]"));
        }
    }

    let readable = READABLE.join(" ");
    assert_eq!(ann.ask("KEYS *; SCAN 0; DBSIZE"), format!("[{readable}]; [0 [{readable}]]; 3"));
    assert!(READABLE.contains(&ann.ask("RANDOMKEY").as_str()));
    eventually("INFO counts the readable keys", || {
        let info = ann.ask("INFO keyspace");
        info.contains("db0:keys=3,") && info.contains("db1:keys=1,")
    });
    assert_refusals(&mut ann);
    assert_eq!(all.ask(&format!("MGET {}; DBSIZE", KEYS.join(" "))), "[v v v v v v v]; 7");

    // A refusal spares the rest of its pipeline, and no refused write has caused an event.
    let replies = ann.ask("SET pub-2 x; DEL pub-2; COPY pub-1 acme-ann-2; SET acme-ann-3 x");
    assert!(replies.starts_with("NOPERM") && replies.ends_with("; 0; 1; OK"), "{replies}");
    assert_eq!(events.next_text(), "[message __keyevent@0__:set acme-ann-3]");
    assert_eq!(events.ask("PSUBSCRIBE acme-*"), "[psubscribe acme-* 2]");
    assert_eq!(ann.ask("PUBLISH acme-ann-c hello"), "1");
    assert_eq!(events.next_text(), "[pmessage acme-* acme-ann-c hello]");
    assert_eq!(ann.ask("FLUSHDB; KEYS *"), "OK; [acme-bob-1 pub-1]");
    assert_eq!(all.ask("DBSIZE"), "6");

    // A waiter that may only read a queue takes nothing from the next one.
    let mut worker = RespClient::to(a);
    assert_eq!(worker.ask(&format!("AUTH {}", create(a, "worker"))), "OK");
    for (nth, waiter) in [&mut ann, &mut worker].into_iter().enumerate() {
        waiter.tell("BLPOP pub-queue 0");
        let blocked = format!("blocked_clients:{}", nth + 1);
        eventually("it waits", || all.ask("INFO clients").contains(&blocked));
    }
    assert_eq!(all.ask("RPUSH pub-queue job"), "1");
    assert!(ann.next_text().starts_with("NOPERM"));
    assert_eq!(worker.next_text(), "[pub-queue job]");
    assert_eq!(
        ann.ask("SELECT 1; GET k; DEL k"),
        r#"OK; v; NOPERM the token lacks the scope write for the table "redis-1""#
    );

    let edit = json!({"action": "create", "type": "set", "name": "m"});
    for (key, status) in [("acme-ann-4", 204), ("pub-4", 403), ("m-4", 403)] {
        let path = format!("/v1/tables/redis-0/redis-key?key={key}");
        client(a.admin, &token).call("PATCH", &path, Some(&edit)).unwrap().expect(status);
    }
}

fn assert_refusals(ann: &mut RespClient) {
    for line in [
        "GET m-unseen",
        "GETSET inbox-unseen x",
        "SET acme-bob-1 x",
        "DEL acme-ann-1 pub-1",
        "GETEX pub-1 PX 1",
        "RENAME pub-1 acme-ann-2",
        "COPY m-unseen acme-ann-2",
        "COPY acme-ann-1 pub-2",
        "MULTI; SET acme-ann-1 x; SET pub-1 x; EXEC",
        "EVAL return(redis.pcall('SET','pub-1','x')) 0",
        "EVAL return(redis.call('GET','m-unseen')) 0",
        "PUBLISH pub-c x",
        "SUBSCRIBE inbox-c",
        "PSUBSCRIBE a*",
        "SCRIPT FLUSH",
        "CONFIG RESETSTAT",
        "FLUSHALL",
    ] {
        let reply = ann.ask(line);
        assert!(reply.contains("NOPERM"), "{line}: {reply}");
    }
}
