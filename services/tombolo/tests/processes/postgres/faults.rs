//! Nodes and their database fail under load. Every acknowledged write must apply exactly once in every region.

use rustix::process::Signal;
use serde_json::json;
use tombolo_harness::postgres::Server;
use tombolo_harness::settings::listeners;
use tombolo_settings::Settings;

use super::{lone_regions, use_database};
use crate::support::{
    Distance, LocalCluster, LocalRegion, WAIT_TIMEOUT, WriteLoad, WriteTally, eventually,
    free_address, item, until,
};

/// Region `a` has two nodes on the database, and `b` and `c` use their disks. Clients write to both nodes and to `b`.
struct LoadedNodes {
    second: LocalRegion,
    cluster: LocalCluster,
    load: WriteLoad,
}

impl LoadedNodes {
    fn start(servers: &[&Server]) -> Self {
        let cluster = LocalCluster::start_with(Distance::None, &|settings| {
            if settings.region.name.as_str() == "a" {
                use_database(settings, &Server::url_of(servers));
                settings.storage.single_copy = servers.len() == 1;
            }
        });
        WriteLoad::prepare(&cluster);
        let mut settings = Settings::load(&cluster.at("a").settings_file, []).unwrap();
        settings.region.data_dir.set_file_name("second");
        settings.listen = listeners(free_address);
        let mut second = LocalRegion::new(&settings);
        second.start();
        // Without its peers, the region must find its writes in the database.
        cluster.control_links_to("a", "pause");
        let load = WriteLoad::begin_on_nodes(&[cluster.at("a"), &second, cluster.at("b")]);
        advance(&second);
        Self { second, cluster, load }
    }

    fn check(self) {
        let nodes = [self.cluster.at("a"), &self.second];
        nodes.into_iter().for_each(advance);
        let mut tally = WriteTally::default();
        self.load.end(&mut tally);
        self.cluster.control_links_to("a", "resume");
        self.cluster.converge();
        assert!(tally.registers() > 0);
        // The digests are equal, so one region speaks for all.
        tally.check_in(&[self.cluster.at("c")]);
    }
}

/// Waits until `node` has acknowledged some more writes.
fn advance(node: &LocalRegion) {
    for nth in 0..30 {
        until(WAIT_TIMEOUT, "the node takes writes", || {
            let reply = node.call("PUT", &item("marks", "probe"), Some(&json!(nth)));
            (reply.status < 300).then_some(()).ok_or_else(|| reply.body.to_string())
        });
    }
}

fn await_refusal(node: &LocalRegion, cause: &str) {
    until(WAIT_TIMEOUT, "the node names the cause", || {
        let reply = node.call("PUT", &item("marks", "probe"), Some(&json!(0)));
        let text = reply.body.to_string();
        let is_named = reply.status == 503
            && reply.body["code"] == "storage_unavailable"
            && text.contains(cause);
        is_named.then_some(()).ok_or(text)
    });
}

#[test]
fn writes_outlive_a_killed_holder_and_a_frozen_one_that_wakes() {
    let server = Server::new().unwrap();
    let mut loaded = LoadedNodes::start(&[&server]);
    loaded.cluster.at_mut("a").kill();
    advance(&loaded.second);
    loaded.cluster.at_mut("a").start();
    advance(loaded.cluster.at("a"));
    loaded.second.process().freeze();
    advance(loaded.cluster.at("a"));
    loaded.second.process().signal(Signal::CONT);
    loaded.check();
}

#[test]
fn writes_outlive_a_short_and_a_long_restart_of_the_database() {
    let mut server = Server::new().unwrap();
    let loaded = LoadedNodes::start(&[&server]);
    server.crash().unwrap();
    server.start().unwrap();
    advance(&loaded.second);
    let nodes = [loaded.cluster.at("a"), &loaded.second];
    let ended = || nodes.map(|node| node.log().matches("no longer holds the lease").count());
    let before = ended();
    server.crash().unwrap();
    for node in nodes {
        await_refusal(node, "Connection refused");
    }
    eventually("the lease ends", || ended() != before);
    server.start().unwrap();
    loaded.check();
}

#[test]
fn writes_outlive_the_promotion_of_the_most_advanced_standby() {
    let mut primary = Server::new().unwrap();
    let [mut behind, ahead] = [(); 2].map(|()| primary.standby().unwrap());
    let loaded = LoadedNodes::start(&[&primary, &behind, &ahead]);
    behind.crash().unwrap();
    advance(&loaded.second);
    primary.crash().unwrap();
    // A new primary may run without standbys at first. The nodes must wait for them.
    ahead.configure("synchronous_standby_names = ''").unwrap();
    assert_eq!(ahead.query("SELECT pg_promote()").unwrap(), "t");
    for node in [loaded.cluster.at("a"), &loaded.second] {
        await_refusal(node, "no synchronous standbys");
    }
    behind.follow(&ahead).unwrap();
    behind.start().unwrap();
    ahead.configure("synchronous_standby_names = '*'").unwrap();
    loaded.check();
}

#[test]
fn a_restored_database_begins_a_new_incarnation_and_peers_return_its_writes() {
    let mut server = Server::new().unwrap();
    let cluster = LocalCluster::start_with(Distance::None, &|settings| {
        if settings.region.name.as_str() != "c" {
            use_database(settings, &server.url());
        }
    });
    WriteLoad::prepare(&cluster);
    let load = WriteLoad::begin_on_nodes(&cluster.all());
    let mut tally = WriteTally::default();
    let earlier = server.copy().unwrap();
    let restored = ["a", "b"].map(|name| cluster.at(name));
    restored.into_iter().for_each(advance);
    load.end(&mut tally);
    cluster.converge();
    let before = restored.map(|region| region.describe());
    server.restore(earlier).unwrap();
    for (region, before) in restored.into_iter().zip(before) {
        advance(region);
        assert_ne!(region.describe()["incarnation"], before["incarnation"]);
    }
    cluster.converge();
    tally.check_in(&restored[..1]);
}

#[test]
fn a_stopped_region_without_peers_notices_a_restored_database() {
    let mut server = Server::new().unwrap();
    let mut cluster = lone_regions(&server);
    let region = cluster.at_mut("a");
    region.start();
    region.define("marks", "register");
    region.stop();
    let earlier = server.copy().unwrap();
    region.start();
    region.put("marks", "lost", 1);
    let before = region.describe();
    region.stop();
    server.restore(earlier).unwrap();
    region.start_and_catch_up();
    assert_ne!(region.describe()["incarnation"], before["incarnation"]);
    assert_eq!(region.value("marks", "lost"), json!(null));
}
