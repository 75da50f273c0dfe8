//! The command line changes the members.

use serde_json::json;

use super::joining_region;
use crate::support::{CliRun, LocalCluster, eventually};

#[test]
fn the_command_shows_the_recorded_protocol() {
    let cluster = LocalCluster::start();
    let a = cluster.at("a");
    let recorded = || CliRun::at(a, &["members", "-o", "json"]).expect(0).json()["protocol"] == 7;
    eventually("protocol 7 is recorded", recorded);
}

#[test]
fn the_command_lists_adds_and_removes_members() {
    let cluster = LocalCluster::start();
    let a = cluster.at("a");
    let d = joining_region(&cluster, "d");
    let address = d.replication.to_string();
    let added = CliRun::at(a, &["members", "add", "d", &address]);
    assert_eq!((added.code, added.out.as_str()), (0, "d is a member\n"));
    assert!(
        added.errors.starts_with(&format!("tombolo: no region answers at {address}")),
        "{}",
        added.errors
    );
    let listed = CliRun::at(a, &["members"]).expect(0).out;
    let rows: Vec<Vec<_>> = listed.lines().map(|row| row.split_whitespace().collect()).collect();
    assert_eq!(rows[0], ["REGION", "STATE", "REPLICATION", "NOT", "YET", "CONFIRMED", "BY"]);
    assert_eq!(rows[1][..2], ["a", "leader"]);
    assert_eq!(rows[4], ["d", "joining", &address]);
    let removed = CliRun::at(a, &["members", "remove", "d", "-o", "json"]).expect(0).json();
    assert_eq!(removed, json!({"region": "d", "removed": true}));
    let listed = CliRun::at(a, &["members", "list", "-o", "json"]).expect(0).json();
    assert_eq!((&listed["epoch"], &listed["removed"][0]["region"]), (&json!(2), &json!("d")));
    CliRun::at(a, &["members", "remove", "mars"]).expect(3);
    CliRun::at(a, &["members", "add", "d", "nowhere"]).expect(4);
    CliRun::at(a, &["members", "remove", "a"]).expect(4);
}
