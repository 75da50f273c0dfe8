//! A follower copies a region to a real Redis.

use super::import;
use super::pair::{RealRedis, RunningFollower, await_equal};
use crate::redis::{await_reply, define_with_home, start};
use crate::support::RespClient;

#[test]
fn a_follower_of_one_region_gets_the_writes_of_all_and_stops_at_its_restart() {
    let mut cluster = start();
    define_with_home(&cluster, 1, "async");
    let mut target = RealRedis::start(&[]);
    let route = format!("{} --to {}", cluster.at("a").redis(), target.address);
    RunningFollower::spawn(&route).expect_refusal("notify-keyspace-events is \"\"");
    let mut near = RespClient::to(cluster.at("a"));
    let mut far = RespClient::to(cluster.at("b"));
    near.set_up("CONFIG SET notify-keyspace-events EA; MSET a 1 b 2");
    let circle = format!("--follow {} --to {}", cluster.at("a").redis(), cluster.at("b").redis());
    assert!(import(&circle).expect(2).errors.contains("the same cluster"));
    let follower = RunningFollower::start(&route);

    await_reply(&mut far, "GET b", "2");
    far.set_up(
        "RENAME b c; ZADD z 0.1 m; PFADD p x y; SETBIT bits 9 1; SET timed 1 EX 900; INCR a",
    );
    await_reply(&mut target.client, "MGET a b c; PFCOUNT p", "[2 nil 2]; 2");
    far.set_up(
        "SELECT 1; XADD log 1-1 f v; XGROUP CREATE log g 0; XREADGROUP GROUP g ann STREAMS log >",
    );
    await_reply(&mut target.client, "SELECT 1; XPENDING log g", "OK; [1 1-1 1-1 [[ann 1]]]");
    assert_eq!(far.ask("XACK log g 1-1"), "1");
    await_reply(&mut target.client, "XPENDING log g", "[0 nil nil nil]");
    await_equal(&route);

    // No flush has events in the region that executes it.
    far.set_up("FLUSHDB");
    await_reply(&mut target.client, "DBSIZE; SELECT 0; SELECT 1", "0; OK; OK");
    target.set_up("SELECT 0");
    for flush in ["FLUSHDB", "EVAL redis.call('flushdb') 0"] {
        near.set_up(flush);
        await_reply(&mut target.client, "DBSIZE", "0");
        near.set_up("SET kept 1");
        await_reply(&mut target.client, "DBSIZE", "1");
    }

    cluster.at_mut("a").restart();
    follower.expect_refusal("restarted or was replaced");
    assert_eq!(target.ask("GET kept"), "1");
}
