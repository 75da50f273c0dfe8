//! Tests the archive that a running region keeps beside its scheduled backups.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde_json::Value;
use tombolo_settings::Settings;
use tombolo_simulation::Random;
use tombolo_storage::backup::archive::PieceName;

use super::faults::{URL, attach_bucket};
use super::faulty_bucket::S3Fault::Answer;
use super::faulty_bucket::{ALWAYS, FaultyBucket};
use super::schedule::{
    HOUR_S, alone, configured, last, listed, restart_with_interval, wait_for_backups,
};
use crate::state_transfer::{cluster_of_short_logs, has_caught_up, reconnect, write_many};
use crate::support::{CliRun, LocalRegion, RegionClient, WriteLoad, WriteTally, eventually};

pub(super) fn use_archive(settings: &mut Settings) {
    settings.backup.interval = Duration::from_secs(HOUR_S);
    settings.backup.archive_interval = Duration::from_secs(1);
}

pub(crate) fn archive_in(root: &Path, settings: &mut Settings) {
    settings.backup.directory = root.to_str().unwrap().parse().unwrap();
    use_archive(settings);
}

fn restart_with_archive(region: &mut LocalRegion) {
    region.change_settings(&use_archive);
    region.crash_and_start();
    await_archived(region);
}

pub(crate) fn archive(region: &RegionClient) -> Value {
    region.describe()["backup_archive"].clone()
}

/// Waits until the archive has all acknowledged writes. Returns a time that restores them.
pub(crate) fn await_archived(region: &RegionClient) -> String {
    let until = || archive(region)["until"].as_str().unwrap_or_default().to_owned();
    let mut time = region.describe()["clock"].as_str().unwrap().to_owned();
    // The first piece may have picked its view just before that time.
    for _ in 0..2 {
        eventually("the archive goes on", || until() > time);
        time = until();
    }
    time
}

/// Restores `table` as `copy`.
pub(crate) fn restore_copy(region: &LocalRegion, from: &str, table: &str, until: &str) {
    let arguments = ["restore", "--from", from, "--until", until, "--table", table, "--as", "copy"];
    let restored = configured(region, &arguments);
    assert_eq!(restored.code, 0, "{restored:?}");
}

fn with_frames(names: impl Iterator<Item = String>) -> Vec<PieceName> {
    let mut pieces: Vec<_> = names.filter_map(|name| PieceName::parse(&name)).collect();
    pieces.retain(|name| !name.is_empty());
    pieces.sort_unstable();
    pieces
}

pub(super) fn local_pieces(folder: &Path) -> Vec<PieceName> {
    let files = fs::read_dir(folder).unwrap();
    with_frames(files.map(|file| file.unwrap().file_name().into_string().unwrap()))
}

fn uploaded_pieces(bucket: &FaultyBucket) -> Vec<PieceName> {
    let state = bucket.state();
    with_frames(state.objects.keys().map(|key| key.split_once('/').unwrap().1.to_owned()))
}

pub(super) fn newest(region: &LocalRegion, root: &Path) -> PathBuf {
    listed(region, root).pop().unwrap()
}

#[test]
fn an_archive_has_every_acknowledged_write_after_many_kills() {
    let root = tempfile::tempdir().unwrap();
    let root = root.path();
    let mut cluster = alone(root);
    WriteLoad::prepare(&cluster);
    let a = cluster.at_mut("a");
    restart_with_archive(a);
    let folder = newest(a, root);
    let load = WriteLoad::begin_in(&[&*a], 1);
    for _ in 0..4 {
        let before = local_pieces(&folder).len();
        eventually("a piece is added", || local_pieces(&folder).len() > before);
        a.crash_and_start();
        // A start adds a piece at once.
        a.crash_and_start();
    }
    let mut tally = WriteTally::default();
    load.end(&mut tally);
    let until = await_archived(a);
    assert_eq!(listed(a, root), [folder]);
    assert_eq!(archive(a)["gap_at"], Value::Null);
    assert!(a.metric("tombolo_backup_archive_bytes") > 0.0);

    a.kill_and_wipe();
    let restored = configured(a, &["restore", "--from", root.to_str().unwrap(), "--until", &until]);
    assert_eq!(restored.code, 0, "{restored:?}");
    a.start_and_catch_up();
    assert!(tally.registers() > 0);
    tally.check_in(&[&*a]);
}

