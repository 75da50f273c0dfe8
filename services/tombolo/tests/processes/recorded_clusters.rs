//! Starts the directories and backups that a cluster of each release has left.
//!
//! Each recorded region holds changes that another lacks, and `c` has its last ones only in its journal. The
//! expected answers are the release's own. `tests/releases/record-cluster` makes the archives, and lists their files.

use std::fs;
use std::path::Path;
use std::process::Command;

use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value, json};
use tombolo_replication::Gate;

use crate::backups::restore;
use crate::support::{
    CliRun, Distance, LocalCluster, LocalRegion, NAMES, WAIT_TIMEOUT, column, converge, item,
    led_by, until,
};

/// The data of a cluster, as its release showed it.
#[derive(Deserialize)]
struct RecordedData {
    digest: String,
    /// The answer to a `GET` of each path.
    answers: Map<String, Value>,
}

/// An increment with an idempotency key, and the release's answer.
#[derive(Deserialize)]
struct RecordedRequest {
    path: String,
    key: String,
    body: String,
    answer: Value,
    session: String,
}

#[test]
fn a_cluster_of_0_1_0_keeps_its_data_defines_a_table_and_fails_over() {
    let mut cluster = unpack("0.1.0");
    start(&mut cluster);
    assert_data(&cluster, "converged.json");
    assert_requests_are_remembered(&cluster);
    cluster.at("b").define_with("new", "register", &led_by("a", "semi_sync"));
    assert_failover_from_a(&mut cluster, &["new"]);
}

#[test]
fn a_cluster_of_0_2_0_keeps_its_data_defines_a_table_and_fails_over() {
    assert_keeps_working("0.2.0");
}

#[test]
fn a_cluster_of_0_3_0_keeps_its_data_defines_a_table_and_fails_over() {
    assert_keeps_working("0.3.0");
}

#[test]
fn a_cluster_of_0_4_0_keeps_its_data_defines_a_table_and_fails_over() {
    assert_keeps_working("0.4.0");
}

#[test]
fn a_cluster_of_0_5_0_keeps_its_data_defines_a_table_and_fails_over() {
    assert_keeps_working("0.5.0");
}

#[test]
fn a_backup_of_each_release_restores_a_cluster() {
    for release in ["0.1.0", "0.2.0", "0.3.0", "0.4.0", "0.5.0"] {
        let mut cluster = unpack(release);
        for region in cluster.all() {
            fs::remove_dir_all(&region.data_dir).unwrap();
        }
        restore(cluster.at("a"), &cluster.folder().join("backup")).expect(0);
        start(&mut cluster);
        assert_data(&cluster, "backup.json");
        cluster.at("b").define("new", "register");
    }
}

#[test]
fn a_cluster_of_0_1_0_removes_a_member_that_never_returns() {
    // The counter's unshipped increments are 4 in a, 5 in b and 6 in c. Region a was the sequencer.
    for (lost, survivors, total) in [("c", ["a", "b"], 4 + 5), ("a", ["b", "c"], 5 + 6)] {
        let mut cluster = unpack("0.1.0");
        cluster.start_together(&survivors);
        let b = cluster.at("b");
        until(WAIT_TIMEOUT, &format!("{lost} is removed"), || {
            let reply = b.call_admin("DELETE", &format!("/v1/members/{lost}?lost=true"));
            if reply.status == 204 { Ok(()) } else { Err(reply.text()) }
        });
        let regions = survivors.map(|name| cluster.at(name));
        for region in regions {
            let members = wait_upgraded(region);
            assert_eq!(column(&members["members"], "region"), json!(survivors));
        }

        b.define("new", "register");
        converge(&regions);
        assert_eq!(b.value("counter", "unshipped"), total);
    }
}

/// Starts the cluster of a release that has tables with a home, checks its data, and fails over.
fn assert_keeps_working(release: &str) {
    let mut cluster = unpack(release);
    start(&mut cluster);
    assert_data(&cluster, "converged.json");
    assert_requests_are_remembered(&cluster);
    cluster.at("b").define_with("new", "register", &led_by("a", "semi_sync"));
    // The other two tables are recorded, with their home in a.
    assert_failover_from_a(&mut cluster, &["new", "semi_sync", "sync"]);
}

