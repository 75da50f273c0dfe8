//! The change feed misses nothing, in whichever region a consumer reads it.

mod filter;
mod latest;
mod retention;
mod streams;

use std::thread;

use serde_json::{Value, json};
use tombolo_causality::{Incarnation, RegionId, ReplicaId, VersionVector};
use tombolo_protocol::{decode_version, encode_version};
use tombolo_settings::Settings;

use crate::strategies::{isolate, reconnect};
use crate::support::{
    FeedConsumer, HttpReply, LocalCluster, LocalRegion, column, eventually, home_at, item,
};

/// Starts `a` as a cluster of its own, with the register table `notes`.
fn alone(change: &dyn Fn(&mut Settings)) -> LocalCluster {
    let cluster = LocalCluster::start_alone(change);
    cluster.at("a").define("notes", "register");
    cluster
}

fn ask(region: &LocalRegion, query: &str) -> HttpReply {
    region.call("GET", &format!("/v1/changes?{query}"), None)
}

#[track_caller]
fn assert_refused(region: &LocalRegion, query: &str, status: u16, code: &str) {
    assert_eq!(ask(region, query).expect(status)["code"], code);
}

#[track_caller]
fn transact(region: &LocalRegion, keys: &[&str]) {
    let writes: Value =
        keys.iter().map(|key| json!({"table": "notes", "key": key, "put": 1})).collect();
    region.call("POST", "/v1/transactions", Some(&json!({"writes": writes}))).expect(200);
}

fn members(page: &Value, name: &str) -> Value {
    column(&page["changes"], name)
}

#[test]
fn entries_show_values_deletions_and_dropped_tables() {
    let cluster = alone(&|_| {});
    let a = cluster.at("a");
    a.put("notes", "kept", 1);
    a.put("notes", "gone", 1);
    a.call("DELETE", &item("notes", "gone"), None).expect(204);
    a.call("PUT", &item("notes", "brief?ttl_ms=1"), Some(&json!(1))).expect(201);
    eventually("it has expired", || a.value("notes", "brief").is_null());

    let page = ask(a, "").expect(200);
    let read = a.call("GET", &item("notes", "kept"), None).body;
    let first = &page["changes"][0];
    let expected = json!({"position": first["position"], "table": "notes", "key": "kept", "region": "a",
        "written_at": read["written_at"], "version": read["version"], "value": 1});
    assert_eq!(*first, expected);
    assert_eq!(members(&page, "key"), json!(["kept", "gone", "gone", "brief"]));
    assert_eq!(members(&page, "deleted"), json!([null, true, true, true]));

    let mut consumer = FeedConsumer::from_now(a);
    a.put("notes", "last", 1);
    a.call("DELETE", "/v1/tables/notes", None).expect(204);
    let page = consumer.page(a, "table=notes&prefix=x");
    assert_eq!(
        [members(&page, "table"), members(&page, "dropped")],
        [json!(["notes"]), json!([true])]
    );
    assert_refused(a, &format!("table=notes&since={}", consumer.position), 404, "no_such_table");
    assert_refused(a, "since=yesterday", 400, "bad_position");
    assert_refused(a, "limit=0", 400, "bad_parameter");
}

#[test]
fn a_page_holds_whole_transactions_and_each_position_resumes() {
    let cluster = alone(&|_| {});
    let a = cluster.at("a");
    let mut consumer = FeedConsumer::from_now(a);
    a.put("notes", "0", 1);
    transact(a, &["1", "2", "3"]);
    a.put("notes", "4", 1);
    let all = ask(a, "").expect(200);
    for keys in [json!(["0"]), json!(["1", "2", "3"]), json!(["4"]), json!([])] {
        assert_eq!(members(&consumer.page(a, "limit=2"), "key"), keys);
    }
    let positions = members(&all, "position");
    let resumed = positions.as_array().unwrap().iter().map(|position| {
        let page = ask(a, &format!("since={}", position.as_str().unwrap())).expect(200);
        page["changes"][0]["key"].clone()
    });
    assert_eq!(resumed.collect::<Value>(), json!(["1", "1", "1", "4", null]));

    let filtered = ask(a, "prefix=2").expect(200);
    assert_eq!(members(&filtered, "position"), json!([positions[3]]));
    assert_eq!(filtered["next"], all["next"]);
}

#[test]
fn a_page_of_large_items_ends_at_its_size() {
    let cluster = alone(&|_| {});
    let a = cluster.at("a");
    let mut consumer = FeedConsumer::from_now(a);
    for key in ["0", "1", "2", "3", "4"] {
        a.put("notes", key, "v".repeat(1_000_000));
    }
    let page = consumer.page(a, "");
    assert_eq!((members(&page, "key"), &page["more"]), (json!(["0", "1", "2", "3"]), &json!(true)));
    assert_eq!(consumer.catch_up(a, ""), ["notes/4"]);
    // The search for this table takes several reads of the journal.
    a.put("notes", "5", 1);
    assert_refused(a, "table=nothing", 404, "no_such_table");
}

