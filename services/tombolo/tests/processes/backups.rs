//! Tests online backups and restores.

mod all;
pub(crate) mod archiver;
mod buckets;
mod faults;
mod faulty_bucket;
mod latest;
pub(crate) mod long_archive;
mod lost_machine;
mod s3;
mod schedule;
mod table;
pub(crate) mod until;

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use serde_json::{Value, json};
use tempfile::TempDir;

use crate::support::{
    CliRun, DataSummary, Distance, FeedConsumer, LocalCluster, LocalRegion, WriteLoad, WriteTally,
    column, eventually, tombolo,
};

/// A cluster whose regions may write backups below a directory.
pub(crate) fn cluster_with_backups() -> (LocalCluster, TempDir) {
    let root = tempfile::tempdir().unwrap();
    let path = root.path().to_str().unwrap().to_owned();
    let cluster = LocalCluster::start_with(Distance::None, &|settings| {
        settings.backup.directory = path.parse().unwrap();
    });
    (cluster, root)
}

/// Backs up `region` and returns the command's report.
pub(crate) fn back_up(region: &LocalRegion, path: &Path) -> Value {
    let run = CliRun::at(region, &["backup", path.to_str().unwrap(), "-o", "json"]);
    run.expect(0).json()
}

/// Restores the lost directory of `region`, which must be stopped.
pub(crate) fn restore(region: &LocalRegion, backup: &Path) -> CliRun {
    let [backup, settings] = [backup, &region.settings_file].map(|path| path.to_str().unwrap());
    CliRun::standalone(&["restore", "--from", backup, "--config", settings, "-o", "json"])
}

#[test]
fn a_restored_region_receives_the_writes_since_its_backup() {
    let (mut cluster, root) = cluster_with_backups();
    WriteLoad::prepare(&cluster);
    let mut tally = WriteTally::default();
    write(&cluster, 1);
    let before = cluster.at("b").incarnation();
    // Writes continue during the backup.
    let load = WriteLoad::begin(&cluster, 2);
    let path = root.path().join("b/first");
    let backup = back_up(cluster.at("b"), &path);
    load.end(&mut tally);
    let summary = cluster.converge();
    let vector: BTreeMap<String, u64> = serde_json::from_value(backup["vector"].clone()).unwrap();
    assert!(vector.iter().all(|(replica, seq)| summary.vector[replica] >= *seq), "{backup}");

    cluster.at_mut("b").kill_and_wipe();
    let restored = restore(cluster.at("b"), &path).expect(0).json();
    assert_eq!(restored["region"], "b");
    for member in ["vector", "digest", "items", "taken_at"] {
        assert_eq!(restored[member], backup[member], "{member}");
    }
    cluster.at_mut("b").start_and_catch_up();
    assert_ne!(cluster.at("b").incarnation(), before);
    assert_eq!(cluster.at("b").incarnation(), restored["incarnation"]);
    cluster.at("b").increment("hits", "after", 1);
    assert_eq!(cluster.converge().replicas("b").len(), 2);
    tally.check(&cluster);
    check(&cluster, 1);
}

#[test]
fn a_restore_ends_the_positions_of_the_feed_before_and_after_its_backup() {
    let root = tempfile::tempdir().unwrap();
    let mut cluster = LocalCluster::unstarted_alone(&|settings| {
        settings.backup.directory = root.path().to_str().unwrap().parse().unwrap();
    });
    let a = cluster.at_mut("a");
    let path = root.path().join("a");
    a.start();
    a.define("notes", "register");
    let before = FeedConsumer::from_now(a);
    a.put("notes", "saved", 1);
    back_up(a, &path);
    let mut at_backup = FeedConsumer::from_now(a);
    a.put("notes", "lost", 1);
    let after = FeedConsumer::from_now(a);
    cluster.at_mut("a").kill_and_wipe();
    let a = cluster.at_mut("a");
    restore(a, &path).expect(0);
    a.start_and_catch_up();
    a.put("notes", "new", 1);

    for consumer in [before, after] {
        let refused = a.call("GET", &format!("/v1/changes?since={}", consumer.position), None);
        assert_eq!(refused.expect(410)["code"], "position_expired");
    }
    assert_eq!(at_backup.catch_up(a, ""), ["notes/new"]);
}

/// Writes one round in every region. Each counter equals the number of rounds.
fn write(cluster: &LocalCluster, round: i64) {
    for region in cluster.all() {
        for nth in 0..5 {
            region.put("marks", &format!("{}-{round}-{nth}", region.name), round);
        }
        region.put("marks", &region.name, round);
        region.increment("hits", &region.name, 1);
    }
}

fn check(cluster: &LocalCluster, rounds: i64) {
    for region in cluster.all() {
        for name in ["a", "b", "c"] {
            assert_eq!(region.value("hits", name), rounds);
            assert_eq!(region.value("marks", name), rounds);
            for round in 1..=rounds {
                assert_eq!(region.value("marks", &format!("{name}-{round}-4")), round);
            }
        }
    }
}

