//! Tests leader-follower tables, quorum tables and global claims through the API.

mod claims;
mod declared_homes;
mod detours;
mod doubles;
mod entries;
mod failover;
mod forwarding;
mod groups;
mod homes;
mod lagging_homes;
mod leader_follower;
mod leases;
mod lost_home;
pub(crate) mod low_cuts;
mod quorum;
mod void_versions;
mod void_writes;

use serde_json::Value;

use crate::support::{HttpReply, LocalCluster, LocalRegion, eventually, item};

/// Writes `target`, a key with an optional query.
fn put(
    region: &LocalRegion,
    table: &str,
    target: &str,
    headers: &[(&str, &str)],
    value: u64,
) -> HttpReply {
    region
        .client()
        .send("PUT", &item(table, target), headers, value.to_string().as_bytes())
        .unwrap()
}

fn get(region: &LocalRegion, table: &str, target: &str) -> HttpReply {
    region.call("GET", &item(table, target), None)
}

#[track_caller]
fn assert_refused(reply: &HttpReply, status: u16, code: &str, outcome: &str) {
    let seen = (reply.status, reply.body["code"].as_str(), reply.body["outcome"].as_str());
    assert_eq!(seen, (status, Some(code), Some(outcome)), "{}", reply.text());
}

fn home(region: &LocalRegion, table: &str) -> Value {
    region.call_admin("GET", &format!("/v1/tables/{table}/home")).expect(200)
}

fn wait_serving(region: &LocalRegion, table: &str) {
    eventually("the home serves", || home(region, table)["state"] == "serving");
}

/// Pauses the links of `name`, and waits for the others' election, which could outlast a request.
pub(crate) fn isolate(cluster: &LocalCluster, name: &str) {
    cluster.cut_off(name);
    for other in cluster.all().into_iter().filter(|other| other.name != name) {
        other.wait_leader(&[name]);
    }
}

pub(crate) fn reconnect(cluster: &LocalCluster, name: &str) {
    cluster.control_links_of(name, "resume");
    cluster.wait_links_of(name, "up");
}
