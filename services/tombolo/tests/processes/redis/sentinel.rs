//! Every region is a sentinel. All give the same master for a region's name, and each gives itself for another name.

use core::time::Duration;
use std::net::Ipv4Addr;

use rustix::process::Signal;
use serde_json::json;
use tombolo_settings::Settings;

use super::{await_reply, start_alone};
use crate::agreement::{agreement, two_regions_with};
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
    cluster.at("c").process().freeze();
    await_master(&cluster, &["a", "b"], "c", "a");
    cluster.at("c").process().signal(Signal::CONT);
    await_master(&cluster, &all, "c", "c");
}

/// Waits until `region` hears exactly `count` other sentinels.
fn await_sentinels(region: &LocalRegion, count: usize) {
    let mut client = RespClient::to(region);
    eventually("the region hears that many sentinels", || {
        [region.name.as_str(), "any"].iter().all(|name| {
            let others = client.ask(&format!("SENTINEL SENTINELS {name}"));
            others.matches("flags sentinel").count() == count
        })
    });
}

/// Subscribes to every event of `region`.
fn subscribe_to_all(region: &LocalRegion) -> RespClient {
    let mut client = RespClient::at_sentinel(region);
    assert_eq!(client.ask("PSUBSCRIBE *"), "[psubscribe * 1]");
    client
}

/// Asserts that `region` has told `subscriber` of no loss, and of no switch under another name than its own.
#[track_caller]
fn assert_not_called(mut subscriber: RespClient, region: &LocalRegion) {
    // The confirmation comes after all messages.
    subscriber.tell("PUNSUBSCRIBE *");
    let own = format!(" {} ", region.name);
    loop {
        let message = subscriber.next_text();
        if message == "[punsubscribe * 0]" {
            return;
        }
        // The region's own start may be announced late.
        assert!(message.contains(&own) && !message.contains("+sdown"), "{message}");
    }
}

/// Skips the messages before `expected[0]`, and asserts that the others follow it.
#[track_caller]
fn await_messages(subscriber: &mut RespClient, expected: &[String]) {
    while subscriber.next_text() != expected[0] {}
    for message in &expected[1..] {
        assert_eq!(subscriber.next_text(), *message);
    }
}

/// Lets a busy machine stall a region without a switch. A paused link or a killed region is still missed.
fn listen_patiently(settings: &mut Settings) {
    listen_as_sentinel(settings);
    settings.replication.silence_max = Duration::from_secs(5);
}

#[test]
fn a_region_that_is_cut_off_announces_no_switch_and_keeps_its_answers() {
    let cluster = LocalCluster::start_with(Distance::None, &listen_patiently);
    let all = ["a", "b", "c"];
    for name in all {
        await_master(&cluster, &all, name, name);
        await_sentinels(cluster.at(name), 2);
    }
    let c = cluster.at("c");
    let subscriber = subscribe_to_all(c);

    // The links fail one after the other.
    c.control_link("a", "pause");
    let mut client = RespClient::to(c);
    eventually("c misses a", || client.ask("SENTINEL SENTINELS any").contains("s_down"));
    c.control_link("b", "pause");
    await_sentinels(c, 0);
    await_master(&cluster, &["a", "b"], "c", "a");
    for name in all {
        assert_eq!(client.ask(&question(name)), format!("[{}]", address(cluster.at(name))));
    }
    assert_eq!(client.ask(QUESTION), format!("[{}]", address(c)));

    cluster.control_links_of("c", "resume");
    await_sentinels(c, 2);
    await_master(&cluster, &all, "c", "c");
    assert_not_called(subscriber, c);
}

#[test]
fn a_switch_reaches_the_patterns_of_sentinel_clients_and_none_of_an_application() {
    let cluster = LocalCluster::start_with(Distance::None, &listen_as_sentinel);
    let b = cluster.at("b");
    await_master(&cluster, &["b"], "a", "a");
    await_sentinels(b, 2);
    let mut subscribers = [RespClient::to(b), RespClient::at_sentinel(b), RespClient::to(b)];
    subscribers[2].set_up("HELLO 3");
    for subscriber in &mut subscribers {
        subscriber.set_up("PSUBSCRIBE [-+]sdown; PSUBSCRIBE [-+]odown; SUBSCRIBE +switch-master");
    }
    let mut application = RespClient::to(b);
    application.set_up("PSUBSCRIBE *");
    let [lost, successor] = ["a", "b"].map(|name| address(cluster.at(name)));

    cluster.at("a").process().freeze();
    let failure = [
        format!("[pmessage [-+]sdown +sdown master a {lost}]"),
        format!("[pmessage [-+]odown +odown master a {lost} #quorum 1/1]"),
        format!("[message +switch-master a {lost} {successor}]"),
    ];
    for subscriber in &mut subscribers {
        await_messages(subscriber, &failure);
    }

    cluster.at("a").process().signal(Signal::CONT);
    let recovery = [
        format!("[pmessage [-+]sdown -sdown master a {lost}]"),
        format!("[pmessage [-+]odown -odown master a {lost}]"),
        format!("[message +switch-master a {successor} {lost}]"),
    ];
    for subscriber in &mut subscribers {
        await_messages(subscriber, &recovery);
    }
    assert_eq!(application.ask("PUNSUBSCRIBE *"), "[punsubscribe * 0]");
}

#[test]
fn one_of_two_regions_succeeds_the_other() {
    let mut cluster = two_regions_with(false, &listen_as_sentinel);
    await_master(&cluster, &["b"], "a", "a");
    let mut subscriber = subscribe_to_all(cluster.at("b"));
    let [a, b] = ["a", "b"].map(|name| address(cluster.at(name)));
    cluster.at_mut("a").kill();
    await_messages(&mut subscriber, &[format!("[pmessage * +switch-master a {a} {b}]")]);
    await_master(&cluster, &["b"], "a", "b");
}

#[test]
fn one_of_two_regions_succeeds_the_other_only_if_their_witness_misses_it_too() {
    let mut cluster = two_regions_with(true, &|settings| {
        listen_patiently(settings);
        if settings.region.name.as_str() == "c" {
            settings.listen.redis = None;
            settings.listen.sentinel = None;
        }
    });
    await_master(&cluster, &["b"], "a", "a");
    eventually("the witness votes, and both regions hear it", || {
        ["a", "b"].map(|name| agreement(cluster.at(name))).iter().all(|status| {
            status["voters"] == json!(["a", "b", "c"]) && status["silent"] == json!([])
        })
    });
    let subscriber = subscribe_to_all(cluster.at("b"));
    let mut client = RespClient::to(cluster.at("b"));
    let a = format!("[{}]", address(cluster.at("a")));

    cluster.at("b").control_link("a", "pause");
    eventually("b misses a", || client.ask("SENTINEL SENTINELS any").contains("s_down"));
    assert_eq!(client.ask(&question("a")), a);

    cluster.at_mut("c").kill();
    cluster.at_mut("a").kill();
    await_sentinels(cluster.at("b"), 0);
    assert_eq!(client.ask(&question("a")), a);
    assert_not_called(subscriber, cluster.at("b"));

    cluster.at_mut("c").spawn();
    await_master(&cluster, &["b"], "a", "b");
}

#[test]
fn a_member_without_a_redis_listener_counts_as_heard() {
    let mut cluster = LocalCluster::start_with(Distance::None, &|settings| {
        if settings.region.name.as_str() != "b" {
            listen_as_sentinel(settings);
        }
    });
    await_master(&cluster, &["c"], "a", "a");
    cluster.at_mut("a").kill();
    await_master(&cluster, &["c"], "a", "c");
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
