//! A database that needs a home raises an alarm, or gets one from the settings.

use serde_json::{Value, json};

use super::start_alone;
use crate::strategies::{isolate, reconnect};
use crate::support::{
    CliRun, Distance, LocalCluster, LocalRegion, RespClient, eventually, listen_for_redis,
};

fn contests(region: &LocalRegion) -> Value {
    region.describe()["redis_contests"].clone()
}

#[test]
fn shared_queues_and_locks_raise_an_alarm_whose_command_ends_it() {
    const REDLOCK: &str = "return(redis.call('exists','k')==0)and(redis.call('psetex','k',1e7,1))";
    let cluster = LocalCluster::start_with(Distance::None, &|settings| {
        listen_for_redis(settings);
        settings.redis.contests_ignored = vec!["cache:*".to_owned()];
    });
    let [mut a, mut b, _] = cluster.all().map(RespClient::to);
    for database in 0..4 {
        assert_eq!(a.ask(&format!("SELECT {database}; RPUSH jobs 1; WAIT 2 0")), "OK; 1; 2");
    }
    isolate(&cluster, "b");
    assert_eq!(a.ask("LPOP jobs"), "1");
    for client in [&mut a, &mut b] {
        assert_eq!(
            client.ask("SELECT 3; SET cache:1 v NX; LPOP empty; SET k v"),
            "OK; OK; nil; OK"
        );
        assert_eq!(client.ask("SELECT 0; BLMOVE jobs mine LEFT LEFT 0"), "OK; 1");
        assert_eq!(client.ask("SELECT 1; SET k me NX"), "OK; OK");
        assert_eq!(client.ask(&format!("SELECT 2; EVAL {REDLOCK} 0")), "OK; OK");
    }
    reconnect(&cluster, "b");

    let a = cluster.at("a");
    let expected = [("redis-0", "jobs", false), ("redis-1", "k", true), ("redis-2", "k", true)].map(
        |(table, key, is_lock)| json!({"table": table, "key": key, "is_lock": is_lock, "regions": ["a", "b"]}),
    );
    eventually("a finds the contests", || contests(a) == json!(expected));
    let remedy = "tables alter redis-0 --home a --acks semi_sync --consistency strong";
    eventually("any region raises the alarm", || {
        CliRun::at(cluster.at("c"), &["doctor"]).out.contains(remedy)
    });

    cluster.converge();
    CliRun::at(a, &remedy.split(' ').collect::<Vec<_>>()).expect(0);
    eventually("the contest ends", || contests(a) == json!(expected[1..]));
    assert!(a.metric("tombolo_redis_contested_tables") > 1.0);
}

#[test]
fn a_database_that_defines_itself_gets_the_home_of_the_settings() {
    let cluster = LocalCluster::start_with(Distance::None, &|settings| {
        listen_for_redis(settings);
        settings.redis.home = "b".parse().ok();
    });
    assert_eq!(RespClient::to(cluster.at("a")).ask("SET lock a NX"), "OK");
    assert_eq!(RespClient::to(cluster.at("c")).ask("SET lock c NX; GET lock"), "nil; a");
    let table = cluster.at("a").get("/v1/tables/redis-0");
    assert_eq!(table["strategy"]["home"], "b");
    assert_eq!(table["strategy"]["acks"], "semi_sync");
    assert_eq!(table["consistency"], "strong");
}

#[test]
fn a_lone_region_can_be_its_own_home_and_names_an_unknown_one() {
    for (home, reply) in
        [("a", "OK"), ("z", "ERR redis.home names z, which is no member of the cluster")]
    {
        let cluster = start_alone(&|settings| settings.redis.home = home.parse().ok());
        assert_eq!(RespClient::to(cluster.at("a")).ask("SET k 1"), reply);
    }
}
