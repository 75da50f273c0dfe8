//! Circuit breakers between real processes: they open soon, say why, and close when the peer is well.

use std::time::Duration;

use rustix::process::Signal;
use serde_json::Value;

use crate::support::{Asked, Cluster, PATIENCE, Region, until};

/// How soon the breakers towards a stopped region must open.
const OPEN_WITHIN: Duration = Duration::from_secs(2);

const CLOSED: [Option<&str>; 3] = [None; 3];

/// Waits until the replication, forwarding and quorum breakers of all `regions` towards `b` have these causes.
/// Returns the breakers.
fn wait_for(within: Duration, regions: &[&Region], causes: [Option<&str>; 3]) -> Vec<Value> {
    until(within, &format!("the causes are {causes:?}"), || {
        let of = |region: &&Region| region.link("b")["breakers"].as_array().unwrap().clone();
        let breakers: Vec<_> = regions.iter().flat_map(of).collect();
        let mut pairs = breakers.iter().zip(causes.iter().cycle());
        let is_met = pairs.all(|(breaker, cause)| {
            breaker["cause"].as_str() == *cause && (breaker["state"] == "closed") == cause.is_none()
        });
        if is_met { Ok(breakers) } else { Err(Value::from(breakers).to_string()) }
    })
}

#[test]
fn the_breakers_of_a_stopped_region_open_within_two_seconds_and_say_why() {
    let cluster = Cluster::start();
    let [a, b, c] = cluster.all();
    a.define("notes", "register");
    wait_for(PATIENCE, &[a, c], CLOSED);

    b.process().signal(Signal::STOP);
    for breaker in wait_for(OPEN_WITHIN, &[a, c], [Some("silence"); 3]) {
        assert_eq!(breaker["reason"], "it was silent for too long");
        assert_eq!(breaker["history"][0]["cause"], "silence");
    }
    for region in [a, c] {
        region.put("notes", "k?w=2", 1);
    }
    let openings = r#"tombolo_breaker_openings_total{peer="b",path="replication",cause="silence"}"#;
    assert!(a.metric(openings) >= 1.0);
    assert!(a.metric(r#"tombolo_breaker_state{peer="b",path="quorum",state="open"}"#) > 0.0);
    let links = Asked::of(a, &["links"]).expect(0).out;
    assert!(links.contains("too long; replication, forwarding, quorum open since 20"), "{links}");
    let shown = Asked::of(a, &["links", "breakers"]).expect(0);
    assert!(
        shown.lines()[1..4].iter().all(|line| line.ends_with("silent for too long")),
        "{shown:?}"
    );

    b.process().signal(Signal::CONT);
    for breaker in wait_for(PATIENCE, &[a, c], CLOSED) {
        assert_eq!(breaker["history"][0]["at"], breaker["since"]);
        assert_eq!(breaker["history"][1]["state"], "open");
    }
    let history = Asked::of(a, &["links", "history"]).expect(0).out;
    assert!(history.matches("it was silent for too long").count() >= 3, "{history}");
}

#[test]
fn a_pause_and_a_crash_are_told_from_silence() {
    let mut cluster = Cluster::start();
    let (b, others) = cluster.one_of("b");
    others[0].steer("b", "pause");
    b.steer("c", "pause");
    wait_for(PATIENCE, &others, [Some("paused"); 3]);
    others[0].steer("b", "resume");
    b.steer("c", "resume");
    wait_for(PATIENCE, &others, CLOSED);
    b.kill();
    wait_for(PATIENCE, &others, [Some("errors"); 3]);
}
