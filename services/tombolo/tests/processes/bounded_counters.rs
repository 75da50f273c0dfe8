//! A bounded counter sells all of its stock and no more, whichever regions the buyers ask.

mod borrowing;
mod inheritance;
mod lifecycle;

use std::thread;

use serde_json::{Value, json};

use crate::strategies::{isolate, reconnect};
use crate::support::{HttpReply, LocalCluster, LocalRegion, NAMES, WAIT_TIMEOUT, item, until};

const BORROW_ROUNDS: &str = "tombolo_borrow_rounds_total";

/// Starts three regions with the table `stock`.
fn cluster_with_table() -> LocalCluster {
    let cluster = LocalCluster::start();
    cluster.at("a").define("stock", "bounded_counter");
    cluster
}

/// Starts three regions that share `value` units of `tea`.
fn cluster_with_tea(value: i64) -> LocalCluster {
    let cluster = cluster_with_table();
    stock(&cluster, "tea", value);
    cluster
}

/// Creates a counter with a floor of 0, and waits until it has spread.
fn stock(cluster: &LocalCluster, key: &str, value: i64) {
    cluster.at("a").put("stock", key, json!({"value": value}));
    wait_spread(cluster, key, value / 5);
}

/// Waits until all regions know that each has a share of at least `least`.
fn wait_spread(cluster: &LocalCluster, key: &str, least: i64) {
    until(WAIT_TIMEOUT, "the shares have spread", || {
        let seen = cluster.all().map(|region| shares(region, key));
        let has_spread = seen.iter().all(|it| *it == seen[0] && it.iter().all(|it| *it >= least));
        has_spread.then_some(()).ok_or_else(|| format!("{seen:?}"))
    });
    cluster.converge();
}

/// Returns the shares of `a`, `b` and `c`, as `region` knows them.
fn shares(region: &LocalRegion, key: &str) -> [i64; 3] {
    let shown = region.call("GET", &item("stock", key), None).body;
    NAMES.map(|name| shown["shares"][name].as_i64().unwrap_or_default())
}

/// Decrements `target`, a key with an optional query.
fn take(region: &LocalRegion, target: &str, amount: i64) -> HttpReply {
    region.call("PATCH", &item("stock", target), Some(&json!({"decrement": amount})))
}

/// Returns the code of a 409 without effect.
#[track_caller]
fn refusal(reply: &HttpReply) -> &str {
    let seen = (reply.status, reply.body["outcome"].as_str());
    assert_eq!(seen, (409, Some("not_applied")), "{}", reply.text());
    reply.body["code"].as_str().unwrap()
}

/// Lets `buyers` ask for one unit of `tea` each, four at a time. Returns the number sold.
fn serve(region: &LocalRegion, buyers: i64) -> i64 {
    let buy = |_| match take(region, "tea?timeout_ms=500", 1) {
        reply if reply.status == 200 => {
            assert!(reply.body["value"].as_i64().unwrap() >= 0, "{}", reply.text());
            1
        }
        reply => {
            assert!(["below_floor", "allowance_exhausted"].contains(&refusal(&reply)));
            0
        }
    };
    thread::scope(|scope| {
        let queue = |first| scope.spawn(move || (first..buyers).step_by(4).map(buy).sum::<i64>());
        [0, 1, 2, 3].map(queue).into_iter().map(|queue| queue.join().unwrap()).sum()
    })
}

/// Sells single units of `key` until the cluster has none. Returns the number sold.
fn sell_out(region: &LocalRegion, key: &str) -> i64 {
    let mut sold = 0;
    until(WAIT_TIMEOUT, "the stock is sold out", || {
        let mut reply = take(region, key, 1);
        while reply.status == 200 {
            sold += 1;
            reply = take(region, key, 1);
        }
        (refusal(&reply) == "below_floor").then_some(sold).ok_or_else(|| reply.text())
    })
}

