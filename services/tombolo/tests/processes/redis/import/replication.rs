//! Equal keys are not enough for a switch: both ends must hold data, and no write may be under way.

use std::fs;
use std::process::Command;

use super::import;
use super::pair::{EVENTS, RealRedis, RunningFollower, await_equal, compare};
use crate::redis::{await_reply, start, start_alone};
use crate::support::{Process, RespClient, eventually, free_address, listen_as_sentinel};

#[test]
fn every_mode_refuses_a_sentinel_at_either_end() {
    let folder = tempfile::tempdir().unwrap();
    let real = free_address();
    let settings = folder.path().join("sentinel.conf");
    fs::write(&settings, format!("bind 127.0.0.1\nport {}\n", real.port())).unwrap();
    let mut command = Command::new("redis-server");
    let _sentinel =
        Process::start(command.arg(settings).arg("--sentinel"), &folder.path().join("log"));
    eventually("the sentinel listens", || RespClient::connect(real).is_ok());
    let cluster = start_alone(&listen_as_sentinel);
    let empty = RealRedis::start(&EVENTS);
    for sentinel in [real, cluster.at("a").sentinel()] {
        for route in [empty.to(sentinel), format!("{sentinel} --to {}", empty.address)] {
            for mode in ["", " --compare", " --follow"] {
                let run = import(&format!("{route}{mode}")).expect(4);
                assert!(run.errors.contains("if it is a Sentinel"), "{run:?}");
            }
        }
    }
}

#[test]
fn a_replica_is_a_safe_source_only_while_it_has_its_master() {
    let mut master =
        RealRedis::start(&["--repl-ping-replica-period", "1", "--repl-diskless-sync-delay", "0"]);
    let mut replica = RealRedis::start(&EVENTS);
    let target = RealRedis::start(&[]);
    let route = replica.to(target.address);
    master.set_up("SET a 1");
    replica.set_up(&format!("REPLICAOF 127.0.0.1 {}", master.address.port()));
    await_reply(&mut replica.client, "GET a", "1");
    let mut follower = RunningFollower::start(&route);
    await_equal(&route);

    // The replica cannot log in again.
    master.set_up("CONFIG SET requirepass changed; CLIENT KILL TYPE replica; SET a 2");
    let lost = "the source is a replica that has lost its master";
    follower.await_note(lost);
    follower.await_status(|status| status["lag_ms"].as_u64() > Some(1_000));
    let run = compare(&route).expect(4);
    assert!(run.out.ends_with(" 0 differing\n") && run.errors.contains(lost), "{run:?}");
    assert!(import(&route).expect_notes().errors.contains(lost));
    let reverse = compare(&target.to(replica.address)).expect(4);
    assert!(reverse.errors.contains("the target is a replica that has lost"), "{reverse:?}");
}

#[test]
fn a_switch_is_not_safe_while_a_region_lacks_the_import() {
    let cluster = start();
    let mut source = RealRedis::start(&EVENTS);
    let route = source.to(cluster.at("a").redis());
    source.set_up("SET early 1");
    let mut follower = RunningFollower::start(&route);
    await_equal(&route);

    cluster.cut_off("c");
    source.set_up("SET session 1");
    let lacking = "the region c lacks writes of the target";
    follower.await_note(lacking);
    follower.await_status(|status| status["lag_ms"].as_u64() > Some(2_000));
    assert!(import(&route).expect_notes().errors.contains(lacking));
    let run = compare(&route).expect(4);
    assert!(run.out.ends_with(" 0 differing\n") && run.errors.contains(lacking), "{run:?}");
    let back = compare(&format!("{} --to {}", cluster.at("a").redis(), source.address)).expect(4);
    assert!(back.errors.contains("the source may lack writes of the region c"), "{back:?}");

    cluster.control_links_of("c", "resume");
    await_equal(&route);
    assert_eq!(RespClient::to(cluster.at("c")).ask("GET session"), "1");
    follower.process.stop();
    assert!(!follower.process.log().contains("had not caught up"));
}
