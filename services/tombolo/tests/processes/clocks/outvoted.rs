//! While a majority outvotes a wrong clock, keys, anomalies and losses are as under right clocks.

use serde_json::json;

use super::{DAY_MS, await_outvoted, is_present, set_clock};
use crate::anomalies::await_anomalies;
use crate::support::{LocalCluster, LocalRegion, eventually, item};

/// Returns a cluster in which `a` has learned that its clock is off by `offset_ms`.
fn with_wrong_clock(offset_ms: i64) -> LocalCluster {
    let mut cluster = LocalCluster::start();
    cluster.at("a").define("points", "counter");
    cluster.at("a").define("carts", "set");
    set_clock(&mut cluster, "a", offset_ms);
    await_outvoted(cluster.at("a"));
    cluster.converge();
    cluster
}

#[test]
fn a_double_is_reported_and_a_third_attempt_adds_nothing() {
    for offset_ms in [DAY_MS, -DAY_MS] {
        let cluster = with_wrong_clock(offset_ms);
        let [a, b, _] = cluster.all();
        let increment = |region: &LocalRegion| {
            let headers = [("Idempotency-Key", "order-1"), ("Idempotency-TTL", "300")];
            let body = br#"{"increment":5}"#;
            region
                .client()
                .send("PATCH", &item("points", "ann"), &headers, body)
                .unwrap()
                .expect(200)
        };
        cluster.control_links_of("a", "pause");
        increment(a);
        increment(b);
        cluster.control_links_of("a", "resume");
        cluster.converge();
        for region in cluster.all() {
            let reported = await_anomalies(region, &json!([["points", "ann", 5]]));
            assert!(is_present(&reported[0]["found_at"]), "{reported:?}");
            increment(region);
            assert_eq!(region.value("points", "ann"), 10);
        }
    }
}

#[test]
fn an_early_expiry_is_reported() {
    for offset_ms in [DAY_MS, -DAY_MS] {
        let cluster = with_wrong_clock(offset_ms);
        let [a, b, _] = cluster.all();
        let add = |region: &LocalRegion, ttl_ms: u64, element: &str| {
            let path = format!("{}?ttl_ms={ttl_ms}", item("carts", "ann"));
            let reply = region.call("PATCH", &path, Some(&json!({"add": [element]})));
            assert!(matches!(reply.status, 200 | 201), "{}", reply.text());
        };
        add(b, 600_000, "tea");
        cluster.converge();
        cluster.control_links_of("a", "pause");
        add(b, 3_600_000, "mug");
        add(a, 1, "pen");
        eventually("the cart expires", || a.call("GET", &item("carts", "ann"), None).status == 404);
        add(a, 3_600_000, "jam");
        cluster.control_links_of("a", "resume");
        cluster.converge();
        await_anomalies(b, &json!([["carts", "ann", null]]));
    }
}

#[test]
fn a_loss_is_recorded_once_and_with_the_present() {
    for offset_ms in [DAY_MS, -DAY_MS] {
        let mut cluster = with_wrong_clock(offset_ms);
        cluster.at("a").increment("points", "ann", 1);
        cluster.converge();
        cluster.at_mut("a").kill_and_wipe();
        cluster.at_mut("a").start_and_catch_up();
        let losses = |region: &LocalRegion| {
            region.call_admin("GET", "/v1/members").expect(200)["losses"].take()
        };
        eventually("the loss is recorded", || losses(cluster.at("b")) != json!([]));
        cluster.at_mut("a").crash_and_start();
        cluster.converge();
        for listed in cluster.all().map(losses) {
            assert_eq!(listed.as_array().unwrap().len(), 1, "{listed}");
            assert!(is_present(&listed[0]["at"]), "{listed}");
        }
    }
}
