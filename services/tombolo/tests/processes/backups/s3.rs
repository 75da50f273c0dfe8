//! Tests backups in S3-compatible storage. They need `weed`, of `SeaweedFS`, on the `PATH`.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use serde_json::json;

use super::schedule::{
    HOUR_S, alone, configured, last, listed, restart_with_interval, wait_for_backups,
};
use crate::support::{
    HttpClient, HttpReply, LocalRegion, Process, WAIT_TIMEOUT, eventually, free_address, loopback,
};

pub(super) const URL: &str = "s3://bucket/shop";
const SECRET: &str = "the-right-secret";

/// A server on loopback that checks signatures.
pub(super) struct Seaweed {
    _process: Process,
    s3_port: u16,
    filer_port: u16,
}

impl Seaweed {
    pub(super) fn start(folder: &Path) -> Self {
        let version = Command::new("weed").arg("version").output();
        assert!(version.is_ok(), "install SeaweedFS: `weed` is not on the PATH");
        let keys = json!({"accessKey": "tombolo", "secretKey": SECRET});
        let identity = json!({"name": "tombolo", "credentials": [keys], "actions": ["Admin"]});
        fs::write(folder.join("s3.json"), json!({"identities": [identity]}).to_string()).unwrap();
        let mut command = Command::new("weed");
        command
            .current_dir(folder)
            .env_clear()
            .envs(std::env::var_os("PATH").map(|it| ("PATH", it)));
        command.args(["server", "-dir=.", "-ip=127.0.0.1", "-ip.bind=127.0.0.1"]);
        command.args([
            "-master.telemetry=false",
            "-master.peers=none",
            "-master.volumeSizeLimitMB=256",
        ]);
        command.args(["-volume.max=32", "-volume.minFreeSpace=0", "-filer.localSocket=filer.sock"]);
        command.args([
            "-s3",
            "-s3.config=s3.json",
            "-s3.ip.bind=127.0.0.1",
            "-s3.port.iceberg=0",
            "-s3.localSocket=s3.sock",
        ]);
        let ports = [(); 8].map(|()| free_address().port());
        for (nth, part) in ["s3", "filer", "master", "volume"].iter().enumerate() {
            command.arg(format!("-{part}.port={}", ports[nth]));
            command.arg(format!("-{part}.port.grpc={}", ports[nth + 4]));
        }
        let process = Process::start(&mut command, &folder.join("weed.log"));
        let server = Self { _process: process, s3_port: ports[0], filer_port: ports[1] };
        let mut s3 = HttpClient::new(loopback(server.s3_port));
        eventually("SeaweedFS listens", || s3.send("GET", "/status", &[], b"").is_ok());
        eventually("the bucket exists", || server.file("PUT", "other", b"x").status == 201);
        server
    }

    /// Lets `region` upload to this server, with the keys in the file `credentials`.
    pub(super) fn attach(&self, region: &LocalRegion, credentials: &Path) {
        set_secret(credentials, SECRET);
        region.change_settings(&|settings| {
            settings.backup.interval = Duration::from_secs(HOUR_S);
            settings.backup.s3_url = Some(URL.parse().unwrap());
            settings.backup.s3_endpoint =
                Some(format!("http://127.0.0.1:{}", self.s3_port).parse().unwrap());
            settings.backup.s3_credentials_file = Some(credentials.to_owned());
        });
    }

    /// Reaches a file of the bucket without S3.
    pub(super) fn file(&self, method: &str, path: &str, body: &[u8]) -> HttpReply {
        let mut filer = HttpClient::new(loopback(self.filer_port));
        // A new server creates its volumes only after 15 seconds.
        filer.answer_timeout = 2 * WAIT_TIMEOUT;
        filer.send(method, &format!("/buckets/bucket/{path}"), &[], body).unwrap()
    }
}

fn set_secret(credentials: &Path, secret: &str) {
    let text = format!("[default]\naws_access_key_id=tombolo\naws_secret_access_key={secret}");
    fs::write(credentials, text).unwrap();
}

#[test]
fn backups_are_uploaded_pruned_and_restored_from_a_bucket() {
    let [root, folder] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let mut cluster = alone(root.path());
    let a = cluster.at_mut("a");
    let server = Seaweed::start(folder.path());
    let [interrupted, of_b] =
        ["a", "b"].map(|name| format!("shop/scheduled.tombolo.{name}.20200101T000000Z/state.redb"));
    for path in [&interrupted, &of_b] {
        server.file("PUT", path, b"0").expect(201);
    }
    // The state file needs several parts.
    a.define("large", "register");
    let large = "x".repeat(1_000_000);
    (0..10).for_each(|key| a.put("large", &key.to_string(), &*large));
    let credentials = folder.path().join("credentials");
    server.attach(a, &credentials);

    // A refused upload is a failed backup. The retry uploads the same copy.
    set_secret(&credentials, "a-wrong-secret");
    restart_with_interval(a, HOUR_S);
    eventually("the upload fails", || {
        last(a, "failure").is_some() && a.log().contains("SignatureDoesNotMatch")
    });
    assert_eq!(last(a, "success"), None);
    set_secret(&credentials, SECRET);
    eventually("a retry succeeds", || last(a, "success").is_some());
    let local = listed(a, &root);
    let first = listed(a, URL);
    assert_eq!((local.len(), first.len()), (1, 1));
    assert!(fs::metadata(local[0].join("state.redb")).unwrap().len() > 8 << 20);
    assert_eq!([&interrupted, &of_b].map(|path| server.file("GET", path, b"").status), [404, 200]);

    let restore = ["restore", "--from", first[0].to_str().unwrap(), "--table=notes", "--as=copy"];
    let restored = configured(a, &restore);
    assert_eq!(restored.code, 0, "{restored:?}");
    assert_eq!(a.value("copy", "k"), 1);

    a.call("DELETE", "/v1/tables/large", None).expect(204);
    a.put("notes", "k", 2);
    restart_with_interval(a, 1);
    wait_for_backups(a, 2);
    restart_with_interval(a, HOUR_S);
    eventually("two backups remain", || listed(a, URL).len() == 2);
    assert!(!listed(a, URL).contains(&first[0]));
    let shown = a.log() + &a.call_admin("GET", "/v1/settings").expect(200).to_string();
    assert!(!shown.contains(SECRET) && !shown.contains("cannot prune"), "{shown}");

    cluster.at_mut("a").kill_and_wipe();
    let a = cluster.at_mut("a");
    assert!(configured(a, &["restore", "--from", URL]).expect(3).errors.contains("--latest"));
    configured(a, &["restore", "--from", URL, "--latest"]).expect(0);
    a.start_and_catch_up();
    assert_eq!(a.value("notes", "k"), 2);
}
