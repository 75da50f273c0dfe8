//! Tests regions whose settings disagree on the sequencer.

use std::fs;

use serde_json::json;
use tombolo_topology::Settings;

use crate::support::{Cluster, Distance, Region, Reply, eventually};

fn define(region: &Region) -> Reply {
    region.ask("PUT", "/v1/tables/notes", Some(&json!({"type": "register"})))
}

/// Starts a cluster in which both a and b are configured as sequencer, and waits until all regions notice.
fn of_two_minds() -> Cluster {
    let cluster = Cluster::start_unsettled(Distance::None, &|settings: &mut Settings| {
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
fn while_two_regions_would_order_by_their_settings_none_does_and_each_says_why() {
    let mut cluster = of_two_minds();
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
    cluster.level();
}

#[test]
fn whose_settings_were_wrong_hinders_nobody_once_it_is_said_to_be_lost() {
    let mut cluster = of_two_minds();
    cluster.at_mut("b").kill();
    for name in ["a", "c"] {
        eventually("b is missed", || cluster.at(name).link("b")["state"] == "down");
    }
    let c = cluster.at("c");
    assert_eq!(c.ask_admin("DELETE", "/v1/members/b").status, 409);
    c.ask_admin("DELETE", "/v1/members/b?lost=true").expect(204);
    define(c).expect(201);
}
