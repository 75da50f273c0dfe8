//! These tests check the report of what can fill up, and its count of refusals.

use std::time::Duration;

use serde_json::{Value, json};
use tombolo_region::NewToken;
use tombolo_replication::access::{Grants, RequestLimits};

use crate::reports::report;
use crate::space;
use crate::support::{Running, absent, call, refused};

async fn capacity(running: &Running) -> Value {
    report(running, "/v1/capacity", |_| true).await
}

async fn resource(running: &Running, name: &str) -> Value {
    let capacity = call(running.admin, "GET", "/v1/capacity", "", "").await.json();
    let mut resources = capacity["resources"].as_array().unwrap().iter();
    resources.find(|resource| resource["name"] == name).unwrap().clone()
}

#[actix_rt::test]
async fn idempotency_keys_warn_before_they_are_refused() {
    let running = Running::start_with(|settings| {
        // Without an answer from this witness, the cluster records no protocol.
        settings.cluster.witnesses.push(absent("witness"));
        settings.requests.idempotency_bytes_max = 8_000;
    })
    .await;
    running.define("reg", r#"{"type":"register"}"#).await;
    let mut levels = Vec::new();
    let mut accepted = 0;
    loop {
        let headers = format!("Content-Type: application/json\r\nIdempotency-Key: {accepted}\r\n");
        let reply = running.call("PUT", "/v1/tables/reg/items/k", &headers, "1").await;
        if reply.status >= 400 {
            assert_eq!(reply.refusal(), refused(429, "too_many_idempotency_keys"));
            break;
        }
        accepted += 1;
        assert!(accepted < 100, "nothing was refused");
        levels.push(resource(&running, "idempotency_keys").await["level"].take());
    }
    levels.dedup();
    assert_eq!(json!(levels), json!(["ok", "warning", "critical"]));
    let codes = json!({"too_many_idempotency_keys": 1});
    let mut refusals = capacity(&running).await["refusals"].take();
    // A sample may have followed the refusal.
    let refusing_s = refusals.as_object_mut().unwrap().remove("refusing_s").unwrap();
    assert!(matches!(refusing_s.as_u64(), Some(0 | 5)), "{refusing_s}");
    assert_eq!(
        refusals,
        json!({"window_s": 300, "requests": accepted + 2, "refused": 1, "codes": codes})
    );
    let metrics = call(running.admin, "GET", "/metrics", "", "").await;
    for line in [
        "tombolo_capacity_level{resource=\"idempotency_keys\"} 2",
        "tombolo_capacity_refusals_total{code=\"too_many_idempotency_keys\"} 1",
    ] {
        assert!(metrics.text().lines().any(|found| found == line), "{line}");
    }
    running.stop().await;
}

#[actix_rt::test]
async fn an_absent_member_is_named_and_waiting_for_it_is_no_lack_of_room() {
    let running = Running::start_partitioned(|settings| {
        settings.items.removals_forgotten_every = Duration::from_millis(100);
        settings.replication.definition_timeout = Duration::from_millis(750);
    })
    .await;
    running.define_pending("reg", r#"{"type":"register"}"#).await;
    let capacity = report(&running, "/v1/capacity", |report| !report["held"].is_null()).await;
    assert_eq!(capacity["held"]["members"], json!(["eu-west"]));
    assert_eq!(capacity["refusals"]["refused"], 0);
    assert_eq!(resource(&running, "tables").await["used"], 2);
    running.stop().await;
}

#[actix_rt::test]
async fn a_revoked_token_still_counts_among_the_records() {
    let running = Running::start().await;
    let tokens = running.default_region().access().tokens();
    let new = || NewToken {
        name: "job".to_owned(),
        grants: Grants::ALL,
        limits: RequestLimits::default(),
        lifetime: None,
    };
    running.default_region().access().create_token(new()).await.unwrap();
    let revoked = running.default_region().access().create_token(new()).await.unwrap();
    tokens.revoke(revoked.id()).await.unwrap();
    for (name, used, limit) in [("tokens", 1, 10_000), ("token_records", 2, 100_000)] {
        let capacity = report(&running, &space::in_default("/v1/capacity"), |_| true).await;
        let resource =
            capacity["resources"].as_array().unwrap().iter().find(|it| it["name"] == name).unwrap();
        assert_eq!(json!([resource["used"], resource["limit"]]), json!([used, limit]), "{name}");
    }
    running.stop().await;
}
