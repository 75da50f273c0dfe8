//! A process changes its role with the lease, and reports it.

use rustix::process::Signal;
use serde_json::json;
use tombolo_harness::postgres::Server;

use super::{NodePair, await_following, await_role};
use crate::support::{
    CliRun, HttpClient, Process, base_port, demo_command, eventually, item, loopback, tombolo,
};

#[test]
fn a_write_to_a_frozen_holder_ends_as_unknown_and_that_node_then_follows() {
    let mut pair = NodePair::start();
    let [first, second, _] = pair.cluster.processes();
    first.process().freeze();
    let problem = second.call("PUT", &item("t", "k"), Some(&json!(1))).expect(504);
    assert_eq!([&problem["code"], &problem["outcome"]], ["forward_unanswered", "unknown"]);
    await_role(second, true);
    second.put("t", "k", 2);
    first.process().signal(Signal::CONT);
    assert_ne!(first.call("GET", "/v1/region", None).body["holds_lease"], true);
    await_role(first, false);
    await_following(first);
    assert_eq!(first.value("t", "k"), 2);
    second.stop();
    await_role(first, true);
    first.put("t", "k", 3);
}

#[test]
fn a_node_without_its_database_stops_serving_reads_and_recovers() {
    let mut pair = NodePair::start();
    let [_, node, _] = pair.cluster.processes();
    node.put("t", "k", 1);
    await_following(node);
    pair.database.crash().unwrap();
    eventually("the node names the cause", || {
        node.call("GET", &item("t", "k"), None).body["code"] == "storage_unavailable"
    });
    node.get("/livez");
    assert_eq!(node.call("GET", "/readyz", None).expect(503)["code"], "not_ready");
    assert!(node.metric("tombolo_database_up") < 0.5);
    pair.database.start().unwrap();
    eventually("the node recovers", || node.call("GET", &item("t", "k"), None).body["value"] == 1);
}

#[test]
fn the_report_the_console_and_the_doctor_show_the_nodes() {
    let mut pair = NodePair::start();
    let [holder, node, _] = pair.cluster.processes();
    eventually("both nodes serve", || holder.describe()["nodes"][1]["serves_reads"] == true);
    for (process, name, holds_lease) in [(&*holder, "a", true), (&*node, "b", false)] {
        let report = process.describe();
        assert_eq!(
            json!([
                report["node"],
                report["pid"],
                report["holds_lease"],
                report["nodes"][0]["name"]
            ]),
            json!([name, process.process().pid(), holds_lease, "a"])
        );
        assert_eq!(process.metric("tombolo_holds_lease") > 0.5, holds_lease);
    }
    assert!(node.call_admin("GET", "/console/members").text().contains(&format!(">{}<", node.api)));
    assert!(CliRun::at(node, &["doctor"]).out.contains("a has 2 nodes, and a holds its lease"));
    node.stop();
    eventually("the doctor warns", || {
        CliRun::at(holder, &["doctor"]).out.contains("a has only the node a")
    });

    let file = node.settings_file.to_str().unwrap();
    assert!(
        CliRun::standalone(&["doctor", "--config", file]).expect(0).out.contains("postgres://")
    );
    assert!(CliRun::standalone(&["recover-fork", "--config", file]).errors.contains("storage.url"));
    pair.database.crash().unwrap();
    assert!(CliRun::standalone(&["doctor", "--config", file]).out.contains("error (database)"));
}

#[test]
fn a_demo_runs_two_nodes_of_each_region() {
    let database = Server::new().unwrap();
    let folder = tempfile::tempdir().unwrap();
    let base = base_port(12);
    let mut command = demo_command(tombolo(), folder.path(), base, &["us-east", "eu-west"]);
    command.args(["--nodes=2", "--postgres", &database.url()]);
    let mut demo = Process::start(&mut command, &folder.path().join("demo.log"));
    for node in ["us-east-1", "eu-west-1", "us-east-2", "eu-west-2"] {
        assert!(demo.line().contains(&format!(" node={node} pid=")));
    }
    assert_eq!(demo.line(), "ready");
    for (port, path, body) in [
        (101, "/v1/tables/t", json!({"type": "register"})),
        (111, "/v1/tables/t/items/k?w=2", json!(1)),
    ] {
        let mut client = HttpClient::new(loopback(base + port));
        eventually(path, || client.call("PUT", path, Some(&body)).unwrap().status < 300);
    }
    demo.stop();
}
