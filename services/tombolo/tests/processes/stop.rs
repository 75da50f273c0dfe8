//! A suspended region affects its peers only by the lag, which they report accurately.

use rustix::process::Signal;

use crate::support::{LocalCluster, eventually};

/// A lag that a healthy link never reaches.
const LAG_MS: u64 = 500;
/// The duration of the suspension, as the peers measure it.
const STOPPED_MS: u64 = 4_000;

#[test]
fn the_lag_to_a_stopped_region_rises_while_the_others_go_on() {
    let cluster = LocalCluster::start();
    let [a, b, c] = cluster.all();
    a.define("notes", "register");
    b.put("notes", "before", 0);
    cluster.converge();
    let lag = || a.link_number("b", "inbound_lag_ms");
    eventually("nothing is behind", || lag() < LAG_MS);

    b.process().freeze();
    eventually("the lag shows it", || lag() > LAG_MS);
    let mut last = lag();
    for nth in 0_u64.. {
        a.put("notes", "of_a", nth);
        c.put("notes", "of_c", nth);
        eventually("a's write is in c", || c.value("notes", "of_a") == nth);
        eventually("c's write is in a", || a.value("notes", "of_c") == nth);
        eventually("the lag to c is low", || a.link_number("c", "inbound_lag_ms") < LAG_MS);
        let now = lag();
        assert!(now >= last, "{now} ms after {last} ms");
        last = now;
        if now > STOPPED_MS {
            break;
        }
    }
    a.wait_link("b", "down");
    assert_ne!(a.link("b")["breaker"], "closed");

    b.process().signal(Signal::CONT);
    for peer in ["a", "c"] {
        eventually("the lag falls back", || {
            cluster.at(peer).link_number("b", "inbound_lag_ms") < LAG_MS
                && b.link_number(peer, "inbound_lag_ms") < LAG_MS
        });
    }
    let summary = cluster.converge();
    assert_eq!(summary.items, 3);
    for [one, other] in [["a", "b"], ["b", "a"], ["b", "c"], ["c", "b"]] {
        cluster.at(one).wait_link(other, "up");
        assert_eq!(cluster.at(one).link(other)["breaker"], "closed");
    }
}

#[test]
fn a_restart_while_a_peer_is_away_does_not_make_the_lag_smaller() {
    let mut cluster = LocalCluster::start();
    cluster.at_mut("b").kill();
    let lag = |cluster: &LocalCluster| cluster.at("a").link_number("b", "inbound_lag_ms");
    eventually("the lag shows it", || lag(&cluster) > STOPPED_MS);

    let before = lag(&cluster);
    cluster.at_mut("a").crash_and_start();
    assert!(lag(&cluster) >= before, "{} ms after {before} ms", lag(&cluster));

    cluster.at_mut("b").start();
    eventually("the lag falls back", || lag(&cluster) < LAG_MS);
}
