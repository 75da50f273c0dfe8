//! Shard channels and the counts of subscribers span the regions.

use super::{await_reply, define_with_home, start};
use crate::strategies::{isolate, reconnect};
use crate::support::RespClient;

#[test]
fn shard_channels_are_apart_from_others_in_every_region_and_through_a_home() {
    let cluster = start();
    define_with_home(&cluster, 0, "async");
    let [_, mut b, mut c] = cluster.all().map(RespClient::to);
    assert_eq!(c.ask("PSUBSCRIBE *; SSUBSCRIBE s"), "[psubscribe * 1]; [ssubscribe s 1]");
    await_reply(&mut b, "PUBSUB SHARDNUMSUB s; PUBSUB NUMSUB s", "[s 1]; [s 0]");
    b.set_up("SPUBLISH s 1; MULTI; SET k 1; SPUBLISH s 2; EXEC");
    b.set_up("EVAL redis.call('SPUBLISH','s',3) 0; PUBLISH s 4");
    for message in ["[smessage s 1]", "[smessage s 2]", "[smessage s 3]", "[pmessage * s 4]"] {
        assert_eq!(c.next_text(), message);
    }
    let mut beside = RespClient::to(cluster.at("c"));
    assert_eq!(beside.ask("PUBSUB SHARDCHANNELS; PUBSUB CHANNELS"), "[s]; []");
    assert_eq!(c.ask("SUNSUBSCRIBE"), "[sunsubscribe s 0]");
    await_reply(&mut b, "PUBSUB SHARDNUMSUB s", "[s 0]");
}

#[test]
fn numsub_counts_the_connected_regions_through_a_cut_and_a_restart() {
    let mut cluster = start();
    let mut subscribers = cluster.all().map(RespClient::to);
    for subscriber in &mut subscribers {
        assert_eq!(subscriber.ask("SUBSCRIBE x"), "[subscribe x 1]");
    }
    let question = "PUBSUB NUMSUB x y";
    let mut a = RespClient::to(cluster.at("a"));
    await_reply(&mut a, question, "[x 3 y 0]");

    isolate(&cluster, "a");
    await_reply(&mut a, question, "[x 1 y 0]");
    assert_eq!(
        subscribers[1].ask("SUBSCRIBE y; UNSUBSCRIBE x"),
        "[subscribe y 2]; [unsubscribe x 1]"
    );
    reconnect(&cluster, "a");
    await_reply(&mut a, question, "[x 2 y 1]");

    cluster.at_mut("c").crash_and_start();
    let mut c = RespClient::to(cluster.at("c"));
    await_reply(&mut c, question, "[x 1 y 1]");
    assert_eq!(c.ask("SUBSCRIBE y"), "[subscribe y 1]");
    await_reply(&mut a, question, "[x 1 y 2]");
}
