//! With a schedule, the loss of all disks undoes no change of a space. The regions share one folder of backups.

use std::fs;
use std::path::Path;
use std::time::Duration;

use serde_json::json;
use tempfile::TempDir;
use tombolo_settings::Settings;

use super::changes::holds;
use super::{await_ready, listed};
use crate::support::{CliRun, Distance, LocalCluster, LocalRegion, RegionClient, eventually};

const MARKER: &str = "stays-in-the-space";
const ALL: [&str; 3] = ["a", "b", "c"];

fn schedule(settings: &mut Settings, backups: &Path) {
    settings.backup.directory = backups.to_str().unwrap().parse().unwrap();
    settings.backup.interval = Duration::from_hours(24);
    settings.backup.keep = 1;
}

/// Starts three regions, and waits for their regular backups.
fn start() -> (LocalCluster, TempDir) {
    let backups = tempfile::tempdir().unwrap();
    let cluster =
        LocalCluster::start_with(Distance::None, &|settings| schedule(settings, backups.path()));
    for region in cluster.all() {
        eventually("it has a backup", || region.describe()["last_backup_at"].is_string());
    }
    (cluster, backups)
}

/// Runs a command line. `CONFIG` stands for the region's settings.
#[track_caller]
fn run(region: &LocalRegion, code: i32, line: &str) -> CliRun {
    let line = line.replace("CONFIG", region.settings_file.to_str().unwrap());
    let done = CliRun::at(region, &line.split(' ').collect::<Vec<_>>());
    assert_eq!(done.code, code, "{line}: {done:?}");
    done
}

/// Changes a space, and asserts that all backups have followed.
#[track_caller]
fn change(cluster: &LocalCluster, line: &str) {
    let done = run(cluster.at("a"), 0, line);
    assert!(!done.errors.contains("would undo this change"), "{done:?}");
}

fn is_backed_up(region: &RegionClient) -> bool {
    region.describe()["backup_placement"]["is_backed_up"] == true
}

/// Writes the marker in a, and waits until b has it.
fn write_marker(cluster: &LocalCluster) {
    let [a, b] = ["a", "b"].map(|name| await_ready(cluster.at(name), "eu"));
    a.wait_leader(&[]);
    a.define("people", "register");
    a.put("people", "ann", MARKER);
    eventually("b has the marker", || b.value("people", "ann") == MARKER);
}

/// Returns the names of a region's scheduled backups of `default`, oldest first.
fn scheduled(backups: &Path, region: &str) -> Vec<String> {
    let names = fs::read_dir(backups).unwrap().map(|entry| entry.unwrap().file_name());
    let mut names: Vec<_> = names.map(|name| name.into_string().unwrap()).collect();
    names.retain(|name| name.starts_with(&format!("scheduled.tombolo.{region}.")));
    names.sort();
    names
}

fn restore_latest(backups: &Path) -> String {
    format!("restore --from {} --latest --config CONFIG", backups.display())
}

/// Loses the disks of `regions`, restores `default` in them and `eu` in its `members`, and starts them.
fn lose_and_restore(
    cluster: &mut LocalCluster,
    backups: &Path,
    regions: &[&str],
    members: &[&str],
) {
    for name in regions {
        cluster.at_mut(name).kill_and_wipe();
    }
    let restore = restore_latest(backups);
    for name in regions {
        run(cluster.at(name), 0, &restore);
    }
    for name in members {
        run(cluster.at(name), 0, &format!("{restore} --space eu"));
    }
    cluster.start_together(regions);
    for name in regions {
        cluster.at(name).wait_caught_up();
    }
}

#[test]
fn a_new_space_survives_and_an_older_backup_needs_consent() {
    let (mut cluster, folder) = start();
    let backups = folder.path();
    change(&cluster, "spaces create eu --regions a,b");
    let names = scheduled(backups, "a");
    let are_extra: Vec<_> = names.iter().map(|name| name.contains(".extra-")).collect();
    assert_eq!(are_extra, [false, true]);

    let regular = backups.join(&names[0]);
    let to = cluster.folder().join("rehearsal");
    let restore = format!("restore --from {} --to {}", regular.display(), to.display());
    let refused = run(cluster.at("a"), 4, &restore);
    assert!(refused.errors.contains("space eu was absent, and is now in a,b"), "{refused:?}");
    // A backup of an earlier release has its list only in its data.
    fs::remove_file(regular.join("placement")).unwrap();
    assert_eq!(run(cluster.at("a"), 4, &restore).errors, refused.errors);
    assert!(!to.exists());
    run(cluster.at("a"), 0, &format!("{restore} --old-placement"));

    lose_and_restore(&mut cluster, backups, &ALL, &["a", "b"]);
    write_marker(&cluster);
    assert_eq!(listed(cluster.at("c"), "eu")["regions"], json!(["a", "b"]));
    assert!(!holds(&cluster.at("c").data_dir, MARKER));
}

