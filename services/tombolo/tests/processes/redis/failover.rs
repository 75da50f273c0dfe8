//! Replies stay true while a home is cut off, and after a failover has voided its writes.

use super::{await_reply, define_with_home, fail_over, start};
use crate::strategies::{isolate, reconnect};
use crate::support::RespClient;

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
