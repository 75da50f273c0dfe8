//! A client with `CLIENT TRACKING` learns when a key that it has read is outdated.

use super::{await_reply, define_with_home, fail_over, start, start_alone};
use crate::strategies::{isolate, reconnect};
use crate::support::{LocalRegion, RespClient};

fn cache(region: &LocalRegion, options: &str) -> RespClient {
    let mut client = RespClient::to(region);
    assert!(client.ask(&format!("HELLO 3; CLIENT TRACKING {options}")).ends_with("; OK"));
    client
}

/// Returns the invalidations that come before the reply to a `PING`.
fn invalidated(cache: &mut RespClient) -> String {
    cache.tell("PING");
    let pushes = core::iter::repeat_with(|| cache.next_text()).take_while(|text| text != "PONG");
    pushes.collect::<String>().replace("[invalidate ", "").replace("]]", "]").replace("nil]", "all")
}

#[test]
fn each_mode_of_tracking_gets_its_keys() {
    let cluster = start_alone(&|_| {});
    let a = cluster.at("a");
    let mut writer = RespClient::to(a);
    assert_eq!(writer.ask("SET x 1"), "OK");
    let mut caches = [
        ("ON", "GET x; SET y 1; EVAL return(redis.call('GET',KEYS[1])) 1 z", "[z][x]"),
        ("ON OPTIN", "CLIENT CACHING YES; MULTI; PTTL x; GET y; EXEC; GET z", "[y][x]"),
        ("ON OPTIN", "MULTI; CLIENT CACHING YES; GET y; EXEC; GET z", "[y]"),
        ("ON OPTOUT", "CLIENT CACHING NO; GET x; GET y", "[y]"),
        ("ON NOLOOP", "GET w; SET w 1", "[w]"),
        ("ON", "EVAL return(1) 1 x", ""),
        ("ON BCAST PREFIX x", "GET y", "[x xx]"),
    ]
    .map(|(options, commands, expected)| {
        let mut cache = cache(a, options);
        assert!(!cache.ask(commands).contains("ERR"), "{commands}");
        assert_eq!(invalidated(&mut cache), "", "{commands}");
        (cache, expected)
    });
    assert_eq!(writer.ask("MSET z 2 y 2 x 2 xx 2 w 2; FLUSHALL"), "OK; OK");
    for (cache, expected) in &mut caches {
        assert_eq!(invalidated(cache), format!("{expected}all"));
    }
    for options in
        ["ON PREFIX a", "ON BCAST OPTIN", "ON BCAST PREFIX a PREFIX ab", "ON REDIRECT -1"]
    {
        assert!(writer.ask(&format!("CLIENT TRACKING {options}")).starts_with("ERR"), "{options}");
    }

    let mut refused = cache(a, "ON OPTOUT");
    assert!(refused.ask("CLIENT CACHING NO; UNKNOWN; GET y").ends_with("nil"));
    assert_eq!(writer.ask("SET y 1"), "OK");
    assert_eq!(invalidated(&mut refused), "[y]");

    let mut target = RespClient::to(a);
    let id = target.ask("CLIENT ID");
    assert_eq!(target.ask("SUBSCRIBE __redis__:invalidate"), "[subscribe __redis__:invalidate 1]");
    let redirect = format!("CLIENT GETREDIR; CLIENT TRACKING ON REDIRECT {id}; CLIENT GETREDIR");
    assert_eq!(writer.ask(&redirect), format!("-1; OK; {id}"));
    assert_eq!(writer.ask("GET x; SET x 1"), "nil; OK");
    assert_eq!(target.next_text(), "[message __redis__:invalidate [x]]");
    assert_eq!(
        writer.ask("RESET; CLIENT TRACKINGINFO"),
        "RESET; [flags [off] redirect -1 prefixes []]"
    );
}

#[test]
fn expiry_and_a_dropped_table_invalidate() {
    let cluster = start_alone(&|_| {});
    let a = cluster.at("a");
    let mut cache = cache(a, "ON BCAST NOLOOP");
    assert_eq!(cache.ask("SET k 1 PX 20"), "OK");
    assert_eq!(cache.next_text(), "[invalidate [k]]");
    assert!(a.send_admin("DELETE", "/v1/tables/redis-0", None).status < 300);
    assert_eq!(cache.next_text(), "[invalidate nil]");
}

#[test]
fn a_remote_write_and_a_rollback_invalidate() {
    let cluster = start();
    define_with_home(&cluster, 0, "semi_sync");
    let [mut writer, mut reader] = [cluster.at("a"); 2].map(RespClient::to);
    let mut remote = cache(cluster.at("c"), "ON");
    assert_eq!(remote.ask("GET k"), "nil");
    assert_eq!(writer.ask("SET k kept; WAIT 2 0"), "OK; 2");
    assert_eq!(remote.next_text(), "[invalidate [k]]");

    let mut misled = cache(cluster.at("a"), "ON BCAST");
    isolate(&cluster, "a");
    writer.tell("SET k void");
    assert_eq!(misled.next_text(), "[invalidate [k]]");
    await_reply(&mut reader, "GET k", "void");
    fail_over(&cluster);
    assert_eq!(remote.next_text(), "[invalidate nil]");
    reconnect(&cluster, "a");
    while misled.next_text() != "[invalidate [k]]" {}
    assert_eq!(reader.ask("GET k"), "kept");
}
