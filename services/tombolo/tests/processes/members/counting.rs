//! An added region counts once it has caught up. Presets follow the members, and definitions outlive them.

use serde_json::{Value, json};

use super::{add, joining_region, members, remove};
use crate::support::{
    HttpReply, LocalCluster, LocalRegion, eventually, free_address, item, led_by,
};

fn define(region: &LocalRegion, table: &str, strategy: &Value) -> HttpReply {
    let definition = json!({"type": "register", "strategy": strategy});
    region.call("PUT", &format!("/v1/tables/{table}"), Some(&definition))
}

fn sizes(region: &LocalRegion, table: &str) -> Value {
    let table = region.get(&format!("/v1/tables/{table}"));
    ["n", "w", "r"].iter().map(|name| table["strategy"][name].clone()).collect()
}

fn write(region: &LocalRegion, table: &str) -> HttpReply {
    region.call("PUT", &item(table, "k"), Some(&json!(1)))
}

#[test]
fn a_region_counts_after_its_address_is_corrected_and_it_has_caught_up() {
    let cluster = LocalCluster::start();
    let [a, b, _] = cluster.all();
    let sync = led_by("a", "sync");
    let fixed = json!({"mode": "quorum", "n": 3, "w": 1, "r": 3});
    define(a, "sync", &sync).expect(201);
    define(a, "fixed", &fixed).expect(201);
    define(a, "balanced", &json!({"mode": "quorum"})).expect(201);

    let mut d = joining_region(&cluster, "d");
    d.start();
    let mistyped = json!({"region": "d", "replication": free_address()});
    let added = a.send_admin("POST", "/v1/members", Some(&mistyped)).expect(201);
    let warning = |nth: usize| added["warnings"][nth].as_str().unwrap();
    assert!(warning(0).starts_with("no region answers at 127.0.0.1:"), "{added}");
    assert!(warning(1).contains("if one is down: fixed;"), "{added}");
    // It dials the others and copies their data, but they cannot ship to it.
    eventually("it has the data", || d.call("GET", "/v1/tables/sync", None).status == 200);
    assert_eq!(write(b, "sync").header("tombolo-acks"), Some("a,b,c"));
    define(b, "late", &json!({"mode": "multi_leader"})).expect(201);
    assert_eq!(
        (sizes(a, "balanced"), a.metric("tombolo_joining_members")),
        (json!([3, 2, 2]), 1.0)
    );

    assert_eq!(add(a, &d).expect(200)["warnings"].as_array().unwrap().len(), 1);
    eventually("it counts", || members(a)["members"][3]["joining"] == false);
    assert_eq!(write(a, "sync").header("tombolo-acks"), Some("a,b,c,d"));
    assert_eq!([sizes(a, "balanced"), sizes(a, "fixed")], [json!([4, 3, 3]), json!([4, 1, 4])]);
    assert_eq!(a.send_admin("POST", "/v1/members", Some(&mistyped)).body["code"], "member_exists");
    assert_eq!(define(a, "fixed", &fixed).expect(200)["strategy"]["r"], 4);

    let removed = remove(a, "d");
    assert!(removed.header("tombolo-warning").unwrap().contains("all 3 members"), "{removed:?}");
    assert_eq!(sizes(a, "balanced"), json!([3, 2, 2]));
}

#[test]
fn the_first_definition_is_accepted_while_the_first_home_is_down_and_after_its_removal() {
    let mut cluster = LocalCluster::start();
    let first = led_by("c", "semi_sync");
    define(cluster.at("a"), "t", &first).expect(201);
    cluster.at_mut("c").kill();
    let a = cluster.at("a");
    eventually("the table has failed over", || write(a, "t").status < 300);
    let home = define(a, "t", &first).expect(200)["strategy"]["home"].clone();
    assert_ne!(home, "c");
    eventually("c is removed", || remove(a, "c").status == 204);
    assert_eq!(define(a, "t", &first).expect(200)["strategy"]["home"], home);
    let other = led_by("a", "async");
    assert_eq!(define(a, "t", &other).body["code"], "table_exists");
}
