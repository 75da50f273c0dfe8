//! A request means the same in a region that forwards it, and an expired item takes its conflicts along.

use serde_json::{Value, json};

use crate::support::{LocalCluster, eventually};

#[test]
fn a_region_forwards_ttl_reverse_keys_only_and_a_list_of_tokens_to_the_home() {
    let cluster = LocalCluster::start();
    let [a, b, _] = cluster.all();
    let strategy = json!({"mode": "leader_follower", "home": "a"});
    a.define_as("led", &json!({"type": "register", "strategy": strategy}));
    let replies = ["1", "2?ttl_ms=3600000"]
        .map(|target| b.call("PUT", &format!("/v1/tables/led/items/{target}"), Some(&json!(1))));
    let tokens = replies.each_ref().map(|it| it.header("tombolo-session").unwrap()).join(", ");
    let [first, second] = replies.map(|reply| reply.expect(201));
    assert!(second["expires_at"].is_string(), "{second}");
    let read_at_home = |target: &str| {
        let path = format!("/v1/tables/led/items{target}consistency=strong");
        let reply = b.client().send("GET", &path, &[("Tombolo-Session", &tokens)], b"").unwrap();
        assert_eq!(reply.header("tombolo-served-by"), Some("a"), "{reply:?}");
        reply.expect(200)
    };
    assert_eq!(read_at_home("?reverse=true&keys_only=true&")["items"], json!([second, first]));
    assert_eq!(read_at_home("/1/history?")["version"], first["version"]);
}

#[test]
fn a_conflict_is_hidden_once_all_writes_of_its_item_have_expired() {
    let cluster = LocalCluster::start();
    let [a, _, c] = cluster.all();
    a.define("logins", "register");
    cluster.converge();
    cluster.control_links_of("c", "pause");
    for (region, key, ttl) in
        [(a, "gone", "1"), (c, "gone", "1"), (a, "kept", "none"), (c, "kept", "1")]
    {
        let path = format!("/v1/tables/logins/items/{key}?ttl_ms={ttl}");
        region.call("PUT", &path, Some(&json!(region.describe()["region"]))).expect(201);
    }
    cluster.control_links_of("c", "resume");
    cluster.converge();
    for region in cluster.all() {
        let status = || region.call("GET", "/v1/tables/logins/items/gone", None).status;
        eventually("the item has expired", || status() == 404);
        let listed = region.get("/v1/conflicts");
        let keys = listed["conflicts"].as_array().unwrap().iter().map(|it| it["key"].clone());
        assert_eq!(keys.collect::<Value>(), json!(["kept"]));
    }
}