#[test]
fn a_gap_takes_a_backup_and_raises_the_alert_but_turning_the_archive_on_raises_none() {
    let root = tempfile::tempdir().unwrap();
    let root = root.path();
    let mut cluster = alone(root);
    let a = cluster.at_mut("a");
    restart_with_interval(a, HOUR_S);
    eventually("a backup succeeds", || last(a, "success").is_some());
    assert_eq!(archive(a), Value::Null);
    restart_with_archive(a);
    assert_eq!(listed(a, root).len(), 2);
    assert_eq!(last(a, "failure"), None);
    let before = archive(a);
    assert_eq!(before["gap_at"], Value::Null);
    assert!(a.call_admin("GET", "/console/storage").text().contains("any time from <time"));

    // A stop archives the last write. A restored region then has another history.
    let folder = newest(a, root);
    let pieces = local_pieces(&folder).len();
    a.put("notes", "k", 2);
    a.stop();
    assert!(local_pieces(&folder).len() > pieces);
    a.start();
    a.kill_and_wipe();
    let restored = configured(a, &["restore", "--from", folder.to_str().unwrap()]).expect_notes();
    assert!(restored.errors.contains("this leaves out the archive"), "{restored:?}");
    a.start_and_catch_up();
    await_archived(a);
    eventually("the new backup succeeds", || last(a, "success") >= last(a, "failure"));
    assert!(last(a, "failure").is_some());
    assert_eq!(listed(a, root).len(), 3);
    assert!(archive(a)["from"].as_str() > before["until"].as_str());
    assert!(a.metric("tombolo_backup_archive_last_gap_time_seconds") > 0.0);
    let doctor = CliRun::at(a, &["doctor"]);
    assert!(doctor.out.contains("has a gap"), "{doctor:?}");
}

#[test]
fn a_state_transfer_ends_the_range_and_a_new_backup_has_its_items() {
    let root = tempfile::tempdir().unwrap();
    let from = root.path().to_str().unwrap();
    let cluster = cluster_of_short_logs(&|settings| {
        if settings.region.name.as_str() == "c" {
            archive_in(root.path(), settings);
        }
    });
    let [a, _, c] = cluster.all();
    a.define("notes", "register");
    cluster.converge();
    let before = await_archived(c);
    cluster.control_links_to("c", "pause");
    a.put("notes", "missed", 1);
    write_many(a, 1);
    reconnect(&cluster);
    eventually("c has copied the state", || has_caught_up(c));
    eventually("a new range begins", || archive(c)["from"].as_str() > Some(&before));
    assert!(archive(c)["gap_at"].is_string());
    restore_copy(c, from, "notes", &await_archived(c));
    assert_eq!(c.value("copy", "missed"), 1);
}

#[test]
fn the_bucket_shows_the_gap_of_a_new_directory_once() {
    let [old, new, keys] = [(); 3].map(|()| tempfile::tempdir().unwrap());
    let mut cluster = alone(old.path());
    let a = cluster.at_mut("a");
    let _bucket = attach_bucket(a, keys.path());
    restart_with_archive(a);
    assert_eq!(archive(a)["gap_at"], Value::Null);

    a.change_settings(&|settings| archive_in(new.path(), settings));
    a.crash_and_start();
    eventually("the gap is found", || archive(a)["gap_at"].is_string());
    let gap_at = archive(a)["gap_at"].clone();
    restart_with_archive(a);
    assert_eq!(archive(a)["gap_at"], gap_at);
    assert_eq!(listed(a, URL).len(), 2);
}

