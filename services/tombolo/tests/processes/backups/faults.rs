//! Tests backups that cannot be read, and buckets that fail.

use std::fs;
use std::path::Path;
use std::time::Duration;

use super::back_up;
use super::faulty_bucket::S3Fault::{Answer, Cut, Stall};
use super::faulty_bucket::{ALWAYS, FaultyBucket};
use super::schedule::{HOUR_S, alone, configured, last, restart_with_interval};
use crate::support::{CliRun, LocalRegion, eventually};

pub(super) const URL: &str = "s3://bucket";

pub(super) fn set_key(root: &Path, id: &str) {
    let text = format!("[default]\naws_access_key_id={id}\naws_secret_access_key=secret");
    fs::write(root.join("credentials"), text).unwrap();
}

pub(super) fn attach_bucket(region: &LocalRegion, root: &Path) -> FaultyBucket {
    let bucket = FaultyBucket::start();
    set_key(root, "first-key");
    region.change_settings(&|settings| {
        settings.backup.interval = Duration::from_secs(HOUR_S);
        settings.backup.s3_url = Some(URL.parse().unwrap());
        settings.backup.s3_endpoint = Some(bucket.endpoint.parse().unwrap());
        settings.backup.s3_credentials_file = Some(root.join("credentials"));
    });
    bucket
}

/// Takes backups in `root/old`, under the names of the schedule. The first has one item, and each further one more.
fn old_backups<const COUNT: usize>(region: &LocalRegion, root: &Path) -> [String; COUNT] {
    fs::create_dir(root.join("old")).unwrap();
    std::array::from_fn(|index| {
        let folder = format!("scheduled.tombolo.a.20200101T00000{index}Z");
        back_up(region, &root.join("manual"));
        fs::rename(root.join("manual"), root.join("old").join(&folder)).unwrap();
        region.put("notes", &folder, 1);
        folder
    })
}

fn copy_to(bucket: &FaultyBucket, local: &Path, folder: &str) {
    for file in ["manifest", "state.redb"] {
        bucket
            .state()
            .objects
            .insert(format!("{folder}/{file}"), fs::read(local.join(file)).unwrap());
    }
}

pub(super) fn restore_latest(region: &LocalRegion, from: &str) -> CliRun {
    let to = tempfile::tempdir().unwrap();
    configured(
        region,
        &["restore", "--latest", "--from", from, "--to", to.path().to_str().unwrap()],
    )
}

/// Asserts that a command has succeeded with a warning.
#[track_caller]
fn warned(run: CliRun) -> CliRun {
    assert!(run.code == 0 && !run.errors.is_empty(), "{run:?}");
    run
}

fn count_listed(region: &LocalRegion, location: &str) -> usize {
    warned(configured(region, &["backups", location])).json()["backups"].as_array().unwrap().len()
}

pub(super) fn wait_until_finished(region: &LocalRegion) {
    eventually("the backup is finished", || region.log().contains("scheduled backup finished"));
}

#[test]
fn transfers_keep_their_finished_parts_through_faults_and_a_crash() {
    let root = tempfile::tempdir().unwrap();
    let mut cluster = alone(root.path());
    let a = cluster.at_mut("a");
    let bucket = attach_bucket(a, root.path());
    let large = "x".repeat(1_000_000);
    (0..9).for_each(|key| a.put("notes", &key.to_string(), &*large));
    bucket.fail("POST ?uploads", Cut, 1);
    bucket.fail("partNumber=2", Stall, 1);
    bucket.fail("partNumber=2", Answer(503, "SlowDown"), 1);
    bucket.fail("partNumber=2 first-key", Answer(400, "ExpiredToken"), ALWAYS);
    bucket.fail("POST uploadId", Cut, 1);
    restart_with_interval(a, HOUR_S);
    eventually("the second part stalls", || bucket.requests("partNumber=2") > 0);
    a.crash_and_start();
    eventually("the key has expired", || a.log().contains("ExpiredToken"));
    set_key(root.path(), "second-key");
    wait_until_finished(a);
    assert_eq!(last(a, "failure"), None);
    assert_eq!(bucket.requests("partNumber=1"), 1);
    assert_eq!(bucket.state().uploads.len(), 0);

    bucket.fail("bytes=8388608-", Cut, 1);
    bucket.fail("bytes=8388608-", Answer(500, "InternalError"), 1);
    let restored = warned(restore_latest(a, URL));
    assert!(restored.errors.contains("cannot download part 2 of"), "{restored:?}");
    assert_eq!(bucket.requests("bytes=0-8388607"), 1);
}

