//! Every region is a sentinel. All give the same master for a region's name, and each gives itself for another name.

use std::net::Ipv4Addr;

use rustix::process::Signal;

use super::{await_reply, start_alone};
use crate::support::{
    Distance, LocalCluster, LocalRegion, RespClient, SmallDisk, eventually, listen_as_sentinel,
    listen_for_redis,
};

const QUESTION: &str = "SENTINEL get-master-addr-by-name any";

fn question(name: &str) -> String {
    format!("SENTINEL get-master-addr-by-name {name}")
}

fn address(region: &LocalRegion) -> String {
    format!("127.0.0.1 {}", region.redis().port())
}

/// Waits until both listeners of the `asked` regions give `master` for `name`.
fn await_master(cluster: &LocalCluster, asked: &[&str], name: &str, master: &str) {
    let master = cluster.at(master);
    let described =
        format!("[name {name} ip 127.0.0.1 port {} flags master ", master.redis().port());
    for region in asked.iter().map(|name| cluster.at(name)) {
        for mut client in [RespClient::to(region), RespClient::at_sentinel(region)] {
            await_reply(&mut client, &question(name), &format!("[{}]", address(master)));
            eventually("the master is listed", || {
                client.ask(&format!("SENTINEL MASTER {name}")).starts_with(&described)
                    && client.ask("SENTINEL MASTERS").contains(&described)
            });
        }
    }
}

#[test]
fn all_regions_give_a_named_region_or_its_successor_even_with_a_cut_link() {
    let mut cluster = LocalCluster::start_with(Distance::None, &listen_as_sentinel);
    let all = ["a", "b", "c"];
    for name in all {
        await_master(&cluster, &all, name, name);
    }
    let mut sentinel = RespClient::at_sentinel(cluster.at("a"));
    eventually("a hears both others itself", || {
        sentinel.ask("SENTINEL SENTINELS any").matches("flags sentinel").count() == 2
    });
    let mut by_pattern = RespClient::at_sentinel(cluster.at("a"));
    let mut by_name = RespClient::to(cluster.at("c"));
    assert_eq!(by_pattern.ask("PSUBSCRIBE *"), "[psubscribe * 1]");
    assert_eq!(by_name.ask("SUBSCRIBE +switch-master"), "[subscribe +switch-master 1]");
    let [b, c] = ["b", "c"].map(|name| address(cluster.at(name)));
    let mut await_switch = |old: &str, new: &str| {
        while by_pattern.next_text() != format!("[pmessage * +switch-master b {old} {new}]") {}
        while by_name.next_text() != format!("[message +switch-master b {old} {new}]") {}
    };

    cluster.at_mut("b").kill();
    await_switch(&b, &c);
    await_master(&cluster, &["a", "c"], "b", "c");
    let describe = |name, flags| {
        let port = cluster.at(name).sentinel().port();
        format!("[name {name} ip 127.0.0.1 port {port} runid {name} flags {flags}]")
    };
    let others = format!("[{} {}]", describe("b", "s_down,sentinel"), describe("c", "sentinel"));
    await_reply(&mut sentinel, "SENTINEL SENTINELS b", &others);

    // `a` and `b` can now learn of each other only from `c`.
    cluster.at("a").control_link("b", "pause");
    cluster.at_mut("b").start();
    await_switch(&c, &b);
    await_master(&cluster, &all, "b", "b");
    await_master(&cluster, &all, "a", "a");

    cluster.at("a").control_link("b", "resume");
    cluster.at("c").process().signal(Signal::STOP);
    await_master(&cluster, &["a", "b"], "c", "a");
    cluster.at("c").process().signal(Signal::CONT);
    await_master(&cluster, &all, "c", "c");
}

