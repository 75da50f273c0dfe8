//! Tests `restore --until`, which restores the data as it was at a time.

use std::fs;
use std::path::Path;

use serde_json::{Value, json};
use tombolo_harness::postgres::Server;

use super::archiver::{archive_in, await_archived};
use super::faults::attach_bucket;
use super::faulty_bucket::S3Fault;
use super::schedule::{alone, configured};
use super::{back_up, cluster_with_backups};
use crate::members::joining_region;
use crate::spaces::{await_ready, create, listed};
use crate::support::{
    CliRun, Distance, LocalCluster, LocalRegion, RegionClient, column, copy_directory, eventually,
    home_at, item, led_by,
};

/// Writes an item of `notes`, and returns its `written_at`.
pub(super) fn write(region: &RegionClient, key: &str, value: i64) -> String {
    region.put("notes", key, value);
    region.get(&item("notes", key))["written_at"].as_str().unwrap().to_owned()
}

/// Returns the backups of `default`, and those of each other space.
fn backups(region: &LocalRegion, from: &str) -> Vec<Vec<Value>> {
    let list = configured(region, &["backups", from]).json();
    let spaces = std::iter::once(&list).chain(list["spaces"].as_array().unwrap());
    spaces.map(|space| space["backups"].as_array().unwrap().clone()).collect()
}

/// Waits until the archives of `count` spaces have passed `time`. Any later write then has a later time.
fn await_archives(region: &LocalRegion, from: &str, count: usize, time: &str) {
    let has_passed = |backup: &Value| backup["until"].as_str().is_some_and(|until| until > time);
    eventually("the archives pass the time", || {
        backups(region, from).iter().filter(|space| space.iter().any(has_passed)).count() == count
    });
}

/// Sets `k` to 2 and deletes it. Returns a time between both.
pub(crate) fn delete_by_mistake(region: &LocalRegion, from: &str) -> String {
    await_archives(region, from, 1, "");
    let time = write(region, "k", 2);
    await_archives(region, from, 1, &time);
    assert!(region.call("DELETE", &item("notes", "k"), None).status < 300);
    await_archives(region, from, 1, &write(region, "later", 3));
    time
}

pub(crate) fn restore(region: &LocalRegion, from: &str, time: &str, options: &[&str]) -> CliRun {
    configured(region, &[&["restore", "--from", from, "--until", time], options].concat())
}

fn restore_table(region: &LocalRegion, from: &str, time: &str, name: &str) -> CliRun {
    restore(region, from, time, &["--table", "notes", "--as", name])
}

#[test]
fn a_wrong_delete_is_undone_and_no_other_time_is_ever_restored() {
    let root = tempfile::tempdir().unwrap();
    let from = root.path().to_str().unwrap();
    let mut cluster = alone(root.path());
    let a = cluster.at_mut("a");
    back_up(a, &root.path().join("manual"));
    a.change_settings(&|settings| archive_in(root.path(), settings));
    a.restart();
    let time = delete_by_mistake(a, from);
    let list = backups(a, from).remove(0);
    assert_eq!(list[0]["until"], json!(null));
    let archived = list[1]["path"].as_str().unwrap();

    for (from, name) in [(from, "of_folder"), (archived, "of_backup")] {
        let restored = restore_table(a, from, &time, name).expect_notes().json();
        assert_eq!(restored["written"], 1);
        assert_eq!(restored["until"], time);
        assert_eq!(restored["without_cause"], 0);
        assert_eq!(restored["unheard"], json!([]));
        assert_eq!(a.value(name, "k"), 2);
    }

    let without_zone = restore_table(a, from, time.trim_end_matches('Z'), "refused").expect(2);
    assert!(without_zone.errors.contains("no zone"), "{without_zone:?}");
    for uncovered in ["2001-01-01T00:00:00Z", "2999-01-01T00:00:00+01:00"] {
        let refused = restore_table(a, from, uncovered, "refused").expect(3);
        assert!(refused.errors.contains(list[1]["taken_at"].as_str().unwrap()), "{refused:?}");
    }
    restore_table(a, &format!("{from}/manual"), &time, "refused").expect(3);
    assert!(restore(a, from, &time, &[]).expect(4).errors.contains("is not empty"));

    let files = fs::read_dir(archived).unwrap().map(|file| file.unwrap().path());
    let first = files.filter(|file| file.to_str().unwrap().contains("changes.00000000.")).min();
    fs::write(first.unwrap(), "damaged").unwrap();
    let corrupt = restore_table(a, from, &time, "refused").expect(1);
    assert!(corrupt.errors.contains("If you move changes.00000000."), "{corrupt:?}");
    assert_eq!(a.call("GET", "/v1/tables/refused", None).status, 404);
}

