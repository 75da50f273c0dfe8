//! Tombstones are collected once every region has applied the removal, and deleted items never return.

use std::fs;
use std::time::Duration;

use serde_json::{Value, json};
use tombolo_settings::Settings;
use tombolo_simulation::Random;

use crate::state_transfer::{cluster_of_short_logs, has_caught_up, write_many};
use crate::support::{
    Distance, LocalCluster, LocalRegion, copy_directory, eventually, item, noise,
};

/// Items that are deleted.
const MANY: usize = 60;

/// Collects tombstones often and keeps layers small.
fn frequent_collection(settings: &mut Settings) {
    settings.items.removals_forgotten_every = Duration::from_millis(100);
    settings.overlay.seal_bytes = 64 << 10;
    settings.overlay.replay_bytes = 64 << 10;
    settings.overlay.sealed_layers_max = 64;
}

fn collected(region: &LocalRegion) -> f64 {
    region.metric("tombolo_items_forgotten_total")
}

/// Writes more than a layer holds, because tombstones are collected when layers are materialized.
fn fill_layer(region: &LocalRegion, random: &mut Random) {
    for nth in 0..8 {
        region.put("notes", &format!("push-{nth}"), noise(random, 12_000));
    }
}

fn key(nth: usize) -> String {
    format!("k{nth:02}")
}

#[test]
fn collection_waits_for_all_regions_and_keys_can_be_reused() {
    let cluster = LocalCluster::start_with(Distance::None, &frequent_collection);
    let [a, b, c] = cluster.all();
    let mut random = Random::new(5);
    a.define("notes", "register");
    a.define("hits", "counter");
    for nth in 0..MANY {
        cluster.all()[nth % 3].put("notes", &key(nth), 1);
    }
    b.increment("hits", "home", 5);
    cluster.converge();
    cluster.control_links_to("c", "pause");
    for nth in 0..MANY {
        b.call("DELETE", &item("notes", &key(nth)), None).expect(204);
    }
    a.call("DELETE", &item("hits", "home"), None).expect(204);
    let moved = |region: &LocalRegion| region.metric("tombolo_materialize_duration_seconds_count");
    for region in [a, b] {
        let before = moved(region);
        eventually("layers are moved into the state", || {
            fill_layer(region, &mut random);
            moved(region) > before + 3.0
        });
        assert!(collected(region) < 1.0, "{} forgets what c does not know of", region.name);
    }
    cluster.control_links_to("c", "resume");
    for region in cluster.all() {
        eventually("what was deleted is gone", || {
            fill_layer(region, &mut random);
            collected(region) >= f64::from(u32::try_from(MANY).unwrap())
        });
    }

    // Recreate the collected keys, then write conditionally on a version from another region.
    c.put("notes", "k00", "anew");
    b.increment("hits", "home", 2);
    c.increment("hits", "home", 1);
    cluster.converge();
    let shown = a.call("GET", &item("notes", "k00"), None);
    let tag = shown.header("etag").unwrap().to_owned();
    let headers = [("Content-Type", "application/json"), ("If-Match", tag.as_str())];
    let written = b.client().send("PUT", &item("notes", "k00"), &headers, b"\"once more\"");
    written.unwrap().expect(200);
    cluster.converge();
    for region in cluster.all() {
        assert_eq!(region.value("notes", "k00"), json!("once more"));
        assert_eq!(region.value("notes", "k01"), Value::Null);
        assert_eq!(region.value("hits", "home"), json!(3));
        let verified = region.call_admin("POST", "/v1/verify").expect(200);
        for peer in verified["regions"].as_array().unwrap() {
            let found = (&peer["identical"], &peer["repaired_items"]);
            assert_eq!(found, (&json!(true), &json!(0)), "{verified}");
        }
    }
}

/// The copy holds an item that was deleted since, and no journal retains the deletion.
#[test]
fn an_old_copy_does_not_resurrect_collected_items() {
    let mut cluster = cluster_of_short_logs(&frequent_collection);
    let a = cluster.at("a");
    a.define("notes", "register");
    for key in ["gone", "stays"] {
        a.put("notes", key, 1);
    }
    cluster.converge();
    let old = cluster.folder().join("old");
    cluster.at_mut("b").stop();
    copy_directory(&cluster.at("b").data_dir, &old);
    cluster.at_mut("b").start();
    let [a, b, c] = cluster.all();
    a.call("DELETE", &item("notes", "gone"), None).expect(204);
    cluster.converge();
    let mut random = Random::new(6);
    for region in [a, b, c] {
        eventually("what was deleted is gone", || {
            fill_layer(region, &mut random);
            collected(region) >= 1.0
        });
    }
    write_many(a, 3);
    write_many(c, 4);
    cluster.converge();

    cluster.at_mut("b").kill();
    let data_dir = cluster.at("b").data_dir.clone();
    fs::remove_dir_all(&data_dir).unwrap();
    copy_directory(&old, &data_dir);
    cluster.at_mut("b").start();
    let b = cluster.at("b");
    // The region refuses writes until it has caught up.
    eventually("it has caught up", || {
        let put = b.call("PUT", &item("notes", "new"), Some(&json!(1)));
        assert!(put.status == 201 || put.body["code"] == "catching_up", "{put:?}");
        put.status == 201
    });
    eventually("it took the state, not the log", || has_caught_up(b));
    cluster.converge();
    for region in cluster.all() {
        let found = ["gone", "stays", "new"].map(|key| region.value("notes", key));
        assert_eq!(found, [Value::Null, json!(1), json!(1)], "{}", region.name);
    }
}