#[test]
fn a_region_that_has_left_gets_nothing_back() {
    let (mut cluster, folder) = start();
    let backups = folder.path();
    change(&cluster, "spaces create eu --regions a,b");
    write_marker(&cluster);
    let before = scheduled(backups, "b");
    change(&cluster, "spaces alter eu --regions a,c");
    let after = scheduled(backups, "b");
    assert!(after.len() == 2 && after[0] == before[0] && after[1] != before[1], "{after:?}");

    lose_and_restore(&mut cluster, backups, &ALL, &["a", "c"]);
    let c = await_ready(cluster.at("c"), "eu");
    eventually("c has the marker", || c.value("people", "ann") == MARKER);
    assert_eq!(listed(cluster.at("b"), "eu")["regions"], json!(["a", "c"]));
    assert!(!holds(&cluster.at("b").data_dir, MARKER));
}

#[test]
fn a_backup_in_a_subfolder_is_compared_with_the_scheduled_ones() {
    let folder = tempfile::tempdir().unwrap();
    let backups = folder.path();
    let mut cluster = LocalCluster::start_alone(&|settings| schedule(settings, backups));
    let a = cluster.at("a");
    eventually("it has a backup", || a.describe()["last_backup_at"].is_string());
    let monday = backups.join("2030/monday");
    run(a, 0, &format!("backup {}", monday.display()));
    change(&cluster, "spaces create eu --regions a");

    cluster.at_mut("a").kill_and_wipe();
    let restore = format!("restore --from {} --config CONFIG", monday.display());
    let refused = run(cluster.at("a"), 4, &restore);
    assert!(refused.errors.contains("space eu was absent, and is now in a"), "{refused:?}");
}

#[test]
fn a_dropped_space_stays_dropped() {
    let (mut cluster, folder) = start();
    change(&cluster, "spaces create eu --regions a,b");
    write_marker(&cluster);
    change(&cluster, "spaces drop eu --yes");

    lose_and_restore(&mut cluster, folder.path(), &ALL, &[]);
    for region in cluster.all() {
        eventually("the space is gone", || listed(region, "eu").is_null());
        assert!(!holds(&region.data_dir, MARKER));
    }
}

#[test]
fn a_lost_member_stays_out_and_its_own_backup_is_refused() {
    let (mut cluster, folder) = start();
    let backups = folder.path();
    change(&cluster, "spaces create eu --regions a,b,c");
    write_marker(&cluster);
    cluster.at_mut("c").kill_and_wipe();
    let remove = ["members", "remove", "c", "--lost"];
    eventually("c is removed", || CliRun::at(cluster.at("a"), &remove).code == 0);
    for region in ["a", "b"].map(|name| cluster.at(name)) {
        let eu = region.in_space("eu");
        eventually("the backups have the removal", || {
            listed(region, "eu")["regions"] == json!(["a", "b"])
                && eu.describe()["members"] == json!(["a", "b"])
                && is_backed_up(region)
                && is_backed_up(&eu)
        });
    }

    lose_and_restore(&mut cluster, backups, &["a", "b"], &["a", "b"]);
    let a = await_ready(cluster.at("a"), "eu");
    eventually("a has the marker", || a.value("people", "ann") == MARKER);
    assert_eq!(a.describe()["members"], json!(["a", "b"]));
    let refused = run(cluster.at("c"), 4, &restore_latest(backups));
    assert!(refused.errors.contains("was in a,b,c, and is now in a,b"), "{refused:?}");
    assert!(!cluster.at("c").data_dir.exists());
}

#[test]
fn a_region_that_was_down_is_named_and_backs_up_when_it_returns() {
    let (mut cluster, folder) = start();
    cluster.at_mut("c").kill();
    cluster.at("a").wait_leader(&["c"]);
    let created = run(cluster.at("a"), 0, "spaces create eu --regions a");
    assert!(created.errors.contains("cannot ask c for a new backup of default"), "{created:?}");
    cluster.at_mut("c").start();
    let c = cluster.at("c");
    eventually("c has a backup with the space", || {
        listed(c, "eu")["state"] == "active" && is_backed_up(c)
    });
    assert_eq!(scheduled(folder.path(), "c").len(), 2);
}

#[test]
fn a_failed_backup_causes_warnings_and_latest_takes_only_the_named_space() {
    let folder = tempfile::tempdir().unwrap();
    let backups = folder.path().join("missing");
    let cluster = LocalCluster::start_alone(&|settings| schedule(settings, &backups));
    let a = cluster.at("a");
    let is_reported = || CliRun::at(a, &["doctor"]).out.contains("present list of spaces");
    let created = run(a, 0, "spaces create eu --regions a");
    assert!(created.errors.contains("the backup of default has failed in a"), "{created:?}");
    assert!(is_reported());
    fs::create_dir(&backups).unwrap();
    change(&cluster, "spaces create us --regions a");
    eventually("the doctor is content", || !is_reported());

    let from = backups.join("spaces/us");
    let restore = format!("restore --from {} --latest --table t --as t --space eu", from.display());
    let refused = run(a, 3, &restore);
    assert!(refused.errors.contains("no complete backup of space eu"), "{refused:?}");

    let check = folder.path().join("check");
    let restore = format!("restore --from {} --latest --to {}", from.display(), check.display());
    let refused = run(a, 3, &restore);
    assert!(refused.errors.contains("no complete backup of space default"), "{refused:?}");
    assert!(refused.errors.contains("name it in --from"), "{refused:?}");
}
