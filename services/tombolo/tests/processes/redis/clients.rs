//! `CLIENT`, `CONFIG`, `INFO` and `SCRIPT` act on the listener and its connections.

use super::{await_reply, start_alone};
use crate::support::{RespClient, eventually};

#[track_caller]
fn assert_has(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "{part:?} is not in {text}");
    }
}

#[test]
fn a_client_lists_unblocks_and_kills_others() {
    let cluster = start_alone(&|_| {});
    let [mut admin, mut worker, mut subscriber] = [cluster.at("a"); 3].map(RespClient::to);
    let id = worker.ask("CLIENT ID");
    assert_eq!(
        worker.ask("CLIENT SETNAME bull:q; CLIENT SETINFO LIB-NAME ioredis; SELECT 2"),
        "OK; OK; OK"
    );
    assert_eq!(subscriber.ask("SSUBSCRIBE s"), "[ssubscribe s 1]");
    assert_eq!(admin.ask("CLIENT LIST").matches(" laddr=").count(), 3);
    assert_has(&admin.ask("CLIENT LIST TYPE pubsub"), &["flags=P db=0 sub=0 psub=0 ssub=1"]);
    assert_eq!(admin.ask(&format!("CLIENT UNBLOCK {id}")), "0");
    for (reason, reply) in [("TIMEOUT", "nil"), ("ERROR", "UNBLOCKED")] {
        worker.tell("BLPOP jobs 0");
        await_reply(&mut admin, &format!("CLIENT UNBLOCK {id} {reason}"), "1");
        assert!(worker.next_text().starts_with(reply));
    }

    worker.tell("BLPOP jobs 0");
    let list = format!("CLIENT LIST ID {id}");
    eventually("the worker is blocked", || admin.ask(&list).contains("flags=b"));
    assert_has(&admin.ask(&list), &["name=bull:q ", "db=2", "cmd=blpop", "lib-name=ioredis"]);
    assert_eq!(admin.ask("CLIENT KILL TYPE normal; SELECT 2; RPUSH jobs 1"), "1; OK; 1");
    worker.expect_end();
    assert_eq!(admin.ask("LLEN jobs; CLIENT KILL USER default SKIPME no"), "1; 2");
    subscriber.expect_end();
    admin.expect_end();
}

#[test]
fn a_client_turns_its_replies_off() {
    let cluster = start_alone(&|_| {});
    let mut client = RespClient::to(cluster.at("a"));
    client.tell("INCR n; CLIENT REPLY SKIP; INCR n; INCR n");
    client.tell("CLIENT REPLY OFF; INCR n; NONSENSE; CLIENT REPLY ON; INCR n");
    for reply in ["1", "3", "OK", "5"] {
        assert_eq!(client.next_text(), reply);
    }
}

#[test]
fn info_counts_calls_and_errors_since_the_last_reset() {
    let cluster = start_alone(&|_| {});
    let [mut client, mut monitor] = [cluster.at("a"); 2].map(RespClient::to);
    assert!(
        client.ask("CONFIG SET appendonly yes; CONFIG SET appendonly no").starts_with("OK; ERR")
    );
    assert_eq!(client.ask("SET k v; CONFIG RESETSTAT"), "OK; OK");
    assert_eq!(
        client.ask("SET k v; LLEN k; LLEN none; LLEN"),
        "OK; WRONGTYPE Operation against a key holding the wrong kind of value; 0; \
         ERR wrong number of arguments for 'llen' command"
    );
    let expected = [
        "connected_clients:2\r",
        "total_commands_processed:5\r",
        "total_error_replies:2\r",
        "cmdstat_set:calls=1,",
        "cmdstat_llen:calls=2,",
        "rejected_calls=1,failed_calls=1\r",
        "errorstat_WRONGTYPE:count=1\r",
        "used_cpu_sys:",
    ];
    assert_has(&monitor.ask("INFO all"), &expected);
    assert_eq!(cluster.at("a").metric("tombolo_redis_errors_total").to_string(), "3");
}

#[test]
fn a_transaction_loads_and_flushes_scripts_in_its_order() {
    let cluster = start_alone(&|_| {});
    let mut client = RespClient::to(cluster.at("a"));
    let load = "SCRIPT LOAD return(7)";
    let digest = client.ask(load);
    let exists = format!("SCRIPT EXISTS {digest}");
    let run = format!("EVALSHA {digest} 0");
    let discarded = client.ask(&format!("SCRIPT FLUSH; MULTI; {load}; DISCARD; {exists}"));
    assert_eq!(discarded, "OK; OK; QUEUED; OK; [0]");
    assert_eq!(
        client.ask(&format!("MULTI; {exists}; {load}; {run}; {exists}")),
        "OK; QUEUED; QUEUED; QUEUED; QUEUED"
    );
    assert_eq!(client.ask("EXEC"), format!("[[0] {digest} 7 [1]]"));
    assert_eq!(
        client.ask(&format!("MULTI; {run}; SCRIPT FLUSH; {run}; SCRIPT LOAD (; INCR n")),
        "OK; QUEUED; QUEUED; QUEUED; QUEUED; QUEUED"
    );
    assert_has(&client.ask("EXEC"), &["[7 OK NOSCRIPT", "ERR Error compiling", " 1]"]);
}
