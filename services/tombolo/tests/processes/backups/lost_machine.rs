//! Follows docs/operating/restore.md, with `SeaweedFS` as the bucket.

use std::fs;
use std::path::Path;

use serde_json::{Value, json};
use tombolo_harness::postgres::Server;
use tombolo_settings::Backup;

use super::archiver::{archive, await_archived, use_archive};
use super::s3::{Seaweed, URL};
use super::schedule::{alone, configured, listed};
use crate::spaces::{await_ready, create};
use crate::support::{CliRun, LocalRegion, RegionClient, column, eventually};

/// Archives `default` and a later space `eu` to a new server, whose files are in `folder`.
fn archive_to_bucket(region: &mut LocalRegion, folder: &Path) -> Seaweed {
    let server = Seaweed::start(folder);
    server.attach(region, &folder.join("credentials"));
    region.change_settings(&|settings| {
        use_archive(settings);
        let Backup { s3_endpoint, s3_credentials_file, .. } = settings.backup.clone();
        let own = &mut settings.space_mut("eu".parse().unwrap()).backup;
        let s3_url = Some("s3://bucket/eu".parse().unwrap());
        *own = Backup { s3_url, s3_endpoint, s3_credentials_file, ..own.clone() };
    });
    region.restart();
    await_archived(region);
    server
}

/// Creates the space `eu`, and waits for the extra backups that follow.
fn create_space(region: &LocalRegion) -> RegionClient {
    let [eu] = create("eu", [region]);
    for space in [region, &eu] {
        eventually("the list is backed up", || {
            space.describe()["backup_placement"]["is_backed_up"] == true
        });
        await_archived(space);
    }
    eu
}

fn lose_machine(region: &mut LocalRegion, backups: &Path) {
    region.kill_and_wipe();
    fs::remove_dir_all(backups).unwrap();
    fs::create_dir(backups).unwrap();
}

fn restore(region: &LocalRegion, from: &str) -> CliRun {
    configured(region, &["restore", "--from", from, "--latest", "--all"])
}

fn unrelated(region: &LocalRegion) -> Vec<String> {
    let named = region.describe()["unrelated_backups"].clone();
    serde_json::from_value::<Option<_>>(named).unwrap().unwrap_or_default()
}

#[test]
fn every_uploaded_write_of_every_space_returns_also_into_a_database() {
    let [root, folder] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let mut cluster = alone(root.path());
    let a = cluster.at_mut("a");
    let _server = archive_to_bucket(a, folder.path());
    let eu = create_space(a);
    eu.define("people", "register");
    eu.put("people", "ann", 1);
    a.put("notes", "k", 2);
    await_archived(&eu);
    await_archived(a);
    lose_machine(a, root.path());

    let database = Server::new().unwrap();
    a.change_settings(&|settings| {
        settings.storage.url = Some(database.url().parse().unwrap());
        settings.storage.single_copy = true;
        settings.space_mut("eu".parse().unwrap()).storage = settings.storage.clone();
    });
    let first = restore(a, URL).expect_notes().json();
    assert_eq!(column(&first["spaces"], "items"), json!([1]));
    let repeated = restore(a, URL).expect_notes();
    assert_eq!(repeated.errors.matches("is already restored").count(), 2, "{repeated:?}");
    assert_eq!(repeated.json(), first);
    a.start_and_catch_up();
    assert_eq!(a.value("notes", "k"), 2);
    assert_eq!(await_ready(a, "eu").value("people", "ann"), 1);
}

#[test]
fn eight_empty_starts_remove_no_backup_and_hide_none() {
    let [root, folder] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let mut cluster = alone(root.path());
    let a = cluster.at_mut("a");
    let server = archive_to_bucket(a, folder.path());
    // An empty start lacks this space, but its list must not count as a newer one.
    create_space(a);
    a.put("notes", "k", 2);
    await_archived(a);
    let real = listed(a, URL);
    let newest = real.last().unwrap().to_str().unwrap();
    for start in 1..=8 {
        // This also ensures that the next backup falls into another second.
        await_archived(a);
        lose_machine(a, root.path());
        a.start();
        await_archived(a);
        eventually("the others are named", || unrelated(a).len() == real.len() + start - 1);
    }
    assert_eq!(listed(a, URL)[..real.len()], real);
    assert!(a.log().contains("these backups belong to another history"));
    let doctor = CliRun::at(a, &["doctor"]);
    assert!(doctor.out.contains(real[0].to_str().unwrap()), "{doctor:?}");

    lose_machine(a, root.path());
    let refused = restore(a, URL).expect(2);
    assert!(refused.errors.contains(&format!("\n  {newest}: up to ")), "{refused:?}");
    assert!(!a.data_dir.exists());
    restore(a, newest).expect_notes();
    a.start_and_catch_up();
    assert_eq!(a.value("notes", "k"), 2);
    await_ready(a, "eu");

    eventually("the empty ones are named", || unrelated(a).len() == 8);
    for url in unrelated(a) {
        let path = format!("{}?recursive=true", url.strip_prefix("s3://bucket/").unwrap());
        assert!(server.file("DELETE", &path, b"").status < 300);
    }
    a.restart();
    await_archived(a);
    assert_eq!(unrelated(a), [""; 0]);
    lose_machine(a, root.path());
    assert_eq!(restore(a, URL).code, 0);
}

#[test]
fn a_backup_that_is_deleted_below_its_archive_raises_the_alert_and_is_replaced() {
    let [root, folder] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let mut cluster = alone(root.path());
    let a = cluster.at_mut("a");
    let server = archive_to_bucket(a, folder.path());
    let before = archive(a);
    let backup = listed(a, URL).remove(0);
    let state = backup.strip_prefix("s3://bucket").unwrap().join("state.redb");
    assert!(server.file("DELETE", state.to_str().unwrap(), b"").status < 300);

    // The check comes after 30 pieces.
    for _ in 0..30 {
        let until = archive(a)["until"].clone();
        eventually("the archive goes on or ends", || archive(a)["until"] != until);
        if archive(a)["from"] != before["from"] {
            break;
        }
    }
    eventually("the gap is found", || archive(a)["gap_at"] != Value::Null);
    assert!(a.metric("tombolo_backup_archive_last_gap_time_seconds") > 0.0);
    assert_ne!(archive(a)["from"], before["from"]);
    // The write follows the new backup, so only the new archive has it.
    await_archived(a);
    a.put("notes", "k", 2);
    await_archived(a);
    lose_machine(a, root.path());
    let restored = restore(a, URL).expect_notes();
    assert!(restored.errors.contains("replaying the archive"), "{restored:?}");
    a.start_and_catch_up();
    assert_eq!(a.value("notes", "k"), 2);
}
