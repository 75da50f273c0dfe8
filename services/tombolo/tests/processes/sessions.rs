//! Tests sessions across regions, forwarding and write concerns.

use std::thread;
use std::time::Duration;

use serde_json::{Value, json};
use tombolo_wan::LinkShape;

use crate::support::{
    Distance, HttpReply, LocalCluster, LocalRegion, WAIT_TIMEOUT, eventually, item, until,
};

const FAR: LinkShape = LinkShape::with_delay(Duration::from_millis(100));

/// Writes an item and returns the session token.
fn put(region: &LocalRegion, key: &str, value: impl Into<Value>) -> String {
    let reply = region.call("PUT", &item("notes", key), Some(&value.into()));
    assert!(matches!(reply.status, 200 | 201), "{reply:?}");
    token(&reply)
}

fn token(reply: &HttpReply) -> String {
    reply.header("tombolo-session").unwrap().to_owned()
}

/// Reads an item with a token and a further parameter.
fn get(region: &LocalRegion, key: &str, token: &str, parameter: &str) -> HttpReply {
    region.call("GET", &format!("{}?session={token}&{parameter}", item("notes", key)), None)
}

fn distant_cluster() -> LocalCluster {
    cluster_with_links(FAR)
}

fn cluster_with_links(shape: LinkShape) -> LocalCluster {
    let cluster = LocalCluster::start_with(Distance::Relay(shape), &|_| {});
    cluster.at("a").define("notes", "register");
    cluster.at("a").define("hits", "counter");
    cluster.wait_links("up");
    cluster
}

#[track_caller]
fn assert_served(reply: &HttpReply, asked: &str, by: &str) {
    let headers = ["tombolo-region", "tombolo-served-by"].map(|name| reply.header(name).unwrap());
    assert_eq!(headers, [asked, by], "{reply:?}");
}

#[test]
fn a_session_reads_its_writes_in_any_region() {
    let cluster = distant_cluster();
    let [a, _, c] = cluster.all();
    put(a, "k", 0);
    eventually("c shows the first", || c.value("notes", "k") == 0);
    let mut behind = 0;
    for nth in 1..10 {
        let token = put(a, "k", nth);
        behind += u32::from(c.value("notes", "k") != nth);
        let read = get(c, "k", &token, "wait_ms=5000");
        assert_eq!(read.body["value"], nth);
        assert_served(&read, "c", "c");
    }
    assert!(behind > 0, "c was never behind, so nothing was waited for");
}

#[test]
fn session_reads_are_monotonic_across_regions() {
    let cluster = distant_cluster();
    let [a, b, c] = cluster.all();
    put(a, "k", 1);
    eventually("b shows it", || b.value("notes", "k") == 1);
    let read = b.call("GET", &item("notes", "k"), None);
    assert_eq!(get(c, "k", &token(&read), "").status, 200);
    let deleted = a.call("DELETE", &item("notes", "k"), None);
    assert_eq!(deleted.status, 204);
    // A token also waits for a deletion.
    assert_eq!(get(c, "k", &token(&deleted), "").status, 404);
}

#[test]
fn around_a_paused_link_a_session_waits_for_the_relay() {
    let cluster = distant_cluster();
    let [a, _, c] = cluster.all();
    a.control_link("c", "pause");
    c.wait_link("a", "paused");
    for nth in 0..5 {
        let read = get(c, "k", &put(a, "k", nth), "wait_ms=9000");
        assert_eq!(read.body["value"], nth);
        assert_served(&read, "c", "c");
    }
}

#[test]
fn an_isolated_region_refuses_a_session_that_is_ahead() {
    let cluster = distant_cluster();
    let [a, b, c] = cluster.all();
    put(a, "k", 0);
    eventually("c shows the first", || c.value("notes", "k") == 0);
    cluster.control_links_of("c", "pause");
    eventually("both know", || [a, b].iter().all(|peer| peer.link("c")["state"] == "paused"));
    let token = put(a, "k", 1);
    for parameter in ["", "wait_ms=0", "consistency=read_your_writes"] {
        let refused = get(c, "k", &token, parameter);
        assert_eq!((refused.status, &refused.body["code"]), (503, &json!("stale_replica")));
        assert!(refused.header("retry-after").is_some());
        assert_served(&refused, "c", "c");
    }
    let path = format!("{}?session={token}&wait_ms=0", item("notes", "k"));
    assert_eq!(c.call("PUT", &path, Some(&json!(2))).status, 503);
    assert_eq!(get(c, "k", &token, "consistency=eventual").body["value"], 0);

    c.control_link("a", "resume");
    eventually("c answers again", || get(c, "k", &token, "").status == 200);
    assert_eq!(get(c, "k", &token, "").body["value"], 1);
}

