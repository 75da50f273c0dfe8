//! Tests regions whose settings disagree on the sequencer.

use std::fs;

use serde_json::json;
use tombolo_settings::Settings;

use crate::support::{Distance, HttpReply, LocalCluster, LocalRegion, eventually};

fn define(region: &LocalRegion) -> HttpReply {
    region.call("PUT", "/v1/tables/notes", Some(&json!({"type": "register"})))
}

/// Starts a cluster in which both a and b are configured as sequencer, and waits until all regions notice.
fn with_two_sequencers() -> LocalCluster {
    let cluster = LocalCluster::start_unsettled(Distance::None, &|settings: &mut Settings| {
        if settings.region.name.as_str() == "b" {
            settings.cluster.regions.swap(0, 1);
        }
    });
    for region in cluster.all() {
        eventually("it has heard of it", || region.log().contains("`cluster.regions`"));
    }
    cluster
}

#[test]
fn conflicting_sequencer_settings_block_definitions_with_a_reason() {
    let mut cluster = with_two_sequencers();
    for region in cluster.all() {
        let refused = define(region);
        assert_eq!((refused.status, &refused.body["code"]), (409, &json!("settings_differ")));
        assert!(refused.body["detail"].as_str().unwrap().contains("`cluster.regions`"));
    }

    // Only the misconfigured region restarts.
    let b = cluster.at_mut("b");
    b.stop();
    let mut settings = Settings::load(&b.settings_file, []).unwrap();
    settings.cluster.regions.swap(0, 1);
    fs::write(&b.settings_file, settings.to_toml()).unwrap();
    b.start();
    for region in cluster.all() {
        eventually("tables are ordered again", || define(region).status < 300);
    }
    cluster.converge();
}

#[test]
fn a_misconfigured_region_can_be_removed_as_lost() {
    let mut cluster = with_two_sequencers();
    cluster.at_mut("b").kill();
    for name in ["a", "c"] {
        cluster.at(name).wait_link("b", "down");
    }
    let c = cluster.at("c");
    assert_eq!(c.call_admin("DELETE", "/v1/members/b").status, 409);
    c.call_admin("DELETE", "/v1/members/b?lost=true").expect(204);
    define(c).expect(201);
}
