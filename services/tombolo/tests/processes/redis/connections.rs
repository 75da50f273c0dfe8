//! One region serves pipelines, transactions and long work, and bounds what a client costs.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::thread;

use super::{await_blocked, await_reply, start_alone};
use crate::support::{LocalRegion, RespClient, eventually};

fn await_closed(region: &LocalRegion, cause: &str) {
    eventually(cause, || {
        region.metric(&format!("tombolo_redis_closed_total{{cause=\"{cause}\"}}")) > 0.0
    });
}

#[test]
fn a_pipeline_is_one_change_and_outlives_a_kill() {
    let mut cluster = start_alone(&|_| {});
    let a = cluster.at_mut("a");
    assert_eq!(
        RespClient::to(a).ask("SET a 1; MULTI; INCR b; EXEC; GET a; HSET c f v"),
        "OK; OK; QUEUED; [1]; 1; 1"
    );
    let version = |key| a.get(&format!("/v1/tables/redis-0/items/{key}"))["version"].take();
    assert_eq!([version("b"), version("c")], [version("a"), version("a")]);
    a.crash_and_start();
    assert_eq!(RespClient::to(a).ask("MGET a b; HGETALL c"), "[1 1]; [f v]");
}

#[test]
fn concurrent_clients_get_their_own_replies() {
    let cluster = start_alone(&|_| {});
    thread::scope(|scope| {
        for (nth, mut client) in [cluster.at("a"); 8].map(RespClient::to).into_iter().enumerate() {
            scope.spawn(move || {
                assert_eq!(client.ask(&format!("SELECT {}", nth / 6)), "OK");
                for round in 1..=50 {
                    // A scan ends the leader's part early.
                    let (last, reply) =
                        if round % 10 == nth { ("KEYS none", "[]") } else { ("GET none", "nil") };
                    let replies = client.ask(&format!("INCRBY own{nth} {nth}; {last}; INCR all"));
                    assert!(
                        replies.starts_with(&format!("{}; {reply}; ", round * nth)),
                        "{replies}"
                    );
                }
            });
        }
    });
    assert_eq!(RespClient::to(cluster.at("a")).ask("GET all; SELECT 1; GET all"), "300; OK; 100");
}

#[test]
fn a_transaction_uses_one_database() {
    let cluster = start_alone(&|_| {});
    let mut client = RespClient::to(cluster.at("a"));
    assert_eq!(
        client.ask("MULTI; SELECT 1; INCR n; SELECT 2; EXEC; GET n"),
        "OK; QUEUED; QUEUED; QUEUED; [OK 1 OK]; nil"
    );
    assert!(
        client
            .ask("MULTI; INCR n; SELECT 1; INCR n; EXEC")
            .contains("cannot use two databases; EXECABORT")
    );
    cluster.at("a").define("redis-3", "counter");
    assert_eq!(
        client.ask("SELECT 3; GET n"),
        r#"OK; ERR table "redis-3" has the type counter, not redis"#
    );
    assert_eq!(
        client.ask("FLUSHALL; SELECT 1; DBSIZE; SELECT 16"),
        "OK; OK; 0; ERR DB index is out of range"
    );
    assert_eq!(
        client.ask("GEOADD s 0 0 a"),
        "ERR unknown command 'GEOADD', or one that Tombolo does not support"
    );
}

#[test]
fn a_blocked_client_that_leaves_takes_no_element() {
    let cluster = start_alone(&|_| {});
    let [mut gone, mut client] = [cluster.at("a"); 2].map(RespClient::to);
    gone.tell("BRPOP jobs 0");
    await_blocked(cluster.at("a"), 1);
    drop(gone);
    await_blocked(cluster.at("a"), 0);
    assert_eq!(client.ask("LPUSH jobs 1; BRPOP jobs 0.01; BRPOP jobs 0.01"), "1; [jobs 1]; nil");
}

