//! The restore of a void write does what its command did, or is refused.

use std::thread;

use serde_json::{Value, json};

use super::await_reply;
use crate::strategies::{isolate, reconnect};
use crate::support::{
    CliRun, Distance, LocalCluster, LocalRegion, RespClient, home_at, item, listen_for_redis,
};

const TABLE: &str = "redis-0";
const HOME: &str = "/v1/tables/redis-0/home";

/// Runs `before`, lets a failover void each of `void`, and returns once `b` is the home.
fn fail_over(before: &str, void: &[&str]) -> LocalCluster {
    let cluster = LocalCluster::start_with(Distance::None, &listen_for_redis);
    let [a, _, c] = cluster.all();
    a.define_with(TABLE, "redis", &home_at("a", "semi_sync"));
    await_reply(&mut RespClient::to(a), "SET ready 1", "OK");
    assert!(RespClient::to(a).ask(&format!("{before}; WAIT 2 0")).ends_with("; 2"));
    isolate(&cluster, "a");
    thread::scope(|scope| {
        for command in void {
            scope.spawn(move || {
                let reply = RespClient::to(a).ask(command);
                assert!(reply.starts_with("UNCONFIRMED"), "{command}: {reply}");
            });
        }
    });
    c.send_admin("POST", HOME, Some(&json!({"region": "b", "kind": "unplanned"}))).expect(200);
    reconnect(&cluster, "a");
    cluster.converge();
    cluster
}

fn listed(region: &LocalRegion, key: &str) -> Value {
    let report = region.call_admin("GET", HOME).expect(200);
    let writes = report["stranded"].as_array().unwrap();
    writes.iter().find(|write| write["key"] == key).unwrap().clone()
}

fn restore(region: &LocalRegion, key: &str) -> CliRun {
    let write = listed(region, key);
    CliRun::at(region, &["failover", TABLE, "--restore", write["change"].as_str().unwrap()])
}

#[test]
fn a_void_write_is_restored_only_on_the_keys_that_its_command_found() {
    let cluster = fail_over(
        "RPUSH jobs 1; RPUSH idle 1; RPUSH from 1; SADD tags 1; MSET log a old 1 name 1 gone 1 raced 1",
        &[
            "RPOP jobs",
            "SREM tags 1",
            "APPEND log b",
            "SETNX lock ann",
            "RENAME old new",
            "LMOVE from to LEFT LEFT",
            "INCR hits",
            "RPOP idle",
            "DEL gone",
            "MSET name 2 fresh 2",
            "SET raced 2",
        ],
    );
    let b = cluster.at("b");
    let mut client = RespClient::to(b);
    assert_eq!(
        client.ask("LPUSH jobs 2; SADD tags 2; APPEND log c; SETNX lock bob; SET old 2"),
        "2; 1; 2; 1; OK"
    );
    for (keys, reason) in [
        ("jobs tags log lock old new", "no longer as its command found it"),
        ("from to hits", "does more than delete keys and set texts"),
    ] {
        for key in keys.split(' ') {
            assert_eq!(listed(b, key)["method"], Value::Null, "{key}");
            assert!(restore(b, key).expect(2).errors.contains(reason), "{key}");
        }
    }
    assert_eq!(
        client.ask("LRANGE jobs 0 -1; SCARD tags; LLEN from; MGET log lock old new hits"),
        "[2 1]; 2; 1; [ac bob 2 nil nil]"
    );

    for key in ["idle", "gone", "name"] {
        restore(b, key).expect(0);
    }
    assert_eq!(client.ask("LLEN idle; MGET gone name fresh"), "0; [nil 2 2]");

    // The listed condition covers the time between the report and the request.
    let write = listed(b, "raced");
    assert_eq!(json!([write["method"], write["value"]]), json!(["PUT", "2"]));
    assert_eq!(client.ask("SET raced 3"), "OK");
    let version = format!("\"{}\"", write["if_match"].as_str().unwrap());
    let sent = b.client().send("PUT", &item(TABLE, "raced"), &[("If-Match", &version)], b"\"2\"");
    assert_eq!(sent.unwrap().status, 412);
}