#[test]
fn a_restore_to_a_time_repeats_failed_downloads_from_a_bucket() {
    let root = tempfile::tempdir().unwrap();
    let mut cluster = alone(root.path());
    let a = cluster.at_mut("a");
    let bucket = attach_bucket(a, root.path());
    a.change_settings(&|settings| archive_in(root.path(), settings));
    a.restart();
    let time = delete_by_mistake(a, "s3://bucket");
    bucket.fail("GET /changes.00000000.", S3Fault::Cut, 1);
    let restored = restore_table(a, "s3://bucket", &time, "before").expect_notes();
    assert!(restored.errors.contains("retrying"), "{restored:?}");
    assert_eq!(restored.json()["written"], 1);
    assert_eq!(a.value("before", "k"), 2);
}

/// Three regions with the table `notes`, of which only the `archiving` ones have an archive.
pub(super) fn cluster_with_archive(root: &Path, archiving: &[&str]) -> LocalCluster {
    let cluster = LocalCluster::start_with(Distance::None, &|settings| {
        if archiving.contains(&settings.region.name.as_str()) {
            archive_in(root, settings);
        }
    });
    cluster.at("a").define("notes", "register");
    cluster.converge();
    cluster
}

fn move_to_new_cluster(region: &LocalRegion) {
    region.change_settings(&|settings| {
        settings.cluster.id = "before".parse().unwrap();
        settings.cluster.regions.retain(|member| member.name == settings.region.name);
    });
}

#[test]
fn another_region_s_backup_replaces_a_corrupt_one() {
    let root = tempfile::tempdir().unwrap();
    let from = root.path().to_str().unwrap();
    let cluster = cluster_with_archive(root.path(), &["a", "b"]);
    let [a, b, _] = cluster.all();
    for region in [a, b] {
        await_archived(region);
    }
    let time = write(a, "k", 1);
    cluster.converge();
    for region in [a, b] {
        await_archived(region);
    }
    let newest = backups(a, from).remove(0).pop().unwrap();
    let state = Path::new(newest["path"].as_str().unwrap()).join("state.redb");
    fs::write(state, "damaged").unwrap();
    let restored = restore_table(a, from, &time, "before").expect_notes();
    assert!(restored.errors.contains("warning: skipping"), "{restored:?}");
    assert_eq!(a.value("before", "k"), 1);
}

/// Regions that start together can take their first backups in the same millisecond.
#[test]
fn the_list_and_the_restore_agree_on_the_newest_of_backups_with_one_time() {
    let [root, copies] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let mut cluster = cluster_with_archive(root.path(), &["a"]);
    let a = cluster.at_mut("a");
    await_archived(a);
    let time = write(a, "k", 1);
    await_archived(a);
    let original = backups(a, root.path().to_str().unwrap()).remove(0).remove(0);
    let original = Path::new(original["path"].as_str().unwrap());
    let paths = ["1", "2", "3", "4", "5", "6"].map(|name| copies.path().join(name));
    a.stop();
    for path in &paths {
        copy_directory(original, path);
    }
    a.start();

    let from = copies.path().to_str().unwrap();
    assert_eq!(column(&json!(backups(a, from)[0]), "path"), json!(paths));
    let restored = restore_table(a, from, &time, "before").expect_notes();
    assert!(restored.errors.contains(&format!("replaying {from}/6 ")), "{restored:?}");
}

#[test]
fn the_writes_of_a_cut_off_region_count_once_they_arrive() {
    let root = tempfile::tempdir().unwrap();
    let from = root.path().to_str().unwrap();
    let cluster = cluster_with_archive(root.path(), &["a"]);
    let [a, _, c] = cluster.all();
    await_archives(a, from, 1, "");
    cluster.cut_off("c");
    a.wait_leader(&["c"]);
    let time = write(c, "late", 1);
    await_archives(a, from, 1, &time);
    write(c, "late", 2);
    let early = restore_table(a, from, &time, "early").expect_notes();
    assert!(early.errors.contains("has not heard from c"), "{early:?}");
    assert_eq!(early.json()["written"], 0);
    assert!(column(&early.json()["unheard"], "region").as_array().unwrap().contains(&json!("c")));

    cluster.control_links_of("c", "resume");
    eventually("the writes arrive", || a.value("notes", "late") == 2);
    await_archives(a, from, 1, &write(a, "later", 3));
    assert_eq!(restore_table(a, from, &time, "whole").expect_notes().json()["written"], 1);
    assert_eq!(a.value("whole", "late"), 1);
}

