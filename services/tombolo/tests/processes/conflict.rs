//! Regions converge after concurrent writes during a partition. Any region can define a table, but only once.

use std::time::Duration;

use serde_json::{Value, json};

use crate::support::{Distance, LocalCluster, LocalRegion, eventually};

fn item(region: &LocalRegion, table: &str, key: &str) -> Value {
    region.get(&format!("/v1/tables/{table}/items/{key}"))
}

#[test]
fn the_later_concurrent_write_wins_in_all_regions() {
    let cluster = LocalCluster::start();
    let [a, b, c] = cluster.all();
    a.define("users", "register");
    a.put("users", "1", json!({"username": "alice"}));
    a.put("users", "2", json!({"username": "alice"}));
    cluster.converge();

    cluster.control_links_of("c", "pause");
    a.put("users", "1", json!({"username": "alice_new"}));
    eventually("a's peer has it", || item(b, "users", "1")["value"]["username"] == "alice_new");
    c.put("users", "1", json!({"username": "alice_updated"}));
    c.put("users", "2", json!({"username": "alice_updated"}));
    let later = item(c, "users", "2");
    // Stamps follow the regions' clocks, and all regions share one clock here.
    eventually("time has gone by", || {
        a.put("users", "2", json!({"username": "alice_new"}));
        let own = item(a, "users", "2");
        own["written_at"].as_str().unwrap() > later["written_at"].as_str().unwrap()
    });
    for (region, name) in [(a, "alice_new"), (b, "alice_new"), (c, "alice_updated")] {
        assert_eq!(item(region, "users", "1")["value"]["username"], name);
    }

    cluster.control_links_of("c", "resume");
    cluster.converge();
    for (key, name, written_in) in [("1", "alice_updated", "c"), ("2", "alice_new", "a")] {
        let shown = cluster.all().map(|region| item(region, "users", key));
        assert_eq!(shown[0]["value"], json!({"username": name}));
        assert_eq!(shown[0]["written_in"], written_in);
        assert_eq!(shown[0], shown[1]);
        assert_eq!(shown[0], shown[2]);
    }
    // Each region counts the writes that lose there. c may count more, because a's writes to the second user
    // arrive one by one.
    for region in cluster.all() {
        eventually("both are counted", || region.metric("tombolo_conflicts_opened_total") >= 2.0);
    }
    assert!(a.metric("tombolo_changes_applied_total{origin=\"remote\"}") >= 2.0);
}

#[test]
fn a_later_concurrent_write_wins_over_a_deletion() {
    let cluster = LocalCluster::start();
    let [a, b, c] = cluster.all();
    a.define("users", "register");
    a.put("users", "kept", 1);
    a.put("users", "gone", 1);
    cluster.converge();

    cluster.control_links_of("c", "pause");
    a.call("DELETE", "/v1/tables/users/items/kept", None).expect(204);
    a.call("DELETE", "/v1/tables/users/items/gone", None).expect(204);
    c.put("users", "kept", 2);
    eventually("a's peer has deleted it", || b.value("users", "gone").is_null());
    assert_eq!(c.value("users", "gone"), 1);
    cluster.control_links_of("c", "resume");
    assert_eq!(cluster.converge().items, 1);
    for region in cluster.all() {
        assert_eq!(region.value("users", "kept"), 2);
        assert_eq!(region.value("users", "gone"), Value::Null);
    }
}

#[test]
fn increments_on_both_sides_add_up() {
    let cluster = LocalCluster::start();
    let [a, b, c] = cluster.all();
    a.define("hits", "counter");
    b.increment("hits", "k", 100);
    cluster.converge();
    cluster.control_links_of("c", "pause");
    a.increment("hits", "k", 5);
    a.increment("hits", "k", -1);
    b.increment("hits", "k", 20);
    c.increment("hits", "k", 7);
    c.increment("hits", "new", 3);
    a.increment("hits", "new", 4);
    assert_eq!(c.value("hits", "k"), 107);
    cluster.control_links_of("c", "resume");
    cluster.converge();
    for region in cluster.all() {
        assert_eq!(region.value("hits", "k"), 131);
        assert_eq!(region.value("hits", "new"), 7);
    }
}

#[test]
fn a_table_is_defined_through_any_region_and_once() {
    let cluster = LocalCluster::start();
    let [a, b, c] = cluster.all();
    let define = |region: &LocalRegion, data_type: &str| {
        region.call("PUT", "/v1/tables/notes", Some(&json!({"type": data_type})))
    };
    let defined = define(b, "register").expect(201);
    for region in [a, b, c] {
        // All regions hold the table by the time the response arrives.
        assert_eq!(region.get("/v1/tables/notes"), defined);
        assert_eq!(define(region, "register").expect(200), defined);
        assert_eq!(define(region, "counter").expect(409)["code"], "table_exists");
    }
    c.put("notes", "k", 1);
    cluster.converge();
    assert_eq!(a.value("notes", "k"), 1);
}

#[test]
fn a_definition_without_all_regions_names_them_and_is_there_after_healing() {
    let cluster = LocalCluster::start_with(Distance::None, &|settings| {
        settings.replication.definition_timeout = Duration::from_secs(1);
    });
    let [a, b, c] = cluster.all();
    let define = |region: &LocalRegion, table: &str| {
        region.call("PUT", &format!("/v1/tables/{table}"), Some(&json!({"type": "register"})))
    };
    cluster.wait_links_of("c", "up");
    cluster.control_links_of("c", "pause");

    // Both the Raft leader and a follower report that c has not confirmed.
    for (region, table) in [(a, "of_a"), (b, "of_b")] {
        let pending = define(region, table).expect(503);
        assert_eq!(pending["code"], "definition_pending");
        assert_eq!(pending["regions"], json!(["c"]));
        assert_eq!(pending["outcome"], "applied_locally");
    }
    // c cannot even reach the Raft leader.
    let pending = define(c, "of_c").expect(503);
    assert_eq!(pending["code"], "definition_pending");
    assert_eq!(pending["regions"], json!(["a"]));

    cluster.control_links_of("c", "resume");
    eventually("c has been told of both", || {
        ["of_a", "of_b"]
            .iter()
            .all(|table| c.call("GET", &format!("/v1/tables/{table}"), None).status == 200)
    });
    for (region, table) in [(a, "of_a"), (b, "of_b")] {
        eventually("all have confirmed it", || define(region, table).status == 200);
    }
    eventually("c reaches the region that orders", || define(c, "of_c").status == 200);
    c.put("of_c", "k", 1);
    cluster.converge();
    assert_eq!(b.value("of_c", "k"), 1);
}
