//! Every event that may have lost acknowledged writes is on record, and no other.

use serde_json::{Value, json};

use crate::strategies::isolate;
use crate::support::{
    CliRun, LocalCluster, LocalRegion, copy_directory, eventually, home_at, item, replace_contents,
};

/// Returns the region and the cause of each loss that `region` lists.
fn losses(region: &LocalRegion) -> Value {
    let members = region.call_admin("GET", "/v1/members").expect(200);
    let losses = members["losses"].as_array().unwrap().iter();
    losses.map(|loss| json!([loss["region"], loss["cause"]])).collect()
}

#[test]
fn a_failover_report_is_incomplete_after_the_former_home_has_lost_its_disk() {
    let mut cluster = LocalCluster::start();
    let [a, b, _] = cluster.all();
    a.define_with("orders", "register", &home_at("b", "async"));
    b.call("PUT", &item("orders", "1?w=3"), Some(&json!("paid"))).expect(201);
    isolate(&cluster, "b");
    b.put("orders", "2", "paid");
    cluster.at_mut("b").kill_and_wipe();
    let path = "/v1/tables/orders/home";
    let unplanned = json!({"region": "a", "kind": "unplanned"});
    cluster.at("a").send_admin("POST", path, Some(&unplanned)).expect(200);
    cluster.at_mut("b").start_and_catch_up();

    let a = cluster.at("a");
    eventually("the former home is back", || {
        let report = a.call_admin("GET", path).expect(200);
        assert_eq!(report["stranded_complete"], false, "{report}");
        report["deposed"] == json!([])
    });
    assert_eq!(losses(a), json!([["b", "empty"]]));
    let event = "b came back empty at ";
    assert!(CliRun::at(a, &["failover", "orders"]).out.contains(&format!("note: {event}")));
    assert!(CliRun::at(a, &["doctor"]).out.contains(&format!("warning (losses): {event}")));
    assert!(CliRun::at(a, &["members"]).expect(0).out.contains("LAST KNOWN CHANGES"));
    assert!(a.call_admin("GET", "/console").text().contains("Writes of b may be lost"));
}

#[test]
fn losses_behind_a_cut_are_recorded_late_and_restarts_are_not() {
    let mut cluster = LocalCluster::start();
    cluster.at("a").define("notes", "register");
    let directory = cluster.at("b").data_dir.clone();
    let copy = directory.with_extension("copy");
    cluster.at_mut("b").stop();
    copy_directory(&directory, &copy);
    cluster.at_mut("b").start();
    cluster.at("b").put("notes", "k", 1);
    cluster.converge();

    // Region c has never written, so only its vote shows that it had a directory.
    for name in ["a", "b"] {
        cluster.at_mut(name).kill();
    }
    cluster.at_mut("c").kill_and_wipe();
    replace_contents(&directory, &copy);
    cluster.start_together(&["b", "c"]);
    cluster.at_mut("b").crash_and_start();
    cluster.at_mut("a").start();

    let both = [json!(["b", "outdated"]), json!(["c", "empty"])];
    for region in cluster.all() {
        eventually("both are listed", || {
            let listed = losses(region);
            both.iter().all(|loss| listed.as_array().unwrap().contains(loss))
        });
    }
    cluster.at_mut("b").crash_and_start();
    cluster.converge();
    assert_eq!(losses(cluster.at("a")).as_array().unwrap().len(), 2);
}

#[test]
fn a_removal_as_lost_is_recorded_once_and_a_join_is_not() {
    let mut cluster = LocalCluster::start();
    cluster.at("a").define("notes", "register");
    cluster.at("c").put("notes", "k", 1);
    cluster.converge();
    cluster.at_mut("c").kill_and_wipe();
    let [a, b, c] = cluster.all();
    for _ in 0..2 {
        eventually("it is removed", || {
            a.call_admin("DELETE", "/v1/members/c?lost=true").status == 204
        });
    }
    eventually("b lists it", || losses(b) == json!([["c", "removed"]]));

    let member = json!({"region": "c", "replication": c.replication.to_string()});
    a.send_admin("POST", "/v1/members", Some(&member)).expect(201);
    cluster.at_mut("c").start_and_catch_up();
    let c = cluster.at("c");
    eventually("it counts", || {
        c.call_admin("GET", "/v1/members").expect(200)["members"][2]["joining"] == false
    });
    assert_eq!(losses(c), json!([["c", "removed"]]));
}

#[test]
fn an_old_copy_that_is_noticed_late_counts_for_no_quorum_until_it_has_heard_all() {
    let mut cluster = LocalCluster::start();
    cluster.at("a").define("notes", "register");
    let directory = cluster.at("b").data_dir.clone();
    let copy = directory.with_extension("copy");
    cluster.at_mut("b").stop();
    copy_directory(&directory, &copy);
    cluster.at_mut("b").start();
    cluster.at("b").put("notes", "k", 1);
    cluster.converge();

    for name in ["a", "b", "c"] {
        cluster.at_mut(name).kill();
    }
    replace_contents(&directory, &copy);
    cluster.at_mut("b").start();
    cluster.at_mut("a").start();
    eventually("a lists it", || losses(cluster.at("a")) == json!([["b", "outdated"]]));
    let read = |cluster: &LocalCluster| {
        cluster.at("a").call("GET", "/v1/tables/notes/items/k?r=2&timeout_ms=500", None).status
    };
    assert_eq!(read(&cluster), 503);
    cluster.at_mut("c").start();
    eventually("the quorum answers", || read(&cluster) == 200);
}
