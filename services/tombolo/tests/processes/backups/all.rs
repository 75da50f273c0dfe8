//! Tests `--all`, which backs up and restores every space of a region.

use std::fs;
use std::path::Path;
use std::time::Duration;

use serde_json::json;
use tombolo_harness::postgres::Server;

use super::cluster_with_backups;
use super::faults::set_key;
use super::faulty_bucket::FaultyBucket;
use super::schedule::{HOUR_S, alone, configured};
use crate::spaces::{await_ready, await_space, create, directory, listed, put_space};
use crate::support::{CliRun, LocalRegion, RegionClient, column, eventually, item};

/// Gives a space one item, whose value is `name`.
fn fill(space: &RegionClient, name: &str) {
    space.define("people", "register");
    space.put("people", "ann", name);
}

#[track_caller]
fn check(region: &LocalRegion, name: &str) {
    assert_eq!(await_ready(region, name).value("people", "ann"), name);
}

fn back_up_all(region: &LocalRegion, path: &Path) -> CliRun {
    CliRun::at(region, &["backup", path.to_str().unwrap(), "--all", "-o", "json"])
}

fn restore(region: &LocalRegion, from: impl AsRef<Path>, options: &[&str]) -> CliRun {
    configured(region, &[&["restore", "--from", from.as_ref().to_str().unwrap()], options].concat())
}

#[test]
fn all_spaces_are_checked_first_and_an_unfinished_restore_can_be_repeated() {
    let [root, own] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let mut cluster = alone(root.path());
    let a = cluster.at_mut("a");
    a.change_settings(&|settings| {
        let backup = &mut settings.space_mut("us".parse().unwrap()).backup;
        backup.directory = own.path().to_str().unwrap().parse().unwrap();
    });
    a.restart();
    for name in ["eu", "us"] {
        fill(&create(name, [a])[0], name);
    }
    let copy_of_us = directory(a, "us");
    let monday = root.path().join("monday");
    let of_eu = root.path().join("spaces/eu/monday");
    let of_us = own.path().join("monday");
    let taken = back_up_all(a, &monday).expect(0).json();
    assert_eq!(column(&taken["spaces"], "path"), json!([of_eu, of_us]));
    let list = configured(a, &["backups", root.path().to_str().unwrap()]).expect(0).json();
    assert_eq!(column(&list["backups"], "path"), json!([monday]));
    assert_eq!(column(&list["spaces"], "space"), json!(["eu", "us"]));
    assert_eq!(column(&list["spaces"][1]["backups"], "path"), json!([of_us]));
    assert!(restore(a, &monday, &["--all"]).expect(4).errors.contains("is not empty"));

    a.kill_and_wipe();
    let state = fs::read(of_us.join("state.redb")).unwrap();
    fs::write(of_us.join("state.redb"), vec![0; state.len()]).unwrap();
    assert!(restore(a, &monday, &["--all"]).expect(1).errors.contains("corrupt"));
    assert!(!a.data_dir.exists());
    fs::write(of_us.join("state.redb"), state).unwrap();

    let hidden = root.path().join("hidden");
    fs::rename(root.path().join("spaces"), &hidden).unwrap();
    let partial = restore(a, root.path(), &["--latest", "--all"]).expect(4);
    assert!(partial.errors.contains("no backup of the space eu"), "{partial:?}");
    assert_eq!(column(&partial.json()["spaces"], "backup"), json!([null, of_us]));
    fs::rename(hidden, root.path().join("spaces")).unwrap();
    // Simulate a crash during the restore of one space.
    fs::write(copy_of_us.join("restoring"), "").unwrap();
    let whole = restore(a, &monday, &["--all"]).expect_notes().json();
    assert_eq!(whole["incarnation"], partial.json()["incarnation"]);
    assert_eq!(column(&whole["spaces"], "regions"), json!([["a"], ["a"]]));
    a.start_and_catch_up();
    assert_eq!(a.value("notes", "k"), 1);
    check(a, "eu");
    check(a, "us");
}

#[test]
fn a_directory_in_use_is_refused_before_the_backup_is_verified() {
    let root = tempfile::tempdir().unwrap();
    let cluster = alone(root.path());
    let a = cluster.at("a");
    let monday = root.path().join("monday");
    back_up_all(a, &monday).expect(0);
    fs::write(monday.join("state.redb"), "damaged").unwrap();
    assert!(restore(a, &monday, &[]).expect(4).errors.contains("is not empty"));
}

#[test]
fn in_another_cluster_each_space_begins_alone_or_is_named() {
    let (mut cluster, root) = cluster_with_backups();
    let [eu, _] = create("eu", [cluster.at("a"), cluster.at("b")]);
    fill(&eu, "eu");
    create("far", [cluster.at("c")]);
    await_space(cluster.at("a"), "far", "/state", "active");
    let monday = root.path().join("2030/monday");
    let taken = back_up_all(cluster.at("a"), &monday).expect_notes().json();
    assert_eq!(
        column(&taken["spaces"], "path"),
        json!([root.path().join("spaces/eu/2030/monday")])
    );
    assert_eq!(taken["omitted_spaces"], json!(["far"]));
    for region in cluster.processes() {
        region.kill_and_wipe();
    }

    let c = cluster.at_mut("c");
    c.change_settings(&|settings| {
        settings.cluster.id = "rehearsal".parse().unwrap();
        settings.cluster.regions.retain(|member| member.name == settings.region.name);
    });
    restore(c, &monday, &["--all"]).expect(4);
    let only_default = restore(c, &monday, &["--foreign"]).expect_notes();
    assert!(only_default.errors.contains("and not eu, far"), "{only_default:?}");
    // The restored list lacks the spaces, so their copies would never run.
    restore(c, &monday, &["--foreign", "--all"]).expect(4);
    fs::remove_dir_all(&c.data_dir).unwrap();
    let restored = restore(c, &monday, &["--foreign", "--all"]).expect_notes();
    assert!(restored.errors.contains("lacks the space far"), "{restored:?}");
    c.start_and_catch_up();
    check(c, "eu");
    assert_eq!(listed(c, "eu")["regions"], json!(["c"]));
    assert_eq!(listed(c, "far"), json!(null));
    c.in_space("eu").put("people", "bo", 1);
}