#[test]
fn a_refusal_and_a_stop_leave_no_upload_open() {
    let root = tempfile::tempdir().unwrap();
    let mut cluster = alone(root.path());
    let a = cluster.at_mut("a");
    let bucket = attach_bucket(a, root.path());
    bucket.fail("PUT /upload", Answer(403, "AccessDenied"), ALWAYS);
    bucket.fail("partNumber=1", Answer(403, "AccessDenied"), 1);
    bucket.fail("partNumber=1", Stall, 2);
    restart_with_interval(a, HOUR_S);
    eventually("the second upload stalls", || bucket.requests("partNumber=1") == 2);
    assert_eq!(bucket.state().uploads.len(), 1);
    a.stop();
    // On a busy machine, the abort may need longer than a stop waits.
    eventually("it is aborted", || {
        bucket.state().uploads.is_empty() || a.log().contains("the next start resumes")
    });

    // A bucket that does not answer the abort holds up no stop.
    bucket.fail("DELETE", Stall, ALWAYS);
    a.start();
    eventually("the third upload stalls", || bucket.requests("partNumber=1") == 3);
    a.stop();
    assert!(a.log().contains("the next start resumes or aborts it"));

    // A lifecycle rule has aborted it meanwhile.
    bucket.state().uploads.clear();
    bucket.state().faults.clear();
    a.start();
    wait_until_finished(a);
    assert_eq!(bucket.state().uploads.len(), 0);
}

#[test]
fn a_store_without_checksums_still_gets_backups() {
    let root = tempfile::tempdir().unwrap();
    let mut cluster = alone(root.path());
    let a = cluster.at_mut("a");
    let bucket = attach_bucket(a, root.path());
    bucket.state().lacks_md5 = true;
    restart_with_interval(a, HOUR_S);
    wait_until_finished(a);
    assert_eq!(bucket.requests("content-md5"), 1);
    assert_eq!(bucket.requests("x-amz-checksum"), 0);
    assert!(bucket.state().objects.keys().any(|key| key.ends_with("/placement")));
}

#[test]
fn unreadable_and_locked_backups_in_a_bucket_stop_nothing() {
    let root = tempfile::tempdir().unwrap();
    let mut cluster = alone(root.path());
    let a = cluster.at_mut("a");
    let bucket = attach_bucket(a, root.path());
    let old = old_backups(a, root.path());
    for folder in &old {
        copy_to(&bucket, &root.path().join("old").join(folder), folder);
    }
    let [_pruned, locked, _good, archived, encrypted] = &old;
    bucket.fail(&format!("DELETE {locked}"), Answer(403, "AccessDenied"), ALWAYS);
    bucket.fail(&format!("GET {archived}/state"), Answer(403, "InvalidObjectState"), ALWAYS);
    bucket.fail(&format!("GET {encrypted}"), Answer(400, "KMS.DisabledException"), ALWAYS);
    assert_eq!(count_listed(a, URL), 3);
    let restored = restore_latest(a, URL).expect(4);
    assert_eq!(restored.json()["items"], 3);
    for skipped in [archived, encrypted] {
        assert!(restored.errors.contains(&format!("skipping {skipped}")), "{restored:?}");
    }

    restart_with_interval(a, HOUR_S);
    wait_until_finished(a);
    assert_eq!(last(a, "failure"), None);
    let mut folders = bucket.state().folders();
    let newest = folders.pop().unwrap();
    assert_eq!(folders, old[1..]);

    // This outage outlasts the first look at the manifests.
    bucket.fail(&format!("GET {newest}/manifest"), Answer(503, "SlowDown"), 7);
    assert_eq!(warned(restore_latest(a, URL)).json()["items"], 6);
}

#[test]
fn the_latest_backup_of_a_directory_is_the_newest_readable_one() {
    let root = tempfile::tempdir().unwrap();
    let cluster = alone(root.path());
    let a = cluster.at("a");
    let old = root.path().join("old");
    let [good, corrupt, emptied, unopenable] =
        old_backups(a, root.path()).map(|name| old.join(name));
    let mut state = fs::read(corrupt.join("state.redb")).unwrap();
    state[100] ^= 1;
    fs::write(corrupt.join("state.redb"), state).unwrap();
    fs::remove_file(emptied.join("state.redb")).unwrap();
    fs::remove_file(unopenable.join("manifest")).unwrap();
    fs::create_dir(unopenable.join("manifest")).unwrap();
    assert_eq!(count_listed(a, old.to_str().unwrap()), 2);
    let restored = restore_latest(a, old.to_str().unwrap()).expect(4);
    assert_eq!(restored.json()["items"], 1);
    assert_eq!(restored.errors.matches("warning: skipping").count(), 3, "{restored:?}");

    // The unreadable backup may be the one that is meant.
    fs::create_dir_all(old.join("scheduled.other.a.20190101T000000Z/manifest")).unwrap();
    let to = root.path().join("restored");
    let command =
        ["restore", "--latest", "--from", old.to_str().unwrap(), "--to", to.to_str().unwrap()];
    assert!(CliRun::standalone(&command).expect(2).errors.contains("name one backup"));

    fs::write(good.join("manifest"), "format").unwrap();
    let refused = restore_latest(a, old.to_str().unwrap()).expect(1);
    assert!(refused.errors.contains("no readable backup"), "{refused:?}");
}
