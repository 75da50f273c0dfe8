//! A region can move to a copy and back without a repair. The writes that it takes on an old snapshot are listed and
//! recovered.

use std::fs;
use std::path::Path;
use std::time::Duration;

use serde_json::json;

use super::{column, export, recover, wait_for_start_records};
use crate::state_transfer::{cluster_of_short_logs, write_many};
use crate::support::{LocalCluster, LocalRegion, copy_directory, eventually};

fn put_back(region: &LocalRegion, snapshot: &Path) {
    fs::remove_dir_all(&region.data_dir).unwrap();
    copy_directory(snapshot, &region.data_dir);
}

#[test]
fn a_move_to_a_copy_is_undone_without_a_repair() {
    let mut cluster = LocalCluster::start();
    wait_for_start_records(&cluster);
    cluster.at("a").define("hits", "counter");
    cluster.at("b").increment("hits", "home", 1);
    cluster.converge();
    let [copy, original] = ["copy", "original"].map(|name| cluster.folder().join(name));
    let b = cluster.at_mut("b");
    b.kill();
    copy_directory(&b.data_dir, &copy);
    b.start();
    cluster.converge();

    cluster.control_links_to("b", "pause");
    let b = cluster.at_mut("b");
    b.increment("hits", "home", 10);
    b.kill();
    copy_directory(&b.data_dir, &original);
    put_back(b, &copy);
    cluster.control_links_to("b", "resume");
    cluster.at_mut("b").start_and_catch_up();
    cluster.at("b").increment("hits", "home", 100);
    cluster.converge();

    cluster.at_mut("b").kill();
    put_back(cluster.at("b"), &original);
    let (lines, _) = export(cluster.at("b"), cluster.at("a"));
    assert_eq!(column(&lines, "value"), json!([{"increment": 10}]));
    cluster.at_mut("b").start();
    cluster.converge();
    assert_eq!(cluster.all().map(|region| region.value("hits", "home")), [111; 3]);
}

/// Puts each region of `names` back to a snapshot that the horizon and the journals have passed. They stay stopped,
/// and `a` has paused its links to them.
fn cluster_with_old_snapshots(names: &[&str]) -> LocalCluster {
    let mut cluster = cluster_of_short_logs(&|settings| {
        settings.items.removals_forgotten_every = Duration::from_millis(100);
    });
    wait_for_start_records(&cluster);
    cluster.at("a").define("notes", "register");
    cluster.at("a").define("hits", "counter");
    cluster.at("b").increment("hits", "home", 1);
    cluster.converge();
    for name in names {
        let region = cluster.at_mut(name);
        region.stop();
        copy_directory(&region.data_dir, &region.data_dir.with_extension("snapshot"));
        region.start_and_catch_up();
        cluster.converge();
    }
    write_many(cluster.at("b"), 1);
    cluster.converge();
    eventually("the horizon has passed the snapshots", || {
        cluster.all().iter().all(|region| region.metric("tombolo_uncollected_changes") < 1.5)
    });
    for name in names {
        cluster.at_mut(name).kill();
        cluster.at("a").control_link(name, "pause");
        let region = cluster.at(name);
        put_back(region, &region.data_dir.with_extension("snapshot"));
        // A state transfer must not push the refused writes out of the journal.
        region.change_settings(&|settings| settings.journal.journal_bytes_max = 64 << 20);
    }
    cluster
}

#[test]
fn the_refused_writes_of_an_old_snapshot_are_listed_and_recovered() {
    let mut cluster = cluster_with_old_snapshots(&["b"]);
    cluster.at("c").control_link("b", "pause");
    cluster.at_mut("b").start();
    cluster.at("b").put("notes", "paid", 1);
    cluster.at("b").increment("hits", "home", 10);
    cluster.control_links_to("b", "resume");
    eventually("b learns of the refusal", || {
        cluster.at("b").describe()["impairment"] == "writes_refused"
    });
    eventually("b stores the refusal", || cluster.at("b").data_dir.join("refused_writes").exists());
    cluster.at_mut("b").kill();

    let (lines, notes) = export(cluster.at("b"), cluster.at("a"));
    assert_eq!(column(&lines, "key"), json!(["paid", "home"]));
    assert!(notes.contains("recover-fork") && !notes.contains("ships"), "{notes}");
    assert!(notes.contains("the start records show no fork"), "{notes}");
    let run = recover(cluster.at("b"), &[]).expect_notes();
    let recovered = run.json();
    assert_eq!(column(recovered["recovered"].as_array().unwrap(), "key"), json!(["paid", "home"]));
    assert!(run.errors.contains("can bring back an item"), "{run:?}");

    cluster.at_mut("b").start_and_catch_up();
    eventually("the peers have the writes", || cluster.at("a").value("hits", "home") == 11);
    cluster.at("b").put("notes", "later", 1);
    cluster.converge();
    assert_eq!(cluster.all().map(|region| region.value("notes", "paid")), [1; 3]);
}

#[test]
fn a_region_that_took_refused_writes_lists_them_and_recovers_its_own() {
    let mut cluster = cluster_with_old_snapshots(&["c", "b"]);
    cluster.start_together(&["b", "c"]);
    for name in ["b", "c"] {
        cluster.at(name).wait_caught_up();
    }
    cluster.at("b").increment("hits", "home", 10);
    eventually("c takes the write", || cluster.at("c").value("hits", "home") == 11);
    cluster.at("c").put("notes", "of_c", 1);
    for name in ["b", "c"] {
        cluster.at_mut(name).kill();
        cluster.at("a").control_link(name, "resume");
    }

    let listed = recover(cluster.at("c"), &["--without", "b"]).expect(4).json();
    let left_over = listed["left_over"].as_array().unwrap();
    assert_eq!(column(left_over, "kind"), json!(["other_region"]));
    assert_eq!(column(left_over, "table_name"), json!(["hits"]));
    // Its exit code depends on whether the write of c had arrived.
    let of_b = recover(cluster.at("b"), &["--without", "c"]).json();
    assert_eq!(column(of_b["recovered"].as_array().unwrap(), "key"), json!(["home"]));

    cluster.start_together(&["b", "c"]);
    eventually("a has the writes of both", || {
        let a = cluster.at("a");
        a.value("hits", "home") == 11 && a.value("notes", "of_c") == 1
    });
    cluster.converge();
    assert_eq!(cluster.all().map(|region| region.value("hits", "home")), [11; 3]);
}

#[test]
fn a_region_that_has_only_applied_refused_writes_stops_its_own() {
    let mut cluster = cluster_with_old_snapshots(&["c", "b"]);
    cluster.start_together(&["b", "c"]);
    for name in ["b", "c"] {
        cluster.at(name).wait_caught_up();
    }
    cluster.at("b").increment("hits", "home", 10);
    eventually("c takes the write", || cluster.at("c").value("hits", "home") == 11);
    cluster.at_mut("b").kill();
    cluster.at("a").control_link("c", "resume");
    eventually("c stops", || cluster.at("c").describe()["impairment"] == "writes_refused");
}