#[test]
fn a_restore_names_a_joining_member_that_it_has_not_heard() {
    let root = tempfile::tempdir().unwrap();
    let from = root.path().to_str().unwrap();
    let cluster = cluster_with_archive(root.path(), &["a"]);
    let a = cluster.at("a");
    await_archives(a, from, 1, "");
    let d = joining_region(&cluster, "d");
    CliRun::at(a, &["members", "add", "d", &d.replication.to_string()]).expect_notes();
    let time = write(a, "k", 1);
    await_archives(a, from, 1, &time);
    let restored = restore_table(a, from, &time, "before").expect_notes();
    assert!(restored.errors.contains("has not heard from d,"), "{restored:?}");
    assert_eq!(a.value("before", "k"), 1);
}

#[test]
fn a_cluster_returns_under_a_new_id_with_the_spaces_of_that_time() {
    let root = tempfile::tempdir().unwrap();
    let from = root.path().to_str().unwrap();
    let mut cluster = cluster_with_archive(root.path(), &["a"]);
    let a = cluster.at("a");
    let [eu] = create("eu", [a]);
    eu.define("notes", "register");
    await_archives(a, from, 2, "");
    let time = write(a, "k", 1).max(write(&eu, "k", 1));
    await_archives(a, from, 2, &time);
    create("later", [a]);
    await_archives(a, from, 3, &write(a, "k", 2).max(write(&eu, "k", 2)));
    let of_space = ["--space", "eu", "--table", "notes", "--as", "before"];
    restore(a, from, &time, &of_space).expect_notes();
    assert_eq!(eu.value("before", "k"), 1);
    for region in cluster.processes() {
        region.kill_and_wipe();
    }

    let a = cluster.at_mut("a");
    let refused = restore(a, from, &time, &["--all", "--foreign"]).expect(4);
    assert!(refused.errors.contains("new cluster.id"), "{refused:?}");
    move_to_new_cluster(a);
    restore(a, from, &time, &["--all"]).expect(4);
    let restored = restore(a, from, &time, &["--all", "--foreign"]).expect_notes().json();
    assert_eq!(column(&restored["spaces"], "until"), json!([time]));
    a.start_and_catch_up();
    assert_eq!(a.value("notes", "k"), 1);
    assert_eq!(await_ready(a, "eu").value("notes", "k"), 1);
    assert_eq!(listed(a, "later"), json!(null));
}

/// Returns the acting home of `table`, and the declared one.
fn homes(region: &RegionClient, table: &str) -> Value {
    let table = region.get(&format!("/v1/tables/{table}"));
    json!([table["strategy"]["home"], table["declared_home"]])
}

#[test]
fn a_table_of_a_space_keeps_its_declared_home() {
    let root = tempfile::tempdir().unwrap();
    let from = root.path().to_str().unwrap();
    let mut cluster = cluster_with_archive(root.path(), &["a"]);
    let [a, b, c] = cluster.all();
    let [eu, _] = create("eu", [a, b]);
    let all_regions = ["spaces", "alter", "eu", "--regions=a,b,c"];
    assert_eq!(CliRun::at(a, &all_regions).code, 0);
    await_ready(c, "eu");
    // One table stays at a founder of the space. The other is away from a region that has joined it.
    eu.define_with("stays", "register", &home_at("b", "async"));
    eu.define_with("away", "register", &home_at("c", "async"));
    CliRun::at(a, &["failover", "away", "--to", "b", "--space", "eu"]).expect(0);
    let time = await_archived(&eu);
    await_archives(a, from, 2, &time);
    restore(a, from, &time, &["--space", "eu", "--table", "away", "--as", "copy"]).expect_notes();
    assert_eq!(homes(&eu, "copy"), json!(["c", "c"]));

    for region in cluster.processes() {
        region.kill_and_wipe();
        region.change_settings(&|settings| settings.cluster.id = "before".parse().unwrap());
    }
    restore(cluster.at("a"), from, &time, &["--all", "--foreign"]).expect_notes();
    cluster.start_together(&["a", "b", "c"]);
    cluster.wait_settled();
    let a = cluster.at("a");
    let eu = await_ready(a, "eu");
    let both = || ["stays", "away"].map(|table| homes(&eu, table));
    eventually("the only member takes over", || both() == [json!(["a", "a"]), json!(["a", "a"])]);
    assert_eq!(CliRun::at(a, &all_regions).code, 0);
    assert_eq!(both(), [json!(["a", "b"]), json!(["a", "c"])]);
}

