//! Tests buckets with foreign objects, narrow permissions, their own encryption, or their own host names.

use std::path::Path;

use tombolo_protocol::TokenFile;

use super::faults::{URL, attach_bucket, restore_latest, wait_until_finished};
use super::faulty_bucket::S3Fault::Answer;
use super::faulty_bucket::{ALWAYS, FaultyBucket};
use super::schedule::{HOUR_S, alone, configured, listed, restart_with_interval};
use crate::support::{CliRun, LocalRegion, tombolo};

const BY_HOST: &str = "AWS_VIRTUAL_HOSTED_STYLE_REQUEST";

/// Returns a bucket with one scheduled backup, and that backup's folder.
fn upload_one(region: &mut LocalRegion, root: &Path) -> (FaultyBucket, String) {
    let bucket = attach_bucket(region, root);
    restart_with_interval(region, HOUR_S);
    wait_until_finished(region);
    let folder = bucket.state().folders().pop().unwrap();
    (bucket, folder)
}

fn restore_named(region: &LocalRegion, folder: &str) -> CliRun {
    let to = tempfile::tempdir().unwrap();
    let from = format!("{URL}/{folder}");
    configured(region, &["restore", "--from", &from, "--to", to.path().to_str().unwrap()])
}

#[test]
fn foreign_objects_fail_no_listing() {
    let root = tempfile::tempdir().unwrap();
    let mut cluster = alone(root.path());
    let a = cluster.at_mut("a");
    let (bucket, folder) = upload_one(a, root.path());
    for name in ["/x", "./x", "../x", ".", "\u{1}", "\u{1}/x", "a/", "a//x", "ä/x", "<&>/x", " "] {
        for key in [name.to_owned(), format!("{folder}/{name}")] {
            bucket.state().objects.insert(key, b"foreign".to_vec());
        }
    }
    bucket.state().objects.insert(format!("{folder}/"), Vec::new());
    assert_eq!(listed(a, URL), [Path::new(URL).join(&folder)]);
    assert_eq!(restore_latest(a, URL).expect(0).json()["items"], 1);

    // Now only a listing of each folder shows that it has no manifest, or no tokens.
    bucket.state().denies_missing = true;
    assert_eq!(restore_latest(a, URL).expect(0).json()["items"], 1);
}

#[test]
fn keys_that_may_only_read_restore_a_named_backup() {
    let root = tempfile::tempdir().unwrap();
    let mut cluster = alone(root.path());
    let a = cluster.at_mut("a");
    let (bucket, folder) = upload_one(a, root.path());
    bucket.state().denies_missing = true;
    bucket.fail("list-type", Answer(403, "AccessDenied"), ALWAYS);
    let restored = restore_named(a, &folder).expect_notes();
    assert_eq!(restored.json()["items"], 1);
    assert!(restored.errors.contains("without the file `tokens`"), "{restored:?}");

    let tokens = TokenFile::default().encode().unwrap();
    bucket.state().objects.insert(format!("{folder}/tokens"), tokens);
    let restored = restore_named(a, &folder);
    assert!(restored.code == 0 && !restored.errors.contains("tokens"), "{restored:?}");

    // Tokens that are known to exist are never left out.
    bucket.fail("GET /tokens", Answer(403, "InvalidObjectState"), 1);
    assert!(restore_named(a, &folder).expect(1).errors.contains("InvalidObjectState"));
    bucket.state().faults.clear();
    bucket.fail("GET /tokens", Answer(403, "AccessDenied"), 1);
    assert!(restore_named(a, &folder).expect(1).errors.contains("AccessDenied"));
}

#[test]
fn variables_ask_for_encryption_and_address_the_bucket_by_host_name() {
    for (algorithm, key) in [("AES256", None), ("aws:kms", Some("alias/backups"))] {
        let root = tempfile::tempdir().unwrap();
        let mut cluster = alone(root.path());
        let a = cluster.at_mut("a");
        let bucket = attach_bucket(a, root.path());
        let mut variables = vec![(BY_HOST, "true"), ("AWS_SERVER_SIDE_ENCRYPTION", algorithm)];
        variables.extend(key.map(|key| ("AWS_SSE_KMS_KEY_ID", key)));
        a.kill();
        a.spawn_with(&variables);
        a.wait_ready();
        wait_until_finished(a);

        // S3 wants the headers at the start of each object, and refuses them on a part or a read.
        let objects = bucket.state().objects.len();
        assert_eq!(bucket.requests("x-amz-server-side-encryption:"), objects);
        assert_eq!(bucket.requests(&format!("POST ?uploads encryption: {algorithm}")), 1);
        assert_eq!(bucket.requests("kms-key-id: alias/backups"), key.map_or(0, |_| objects));

        let mut restore = tombolo();
        restore.env(BY_HOST, "true").args(["restore", "--latest", "--from", URL, "--config"]);
        restore.arg(&a.settings_file).arg("--to").arg(root.path().join("restored"));
        let restored = restore.output().unwrap();
        assert!(restored.status.success(), "{restored:?}");
        assert_eq!(bucket.requests("/bucket"), 0);
    }
}

#[test]
fn a_space_cannot_inherit_the_host_name_of_another_bucket() {
    let root = tempfile::tempdir().unwrap();
    let mut cluster = alone(root.path());
    let a = cluster.at_mut("a");
    let _bucket = attach_bucket(a, root.path());
    let mut serve = tombolo();
    serve.env(BY_HOST, "true").env("TOMBOLO__SPACES__EU__BACKUP__S3_URL", "s3://other");
    let refused = serve.args(["serve", "--config"]).arg(&a.settings_file).output().unwrap();
    assert!(!refused.status.success());
    let errors = String::from_utf8(refused.stderr).unwrap();
    assert!(errors.contains("the buckets other and bucket have the same endpoint"), "{errors}");
}