#[test]
fn a_lost_write_is_reported_once_and_blocks_no_session() {
    let mut cluster = cluster_with_links(LinkShape::default());
    put(cluster.at("a"), "k", 1);
    cluster.converge();
    let b = cluster.at("b");
    cluster.cut_off("b");
    let seen_by_none = put(b, "k", 2);
    cluster.at_mut("b").kill_and_wipe();
    cluster.at_mut("b").start_and_catch_up();
    cluster.wait_links("up");
    for region in cluster.all() {
        // The read waits until the write is known to be lost.
        eventually("it is known to be lost", || {
            let status = get(region, "k", &seen_by_none, "").status;
            assert!(matches!(status, 200 | 503), "{status}");
            status == 200
        });
        let read = get(region, "k", &seen_by_none, "");
        assert_eq!((read.status, &read.body["value"]), (200, &json!(1)), "{read:?}");
        assert_eq!(read.header("tombolo-session-lost"), Some("1"), "{read:?}");
        let next = get(region, "k", &token(&read), "");
        assert_eq!((next.status, next.header("tombolo-session-lost")), (200, None), "{next:?}");
    }
}

/// Repeats a request to `c` until `a` answers it. After a stall `c` has the write and answers itself.
fn forwarded(mut send: impl FnMut() -> HttpReply) -> HttpReply {
    until(WAIT_TIMEOUT, "a answers for c", || {
        let reply = send();
        assert!(reply.status < 500, "{reply:?}");
        if reply.header("tombolo-served-by") == Some("a") {
            Ok(reply)
        } else {
            Err(format!("{reply:?}"))
        }
    })
}

#[test]
fn a_request_that_cannot_wait_is_forwarded() {
    let cluster = distant_cluster();
    let [a, _, c] = cluster.all();
    let read = forwarded(|| get(c, "k", &put(a, "k", 1), "wait_ms=0"));
    assert_eq!((read.status, &read.body["value"]), (200, &json!(1)));
    assert_served(&read, "c", "a");
    assert!(read.header("etag").is_some());

    let put_elsewhere = |token: &str, value: i64| {
        let path = format!("{}?session={token}&wait_ms=0", item("notes", "k"));
        c.call("PUT", &path, Some(&json!(value)))
    };
    let written = forwarded(|| put_elsewhere(&put(a, "other", 1), 2));
    assert_eq!(written.status, 200);
    assert_served(&written, "c", "a");
    assert_eq!(written.header("tombolo-acks"), Some("a"));
    assert_eq!(get(a, "k", &token(&written), "").body["written_in"], "a");
    assert_eq!(get(c, "k", &token(&written), "wait_ms=5000").body["value"], 2);

    let mut increments = 0;
    for nth in 1..=5 {
        let counted = forwarded(|| {
            eventually("a has every increment", || {
                a.value("hits", "n").as_u64().unwrap_or(0) == increments
            });
            increments += 1;
            let path = format!("{}?session={}&wait_ms=0", item("hits", "n"), put(a, "k", nth));
            c.call("PATCH", &path, Some(&json!({"increment": 1})))
        });
        assert_eq!(counted.body["value"], increments, "{counted:?}");
        assert_served(&counted, "c", "a");
    }
    let absent = forwarded(|| get(c, "never", &put(a, "k", 0), "wait_ms=0"));
    assert_eq!((absent.status, &absent.body["code"]), (404, &json!("no_such_item")));
    assert_served(&absent, "c", "a");
    cluster.converge();
}