#[test]
fn each_space_comes_from_its_own_bucket_into_a_database() {
    let root = tempfile::tempdir().unwrap();
    let mut cluster = alone(root.path());
    let a = cluster.at_mut("a");
    fill(&create("eu", [a])[0], "eu");
    back_up_all(a, &root.path().join("monday")).expect(0);
    a.kill_and_wipe();
    let [of_default, of_eu] = ["monday", "spaces/eu/monday"].map(|backup| {
        let bucket = FaultyBucket::start();
        for file in fs::read_dir(root.path().join(backup)).unwrap().map(Result::unwrap) {
            let key = format!("monday/{}", file.file_name().display());
            bucket.state().objects.insert(key, fs::read(file.path()).unwrap());
        }
        fs::remove_dir_all(root.path().join(backup)).unwrap();
        bucket
    });
    set_key(root.path(), "key");
    let server = Server::new().unwrap();
    a.change_settings(&|settings| {
        settings.storage.url = Some(server.url().parse().unwrap());
        settings.storage.single_copy = true;
        settings.backup.interval = Duration::from_secs(HOUR_S);
        settings.backup.s3_url = Some("s3://bucket".parse().unwrap());
        settings.backup.s3_endpoint = Some(of_default.endpoint.parse().unwrap());
        settings.backup.s3_credentials_file = Some(root.path().join("credentials"));
        let own = &mut settings.space_mut("eu".parse().unwrap()).backup;
        own.s3_url = Some("s3://bucket".parse().unwrap());
        own.s3_endpoint = Some(of_eu.endpoint.parse().unwrap());
    });

    let first = restore(a, "s3://bucket/monday", &["--all"]).expect(0).json();
    assert_eq!(column(&first["spaces"], "items"), json!([1]));
    let repeated = restore(a, "s3://bucket", &["--latest", "--all"]).expect_notes().json();
    assert_eq!(repeated, first);
    a.start_and_catch_up();
    assert_eq!(a.value("notes", "k"), 1);
    check(a, "eu");
}

#[test]
fn a_named_backup_comes_with_its_namesakes_also_with_latest() {
    let root = tempfile::tempdir().unwrap();
    let mut cluster = alone(root.path());
    let a = cluster.at_mut("a");
    let [eu] = create("eu", [a]);
    fill(&eu, "eu");
    let monday = root.path().join("2030/monday");
    back_up_all(a, &monday).expect(0);
    eu.put("people", "ann", "later");
    back_up_all(a, &root.path().join("2030/tuesday")).expect(0);
    a.kill_and_wipe();
    assert_eq!(restore(a, &monday, &["--latest", "--all"]).code, 0);
    a.start_and_catch_up();
    check(a, "eu");
}

#[test]
fn a_backup_from_before_the_last_join_is_not_restored() {
    let (mut cluster, root) = cluster_with_backups();
    let [eu, _] = create("eu", [cluster.at("a"), cluster.at("b")]);
    fill(&eu, "eu");
    back_up_all(cluster.at("b"), &root.path().join("old")).expect(0);
    // The region erases its own backups when it leaves.
    let away = tempfile::tempdir().unwrap();
    let kept = away.path().join("old");
    fs::rename(root.path().join("spaces/eu/old"), &kept).unwrap();
    for regions in [json!(["a"]), json!(["a", "b"])] {
        put_space(cluster.at("a"), "eu", &json!({"regions": regions}));
        eventually("the change is complete", || {
            [cluster.at("a"), cluster.at("b")].into_iter().all(|region| {
                let space = listed(region, "eu");
                space["state"] == "active" && space["regions"] == regions
            })
        });
    }
    let new = root.path().join("new");
    let taken = CliRun::at(cluster.at("b"), &["backup", new.to_str().unwrap()]).expect_notes();
    assert!(taken.errors.contains("only the space default"), "{taken:?}");
    fs::create_dir_all(root.path().join("spaces/eu")).unwrap();
    fs::rename(kept, root.path().join("spaces/eu/old")).unwrap();

    let b = cluster.at_mut("b");
    b.kill_and_wipe();
    let restored = restore(b, root.path(), &["--latest", "--all"]).expect_notes();
    assert!(restored.errors.contains("before b last joined"), "{restored:?}");
    restore(b, root.path(), &["--latest", "--space", "eu"]).expect(4);
    b.start_and_catch_up();
    let copy = await_ready(b, "eu");
    eventually("b has the data of a", || {
        copy.call("GET", &item("people", "ann"), None).status == 200
    });
    copy.put("people", "bo", 1);
}
