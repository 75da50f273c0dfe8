//! These tests check the report of what can fill up, and its count of refusals.

use std::time::Duration;

use serde_json::{Value, json};
use tombolo_region::NewToken;
use tombolo_replication::access::{Grants, RequestLimits};

use crate::reports::report;
use crate::space;
use crate::support::{Running, call};

async fn resource(running: &Running, name: &str) -> Value {
    let capacity = call(running.admin, "GET", "/v1/capacity", "", "").await.json();
    let mut resources = capacity["resources"].as_array().unwrap().iter();
    resources.find(|resource| resource["name"] == name).unwrap().clone()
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