#[test]
fn a_runaway_script_writes_nothing_and_a_long_one_is_atomic() {
    let cluster = start_alone(&|_| {});
    let a = cluster.at("a");
    let [mut runaway, mut client] = [a; 2].map(RespClient::to);
    for endless in ["", "s=s..s"] {
        let script = format!("redis.call('SET','k',1) local s='x' while true do {endless} end");
        runaway
            .send(&[vec!["INCR", "around"], vec!["EVAL", &script, "0"], vec!["DECR", "around"]])
            .unwrap();
        assert_eq!(client.ask("SET other 1; GET k"), "OK; nil");
        let exceeded = "ERR the command or script exceeded its limit of steps, time or memory; nothing was written; \
                        give each call of the script a part of the work";
        assert_eq!([(); 3].map(|()| runaway.next_text()), ["1", exceeded, "0"]);
    }
    assert!(
        client
            .ask("SADD s a; SRANDMEMBER s -9999999999; GET k")
            .ends_with("nothing was written; nil")
    );

    let keys: Vec<_> = (0..140_000).map(|nth| nth.to_string()).collect();
    assert!(client.ask(&format!("EXISTS {}", keys.join(" "))).contains("exceeded its limit"));

    let long =
        "local n=redis.call('GET','n') or 0 for i=1,300000 do end return redis.call('SET','n',n+1)";
    thread::scope(|scope| {
        for mut client in [a; 12].map(RespClient::to) {
            scope.spawn(move || {
                client.send(&[vec!["EVAL", long, "0"]]).unwrap();
                assert_eq!(client.next_text(), "OK");
            });
        }
    });
    assert_eq!(client.ask("GET n"), "12");
}

#[test]
fn oversized_commands_are_refused_and_the_connection_goes_on() {
    let cluster = start_alone(&|settings| {
        settings.items.redis_bytes_max = 10 << 20;
        settings.redis.string_bytes_max = 1 << 20;
    });
    let mut client = RespClient::to(cluster.at("a"));
    let value = "x".repeat(1 << 20);
    assert_eq!(
        client.ask(&format!("SET k {value}; SET k {value}x; STRLEN k")),
        "OK; ERR an argument exceeds 1048576 bytes; see redis.string_bytes_max; 1048576"
    );
    assert_eq!(
        client.ask(&format!("RPUSH l{}", format!(" {value}").repeat(16))),
        "ERR the command exceeds 16777216 bytes; split it"
    );
    let replies = client.ask(&format!("MULTI; {}EXEC", format!("SET k {value}; ").repeat(16)));
    assert!(
        replies.contains("QUEUED; ERR the transaction exceeds 16777216 bytes; split it; EXECABORT"),
        "{replies}"
    );
    assert!(
        client
            .ask(&format!("{}LLEN l", format!("RPUSH l {value}; ").repeat(10)))
            .ends_with("(items.redis_bytes_max); remove elements, or use several keys; 9")
    );
    assert_eq!(client.ask("RENAME l m"), "OK");
    assert!(
        client
            .ask(&format!("SET {0} 1; SET {0}x 1", &value[..2_048]))
            .starts_with("OK; ERR key exceeds 2048 bytes")
    );

    let pairs: Vec<_> = (0..4_097).map(|nth| format!("{nth} 1")).collect();
    assert_eq!(
        client.ask(&format!("MSET {}; DBSIZE; FLUSHDB; DBSIZE", pairs.join(" "))),
        "OK; 4100; OK; 0"
    );
}

#[test]
fn a_lone_deletion_beyond_one_change_works_in_steps_and_in_its_turn() {
    // A change then holds 1 MiB, or about 500 of these keys.
    let cluster = start_alone(&|settings| {
        settings.http.value_bytes_max = 2_500;
        settings.items.item_bytes_max = 1 << 10;
    });
    let mut client = RespClient::to(cluster.at("a"));
    let [first, second] = [0, 1].map(|nth| format!("{nth:02000}"));
    for count in [600, 4_097] {
        let keys: Vec<_> = (0..count).map(|nth| format!("{nth:02000}")).collect();
        let adds: Vec<_> = keys[..600].iter().map(|key| format!("SADD {key} a b")).collect();
        let keys = keys.join(" ");
        client.set_up(&adds.join("; "));
        assert!(
            client
                .ask(&format!("MULTI; DEL {keys}; EXEC"))
                .ends_with("DEL and UNLINK take any number of keys")
        );
        assert!(
            client.ask(&format!("DEL {keys} {}", "k".repeat(2_049))).starts_with("ERR key exceeds")
        );
        assert_eq!(
            client.ask(&format!(
                "SET {first} a; UNLINK {keys} {first}; SET {second} b; DBSIZE; DEL {second}"
            )),
            "OK; 600; OK; 1; 1"
        );
    }
}

