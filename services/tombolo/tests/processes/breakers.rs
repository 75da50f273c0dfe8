//! Circuit breakers open, report their cause, and close when the peer recovers.

use std::time::Duration;

use rustix::process::Signal;
use serde_json::{Value, json};
use tombolo_wan::LinkShape;

use crate::support::{
    CliRun, Distance, LocalCluster, LocalRegion, WAIT_TIMEOUT, eventually, item, led_by, until,
};

const CLOSED: [Option<&str>; 3] = [None; 3];

/// Waits until the replication, forwarding and quorum breakers of all `regions` towards `b` have these causes.
/// Returns the breakers.
fn wait_for(regions: &[&LocalRegion], causes: [Option<&str>; 3]) -> Vec<Value> {
    until(WAIT_TIMEOUT, &format!("the causes are {causes:?}"), || {
        let of = |region: &&LocalRegion| region.link("b")["breakers"].as_array().unwrap().clone();
        let breakers: Vec<_> = regions.iter().flat_map(of).collect();
        let mut pairs = breakers.iter().zip(causes.iter().cycle());
        let is_met = pairs.all(|(breaker, cause)| {
            breaker["cause"].as_str() == *cause && (breaker["state"] == "closed") == cause.is_none()
        });
        if is_met { Ok(breakers) } else { Err(Value::from(breakers).to_string()) }
    })
}

/// Defines a quorum table and a table at home in `b`, and uses both request paths from `a` to `b`.
fn define_tables(a: &LocalRegion) {
    for (table, strategy) in [
        ("carts", json!({"mode": "quorum", "preset": "balanced"})),
        ("orders", led_by("b", "async")),
    ] {
        a.define_with(table, "register", &strategy);
        a.put(table, "k", 0);
    }
}

fn assert_quorum_does_without_b(a: &LocalRegion) {
    a.put("carts", "k", 1);
    assert_eq!(a.value("carts", "k"), 1);
}

#[test]
fn the_breakers_of_a_stopped_region_open_and_say_why() {
    let cluster = LocalCluster::start();
    let [a, b, c] = cluster.all();
    a.define("notes", "register");
    define_tables(a);
    wait_for(&[a, c], CLOSED);

    b.process().freeze();
    for breaker in wait_for(&[a, c], [Some("silence"); 3]) {
        // A dial that has failed since then names its step too.
        let reason = breaker["reason"].as_str().unwrap();
        assert_eq!(
            reason.trim_start_matches("handshake failed: "),
            "timed out waiting for the peer"
        );
        assert_eq!(breaker["history"][0]["cause"], "silence");
    }
    for region in [a, c] {
        region.put("notes", "k?w=2", 1);
    }
    let refused = a.call("PUT", &item("orders", "k?wait_ms=0"), Some(&json!(1))).expect(503);
    assert_eq!([&refused["code"], &refused["outcome"]], ["home_unavailable", "not_applied"]);
    assert_quorum_does_without_b(a);
    let openings = r#"tombolo_breaker_openings_total{peer="b",path="replication",cause="silence"}"#;
    assert!(a.metric(openings) >= 1.0);
    // A breaker is half open during each trial.
    eventually("the metric shows it", || {
        a.metric(r#"tombolo_breaker_state{peer="b",path="quorum",state="open"}"#) > 0.0
    });
    until(WAIT_TIMEOUT, "the command shows it", || {
        let links = CliRun::at(a, &["links"]).expect(0).out;
        let is_shown =
            links.contains("the peer; breaker for replication, forwarding, quorum open since 20");
        is_shown.then_some(()).ok_or(links)
    });
    let shown = CliRun::at(a, &["links", "breakers"]).expect(0);
    assert!(
        shown.lines()[1..4].iter().all(|line| line.ends_with("waiting for the peer")),
        "{shown:?}"
    );

    b.process().signal(Signal::CONT);
    for breaker in wait_for(&[a, c], CLOSED) {
        assert_eq!(breaker["history"][0]["at"], breaker["since"]);
        assert_eq!(breaker["history"][1]["state"], "open");
    }
    a.put("orders", "k", 2);
    let history = CliRun::at(a, &["links", "history"]).expect(0).out;
    assert!(history.matches("timed out waiting for the peer").count() >= 3, "{history}");
}

#[test]
fn a_pause_and_a_crash_are_distinguished_from_silence() {
    let mut cluster = LocalCluster::start();
    let (b, others) = cluster.split_mut("b");
    others[0].control_link("b", "pause");
    b.control_link("c", "pause");
    wait_for(&others, [Some("paused"); 3]);
    others[0].control_link("b", "resume");
    b.control_link("c", "resume");
    wait_for(&others, CLOSED);
    b.kill();
    wait_for(&others, [Some("errors"); 3]);
}

#[test]
fn a_slow_link_is_avoided_while_its_replication_goes_on() {
    let delayed = |ms| LinkShape::with_delay(Duration::from_millis(ms));
    // A busy machine can break a connection, and a new one takes two of these round trips.
    let cluster = LocalCluster::start_with(Distance::Relay(delayed(1)), &|settings| {
        settings.replication.dial_timeout *= 4;
    });
    let a = cluster.at("a");
    define_tables(a);
    // The delay grows in steps, since one leap would be a silence.
    for ms in (1..=7).map(|step| step * 100) {
        cluster.wan().slow("a", "b", delayed(ms)).unwrap();
        eventually("the round trip shows it", || {
            let rtt = Duration::from_secs_f64(a.link("b")["rtt_ms"].as_f64().unwrap_or(0.0) / 1e3);
            rtt >= Duration::from_millis(2 * ms - 50)
        });
    }
    // The quorum does not wait for the probe to `b`, but the breaker still measures it.
    eventually("a probe is late", || {
        assert_eq!(a.value("carts", "k"), 0);
        a.link("b")["breakers"][2]["cause"] == "slowness"
    });
    wait_for(&[a], [None, Some("slowness"), Some("slowness")]);
    a.put("orders", "k", 1);
    assert!(a.metric("tombolo_detours_total") >= 1.0);
    assert_quorum_does_without_b(a);
    cluster.wan().slow("a", "b", delayed(1)).unwrap();
    wait_for(&[a], CLOSED);
    a.put("orders", "k", 2);
}
