//! `tombolo init` writes folders from which a secure cluster starts.

mod addition;

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::process::Command;
use std::time::Duration;

use serde_json::json;
use tombolo_settings::{Backup, Settings};

use crate::support::{CliRun, HttpClient, HttpCredentials, Initialized, eventually, tombolo};

#[test]
fn the_folders_start_a_cluster_that_needs_tls_and_the_first_token() {
    let mut cluster = Initialized::new();
    cluster.start();
    let [a, b, c] = &mut cluster.regions;
    let script = r#". "$1" && "$0" tables define t --type register && "$0" put t k 7 -w 3"#;
    eventually("a shell writes to all regions", || {
        let mut shell = Command::new("sh");
        shell.args(["-c", script]).arg(tombolo().get_program()).arg(cluster.admin.join("env"));
        shell.status().unwrap().success()
    });
    assert_eq!(c.value("t", "k"), 7);
    for (ca, status) in [(None, 400), (b.credentials.ca.clone(), 401)] {
        let reply = HttpClient::with(b.api, HttpCredentials { ca, token: None }).call(
            "GET",
            "/v1/tables",
            None,
        );
        assert_eq!(reply.unwrap().status, status);
    }

    // The token outlives its setting, but not its revocation.
    b.stop();
    b.change_settings(&|settings| settings.security.first_token_hash = None);
    b.start();
    let token = a.credentials.token.clone().unwrap();
    CliRun::at(b, &["tokens", "revoke", &token]).expect(0);
    eventually("c has stored the revocation", || c.call("GET", "/v1/tables", None).status == 401);
    c.restart();
    c.call("GET", "/v1/tables", None).expect(401);
    eventually("c warns", || c.log().contains("delete security.first_token_hash"));
}

#[test]
fn secrets_are_private_and_stay_out_of_the_regions_folders() {
    let folder = tempfile::tempdir().unwrap();
    let dir = folder.path();
    let line = "init -o json ca=db.example b=2001:db8::1 --witness w=192.0.2.1 --data-dir /var/\"x\" --dir";
    let arguments: Vec<_> = line.split(' ').chain(dir.to_str()).collect();
    let run = CliRun::standalone(&arguments).expect(0);
    assert_eq!(run.json()["regions"][1]["api"], "https://[2001:db8::1]:7401");
    assert_eq!(run.json()["regions"][2]["api"], json!(null));

    let script = fs::read_to_string(dir.join("admin/env")).unwrap();
    let urls: Vec<_> = script.lines().filter(|line| line.contains("TOMBOLO_URL")).collect();
    let first = "export TOMBOLO_URL='https://db.example:7401'";
    assert_eq!(urls, [first, "# export TOMBOLO_URL='https://[2001:db8::1]:7401'"]);

    let token = fs::read_to_string(dir.join("admin/token")).unwrap();
    let secret = token.trim().rsplit('_').next().unwrap();
    for name in ["ca", "b", "w"] {
        let file = dir.join(name).join("tombolo.toml");
        let settings = Settings::load(&file, []).unwrap();
        tombolo_tls::Tls::load(&settings).unwrap().check_own().unwrap();
        assert_eq!(settings.is_witness(), name == "w");
        assert_eq!(settings.region.data_dir.to_str(), Some("/var/\"x\""));
        assert_eq!(settings.admin.hosts_allowed.len(), usize::from(name == "ca"));
        assert!(!fs::read_to_string(file).unwrap().contains(secret) && !run.out.contains(secret));
        assert_eq!(fs::read_dir(dir.join(name)).unwrap().count(), 4);
    }
    for name in ["admin", "admin/token", "admin/ca.key", "b", "b/b.key", "b/tombolo.toml"] {
        assert_eq!(dir.join(name).metadata().unwrap().permissions().mode() & 0o077, 0, "{name}");
    }
}

#[test]
fn redis_and_backups_are_turned_on_in_the_regions_with_data() {
    let folder = tempfile::tempdir().unwrap();
    let line = "init a=one --witness w=two --redis --sentinel --backup-dir /b --backup-s3-url s3://b/p \
                --backup-s3-endpoint https://s3.example --dir";
    let arguments: Vec<_> = line.split(' ').chain(folder.path().to_str()).collect();
    let run = CliRun::standalone(&arguments).expect(0);
    for hint in ["rediss://one:7404,", "one:7406", "mkdir -p -m 700 /b", "AWS_ACCESS_KEY_ID"] {
        assert!(run.out.contains(hint), "{run:?}");
    }
    let load = |name| Settings::load(&folder.path().join(name).join("tombolo.toml"), []).unwrap();
    let region = load("a");
    assert_eq!(region.listen.redis.unwrap().to_string(), "0.0.0.0:7404");
    assert_eq!(region.listen.sentinel.unwrap().to_string(), "0.0.0.0:7406");
    assert!(region.unprotected().is_empty());
    let daily = Backup {
        directory: "/b".parse().unwrap(),
        interval: Duration::from_hours(24),
        s3_url: "s3://b/p".parse().ok(),
        s3_endpoint: "https://s3.example".parse().ok(),
        ..Backup::default()
    };
    assert_eq!(region.backup, daily);
    let witness = load("w");
    assert_eq!(witness.listen.redis, None);
    assert_eq!(witness.backup, Backup::default());
}

#[test]
fn a_refusal_names_its_cause_and_writes_nothing() {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("taken"), "mine").unwrap();
    for (regions, code, cause) in [
        ("a=one taken=two", 4, "taken exists"),
        ("a=one a=two", 2, "cluster.regions"),
        ("admin=one", 2, "no region can be named admin"),
        ("a=one b=one --data-dir=/d", 2, "cannot share one --data-dir"),
        ("a=one b=one:7406 --redis", 2, "a and b would use the same port"),
        ("a=one b=one:7408 --redis --sentinel", 2, "a and b would use the same port"),
        ("a=one:65535 --redis", 2, "listen.redis"),
        ("a=one --backup-dir=backups", 2, "not an absolute path"),
        ("a=one --backup-dir=", 2, "backup.directory is not set"),
        ("a=one --backup-dir=/d/b --data-dir=/d", 2, "outside the data directory"),
        ("a=one --backup-s3-url=s3://b", 2, "--backup-dir"),
        ("a=one --like=file", 2, "cannot be used with"),
        ("--add a=one", 2, "has no authority"),
        ("a=one b=192.0.2.999", 1, "192.0.2.999"),
    ] {
        let start = ["init", "--dir", folder.path().to_str().unwrap()];
        let arguments: Vec<_> = start.into_iter().chain(regions.split(' ')).collect();
        let run = CliRun::standalone(&arguments).expect(code);
        assert!(run.errors.contains(cause), "{run:?}");
        assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 1, "{regions}");
    }
}