#[test]
fn the_sentinel_listener_says_what_it_is_and_serves_no_data() {
    let cluster = LocalCluster::start_alone(&listen_as_sentinel);
    let a = cluster.at("a");
    let mut sentinel = RespClient::at_sentinel(a);
    assert_eq!(sentinel.ask(&format!("PING; {QUESTION}")), format!("PONG; [{}]", address(a)));
    assert!(sentinel.ask("ROLE").starts_with("[sentinel [a any default "));
    assert!(sentinel.ask("HELLO").ends_with("mode sentinel modules []]"));
    let info = sentinel.ask("INFO");
    assert!(info.contains("redis_mode:sentinel") && info.contains("master0:name=a,"), "{info}");
    assert!(!info.contains("role:"), "{info}");
    for command in ["GET k", "SET k 1", "MULTI", "SELECT 1", "PUBLISH c 1", "EVAL 1 0"] {
        assert!(sentinel.ask(command).starts_with("ERR unknown command"), "{command}");
    }

    assert_eq!(sentinel.ask("PSUBSCRIBE *; SUBSCRIBE c"), "[psubscribe * 1]; [subscribe c 2]");
    let mut client = RespClient::to(a);
    assert_eq!(client.ask("PUBLISH c private; PUBSUB NUMSUB c"), "0; [c 0]");
    assert_eq!(sentinel.ask("PING"), "[pong ]");
    assert!(client.ask("INFO server").contains("redis_mode:standalone"));
}

#[test]
fn a_listener_on_all_addresses_names_the_one_that_the_client_has_reached() {
    let cluster = start_alone(&|settings| {
        settings.listen.redis.as_mut().unwrap().set_ip(Ipv4Addr::UNSPECIFIED.into());
        settings.redis.master_names = vec!["orders".to_owned()];
    });
    let port = cluster.at("a").redis().port();
    let mut client = RespClient::connect(([127, 0, 0, 2], port).into()).unwrap();
    assert_eq!(client.ask(QUESTION), format!("[127.0.0.2 {port}]"));
    assert_eq!(client.ask("ROLE; SENTINEL REPLICAS any"), "[master 0 []]; []");
    let masters = client.ask("SENTINEL MASTERS");
    for name in ["mymaster", "orders", "any"] {
        let master = format!("[name {name} ip 127.0.0.2 port {port} flags master ");
        assert!(masters.contains(&master), "{masters}");
    }
}

#[test]
fn on_tmpfs_a_region_that_cannot_write_sends_its_clients_away_until_it_can() {
    let mut cluster = LocalCluster::unstarted(Distance::None, &|settings| {
        listen_for_redis(settings);
        if settings.region.name.as_str() == "b" {
            settings.redis.advertise = "b.example:6379".parse().ok();
        }
    });
    let disk = SmallDisk::mount(&cluster.at("a").data_dir);
    for name in ["a", "b", "c"] {
        cluster.at_mut(name).start();
    }
    let [mut a, mut b, _] = cluster.all().map(RespClient::to);
    let own = format!("127.0.0.1 {}", cluster.at("a").redis().port());
    await_reply(&mut a, &format!("SET k 1; {QUESTION}"), &format!("OK; [{own}]"));
    eventually("b knows both others, and the name", || {
        b.ask("SENTINEL SENTINELS any").matches("flags sentinel").count() == 2
            && b.ask("SENTINEL MASTERS").contains("name any")
    });
    assert_eq!(b.ask("SUBSCRIBE +switch-master"), "[subscribe +switch-master 1]");

    disk.fill();
    let write = format!("SET large {}", "v".repeat(500_000));
    eventually("the region closes the connection", || {
        a.send(&[write.split(' ').collect()]).and_then(|()| a.receive()).is_err()
    });
    while b.next_text() != format!("[message +switch-master any {own} b.example 6379]") {}
    let mut a = RespClient::to(cluster.at("a"));
    await_reply(&mut a, QUESTION, "[b.example 6379]");
    assert_eq!(a.ask("GET k; ROLE"), "1; [slave ? 0 connect -1]");
    assert!(a.ask("INFO replication").contains("role:slave"));
    assert!(a.ask("HELLO").contains("role replica"));
    cluster.at_mut("b").kill();
    let c = format!("[{}]", address(cluster.at("c")));
    await_reply(&mut a, &format!("{QUESTION}; {}", question("a")), &format!("nil; {c}"));
    assert!(!a.ask("SENTINEL MASTERS").contains("mymaster"));

    disk.free();
    await_reply(&mut a, QUESTION, &format!("[{own}]"));
}
