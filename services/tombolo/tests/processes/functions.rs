//! Functions reach every region, and a table in use moves to one under every strategy.

use serde_json::{Value, json};

use crate::backups::{back_up, cluster_with_backups, restore};
use crate::custom_resolvers::send_source;
use crate::state_transfer::{cluster_without_c, has_caught_up, reconnect, write_many};
use crate::support::{
    Distance, FeedConsumer, HttpReply, LocalCluster, LocalRegion, eventually, item,
};

/// Lists its inputs in an order that no clock affects.
const INPUTS: &str =
    "function resolve(writes) { return writes.map(w => w.deleted ? '-' : w.value).sort(); }";
const COUNT: &str = "function resolve(writes) { return writes.length; }";
const NOTES: &str = "/v1/tables/notes";

pub(crate) fn install(region: &LocalRegion, name: &str, source: &str) -> HttpReply {
    send_source(region, "PUT", &format!("/v1/resolvers/{name}"), source)
}

fn move_to(region: &LocalRegion, table: &str, function: &str) -> HttpReply {
    region.call("PATCH", table, Some(&json!({"resolver": "custom", "function": function})))
}

fn resolvers(region: &LocalRegion) -> Value {
    region.call_admin("GET", "/v1/resolvers").expect(200)["resolvers"].clone()
}

/// Waits until a majority has agreed on a change that an absent region cannot confirm.
#[track_caller]
fn agree(mut call: impl FnMut() -> HttpReply) {
    eventually("the change is agreed", || call().body["outcome"] == "applied_locally");
}

#[test]
fn open_conflicts_become_inputs_in_every_region_and_the_feed_reports_them() {
    let mut cluster = LocalCluster::start();
    let [a, b, c] = cluster.all();
    a.define("notes", "register");
    for key in ["deleted", "plain"] {
        a.put("notes", key, 0);
    }
    cluster.converge();
    cluster.control_links_to("c", "pause");
    for (region, value) in [(a, 1), (c, 2)] {
        region.put("notes", "open", value);
        region.put("notes", "settled", 3);
    }
    a.put("notes", "deleted", 1);
    c.call("DELETE", &item("notes", "deleted"), None).expect(204);
    cluster.control_links_to("c", "resume");
    cluster.converge();
    let listed = a.get("/v1/conflicts?table=notes&key=settled");
    let id = listed["conflicts"][0]["id"].as_str().unwrap();
    assert!(a.call("POST", &format!("/v1/conflicts/{id}/dismiss"), None).status < 300);
    cluster.converge();

    let mut consumer = FeedConsumer::from_now(b);
    install(c, "f", INPUTS).expect(201);
    move_to(a, NOTES, "f").expect(200);
    let values = |region: &LocalRegion| {
        json!(["deleted", "open", "plain", "settled"].map(|key| region.value("notes", key)))
    };
    for region in cluster.all() {
        assert_eq!(values(region), json!([["-", 1], [1, 2], 0, 3]));
        assert_eq!(region.get("/v1/conflicts")["conflicts"], json!([]));
    }
    for next in [COUNT, INPUTS] {
        cluster.converge();
        let mut keys = consumer.catch_up(b, "");
        keys.sort();
        keys.dedup();
        assert_eq!(keys, ["notes/deleted", "notes/open", "notes/settled"]);
        install(a, "f", next).expect(200);
    }

    cluster.at_mut("b").crash_and_start();
    let b = cluster.at("b");
    assert_eq!(values(b), json!([["-", 1], [1, 2], 0, 3]));
    assert_eq!(resolvers(b), json!([{"name": "f", "version": 3, "tables": ["notes"]}]));
    b.put("notes", "open", 7);
    cluster.converge();
    assert_eq!(cluster.at("c").value("notes", "open"), 7);
}

#[test]
fn a_table_moves_under_every_strategy_and_its_first_definition_stays_harmless() {
    let cluster = LocalCluster::start();
    let [a, b, c] = cluster.all();
    install(a, "f", INPUTS).expect(201);
    install(b, "g", COUNT).expect(201);
    for (table, resolver, strategy) in [
        ("multi", "siblings", json!({"mode": "multi_leader"})),
        ("quorum", "last_write_wins", json!({"mode": "quorum"})),
        ("led", "last_write_wins", json!({"mode": "leader_follower", "home": "c"})),
        (
            "grouped",
            "siblings",
            json!({"mode": "leader_follower", "home": "c", "acks": "sync", "group": "shop"}),
        ),
    ] {
        let path = format!("/v1/tables/{table}");
        let first = json!({"type": "register", "resolver": resolver, "strategy": strategy});
        let defined = a.call("PUT", &path, Some(&first)).expect(201);
        a.put(table, "k", 1);
        let mut expected = defined.clone();
        for function in ["f", "g", "g"] {
            (expected["resolver"], expected["function"]) = (json!("custom"), json!(function));
            assert_eq!(move_to(b, &path, function).expect(200), expected);
            assert_eq!(c.call("PUT", &path, Some(&first)).expect(200), expected);
        }
        cluster.converge();
        b.put(table, "k", 2);
        cluster.converge();
        assert_eq!(cluster.all().map(|region| region.value(table, "k")), [2; 3]);
    }
}

#[test]
fn a_region_that_learns_of_a_move_by_state_transfer_has_the_same_inputs() {
    let mut cluster = cluster_without_c(Distance::None);
    let [a, _, c] = cluster.all();
    agree(|| install(a, "f", INPUTS));
    agree(|| move_to(a, NOTES, "f"));
    a.put("notes", "before", 2);
    a.put("notes", "gone", 2);
    // These writes follow `last_write_wins`.
    c.put("notes", "before", 3);
    c.call("DELETE", &item("notes", "gone"), None).expect(204);
    write_many(a, 38);
    reconnect(&cluster);
    eventually("c has caught up", || has_caught_up(c));
    cluster.converge();
    cluster.at_mut("c").crash_and_start();
    for region in cluster.all() {
        assert_eq!(resolvers(region), json!([{"name": "f", "version": 1, "tables": ["notes"]}]));
        assert_eq!(
            ["before", "gone"].map(|key| region.value("notes", key)),
            [json!([2, 3]), json!(["-", 2])]
        );
    }
}

#[test]
fn a_cluster_that_is_restored_from_backups_has_its_functions() {
    let (mut cluster, root) = cluster_with_backups();
    let a = cluster.at("a");
    a.define("notes", "register");
    install(a, "deleted", COUNT).expect(201);
    install(a, "f", COUNT).expect(201);
    back_up(cluster.at("c"), &root.path().join("c"));
    install(a, "f", INPUTS).expect(200);
    a.call_admin("DELETE", "/v1/resolvers/deleted").expect(204);
    move_to(a, NOTES, "f").expect(200);
    for name in ["a", "b"] {
        back_up(cluster.at(name), &root.path().join(name));
    }
    for name in ["a", "b", "c"] {
        cluster.at_mut(name).kill_and_wipe();
        restore(cluster.at(name), &root.path().join(name)).expect(0);
    }
    cluster.start_together(&["a", "b", "c"]);
    let expected = json!({"name": "f", "version": 2, "source": INPUTS, "tables": ["notes"]});
    for region in cluster.all() {
        eventually("it has the latest function", || {
            region.call_admin("GET", "/v1/resolvers/f").body == expected
        });
        eventually("it lacks the deleted one", || {
            region.call_admin("GET", "/v1/resolvers/deleted").status == 404
        });
    }
}