#[test]
fn bytes_that_are_no_commands_close_the_connection() {
    let cluster = start_alone(&|_| {});
    for (sent, expected) in [
        (
            "PING\r\n*1\r\n$x\r\nSET k 1\r\n",
            "+PONG\r\n-ERR Protocol error: invalid bulk length\r\n",
        ),
        (&"x".repeat(100_000), "-ERR Protocol error: too big inline request\r\n"),
        ("POST / HTTP/1.1\r\nHost: a\r\n\r\nSET k 1\r\n", ""),
        ("GET k\r\nQUIT\r\nPING\r\n", "$-1\r\n+OK\r\n"),
    ] {
        let mut socket = TcpStream::connect(cluster.at("a").redis()).unwrap();
        let mut replies = String::new();
        socket.write_all(sent.as_bytes()).unwrap();
        socket.read_to_string(&mut replies).unwrap();
        assert_eq!(replies, expected);
    }
}

#[test]
fn a_client_may_send_a_long_pipeline_before_it_reads_but_no_endless_one() {
    let echo = [vec!["ECHO".to_owned(), "x".repeat(1 << 20)]];
    // The first region meets the limit of a connection, and the second that of all.
    for (memory_bytes_max, fitting, excessive) in [(4 << 30, 40, 200), (192 << 20, 10, 63)] {
        let cluster = start_alone(&|settings| settings.region.memory_bytes_max = memory_bytes_max);
        let mut client = RespClient::to(cluster.at("a"));
        (0..fitting).for_each(|_| client.send(&echo).unwrap());
        assert!((0..fitting).all(|_| client.next_text() == echo[0][1]));
        // Reading has grown the first socket's buffer to the kernel's limit. Linux drops the segments that overfill such a
        // buffer, with their window updates, so that the client could send no more.
        let mut client = RespClient::to(cluster.at("a"));
        assert!((0..excessive).take_while(|_| client.send(&echo).is_ok()).count() > fitting);
        await_closed(cluster.at("a"), "memory");
        eventually("its memory is free", || {
            cluster.at("a").metric("tombolo_redis_memory_bytes") < 1.0
        });
    }
}

#[test]
fn a_subscriber_that_does_not_read_is_cut_off_and_the_others_go_on() {
    let cluster = start_alone(&|_| {});
    let [mut stalled, mut reader, mut publisher] = [cluster.at("a"); 3].map(RespClient::to);
    assert_eq!([stalled.ask("SUBSCRIBE c"), reader.ask("SUBSCRIBE c")], ["[subscribe c 1]"; 2]);
    let message = "x".repeat(512 << 10);
    eventually("one subscriber is left", || {
        let receivers = publisher.ask(&format!("PUBLISH c {message}"));
        assert!(reader.next_text() == format!("[message c {message}]"));
        receivers == "1"
    });
    await_closed(cluster.at("a"), "slow");
    assert_eq!(
        publisher.ask(&format!("PUBLISH c {message}x")),
        "ERR the message exceeds 524288 bytes"
    );
    assert_eq!(
        reader.ask(&format!("SUBSCRIBE {}", &message[..513])),
        "ERR the channel exceeds 512 bytes"
    );
    let patterns: Vec<_> = (0..33).map(|nth| format!("PSUBSCRIBE {nth:0511}*")).collect();
    assert!(
        reader
            .ask(&patterns.join("; "))
            .ends_with("33]; ERR the patterns of all subscribers would exceed 16384 bytes")
    );
    drop(reader);
    await_reply(&mut publisher, "PUBSUB NUMPAT; PUBSUB CHANNELS", "0; []");
}

#[test]
fn a_large_key_reads_its_latest_write_while_layers_reach_the_state_file() {
    let cluster = start_alone(&|settings| {
        (settings.overlay.seal_bytes, settings.overlay.recent_bytes_max) = (64 << 10, 0);
    });
    let mut client = RespClient::to(cluster.at("a"));
    let filler = "x".repeat(64 << 10);
    assert_eq!(client.ask(&format!("RPUSH l{}", " x".repeat(200))), "200");
    for length in 201..210 {
        await_reply(&mut client, "RPUSH l x", &length.to_string());
        for _ in 0..5 {
            await_reply(&mut client, &format!("SET filler {filler}"), "OK");
            assert_eq!(client.ask("LLEN l"), length.to_string());
        }
    }
}
