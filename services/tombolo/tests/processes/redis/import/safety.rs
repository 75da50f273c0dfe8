//! A follower refuses or stops wherever it could erase the target's data.

use std::process::Command;

use super::import;
use super::pair::{EVENTS, RealRedis, RunningFollower, await_equal};
use super::relay::relay;
use crate::redis::await_reply;
use crate::support::Process;

const REPLACED: &str = "restarted or was replaced";

#[test]
fn a_source_without_all_events_is_refused_with_the_name_of_the_setting() {
    let mut source = RealRedis::start(&[]);
    let mut target = RealRedis::start(&[]);
    let route = source.to(target.address);
    source.set_up("SET a 1");
    RunningFollower::spawn(&route).expect_refusal("notify-keyspace-events is \"\"");
    for (letters, shown) in [("Ex", "xE"), ("A", "A"), ("Eg$lshzxe", "g$lshzxeE")] {
        source.set_up(&format!("CONFIG SET notify-keyspace-events {letters}"));
        RunningFollower::spawn(&route).expect_refusal(&format!("events is \"{shown}\""));
    }
    assert_eq!(target.ask("DBSIZE"), "0");
    source.set_up("CONFIG SET notify-keyspace-events Eg$lshzxet");
    let follower = RunningFollower::start(&route);
    source.set_up("CONFIG SET notify-keyspace-events Ex");
    follower.expect_refusal("notify-keyspace-events is \"xE\"");
}

#[test]
fn without_config_a_write_that_has_no_event_names_the_setting() {
    let hosted = ["--rename-command", "CONFIG", "", "--notify-keyspace-events", "Eg$t"];
    let mut source = RealRedis::start(&hosted);
    let target = RealRedis::start(&[]);
    let route = source.to(target.address);
    source.set_up("XADD log 1-1 f v; XGROUP CREATE log g 0; XREADGROUP GROUP g ann STREAMS log >");
    let follower = RunningFollower::start(&route);
    assert!(follower.process.log().contains("notify-keyspace-events cannot be checked"));
    for commands in ["XACK log g 1-1", "SET a 1", "FLUSHDB"] {
        source.set_up(commands);
        await_equal(&route);
    }
    source.set_up("HSET h f v");
    follower.expect_refusal("sent no events; add the letters \"EA\" to its notify-keyspace-events");
}

#[test]
fn a_target_with_other_keys_is_refused_unless_they_may_be_deleted() {
    let mut source = RealRedis::start(&EVENTS);
    let mut target = RealRedis::start(&[]);
    let route = source.to(target.address);
    let told = format!("{route} --delete-extra");
    target.set_up("SET a old; SELECT 7; SET precious 1");
    RunningFollower::spawn(&told).expect_refusal("the source is empty in database 0");
    source.set_up("MSET a 1 b 1");
    RunningFollower::spawn(&route).expect_refusal("such as \"precious\" in database 7");
    RunningFollower::spawn(&told).expect_refusal("the source is empty in database 7");
    assert_eq!(target.ask("GET precious; SELECT 0; MGET a b"), "1; OK; [old nil]");
    source.set_up("SELECT 7; SET other 1; SELECT 0");
    RunningFollower::start(&told).process.stop();
    await_equal(&route);

    // A follower starts again without the flag, unless the source has deleted keys meanwhile.
    source.set_up("SET a 2");
    target.set_up("SET list:tombolo-import:1 1");
    RunningFollower::start(&route).process.stop();
    await_equal(&route);
    source.set_up("DEL a");
    RunningFollower::spawn(&route).expect_refusal("--delete-extra");
    import(&format!("{route} --delete-extra")).expect(2);
    import(&format!("{route} --follow --compare")).expect(2);
}

#[test]
fn a_database_that_the_source_has_never_used_is_never_emptied() {
    let mut source = RealRedis::start(&EVENTS);
    let mut target = RealRedis::start(&[]);
    source.set_up("MSET a 1 b 1");
    let mut follower =
        RunningFollower::start(&format!("{} --delete-extra", source.to(target.address)));
    target.set_up("SELECT 1; SET precious 1; SELECT 0");
    for repaired in ["FLUSHALL", "SET a 2; CLIENT KILL TYPE pubsub"] {
        source.set_up(repaired);
        await_equal(&format!("{}/0 --to {}", source.address, target.address));
    }
    follower.await_note("database 1: the source has had no keys in it");
    follower.process.stop();
    assert_eq!(target.ask("SELECT 1; GET precious"), "OK; 1");
}

