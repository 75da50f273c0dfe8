//! Each listener is a sentinel that names itself while its region is ready.

use std::net::Ipv4Addr;

use super::{await_reply, start_alone};
use crate::support::{Distance, LocalCluster, RespClient, SmallDisk, eventually, listen_for_redis};

const QUESTION: &str = "SENTINEL get-master-addr-by-name any";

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
fn a_region_that_cannot_write_sends_its_clients_away_until_it_can() {
    let mut cluster = LocalCluster::unstarted(Distance::None, &|settings| {
        listen_for_redis(settings);
        if settings.region.name.as_str() == "b" {
            settings.redis.advertise = "b.example:6379".parse().ok();
        }
    });
    let Some(disk) = SmallDisk::mount(&cluster.at("a").data_dir) else { return };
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
    b.ask("SUBSCRIBE +switch-master");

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
    await_reply(&mut a, &format!("{QUESTION}; SENTINEL MASTERS"), "nil; []");

    disk.free();
    await_reply(&mut a, QUESTION, &format!("[{own}]"));
}