#[test]
fn an_outage_of_the_bucket_stops_no_local_piece_and_leaves_no_hole() {
    let [root, keys] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let mut cluster = alone(root.path());
    let a = cluster.at_mut("a");
    let bucket = attach_bucket(a, keys.path());
    restart_with_archive(a);
    let folder = newest(a, root.path());
    bucket.fail("PUT changes.", Answer(403, "AccessDenied"), ALWAYS);
    for value in 2..4 {
        let before = local_pieces(&folder).len();
        a.put("notes", "k", value);
        eventually("a piece is added", || local_pieces(&folder).len() > before);
    }
    eventually("the alert is raised", || a.metric("tombolo_backup_archive_stalled") > 0.5);

    bucket.state().faults.clear();
    bucket.fail("DELETE", Answer(403, "AccessDenied"), ALWAYS);
    let until = await_archived(a);
    eventually("the alert ends", || archive(a)["is_stalled"] == false);
    eventually("the bucket has all pieces", || uploaded_pieces(&bucket) == local_pieces(&folder));
    a.put("notes", "k", 4);
    restore_copy(a, URL, "notes", &until);
    assert_eq!(a.value("copy", "k"), 3);
    assert_eq!(archive(a)["gap_at"], Value::Null);

    // An old copy of the directory must not continue the bucket's archive.
    await_archived(a);
    a.kill();
    let lost = *uploaded_pieces(&bucket).last().unwrap();
    for file in fs::read_dir(&folder).unwrap().map(Result::unwrap) {
        if PieceName::parse(file.file_name().to_str().unwrap())
            .is_some_and(|it| it.number >= lost.number)
        {
            fs::remove_file(file.path()).unwrap();
        }
    }
    a.start();
    eventually("a new backup is uploaded", || listed(a, URL).len() == 2);
    assert!(a.log().contains("which the directory lacks"));
}

#[test]
fn the_next_listing_uploads_a_deleted_piece_again() {
    let [root, keys] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let mut cluster = alone(root.path());
    let a = cluster.at_mut("a");
    let bucket = attach_bucket(a, keys.path());
    restart_with_archive(a);
    for value in 2..4 {
        a.put("notes", "k", value);
        await_archived(a);
    }
    let first = uploaded_pieces(&bucket)[0];
    bucket.state().objects.retain(|key, _| !key.ends_with(&first.to_string()));
    // A failure causes a listing at once.
    bucket.fail("PUT changes.", Answer(403, "AccessDenied"), 1);
    eventually("the piece is back", || uploaded_pieces(&bucket).contains(&first));
    assert_eq!(archive(a)["gap_at"], Value::Null);
}

#[test]
fn a_large_piece_is_uploaded_in_parts() {
    let [root, keys] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let mut cluster = alone(root.path());
    let a = cluster.at_mut("a");
    let bucket = attach_bucket(a, keys.path());
    a.change_settings(&|settings| settings.backup.archive_interval = Duration::from_secs(HOUR_S));
    a.crash_and_start();
    eventually("a backup succeeds", || last(a, "success").is_some());
    let mut random = Random::new(1);
    for key in 0..20 {
        let words: Vec<_> = (0..60_000).map(|_| format!("{:016x}", random.next_u64())).collect();
        a.put("notes", &key.to_string(), words.concat());
    }
    restart_with_archive(a);
    assert!(bucket.requests("changes. partNumber=2") > 0);
    let folder = newest(a, root.path());
    let name = folder.file_name().unwrap().to_str().unwrap();
    let piece = local_pieces(&folder)[0].to_string();
    let written = fs::read(folder.join(&piece)).unwrap();
    let is_same = bucket.state().objects[&format!("{name}/{piece}")] == written;
    assert!(is_same && bucket.state().uploads.is_empty());
}

#[test]
fn pruning_removes_the_pieces_and_the_range_has_no_hole() {
    let [root, keys] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let mut cluster = alone(root.path());
    let a = cluster.at_mut("a");
    let bucket = attach_bucket(a, keys.path());
    restart_with_archive(a);
    let first = newest(a, root.path());
    a.put("notes", "k", 2);
    eventually("a piece is uploaded", || !uploaded_pieces(&bucket).is_empty());
    restart_with_interval(a, 1);
    wait_for_backups(a, 3);
    let name = first.file_name().unwrap().to_str().unwrap().to_owned();
    assert!(!first.exists());
    assert!(!bucket.state().folders().contains(&name));

    restart_with_interval(a, HOUR_S);
    eventually("the range begins with the older of two backups", || {
        let list = configured(a, &["backups", URL]).json();
        list["backups"][1].is_object() && list["backups"][0]["taken_at"] == archive(a)["from"]
    });
}
