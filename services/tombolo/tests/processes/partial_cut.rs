//! If one link is paused, slow or cut, changes are relayed around it in causal order, and the link reports
//! its state.

use std::thread;
use std::time::Duration;

use serde_json::{Value, json};
use tombolo_wan::LinkShape;

use crate::support::{Distance, LocalCluster, LocalRegion, WAIT_TIMEOUT, eventually, until};

/// Waits until both ends of the link between `a` and `c` show it paused.
fn wait_paused(cluster: &LocalCluster) {
    until(WAIT_TIMEOUT, "both ends show the pause", || {
        let states = [("a", "c"), ("c", "a")].map(|(one, other)| {
            let link = cluster.at(one).link(other);
            link["state"].as_str().unwrap().to_owned()
        });
        if states == ["paused", "paused"] { Ok(()) } else { Err(format!("{states:?}")) }
    });
}

#[test]
fn changes_are_relayed_around_a_paused_link() {
    let cluster = LocalCluster::start();
    let [a, b, c] = cluster.all();
    a.define("notes", "register");
    cluster.wait_links("up");
    a.control_link("c", "pause");
    wait_paused(&cluster);
    let carried = || {
        [(a, "c"), (c, "a")].map(|(region, peer)| {
            ["bytes_sent", "bytes_received", "batches_sent"]
                .map(|member| region.link_number(peer, member))
        })
    };
    let exchange = |nth: u64| {
        a.put("notes", "of_a", nth);
        eventually("a's write is in c", || c.value("notes", "of_a") == nth);
        c.put("notes", "of_c", nth);
        eventually("c's write is in a", || a.value("notes", "of_c") == nth);
    };
    // The last bytes of the closing connections are counted during the first exchange.
    exchange(0);
    let before = carried();
    (1..=20).for_each(exchange);
    assert_eq!(carried(), before, "bytes on the paused link");
    assert_eq!(b.link("a")["state"], "up");
    assert_eq!(b.link("c")["state"], "up");
    cluster.converge();

    a.control_link("c", "resume");
    cluster.wait_links("up");
    let before = a.link_number("c", "batches_sent");
    a.put("notes", "of_a", "direct");
    eventually("a's write is in c", || c.value("notes", "of_a") == "direct");
    eventually("it was sent there", || {
        // The way through b may still win the race for a single write.
        a.put("notes", "of_a", "direct");
        a.link_number("c", "batches_sent") > before
    });
    cluster.converge();
}

#[test]
fn a_link_reports_its_state_accurately() {
    let cluster = LocalCluster::start();
    let [a, _, c] = cluster.all();
    a.define("notes", "register");
    cluster.wait_links("up");
    eventually("a round trip is measured", || a.link("c")["rtt_ms"].is_number());
    let up = a.link("c");
    assert_eq!((&up["reason"], &up["breaker"]), (&Value::Null, &json!("closed")));
    eventually("the round trip and the silence are those of a near peer", || {
        let link = a.link("c");
        ["rtt_ms", "last_heard_ms"].iter().all(|it| link[it].as_f64().is_some_and(|ms| ms < 1e3))
    });
    eventually("nothing is pending", || {
        let link = a.link("c");
        link["outbound_pending_changes"] == 0 && link["outbound_pending_bytes"] == 0
    });

    let paused = a.control_link("c", "pause");
    assert_eq!((&paused["state"], &paused["reason"]), (&json!("paused"), &json!("paused here")));
    wait_paused(&cluster);
    eventually("the breaker is open", || a.link("c")["breaker"] == "open");
    assert_eq!(c.link("a")["reason"], "paused by a");
    eventually("so is that of c", || c.link("a")["breaker"] != "closed");
    let last_heard_ms = || a.link_number("c", "last_heard_ms");
    let lag_ms = || a.link_number("c", "inbound_lag_ms");
    let before = (last_heard_ms(), lag_ms());
    eventually("the silence grows", || last_heard_ms() > before.0 && lag_ms() > before.1);
    // Each end warns that the link went down, but not again for each retry.
    for (region, peer) in [(a, "peer=c"), (c, "peer=a")] {
        let log = region.log();
        let count = |level: &str, text: &str| {
            log.lines()
                .filter(|it| [level, text, peer].iter().all(|part| it.contains(part)))
                .count()
        };
        let warnings = count("WARN", "the link is down");
        assert!((1..=count("INFO", "the link is up")).contains(&warnings), "{log}");
    }
}