#[test]
fn a_pause_aborts_a_forwarded_write_with_an_unknown_outcome() {
    let cluster = LocalCluster::start_with(Distance::Relay(FAR), &|settings| {
        // Keep other traffic off the link, and prevent timeouts.
        settings.replication.heartbeat = Duration::from_secs(3);
        settings.replication.silence_max = Duration::from_mins(1);
        settings.replication.definition_timeout = Duration::from_secs(20);
        settings.replication.forward_timeout = Duration::from_mins(1);
    });
    let [a, b, c] = cluster.all();
    a.define("notes", "register");
    b.control_link("c", "pause");
    c.wait_link("b", "paused");
    eventually("c has asked a", || {
        let read = get(c, "k", &put(a, "k", 1), "wait_ms=0");
        read.header("tombolo-served-by") == Some("a")
    });
    cluster.wan().cut("a", "c").unwrap();
    let path = format!("{}?session={}&wait_ms=0", item("notes", "k"), put(a, "k", 2));
    let sent = || c.link_number("a", "bytes_sent");
    let before = sent();
    let mut client = c.client();
    let long = json!("long".repeat(1_000));
    let asked = thread::spawn(move || client.call("PUT", &path, Some(&long)).unwrap());
    eventually("it is on its way", || sent() > before + 4_000);
    assert!(!asked.is_finished());
    // The client gives up before any timeout of the region, so only the pause can end the request.
    c.control_link("a", "pause");
    let reply = asked.join().unwrap();
    let reported = ["code", "outcome", "retryable"].map(|member| &reply.body[member]);
    assert_eq!(reply.status, 504);
    assert_eq!(reported, [&json!("forward_unanswered"), &json!("unknown"), &json!(false)]);
}

/// Writes an item that is to be held by `w` regions.
fn put_w(region: &LocalRegion, w: u64, timeout_ms: u64) -> HttpReply {
    let path = format!("{}?w={w}&timeout_ms={timeout_ms}", item("notes", "k"));
    region.call("PUT", &path, Some(&json!(w)))
}

#[test]
fn a_write_waits_for_as_many_regions_as_it_asks_for() {
    let cluster = distant_cluster();
    let [a, b, c] = cluster.all();
    let all = put_w(a, 3, 5_000);
    assert!(all.status < 300, "{all:?}");
    assert_eq!(all.header("tombolo-acks"), Some("a,b,c"));
    assert_eq!([b, c].map(|region| region.value("notes", "k")), [json!(3), json!(3)]);

    // A retry reports all regions that hold the write by now.
    let headers = [("Idempotency-Key", "once")];
    let once = || a.client().send("PUT", &item("notes", "once"), &headers, b"1").unwrap();
    eventually("all hold it", || once().header("tombolo-acks") == Some("a,b,c"));

    // A region counts even if its acknowledgement is relayed.
    a.control_link("c", "pause");
    c.wait_link("a", "paused");
    let relayed = put_w(a, 3, 9_000);
    assert_eq!((relayed.status, relayed.header("tombolo-acks")), (200, Some("a,b,c")));
    a.define("more", "register");

    b.control_link("c", "pause");
    c.wait_link("b", "paused");
    let two = put_w(a, 2, 5_000);
    assert_eq!((two.status, two.header("tombolo-acks")), (200, Some("a,b")));
    let unmet = put_w(a, 3, 1_200);
    let reported = ["code", "outcome", "retryable"].map(|member| &unmet.body[member]);
    assert_eq!(unmet.status, 504);
    assert_eq!(reported, [&json!("write_concern_unmet"), &json!("applied_locally"), &json!(false)]);
    assert_eq!(unmet.header("tombolo-acks"), Some("a,b"));
    assert_eq!(a.value("notes", "k"), 3);
    let many = put_w(a, 4, 0);
    assert_eq!(many.status, 422);
}

#[test]
fn an_acknowledgement_does_not_wait_for_a_heartbeat() {
    const HEARTBEAT: Duration = Duration::from_secs(3);
    let cluster = LocalCluster::start_with(Distance::None, &|settings| {
        settings.replication.heartbeat = HEARTBEAT;
        settings.replication.silence_max = 4 * HEARTBEAT;
        settings.replication.definition_timeout = 4 * HEARTBEAT;
    });
    let a = cluster.at("a");
    a.define("notes", "register");
    // Ten such timeouts are shorter than one interval, so heartbeats alone never complete a series.
    eventually("ten writes in a row are acknowledged", || {
        (0..10).all(|_| put_w(a, 3, 290).status < 300)
    });
}
