//! A wrong clock loses no data, blocks no region, and is reported.

mod corrected;
mod outvoted;

use std::time::{Duration, SystemTime};

use serde_json::{Value, json};
use tombolo_api::rfc3339;
use tombolo_settings::Settings;

use crate::state_transfer;
use crate::support::{Distance, LocalCluster, LocalRegion, eventually, item};

const HALF_AN_HOUR_MS: i64 = 1_800_000;
const DAY_MS: i64 = 86_400_000;
const MONTH_MS: i64 = 30 * DAY_MS;

/// Restarts a region with its clock shifted by `offset_ms`.
fn set_clock(cluster: &mut LocalCluster, region: &str, offset_ms: i64) {
    cluster.at_mut(region).stop();
    cluster.at(region).set_clock(offset_ms);
    cluster.at_mut(region).start();
}

/// Waits until `region` knows that its peers dispute its clock.
fn await_outvoted(region: &LocalRegion) {
    eventually("it knows that its own clock is wrong", || {
        let mut peers = ["a", "b", "c"].into_iter().filter(|peer| *peer != region.name);
        peers.all(|peer| region.link(peer)["wrong_clock"] == json!([region.name]))
    });
}

/// Returns true if `time` is within an hour of the present.
fn is_present(time: &Value) -> bool {
    let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap();
    let hour = Duration::from_hours(1);
    let [from, until] = [now.saturating_sub(hour), now + hour]
        .map(|since| rfc3339(since.as_millis().try_into().unwrap()));
    (from.as_str()..until.as_str()).contains(&time.as_str().unwrap())
}

/// Sets the clock of `a` ahead and that of `b` behind by `offset_ms`.
fn shifted(offset_ms: i64) -> impl Fn(&mut Settings) {
    move |settings| {
        settings.clock.offset_ms = match settings.region.name.as_str() {
            "a" => offset_ms,
            "b" => -offset_ms,
            _ => 0,
        };
    }
}

fn written_at(region: &LocalRegion, key: &str) -> String {
    let shown = region.get(&item("notes", key));
    shown["written_at"].as_str().unwrap().to_owned()
}

/// Waits until `value` is visible in `region`.
fn wait_visible(region: &LocalRegion, key: &str, value: &str) {
    eventually("it shows what was written elsewhere", || region.value("notes", key) == value);
}

#[test]
fn last_write_wins_loses_nothing_where_clocks_are_an_hour_apart() {
    let cluster = LocalCluster::start_with(Distance::None, &|settings| {
        shifted(HALF_AN_HOUR_MS)(settings);
        settings.leader.clock_skew_max = Duration::from_hours(1);
    });
    let [a, b, c] = cluster.all();
    a.define("notes", "register");
    cluster.converge();
    // A write is ordered after the writes that its region has applied, regardless of clocks.
    a.put("notes", "seen", "first");
    wait_visible(b, "seen", "first");
    let first = written_at(b, "seen");
    b.put("notes", "seen", "second");
    assert!(written_at(b, "seen") >= first);
    wait_visible(c, "seen", "second");
    c.put("notes", "seen", "third");
    assert!(written_at(c, "seen") >= first);
    for region in [a, b] {
        wait_visible(region, "seen", "third");
    }
    // The concurrent write with the later clock wins, and the other is kept as a conflict.
    cluster.control_links_of("a", "pause");
    a.put("notes", "unseen", "ahead");
    b.put("notes", "unseen", "behind");
    cluster.control_links_of("a", "resume");
    cluster.converge();
    for region in cluster.all() {
        let listed = region.get("/v1/conflicts?table=notes");
        let conflicts = listed["conflicts"].as_array().unwrap();
        assert_eq!(conflicts.len(), 1, "{listed}");
        assert_eq!(conflicts[0]["lost"]["value"], "behind");
        assert_eq!(region.value("notes", "unseen"), "ahead");
    }
}

#[test]
fn stamps_do_not_go_back_when_a_clock_is_set_back() {
    let mut cluster = LocalCluster::start_with(Distance::None, &|settings| {
        shifted(HALF_AN_HOUR_MS)(settings);
        settings.leader.clock_skew_max = Duration::from_hours(1);
    });
    cluster.at("a").define("notes", "register");
    let put = |cluster: &LocalCluster, value: &str| {
        cluster.at("a").put("notes", "k", value);
        written_at(cluster.at("a"), "k")
    };
    let before = put(&cluster, "ahead");
    set_clock(&mut cluster, "a", 0);
    let after = put(&cluster, "set back");
    // The stamp's counter advances within one millisecond, so the later write wins.
    assert!(after >= before, "{before} {after}");
    cluster.converge();
    assert_eq!(cluster.at("c").value("notes", "k"), "set back");
    assert!(cluster.at("a").metric("tombolo_clock_ahead_seconds") > 1_000.0);
}

