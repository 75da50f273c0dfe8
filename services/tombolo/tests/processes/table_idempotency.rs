//! Idempotent and conditional table requests are decided once for the whole cluster. Every region answers a
//! retry with the first response.

use std::thread;

use serde_json::json;

use crate::support::{HttpReply, LocalCluster, LocalRegion, NAMES, eventually};

const TABLE: &str = "/v1/tables/notes";
const REGISTER: &str = r#"{"type":"register"}"#;
const SESSION: &str = r#"{"consistency":"session"}"#;

fn call(
    region: &LocalRegion,
    method: &str,
    query: &str,
    headers: &[(&str, &str)],
    body: &str,
) -> HttpReply {
    let path = format!("{TABLE}{query}");
    region.client().send(method, &path, headers, body.as_bytes()).unwrap()
}

/// Sends a request with the idempotency key `once`.
fn idempotent(region: &LocalRegion, method: &str, body: &str) -> HttpReply {
    call(region, method, "", &[("Idempotency-Key", "once")], body)
}

/// Returns the parts of a response that a retry must reproduce.
fn answer(reply: &HttpReply) -> (u16, Vec<u8>, Option<String>) {
    (reply.status, reply.bytes.clone(), reply.header("etag").map(str::to_owned))
}

#[test]
fn every_region_replays_the_first_response_despite_a_killed_sequencer() {
    let mut cluster = LocalCluster::start();
    // `b` forwards to `a`, which orders definitions.
    let defined = idempotent(cluster.at("b"), "PUT", REGISTER);
    assert_eq!(defined.status, 201);
    let altered = idempotent(cluster.at("b"), "PATCH", SESSION);
    assert_eq!((altered.status, &altered.body["consistency"]), (200, &json!("session")));
    let firsts = [("PUT", REGISTER, answer(&defined)), ("PATCH", SESSION, answer(&altered))];
    let check = |region: &LocalRegion| {
        for (method, body, first) in &firsts {
            assert_eq!(
                &answer(&idempotent(region, method, body)),
                first,
                "{method} at {}",
                region.name
            );
        }
        let reused = idempotent(region, "PUT", r#"{"type":"counter"}"#);
        assert_eq!((reused.status, &reused.body["code"]), (422, &json!("idempotency_key_reused")));
    };
    cluster.all().into_iter().for_each(check);
    let repeated = |name| cluster.at(name).metric("tombolo_requests_repeated_total").to_string();
    assert_eq!(NAMES.map(repeated), ["2"; 3]);

    cluster.at_mut("a").kill();
    for name in ["b", "c"] {
        check(cluster.at(name));
    }
    cluster.at_mut("a").start();
    cluster.all().into_iter().for_each(check);
    // The records also survive a clean stop.
    cluster.at_mut("a").restart();
    check(cluster.at("a"));
}

#[test]
fn a_retried_drop_spares_a_new_table_of_the_same_name() {
    let cluster = LocalCluster::start();
    cluster.at("a").define("notes", "register");
    let end = |name| call(cluster.at(name), "DELETE", "?w=3", &[("Idempotency-Key", "once")], "");
    let ended = end("c");
    assert_eq!((ended.status, ended.header("tombolo-acks")), (204, Some("a,b,c")));
    for region in cluster.all() {
        assert_eq!(region.call("GET", TABLE, None).status, 404, "{}", region.name);
    }
    cluster.at("b").define("notes", "counter");
    for name in NAMES {
        assert_eq!(end(name).status, 204);
    }
    assert_eq!(cluster.all().map(|region| region.call("GET", TABLE, None).status), [200; 3]);
}

#[test]
fn only_one_concurrent_conditional_alteration_succeeds() {
    let cluster = LocalCluster::start();
    let absent = [("If-None-Match", "*")];
    let defined = call(cluster.at("b"), "PUT", "", &absent, REGISTER);
    let tag = defined.header("etag").unwrap().to_owned();
    assert_eq!(defined.header("tombolo-condition-scope"), Some("global"));
    assert_eq!(call(cluster.at("c"), "PUT", "", &absent, REGISTER).status, 412);
    let only = [("If-Match", tag.as_str())];
    let words = ["session", "monotonic_reads"];
    let mut clients = ["b", "c"].map(|name| cluster.at(name).client());
    let mut statuses: Vec<_> = thread::scope(|scope| {
        let alterations = clients.iter_mut().zip(words).map(|(client, word)| {
            let body = json!({"consistency": word}).to_string();
            scope.spawn(move || client.send("PATCH", TABLE, &only, body.as_bytes()).unwrap().status)
        });
        let alterations: Vec<_> = alterations.collect();
        alterations.into_iter().map(|altered| altered.join().unwrap()).collect()
    });
    statuses.sort_unstable();
    assert_eq!(statuses, [200, 412]);
    eventually("all show the same", || {
        let shown = cluster.all().map(|region| region.call("GET", TABLE, None).body);
        words.contains(&shown[0]["consistency"].as_str().unwrap())
            && shown.iter().all(|table| table == &shown[0])
    });
}