#[test]
fn a_pause_is_idempotent_and_lasts_until_both_sides_have_ended_it() {
    let mut cluster = LocalCluster::start();
    cluster.at("a").define("notes", "register");
    cluster.wait_links("up");
    for _ in 0..2 {
        assert_eq!(cluster.at("a").control_link("c", "pause")["state"], "paused");
    }
    wait_paused(&cluster);

    // The pause survives a restart or a crash of either side.
    for restarted in ["a", "c"] {
        cluster.at_mut(restarted).restart();
        until(WAIT_TIMEOUT, "the pause outlives a restart", || {
            let [a, c] = [cluster.at("a").link("c"), cluster.at("c").link("a")];
            let both = a["reason"] == "paused here" && c["reason"] == "paused by a";
            both.then_some(()).ok_or_else(|| format!("{a} {c}"))
        });
        cluster.at_mut(restarted).crash_and_start();
        eventually("the pause outlives a crash", || {
            cluster.at("a").link("c")["reason"] == "paused here"
                && cluster.at("c").link("a")["reason"] == "paused by a"
        });
    }

    // The side that has not paused it cannot end the pause.
    cluster.at("c").control_link("a", "resume");
    wait_paused(&cluster);
    // If both sides pause the link, both must resume it.
    assert_eq!(cluster.at("c").control_link("a", "pause")["reason"], "paused here");
    cluster.at("a").control_link("c", "resume");
    wait_paused(&cluster);
    eventually("a knows whose pause it is", || {
        cluster.at("a").link("c")["reason"] == "paused by c"
    });
    for _ in 0..2 {
        assert_ne!(cluster.at("c").control_link("a", "resume")["reason"], "paused here");
    }
    cluster.wait_links("up");
    cluster.at("a").put("notes", "k", 1);
    cluster.converge();
}

/// Writes questions in `a` and answers in `b`, and checks that `c` never exposes an answer first.
fn no_answer_before_its_question(cluster: &LocalCluster, questions: u64) {
    let [a, b, c] = cluster.all();
    let mut client = c.client();
    // The observer ends after the last answer, or when the region stops.
    let observer = thread::spawn(move || {
        let mut sees = |what: &str, nth| {
            let path = format!("/v1/tables/talk/items/{what}{nth}");
            client.call("GET", &path, None).unwrap().status == 200
        };
        let mut polls = 0_u64;
        for nth in 0..questions {
            while !sees("answer", nth) {
                polls += 1;
            }
            assert!(sees("question", nth), "answer {nth} without its question");
        }
        polls
    });
    for nth in 0..questions {
        a.put("talk", &format!("question{nth}"), nth);
        eventually("b sees the question", || b.value("talk", &format!("question{nth}")) == nth);
        b.put("talk", &format!("answer{nth}"), nth);
    }
    eventually("c sees the last answer", || {
        c.value("talk", &format!("answer{}", questions - 1)) == questions - 1
    });
    eventually("everything was observed", || observer.is_finished());
    let polls = observer.join().unwrap();
    assert!(polls > questions, "{polls} looks");
    cluster.converge();
}

const NEAR: LinkShape = LinkShape::with_delay(Duration::from_millis(2));
const FAR: LinkShape = LinkShape::with_delay(Duration::from_millis(150));

#[test]
fn an_answer_never_shows_before_its_question_while_the_direct_link_is_slow() {
    let cluster = LocalCluster::start_with(Distance::Relay(NEAR), &|_| {});
    cluster.at("a").define("talk", "register");
    cluster.wan().slow("a", "c", FAR).unwrap();
    no_answer_before_its_question(&cluster, 60);
}

#[test]
fn an_answer_never_shows_before_its_question_while_the_direct_link_is_paused() {
    let cluster = LocalCluster::start_with(Distance::Relay(NEAR), &|_| {});
    cluster.at("a").define("talk", "register");
    cluster.wait_links("up");
    cluster.at("c").control_link("a", "pause");
    wait_paused(&cluster);
    no_answer_before_its_question(&cluster, 60);
}

#[test]
fn a_black_hole_between_two_regions_is_seen_and_bridged() {
    let cluster = LocalCluster::start_with(Distance::Relay(NEAR), &|_| {});
    let [a, _, c]: [&LocalRegion; 3] = cluster.all();
    a.define("notes", "register");
    cluster.wait_links("up");
    cluster.wan().cut("a", "c").unwrap();
    for (region, peer) in [(a, "c"), (c, "a")] {
        region.wait_link(peer, "down");
        assert!(region.link(peer)["reason"].is_string());
    }
    a.put("notes", "k", 1);
    eventually("a's write is in c", || c.value("notes", "k") == 1);
    cluster.wan().heal("a", "c").unwrap();
    cluster.wait_links("up");
    cluster.wan().sever("a", "c").unwrap();
    a.put("notes", "k", 2);
    cluster.converge();
    cluster.wait_links("up");
}