#[test]
fn a_follower_refuses_itself_as_the_target_and_both_directions_at_once() {
    let first = RealRedis::start(&EVENTS);
    let second = RealRedis::start(&EVENTS);
    let alias = relay(first.address, |_, _| None);
    assert!(
        import(&format!("--follow {}", first.to(alias))).expect(2).errors.contains("same server")
    );
    let _forth = RunningFollower::start(&first.to(second.address));
    RunningFollower::spawn(&second.to(first.address)).expect_refusal("both directions at once");
}

#[test]
fn a_source_that_hides_its_identity_or_its_keys_causes_no_deletion() {
    let mut source =
        RealRedis::start(&[&EVENTS[..], &["--rename-command", "SMEMBERS", ""]].concat());
    let mut target = RealRedis::start(&[]);
    target.set_up("SADD set old");
    source.set_up("SET a 1; SADD set new; ACL SETUSER reader on >x ~* &* +@all -info");
    let route = format!("reader:x@{}", source.to(target.address));
    RunningFollower::spawn(&route).expect_refusal("+info");
    source.set_up("ACL SETUSER reader +info");
    let follower = RunningFollower::start(&route);
    assert!(follower.process.log().contains("key \"set\": ERR unknown command"));
    source.set_up("ACL SETUSER reader -get; SET a 2");
    follower.expect_refusal("NOPERM");
    assert_eq!(target.ask("GET a; SMEMBERS set"), "1; [old]");
}

#[test]
fn a_source_that_restarts_empty_stops_the_follower() {
    let mut source = RealRedis::start(&EVENTS);
    let mut target = RealRedis::start(&[]);
    source.set_up("SET a 1");
    let follower = RunningFollower::start(&format!("{} --delete-extra", source.to(target.address)));
    source.process.kill();
    let port = source.address.port().to_string();
    let folder = tempfile::tempdir().unwrap();
    let mut command = Command::new("redis-server");
    command.args(["--bind", "127.0.0.1", "--save", "", "--port", &port]).args(EVENTS);
    let _again = Process::start(command.current_dir(&folder), &folder.path().join("log"));
    follower.expect_refusal(REPLACED);
    assert_eq!(target.ask("GET a"), "1");
}

#[test]
fn a_source_that_is_swapped_on_any_connection_or_within_a_pass_causes_no_deletion() {
    let mut source = RealRedis::start(&EVENTS);
    let empty = RealRedis::start(&EVENTS);
    let mut target = RealRedis::start(&[]);
    let other = empty.address;
    source.set_up("MSET a 1 b 1");
    target.set_up("MSET a 1 b 1");
    let to = format!("--to {} --delete-extra", target.address);
    // The second connection is the subscription.
    let proxy = relay(source.address, move |number, _| (number == 1).then_some(other));
    RunningFollower::spawn(&format!("{proxy} {to}")).expect_refusal(REPLACED);
    for command in ["EXISTS", "TYPE", "STRLEN"] {
        let proxy =
            relay(source.address, move |_, requests| requests.contains(command).then_some(other));
        RunningFollower::spawn(&format!("{proxy} {to}")).expect_refusal(REPLACED);
        assert_eq!(target.ask("MGET a b"), "[1 1]");
    }
}

#[test]
fn a_target_that_is_replaced_is_checked_like_the_first() {
    let mut source = RealRedis::start(&EVENTS);
    let mut target = RealRedis::start(&[]);
    let mut production = RealRedis::start(&[]);
    production.set_up("SET precious 1");
    let other = production.address;
    let proxy = relay(target.address, move |number, _| (number > 0).then_some(other));
    let follower = RunningFollower::start(&source.to(proxy));
    source.set_up("SET a 1");
    await_reply(&mut target.client, "GET a", "1");
    target.set_up("CLIENT KILL TYPE normal");
    source.set_up("SET a 2");
    follower.expect_refusal("such as \"precious\"");
    assert_eq!(production.ask("KEYS *"), "[precious]");
}