/// Runs `work` in all regions at once.
fn everywhere<T: Send>(cluster: &LocalCluster, work: impl Fn(&LocalRegion) -> T + Sync) -> [T; 3] {
    let work = &work;
    thread::scope(|scope| {
        cluster.all().map(|region| scope.spawn(move || work(region))).map(|it| it.join().unwrap())
    })
}

/// Pauses all links, or resumes them.
fn control_all_links(cluster: &LocalCluster, action: &str, state: &str) {
    cluster.control_links(action);
    cluster.wait_links(state);
}

fn deficits(region: &LocalRegion) -> Value {
    region.describe()["deficits"].take()
}

#[track_caller]
fn assert_sold_out(cluster: &LocalCluster, key: &str) {
    cluster.converge();
    for region in cluster.all() {
        assert_eq!((region.value("stock", key), shares(region, key)), (json!(0), [0; 3]));
        assert_eq!(deficits(region), json!({"count": 0, "items": []}));
    }
}

#[test]
fn three_partitioned_regions_sell_100_items_to_300_buyers_once() {
    let cluster = cluster_with_tea(100);
    control_all_links(&cluster, "pause", "paused");
    // No region can ask another, so each sale is one without a round trip.
    let apart: i64 = everywhere(&cluster, |region| serve(region, 100)).iter().sum();
    assert!((95..=100).contains(&apart), "{apart}");
    control_all_links(&cluster, "resume", "up");
    assert_eq!(apart + sell_out(cluster.at("b"), "tea"), 100);
    assert_sold_out(&cluster, "tea");
}

#[test]
fn a_partitioned_region_with_all_buyers_sells_its_share_and_the_rest_after_healing() {
    let cluster = cluster_with_tea(100);
    control_all_links(&cluster, "pause", "paused");
    let c = cluster.at("c");
    let [.., share] = shares(c, "tea");
    assert_eq!(serve(c, 300), share);
    control_all_links(&cluster, "resume", "up");
    assert_eq!(sell_out(c, "tea"), 100 - share);
    assert_sold_out(&cluster, "tea");
}

#[test]
fn three_connected_regions_sell_100_items_to_300_buyers_once() {
    let cluster = cluster_with_tea(100);
    let sold: i64 = everywhere(&cluster, |region| serve(region, 100)).iter().sum();
    assert_eq!(sold + sell_out(cluster.at("a"), "tea"), 100);
    assert_sold_out(&cluster, "tea");
}

#[test]
fn an_increment_spreads_to_all_regions() {
    let cluster = cluster_with_tea(0);
    cluster.converge();
    cluster.at("c").increment("stock", "tea", 300);
    wait_spread(&cluster, "tea", 60);
    for region in cluster.all() {
        assert_eq!(take(region, "tea", 30).status, 200);
        assert!(region.metric(BORROW_ROUNDS) < 1.0);
    }
    assert!(cluster.at("c").metric("tombolo_share_transfers_total") >= 1.0);
}

#[test]
fn shares_follow_demand_before_the_region_runs_out() {
    let cluster = cluster_with_tea(90_000);
    let b = cluster.at("b");
    take(b, "tea", 10_000).expect(200);
    until(WAIT_TIMEOUT, "the selling region holds more than it began with", || {
        let [a, own, c] = shares(b, "tea");
        (own > 35_000).then_some(()).ok_or_else(|| format!("{a} {own} {c}"))
    });
    assert!(b.metric(BORROW_ROUNDS) < 1.0);
}

#[test]
fn a_region_keeps_what_is_left_of_its_share_through_a_crash() {
    let mut cluster = cluster_with_tea(90);
    take(cluster.at("c"), "tea", 2).expect(200);
    cluster.at_mut("c").crash_and_start();
    cluster.converge();
    isolate(&cluster, "c");
    let [.., share] = shares(cluster.at("c"), "tea");
    assert!(share >= 28, "{share}");
    assert_eq!(serve(cluster.at("c"), 90), share);
    reconnect(&cluster, "c");
    assert_eq!(sell_out(cluster.at("c"), "tea"), 88 - share);
    assert_sold_out(&cluster, "tea");
}