/// A write survives if any backup holds it.
#[test]
fn a_cluster_is_restored_from_backups_of_different_ages() {
    let (mut cluster, root) = cluster_with_backups();
    WriteLoad::prepare(&cluster);
    let path = |name: &str| -> PathBuf { root.path().join(name) };
    let mut summary = cluster.converge();
    for (round, name) in (1..).zip(["a", "b", "c"]) {
        write(&cluster, round);
        summary = cluster.converge();
        let backup = back_up(cluster.at(name), &path(name));
        assert_eq!(backup["digest"], json!(summary.digest));
    }
    for name in ["a", "b", "c"] {
        cluster.at_mut(name).kill_and_wipe();
        restore(cluster.at(name), &path(name)).expect(0);
    }
    cluster.start_together(&["a", "b", "c"]);
    // No journal has the changes, so regions use state transfer. Wait for it before reading.
    for region in cluster.all() {
        region.wait_caught_up();
    }
    eventually("each region has recorded its restore", || {
        let members = cluster.at("a").call_admin("GET", "/v1/members").expect(200);
        column(&members["losses"], "cause") == json!(["restored", "restored", "restored"])
    });
    let restored = cluster.converge();
    assert_eq!((&restored.digest, restored.items), (&summary.digest, summary.items));
    assert!(summary.vector.iter().all(|(replica, seq)| restored.vector[replica] == *seq));
    check(&cluster, 3);
    // All regions still accept writes.
    write(&cluster, 4);
    cluster.converge();
    check(&cluster, 4);
}

#[test]
fn a_refused_restore_has_an_exit_code_and_leaves_no_files() {
    let (mut cluster, root) = cluster_with_backups();
    cluster.at("a").define("notes", "register");
    cluster.at("b").put("notes", "k", 1);
    let path = root.path().join("b");
    let shown = CliRun::at(cluster.at("b"), &["backup", path.to_str().unwrap()])
        .expect_note("b has written a backup on its own machine");
    assert_eq!(shown.lines().len(), 2);
    assert!(shown.out.contains("ITEMS") && shown.out.contains(path.to_str().unwrap()), "{shown:?}");
    let outside = cluster.folder().join("elsewhere");
    for refused in [path.to_str().unwrap(), outside.to_str().unwrap(), "relative"] {
        CliRun::at(cluster.at("b"), &["backup", refused]).expect(4);
    }
    assert!(!outside.exists());

    // A directory with data is refused, whether or not its region runs.
    assert!(restore(cluster.at("b"), &path).expect(4).errors.contains("is not empty"));
    cluster.at_mut("b").stop();
    restore(cluster.at("b"), &path).expect(4);
    cluster.at_mut("b").start();
    assert_eq!(cluster.converge().replicas("b").len(), 1);

    cluster.at_mut("b").kill_and_wipe();
    restore(cluster.at("b"), &outside).expect(3);
    let to = cluster.folder().join("of_c");
    let of_c = [("--from", path.as_path()), ("--config", &cluster.at("c").settings_file)];
    let of_c = of_c.map(|(name, path)| [name, path.to_str().unwrap()]).concat();
    let of_c = [&["restore"], &of_c[..], &["--to", to.to_str().unwrap()]].concat();
    let foreign = CliRun::standalone(&of_c).expect(4);
    assert!(foreign.errors.contains("belongs to b of cluster tombolo, not to c"), "{foreign:?}");
    CliRun::standalone(&[&of_c[..], &["--foreign"]].concat()).expect(0);
    let from = path.to_str().unwrap();
    let file = path.join("state.redb/to");
    let below_a_file = ["restore", "--from", from, "--to", file.to_str().unwrap()];
    let refused = CliRun::standalone(&below_a_file).expect(1);
    assert!(refused.errors.contains("state.redb/to: Not a directory"), "{refused:?}");

    let file = path.join("state.redb");
    let mut bytes = fs::read(&file).unwrap();
    bytes[4_096] ^= 1;
    fs::write(&file, &bytes).unwrap();
    assert!(restore(cluster.at("b"), &path).expect(1).errors.contains("corrupt"));
    assert!(!cluster.at("b").data_dir.exists());
    bytes[4_096] ^= 1;
    fs::write(&file, &bytes).unwrap();

    // Simulate a crash during the restore.
    restore(cluster.at("b"), &path).expect(0);
    let mark = cluster.at("b").data_dir.join("restoring");
    fs::write(&mark, "").unwrap();
    let output =
        tombolo().arg("serve").arg("--config").arg(&cluster.at("b").settings_file).output();
    let output = output.unwrap();
    assert_eq!(output.status.code(), Some(1));
    assert!(String::from_utf8_lossy(&output.stderr).contains("unfinished restore"), "{output:?}");
    fs::remove_file(mark).unwrap();
    cluster.at_mut("b").start();
    assert_eq!(cluster.converge().items, 1);
    eventually("b has recorded its restore", || {
        DataSummary::of(cluster.at("b")).replicas("b").len() == 2
    });
}