#[test]
fn a_request_waits_for_its_first_entry() {
    let cluster = alone(&|_| {});
    let a = cluster.at("a");
    assert_eq!(ask(a, "since=now&wait_ms=20").expect(200)["changes"], json!([]));
    thread::scope(|scope| {
        let mut client = a.client();
        let path = "/v1/changes?since=now&prefix=mine&wait_ms=9000";
        let waiting = scope.spawn(move || client.call("GET", path, None).unwrap().expect(200));
        eventually("the request waits", || a.metric("tombolo_feed_streams") > 0.5);
        a.put("notes", "other", 1);
        a.put("notes", "mine", 1);
        assert_eq!(members(&waiting.join().unwrap(), "key"), json!(["mine"]));
    });
}

#[test]
fn a_consumer_hops_between_regions_through_a_cut_and_a_crash() {
    let mut cluster = LocalCluster::start();
    let [a, b, c] = cluster.all();
    a.define("notes", "register");
    a.put("notes", "scanned", 1);
    let scan = a.get("/v1/tables/notes/items");
    let position = scan["position"].as_str().unwrap().to_owned();
    let mut consumer = FeedConsumer { position, items: [].into() };
    cluster.converge();
    isolate(&cluster, "c");
    c.put("notes", "of_c", 1);
    c.put("notes", "both", "c");
    a.put("notes", "of_a", 1);
    a.put("notes", "both", "a");

    assert_eq!(members(&consumer.page(a, "limit=1"), "key"), json!(["of_a"]));
    assert_refused(c, &format!("since={}&wait_ms=50", consumer.position), 503, "stale_replica");
    eventually("b has both", || b.value("notes", "both") == "a");
    assert_eq!(consumer.catch_up(b, ""), ["notes/both"]);
    cluster.at_mut("c").crash_and_start();
    cluster.control_links_of("c", "resume");
    let c = cluster.at("c");
    assert_eq!(consumer.catch_up(c, "wait_ms=9000&limit=1")[..2], ["notes/of_c", "notes/both"]);
    assert_eq!(json!(consumer.items), json!({"notes/of_a": 1, "notes/of_c": 1, "notes/both": "a"}));
}

#[test]
fn a_later_page_of_a_scan_waits_for_the_position_of_the_first() {
    let cluster = LocalCluster::start();
    let [a, b, c] = cluster.all();
    a.define("notes", "register");
    a.define("pages", "document");
    transact(a, &["1", "2", "4"]);
    cluster.converge();
    let scan = |region: &LocalRegion, page: &Value, query: &str| {
        let cursor = page["next"].as_str().unwrap_or_default();
        region.call("GET", &format!("/v1/tables/notes/items?limit=1&cursor={cursor}&{query}"), None)
    };
    isolate(&cluster, "c");
    a.put("notes", "3", 1);
    let first = scan(a, &Value::Null, "").expect(200);
    let second = scan(b, &first, "").expect(200);
    let waits = c.metric("tombolo_session_wait_duration_seconds_count");
    assert_eq!(scan(c, &second, "wait_ms=50").expect(200)["items"][0]["key"], "4");
    assert!(c.metric("tombolo_session_wait_duration_seconds_count") > waits);
    reconnect(&cluster, "c");
    assert_eq!(scan(c, &second, "wait_ms=9000").expect(200)["items"][0]["key"], "3");
}

#[test]
fn sessions_and_read_levels_make_the_region_catch_up() {
    let cluster = LocalCluster::start();
    let [a, _, c] = cluster.all();
    a.define_with("notes", "register", &home_at("a", "async"));
    for (key, level) in [("0", "consistency=strong"), ("1", "r=3")] {
        a.put("notes", key, 1);
        let page = ask(c, &format!("table=notes&prefix={key}&{level}")).expect(200);
        assert_eq!(members(&page, "key"), json!([key]));
    }
    isolate(&cluster, "c");
    let written = a.call("PUT", &item("notes", "2"), Some(&json!(1)));
    let session = [("Tombolo-Session", written.header("tombolo-session").unwrap())];
    let reply = c.client().send("GET", "/v1/changes?wait_ms=50", &session, b"").unwrap();
    assert_eq!(reply.expect(503)["code"], "stale_replica");
    assert_refused(c, "table=notes&consistency=strong&timeout_ms=50", 503, "home_unavailable");
}

#[test]
fn a_position_whose_changes_will_never_come_has_expired() {
    let cluster = LocalCluster::start();
    let [a, b, _] = cluster.all();
    a.define("notes", "register");
    a.put("notes", "k", 1);
    let own: ReplicaId = cluster.converge().replicas("a")[0].parse().unwrap();
    let present = decode_version(&FeedConsumer::from_now(a).position).unwrap();
    let stranger = ReplicaId::new(RegionId::new("elsewhere").unwrap(), Incarnation(1));
    let ended = ReplicaId { incarnation: Incarnation(1), ..own };
    for (region, replica) in [(a, own), (b, stranger), (b, ended)] {
        let position: VersionVector = present.iter().chain([(replica, 9)]).collect();
        let query = format!("since={}&wait_ms=0", encode_version(&position).unwrap());
        eventually("the position has expired", || ask(region, &query).status == 410);
    }
}
