//! A change to a table's default consistency is durable, and applies at the same log position in every
//! region.

mod apply;
mod fields;
mod schemas;

use serde_json::json;

use crate::support::{HttpReply, LocalCluster, LocalRegion, NAMES, eventually};

const TABLE: &str = "/v1/tables/notes";

fn alter(region: &LocalRegion, consistency: &str) -> HttpReply {
    region.call("PATCH", TABLE, Some(&json!({"consistency": consistency})))
}

fn default_consistency(region: &LocalRegion) -> String {
    let table = region.get(TABLE);
    table["consistency"].as_str().unwrap().to_owned()
}

#[test]
fn an_alteration_is_confirmed_by_all_regions_and_outlives_kill_and_stop() {
    let mut cluster = LocalCluster::start();
    cluster.at("a").define("notes", "register");
    // Regions that do not lead the agreement forward the request.
    for (nth, (region, consistency)) in
        NAMES.into_iter().zip(["session", "monotonic_reads", "read_your_writes"]).enumerate()
    {
        cluster.at(region).put("notes", "k", nth);
        let table = alter(cluster.at(region), consistency).expect(200);
        assert_eq!((&table["name"], &table["consistency"]), (&json!("notes"), &json!(consistency)));
        // All regions have confirmed, so no wait is needed.
        assert_eq!(cluster.all().map(default_consistency), [consistency; 3]);
    }
    cluster.converge();

    // Recover from the journal, and then from the state after a clean stop.
    for name in NAMES {
        cluster.at_mut(name).kill();
    }
    cluster.start_together(&NAMES);
    assert_eq!(cluster.all().map(default_consistency), ["read_your_writes"; 3]);
    for name in NAMES {
        cluster.at_mut(name).restart();
    }
    assert_eq!(cluster.all().map(default_consistency), ["read_your_writes"; 3]);
    assert_eq!(cluster.at("b").value("notes", "k"), 2);
}

#[test]
fn while_a_region_is_away_an_alteration_is_pending_and_confirmed_when_it_is_back() {
    let change = &|settings: &mut tombolo_settings::Settings| {
        settings.replication.definition_timeout = std::time::Duration::from_secs(1);
    };
    let mut cluster = LocalCluster::start_with(crate::support::Distance::None, change);
    eventually("the table is defined", || {
        let defined = cluster.at("a").call("PUT", TABLE, Some(&json!({"type": "register"})));
        matches!(defined.status, 200 | 201)
    });
    cluster.at_mut("c").kill();
    for _ in 0..2 {
        let pending = alter(cluster.at("b"), "session");
        assert_eq!((pending.status, &pending.body["code"]), (503, &json!("definition_pending")));
        assert_eq!(pending.body["regions"], json!(["c"]));
    }
    cluster.at_mut("c").start();
    eventually("it is confirmed", || alter(cluster.at("b"), "session").status == 200);
    assert_eq!(cluster.all().map(default_consistency), ["session"; 3]);
}
