//! The share of a lost directory or a removed region is spent once, and a deficit raises an alarm.

use std::fs;

use serde_json::json;

use super::{assert_sold_out, cluster_with_tea, deficits, refusal, sell_out, serve, shares, take};
use crate::members::{add, joining_region};
use crate::support::{LocalCluster, WAIT_TIMEOUT, converge, copy_directory, eventually, until};

const DEFICITS: &str = "tombolo_oversold_items";

/// Pauses or resumes the links of `name` with `peers`, at the peers, which keep their directories.
fn control_at(cluster: &LocalCluster, peers: &[&str], name: &str, action: &str) {
    for peer in peers {
        cluster.at(peer).control_link(name, action);
        if action == "pause" {
            cluster.at(name).wait_link(peer, "paused");
        }
    }
}

#[test]
fn a_new_incarnation_spends_its_predecessor_s_share_only_after_every_member_has_reported() {
    let mut cluster = cluster_with_tea(90);
    for name in ["b", "c"] {
        control_at(&cluster, &["a"], name, "pause");
    }
    // Only b learns of this sale.
    take(cluster.at("c"), "tea?w=2", 10).expect(200);
    cluster.at_mut("c").kill();
    cluster.at_mut("b").stop();
    fs::remove_dir_all(&cluster.at("c").data_dir).unwrap();
    let [reachable, ..] = shares(cluster.at("a"), "tea");
    for name in ["b", "c"] {
        control_at(&cluster, &["a"], name, "resume");
    }
    cluster.at_mut("c").start_and_catch_up();

    let c = cluster.at("c");
    assert_eq!(c.value("stock", "tea"), 90);
    eventually("c borrows all of a's share", || take(c, "tea", reachable).status == 200);
    assert_eq!(serve(c, 8), 0);
    assert_eq!(refusal(&take(c, "tea?timeout_ms=500", 1)), "allowance_exhausted");

    cluster.at_mut("b").start();
    assert_eq!(sell_out(cluster.at("c"), "tea"), 90 - 10 - reachable);
    assert_sold_out(&cluster, "tea");
}

#[test]
fn regions_that_restart_during_an_outage_sell_their_shares_and_no_more() {
    let mut cluster = cluster_with_tea(90);
    control_at(&cluster, &["b"], "a", "pause");
    // Only c confirms this sale, and then falls silent.
    take(cluster.at("a"), "tea?w=2", 10).expect(200);
    cluster.at_mut("c").kill();
    control_at(&cluster, &["b"], "a", "resume");
    for name in ["a", "b"] {
        cluster.at_mut(name).crash_and_start();
    }

    let [a, b, _] = cluster.all();
    converge(&[a, b]);
    let [of_a, of_b, of_c] = shares(a, "tea");
    assert_eq!(of_a + of_b + of_c, 80);
    eventually("a sells both shares", || take(a, "tea", of_a + of_b).status == 200);
    assert_eq!(refusal(&take(a, "tea?timeout_ms=500", 1)), "allowance_exhausted");

    cluster.at_mut("c").start();
    assert_eq!(sell_out(cluster.at("c"), "tea"), of_c);
    assert_sold_out(&cluster, "tea");
}

#[test]
fn an_outdated_directory_waits_for_every_member_even_after_a_restart() {
    let mut cluster = cluster_with_tea(90);
    let directory = cluster.at("a").data_dir.clone();
    let copy = directory.with_extension("copy");
    cluster.at_mut("a").stop();
    copy_directory(&directory, &copy);
    cluster.at_mut("a").start();
    eventually("a sells", || take(cluster.at("a"), "tea", 1).status == 200);
    cluster.converge();
    cluster.at_mut("c").kill();
    cluster.at_mut("a").kill_and_wipe();
    fs::rename(&copy, &directory).unwrap();
    cluster.at_mut("a").start_and_catch_up();
    converge(&[cluster.at("a"), cluster.at("b")]);
    // No peer knows more at this start.
    cluster.at_mut("a").restart();

    let a = cluster.at("a");
    a.wait_link("b", "up");
    let [of_a, of_b, _] = shares(a, "tea");
    assert_eq!(refusal(&take(a, "tea", of_a + of_b)), "allowance_exhausted");
    cluster.at_mut("c").start();
    assert_eq!(sell_out(cluster.at("a"), "tea"), 89);
}

