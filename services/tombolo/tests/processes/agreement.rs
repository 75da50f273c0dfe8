//! Agreement between real processes: elections, relays, witnesses and promotion.

use std::time::Duration;

use serde_json::{Value, json};
use tombolo_settings::Settings;

use crate::support::{
    CliRun, Distance, HttpClient, LocalCluster, LocalRegion, RegionClient, WAIT_TIMEOUT, converge,
    copy_directory, eventually, replace_contents, until,
};

/// Shortens the wait for a dead member's confirmation.
fn short_timeout(settings: &mut Settings) {
    settings.replication.definition_timeout = Duration::from_secs(1);
}

pub(crate) fn agreement(region: &RegionClient) -> Value {
    region.call_admin("GET", "/v1/members").expect(200)["agreement"].clone()
}

#[track_caller]
pub(crate) fn wait_for_voters(region: &RegionClient, voters: &[&str]) {
    until(WAIT_TIMEOUT, "these voters have a leader", || {
        let now = agreement(region);
        let holds = now["voters"] == json!(voters) && now["leader"].is_string();
        holds.then_some(()).ok_or_else(|| now.to_string())
    });
}

/// Returns true if a majority agrees on a new table in time, even if not all members confirm it.
fn defines(region: &LocalRegion, table: &str) -> bool {
    let path = format!("/v1/tables/{table}");
    let defined = region.call("PUT", &path, Some(&json!({"type": "register"})));
    assert!(matches!(defined.status, 200 | 201 | 503), "{defined:?}");
    region.call("GET", &path, None).status == 200
}

pub(crate) fn promote(region: &LocalRegion) {
    eventually("it is promoted", || region.call_admin("POST", "/v1/promotion").status == 200);
}

/// `a` and `b` hold data. `c` is their witness, or does not run.
pub(crate) fn two_regions(has_witness: bool) -> LocalCluster {
    two_regions_with(has_witness, &short_timeout)
}

/// Starts the same with settings that `change` has changed.
pub(crate) fn two_regions_with(has_witness: bool, change: &dyn Fn(&mut Settings)) -> LocalCluster {
    let mut cluster = LocalCluster::unstarted(Distance::None, &|settings| {
        change(settings);
        let third = settings.cluster.regions.split_off(2);
        if has_witness || settings.region.name.as_str() == "c" {
            settings.cluster.witnesses = third;
        }
    });
    if has_witness {
        cluster.at_mut("c").spawn();
    }
    cluster.start_together(&["a", "b"]);
    cluster
}

#[test]
fn two_of_three_go_on_without_the_first_and_over_a_restart() {
    let mut cluster = LocalCluster::start_with(Distance::None, &short_timeout);
    for region in cluster.all() {
        wait_for_voters(region, &["a", "b", "c"]);
    }
    assert!(cluster.at("b").metric("tombolo_agreement_term") > 0.0);
    cluster.at_mut("a").kill();
    eventually("the others agree", || defines(cluster.at("c"), "one"));
    cluster.at_mut("b").kill();
    assert!(!defines(cluster.at("c"), "two"));
    cluster.at("c").put("one", "without_a_majority", 1);
    cluster.at_mut("b").start();
    eventually("they agree again", || defines(cluster.at("b"), "two"));
    eventually("only a is silent", || agreement(cluster.at("b"))["silent"] == json!(["a"]));
    cluster.at_mut("a").start();
    assert_eq!(cluster.converge().items, 1);
}

#[test]
fn a_paused_link_is_relayed_around() {
    let cluster = LocalCluster::start_with(Distance::None, &short_timeout);
    let [a, _, c] = cluster.all();
    wait_for_voters(c, &["a", "b", "c"]);
    a.control_link("c", "pause");
    eventually("both ends agree", || defines(c, "one") && defines(a, "two"));
    c.control_link("b", "pause");
    assert!(!defines(c, "three"));
}

#[test]
fn after_most_directories_are_lost_the_cluster_agrees_again_by_itself() {
    let mut cluster = LocalCluster::start_with(Distance::None, &short_timeout);
    wait_for_voters(cluster.at("c"), &["a", "b", "c"]);
    eventually("it is defined", || defines(cluster.at("c"), "before"));
    cluster.at("c").put("before", "k", 1);
    for name in ["a", "b"] {
        cluster.at_mut(name).kill_and_wipe();
    }
    cluster.start_together(&["a", "b"]);
    eventually("a new group agrees", || defines(cluster.at("b"), "after"));
    assert_eq!(cluster.converge().items, 1);
}

