//! Items expire in every region, start anew when they are written again, and give their space back.

use std::time::Duration;

use serde_json::{Value, json};

use crate::support::{Distance, LocalCluster, LocalRegion, eventually, item, led_by};

const HOUR_MS: u64 = 3_600_000;

fn write(region: &LocalRegion, method: &str, target: &str, body: &Value) -> Value {
    let reply = region.call(method, &format!("/v1/tables/{target}"), Some(body));
    assert!(matches!(reply.status, 200 | 201), "{}", reply.text());
    reply.body
}

fn deadline(region: &LocalRegion, table: &str, key: &str) -> Value {
    region.get(&item(table, key))["expires_at"].clone()
}

fn keys(region: &LocalRegion, table: &str) -> Vec<Value> {
    let page = region.get(&format!("/v1/tables/{table}/items"));
    page["items"].as_array().unwrap().iter().map(|item| item["key"].clone()).collect()
}

#[test]
fn deadlines_replicate_merge_and_survive_a_restart() {
    let mut cluster = LocalCluster::start();
    let [a, b, c] = cluster.all();
    write(a, "PUT", "hits", &json!({"type": "counter", "ttl_ms": HOUR_MS}));
    let one = json!({"increment": 1});
    let first = write(a, "PATCH", "hits/items/kept", &one)["expires_at"].clone();
    cluster.converge();
    assert_eq!(write(b, "PATCH", "hits/items/kept", &one)["expires_at"], first);

    cluster.control_links_of("a", "pause");
    let later = write(a, "PATCH", &format!("hits/items/both?ttl_ms={}", 2 * HOUR_MS), &one);
    write(b, "PATCH", "hits/items/both", &one);
    write(c, "PATCH", "hits/items/forever?ttl_ms=none", &one);
    write(c, "PATCH", "hits/items/brief?ttl_ms=1", &json!({"increment": 7}));
    cluster.control_links_of("a", "resume");
    cluster.converge();
    cluster.at_mut("b").crash_and_start();
    for region in cluster.all() {
        let deadlines = ["kept", "both", "forever"].map(|key| deadline(region, "hits", key));
        assert_eq!(deadlines, [first.clone(), later["expires_at"].clone(), Value::Null]);
        eventually("the item expires", || keys(region, "hits") == ["both", "forever", "kept"]);
        region.call("DELETE", &item("hits", "brief"), None).expect(404);
    }
    let absent = [("If-None-Match", "*")];
    let anew = cluster.at("b").client().send(
        "PATCH",
        &item("hits", "brief"),
        &absent,
        br#"{"increment":1}"#,
    );
    assert_eq!(anew.unwrap().body["value"], 1);
    cluster.converge();
    assert!(cluster.all().iter().all(|region| region.value("hits", "brief") == 1));
}

#[test]
fn neither_forwarding_nor_a_dismissal_moves_a_deadline() {
    let cluster = LocalCluster::start();
    let [a, b, _] = cluster.all();
    write(a, "PUT", "leases", &json!({"type": "register", "strategy": led_by("a", "semi_sync")}));
    write(a, "PUT", "features", &json!({"type": "flag"}));
    cluster.converge();
    let at_home = write(a, "PUT", "leases/items/near?expires_at_ms=4102444800123", &json!(1));
    let forwarded = write(b, "PUT", "leases/items/far?expires_at_ms=4102444800123", &json!(1));
    assert!(at_home["expires_at"].is_string());
    assert_eq!(forwarded["expires_at"], at_home["expires_at"]);

    cluster.control_links_of("a", "pause");
    write(b, "PUT", &format!("features/items/beta?ttl_ms={HOUR_MS}"), &json!(true));
    write(a, "PUT", "features/items/beta", &json!(false));
    cluster.control_links_of("a", "resume");
    cluster.converge();
    let conflicts = a.get("/v1/conflicts");
    let id = conflicts["conflicts"][0]["id"].as_str().unwrap();
    a.call("POST", &format!("/v1/conflicts/{id}/dismiss"), None).expect(200);
    cluster.converge();
    for region in cluster.all() {
        assert_eq!(region.value("features", "beta"), true);
        assert_eq!(deadline(region, "features", "beta"), Value::Null);
    }
}

#[test]
fn idle_regions_collect_expired_items_and_stay_identical() {
    let cluster = LocalCluster::start_with(Distance::None, &|settings| {
        settings.items.removals_forgotten_every = Duration::from_millis(100);
    });
    let [a, b, _] = cluster.all();
    let home = led_by("a", "semi_sync");
    write(a, "PUT", "logins", &json!({"type": "register", "ttl_ms": 1}));
    write(a, "PUT", "leases", &json!({"type": "register", "ttl_ms": 1, "strategy": home}));
    for nth in 0..20 {
        write(b, "PUT", &format!("logins/items/{nth}"), &json!(nth));
    }
    write(b, "PUT", "leases/items/one", &json!(1));
    write(b, "PUT", "logins/items/stays?ttl_ms=none", &json!(1));
    for region in cluster.all() {
        eventually("expired items are collected", || {
            region.metric("tombolo_items_forgotten_total") >= 20.0
        });
    }
    write(b, "PUT", "logins/items/0?ttl_ms=none", &json!("anew"));
    write(b, "PUT", "leases/items/one?ttl_ms=none", &json!("anew"));
    cluster.converge();
    for region in cluster.all() {
        assert_eq!(
            (keys(region, "logins"), keys(region, "leases")),
            (vec![json!("0"), json!("stays")], vec![json!("one")])
        );
    }
    let verified = a.call_admin("POST", "/v1/verify").expect(200);
    for peer in verified["regions"].as_array().unwrap() {
        assert_eq!(
            (&peer["identical"], &peer["repaired_items"]),
            (&json!(true), &json!(0)),
            "{verified}"
        );
    }
}

#[test]
fn a_region_whose_clock_is_disputed_expires_items_by_its_peers() {
    let cluster = LocalCluster::start_with(Distance::None, &|settings| {
        settings.clock.offset_ms =
            if settings.region.name.as_str() == "c" { 86_400_000 } else { 0 };
    });
    let [a, _, c] = cluster.all();
    write(a, "PUT", "logins", &json!({"type": "register", "ttl_ms": HOUR_MS}));
    write(a, "PUT", "logins/items/hour", &json!(1));
    eventually("c goes by its peers' clocks", || c.value("logins", "hour") == 1);
    write(c, "PUT", "logins/items/brief?ttl_ms=1", &json!(1));
    cluster.converge();
    eventually("c's deadline is by their clocks too", || keys(a, "logins") == ["hour"]);
}
