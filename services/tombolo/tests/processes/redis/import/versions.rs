//! An import works with the oldest Redis that it supports, and with a recent one.

use super::pair::{EVENTS, RealRedis, RunningFollower, await_equal, compare};
use super::{TOUCH_WARNING, import, import_with_all_notes, numbered};
use crate::redis::start_alone;
use crate::support::RespClient;

const OLDEST: &str = "redis-server-6.2";
const RECENT: &str = "redis-server-8.8";

const MANUAL: &str = include_str!("../../../../../../docs/use-with/redis-import.md");

/// Writes a key of each type, and keys that are read in pieces. Returns their names.
fn fill(redis: &mut RealRedis) -> [&'static str; 8] {
    redis.set_up("SET string 1 EX 900; HSET hash f v; SADD set m; ZADD zset 0.1 m; RPUSH list a");
    redis.set_up("XADD log 1-1 f v; XADD log 2-1 f v; XDEL log 2-1; XGROUP CREATE log g 0");
    redis.set_up("XREADGROUP GROUP g ann STREAMS log >");
    redis.set_up(&format!("RPUSH long {}", numbered(1_100, &|n| n.to_string())));
    let field = |n| format!("f{n} {}", "x".repeat(400_000));
    redis.set_up(&format!("HSET wide {}", numbered(3, &field)));
    ["string", "hash", "set", "zset", "list", "log", "long", "wide"]
}

#[test]
fn the_way_back_keeps_the_streams_of_redis_6_current() {
    let cluster =
        start_alone(&|settings| settings.redis.notify_keyspace_events = "EA".parse().unwrap());
    let region = cluster.at("a").redis();
    let mut old = RealRedis::start_program(OLDEST, &[]);
    fill(&mut old);
    import(&old.to(region)).expect(0);
    compare(&old.to(region)).expect(0);

    RespClient::to(cluster.at("a"))
        .set_up("XADD log 3-1 f v; XREADGROUP GROUP g bob STREAMS log >");
    let back = format!("{region}/0 --to {}", old.address);
    RunningFollower::start(&format!("{back} --delete-extra")).process.stop();
    compare(&back).expect(0);
    assert_eq!(old.ask("XLEN log; XPENDING log g"), "2; [2 1-1 3-1 [[ann 1] [bob 1]]]");
}

#[test]
fn the_lists_of_redis_6_stay_compressed() {
    let mut source = RealRedis::start_program(OLDEST, &["--list-compress-depth", "1"]);
    let target = RealRedis::start(&[]);
    for _ in 0..100 {
        source.set_up(&format!("RPUSH jobs {}", numbered(60, &|n| format!("{n:01300}"))));
    }
    let used = source.info("used_memory");
    source.set_up(&format!("CONFIG SET maxmemory {}", used + (4 << 20)));
    import(&source.to(target.address)).expect(0);
    compare(&source.to(target.address)).expect(0);
    assert!(source.info("used_memory") < used + (1 << 20));
}

#[test]
fn an_entry_that_a_consumer_has_released_compares_equal_and_can_be_claimed() {
    let cluster = start_alone(&|_| ());
    let mut source = RealRedis::start_program(RECENT, &[]);
    source.set_up("XADD jobs 1-1 f v; XADD jobs 2-1 f v; XADD jobs 3-1 f v; XADD jobs 4-1 f v");
    source.set_up("XGROUP CREATE jobs g 0; XREADGROUP GROUP g ann STREAMS jobs >");
    source.set_up("XNACK jobs g SILENT IDS 1 1-1; XNACK jobs g FAIL IDS 1 2-1");
    source.set_up("XNACK jobs g FATAL IDS 1 3-1");
    let route = source.to(cluster.at("a").redis());
    import(&route).expect(0);
    compare(&route).expect(0);
    let claim = "XAUTOCLAIM jobs g bob 3600000 0 JUSTID";
    assert_eq!(RespClient::to(cluster.at("a")).ask(claim), "[0-0 [1-1 2-1 3-1] []]");
    assert_eq!(source.ask(claim), "[0-0 [1-1 2-1 3-1] []]");
}

#[test]
fn no_mode_counts_as_a_use_of_a_key_or_else_it_warns() {
    let counting = ["--maxmemory-policy", "allkeys-lfu", "--lfu-decay-time", "0"];
    let mut source = RealRedis::start_program(RECENT, &[&EVENTS[..], &counting].concat());
    let old = RealRedis::start_program(OLDEST, &EVENTS);
    // With this factor, each use raises the key's counter.
    source.set_up("CONFIG SET lfu-log-factor 0");
    let uses = fill(&mut source).map(|name| format!("OBJECT FREQ {name}")).join("; ");
    let before = source.ask(&uses);
    let route = source.to(old.address);
    import_with_all_notes(&route).expect(0);
    let mut follower = RunningFollower::start(&route);
    follower.process.stop();
    assert!(!follower.process.log().contains(TOUCH_WARNING));
    compare(&route).expect(0);
    let reverse = import_with_all_notes(&format!("--compare {}", old.to(source.address)));
    assert!(reverse.expect_notes().errors.contains(&format!("the source {TOUCH_WARNING}")));
    assert_eq!(source.ask(&uses), before);
}

#[test]
fn the_manuals_user_can_run_every_mode() {
    let rule = MANUAL.lines().find(|line| line.starts_with("ACL SETUSER")).unwrap();
    for program in [OLDEST, "redis-server", RECENT] {
        let mut source = RealRedis::start_program(program, &EVENTS);
        let target = RealRedis::start_program(program, &[]);
        fill(&mut source);
        source.set_up(&format!("{rule}; CONFIG SET maxmemory 100mb"));
        let route = format!("import:PASSWORD@{}", source.to(target.address));
        import(&route).expect(0);
        let mut follower = RunningFollower::start(&route);
        source.set_up("XACK log g 1-1; SELECT 3; SET other 1");
        await_equal(&route);
        follower.process.stop();
        let refused = source.ask("ACL LOG");
        assert!(program == OLDEST || refused == "[]", "{program}: {refused}");
        let mut user = RespClient::connect(source.address).unwrap();
        let replies = user.ask("AUTH import PASSWORD; DEL string; FLUSHALL; PUBLISH news 1");
        assert_eq!(replies.matches("NOPERM").count(), 3, "{replies}");
    }
}
