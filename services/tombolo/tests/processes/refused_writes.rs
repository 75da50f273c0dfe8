//! A region stops taking writes once a member refuses them, and a restart does not change that.

use std::fs;
use std::time::Duration;

use serde_json::{Value, json};
use tombolo_settings::Settings;

use crate::support::{Distance, LocalCluster, LocalRegion, copy_directory, eventually, item};

/// Asserts that `region` is not ready, and refuses a write with the remedy.
pub(crate) fn assert_takes_no_writes(region: &LocalRegion) {
    let write = region.call("PUT", &item("notes", "refused"), Some(&json!(1)));
    for reply in [write, region.call("GET", "/readyz", None)] {
        assert_eq!((reply.status, &reply.body["code"]), (503, &json!("not_ready")), "{reply:?}");
        assert!(reply.body["detail"].to_string().contains("tombolo recover-fork"), "{reply:?}");
    }
    assert_eq!(region.value("notes", "refused"), Value::Null);
}

fn frequent_collection(settings: &mut Settings) {
    settings.items.removals_forgotten_every = Duration::from_millis(100);
}

#[test]
fn an_old_snapshot_takes_writes_only_until_a_member_refuses_them() {
    let mut cluster = LocalCluster::start_with(Distance::None, &frequent_collection);
    cluster.at("a").define("notes", "register");
    cluster.at("b").put("notes", "gone", 1);
    cluster.converge();
    let data_dir = cluster.at("b").data_dir.clone();
    let snapshot = cluster.folder().join("snapshot");
    cluster.at_mut("b").stop();
    copy_directory(&data_dir, &snapshot);
    cluster.at_mut("b").start();
    cluster.at("b").call("DELETE", &item("notes", "gone"), None).expect(204);
    cluster.converge();
    eventually("the horizon has passed the deletion", || {
        cluster.all().iter().all(|region| region.metric("tombolo_uncollected_changes") < 1.5)
    });

    cluster.at_mut("b").kill();
    cluster.control_links_to("b", "pause");
    fs::remove_dir_all(&data_dir).unwrap();
    copy_directory(&snapshot, &data_dir);
    cluster.at_mut("b").start();
    cluster.at("b").put("notes", "unshipped", 1);
    cluster.control_links_to("b", "resume");
    eventually("b learns of the refusal", || {
        cluster.at("b").describe()["impairment"] == "writes_refused"
    });
    assert_takes_no_writes(cluster.at("b"));
    for peer in ["a", "c"] {
        cluster.at(peer).put("notes", peer, 1);
    }

    cluster.at_mut("b").stop();
    cluster.control_links_to("b", "pause");
    cluster.at_mut("b").start();
    assert_takes_no_writes(cluster.at("b"));
}