/// A write stamped a month ahead replicates at once, as do its successors. After the clock is corrected, only
/// that item's timestamp is affected.
#[test]
fn a_clock_that_was_a_month_ahead_holds_nobody_up() {
    let mut cluster = LocalCluster::start();
    cluster.at("a").define("notes", "register");
    cluster.converge();
    // Behind a cut, no majority corrects the stamp.
    cluster.control_links_of("a", "pause");
    set_clock(&mut cluster, "a", MONTH_MS);
    {
        let [a, b, c] = cluster.all();
        a.put("notes", "k", "ahead");
        cluster.control_links_of("a", "resume");
        for region in [b, c] {
            wait_visible(region, "k", "ahead");
            eventually("it is known whose clock is wrong", || {
                region.link("a")["wrong_clock"] == json!(["a"])
            });
            let ahead_s = region.metric("tombolo_wrong_clock_seconds{region=\"a\"}");
            assert!((2_500_000.0..2_700_000.0).contains(&ahead_s), "{ahead_s}");
            // Other clocks advance by at most the maximum clock skew.
            assert!(region.metric("tombolo_clock_ahead_seconds") <= 1.0);
        }
        await_outvoted(a);
        b.put("notes", "k", "on top");
        assert!(written_at(b, "k") >= written_at(c, "k"));
        for region in [a, c] {
            wait_visible(region, "k", "on top");
        }
    }
    set_clock(&mut cluster, "a", 0);
    let [a, b, c] = cluster.all();
    a.put("notes", "new", "right again");
    a.put("notes", "k", "last");
    for region in [b, c] {
        wait_visible(region, "new", "right again");
        wait_visible(region, "k", "last");
        eventually("no clock is wrong", || region.link("a")["wrong_clock"] == json!([]));
    }
    let started_at = a.describe()["started_at"].as_str().unwrap().to_owned();
    assert_eq!(written_at(b, "new")[..7], started_at[..7], "it has the time of today");
    cluster.converge();
}

/// The idempotency record is stamped a month ago, but must not expire early.
#[test]
fn an_idempotent_request_applies_once_with_a_clock_a_month_behind() {
    let mut cluster = LocalCluster::start_with(Distance::None, &|settings| {
        settings.requests.idempotency_ttl = Duration::from_hours(1);
    });
    cluster.at("a").define("hits", "counter");
    cluster.converge();
    let increment = |region: &LocalRegion| {
        let key = [("Idempotency-Key", "order-17")];
        let body = br#"{"increment":1}"#;
        let reply = region.client().send("PATCH", &item("hits", "k"), &key, body);
        reply.unwrap().expect(200)
    };
    cluster.control_links_of("a", "pause");
    set_clock(&mut cluster, "a", -MONTH_MS);
    let first = increment(cluster.at("a"));
    cluster.control_links_of("a", "resume");
    cluster.converge();
    assert_eq!(increment(cluster.at("b")), first);
    set_clock(&mut cluster, "a", 0);
    for region in cluster.all() {
        assert_eq!(increment(region), first);
        assert_eq!(region.value("hits", "k"), 1);
    }
}

/// The future stamp is part of the region's state, so state transfer must accept it too.
#[test]
fn a_region_catches_up_with_one_whose_clock_was_a_month_ahead() {
    let mut cluster = state_transfer::cluster_of_short_logs(&|_| {});
    cluster.at("a").define("notes", "register");
    cluster.converge();
    cluster.control_links_of("a", "pause");
    set_clock(&mut cluster, "a", MONTH_MS);
    cluster.at("a").put("notes", "k", "ahead");
    set_clock(&mut cluster, "a", 0);
    state_transfer::write_many(cluster.at("a"), 7);
    cluster.control_links_of("a", "resume");
    for region in ["b", "c"].map(|name| cluster.at(name)) {
        eventually("it has caught up", || {
            let reply = region.call("GET", &item("notes", "k"), None);
            reply.status == 200 && reply.body["value"] == "ahead"
        });
        region.put("notes", "of-it", 1);
    }
}
