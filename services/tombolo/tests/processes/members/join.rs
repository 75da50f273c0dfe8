//! Tests how a joining region finds members and waits to be added.

use serde_json::json;

use super::{add, joining_region, joining_region_via, joining_region_via_address, short_timeout};
use crate::support::{Distance, LocalCluster, WriteLoad, converge, eventually};

#[test]
fn a_joining_region_without_peers_waits_and_refuses_requests() {
    let mut cluster = LocalCluster::start();
    cluster.at("a").define("notes", "register");
    cluster.at("a").put("notes", "old", 1);
    cluster.converge();
    let mut d = joining_region(&cluster, "d");
    cluster.at_mut("a").kill();
    d.start();
    let refused = d.call("PUT", "/v1/tables/notes", Some(&json!({"type": "register"})));
    assert_eq!((refused.status, &refused.body["code"]), (503, &json!("catching_up")));
    cluster.at_mut("a").start();
    add(cluster.at("b"), &d).expect(201);
    d.wait_caught_up();
    assert_eq!(d.value("notes", "old"), 1);
    d.put("notes", "new", 2);
    let [a, b, c] = cluster.all();
    converge(&[a, b, c, &d]);
}

#[test]
fn a_joining_region_uses_another_donor_if_the_first_is_down() {
    let mut cluster = LocalCluster::start_with(Distance::None, &short_timeout);
    WriteLoad::prepare(&cluster);
    cluster.at("a").increment("hits", "everyone", 7);
    cluster.converge();
    let mut d = joining_region_via(&cluster, "b", "d");
    let settings = std::fs::read_to_string(&d.settings_file).unwrap();
    let c = cluster.at("c").replication;
    let and_c = format!("\n[[cluster.regions]]\nname = \"c\"\nreplication = \"{c}\"\n");
    std::fs::write(&d.settings_file, settings + &and_c).unwrap();
    d.start();
    eventually("it waits", || d.link("c")["reason"].is_string());
    // b dies before d can receive any state from it.
    cluster.at_mut("b").kill();
    assert_eq!(add(cluster.at("a"), &d).status, 503);
    d.wait_caught_up();
    assert_eq!(d.value("hits", "everyone"), 7);
    cluster.at_mut("b").start();
    eventually("b confirms it", || add(cluster.at("a"), &d).status == 200);
    let [a, b, c] = cluster.all();
    converge(&[a, b, c, &d]);
}

#[test]
fn joining_through_a_later_member_does_not_evict_it() {
    let cluster = LocalCluster::start();
    let mut d = joining_region(&cluster, "d");
    d.start();
    add(cluster.at("a"), &d).expect(201);
    d.wait_caught_up();
    // The settings of e list d as if it were a founding member.
    let mut e = joining_region_via_address(&cluster, ("d", d.replication), "e");
    e.start();
    add(cluster.at("b"), &e).expect(201);
    e.wait_caught_up();
    e.wait_link("d", "up");
    assert_eq!(d.describe()["is_member"], true);
    cluster.at("a").define("notes", "register");
    d.put("notes", "of_d", 1);
    let founders = cluster.all();
    converge(&founders.into_iter().chain([&d, &e]).collect::<Vec<_>>());
}