/// Returns a stopped cluster, with the release's archive unpacked in its folder.
fn unpack(release: &str) -> LocalCluster {
    let cluster = LocalCluster::unstarted(Distance::None, &|_| {});
    let releases = Path::new("tests/releases");
    let archive = releases.join(format!("{release}.tar.gz"));
    let mut tar = Command::new("tar");
    tar.args(["--extract", "--no-same-owner", "--touch", "--file"]).arg(archive);
    let output = tar.arg("--directory").arg(cluster.folder()).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    cluster
}

fn read_recorded<T: DeserializeOwned>(cluster: &LocalCluster, file: &str) -> T {
    serde_json::from_slice(&fs::read(cluster.folder().join(file)).unwrap()).unwrap()
}

/// Starts all regions, and waits until the upgrade is complete.
fn start(cluster: &mut LocalCluster) {
    cluster.start_together(&NAMES);
    cluster.wait_settled();
    for region in cluster.all() {
        wait_upgraded(region);
    }
}

/// Waits until the region's catalog records the newest protocol, and returns its report of the members.
fn wait_upgraded(region: &LocalRegion) -> Value {
    until(WAIT_TIMEOUT, "the newest protocol is recorded", || {
        let members = region.call_admin("GET", "/v1/members").expect(200);
        if members["protocol"] == Gate::NEWEST { Ok(members) } else { Err(members.to_string()) }
    })
}

/// Asserts that all regions converge on the data in `file`.
fn assert_data(cluster: &LocalCluster, file: &str) {
    let recorded: RecordedData = read_recorded(cluster, file);
    let converged = cluster.converge();
    for region in cluster.all() {
        for (path, answer) in &recorded.answers {
            let mut shown = region.get(path);
            remove_later_fields(&mut shown, answer);
            assert_eq!(shown, *answer, "{path} in {}", region.name);
        }
    }
    assert_eq!(converged.digest, recorded.digest);
    CliRun::at(cluster.at("a"), &["verify"]).expect(0);
}

/// Removes the fields that the recorded answer lacks, at any depth.
fn remove_later_fields(shown: &mut Value, recorded: &Value) {
    match (shown, recorded) {
        (Value::Object(shown), Value::Object(recorded)) => {
            shown.retain(|name, _| recorded.contains_key(name));
            for (name, field) in shown {
                remove_later_fields(field, &recorded[name]);
            }
        }
        (Value::Array(shown), Value::Array(recorded)) => {
            for (element, recorded) in shown.iter_mut().zip(recorded) {
                remove_later_fields(element, recorded);
            }
        }
        _ => {}
    }
}

/// Asserts that every region answers a retry without applying it, and accepts the request's session token.
fn assert_requests_are_remembered(cluster: &LocalCluster) {
    // One request was shipped, and the other is only in the journal of c.
    let requests: [RecordedRequest; 2] = read_recorded(cluster, "requests.json");
    for request in &requests {
        for region in cluster.all() {
            let mut client = region.client();
            let key = [("Idempotency-Key", request.key.as_str())];
            let retry = client.send("PATCH", &request.path, &key, request.body.as_bytes()).unwrap();
            assert_eq!(retry.expect(200), request.answer);

            let session = [("Tombolo-Session", request.session.as_str())];
            let read = client.send("GET", &request.path, &session, &[]).unwrap();
            assert_eq!(read.header("tombolo-session-lost"), None);
            assert_eq!(read.expect(200)["value"], request.answer["value"]);
        }
    }
}

/// Kills `a`, and asserts that its tables keep their writes and take new ones.
fn assert_failover_from_a(cluster: &mut LocalCluster, tables: &[&str]) {
    for table in tables {
        write_when_served(cluster.at("a"), table, "before");
    }
    cluster.at_mut("a").kill();
    let [_, b, c] = cluster.all();
    for table in tables {
        write_when_served(b, table, "after");
    }
    converge(&[b, c]);
    for table in tables {
        assert_eq!([c.value(table, "before"), c.value(table, "after")], [true, true], "{table}");
    }
}

/// Sets an item to `true`, and retries until the table's home confirms the write.
fn write_when_served(region: &LocalRegion, table: &str, key: &str) {
    until(WAIT_TIMEOUT, &format!("{table} takes a write"), || {
        let reply = region.call("PUT", &item(table, key), Some(&json!(true)));
        if reply.status < 300 { Ok(()) } else { Err(reply.text()) }
    });
}