#[test]
fn the_members_inherit_the_share_of_a_removed_region() {
    let cluster = cluster_with_tea(90);
    let [a, b, c] = cluster.all();
    take(c, "tea?w=2", 10).expect(200);
    eventually("it is removed", || a.call_admin("DELETE", "/v1/members/c").status == 204);
    assert_eq!(sell_out(b, "tea"), 80);
    eventually("c knows that it is removed", || c.describe()["is_member"] == false);
    assert_eq!(refusal(&take(c, "tea", 1)), "not_a_member");
    converge(&[a, b]);
    assert_eq!((a.value("stock", "tea"), shares(a, "tea")), (json!(0), [0; 3]));
}

#[test]
fn the_members_inherit_the_share_of_a_lost_region() {
    let mut cluster = cluster_with_tea(90);
    take(cluster.at("c"), "tea?w=2", 10).expect(200);
    cluster.at_mut("c").kill();
    let [a, b, _] = cluster.all();
    assert_eq!(refusal(&take(a, "tea?timeout_ms=500", 80)), "allowance_exhausted");
    eventually("it is removed", || b.call_admin("DELETE", "/v1/members/c?lost=true").status == 204);
    assert_eq!(sell_out(a, "tea"), 80);
}

#[test]
fn a_new_member_sells_too() {
    let cluster = cluster_with_tea(40);
    let mut d = joining_region(&cluster, "d");
    d.start();
    eventually("it is added", || add(cluster.at("a"), &d).status < 300);
    d.wait_caught_up();
    assert_eq!(sell_out(&d, "tea"), 40);
}

#[test]
fn sales_that_return_after_their_share_was_inherited_raise_an_alarm_until_it_is_made_up() {
    let mut cluster = cluster_with_tea(90);
    control_at(&cluster, &["a", "b"], "c", "pause");
    take(cluster.at("c"), "tea", 10).expect(200);
    cluster.at_mut("c").kill();
    let directory = cluster.at("c").data_dir.clone();
    let lost = directory.with_extension("lost");
    fs::rename(&directory, &lost).unwrap();
    control_at(&cluster, &["a", "b"], "c", "resume");
    cluster.at_mut("c").start_and_catch_up();
    assert_eq!(sell_out(cluster.at("c"), "tea"), 90);
    assert_sold_out(&cluster, "tea");

    cluster.at_mut("c").stop();
    fs::remove_dir_all(&directory).unwrap();
    fs::rename(&lost, &directory).unwrap();
    cluster.at_mut("c").start_and_catch_up();
    let alarm = json!({"count": 1, "items": [{"table": "stock", "key": "tea", "amount": 10}]});
    for region in cluster.all() {
        until(WAIT_TIMEOUT, "the deficit shows", || {
            let shown = deficits(region);
            (shown == alarm).then_some(()).ok_or_else(|| shown.to_string())
        });
        assert!(region.metric(DEFICITS) >= 1.0);
        assert_eq!(region.value("stock", "tea"), -10);
        assert_eq!(sell_out(region, "tea"), 0);
    }

    cluster.at("b").increment("stock", "tea", 15);
    for region in cluster.all() {
        eventually("the alarm ends", || region.metric(DEFICITS) < 1.0);
    }
    assert_eq!(sell_out(cluster.at("a"), "tea"), 5);
    eventually("the negative share is made up", || shares(cluster.at("a"), "tea") == [0; 3]);
    assert_sold_out(&cluster, "tea");
}