#[test]
fn a_new_cluster_from_the_time_of_an_outage_takes_writes() {
    let (mut cluster, root) = cluster_with_backups();
    cluster.at("a").define_with("orders", "register", &led_by("a", "semi_sync"));
    cluster.at("a").put("orders", "before", 1);
    cluster.converge();
    cluster.at_mut("a").kill_and_wipe();
    let c = cluster.at("c");
    eventually("the table fails over", || {
        c.call("PUT", &item("orders", "during"), Some(&json!(2))).status < 300
    });
    eventually("c has the write", || c.call("GET", &item("orders", "during"), None).status == 200);
    let backup = root.path().join("outage");
    back_up(c, &backup);
    assert_eq!(c.get("/v1/tables/orders")["deposed"], json!(["a"]));

    let a = cluster.at_mut("a");
    move_to_new_cluster(a);
    configured(a, &["restore", "--from", backup.to_str().unwrap(), "--foreign"]).expect(0);
    a.start_and_catch_up();
    eventually("the deposed region takes over", || {
        a.call("PUT", &item("orders", "after"), Some(&json!(3))).status < 300
    });
    assert_eq!(a.value("orders", "during"), 2);
}

#[test]
fn a_space_returns_to_a_region_that_has_left_it_only_with_consent() {
    let root = tempfile::tempdir().unwrap();
    let from = root.path().to_str().unwrap();
    let mut cluster = cluster_with_archive(root.path(), &["a", "b"]);
    let [a, b, _] = cluster.all();
    let [eu, _] = create("eu", [b, a]);
    let [old] = create("old", [a]);
    eu.define("notes", "register");
    for space in [a, &eu, &old] {
        await_archived(space);
    }
    let time = write(&eu, "k", 1);
    await_archives(a, from, 3, &time);
    CliRun::at(b, &["spaces", "alter", "eu", "--regions=b"]).expect_notes();
    assert_eq!(CliRun::at(b, &["spaces", "drop", "old", "--yes"]).code, 0);
    for region in cluster.processes() {
        region.kill_and_wipe();
    }

    let a = cluster.at_mut("a");
    move_to_new_cluster(a);
    let refused = restore(a, from, &time, &["--all", "--foreign"]).expect(4);
    assert!(refused.errors.contains("a has left the space eu"), "{refused:?}");
    assert!(!a.data_dir.exists());
    let restored =
        restore(a, from, &time, &["--all", "--foreign", "--old-placement"]).expect_notes();
    assert!(restored.errors.contains("old was dropped after that time"), "{restored:?}");
    a.start_and_catch_up();
    assert_eq!(await_ready(a, "eu").value("notes", "k"), 1);
}

#[test]
fn a_lone_region_in_a_database_returns_under_its_own_id() {
    let root = tempfile::tempdir().unwrap();
    let from = root.path().to_str().unwrap();
    let [old, new] = [(); 2].map(|()| Server::new().unwrap());
    let mut cluster = LocalCluster::unstarted_alone(&|settings| {
        archive_in(root.path(), settings);
        settings.storage.url = Some(old.url().parse().unwrap());
        settings.storage.single_copy = true;
    });
    let a = cluster.at_mut("a");
    a.start_and_catch_up();
    a.define("notes", "register");
    let time = delete_by_mistake(a, from);
    a.kill_and_wipe();
    a.change_settings(&|settings| settings.storage.url = Some(new.url().parse().unwrap()));
    assert_eq!(restore(a, from, &time, &[]).expect_notes().json()["taken_at"], time);
    a.start_and_catch_up();
    assert_eq!(a.value("notes", "k"), 2);
    assert_eq!(a.call("GET", &item("notes", "later"), None).status, 404);
}