#[test]
fn two_regions_and_a_witness_survive_the_loss_of_the_first() {
    let mut cluster = two_regions(true);
    let [a, b, witness] = cluster.all();
    wait_for_voters(b, &["a", "b", "c"]);
    eventually("the witness is ready", || {
        HttpClient::new(witness.admin).call("GET", "/readyz", None).is_ok_and(|it| it.status == 200)
    });
    assert_eq!(a.describe()["members"], json!(["a", "b"]));
    cluster.at_mut("a").kill();
    let [_, b, witness] = cluster.all();
    eventually("the second agrees with the witness", || defines(b, "notes"));
    b.put("notes", "k", 1);
    assert!(witness.data_dir.join("agreement").exists());
    assert!(!witness.data_dir.join("journal").exists());
    cluster.at_mut("c").stop();
    assert!(!defines(cluster.at("b"), "alone"));
}

#[test]
fn an_operator_promotes_the_second_of_two_regions() {
    let mut cluster = two_regions(false);
    wait_for_voters(cluster.at("b"), &["a"]);
    let needless = cluster.at("b").call_admin("POST", "/v1/promotion").expect(200);
    assert_eq!(needless["without"], json!([]));
    cluster.at_mut("a").kill();
    let b = cluster.at("b");
    assert!(!defines(b, "notes"));
    promote(b);
    CliRun::at(b, &["members", "promote"]).expect_note("b needs no promotion");
    assert_eq!(agreement(b)["voters"], json!(["b"]));
    assert!(agreement(b)["term"].as_u64() > needless["agreement"]["term"].as_u64());
    eventually("it agrees alone", || defines(b, "notes"));

    // After a restart it cannot know that the first is still down.
    cluster.at_mut("b").crash_and_start();
    assert!(!defines(cluster.at("b"), "again"));
    promote(cluster.at("b"));
    eventually("it agrees alone again", || defines(cluster.at("b"), "again"));

    cluster.at_mut("a").start();
    let [a, b, _] = cluster.all();
    wait_for_voters(b, &["a"]);
    eventually("the first has its vote back", || defines(b, "later"));
    converge(&[a, b]);
}

#[test]
fn a_voter_that_was_put_back_hides_no_table() {
    let mut cluster = LocalCluster::start_with(Distance::None, &short_timeout);
    for region in cluster.all() {
        wait_for_voters(region, &["a", "b", "c"]);
    }
    eventually("it is defined", || defines(cluster.at("a"), "other"));
    cluster.converge();
    let snapshot = cluster.folder().join("snapshot");
    cluster.at_mut("c").kill();
    cluster.at_mut("b").kill();
    copy_directory(&cluster.at("b").data_dir, &snapshot);
    cluster.at_mut("b").start();
    eventually("a and b agree", || defines(cluster.at("a"), "orders"));
    cluster.at("a").put("orders", "1", "paid");
    cluster.at_mut("a").kill();
    cluster.at_mut("b").kill();
    replace_contents(&cluster.at("b").data_dir, &snapshot);
    cluster.start_together(&["b", "c"]);
    eventually("b and c agree", || defines(cluster.at("c"), "orders"));
    cluster.at("c").put("orders", "2", "paid");
    cluster.at_mut("a").start();
    assert_eq!(cluster.converge().items, 2);

    let a = cluster.at("a");
    let hidden = a.get("/v1/tables")["tables"][1].clone();
    assert_eq!(hidden["original_name"], "orders");
    let alias = hidden["name"].as_str().unwrap();
    for region in cluster.all() {
        let keys = ["orders", alias].map(|table| {
            region.get(&format!("/v1/tables/{table}/items"))["items"][0]["key"].clone()
        });
        assert!(keys == ["1", "2"] || keys == ["2", "1"], "{keys:?}");
    }
    assert!(CliRun::at(a, &["doctor"]).expect(4).out.contains(alias));
    eventually("the group agrees again", || defines(a, "later"));
    let path = format!("/v1/tables/{alias}");
    eventually("it is dropped", || a.call("DELETE", &path, None).status == 404);
    assert!(!CliRun::at(a, &["doctor"]).out.contains(alias));
}
