//! Removes permanently lost members, with and without a surviving majority.

use serde_json::json;

use super::{members, names, remove, short_timeout};
use crate::support::{CliRun, Distance, HttpReply, LocalCluster, LocalRegion, eventually};

fn cluster_with_table() -> LocalCluster {
    let cluster = LocalCluster::start_with(Distance::None, &short_timeout);
    cluster.at("a").define("notes", "register");
    cluster.converge();
    cluster
}

/// Asserts that a removal stays pending while `asked` reaches neither peer.
#[track_caller]
fn assert_removal_pending(receiver: &LocalRegion, gone: &str) {
    let refused = remove(receiver, gone);
    assert_eq!((refused.status, &refused.body["code"]), (503, &json!("membership_pending")));
    assert_eq!(refused.body["outcome"], "not_applied");
    assert_eq!(refused.body["regions"], json!(["b", "c"]));
    assert!(refused.body["detail"].as_str().unwrap().contains("lost"), "{refused:?}");
}

#[test]
fn a_majority_removes_a_member_that_is_gone_even_after_a_restart() {
    let mut cluster = cluster_with_table();
    cluster.at_mut("c").kill();
    cluster.at_mut("a").restart();
    let [a, b, _] = cluster.all();
    eventually("it is removed", || remove(b, "c").status == 204);
    CliRun::at(b, &["members", "remove", "c", "--lost"]).expect(0);
    assert_eq!(names(a), ["a", "b"]);
}

#[test]
fn the_last_survivor_removes_all_lost_members() {
    let mut cluster = cluster_with_table();
    for name in ["b", "c"] {
        cluster.at_mut(name).kill();
    }
    cluster.at_mut("a").restart();
    let a = cluster.at("a");
    assert_removal_pending(a, "c");
    assert_eq!(members(a)["epoch"], 0);
    let summary = |reply: &HttpReply| (reply.status, reply.body["regions"].clone());
    assert_eq!(summary(&remove(a, "b?lost=true")), (503, json!(["c"])));
    // The removal is decided, but b can no longer confirm it.
    assert_eq!(summary(&remove(a, "c?lost=true")), (503, json!(["b"])));
    remove(a, "b").expect(204);
    assert_eq!(names(a), ["a"]);
    a.define("alone", "register");
}

#[test]
fn a_member_that_keeps_the_group_from_its_founding_is_removed_as_lost() {
    let mut cluster = LocalCluster::unstarted(Distance::None, &short_timeout);
    cluster.start_together(&["a", "b"]);
    let [a, b, _] = cluster.all();
    eventually("only c is silent", || members(b)["agreement"]["silent"] == json!(["c"]));
    let refused = remove(b, "c").expect(503);
    assert_eq!(refused["code"], "membership_pending");
    assert_eq!(refused["outcome"], "not_applied");
    assert_eq!(refused["regions"], json!(["c"]));
    assert!(refused["detail"].as_str().unwrap().contains("lost"), "{refused}");

    eventually("it is removed", || remove(b, "c?lost=true").status == 204);
    assert_eq!(names(a), ["a", "b"]);
    eventually("a table is defined", || {
        a.call("PUT", "/v1/tables/notes", Some(&json!({"type": "register"}))).status < 300
    });
}
