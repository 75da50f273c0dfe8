//! Tests scheduled backups in a directory.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use super::back_up;
use crate::support::{CliRun, LocalCluster, LocalRegion, eventually, metric_in};

pub(super) const HOUR_S: u64 = 3_600;

/// A cluster of the running region `a` alone, with one item and no schedule yet.
pub(super) fn alone(root: &Path) -> LocalCluster {
    let mut cluster = LocalCluster::unstarted_alone(&|settings| {
        settings.backup.directory = root.to_str().unwrap().parse().unwrap();
        settings.backup.keep = 2;
    });
    let a = cluster.at_mut("a");
    a.start();
    a.define("notes", "register");
    a.put("notes", "k", 1);
    cluster
}

pub(super) fn restart_with_interval(region: &mut LocalRegion, seconds: u64) {
    region.kill();
    region.change_settings(&|settings| settings.backup.interval = Duration::from_secs(seconds));
    region.start();
}

/// The time of the last `success` or `failure`, as the metrics show it.
pub(super) fn last(region: &LocalRegion, outcome: &str) -> Option<f64> {
    let page = region.call_admin("GET", "/metrics").text();
    metric_in(&format!("tombolo_backup_last_{outcome}_time_seconds"), &page)
}

pub(super) fn wait_for_backups(region: &LocalRegion, count: usize) {
    for _ in 0..count {
        let before = last(region, "success");
        eventually("a backup succeeds", || last(region, "success") > before);
    }
}

/// Runs a command with the settings of `region`.
pub(super) fn configured(region: &LocalRegion, arguments: &[&str]) -> CliRun {
    let options = ["--config", region.settings_file.to_str().unwrap(), "-o", "json"];
    CliRun::at(region, &[arguments, &options].concat())
}

pub(super) fn listed(region: &LocalRegion, location: impl AsRef<Path>) -> Vec<PathBuf> {
    let list =
        configured(region, &["backups", location.as_ref().to_str().unwrap()]).expect(0).json();
    list["backups"]
        .as_array()
        .unwrap()
        .iter()
        .map(|it| it["path"].as_str().unwrap().into())
        .collect()
}

#[test]
fn a_schedule_retries_after_a_failure_and_survives_a_restart() {
    let parent = tempfile::tempdir().unwrap();
    let root = parent.path().join("missing");
    let mut cluster = alone(&root);
    let a = cluster.at_mut("a");
    restart_with_interval(a, HOUR_S);
    eventually("the backup fails", || last(a, "failure").is_some());
    assert_eq!(last(a, "success"), None);
    fs::create_dir(&root).unwrap();
    eventually("a retry succeeds", || last(a, "success") > last(a, "failure"));
    let times = [last(a, "success"), last(a, "failure")];
    let first = listed(a, &root);
    assert_eq!(first.len(), 1);

    restart_with_interval(a, HOUR_S);
    assert_eq!([last(a, "success"), last(a, "failure")], times);

    // A crash before the last step: the next start finishes that backup, and writes no other.
    fs::remove_file(first[0].join("finished")).unwrap();
    restart_with_interval(a, HOUR_S);
    eventually("it is finished", || last(a, "success") > times[0]);
    assert_eq!(listed(a, &root), first);
}

#[test]
fn pruning_removes_only_the_regions_own_scheduled_backups() {
    let root = tempfile::tempdir().unwrap();
    let root = root.path();
    let mut cluster = alone(root);
    let a = cluster.at_mut("a");
    let [interrupted, damaged, of_b] = ["a.20200101", "a.20200102", "b.20200101"].map(|name| {
        let folder = root.join(format!("scheduled.tombolo.{name}T000000Z"));
        fs::create_dir(&folder).unwrap();
        fs::write(folder.join("state.redb"), "half").unwrap();
        folder
    });
    fs::write(damaged.join("manifest"), "?").unwrap();
    back_up(a, &root.join("manual"));
    a.put("notes", "k", 2);
    restart_with_interval(a, 1);
    wait_for_backups(a, 3);
    restart_with_interval(a, HOUR_S);
    assert_eq!([&interrupted, &damaged, &of_b].map(|it| it.exists()), [false, true, true]);
    fs::remove_dir_all(damaged).unwrap();
    eventually("two scheduled backups remain", || listed(a, root).len() == 3);
    assert_eq!(listed(a, root)[0], root.join("manual"));

    cluster.at_mut("a").kill_and_wipe();
    let restore = ["restore", "--from", root.to_str().unwrap(), "--latest"];
    let refused = configured(cluster.at("b"), &restore).expect(3);
    assert!(refused.errors.contains("no complete backup of b"), "{refused:?}");
    configured(cluster.at("a"), &restore).expect(0);
    cluster.at_mut("a").start_and_catch_up();
    assert_eq!(cluster.at("a").value("notes", "k"), 2);
}
